//! Tables that only one session sees. Edge.
//!
//! One that is made in PostgreSQL's language is a Delta table in a hidden folder, whose log never gets a second version: the session
//! keeps its definition and the list of its files. So statements write it as any other, and a rollback only takes the older list.

use std::collections::BTreeMap;
use std::sync::Arc;

use lake_engine_base::{EngineError, Result, cancellation};
use lake_engine_delta::{DeltaTableProvider, LiveFile, Snapshot};
use lake_engine_session::planning;
use lake_engine_stores::Stores;
use lake_engine_tables::catalog::{self, Otherwise, View, name_taken};
use lake_engine_tables::write::{Staged, Uncommitted};
use lake_job::{Language, TableName};
use url::Url;

use super::Answer;
use super::commands::{done, made};
use super::postgres::modifiers::with_modifiers;
use super::session::{Session, in_names};
use super::view::Planned;
use crate::bound::TableClauses;

/// The schema of a temporary table whose name a table or view of the warehouse has, too.
const PG_TEMP: &str = "pg_temp";

#[derive(Clone)]
pub(super) enum TemporaryTable {
    /// It keeps the rows that it was made with.
    Fixed(Arc<Staged>),
    Writable(Arc<WritableTable>),
}

pub(super) struct WritableTable {
    pub(super) table: Snapshot,
    pub(super) files: Arc<[LiveFile]>,
    folder: Arc<Folder>,
    is_dropped_at_commit: bool,
}

/// The temporary tables and views of a session, as a rollback brings them back.
#[derive(Clone, Default)]
pub(super) struct Temporaries {
    tables: BTreeMap<TableName, TemporaryTable>,
    views: BTreeMap<TableName, View>,
}

/// It is removed with the last state of its table.
struct Folder {
    stores: Arc<Stores>,
    location: Url,
}

impl TemporaryTable {
    pub(super) fn provider(&self) -> DeltaTableProvider {
        match self {
            Self::Fixed(rows) => rows.provider(),
            Self::Writable(own) => DeltaTableProvider::over(own.table.clone(), own.files.to_vec()),
        }
    }

    pub(super) fn writable(&self) -> Option<&Arc<WritableTable>> {
        if let Self::Writable(own) = self { Some(own) } else { None }
    }
}

impl Session {
    /// Makes a table that only this client sees, until it goes away.
    pub(super) async fn make_temporary_table(
        &self,
        name: &TableName,
        planned: Planned,
        clauses: &TableClauses,
        otherwise: Otherwise,
        command: &str,
    ) -> Result<Answer> {
        let name = &self.temporary_name(name).await?;
        let is_there = self.tables.lock().contains_key(name);
        match otherwise {
            Otherwise::Leave if is_there => return Ok(done("CREATE TABLE")),
            Otherwise::Fail if is_there => return Err(name_taken("temporary table", name)),
            _ => {}
        }
        let sight = self.sight().await?;
        let writing = self.writing(name, &planned.context, &sight);
        if self.language != Language::Postgres {
            let (rows, count) = Box::pin(writing.stage(&planned.plan)).await?;
            self.tables.lock().insert(name.clone(), TemporaryTable::Fixed(Arc::new(rows)));
            return Ok(made(command, Some(count)));
        }
        let columns = with_modifiers(planning::columns(&planned.context, &planned.plan)?, &planned.plan, self.language);
        let mut definition = self.define(&columns, clauses, None)?;
        Box::pin(self.copy_columns(&sight, clauses, &mut definition)).await?;
        let folder = Arc::new(self.new_temporary_folder()?);
        let (table, count) = Box::pin(writing.create_hidden(&planned.plan, &definition, &folder.location)).await?;
        let (files, is_dropped_at_commit) = (table.live_files().await?, clauses.is_dropped_at_commit);
        if !is_dropped_at_commit || self.is_in_transaction() {
            self.keep_temporary(name, WritableTable { table, files, folder, is_dropped_at_commit })?;
        }
        Ok(made(command, Some(count)))
    }

    /// Takes a change of a temporary table in place of a commit. `table` has its new definition.
    pub(super) fn change_temporary(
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

    pub(super) async fn rename_temporary_table(&self, from: &TableName, to: &TableName) -> Result<Answer> {
        let current = in_names(&self.schema()).to_owned();
        let schema = if to.schema == PG_TEMP { current } else { to.schema.clone() };
        let to = self.temporary_name(&TableName { schema, table: to.table.clone() }).await?;
        let mut tables = self.tables.lock();
        if tables.contains_key(&to) {
            return Err(name_taken("temporary table", &to));
        }
        let table = tables.remove(from);
        tables.extend(table.map(|table| (to, table)));
        Ok(done("ALTER TABLE"))
    }

    /// Frees a name with its schema for a table or view of the warehouse. Without the schema it still means the temporary table.
    pub(super) fn move_temporary_aside(&self, name: &TableName) {
        let (mut tables, aside) = (self.tables.lock(), TableName { schema: PG_TEMP.to_owned(), ..name.clone() });
        if self.language == Language::Postgres && !tables.contains_key(&aside) {
            let table = tables.remove(name);
            tables.extend(table.map(|table| (aside, table)));
        }
    }

    pub(super) fn is_writable_temporary(&self, name: &TableName) -> bool {
        self.tables.lock().get(name).is_some_and(|table| table.writable().is_some())
    }

    pub(super) fn writable_temporaries(&self) -> BTreeMap<TableName, Arc<WritableTable>> {
        let tables = self.tables.lock();
        tables.iter().filter_map(|(name, table)| Some((name.clone(), table.writable()?.clone()))).collect()
    }

    pub(super) fn temporaries(&self) -> Temporaries {
        let tables = self.tables.lock().clone();
        Temporaries { tables, views: self.views.lock().clone() }
    }

    pub(super) fn restore_temporaries(&self, Temporaries { tables, views }: Temporaries) {
        if self.language == Language::Postgres {
            *self.tables.lock() = tables;
            *self.views.lock() = views;
        }
    }

    /// ON COMMIT DROP
    pub(super) fn drop_at_commit(&self) {
        self.tables.lock().retain(|_, table| !table.writable().is_some_and(|own| own.is_dropped_at_commit));
    }

    /// In PostgreSQL's language a name with its schema is to mean what the warehouse has, so the temporary table goes elsewhere then.
    async fn temporary_name(&self, name: &TableName) -> Result<TableName> {
        let aside = TableName { schema: PG_TEMP.to_owned(), ..name.clone() };
        if self.language != Language::Postgres || self.tables.lock().contains_key(name) {
            return Ok(name.clone());
        }
        let sight = self.sight().await?;
        let is_taken = self.tables.lock().contains_key(&aside) || sight.objects.views.contains_key(name);
        let is_taken = is_taken || sight.open(&self.warehouse.tables, name).await?.is_some();
        Ok(if is_taken { aside } else { name.clone() })
    }

    fn keep_temporary(&self, name: &TableName, table: WritableTable) -> Result<()> {
        // After a cancelled statement, the client may have rolled back already.
        cancellation::checkpoint()?;
        self.tables.lock().insert(name.clone(), TemporaryTable::Writable(Arc::new(table)));
        Ok(())
    }

    fn new_temporary_folder(&self) -> Result<Folder> {
        let missing = || EngineError::internal("the warehouse has no folder");
        let mut location = self.warehouse.temporary_location().ok_or_else(missing)?;
        location.path_segments_mut().map_err(|()| missing())?.pop_if_empty().push(&uuid::Uuid::new_v4().to_string());
        Ok(Folder { stores: self.warehouse.stores.production(), location })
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
