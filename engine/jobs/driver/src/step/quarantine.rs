//! The quarantine of a step: a table with a log of its own, so that its commit follows that of the step's table. Edge.
//!
//! A driver may be lost between any two of five moments: all files are written; a note says, at the step's table,
//! what the quarantine gets; the table's commit decides; the quarantine's commit; the note is removed. The last two are
//! done by `pending_commits`, for this run and for those whose driver was lost. A run that is published together also stages the
//! quarantine's commit. Its note counts only when another program keeps the publication from the quarantine.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::log::files::FileKey;
use lake_engine_delta::operations::pending::{Pending, Replaces};
use lake_engine_delta::{Change, CommitRequest, DeltaTable, LiveFile, Snapshot, Written, commit_while};
use lake_engine_tables::write::quarantine::Quarantine;
use lake_engine_tables::write::target::Target;
use lake_proto::ErrorClass;

use crate::run::Run;

/// What the quarantine gets when the commit `txn` of the run gets in; `None` when it stays as it is.
///
/// # Errors
/// `conflict` when the rows that are replayed have changed; else the store's class.
pub(crate) async fn pending(
    run: &Run,
    txn: &(String, i64),
    quarantine: &Quarantine,
    written: &Written,
) -> Result<Option<Pending>> {
    let there = match &quarantine.target {
        Target::New(_) if written.quarantined.is_empty() => return Ok(None),
        Target::New(new) => DeltaTable::create(&run.stores, &quarantine.location, new).await?,
        Target::Exists(there) => there.clone(),
    };
    if there.is_reshaped() && !written.quarantined.is_empty() {
        Box::pin(reshape(run, txn, &there)).await?;
    }
    let is_replaced = match &quarantine.replaces {
        Replaces::Nothing | Replaces::Back(_) => false,
        Replaces::Everything | Replaces::Matching(_) => !there.live_files().await?.is_empty(),
        Replaces::Files(files) => {
            check_unchanged(&there, files).await?;
            !files.is_empty()
        }
    };
    if written.quarantined.is_empty() && !is_replaced {
        return Ok(None);
    }
    Ok(Some(Pending {
        txn: txn.clone(),
        location: there.location().clone(),
        adds: written.quarantined.clone(),
        rows: written.quarantined_rows,
        replaces: quarantine.replaces.clone(),
        run_id: run.identity.run_id.clone(),
    }))
}

/// Gives the quarantine the columns that its new rows bring. They do no harm when the run ends before its commit.
async fn reshape(run: &Run, txn: &(String, i64), there: &Snapshot) -> Result<()> {
    let request = CommitRequest {
        change: Change::append(),
        adds: Vec::new(),
        // Not the run's number: the rows come in a later commit, and another attempt may bring further columns.
        txn: (format!("{}/columns", txn.0), there.version() + 1),
        states: Vec::new(),
        metrics: BTreeMap::new(),
        user_metadata: Some(run.identity.run_id.clone()),
    };
    commit_while(&run.stores, there, request, &|| run.commits.check()).await.map(drop)
}

/// Refuses to move rows that others have corrected or moved since they were read.
async fn check_unchanged(read: &Snapshot, files: &[LiveFile]) -> Result<()> {
    let newest = DeltaTable::open(read.stores(), read.location()).await?;
    let live = match &newest {
        Some(newest) => newest.live_files().await?,
        None => Arc::from(Vec::new()),
    };
    let live: BTreeSet<FileKey> = live.iter().map(LiveFile::key).collect();
    if files.iter().all(|file| live.contains(&file.key())) {
        return Ok(());
    }
    let message = format!("quarantine '{}' was changed while its rows were replayed; run it again", read.location());
    Err(EngineError::new(ErrorClass::Conflict, ErrorCode::DeltaConflict, message))
}
