//! Which part of some edits goes to the metastore, and which stays with the warehouse. Pure.

use std::collections::BTreeSet;
use std::sync::Arc;

use lake_engine_base::{EngineError, Result};
use lake_engine_metastore::{Database, Table};
use lake_job::{TableName, location_under};
use url::Url;

use super::names::{Entry, Names};
use super::{CODE, translate};
use crate::catalog::file_storage::FileStorage;
use crate::catalog::objects::{CreateMode, Edit, Objects, Place, View};

pub(in crate::catalog) struct Plan {
    names: Arc<Names>,
    /// In order.
    pub(super) changes: Vec<Change>,
    /// Names that the metastore loses or gets.
    tables: BTreeSet<TableName>,
    /// Those that it loses, and whose table is in the folder that the name means in the warehouse.
    tombstones: BTreeSet<TableName>,
    new_schemas: BTreeSet<String>,
}

pub(super) enum Change {
    CreateDatabase(Database, CreateMode),
    AlterDatabase(Database),
    DropDatabase(String),
    /// With the files of a table that is no Delta table.
    CreateTable(Box<Table>, Option<(FileStorage, View)>),
    /// The table must still be at `location`, and of the same kind.
    DropTable {
        name: TableName,
        location: String,
        is_managed: bool,
        deletes_files: bool,
    },
    RenameTable {
        from: TableName,
        to: TableName,
        location: String,
    },
}

/// Whether an edit is about a table or a database that the metastore has, or gets.
pub(super) fn is_for_metastore(names: &Names, own: &Objects, edit: &Edit) -> bool {
    match edit {
        Edit::RegisterTable { name, .. } => names.databases.contains_key(&name.schema) && !names.is_own(own, name),
        Edit::CreateView { name, view, .. } => {
            FileStorage::parse(&view.definition).is_some()
                && names.databases.contains_key(&name.schema)
                && !names.is_own(own, name)
        }
        Edit::UnregisterTable { name, .. }
        | Edit::DropView { name, .. }
        | Edit::RenameTable { from: name, .. }
        | Edit::RenameView { from: name, .. } => names.entry(own, name).is_some(),
        Edit::CreateSchema { name, .. } => !names.databases.contains_key(name),
        Edit::DropSchema { name, .. } | Edit::SetSchemaOptions { name, .. } | Edit::CommentOnSchema { name, .. } => {
            names.databases.contains_key(name)
        }
        _ => false,
    }
}

impl Plan {
    /// `root` is that of the warehouse, in which new databases get their folders as in Spark.
    pub(super) fn new(names: Arc<Names>, own: &Objects, edits: &[Edit], root: &Url) -> Result<Self> {
        let before = names.overlay(own);
        let after = before.after_all(edits)?;
        let (tables, tombstones, new_schemas) = Default::default();
        let mut plan = Self { names: names.clone(), changes: Vec::new(), tables, tombstones, new_schemas };
        for edit in edits.iter().filter(|edit| is_for_metastore(&names, own, edit)) {
            plan.add(edit, (&before, &after), root)?;
        }
        // A name that gets another table at once has its new files already, perhaps in the old folder.
        if plan.changes.iter().any(|change| matches!(change, Change::CreateTable(..))) {
            for change in &mut plan.changes {
                if let Change::DropTable { deletes_files, .. } = change {
                    *deletes_files = false;
                }
            }
        }
        Ok(plan)
    }

    /// The catalogue of the warehouse after the edits. It keeps the rights and comments of all names, and none of the metastore's
    /// tables and databases.
    pub(in crate::catalog) fn remainder(&self, own: &Objects, edits: &[Edit]) -> Result<Objects> {
        let mut after = self.names.overlay(own).after_all(edits)?;
        let is_edited = |name: &&TableName| {
            edits.iter().any(|edit| matches!(edit, Edit::CreateView { name: made, .. } if made == *name))
        };
        let untouched = self.names.tables.keys().filter(|name| !self.names.is_own(own, name) && !is_edited(name));
        for name in untouched.chain(&self.tables) {
            after.views.remove(name);
            after.places.remove(name);
            // The copy that an import has made goes when its table changes.
            let is_changed = self.tables.contains(name);
            let place = own.places.get(name).filter(|place| !is_changed || **place == Place::Gone).cloned();
            let tombstone = self.tombstones.contains(name).then_some(Place::Gone);
            after.places.extend(place.or(tombstone).map(|place| (name.clone(), place)));
            after.views.extend(own.views.get(name).filter(|_| !is_changed).map(|view| (name.clone(), view.clone())));
        }
        for schema in self.names.databases.keys().chain(&self.new_schemas) {
            let is_kept = after.schemas.remove(schema).is_some();
            after.schema_options.remove(schema);
            after
                .schemas
                .extend(own.schemas.get(schema).filter(|_| is_kept).map(|comment| (schema.clone(), comment.clone())));
            after.schema_options.extend(
                own.schema_options.get(schema).filter(|_| is_kept).map(|options| (schema.clone(), options.clone())),
            );
        }
        Ok(after)
    }

    fn add(&mut self, edit: &Edit, (before, after): (&Objects, &Objects), root: &Url) -> Result<()> {
        match edit {
            Edit::RegisterTable { name, url, is_managed, .. } => {
                let table = translate::delta_table(name, url, *is_managed, self.scheme(name));
                self.tables.insert(name.clone());
                self.changes.push(Change::CreateTable(Box::new(table), None));
            }
            Edit::CreateView { name, view, .. } => {
                let Some(storage) = FileStorage::parse(&view.definition) else { return Ok(()) };
                let table = translate::file_table(name, &storage, view, self.scheme(name))?;
                if self.names.tables.contains_key(name) {
                    self.drop_table(name, before, root);
                }
                self.changes.push(Change::CreateTable(Box::new(table), Some((storage, view.clone()))));
            }
            Edit::UnregisterTable { name, .. } | Edit::DropView { name, .. } => self.drop_table(name, before, root),
            Edit::RenameTable { from, to, .. } | Edit::RenameView { from, to } => {
                let location = self.release(from, root).unwrap_or_default();
                self.tables.insert(to.clone());
                self.changes.push(Change::RenameTable { from: from.clone(), to: to.clone(), location });
            }
            Edit::CreateSchema { name, mode } => {
                self.new_schemas.insert(name.clone());
                let location = translate::path(&format!("{}/{name}.db", root.as_str().trim_end_matches('/')), None);
                let database = Database { name: name.clone(), location, ..Database::default() };
                self.changes.push(Change::CreateDatabase(translate::database(database, after), *mode));
            }
            Edit::SetSchemaOptions { name, .. } | Edit::CommentOnSchema { name, .. } => {
                let known = self.names.databases.get(name).cloned();
                self.changes.extend(known.map(|database| Change::AlterDatabase(translate::database(database, after))));
            }
            Edit::DropSchema { name, .. } => self.drop_database(name, before, root)?,
            _ => {}
        }
        Ok(())
    }

    /// Its Delta tables have edits of their own.
    fn drop_database(&mut self, schema: &str, before: &Objects, root: &Url) -> Result<()> {
        let names = self.names.clone();
        let left: Vec<_> =
            names.tables.iter().filter(|(name, _)| name.schema == schema && !self.tables.contains(*name)).collect();
        for (name, entry) in left {
            if !matches!(entry, Entry::Files(_, view) if before.views.get(name) == Some(view)) {
                let message = format!(
                    "schema {schema} has {name} in the metastore, which is not read here: drop that with Spark first"
                );
                return Err(EngineError::invalid(CODE, message));
            }
            self.drop_table(name, before, root);
        }
        self.changes.push(Change::DropDatabase(schema.to_owned()));
        Ok(())
    }

    fn drop_table(&mut self, name: &TableName, before: &Objects, root: &Url) {
        let location = self.release(name, root).unwrap_or_default();
        let deletes_files = !before.has_alias(name, &location);
        let is_managed = self.names.tables.get(name).is_some_and(Entry::is_managed);
        self.changes.push(Change::DropTable { name: name.clone(), location, is_managed, deletes_files });
    }

    /// Notes that a name loses its table, and returns where that is.
    fn release(&mut self, name: &TableName, root: &Url) -> Option<String> {
        self.tables.insert(name.clone());
        let entry = self.names.tables.get(name)?;
        let folder = location_under(root.as_str().trim_end_matches('/'), name);
        if matches!(entry, Entry::Delta { url, is_managed: false } if *url == folder) {
            self.tombstones.insert(name.clone());
        }
        entry.location().map(str::to_owned)
    }

    /// The scheme that its database has for S3, which the other engines are known to understand.
    fn scheme(&self, name: &TableName) -> Option<&str> {
        Some(self.names.databases.get(&name.schema)?.location.split_once(':')?.0)
    }
}
