//! Where a statement puts a table or a schema: at its `LOCATION`, in that of its schema, or in the warehouse. Edge.
//!
//! On a shared gateway a `LOCATION` gives no access that its user has not: it is a folder that all clients may write by its path,
//! or one of the warehouse that the user owns.

use std::path::Path;

use lake_engine_base::{EngineError, Result};
use lake_engine_delta::DeltaTable;
use lake_engine_stores::parse_url;
use lake_engine_tables::catalog::{
    Edit, Otherwise, Outside, Place, Right, SchemaOptions, Scope, folder_path, schema_exists, table_url,
};
use lake_job::TableName;
use url::Url;

use super::Answer;
use super::bound::refused;
use super::commands::done;
use super::session::Session;
use super::transaction::Sight;
use crate::bound::CreateSchema;

/// The place of a table that a statement makes or writes.
pub(super) struct Placement {
    /// The warehouse in which the name leads there.
    pub(super) sight: Sight,
    /// They make that known, once the table is there. So a statement that fails leaves no name.
    pub(super) edits: Vec<Edit>,
    /// Whether the name led to no table at all.
    pub(super) is_new: bool,
}

impl Session {
    /// Finds the place for a name, and for the `LOCATION` that a statement gives it.
    ///
    /// # Errors
    /// `denied` for a location that the user may not use; `invalid-job` (code `table-location`) when the name has a table
    /// elsewhere, unless `otherwise` leaves or refuses that one anyway.
    pub(super) async fn placement(
        &self,
        name: &TableName,
        location: Option<&str>,
        otherwise: Otherwise,
    ) -> Result<Placement> {
        let (mut sight, tables) = (self.sight().await?, &self.warehouse.tables);
        let found = sight.open(tables, name).await?;
        let (is_taken, mut edits) = (found.is_some(), Vec::new());
        if !is_taken && sight.objects.location(name).is_some() {
            // Its folder was removed, and its name and rights are still another user's.
            sight.objects.grants.check(&self.user(), Right::Own, &Scope::Table(name.clone()))?;
        }
        let current = tables.location_by(&sight.objects, name);
        let url = match location {
            Some(location) => Some(self.table_location(location).await?),
            None => None,
        };
        match url {
            Some(url) if current.as_ref() == Some(&url) => {
                // A table that was written by its path has the name of its folder, which it now gets for good.
                if !sight.objects.places.contains_key(name) && !tables.is_elsewhere(name) {
                    if is_taken {
                        sight.objects.grants.check(&self.user(), Right::Own, &Scope::Table(name.clone()))?;
                    }
                    tables.check_location(&url)?;
                    edits.push(self.registration(name, &url, false));
                }
            }
            Some(url) if is_taken || tables.is_elsewhere(name) => {
                let current = current.map(String::from).unwrap_or_default();
                let message = format!(
                    "the location of table {name} is '{current}', which does not match '{url}': DROP TABLE first, or use another name"
                );
                if otherwise == Otherwise::Replace || !is_taken {
                    return Err(EngineError::invalid("table-location", message));
                }
                *self.warning.lock() = Some(message).filter(|_| otherwise == Otherwise::Leave);
            }
            Some(url) => {
                tables.check_location(&url)?;
                if tables.path_below_root(&url).is_some() {
                    // The folder may be that of any table, now or later.
                    sight.objects.grants.check(&self.user(), Right::Own, &Scope::Warehouse)?;
                }
                // The name may be left over from a folder that was removed.
                if let Some(Place::At(path) | Place::Located { url: path, .. }) = sight.objects.places.get(name) {
                    edits.push(Edit::UnregisterTable { name: name.clone(), path: path.clone() });
                }
                edits.push(self.registration(name, &url, false));
            }
            None if is_taken || tables.is_elsewhere(name) => {}
            None => edits.extend(self.default_place(&sight, name).await?),
        }
        if !edits.is_empty() {
            super::writes::check_name(name)?;
            sight.objects.grants.check(&self.user(), Right::Create, &Scope::Schema(name.schema.clone()))?;
            sight.objects = sight.objects.after_all(&edits)?.into();
        }
        let is_in_transaction = self.transaction().is_some();
        if is_in_transaction && sight.objects.location(name).is_some() && sight.open(tables, name).await?.is_none() {
            return Err(refused(
                "a new table at a LOCATION is seen at once, and no part of a transaction: COMMIT first",
            ));
        }
        Ok(Placement { sight, edits, is_new: found.is_none() })
    }

    /// Gives a table that is at its place by now its name, and a new one its owner.
    pub(super) async fn name_table(&self, name: &TableName, placement: Placement) -> Result<()> {
        let Placement { sight, mut edits, is_new } = placement;
        let is_in_warehouse = self.warehouse.tables.path(&sight.objects, name).is_some();
        if is_new && is_in_warehouse && self.warehouse.is_private() {
            self.warehouse.tables.release_claim(name).await?;
        }
        let owner = self.owner(&sight);
        // The name may have the owner of a run that never made the table.
        if is_new && owner != sight.objects.grants.owner(name) && Outside::location(name).is_none() {
            edits.push(Edit::Own { name: name.clone(), owner });
        }
        if !edits.is_empty() {
            Box::pin(self.edit_all(edits)).await?;
        }
        self.warehouse.forget_names().await;
        Ok(())
    }

    /// CREATE SCHEMA. One that is there stays as it is.
    pub(super) async fn create_schema(&self, schema: &CreateSchema) -> Result<Answer> {
        let (CreateSchema { name, otherwise, comment, location, properties }, sight) = (schema, self.sight().await?);
        // For a program, a folder that it has written by a path is no schema yet.
        let is_there = sight.objects.schemas.contains_key(name)
            || (!self.warehouse.is_private() && self.has_schema(&sight, name).await?);
        if is_there && *otherwise == Otherwise::Fail {
            return Err(schema_exists(name));
        }
        let mut edits = vec![Edit::CreateSchema { name: name.clone(), otherwise: *otherwise }];
        if !is_there {
            let location =
                location.as_deref().map(|location| self.schema_location(name, location)).transpose()?.flatten();
            let options = SchemaOptions { location, properties: properties.clone() };
            edits.extend(
                (options != SchemaOptions::default()).then(|| Edit::SetSchemaOptions { name: name.clone(), options }),
            );
            edits.extend(
                comment.is_some().then(|| Edit::CommentOnSchema { name: name.clone(), comment: comment.clone() }),
            );
        }
        Box::pin(self.edit_all(edits)).await?;
        self.warehouse.forget_names().await;
        Ok(done("CREATE SCHEMA"))
    }

    /// The edit that places a new table without a `LOCATION`; `None` where the warehouse does.
    async fn default_place(&self, sight: &Sight, name: &TableName) -> Result<Option<Edit>> {
        let (objects, tables) = (&sight.objects, &self.warehouse.tables);
        let place = objects.places.get(name);
        if place.is_some_and(|place| *place != Place::Gone) {
            return Ok(None);
        }
        if let Some(folder) = objects.schema_options.get(&name.schema).and_then(|options| options.location.as_ref()) {
            super::writes::check_name(name)?;
            let mut url = parse_url(&format!("{folder}/{}", name.table))?;
            // A table that was renamed keeps its folder, and so does one that a branch has dropped.
            tables.check_location(&url)?;
            if objects.has_alias(name, url.as_str())
                || (self.warehouse.branch().is_some() && tables.is_occupied(&url).await?)
            {
                url = parse_url(&format!("{url}-{}", uuid::Uuid::new_v4()))?;
            }
            if tables.is_occupied(&url).await? {
                return Err(not_empty(name, &url));
            }
            return Ok(Some(self.registration(name, &url, true)));
        }
        // Programs read a table by the folder of its name, also after they have dropped it and made it again.
        let path = folder_path(name);
        let Some(folder) = tables.at(&path) else { return Ok(None) };
        if place.is_none() {
            return self.claim_folder(name, &folder).await;
        }
        if !self.warehouse.is_private() {
            return Ok(None);
        }
        let is_used =
            objects.leads_to(&path) || objects.has_alias(name, folder.as_str()) || tables.has_files(&folder).await?;
        Ok((!is_used).then_some(Edit::ForgetDropped { path }))
    }

    /// Keeps a new table from owning files that are in its folder. On a shared gateway such a table is external.
    async fn claim_folder(&self, name: &TableName, folder: &Url) -> Result<Option<Edit>> {
        super::writes::check_name(name)?;
        let (tables, is_in_transaction) = (&self.warehouse.tables, self.transaction().is_some());
        let is_free = if self.warehouse.is_private() {
            tables.claim_folder(name, folder).await?
        } else {
            // A transaction makes its tables in folders of their own.
            is_in_transaction || !tables.has_foreign_files(folder).await?
        };
        if is_free {
            return Ok(None);
        }
        self.tolerate(not_empty(name, folder), "DROP TABLE leaves all files there")?;
        Ok(Some(self.registration(name, folder, false)))
    }

    /// `None` for the folder that the schema has anyway.
    fn schema_location(&self, name: &str, location: &str) -> Result<Option<String>> {
        let (url, tables) = (self.relative_to_warehouse(location)?, &self.warehouse.tables);
        match tables.path_below_root(&url) {
            Some(path) if path == name => Ok(None),
            Some(_) if !tables.allows_all_locations() => {
                Err(refused("in the warehouse a schema has the folder of its name: leave out LOCATION"))
            }
            _ => tables.check_location(&url).map(|()| Some(url.to_string())),
        }
    }

    /// A relative one begins in the working directory, as the paths of `save` do. Spark 3 begins in the warehouse, so a table that
    /// is only there is found, too.
    pub(super) async fn table_location(&self, location: &str) -> Result<Url> {
        let (stores, in_warehouse) = (&self.warehouse.stores, self.relative_to_warehouse(location)?);
        let url = table_url(location, &std::env::current_dir().unwrap_or_default())?;
        let is_only_there = url != in_warehouse
            && !DeltaTable::is_at(stores, &url).await?
            && DeltaTable::is_at(stores, &in_warehouse).await?;
        Ok(if is_only_there { in_warehouse } else { url })
    }

    fn relative_to_warehouse(&self, location: &str) -> Result<Url> {
        if location.trim().is_empty() || location.starts_with('/') || location.contains(":/") {
            return table_url(location, Path::new("/"));
        }
        if !self.warehouse.tables.allows_all_locations() {
            return Err(refused(&format!(
                "the LOCATION '{location}' is relative: a shared gateway takes URLs and absolute paths"
            )));
        }
        table_url(&format!("{}/{location}", self.warehouse.root()), Path::new("/"))
    }

    fn registration(&self, name: &TableName, url: &Url, is_managed: bool) -> Edit {
        let path = self.warehouse.tables.path_below_root(url).map(str::to_owned);
        Edit::RegisterTable { name: name.clone(), url: url.to_string(), is_managed, path }
    }
}

/// The refusal to make a table among other files, which VACUUM or DROP TABLE would remove.
pub(super) fn not_empty(name: &TableName, url: &Url) -> EngineError {
    let message = format!(
        "cannot create table {name}, because its location '{url}' is not empty: use another folder, or name a Delta table that is \
         there with CREATE TABLE … LOCATION"
    );
    EngineError::invalid("table-location", message)
}
