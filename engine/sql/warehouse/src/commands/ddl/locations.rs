//! Where a statement puts a table or a schema: at its `LOCATION`, in that of its schema, or in the warehouse. Edge.
//!
//! On a shared gateway a `LOCATION` gives no access that its user has not: it is a folder that all clients may write by its path,
//! or one of the warehouse that the user owns.

use std::path::Path;

use lake_engine_base::{EngineError, Result};
use lake_engine_delta::DeltaTable;
use lake_engine_stores::parse_url;
use lake_engine_tables::catalog::{
    CreateMode, Edit, Objects, Outside, Place, Right, SchemaOptions, Scope, folder_path, schema_exists, table_url,
};
use lake_job::TableName;
use url::Url;

use crate::Answer;
use crate::commands::ddl::{creator, has_schema};
use crate::commands::{done, no_schema};
use crate::planner::transaction::Sight;
use crate::session::Session;
use crate::statement::bound::{CreateSchema, refused};
use crate::warehouse::Warehouse;

/// The place of a table that a statement makes or writes.
pub(crate) struct Placement {
    /// The warehouse in which the name leads there.
    pub(crate) sight: Sight,
    /// They make that known, once the table is there. So a statement that fails leaves no name.
    pub(crate) edits: Vec<Edit>,
    /// Whether the name led to no table at all.
    pub(crate) is_new: bool,
}

/// Finds the place for a name, and for the `LOCATION` that a statement gives it.
///
/// # Errors
/// `denied` for a location that the user may not use; `invalid-job` (code `table-location`) when the name has a table
/// elsewhere, unless `mode` leaves or refuses that one anyway.
pub(crate) async fn place_table(
    session: &Session,
    name: &TableName,
    location: Option<&str>,
    mode: CreateMode,
) -> Result<Placement> {
    let (mut sight, tables) = (session.sight().await?, &session.warehouse.tables);
    let found = sight.open(tables, name).await?;
    let (is_taken, mut edits) = (found.is_some(), Vec::new());
    if !is_taken && sight.objects.location(name).is_some() {
        // Its folder was removed, and its name and rights are still another user's.
        sight.objects.grants.check(&session.user(), Right::Own, &Scope::Table(name.clone()))?;
    }
    if !is_taken {
        Box::pin(check_database(session, &sight.objects, name)).await?;
    }
    if is_taken && session.warehouse.has_metastore() && tables.path(&sight.objects, name).is_some() {
        warn_of_own_name(session, name);
    }
    let current = tables.location_by(&sight.objects, name);
    let url = match location {
        Some(location) => Some(table_location(&session.warehouse, location).await?),
        None => None,
    };
    match url {
        Some(url) if current.as_ref() == Some(&url) => {
            // A table that was written by its path has the name of its folder, which it now gets for good.
            if !sight.objects.places.contains_key(name) && !tables.is_elsewhere(name) {
                if is_taken {
                    sight.objects.grants.check(&session.user(), Right::Own, &Scope::Table(name.clone()))?;
                }
                tables.check_location(&url)?;
                edits.push(registration_edit(&session.warehouse, name, &url, false));
            }
        }
        Some(url) if is_taken || tables.is_elsewhere(name) => {
            let current = current.map(String::from).unwrap_or_default();
            let message = format!(
                "the location of table {name} is '{current}', which does not match '{url}': DROP TABLE first, or use another name"
            );
            if mode == CreateMode::OrReplace || !is_taken {
                return Err(EngineError::invalid("table-location", message));
            }
            *session.warning.lock() = (mode == CreateMode::IfNotExists).then_some(message);
        }
        Some(url) => {
            tables.check_location(&url)?;
            if tables.path_below_root(&url).is_some() {
                // The folder may be that of any table, now or later.
                sight.objects.grants.check(&session.user(), Right::Own, &Scope::Warehouse)?;
            }
            // The name may be left over from a folder that was removed.
            if let Some(Place::At(path) | Place::Located { url: path, .. }) = sight.objects.places.get(name) {
                edits.push(Edit::UnregisterTable { name: name.clone(), path: path.clone() });
            }
            edits.push(registration_edit(&session.warehouse, name, &url, false));
        }
        None if is_taken || tables.is_elsewhere(name) => {}
        None => edits.extend(default_place(session, &sight, name).await?),
    }
    if !edits.is_empty() {
        crate::commands::writes::check_name(name)?;
        sight.objects.grants.check(&session.user(), Right::Create, &Scope::Schema(name.schema.clone()))?;
        sight.objects = sight.objects.after_all(&edits)?.into();
    }
    let is_in_transaction = session.transaction().is_some();
    if is_in_transaction && sight.objects.location(name).is_some() && sight.open(tables, name).await?.is_none() {
        return Err(refused("a new table at a LOCATION is seen at once, and no part of a transaction: COMMIT first"));
    }
    Ok(Placement { sight, edits, is_new: found.is_none() })
}

/// Beside a metastore, a schema does not come with its first table: no other engine would find that table.
pub(crate) async fn check_database(session: &Session, objects: &Objects, name: &TableName) -> Result<()> {
    let (warehouse, schema) = (&session.warehouse, &name.schema);
    if !warehouse.has_metastore() || warehouse.tables.is_elsewhere(name) || schema.is_empty() {
        return Ok(());
    }
    // Each database of the metastore has a location.
    if objects.schema_options.get(schema).is_none_or(|options| options.location.is_none()) {
        warn_of_own_name(session, name);
    }
    let is_there = objects.schemas.contains_key(schema) || warehouse.schemas().await?.contains(schema);
    if is_there { Ok(()) } else { Err(no_schema(schema)) }
}

pub(crate) fn warn_of_own_name(session: &Session, name: &TableName) {
    *session.warning.lock() =
        Some(format!("{name} is a name of the warehouse, and not of the metastore: other engines do not find it"));
}

/// Gives a table that is at its place by now its name, and a new one its owner.
pub(crate) async fn name_table(session: &Session, name: &TableName, placement: Placement) -> Result<()> {
    let Placement { sight, mut edits, is_new } = placement;
    let is_in_warehouse = session.warehouse.tables.path(&sight.objects, name).is_some();
    if is_new && is_in_warehouse && session.warehouse.policy().follows_spark {
        session.warehouse.tables.release_claim(name).await?;
    }
    let owner = creator(session, &sight);
    // The name may have the owner of a run that never made the table.
    if is_new && owner != sight.objects.grants.owner(name) && Outside::location(name).is_none() {
        edits.push(Edit::Own { name: name.clone(), owner });
    }
    if !edits.is_empty() {
        Box::pin(session.edit_all(edits)).await?;
    }
    session.warehouse.forget_names().await;
    Ok(())
}

/// CREATE SCHEMA. One that is there stays as it is.
pub(crate) async fn create_schema(session: &Session, schema: &CreateSchema) -> Result<Answer> {
    let (CreateSchema { name, mode, comment, location, properties }, sight) = (schema, session.sight().await?);
    // For a program, a folder that it has written by a path is no schema yet.
    let is_there = sight.objects.schemas.contains_key(name)
        || (!session.warehouse.policy().follows_spark && has_schema(&session.warehouse, &sight, name).await?);
    if is_there && *mode == CreateMode::Create {
        return Err(schema_exists(name));
    }
    let mut edits = vec![Edit::CreateSchema { name: name.clone(), mode: *mode }];
    if !is_there {
        let location = location
            .as_deref()
            .map(|location| schema_location(&session.warehouse, name, location))
            .transpose()?
            .flatten();
        let options = SchemaOptions { location, properties: properties.clone() };
        edits.extend(
            (options != SchemaOptions::default()).then(|| Edit::SetSchemaOptions { name: name.clone(), options }),
        );
        edits.extend(comment.is_some().then(|| Edit::CommentOnSchema { name: name.clone(), comment: comment.clone() }));
    }
    Box::pin(session.edit_all(edits)).await?;
    session.warehouse.forget_names().await;
    Ok(done("CREATE SCHEMA"))
}

/// The edit that places a new table without a `LOCATION`; `None` where the warehouse does.
async fn default_place(session: &Session, sight: &Sight, name: &TableName) -> Result<Option<Edit>> {
    let (objects, tables) = (&sight.objects, &session.warehouse.tables);
    let place = objects.places.get(name);
    if place.is_some_and(|place| *place != Place::Gone) {
        return Ok(None);
    }
    if let Some(folder) = objects.schema_options.get(&name.schema).and_then(|options| options.location.as_ref()) {
        crate::commands::writes::check_name(name)?;
        let mut url = parse_url(&format!("{folder}/{}", name.table))?;
        // A table that was renamed keeps its folder, and so does one that a branch has dropped.
        tables.check_location(&url)?;
        if objects.has_alias(name, url.as_str())
            || (session.warehouse.branch().is_some() && tables.is_occupied(&url).await?)
        {
            url = parse_url(&format!("{url}-{}", uuid::Uuid::new_v4()))?;
        }
        if tables.is_occupied(&url).await? {
            return Err(not_empty(name, &url));
        }
        return Ok(Some(registration_edit(&session.warehouse, name, &url, true)));
    }
    // Programs read a table by the folder of its name, also after they have dropped it and made it again.
    let path = folder_path(name);
    let Some(folder) = tables.at(&path) else { return Ok(None) };
    if place.is_none() {
        return claim_folder(session, name, &folder).await;
    }
    if !session.warehouse.policy().follows_spark {
        return Ok(None);
    }
    let is_used =
        objects.leads_to(&path) || objects.has_alias(name, folder.as_str()) || tables.has_files(&folder).await?;
    Ok((!is_used).then_some(Edit::ForgetDropped { path }))
}

/// Keeps a new table from owning files that are in its folder. On a shared gateway such a table is external.
async fn claim_folder(session: &Session, name: &TableName, folder: &Url) -> Result<Option<Edit>> {
    crate::commands::writes::check_name(name)?;
    let (tables, is_in_transaction) = (&session.warehouse.tables, session.transaction().is_some());
    let is_free = if session.warehouse.policy().follows_spark {
        tables.claim_folder(name, folder).await?
    } else {
        // A transaction makes its tables in folders of their own.
        is_in_transaction || !tables.has_foreign_files(folder).await?
    };
    if is_free {
        return Ok(None);
    }
    session.tolerate(not_empty(name, folder), "DROP TABLE leaves all files there")?;
    Ok(Some(registration_edit(&session.warehouse, name, folder, false)))
}

/// `None` for the folder that the schema has anyway.
fn schema_location(warehouse: &Warehouse, name: &str, location: &str) -> Result<Option<String>> {
    let (url, tables) = (relative_to_warehouse(warehouse, location)?, &warehouse.tables);
    match tables.path_below_root(&url) {
        Some(path) if path == name && !warehouse.has_metastore() => Ok(None),
        Some(_) if !tables.allows_all_locations() => {
            Err(refused("in the warehouse a schema has the folder of its name: leave out LOCATION"))
        }
        _ => tables.check_location(&url).map(|()| Some(url.to_string())),
    }
}

/// A relative one begins in the working directory, as the paths of `save` do. Spark 3 begins in the warehouse, so a table that
/// is only there is found, too.
pub(crate) async fn table_location(warehouse: &Warehouse, location: &str) -> Result<Url> {
    let (stores, in_warehouse) = (&warehouse.stores, relative_to_warehouse(warehouse, location)?);
    let url = table_url(location, &std::env::current_dir().unwrap_or_default())?;
    let is_only_there = url != in_warehouse
        && !DeltaTable::is_at(stores, &url).await?
        && DeltaTable::is_at(stores, &in_warehouse).await?;
    Ok(if is_only_there { in_warehouse } else { url })
}

fn relative_to_warehouse(warehouse: &Warehouse, location: &str) -> Result<Url> {
    if location.trim().is_empty() || location.starts_with('/') || location.contains(":/") {
        return table_url(location, Path::new("/"));
    }
    if !warehouse.tables.allows_all_locations() {
        return Err(refused(&format!(
            "the LOCATION '{location}' is relative: a shared gateway takes URLs and absolute paths"
        )));
    }
    table_url(&format!("{}/{location}", warehouse.root()), Path::new("/"))
}

fn registration_edit(warehouse: &Warehouse, name: &TableName, url: &Url, is_managed: bool) -> Edit {
    let path = warehouse.tables.path_below_root(url).map(str::to_owned);
    Edit::RegisterTable { name: name.clone(), url: url.to_string(), is_managed, path }
}

/// The refusal to make a table among other files, which VACUUM or DROP TABLE would remove.
pub(crate) fn not_empty(name: &TableName, url: &Url) -> EngineError {
    let message = format!(
        "cannot create table {name}, because its location '{url}' is not empty: use another folder, or name a Delta table that is \
         there with CREATE TABLE … LOCATION"
    );
    EngineError::invalid("table-location", message)
}
