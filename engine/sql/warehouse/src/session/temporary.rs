//! Tables that only one session sees. Edge.
//!
//! One that is made in PostgreSQL's language is a Delta table in a hidden folder, whose log never gets a second version: the session
//! keeps its definition and the list of its files. So statements write it as any other, and a rollback only takes the older list.

use std::collections::BTreeMap;
use std::sync::Arc;

use lake_engine_base::{EngineError, Result, cancellation};
use lake_engine_delta::Snapshot;
use lake_engine_tables::write::Uncommitted;
use lake_job::{Language, TableName};

use super::Session;
use crate::planner::temporary::{Folder, Temporaries, TemporaryTable, WritableTable};

/// The schema of a temporary table whose name a table or view of the warehouse has, too.
pub(crate) const PG_TEMP: &str = "pg_temp";

impl Session {
    /// Takes a change of a temporary table in place of a commit. `table` has its new definition.
    pub(crate) fn change_temporary(
        &self,
        name: &TableName,
        before: &WritableTable,
        table: Snapshot,
        rows: &Uncommitted,
    ) -> Result<()> {
        let mut files = before.files.to_vec();
        rows.apply_to(&mut files)?;
        let (folder, is_dropped_at_commit) = (before.folder.clone(), before.is_dropped_at_commit);
        self.keep_temporary(name, WritableTable { table, files: files.into(), folder, is_dropped_at_commit })
    }

    /// Frees a name with its schema for a table or view of the warehouse. Without the schema it still means the temporary table.
    pub(crate) fn move_temporary_aside(&self, name: &TableName) {
        let (mut tables, aside) = (self.tables.lock(), TableName { schema: PG_TEMP.to_owned(), ..name.clone() });
        if self.language == Language::Postgres && !tables.contains_key(&aside) {
            let table = tables.remove(name);
            tables.extend(table.map(|table| (aside, table)));
        }
    }

    pub(crate) fn is_writable_temporary(&self, name: &TableName) -> bool {
        self.tables.lock().get(name).is_some_and(|table| table.writable().is_some())
    }

    pub(crate) fn writable_temporaries(&self) -> BTreeMap<TableName, Arc<WritableTable>> {
        let tables = self.tables.lock();
        tables.iter().filter_map(|(name, table)| Some((name.clone(), table.writable()?.clone()))).collect()
    }

    pub(crate) fn temporaries(&self) -> Temporaries {
        let tables = self.tables.lock().clone();
        Temporaries { tables, views: self.views.lock().clone() }
    }

    pub(crate) fn restore_temporaries(&self, Temporaries { tables, views }: Temporaries) {
        if self.language == Language::Postgres {
            *self.tables.lock() = tables;
            *self.views.lock() = views;
        }
    }

    /// ON COMMIT DROP
    pub(crate) fn drop_at_commit(&self) {
        self.tables.lock().retain(|_, table| !table.writable().is_some_and(|own| own.is_dropped_at_commit));
    }

    /// In PostgreSQL's language a name with its schema is to mean what the warehouse has, so the temporary table goes elsewhere then.
    pub(crate) async fn temporary_name(&self, name: &TableName) -> Result<TableName> {
        let aside = TableName { schema: PG_TEMP.to_owned(), ..name.clone() };
        if self.language != Language::Postgres || self.tables.lock().contains_key(name) {
            return Ok(name.clone());
        }
        let sight = self.sight().await?;
        let is_taken = self.tables.lock().contains_key(&aside) || sight.objects.views.contains_key(name);
        let is_taken = is_taken || sight.open(&self.warehouse.tables, name).await?.is_some();
        Ok(if is_taken { aside } else { name.clone() })
    }

    pub(crate) fn keep_temporary(&self, name: &TableName, table: WritableTable) -> Result<()> {
        // After a cancelled statement, the client may have rolled back already.
        cancellation::checkpoint()?;
        self.tables.lock().insert(name.clone(), TemporaryTable::Writable(Arc::new(table)));
        Ok(())
    }

    pub(crate) fn new_temporary_folder(&self) -> Result<Folder> {
        let missing = || EngineError::internal("the warehouse has no folder");
        let mut location = self.warehouse.temporary_location().ok_or_else(missing)?;
        location.path_segments_mut().map_err(|()| missing())?.pop_if_empty().push(&uuid::Uuid::new_v4().to_string());
        Ok(Folder { stores: self.warehouse.stores.production(), location })
    }
}
