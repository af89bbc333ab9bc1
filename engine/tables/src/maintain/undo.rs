//! Taking back a run: each table that it wrote gets back what it had before, in one step for all of them. Edge.
//!
//! One of the tables decides. Its commit names a note for each of the others, which follow it as a quarantine follows its
//! table (docs/adr/0015-quarantines-follow-their-tables.md). So a process that is lost leaves either nothing, or something
//! that the next step on the deciding table, or the next undo, brings to its end.

mod commits;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use chrono::Utc;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::pending::{self, Pending, Replaces};
use lake_engine_delta::{Back, CommitOutcome, DeltaTable, Snapshot, checkpoint_if_due, commit};
use lake_engine_stores::Stores;
use lake_proto::quantity::counted;
use lake_proto::visible::one_line;
use lake_proto::{ErrorClass, Fault};
use serde::Serialize;
use url::Url;

use self::commits::{Seen, Written, readers, recent};
use super::{UNDO, Warehouse};
use crate::pending_commits;

/// Application id of the transactions. Those of tables that follow have a number behind it.
const TRANSACTION: &str = "lake/undo";
const TABLES_AT_ONCE: usize = 8;
/// Commits of each table that are looked at, from the newest one back. Where the run has some of them, its earlier ones are found,
/// too.
const COMMITS: usize = 1000;

/// What is taken back.
#[derive(Debug, Clone)]
pub struct UndoOptions {
    /// The run, as the history of its tables names it: its application id.
    pub run: String,
    /// Nothing is written: the answer says what would be.
    pub dry_run: bool,
    /// Rows may be lost that later runs, or other programs, have written into the same tables.
    pub allow_loss: bool,
}

/// What was taken back, or would be.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Undone {
    /// The run.
    pub run: String,
    /// Whether everything is as it was.
    pub dry_run: bool,
    /// The tables that it wrote.
    pub tables: Vec<UndoneTable>,
    /// Tables of which the run was taken back before.
    pub done_before: Vec<String>,
}

/// A table that the run has written.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct UndoneTable {
    /// Its name.
    pub name: String,
    /// Its root.
    pub location: String,
    /// The versions that the run has made.
    pub versions: Vec<i64>,
    /// The version whose rows, columns and properties the table gets back.
    pub restored_version: i64,
    /// The new version; null in a dry run.
    pub version: Option<i64>,
    /// Later commits to the table, whose rows are lost.
    pub lost: Vec<LaterCommit>,
    /// Later commits to any table that were made from rows of the run.
    pub read_by: Vec<LaterCommit>,
}

/// A commit that came after the run's.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct LaterCommit {
    /// The table that it was made to.
    pub table: String,
    /// The version that it made.
    pub version: i64,
    /// What it did, by Delta's name.
    pub operation: String,
    /// Its run; null for other programs.
    pub run: Option<String>,
}

/// Takes back what a run has done to the tables of a warehouse. What steps remember of inputs and deleted keys goes back with the
/// rows.
///
/// # Errors
/// `not-found`: no table has a commit of the run (code `undo-run`), or what it had before is gone (codes `table-version` and
/// `files-gone`);
/// `invalid-job` (code `undo-loss`) when rows of others would be lost; `conflict` when others write the tables meanwhile;
/// `unavailable` (code `undo-waits`) when some tables have still to follow, for which a repeat is enough; else the store's class.
pub async fn undo(warehouse: &Warehouse, wanted: &UndoOptions) -> Result<Undone, Fault> {
    Ok(Box::pin(undo_permitted(warehouse, wanted, &|_| Ok(()))).await?)
}

/// Asked with the name of each table that the run has written, before one of them changes.
type MayChange<'a> = &'a (dyn Fn(&str) -> Result<()> + Send + Sync);

/// As [`undo`], for one who may not change every table.
///
/// # Errors
/// As there; those of `may_change`.
pub async fn undo_permitted(warehouse: &Warehouse, wanted: &UndoOptions, may_change: MayChange<'_>) -> Result<Undone> {
    let tables = warehouse.tables().await?;
    Box::pin(take_back(&warehouse.tables.stores, &tables, wanted, may_change)).await
}

async fn take_back(
    stores: &Arc<Stores>,
    tables: &BTreeMap<String, Url>,
    wanted: &UndoOptions,
    may_change: MayChange<'_>,
) -> Result<Undone> {
    if !wanted.dry_run {
        // What an earlier undo may have left to do.
        for location in tables.values() {
            Box::pin(pending_commits::finish(stores, location, "", &|| Ok(()))).await?;
        }
    }
    let look = |(name, location): (&String, &Url)| {
        let (stores, name, location) = (stores.clone(), name.clone(), location.clone());
        let run = wanted.run.clone();
        async move {
            let Some(table) = DeltaTable::open(&stores, &location).await? else { return Ok(None) };
            let commits = recent(&table, COMMITS, &run).await?;
            Ok::<_, EngineError>(Some(Seen::new(name, table, commits)))
        }
    };
    let looks: Vec<_> = tables.iter().map(look).collect();
    let seen: Vec<Option<Seen>> = stream::iter(looks).buffered(TABLES_AT_ONCE).try_collect().await?;
    let seen: Vec<Seen> = seen.into_iter().flatten().collect();

    let mut undone = Undone { run: wanted.run.clone(), dry_run: wanted.dry_run, ..Undone::default() };
    let mut written: Vec<(&Snapshot, Back)> = Vec::new();
    for table in &seen {
        match table.versions_of(&wanted.run) {
            Written::Never => {}
            Written::TakenBack => undone.done_before.push(table.name.clone()),
            Written::As { versions, before } => {
                let back = Back { to: before, from: table.table.version() };
                written.push((&table.table, back));
                undone.tables.push(UndoneTable {
                    name: table.name.clone(),
                    location: table.table.location().to_string(),
                    lost: table.written_after(before, &wanted.run).await?,
                    read_by: readers(&seen, table.table.location(), before, &wanted.run),
                    versions,
                    restored_version: before,
                    version: None,
                });
            }
        }
    }
    if undone.tables.is_empty() {
        return if undone.done_before.is_empty() { Err(no_run(wanted, seen.len())) } else { Ok(undone) };
    }
    undone.tables.iter().try_for_each(|table| may_change(&table.name))?;
    refuse_loss(&undone, wanted)?;
    // Nothing begins that cannot come to its end.
    for (table, back) in &written {
        Box::pin(back.way(table)).await?;
    }
    if !wanted.dry_run {
        if let Some(number) = Box::pin(decide(&written, &wanted.run)).await?
            && let Some((deciding, _)) = written.first()
        {
            Box::pin(follow(deciding, number)).await?;
        }
        Box::pin(forget(&seen, &written)).await?;
        for ((table, _), undone) in written.iter().zip(&mut undone.tables) {
            let newest = DeltaTable::open(stores, table.location()).await?;
            undone.version = newest.map(|newest| newest.version());
        }
    }
    Ok(undone)
}

/// Brings the first table back, which decides that the others follow it. Gives the number of the undo.
async fn decide(written: &[(&Snapshot, Back)], run: &str) -> Result<Option<i64>> {
    let Some(((deciding, back), others)) = written.split_first() else { return Ok(None) };
    let way = Box::pin(back.way(deciding)).await?;
    let (number, note) = (next_number(written).await?, format!("{UNDO}{run}"));
    let mut named = Vec::with_capacity(2 * others.len());
    for (place, (other, back)) in others.iter().enumerate() {
        let txn = (follower(place), number);
        let pending = Pending {
            txn: txn.clone(),
            location: other.location().clone(),
            adds: Vec::new(),
            rows: 0,
            replaces: Replaces::Back(*back),
            run_id: note.clone(),
        };
        // The second one says that notes of earlier attempts mean nothing.
        named.extend([pending.note(deciding).await?, txn]);
    }
    let (base, request) = way.request((TRANSACTION.to_owned(), number), named, Some(note));
    let outcome = Box::pin(commit(deciding.stores(), &base, request)).await;
    if let Err(error) = &outcome
        && error.class() == ErrorClass::Conflict
    {
        // It is not there and will not be.
        remove_notes(deciding, number).await;
    }
    if let CommitOutcome::Committed(version) = outcome? {
        checkpoint_if_due(deciding, version).await;
    }
    Ok(Some(number))
}

/// Brings the other tables back.
async fn follow(deciding: &Snapshot, number: i64) -> Result<()> {
    Box::pin(pending_commits::finish(deciding.stores(), deciding.location(), "", &|| Ok(()))).await?;
    let left = pending::notes(deciding.stores(), deciding.location()).await?;
    let left: Vec<&str> =
        left.iter().filter(|note| is_ours(&note.pending, number)).map(|note| note.pending.location.as_str()).collect();
    if left.is_empty() {
        return Ok(());
    }
    let message = format!("the run is taken back, and {} have still to follow: repeat the command", left.join(", "));
    Err(EngineError::unavailable("undo-waits", message))
}

/// Removes what earlier undos still wanted of these tables: others had written them before they followed.
async fn forget(seen: &[Seen], written: &[(&Snapshot, Back)]) -> Result<()> {
    for Seen { table, .. } in seen {
        for note in pending::notes(table.stores(), table.location()).await? {
            let is_of_table = |(back, _): &(&Snapshot, Back)| *back.location() == note.pending.location;
            if matches!(note.pending.replaces, Replaces::Back(_)) && written.iter().any(is_of_table) {
                note.remove(table).await?;
            }
        }
    }
    Ok(())
}

/// Larger than the number of each undo that one of the tables has seen.
async fn next_number(written: &[(&Snapshot, Back)]) -> Result<i64> {
    let mut number = Utc::now().timestamp_millis();
    for (table, _) in written {
        let ids = std::iter::once(TRANSACTION.to_owned()).chain((0..written.len()).map(follower));
        for id in ids {
            number = number.max(table.txn_version(&id).await?.map_or(0, |last| last + 1));
        }
    }
    Ok(number)
}

/// Application id of the table that follows at this place.
fn follower(place: usize) -> String {
    format!("{TRANSACTION}/{place}")
}

fn is_ours(pending: &Pending, number: i64) -> bool {
    pending.txn.1 == number && pending.txn.0.starts_with(TRANSACTION)
}

/// Notes that stay mean nothing either, so a failure is only logged.
async fn remove_notes(table: &Snapshot, number: i64) {
    let removed = async {
        for note in pending::notes(table.stores(), table.location()).await? {
            if is_ours(&note.pending, number) {
                note.remove(table).await?;
            }
        }
        Ok::<_, EngineError>(())
    };
    if let Err(error) = removed.await {
        tracing::warn!(table = %table.location(), "notes of an undo could not be removed: {error}");
    }
}

fn no_run(wanted: &UndoOptions, tables: usize) -> EngineError {
    let message = format!(
        "none of {} has a commit of run '{}' among its last {}: the history of a table shows its runs",
        counted(tables, "table"),
        wanted.run,
        counted(COMMITS, "commit")
    );
    EngineError::not_found("undo-run", message)
}

fn refuse_loss(undone: &Undone, wanted: &UndoOptions) -> Result<()> {
    let lost: Vec<&LaterCommit> = undone.tables.iter().flat_map(|table| &table.lost).collect();
    if lost.is_empty() || wanted.allow_loss || wanted.dry_run {
        return Ok(());
    }
    let named: Vec<String> = lost.iter().map(|commit| commit.to_string()).collect();
    let message = format!(
        "run '{}' cannot be taken back without the rows of later commits: {}; take back these first, or accept the loss",
        wanted.run,
        one_line(&named.join(", "))
    );
    Err(EngineError::invalid("undo-loss", message))
}

/// `silver.orders version 12 by app-7`
impl fmt::Display for LaterCommit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} version {}", self.table, self.version)?;
        match &self.run {
            Some(run) => write!(f, " by {run}"),
            None => Ok(()),
        }
    }
}

impl fmt::Display for Undone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let run = one_line(&self.run);
        for name in &self.done_before {
            writeln!(f, "{}: run {run} was taken back before", one_line(name))?;
        }
        for table in &self.tables {
            let (name, before) = (one_line(&table.name), table.restored_version);
            match table.version {
                Some(version) => writeln!(f, "{name}: version {version} is as version {before} was")?,
                None => writeln!(f, "{name}: would be as version {before} was")?,
            }
            for (what, commits) in [("lost", &table.lost), ("made from the run's rows", &table.read_by)] {
                for commit in commits {
                    writeln!(f, "  {what}: {}", one_line(&commit.to_string()))?;
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
