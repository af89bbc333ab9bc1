//! Staged logs: the entry that keeps a version free for the publication, and logs that an earlier process has staged. Edge.

use std::sync::Arc;

use lake_engine_base::Result;
use lake_engine_stores::{StagedLog, Stores};
use url::Url;

use super::entries::reserved;
use super::rebase::ReadCondition;
use crate::log::entry::put_or_stage;
use crate::log::position::Position;
use crate::snapshot::table::{DeltaTable, Snapshot, normal};
use crate::transaction::change::Reads;

/// Stages an entry without rows as `version`, before the first commit to a table. So the staged commits have the versions that they
/// will have behind the prepared entry, and what has read them stays true. `false` when there is nothing to do.
pub(crate) async fn reserve(stores: &Stores, table: &Snapshot, version: i64, position: Position) -> Result<bool> {
    let is_first = |log: StagedLog| log.first_version == 0 && log.entries.len() == 1;
    if !stores.staged().is_some_and(|staged| staged.log(table.location()).is_none_or(is_first)) {
        return Ok(false);
    }
    let now_ms = chrono::Utc::now().timestamp_millis();
    let entry = position.next(&reserved(table.id(), now_ms), version, now_ms)?.encode()?;
    put_or_stage(stores, table.location(), version, entry).await?;
    Ok(true)
}

/// Remembers which rows a staged commit has read, so that commits of others to other rows are not in its way.
pub(crate) fn keep_condition(stores: &Stores, commit_id: &str, table: &Snapshot, reads: &Reads) {
    if let (Some(staged), Reads::Matching(condition)) = (stores.staged(), reads) {
        staged
            .set_extension(commit_id, ReadCondition { columns: table.columns().clone(), condition: condition.clone() });
    }
}

/// What these stores have staged for the table at `location`.
pub fn staged_log(stores: &Stores, location: &Url) -> Option<StagedLog> {
    stores.staged()?.log(&normal(location))
}

/// Stages logs again, all or none. `false` when one of their tables has been written or staged since it forked.
///
/// # Errors
/// As [`DeltaTable::open`].
pub async fn restore(stores: &Arc<Stores>, mut logs: Vec<StagedLog>) -> Result<bool> {
    let Some(staged) = stores.staged() else { return Ok(false) };
    for log in &mut logs {
        log.location = normal(&log.location);
        let table = Box::pin(DeltaTable::open(stores, &log.location)).await?;
        let next_version = table.as_ref().map_or(0, |table| table.version() + 1);
        let is_same_table = |table: Snapshot| log.entries.first().is_some_and(|entry| entry.contains(table.id()));
        if staged.log(&log.location).is_some() || next_version != log.first_version || !table.is_none_or(is_same_table)
        {
            return Ok(false);
        }
    }
    for log in logs {
        for (entry, version) in log.entries.into_iter().zip(log.first_version..) {
            staged.append(&log.location, version, entry).await?;
        }
    }
    Ok(true)
}
