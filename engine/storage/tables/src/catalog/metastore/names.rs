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
    last_overlay: Mutex<Option<Overlay>>,
}

struct Overlay {
    own: Arc<Objects>,
    is_branch: bool,
    result: Arc<Objects>,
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
    pub(super) fn is_own(&self, own: &Objects, name: &TableName) -> bool {
        own.views.contains_key(name)
            || own.places.get(name).map_or_else(|| self.in_folders.contains(name), |place| *place != Place::Gone)
    }

    pub(super) fn entry(&self, own: &Objects, name: &TableName) -> Option<&Entry> {
        self.tables.get(name).filter(|_| !self.is_own(own, name))
    }

    /// As [`Self::overlay`]. On a branch no table is managed, so that publishing it removes no files.
    pub(in crate::catalog) fn shared_overlay(&self, own: &Arc<Objects>, is_branch: bool) -> Arc<Objects> {
        let mut last = self.last_overlay.lock();
        if let Some(last) = last.as_ref().filter(|last| last.own == *own && last.is_branch == is_branch) {
            return last.result.clone();
        }
        let mut result = self.overlay(own);
        for (name, place) in &mut result.places {
            if let Place::Located { is_managed, .. } = place {
                *is_managed &= !is_branch || self.entry(own, name).is_none();
            }
        }
        last.insert(Overlay { own: own.clone(), is_branch, result: Arc::new(result) }).result.clone()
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
