//! Stages what a branch has committed, so that one publication brings it into production. Edge.

use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::branch::Branch;
use lake_engine_stores::{Stores, if_there};
use object_store::ObjectStoreExt;
use url::Url;

use super::apply::incomplete;
use super::branch_logs::{BranchLog, staged_logs};
use super::lock::Lock;
use super::staged_table::conflict;
use crate::log::entry::{entry_path, parse};
use crate::log::position::Position;
use crate::snapshot::branching::removed;
use crate::snapshot::difference::written_since;
use crate::snapshot::table::DeltaTable;

const TABLES_AT_ONCE: usize = 16;

/// Stages the commits of a sealed branch to these tables in `staging`, which are stores of production.
///
/// # Errors
/// `conflict` for a table that cannot be published from a branch; else the store's class.
pub async fn stage_branch(branch: &Arc<Branch>, tables: &[Url], staging: &Arc<Stores>) -> Result<()> {
    let staged = staging.staged().ok_or_else(|| EngineError::internal("the stores do not stage"))?;
    let reads: Vec<_> = tables.iter().map(|location| Box::pin(read_log(branch, location))).collect();
    let logs: Vec<Option<BranchLog>> = stream::iter(reads).buffered(TABLES_AT_ONCE).try_collect().await?;
    let now_ms = chrono::Utc::now().timestamp_millis();
    for log in staged_logs(logs.into_iter().flatten().collect(), &marker(branch), now_ms)? {
        for (entry, version) in log.entries.into_iter().zip(log.first_version..) {
            staged.append(&log.location, version, entry).await?;
        }
    }
    Ok(())
}

/// Whether production has the commits that `staging` has of a branch, from a publisher that died before it dropped the branch.
///
/// # Errors
/// `data-quality` (code `publish-incomplete`) when it has those to some tables only; else the store's class.
pub async fn is_published(branch: &Branch, staging: &Arc<Stores>) -> Result<bool> {
    let (production, marker) = (staging.production(), marker(branch));
    let (mut has_begun, mut missing) = (false, Vec::new());
    for log in staging.staged().map(|staged| staged.logs()).unwrap_or_default() {
        let last = parse(log.entries.last().map_or(&[][..], |entry| entry.as_bytes()))?;
        let Some(staged) = last.txns.iter().find(|txn| txn.app_id == marker) else { continue };
        let published = match Box::pin(DeltaTable::open(&production, &log.location)).await? {
            Some(table) => table.txn_version(&marker).await?,
            None => None,
        };
        has_begun |= published.is_some();
        missing.extend((published != Some(staged.version)).then(|| log.location.to_string()));
    }
    if !has_begun || missing.is_empty() {
        return Ok(has_begun);
    }
    let (name, missing) = (&branch.record().name, missing.join(", "));
    Err(incomplete(format!(
        "an earlier publication of branch '{name}' has not reached {missing}: run their jobs in production, and drop the branch"
    )))
}

/// Whether some table of production has commits of this branch.
///
/// # Errors
/// As [`DeltaTable::open`].
pub async fn has_reached_production(branch: &Arc<Branch>) -> Result<bool> {
    let production = branch.stores().production();
    for location in branch.tables().await? {
        if let Some(table) = Box::pin(DeltaTable::open(&production, &location)).await?
            && table.txn_version(&marker(branch)).await?.is_some()
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The transaction by which a table of production says that it has the commits of a branch.
fn marker(branch: &Branch) -> String {
    format!("lake/branch.{}", branch.record().id)
}

/// `None` when the branch has forked the table and committed nothing.
async fn read_log(branch: &Arc<Branch>, location: &Url) -> Result<Option<BranchLog>> {
    let stores = branch.stores();
    let first_version = branch.fork(location).await?.ok_or_else(|| removed(branch, location))?.first_version;
    let table = Box::pin(DeltaTable::open(&stores, location)).await?;
    let Some(table) = table.filter(|table| table.version() >= first_version) else { return Ok(None) };
    if table.position().await? != Position::default() {
        return Err(conflict(
            location,
            "it tracks rows or timestamps, which a branch cannot keep: run its job in production",
        ));
    }
    // Rows that a branch of the past has appended once more would be there twice.
    if branch.record().base.is_some()
        && let Some(now) = Box::pin(DeltaTable::open(&stores.production(), location)).await?
        && now.txn_version(&marker(branch)).await?.is_none()
        && first_version > 0
        && !Box::pin(written_since(&now, first_version - 1, 1)).await?.is_empty()
    {
        return Err(conflict(location, "it was written after the time at which the branch begins"));
    }
    let (root, mut lock, mut entries) = (stores.rooted(location)?, Box::pin(Lock::find(&table)).await?, Vec::new());
    let mut version = first_version;
    loop {
        while let Some(found) = if_there(root.get(&entry_path(version)).await)? {
            let bytes = found.bytes().await?;
            if version > table.version() {
                lock.follow(&parse(&bytes)?);
            }
            entries.push(String::from_utf8_lossy(&bytes).into_owned());
            version += 1;
        }
        // A publication on the branch is taken whole or not at all.
        if Box::pin(lock.wait()).await? {
            break;
        }
    }
    if version <= table.version() {
        return Err(removed(branch, location));
    }
    Ok(Some(BranchLog { location: location.clone(), table_id: table.id().to_owned(), first_version, entries }))
}
