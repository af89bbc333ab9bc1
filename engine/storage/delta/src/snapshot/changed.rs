//! When the rows of a table last changed. Edge: reads the log.

use futures::TryStreamExt as _;
use lake_engine_base::Result;

use super::entries::{entries, last_in};
use super::table::Snapshot;
use crate::log::entry::Entry;

/// Entries that are looked at: runs without new input commit transactions only, and may be many.
const ENTRIES: i64 = 100;

/// When a commit last changed the table's rows, in milliseconds since the epoch: neither a compaction nor a change of its
/// properties counts. `None` for a table without rows whose log does not say.
///
/// # Errors
/// The store's class; `internal` for a damaged entry.
pub async fn changed_at_ms(table: &Snapshot) -> Result<Option<i64>> {
    let found = newest(table, |_, entry| entry.changes_rows()).await?;
    if let Some(at) = found.and_then(|(_, entry)| entry.timestamp_ms.or(entry.written_at_ms)) {
        return Ok(Some(at));
    }
    // The entry was cleaned up, is far back, or does not say.
    Ok(table.live_files().await?.iter().map(|file| file.modified_ms).max())
}

/// The version by which the table got the rows that it has, and the time of that commit, which is another one in a table that
/// was made anew. `None` when the log does not say.
///
/// # Errors
/// As [`changed_at_ms`].
pub async fn last_change(table: &Snapshot) -> Result<Option<(i64, i64)>> {
    let found = newest(table, |version, entry| version == 0 || entry.changes_rows()).await?;
    // A step that has read the staged commit must know it again once it is published.
    Ok(found.and_then(|(version, entry)| {
        Some((version, entry.timestamp_ms.or(entry.staged_at_ms).or(entry.written_at_ms)?))
    }))
}

/// Whether a commit after `version` has changed rows or metadata, or the log does not say any more. A compaction does not count.
///
/// # Errors
/// As [`changed_at_ms`].
pub async fn has_changed_since(table: &Snapshot, version: i64) -> Result<bool> {
    let mut later = entries(table, version.saturating_add(1)..=table.version());
    while let Some((_, entry)) = later.try_next().await? {
        if entry.is_none_or(|entry| entry.changes_rows() || entry.metadata.is_some()) {
            return Ok(true);
        }
    }
    Ok(table.version() < version)
}

/// The newest entry that is wanted, with its version.
async fn newest(table: &Snapshot, is_wanted: fn(i64, &Entry) -> bool) -> Result<Option<(i64, Entry)>> {
    let (root, newest) = (table.cached_root(), table.version());
    last_in(root.as_ref(), (newest - ENTRIES + 1).max(0)..=newest, is_wanted).await
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::DataType;
    use serde_json::json;

    use super::*;
    use crate::tests::{lake, request};
    use crate::{Change, commit};

    #[tokio::test]
    async fn only_commits_that_change_rows_count_and_files_stand_in_for_entries_that_are_gone() {
        let lake = lake(1);
        let empty = lake.create("t", &[("n", DataType::Int64)], &[]).await;
        assert_eq!(changed_at_ms(&empty).await.unwrap(), None);
        let table = lake.append("t", 1, "SELECT CAST(1 AS BIGINT) AS n").await;
        // An hour ago, by the clock of its writer.
        let entry = lake.path("t").join(format!("_delta_log/{:020}.json", 1));
        let written = std::fs::read_to_string(&entry).unwrap();
        let (info, rest) = written.split_once('\n').unwrap();
        let mut info: serde_json::Value = serde_json::from_str(info).unwrap();
        let an_hour_ago = info["commitInfo"]["timestamp"].as_i64().unwrap() - 3_600_000;
        info["commitInfo"]["timestamp"] = json!(an_hour_ago);
        std::fs::write(&entry, format!("{info}\n{rest}")).unwrap();
        commit(&lake.stores, &table, request(Change::append(), Vec::new(), 2)).await.unwrap();
        let newest = lake.open("t").await;
        assert_eq!((newest.version(), changed_at_ms(&newest).await.unwrap()), (2, Some(an_hour_ago)));
        let files = newest.live_files().await.unwrap();
        std::fs::remove_file(&entry).unwrap();
        assert_eq!(changed_at_ms(&newest).await.unwrap(), Some(files[0].modified_ms));
    }

    #[tokio::test]
    async fn the_last_change_stays_the_same_while_commits_bring_no_rows() {
        let lake = lake(1);
        let empty = lake.create("t", &[("n", DataType::Int64)], &[]).await;
        let version = |found: Option<(i64, i64)>| found.map(|(version, _)| version);
        assert_eq!(version(last_change(&empty).await.unwrap()), Some(0));
        let table = lake.append("t", 1, "SELECT CAST(1 AS BIGINT) AS n").await;
        let change = last_change(&table).await.unwrap();
        assert_eq!(version(change), Some(1));
        commit(&lake.stores, &table, request(Change::append(), Vec::new(), 2)).await.unwrap();
        let newest = lake.open("t").await;
        assert_eq!((newest.version(), last_change(&newest).await.unwrap()), (2, change));
    }
}
