//! What a metastore had when it was read, laid over the catalogue of a warehouse. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use lake_engine_metastore::Database;
use lake_job::TableName;
use parking_lot::Mutex;

use super::translate;
use crate::catalog::file_storage::FileStorage;
use crate::catalog::objects::{Objects, Place, SchemaOptions, View};

#[derive(Default)]
pub(in crate::catalog) struct Names {
    /// By the names of their schemas, of which that of `default` is empty.
    pub(super) databases: BTreeMap<String, Database>,
    pub(super) tables: BTreeMap<TableName, Entry>,
    /// Names whose folder in the warehouse has another Delta table.
    pub(super) in_folders: BTreeSet<TableName>,
    /// A catalogue, and what the overlay has made of it.
    last_overlay: Mutex<Option<(Arc<Objects>, Arc<Objects>)>>,
}

pub(super) enum Entry {
    Delta {
        url: String,
        is_managed: bool,
    },
    Files(Box<FileStorage>, View),
    /// The end of a sentence that says why.
    Unreadable(String),
}

impl Entry {
    pub(super) fn is_managed(&self) -> bool {
        match self {
            Self::Delta { is_managed, .. } => *is_managed,
            Self::Files(storage, _) => storage.is_managed,
            Self::Unreadable(_) => false,
        }
    }

    pub(super) fn location(&self) -> Option<&str> {
        match self {
            Self::Delta { url, .. } => Some(url),
            Self::Files(storage, _) => Some(&storage.location),
            Self::Unreadable(_) => None,
        }
    }
}

impl Names {
    /// Whether the warehouse has a table or view of this name itself.
    pub(super) fn is_in_warehouse(&self, own: &Objects, name: &TableName) -> bool {
        own.views.contains_key(name)
            || own.places.get(name).map_or_else(|| self.in_folders.contains(name), |place| *place != Place::Gone)
    }

    /// Whether that is another one than the metastore has. After an import both have the same, and a change goes to both.
    pub(super) fn is_own(&self, own: &Objects, name: &TableName) -> bool {
        let is_same = match self.tables.get(name) {
            Some(Entry::Delta { url, .. }) => own.location(name) == Some(url),
            Some(Entry::Files(storage, _)) => {
                FileStorage::find(own, name).is_some_and(|(own, _)| own.location == storage.location)
            }
            Some(Entry::Unreadable(_)) | None => false,
        };
        self.is_in_warehouse(own, name) && !is_same
    }

    pub(super) fn entry(&self, own: &Objects, name: &TableName) -> Option<&Entry> {
        self.tables.get(name).filter(|_| !self.is_own(own, name))
    }

    /// As [`Self::overlay`], which is computed once for the same catalogue.
    pub(in crate::catalog) fn shared_overlay(&self, own: &Arc<Objects>) -> Arc<Objects> {
        let mut last = self.last_overlay.lock();
        match last.as_ref().filter(|(below, _)| below == own) {
            Some((_, result)) => result.clone(),
            None => last.insert((own.clone(), Arc::new(self.overlay(own)))).1.clone(),
        }
    }

    pub(super) fn overlay(&self, own: &Objects) -> Objects {
        let mut objects = own.clone();
        for (schema, database) in &self.databases {
            if !schema.is_empty() {
                objects
                    .schemas
                    .insert(schema.clone(), Some(database.comment.clone()).filter(|comment| !comment.is_empty()));
            }
            // A location that cannot be used here is an error of the table that is made in it.
            let location = translate::url(&database.location).map_or_else(|_| database.location.clone(), String::from);
            objects.schema_options.insert(
                schema.clone(),
                SchemaOptions { location: Some(location), properties: database.properties.clone() },
            );
        }
        for (name, entry) in self.tables.iter().filter(|(name, _)| !self.is_own(own, name)) {
            match entry {
                Entry::Delta { url, is_managed } => {
                    objects.places.insert(name.clone(), Place::Located { url: url.clone(), is_managed: *is_managed });
                }
                Entry::Files(_, view) => _ = objects.views.insert(name.clone(), view.clone()),
                Entry::Unreadable(_) => {}
            }
        }
        objects
    }
}
