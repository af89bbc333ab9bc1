//! Completes a RESTORE of another program, which brings files back and leaves transactions alone: what steps remember goes back
//! too, in a commit of its own. Edge.

use std::collections::BTreeMap;

use futures::future::try_join_all;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::snapshot::ledger::{Description, describe};
use lake_engine_delta::transaction::commit::MayWrite;
use lake_engine_delta::{
    Change, CommitRequest, RESTORE, Snapshot, changed_states, checkpoint_if_due, commit_while, restored_version,
};
use lake_proto::ErrorClass;

use super::next_transaction;

const REWIND: &str = "REWIND";
const MAX_ENTRIES_AT_ONCE: i64 = 32;

/// Rewinds the table if another program has restored it since the last commit with the application id `step`, and returns the
/// version that it was restored to. A repeat does nothing.
///
/// # Errors
/// `data-quality` (code `table-restored`) when that version is not known; as [`commit_while`].
pub async fn rewind(table: &Snapshot, step: &str, may_write: MayWrite<'_>) -> Result<Option<i64>> {
    let (mut target, mut newest, mut is_foreign) = (table.version(), None, false);
    // The restored version may itself follow a RESTORE that was never completed.
    while let Some(restore) = last_restore(table, step, target).await? {
        is_foreign |= !restore.is_ours();
        newest = newest.or(Some(restore.version));
        target = match restored_version(table, restore.version).await? {
            Some(version) => version,
            None if is_foreign => return Err(unknown(table, restore.version)),
            None => return Ok(None),
        };
    }
    let Some(version) = newest.filter(|_| is_foreign) else { return Ok(None) };
    let unreadable = |error: EngineError| if error.is_transient() { error } else { unknown(table, version) };
    let restored = Box::pin(table.as_of(version)).await.map_err(unreadable)?;
    let before = Box::pin(table.as_of(target)).await.map_err(unreadable)?;
    // What has moved since belongs to rows that the table has.
    let moved: BTreeMap<String, i64> = changed_states(table, &restored).await?.into_iter().collect();
    let mut states = changed_states(&restored, &before).await?;
    states.retain(|(id, _)| !moved.contains_key(id));
    if states.is_empty() {
        return Ok(None);
    }
    let request = CommitRequest {
        change: Change { operation: REWIND, parameters: vec![("version", target.to_string())], ..Change::append() },
        adds: Vec::new(),
        txn: next_transaction(table).await?,
        states,
        metrics: BTreeMap::new(),
        user_metadata: None,
    };
    let outcome = Box::pin(commit_while(table.stores(), table, request, may_write)).await?;
    Box::pin(checkpoint_if_due(table, outcome.version())).await;
    Ok(Some(target))
}

/// The last RESTORE up to version `end`, unless a rewind or a commit of the step has followed it.
async fn last_restore(table: &Snapshot, step: &str, mut end: i64) -> Result<Option<Description>> {
    let mut count: i64 = 1;
    while end > 0 {
        let versions = (end - count + 1).max(1)..=end;
        let commits: Vec<_> = versions.rev().map(|version| describe(table, version)).collect();
        for commit in try_join_all(commits).await? {
            let Some(commit) = commit else { return Ok(None) };
            match commit.operation.as_deref() {
                Some(RESTORE) => return Ok(Some(commit)),
                Some(REWIND) => return Ok(None),
                // It has the transaction of the step, and has looked at nothing.
                Some("FENCE") => {}
                _ if commit.transactions.iter().any(|(id, _)| id == step) => return Ok(None),
                _ => {}
            }
        }
        // A step that is new to a table would go through all of its log.
        if count == 1 && table.txn_version(step).await?.is_none() {
            break;
        }
        end -= count;
        count = (count * 2).min(MAX_ENTRIES_AT_ONCE);
    }
    Ok(None)
}

fn unknown(table: &Snapshot, version: i64) -> EngineError {
    let message = format!(
        "another program has restored table '{}' in version {version}, and its log does not say what had been read by then: run \
         the job with --full-refresh, or with --start-at now to go on without the rows that were taken back",
        table.location()
    );
    EngineError::new(ErrorClass::DataQuality, ErrorCode::TableRestored, message)
}
