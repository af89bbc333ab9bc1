//! What a driver does for a table after its step's commit, when the job wants that: many small files are merged, new ones are
//! clustered, and files are removed that no version needs. Edge.
//!
//! It never fails a run and gives way to every other writer. Its limits are low, because the steps that read the table wait. In
//! a job that keeps running they do not, where the table only grows.

use std::ops::RangeInclusive;
use std::time::Duration;

use chrono::Utc;
use futures::TryStreamExt;
use lake_engine_base::Result;
use lake_engine_delta::snapshot::ledger::describe;
use lake_engine_delta::{DeltaTable, Snapshot, checkpoint_if_due, wants_checkpoint};
use lake_engine_session::session;
use lake_engine_tables::maintain::{self, Place, VacuumOptions, Wanted, Warehouse, compact, newest};
use lake_job::{Table, WriteMode};
use url::Url;

use crate::run::Run;

/// Versions between two looks at a table: most commits cost nothing.
const LOOK_EVERY: i64 = 10;
/// A clean-up lists the whole folder of the table, and reads the commits of a week.
const VACUUM_EVERY: i64 = 100;
const DAY_MS: i64 = 24 * 60 * 60 * 1000;
/// Of these commits none may be another program's.
const LAST_COMMITS: usize = 50;
/// Fewer small files of one partition disturb no query.
const MANY_FILES: usize = 16;
const MOST_BYTES: u64 = 1 << 30;
const LONGEST: Duration = Duration::from_secs(120);

/// Writes the checkpoint of `version`, if the table wants one. Rounds do not wait for it, and leave it out while the last one is
/// being written.
pub(crate) async fn checkpoint(run: &Run, table: &Snapshot, version: i64) {
    if !wants_checkpoint(table, version) {
        return;
    }
    let (name, table) = (format!("log of {}", table.location()), table.clone());
    let work = async move {
        Box::pin(checkpoint_if_due(&table, version)).await;
    };
    match &run.beside {
        Some(beside) => beside.begin(&name, work),
        None => work.await,
    }
}

/// Looks after the table of a step that has committed `version`.
pub(crate) async fn after_commit(run: &Run, table: &Table, location: &Url, version: i64) {
    let due = Due {
        rearrange: is_rearranged(table, run.pipeline.maintain.compact, version),
        vacuum: run.pipeline.maintain.vacuum && version % VACUUM_EVERY == 0,
    };
    // On a branch, files that are written again would conflict with those that production writes again.
    if (!due.rearrange && !due.vacuum) || run.pipeline.branch.is_some() {
        return;
    }
    match &run.beside {
        // Steps in other modes change files that are merged meanwhile: one of both would have worked in vain.
        Some(beside) if table.mode == WriteMode::Append => {
            let mut run = run.clone();
            // Otherwise the work would keep itself alive.
            run.beside = None;
            let (name, table, location) = (table.name.to_string(), table.clone(), location.clone());
            beside.begin(&name, async move { Box::pin(due.look_after(&run, &table, &location, version)).await });
        }
        Some(_) | None => Box::pin(due.look_after(run, table, location, version)).await,
    }
}

/// The same after a publication, which makes several `versions` of the table: the one at which most is due counts.
pub(crate) async fn after_publication(run: &Run, table: &Table, location: &Url, versions: RangeInclusive<i64>) {
    let due = versions.max_by_key(|version| (version % VACUUM_EVERY == 0, version % LOOK_EVERY == 0));
    if let Some(version) = due {
        after_commit(run, table, location, version).await;
    }
}

/// What is done for a table.
#[derive(Clone, Copy)]
struct Due {
    rearrange: bool,
    vacuum: bool,
}

impl Due {
    async fn look_after(self, run: &Run, table: &Table, location: &Url, version: i64) {
        if self.rearrange {
            let work = if table.cluster_by.is_empty() { "compaction" } else { "clustering" };
            limited(table, work, rearrange(run, table, location)).await;
        }
        if self.vacuum {
            limited(table, "vacuum", remove_files(run, location, version)).await;
        }
    }
}

/// Whether files of the table are written again after this commit.
fn is_rearranged(table: &Table, compacts: bool, version: i64) -> bool {
    match (table.cluster_by.is_empty(), table.mode == WriteMode::Overwrite) {
        // The next run of such a step replaces all files.
        (true, true) => false,
        (true, false) => compacts && version % LOOK_EVERY == 0,
        // None of them is clustered any more.
        (false, true) => true,
        (false, false) => version % LOOK_EVERY == 0,
    }
}

/// What goes wrong is logged, and tried again some versions later.
async fn limited(table: &Table, work: &str, doing: impl Future<Output = Result<()>>) {
    match tokio::time::timeout(LONGEST, Box::pin(doing)).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::warn!(table = %table.name, work, "the table is not kept in order: {error}"),
        Err(_) => tracing::info!(table = %table.name, work, "given up, because it takes too long"),
    }
}

/// Merges small files, or clusters new ones.
async fn rearrange(run: &Run, table: &Table, location: &Url) -> Result<()> {
    let Some(found) = DeltaTable::open(&run.stores, location).await? else { return Ok(()) };
    if has_other_writers(&found).await? {
        return Ok(());
    }
    let session = session::session(run.runner.session_config(), run.runtime.clone(), run.stores.clone());
    let may_write = || run.commits.check();
    let label = table.name.to_string();
    let place = Place { runner: run.runner.as_ref(), session: &session, label, may_write: &may_write };
    let wanted = Wanted {
        condition: None,
        condition_text: None,
        clusters_all: false,
        target_bytes: table.target_file_size_bytes,
        cluster_by: table.cluster_by.clone(),
        least_files: MANY_FILES,
        most_bytes: MOST_BYTES,
        dry_run: false,
        report: None,
    };
    let done = Box::pin(compact(found, &wanted, &place)).await?;
    if done.files_removed > 0 {
        tracing::info!(table = %table.name, files = done.files_removed, into = done.files_added, "files written again");
    }
    Ok(())
}

/// Whether another program writes the table, too. Its commits would conflict with ours; and some versions of delta-rs do not
/// notice that files were merged under them, so that rows would be there twice.
async fn has_other_writers(table: &Snapshot) -> Result<bool> {
    let mut commits = newest(table, LAST_COMMITS);
    // The log may have been cleaned up.
    while let Some(Some(commit)) = commits.try_next().await? {
        if !commit.is_ours() {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn remove_files(run: &Run, location: &Url, version: i64) -> Result<()> {
    let Some(found) = DeltaTable::open(&run.stores, location).await? else { return Ok(()) };
    let day = |at_ms: i64| at_ms.div_euclid(DAY_MS);
    let today = day(Utc::now().timestamp_millis());
    // Once a day is enough for a table that is written every few seconds.
    let last = describe(&found, version - VACUUM_EVERY).await?;
    if last.is_some_and(|last| day(last.committed_at_ms) == today) {
        return Ok(());
    }
    let warehouse = Warehouse::within(run.stores.clone(), &run.pipeline)?;
    let done = Box::pin(maintain::vacuum(&warehouse, location.as_str(), VacuumOptions::default())).await?;
    if !done.unread.is_empty() {
        tracing::warn!(table = %location, unread = ?done.unread, "what these tables still need of it is not known");
    }
    if done.files > 0 {
        tracing::info!(table = %location, files = done.files, bytes = done.bytes, "files of old versions removed");
    }
    Ok(())
}
