//! What a run has committed, as the log has it. Edge: reads the log.

use std::collections::BTreeSet;

use lake_engine_base::Result;

use super::entries::last;
use super::table::Snapshot;
use crate::log::entry::Entry;

/// Entries that are looked at for a commit that is only to be shown: others may write the table often.
const ENTRIES: i64 = 1000;

/// What one commit put into its table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Committed {
    /// The version that it made.
    pub version: i64,
    /// Data files it added.
    pub files: usize,
    /// Their bytes.
    pub bytes: u64,
    /// Rows that its step had before any was left out; 0 when the commit does not say.
    pub input_rows: u64,
    /// New rows in its files; 0 when the commit does not say.
    pub output_rows: u64,
}

impl Committed {
    /// What the entry of `version` says.
    pub(crate) fn of(version: i64, entry: &Entry) -> Self {
        // A file that only gets another deletion vector is removed and added.
        let removed: BTreeSet<&str> = entry.removes.iter().map(|remove| remove.path.as_str()).collect();
        let added: Vec<i64> =
            entry.adds.iter().filter(|add| !removed.contains(add.path.as_str())).map(|add| add.size).collect();
        let bytes: i64 = added.iter().sum();
        let metric = |name: &str| entry.metrics.get(name).copied().unwrap_or(0);
        Self {
            version,
            files: added.len(),
            bytes: u64::try_from(bytes).unwrap_or(0),
            input_rows: metric("numSourceRows"),
            output_rows: metric("numOutputRows"),
        }
    }
}

/// What the run `txn` has committed to the table, at `newest` or before it; `None` when that entry is not in the log
/// any more, or far back.
///
/// # Errors
/// The store's class; `internal` for a damaged entry.
pub async fn committed(snapshot: &Snapshot, newest: i64, txn: &(String, i64)) -> Result<Option<Committed>> {
    let versions = newest.saturating_sub(ENTRIES).max(0)..=newest;
    let found = last(snapshot, versions, |_, entry| entry.has(txn)).await?;
    Ok(found.filter(|(_, entry)| !entry.is_fence).map(|(version, entry)| Committed::of(version, &entry)))
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::DataType;

    use super::*;
    use crate::tests::{lake, request};
    use crate::{Change, CommitRequest, commit};

    #[tokio::test]
    async fn a_commit_behind_others_is_told_with_its_own_figures() {
        let lake = lake(1);
        lake.create("t", &[("n", DataType::Int64)], &[]).await;
        let rows = "SELECT value AS n FROM generate_series(1, 10)";
        let written = lake.write(&lake.open("t").await, rows).await;
        let metrics = [("numSourceRows".to_owned(), "12".to_owned()), ("numOutputRows".to_owned(), "10".to_owned())];
        let first = request(Change::append(), written.adds.clone(), 7);
        let first = CommitRequest { metrics: metrics.into(), ..first };
        commit(&lake.stores, &lake.open("t").await, first).await.unwrap();
        let adds = lake.write(&lake.open("t").await, rows).await.adds;
        let other = CommitRequest { txn: ("other".to_owned(), 1), ..request(Change::append(), adds, 1) };
        commit(&lake.stores, &lake.open("t").await, other).await.unwrap();

        let (snapshot, txn) = (lake.open("t").await, request(Change::append(), Vec::new(), 7).txn);
        let found = committed(&snapshot, 2, &txn).await.unwrap();
        let bytes = written.output_bytes;
        assert_eq!(found, Some(Committed { version: 1, files: 1, bytes, input_rows: 12, output_rows: 10 }));
        let other = committed(&snapshot, 2, &("other".to_owned(), 1)).await.unwrap().unwrap();
        assert_eq!((other.version, other.files, other.output_rows), (2, 1, 0), "figures that its writer left out");
        assert_eq!(committed(&snapshot, 2, &(txn.0, 8)).await.unwrap(), None);
    }
}
