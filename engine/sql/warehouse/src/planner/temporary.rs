//! The rows and folders of temporary tables. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;

use lake_engine_delta::{DeltaTableProvider, LiveFile, Snapshot};
use lake_engine_stores::Stores;
use lake_engine_tables::catalog;
use lake_engine_tables::catalog::View;
use lake_engine_tables::write::Staged;
use lake_job::TableName;
use url::Url;

#[derive(Clone)]
pub(crate) enum TemporaryTable {
    /// It keeps the rows that it was made with.
    Fixed(Arc<Staged>),
    Writable(Arc<WritableTable>),
}

pub(crate) struct WritableTable {
    pub(crate) table: Snapshot,
    pub(crate) files: Arc<[LiveFile]>,
    pub(crate) folder: Arc<Folder>,
    pub(crate) is_dropped_at_commit: bool,
}

/// The temporary tables and views of a session, as a rollback brings them back.
#[derive(Clone, Default)]
pub(crate) struct Temporaries {
    pub(crate) tables: BTreeMap<TableName, TemporaryTable>,
    pub(crate) views: BTreeMap<TableName, View>,
}

/// It is removed with the last state of its table.
pub(crate) struct Folder {
    pub(crate) stores: Arc<Stores>,
    pub(crate) location: Url,
}

impl TemporaryTable {
    pub(crate) fn provider(&self) -> DeltaTableProvider {
        match self {
            Self::Fixed(rows) => rows.provider(),
            Self::Writable(own) => DeltaTableProvider::over(own.table.clone(), own.files.to_vec()),
        }
    }

    pub(crate) fn writable(&self) -> Option<&Arc<WritableTable>> {
        if let Self::Writable(own) = self { Some(own) } else { None }
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let (stores, location) = (self.stores.clone(), self.location.clone());
        self.stores.clean_up(async move {
            if let Err(error) = catalog::remove_table(&stores, &location).await {
                tracing::debug!(%location, "a temporary table could not be removed: {error}");
            }
        });
    }
}
