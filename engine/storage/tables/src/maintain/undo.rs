//! Taking back a run: each table that it wrote gets back what it had before, in one step for all of them. Edge.
//!
//! The commits are staged and published together (docs/design/commit-protocol.md#publishing-several-tables).

mod commits;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use chrono::Utc;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::operations::pending::{self, Replaces};
use lake_engine_delta::transaction::publication::Publication;
use lake_engine_delta::{Back, DeltaTable, Snapshot, commit};
use lake_engine_stores::Stores;
use lake_proto::Fault;
use lake_proto::quantity::counted;
use lake_proto::visible::one_line;
use serde::Serialize;
use url::Url;

use self::commits::{Seen, Written, readers, recent};
use super::{UNDO, Warehouse, completed_runs};
use crate::pending_commits;

/// Application id of the transactions.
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
    /// The version whose rows, columns and properties the table gets back; -1 when the run has made it, and it loses all rows.
    pub restored_version: i64,
    /// The new version; null in a dry run.
    pub version: Option<i64>,
    /// Later commits to the table, whose rows are lost.
    pub lost: Vec<LaterCommit>,
    /// Later commits to any table that were made from rows of the run.
    pub read_by: Vec<LaterCommit>,
    /// Whether a stream of PySpark has written rows of the run. Its checkpoint stays, so it does not load them again.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_stream_batches: bool,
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
    let tables = super::runs::tables_for(warehouse, &wanted.run).await?;
    let undone = Box::pin(take_back(&warehouse.tables.stores, &tables, wanted, may_change)).await?;
    if !wanted.dry_run && warehouse.tables.stores.branch().is_none() {
        let lost = undone.tables.iter().flat_map(|table| &table.lost).filter_map(|commit| commit.run.as_deref());
        let lost: BTreeSet<&str> = lost.collect();
        let noted = Box::pin(completed_runs::record_undo(warehouse, &wanted.run, &Vec::from_iter(lost))).await;
        noted
            .map_err(|error| error.within("the run is taken back, but backfills will skip it until you repeat this"))?;
    }
    Ok(undone)
}

async fn take_back(
    stores: &Arc<Stores>,
    tables: &BTreeMap<String, Url>,
    wanted: &UndoOptions,
    may_change: MayChange<'_>,
) -> Result<Undone> {
    if !wanted.dry_run {
        // Formats 1 and 2 have notes of an undo that some tables have still to follow.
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
                // A program makes a table with its first rows.
                let is_made = versions.first() == Some(&0);
                let before = if is_made { Back::EMPTY } else { before };
                let back = Back { to: before, from: table.table.version() };
                written.push((&table.table, back));
                undone.tables.push(UndoneTable {
                    name: table.name.clone(),
                    location: table.table.location().to_string(),
                    lost: table.written_after(before, &wanted.run).await?,
                    read_by: readers(&seen, table.table.location(), before, &wanted.run),
                    has_stream_batches: table.has_stream_batches(&versions),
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
    if wanted.dry_run {
        for (table, back) in &written {
            Box::pin(back.way(table)).await?;
        }
    } else {
        Box::pin(restore_together(stores, &written, &wanted.run)).await?;
        Box::pin(forget(&seen, &written)).await?;
        for ((table, _), undone) in written.iter().zip(&mut undone.tables) {
            let newest = DeltaTable::open(stores, table.location()).await?;
            undone.version = newest.map(|newest| newest.version());
        }
    }
    Ok(undone)
}

async fn restore_together(stores: &Arc<Stores>, written: &[(&Snapshot, Back)], run: &str) -> Result<()> {
    let staging = stores.staging();
    for (table, back) in written {
        let removed = || EngineError::not_found("undo-run", format!("table '{}' was removed", table.location()));
        let table = DeltaTable::open(&staging, table.location()).await?.ok_or_else(removed)?;
        let last_number = table.txn_version(TRANSACTION).await?.unwrap_or_default();
        let txn = (TRANSACTION.to_owned(), Utc::now().timestamp_millis().max(last_number + 1));
        let (base, request) = Box::pin(back.way(&table)).await?.request(txn, Vec::new(), Some(format!("{UNDO}{run}")));
        Box::pin(commit(&staging, &base, request)).await?;
    }
    let publication = Box::pin(Publication::check(&staging)).await?;
    let published = Box::pin(publication.publish(&|| Ok(()))).await.map_err(|error| match error.kind() {
        ErrorCode::PublishPending => EngineError::unavailable("undo-waits", format!("the run is taken back: {error}")),
        _ => error,
    })?;
    for table in published {
        Box::pin(table.checkpoint_if_due()).await;
    }
    Ok(())
}

/// Removes the notes of earlier undos about these tables: others had written them before they followed.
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
            let name = one_line(&table.name);
            let state = match table.restored_version {
                Back::EMPTY => "empty, because the run has made it".to_owned(),
                before => format!("as version {before} was"),
            };
            match table.version {
                Some(version) => writeln!(f, "{name}: version {version} is {state}")?,
                None => writeln!(f, "{name}: would be {state}")?,
            }
            if table.has_stream_batches {
                writeln!(
                    f,
                    "  warning: a stream has written these rows, and its checkpoint stays: it does not load them again"
                )?;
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
