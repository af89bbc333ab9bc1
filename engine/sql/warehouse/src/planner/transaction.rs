//! What a client has changed between BEGIN and COMMIT, which other clients do not see yet. Pure, but for opening tables.
//!
//! Changes of the catalogue are gathered, and new tables are filled at once, where no name leads to them yet. The files of the
//! tables that are there are gathered, too. So COMMIT is one publication of these tables, and then one commit of the catalogue.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arrow::datatypes::SchemaRef;
use chrono::{DateTime, Utc};
use lake_engine_base::{EngineError, ErrorCode, Result, cancellation};
use lake_engine_delta::transaction::publication::SnapshotSet;
use lake_engine_delta::{DeltaTableProvider, LiveFile, Snapshot};
use lake_engine_tables::catalog::{Edit, Objects, Tables};
use lake_engine_tables::isolation::Isolation;
use lake_engine_tables::write::{PendingChanges, Uncommitted};
use lake_job::TableName;
use tokio::sync::OwnedRwLockReadGuard;

use crate::planner::temporary::{Temporaries, WritableTable};
use lake_engine_tables::catalog::FileStorage;

/// The warehouse as one client sees it.
#[derive(Clone)]
pub(crate) struct Sight {
    pub(crate) objects: Arc<Objects>,
    /// The tables that a statement has read so far.
    pub(crate) snapshots: Arc<SnapshotSet>,
    /// By their locations.
    changed: BTreeMap<String, (Snapshot, Arc<[LiveFile]>)>,
    isolated: Option<Arc<Isolated>>,
    /// The temporary tables that statements write. No stored view sees them.
    pub(crate) temporary: BTreeMap<TableName, Arc<WritableTable>>,
}

/// A statement in a transaction.
struct Isolated {
    isolation: Arc<Isolation>,
    /// The catalogue without the changes of the transaction.
    committed: Arc<Objects>,
    locks_rows: AtomicBool,
}

impl Sight {
    /// Without a transaction.
    pub(crate) fn of(objects: Arc<Objects>) -> Self {
        Self {
            objects,
            snapshots: Arc::default(),
            changed: BTreeMap::new(),
            isolated: None,
            temporary: BTreeMap::new(),
        }
    }

    pub(crate) fn with_temporary(self, temporary: BTreeMap<TableName, Arc<WritableTable>>) -> Self {
        Self { temporary, ..self }
    }

    /// The same with the versions of tables that a transaction sees.
    pub(crate) fn isolated(self, isolation: Arc<Isolation>, committed: Arc<Objects>) -> Self {
        Self { isolated: Some(Arc::new(Isolated { isolation, committed, locks_rows: AtomicBool::new(false) })), ..self }
    }

    /// The statement has FOR UPDATE or FOR SHARE: the tables that it reads from now on must not change before the commit.
    pub(crate) fn lock_rows(&self) {
        if let Some(isolated) = &self.isolated {
            isolated.locks_rows.store(true, Ordering::Relaxed);
        }
    }

    /// The table of this name; `None` when there is none.
    ///
    /// # Errors
    /// Those of the store; as [`Isolation::version`].
    pub(crate) async fn open(&self, tables: &Tables, name: &TableName) -> Result<Option<Snapshot>> {
        let mut found = tables.open_by(&self.objects, name).await?;
        if let Some(isolated) = &self.isolated {
            found = Box::pin(isolated.isolation.version(&isolated.committed, name, found)).await?;
        }
        found.iter().for_each(Snapshot::redact_errors);
        Ok(found.map(|found| self.changed(&found).map_or_else(|| found.clone(), |(table, _)| table.clone())))
    }

    /// The same for a statement that writes it, which may mean a temporary table.
    ///
    /// # Errors
    /// As [`Self::open`].
    pub(crate) async fn target(&self, tables: &Tables, name: &TableName) -> Result<Option<Snapshot>> {
        match self.temporary.get(name) {
            Some(own) => Ok(Some(own.table.clone())),
            None => self.open(tables, name).await,
        }
    }

    /// The table of plain files that a statement writes, if it means one.
    pub(crate) fn file_table(&self, name: &TableName) -> Option<(FileStorage, SchemaRef)> {
        FileStorage::find(&self.objects, name).filter(|_| !self.temporary.contains_key(name))
    }

    pub(crate) fn temporary_at(&self, table: &Snapshot) -> Option<&Arc<WritableTable>> {
        self.temporary.values().find(|own| own.table.location() == table.location())
    }

    /// The live files of a table.
    ///
    /// # Errors
    /// Those of the store.
    pub(crate) async fn files(&self, table: &Snapshot) -> Result<Arc<[LiveFile]>> {
        self.note_read(table);
        match self.changed(table) {
            Some((_, files)) => Ok(files.clone()),
            None => table.live_files().await,
        }
    }

    /// The rows of a table.
    pub(crate) fn rows(&self, table: &Snapshot) -> DeltaTableProvider {
        self.note_read(table);
        match self.changed(table) {
            Some((table, files)) => DeltaTableProvider::over(table.clone(), files.to_vec()),
            None => DeltaTableProvider::new(table.clone()),
        }
    }

    pub(crate) fn note_read(&self, table: &Snapshot) {
        if let Some(isolated) = &self.isolated
            && self.temporary_at(table).is_none()
            && (isolated.locks_rows.load(Ordering::Relaxed) || isolated.isolation.is_serializable())
        {
            isolated.isolation.add_read(table);
        }
    }

    fn changed(&self, table: &Snapshot) -> Option<(&Snapshot, &Arc<[LiveFile]>)> {
        let changed = self.changed.get(table.location().as_str()).map(|(table, files)| (table, files));
        changed.or_else(|| self.temporary_at(table).map(|own| (&own.table, &own.files)))
    }
}

/// What was changed since BEGIN.
#[derive(Clone)]
pub(crate) struct Transaction {
    /// What `now()` gives.
    pub(crate) began: DateTime<Utc>,
    pub(crate) isolation: Arc<Isolation>,
    /// Whether it is that of statements that were sent together, without BEGIN.
    pub(crate) is_implicit: bool,
    pub(crate) edits: Vec<Edit>,
    /// Places of tables that it has made, each with the number of savepoints at that time.
    made: BTreeMap<String, usize>,
    /// By the locations of their tables.
    pending: BTreeMap<String, PendingChanges>,
    /// They keep merges of small files out of the tables that it writes, by their places.
    pub(crate) holds: BTreeMap<String, Arc<OwnedRwLockReadGuard<()>>>,
    /// What a rollback to its beginning, or to its savepoint, gives back to the session.
    pub(crate) temporaries: Temporaries,
    /// What it was at each savepoint.
    saved: Vec<(String, Transaction)>,
}

impl Transaction {
    pub(crate) fn new(began: DateTime<Utc>, isolation: Isolation, temporaries: Temporaries) -> Self {
        Self {
            began,
            isolation: Arc::new(isolation),
            is_implicit: true,
            edits: Vec::new(),
            made: BTreeMap::new(),
            pending: BTreeMap::new(),
            holds: BTreeMap::new(),
            temporaries,
            saved: Vec::new(),
        }
    }

    /// Whether its client sees something else than the others do.
    pub(crate) fn has_changes(&self) -> bool {
        !self.edits.is_empty() || !self.pending.is_empty()
    }

    pub(crate) fn save(&mut self, name: &str, temporaries: Temporaries) {
        let state = Self { temporaries, saved: Vec::new(), ..self.clone() };
        self.saved.push((name.to_owned(), state));
    }

    /// Forgets what was changed since the savepoint, which stays.
    pub(crate) fn roll_back_to(&mut self, name: &str) -> Option<Temporaries> {
        self.saved.truncate(self.saved.iter().rposition(|(saved, _)| saved == name)? + 1);
        let (_, mut state) = self.saved.last().cloned()?;
        let temporaries = std::mem::replace(&mut state.temporaries, std::mem::take(&mut self.temporaries));
        *self = Self { saved: std::mem::take(&mut self.saved), ..state };
        Some(temporaries)
    }

    /// Forgets the savepoint and those after it, and keeps what was changed since.
    pub(crate) fn release(&mut self, name: &str) {
        if let Some(at) = self.saved.iter().rposition(|(saved, _)| saved == name) {
            self.saved.truncate(at);
            self.made.values_mut().for_each(|savepoints| *savepoints = at.min(*savepoints));
        }
    }

    /// What its client sees of a warehouse with these `objects`.
    ///
    /// # Errors
    /// As [`Objects::after`], when others have changed the same names meanwhile.
    pub(crate) fn sight(&self, objects: &Objects) -> Result<Sight> {
        let objects = Arc::new(objects.after_all(&self.edits)?);
        let seen = |pending: &PendingChanges| (pending.base.clone(), pending.files.clone().into());
        let changed = self.pending.iter().map(|(location, pending)| (location.clone(), seen(pending))).collect();
        let snapshots =
            SnapshotSet::new(self.began, self.pending.values().map(|pending| pending.base.clone()).collect());
        Ok(Sight { changed, snapshots: Arc::new(snapshots), ..Sight::of(objects) })
    }

    /// Remembers a table that was made where no name leads to it.
    pub(crate) fn make(&mut self, table: &Snapshot) {
        self.isolation.add_own(table);
        self.made.insert(table.location().to_string(), self.saved.len());
    }

    /// Whether the table is its own, so that other clients do not see what is committed to it. After a later savepoint it counts
    /// as any other, because its rows may have to go again, and also once it has rows that wait for the end.
    pub(crate) fn has_made(&self, table: &Snapshot) -> bool {
        let location = table.location().as_str();
        !self.pending.contains_key(location) && self.made.get(location) == Some(&self.saved.len())
    }

    /// Refuses a change of `table` that cannot be one commit with the earlier ones.
    ///
    /// # Errors
    /// `invalid-job` (code `sql-unsupported`) for a second change of a table with a change data feed.
    pub(crate) fn check_room(&self, table: &Snapshot) -> Result<()> {
        if !table.has_change_feed() || !self.pending.contains_key(table.location().as_str()) {
            return Ok(());
        }
        let message = "a table with a change data feed is changed by one statement of a transaction: COMMIT first";
        Err(EngineError::invalid(ErrorCode::SqlUnsupported, message))
    }

    /// Takes a change of `table`, whose files were `live` when the transaction began, in place of a commit.
    ///
    /// # Errors
    /// As [`Self::check_room`].
    pub(crate) fn take(&mut self, table: Snapshot, live: &Arc<[LiveFile]>, rows: &Uncommitted) -> Result<()> {
        // After a cancelled statement, this may be the client's next transaction.
        cancellation::checkpoint()?;
        self.check_room(&table)?;
        let pending = self.pending.entry(table.location().to_string());
        let pending = pending.or_insert_with(|| PendingChanges::new(table.clone(), live.clone()));
        pending.base = table;
        pending.add(rows)
    }

    /// What becomes of its tables, and of the catalogue.
    pub(crate) fn into_parts(self) -> (Vec<(Snapshot, Uncommitted)>, Vec<Edit>) {
        (self.pending.into_values().map(PendingChanges::into_uncommitted).collect(), self.edits)
    }
}
