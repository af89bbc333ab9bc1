//! What the driver of a program does in a warehouse: it reads the rows of a run, notes its tables, and expires branches. Edge.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chrono::Utc;
use futures::TryStreamExt;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{LiveFile, Snapshot, Wanted, as_it_was, difference};
use lake_engine_stores::branch::Branch;
use lake_engine_stores::if_there;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use url::Url;

use super::{Warehouse, branches};

const DAY_MS: i64 = 86_400_000;
/// How long after its start the branch of a run stays that was not published.
pub const BRANCH_RETENTION_DAYS: i64 = 7;
/// As long as a log keeps its entries by default.
const MANIFEST_RETENTION_MS: i64 = 30 * DAY_MS;
const MANIFESTS: &str = ".lake/runs";

/// The table with this name or URL as a branch has it, and the files that the branch has added; `None` when it has not written it.
///
/// # Errors
/// `not-found` (code `table`) when there is no such table; else the store's class.
pub async fn added_files(
    warehouse: &Warehouse,
    branch: &Arc<Branch>,
    name: &str,
) -> Result<Option<(Snapshot, Vec<LiveFile>)>> {
    let table = warehouse.on(branch).open(name).await?;
    let Some(fork) = branch.fork(table.location()).await? else { return Ok(None) };
    if fork.first_version == 0 {
        let files = table.live_files().await?.to_vec();
        return Ok(Some((table, files)));
    }
    let before = Box::pin(as_it_was(&table, Wanted::Version(fork.first_version - 1))).await?;
    let (_, files) = Box::pin(difference(&table, &before)).await?;
    Ok(Some((table, files)))
}

/// Notes those of a run's tables that the warehouse does not name, so that an undo finds them. Old notes are removed.
///
/// # Errors
/// The store's class.
pub async fn note_tables(warehouse: &Warehouse, run: &str, mut written: BTreeSet<Url>) -> Result<()> {
    written
        .retain(|location| warehouse.tables.path_below_root(location).is_none_or(|path| path.matches('/').count() > 1));
    if written.is_empty() {
        return Ok(());
    }
    let store = manifests(warehouse)?;
    written.extend(noted_tables(warehouse, run).await?);
    let body = serde_json::to_vec(&written).map_err(|error| EngineError::internal(error.to_string()))?;
    store.put(&manifest_path(run), body.into()).await?;
    let files: Vec<ObjectMeta> = store.list(None).try_collect().await?;
    let oldest_ms = Utc::now().timestamp_millis() - MANIFEST_RETENTION_MS;
    for file in files.iter().filter(|file| file.last_modified.timestamp_millis() < oldest_ms) {
        if_there(store.delete(&file.location).await)?;
    }
    Ok(())
}

/// The tables of the warehouse by their names, and the others that a run has written by their URLs.
pub(super) async fn tables_for(warehouse: &Warehouse, run: &str) -> Result<BTreeMap<String, Url>> {
    let mut tables = warehouse.tables().await?;
    for location in noted_tables(warehouse, run).await? {
        if tables.values().all(|known| *known != location) {
            warehouse.tables.check_location(&location)?;
            tables.insert(location.to_string(), location);
        }
    }
    Ok(tables)
}

/// Drops the branches of runs that began more than [`BRANCH_RETENTION_DAYS`] ago. One whose publication has begun stays.
///
/// # Errors
/// The store's class.
pub async fn expire_branches(warehouse: &Warehouse) -> Result<()> {
    let oldest_ms = Utc::now().timestamp_millis() - BRANCH_RETENTION_DAYS * DAY_MS;
    for branch in Branch::all(&warehouse.tables.stores, warehouse.tables.root()).await? {
        let record = branch.record();
        if record.run.is_some() && record.created_at_ms < oldest_ms && branch.seal().await?.is_none() {
            Box::pin(branches::drop_branch(warehouse, &record.name)).await?;
        }
    }
    Ok(())
}

async fn noted_tables(warehouse: &Warehouse, run: &str) -> Result<BTreeSet<Url>> {
    let Some(found) = if_there(manifests(warehouse)?.get(&manifest_path(run)).await)? else {
        return Ok(BTreeSet::new());
    };
    let damaged = |error| EngineError::internal(format!("{MANIFESTS}/{run}.json is damaged: {error}"));
    serde_json::from_slice(&found.bytes().await?).map_err(damaged)
}

fn manifests(warehouse: &Warehouse) -> Result<Arc<dyn ObjectStore>> {
    let folder = warehouse.tables.at(MANIFESTS).ok_or_else(|| EngineError::internal("the warehouse has no folder"))?;
    warehouse.tables.stores.production().rooted(&folder)
}

fn manifest_path(run: &str) -> Path {
    Path::default().join(format!("{run}.json"))
}
