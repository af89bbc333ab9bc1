//! Commits that follow those of other tables: to quarantines, and to tables that go back to an older version. Edge.
//!
//! Notes at the other tables say what is to be committed (`delta::pending`). Each step and each undo finishes the notes that
//! it finds, also those of processes that were lost. Never here: who writes the notes, and when.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chrono::{DateTime, Utc};
use deltalake_core::kernel::Add;
use lake_engine_base::Result;
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::malformed::Malformed;
use lake_engine_delta::operations::pending::{self, Fate, Note, Pending, Replaces, Slice};
use lake_engine_delta::transaction::commit::MayWrite;
use lake_engine_delta::transaction::replace::parse_predicate;
use lake_engine_delta::{
    Change, CommitOutcome, CommitRequest, DeltaTable, LiveFile, Snapshot, WriteSpec, Written, checkpoint_if_due,
    commit_while, split_replace,
};
use lake_engine_session::runner::local::LocalRunner;
use lake_engine_session::session::{self, local_config};
use lake_engine_stores::Stores;
use lake_proto::v1::StageProgress;
use lake_proto::{ErrorClass, point};
use object_store::ObjectStoreExt;
use object_store::path::Path;
use url::Url;

use crate::write::{Writer, feed, write_survivors};

/// Attempts to commit to a quarantine that others write too.
const ATTEMPTS: usize = 10;
/// No clean-up of a table takes away data files that are younger.
const SAFE_MS: i64 = 24 * 60 * 60 * 1000;
/// The tag of data files with the condition of the `replace_where` that their rows were quarantined under.
const SLICE: &str = "lake.slice";
const MEMORY_BYTES: usize = 256 << 20;
const FILE_BYTES: u64 = 128 << 20;

/// Commits to quarantines what the notes at the table at `location` say, where the table's log has the commit that they
/// were written for. A repeat does nothing. Notes of other jobs than `own`, the application id of its commits, stay where
/// they cannot be followed now.
///
/// # Errors
/// The store's class; that of `may_write`. Until the notes of a job are finished, its next step must not commit.
pub async fn finish(stores: &Arc<Stores>, location: &Url, own: &str, may_write: MayWrite<'_>) -> Result<()> {
    let notes = pending::notes(stores, location).await?;
    if notes.is_empty() {
        return Ok(());
    }
    let Some(table) = DeltaTable::open(stores, location).await? else { return Ok(()) };
    for note in notes {
        match Box::pin(finish_one(&table, &note, may_write)).await {
            Err(error) if note.pending.txn.0 != own => {
                let quarantine = &note.pending.location;
                tracing::warn!(%quarantine, error.code = error.code(), "a change that belongs to a commit waits: {error}");
            }
            outcome => outcome?,
        }
    }
    Ok(())
}

async fn finish_one(table: &Snapshot, note: &Note, may_write: MayWrite<'_>) -> Result<()> {
    match note.fate(table).await? {
        Fate::Open => return Ok(()),
        Fate::Lost => {}
        Fate::Committed => {
            follow(table.stores(), &note.pending, may_write).await?;
            point::reached("quarantine-after-commit");
        }
    }
    note.remove(table).await
}

/// Commits to the other table what a note says, unless that was done before.
///
/// # Errors
/// As [`finish`].
pub async fn follow(stores: &Arc<Stores>, pending: &Pending, may_write: MayWrite<'_>) -> Result<()> {
    for _ in 1..ATTEMPTS {
        match Box::pin(commit(stores, pending, may_write)).await {
            // A table that others have written does not go back, however often that is tried.
            Err(error) if error.class() == ErrorClass::Conflict && !matches!(pending.replaces, Replaces::Back(_)) => {
                tracing::debug!(quarantine = %pending.location, "the quarantine was written by others: {error}");
            }
            outcome => return outcome,
        }
    }
    Box::pin(commit(stores, pending, may_write)).await
}

/// Commits to the quarantine, unless that was done before.
async fn commit(stores: &Arc<Stores>, pending: &Pending, may_write: MayWrite<'_>) -> Result<()> {
    let Pending { txn, location, replaces, .. } = pending;
    let Some(there) = DeltaTable::open(stores, location).await? else {
        tracing::warn!(quarantine = %location, "the quarantine was removed, and the rows that it was to get are gone");
        return Ok(());
    };
    // A later run of the job has finished this one before it began.
    if there.txn_version(&txn.0).await?.is_some_and(|done| done >= txn.1) {
        return Ok(());
    }
    if let Replaces::Back(back) = replaces {
        let way = Box::pin(back.way(&there)).await?;
        let (base, request) = way.request(txn.clone(), Vec::new(), Some(pending.run_id.clone()));
        if let CommitOutcome::Committed(version) = commit_while(stores, &base, request, may_write).await? {
            checkpoint_if_due(&there, version).await;
        }
        return Ok(());
    }
    let adds = present(stores, pending).await?;
    let (change, adds) = match replaces {
        Replaces::Nothing | Replaces::Back(_) => (Change::append(), adds),
        Replaces::Everything => (Change::overwrite(), adds),
        Replaces::Files(files) => (Change::replay(left(&there, files).await?), adds),
        Replaces::Matching(slice) => Box::pin(replace_slice(&there, slice, adds, txn.1)).await?,
    };
    let request = CommitRequest {
        change,
        adds,
        txn: txn.clone(),
        states: Vec::new(),
        metrics: BTreeMap::from([("numOutputRows".to_owned(), pending.rows.to_string())]),
        user_metadata: Some(pending.run_id.clone()),
    };
    if let CommitOutcome::Committed(version) = commit_while(stores, &there, request, may_write).await? {
        checkpoint_if_due(&there, version).await;
    }
    Ok(())
}

/// The new data files that are there. A VACUUM takes away those that no log names, when a note has waited for days.
async fn present(stores: &Stores, pending: &Pending) -> Result<Vec<Add>> {
    let root = stores.rooted(&pending.location)?;
    let safe = Utc::now().timestamp_millis() - SAFE_MS;
    let mut present = Vec::with_capacity(pending.adds.len());
    for add in &pending.adds {
        if add.modification_time < safe
            && let Ok(path) = Path::parse(&add.path)
            && let Err(object_store::Error::NotFound { .. }) = root.head(&path).await
        {
            tracing::error!(quarantine = %pending.location, %path, "quarantined rows are lost: their file was removed");
            continue;
        }
        present.push(add.clone());
    }
    Ok(present)
}

/// What is left of the files whose rows were replayed. Rows may have been deleted from them since, but none were added.
async fn left(there: &Snapshot, replayed: &[LiveFile]) -> Result<Vec<LiveFile>> {
    let paths: BTreeSet<&str> = replayed.iter().map(|file| file.path.as_str()).collect();
    let live = there.live_files().await?;
    let left: Vec<LiveFile> = live.iter().filter(|file| paths.contains(file.path.as_str())).cloned().collect();
    if left.len() < paths.len() {
        let (quarantine, files) = (there.location(), paths.len() - left.len());
        tracing::warn!(
            %quarantine,
            files,
            "files were rewritten while their rows moved to the table: such rows are in both now; delete them from the \
             quarantine"
        );
    }
    Ok(left)
}

/// Rows of the slice go, and those that share a file with some are written again.
async fn replace_slice(
    there: &Snapshot,
    slice: &Slice,
    mut adds: Vec<Add>,
    run_number: i64,
) -> Result<(Change, Vec<Add>)> {
    let moment = DateTime::from_timestamp_micros(slice.moment_us).unwrap_or_default();
    let (runtime, stores) = (session::runtime(MEMORY_BYTES, &std::env::temp_dir())?, there.stores().clone());
    let config = EvalMode::from_ansi(!slice.is_legacy).configure(local_config(1));
    let time_zone = slice.time_zone.as_deref();
    let session = session::session_in(slice.language, time_zone, config, runtime.clone(), stores, moment)?;
    let state = session::state_at(&session, moment);
    let predicate = parse_predicate(&state, there, &slice.predicate)?;
    let mut replacement = split_replace(there, &state, &predicate, &slice.predicate).await?;
    // Files of an earlier run of this slice go as a whole: the condition need not be true for rows with something wrong.
    let tag = predicate.to_string();
    let is_of_slice = |file: &LiveFile| {
        let found = file.tags.as_ref().and_then(|tags| tags.get(SLICE)?.as_deref());
        found == Some(tag.as_str())
    };
    replacement.remove.retain(|file| !is_of_slice(file));
    replacement.rewrite.retain(|file| !is_of_slice(file));
    replacement.remove.extend(there.live_files().await?.iter().filter(|file| is_of_slice(file)).cloned());
    for add in &mut adds {
        add.tags.get_or_insert_default().insert(SLICE.to_owned(), Some(tag.clone()));
    }
    let runner = LocalRunner::new(1, runtime);
    let writer = Writer {
        table: there.location().to_string(),
        spec: WriteSpec::new(there, FILE_BYTES)?,
        session: &session,
        moment,
        run_number,
        runner: &runner,
        progress: &|_: &[StageProgress]| {},
        written: &|_: &[Malformed], _: &Written| {},
    };
    let feed = Box::pin(feed::of_replacement(there, &replacement, &adds, &writer)).await?;
    adds.extend(write_survivors(there, &replacement, &[], &writer).await?);
    Ok((Change { feed, ..Change::replace_where(replacement) }, adds))
}
