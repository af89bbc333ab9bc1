//! Which versions of tables a transaction sees, and whether what it has read still holds at its commit. Edge.
//!
//! A snapshot is a moment. A table is pinned when it is first opened, at the version that it had then; `commit_times` orders
//! commits and that moment. Nothing is locked before COMMIT.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::transaction::newest::written_at;
use lake_engine_delta::transaction::publication::SnapshotSet;
use lake_engine_delta::{Snapshot, has_changed_since};
use lake_job::TableName;
use lake_proto::ErrorClass;
use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;

use crate::catalog::{Objects, Place, Tables};
use crate::commit_times::{RecentCommits, Window};

/// The times of files lag by up to one tick of the kernel. After this pause, each new file is later than the snapshot.
const FILE_CLOCK_TICK: Duration = Duration::from_millis(11);

/// What a transaction sees of the commits of others.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum IsolationLevel {
    /// Each statement reads the newest versions.
    #[default]
    ReadCommitted,
    /// All statements read the versions that tables had at the first one.
    RepeatableRead,
    /// The same, and changes are only committed while all that was read is unchanged.
    Serializable,
}

/// What the transactions of one process share.
#[derive(Default)]
pub struct Commits {
    recent: Mutex<RecentCommits>,
    /// Held from the check of what a transaction has read to the end of its commit.
    turn: Arc<tokio::sync::Mutex<()>>,
}

impl Commits {
    /// Notes a commit that has just ended.
    pub fn record(&self, table: &Snapshot, version: i64, began: DateTime<Utc>) {
        self.recent.lock().add(table.id(), version, Window { since: began, until: Utc::now() });
    }
}

/// That of one transaction. A rollback to a savepoint leaves it as it is, because the client has seen the rows.
pub struct Isolation {
    tables: Arc<Tables>,
    commits: Arc<Commits>,
    state: Mutex<State>,
    /// The entries of one publication may be on both sides of the snapshot's time.
    snapshots: SnapshotSet,
}

/// Tables are known by their locations.
#[derive(Default)]
struct State {
    level: IsolationLevel,
    has_started: bool,
    snapshot: Option<Pins>,
    /// Tables that the transaction has made, which no other client writes.
    own: BTreeSet<String>,
    /// The name by which each table was opened last.
    names: BTreeMap<String, Binding>,
    /// Tables that must not change before the commit, each at the first version that was read.
    reads: BTreeMap<String, (Binding, Snapshot)>,
}

#[derive(Clone)]
struct Pins {
    window: Window,
    catalog: Arc<Objects>,
    tables: BTreeMap<String, Snapshot>,
    /// Until the first statement has run, the client has seen nothing, and the window may move.
    is_fixed: bool,
}

/// A name with the place that the committed catalogue gave it.
#[derive(Clone)]
struct Binding {
    name: TableName,
    place: Option<Place>,
}

impl Binding {
    fn check(&self, catalog: &Objects) -> Result<()> {
        if catalog.places.get(&self.name) == self.place.as_ref() {
            return Ok(());
        }
        Err(conflict(&self.name, "was made, renamed or dropped during this transaction"))
    }
}

impl Isolation {
    pub fn new(tables: Arc<Tables>, commits: Arc<Commits>) -> Self {
        Self { tables, commits, state: Mutex::default(), snapshots: SnapshotSet::default() }
    }

    /// `false` when a statement has begun at another level.
    pub fn set_level(&self, level: IsolationLevel) -> bool {
        let mut state = self.state.lock();
        if !state.has_started {
            state.level = level;
        }
        state.level == level
    }

    /// A statement looks at the warehouse, whose committed catalogue this is. The first one takes the snapshot.
    pub async fn start(&self, catalog: &Arc<Objects>) {
        {
            let mut state = self.state.lock();
            if std::mem::replace(&mut state.has_started, true) || state.level == IsolationLevel::ReadCommitted {
                return;
            }
            let now = Utc::now();
            let window = Window { since: now, until: now };
            state.snapshot = Some(Pins { window, catalog: catalog.clone(), tables: BTreeMap::new(), is_fixed: false });
        }
        tokio::time::sleep(FILE_CLOCK_TICK).await;
    }

    /// A statement has run.
    pub fn fix_snapshot(&self) {
        if let Some(pins) = &mut self.state.lock().snapshot {
            pins.is_fixed = true;
        }
    }

    pub fn add_own(&self, table: &Snapshot) {
        self.state.lock().own.insert(key(table));
    }

    /// The version that the transaction sees of the table that `name` means now. `catalog` is the committed one.
    ///
    /// # Errors
    /// `conflict` (code `serialization`) when that version is not known; those of the store.
    pub async fn version(
        &self,
        catalog: &Objects,
        name: &TableName,
        newest: Option<Snapshot>,
    ) -> Result<Option<Snapshot>> {
        let (newest, window) = {
            let mut state = self.state.lock();
            let binding = Binding { name: name.clone(), place: catalog.places.get(name).cloned() };
            if let Some(pins) = &state.snapshot {
                binding.check(&pins.catalog)?;
            }
            let newest = match newest {
                Some(table) if !state.own.contains(table.location().as_str()) => table,
                other => return Ok(other),
            };
            state.names.insert(key(&newest), binding);
            let Some(pins) = &state.snapshot else { return Ok(Some(newest)) };
            match pins.tables.get(newest.location().as_str()) {
                Some(pinned) if pinned.id() == newest.id() => return Ok(Some(pinned.clone())),
                Some(_) => return Err(conflict(name, "was made anew during this transaction")),
                None => (newest, pins.window),
            }
        };
        let table = match self.version_at(name, &newest, window).await? {
            Some(version) if version == newest.version() => newest,
            Some(version) => Box::pin(newest.as_of(version)).await?,
            None => Box::pin(self.move_snapshot(name, &newest)).await?,
        };
        let table = Box::pin(self.snapshots.admit(table)).await?;
        Box::pin(self.tables.check_files(name, &table)).await?;
        let mut state = self.state.lock();
        Ok(state.snapshot.as_mut().map(|pins| pins.tables.entry(key(&table)).or_insert(table).clone()))
    }

    /// The last version that was committed before the snapshot; `None` when that is in doubt.
    async fn version_at(&self, name: &TableName, newest: &Snapshot, snapshot: Window) -> Result<Option<i64>> {
        for version in (0..=newest.version()).rev() {
            let written = written_at(newest, version).await?;
            let in_store = written.and_then(|at| Window::from_entry(at, newest.location().scheme(), Utc::now()));
            let own = || self.commits.recent.lock().find(newest.id(), version)?.is_before(snapshot);
            match in_store.and_then(|entry| entry.is_before(snapshot)).or_else(own) {
                Some(true) => return Ok(Some(version)),
                Some(false) => {}
                None => return Ok(None),
            }
        }
        Err(conflict(name, "was made during this transaction"))
    }

    /// Takes the snapshot again, at a moment when `table` and all pinned tables are known to have their versions.
    async fn move_snapshot(&self, name: &TableName, table: &Snapshot) -> Result<Snapshot> {
        let doubt =
            || conflict(name, "was written so close to the start of this transaction that the order is unknown");
        let pins = self.state.lock().snapshot.clone().filter(|pins| !pins.is_fixed).ok_or_else(doubt)?;
        let since = Utc::now();
        let newest = self.tables.open_at(table.location()).await?.filter(|newest| newest.id() == table.id());
        let (newest, until) = (newest.ok_or_else(doubt)?, Utc::now());
        for pinned in pins.tables.values() {
            if self.has_changed(pinned).await? {
                return Err(doubt());
            }
        }
        if let Some(pins) = &mut self.state.lock().snapshot {
            pins.window = Window { since, until };
        }
        tokio::time::sleep(FILE_CLOCK_TICK).await;
        Ok(newest)
    }

    pub fn is_serializable(&self) -> bool {
        self.state.lock().level == IsolationLevel::Serializable
    }

    /// Has the commit fail if others change the table after this version.
    pub fn add_read(&self, table: &Snapshot) {
        let mut state = self.state.lock();
        if let Some(binding) = state.names.get(table.location().as_str()).cloned() {
            state.reads.entry(key(table)).or_insert_with(|| (binding, table.clone()));
        }
    }

    pub fn has_read(&self, table: &Snapshot) -> bool {
        self.state.lock().reads.contains_key(table.location().as_str())
    }

    /// Waits until no other transaction of this process is between its check and its commit. `None` when nothing is checked.
    pub async fn take_turn(&self) -> Option<OwnedMutexGuard<()>> {
        let is_checked = self.is_serializable() || !self.state.lock().reads.is_empty();
        if is_checked { Some(self.commits.turn.clone().lock_owned().await) } else { None }
    }

    /// Refuses the commit when a table has changed since it was read. `catalog` is the committed one.
    ///
    /// # Errors
    /// `conflict` (code `serialization`); those of the store.
    pub async fn check_reads(&self, catalog: &Objects) -> Result<()> {
        let reads = self.state.lock().reads.clone();
        for (binding, table) in reads.values() {
            binding.check(catalog)?;
            if self.has_changed(table).await? {
                return Err(conflict(&binding.name, "has changed since this transaction read it"));
            }
        }
        Ok(())
    }

    /// Refuses the commit when others have dropped, replaced or renamed a table that it writes.
    pub fn check_name(&self, catalog: &Objects, table: &Snapshot) -> Result<()> {
        self.state.lock().names.get(table.location().as_str()).map_or(Ok(()), |binding| binding.check(catalog))
    }

    /// A conflict in the log of a table, in the words of a transaction.
    pub fn explain(&self, mut error: EngineError) -> EngineError {
        let state = self.state.lock();
        let named = state.names.iter().find(|(location, _)| error.0.message.contains(&format!("'{location}'")));
        if let Some((_, binding)) = named.filter(|_| error.kind() == ErrorCode::DeltaConflict) {
            error.0.message = conflict(&binding.name, "was written by others during this transaction").0.message;
        }
        error
    }

    async fn has_changed(&self, table: &Snapshot) -> Result<bool> {
        match self.tables.open_at(table.location()).await? {
            Some(newest) if newest.id() == table.id() => Box::pin(has_changed_since(&newest, table.version())).await,
            _ => Ok(true),
        }
    }
}

fn key(table: &Snapshot) -> String {
    table.location().to_string()
}

fn conflict(name: &TableName, what: &str) -> EngineError {
    let message = format!("could not serialize access, because table {name} {what}: run the transaction again");
    EngineError::new(ErrorClass::Conflict, "serialization", message)
}
