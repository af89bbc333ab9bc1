//! The size of a table after a commit, for people: nothing is decided by it, so it is found out after the commit, and may be
//! left out. Edge (reads the log).

use std::collections::BTreeSet;

use lake_engine_base::Result;

use crate::log::files::{FileKey, LiveFile};
use crate::log::size::Size;
use crate::snapshot::table::{DeltaTable, Snapshot};
use crate::transaction::change::Removes;

/// Which files of the snapshot that a step is based on are still there after its commit.
#[derive(Debug)]
pub enum Stays {
    /// The table was overwritten, or is new.
    Nothing,
    /// Rows were added.
    Everything,
    /// But these.
    AllBut(BTreeSet<FileKey>),
}

impl Stays {
    /// What a commit leaves that removes these.
    pub fn without(removes: &Removes) -> Self {
        match removes {
            Removes::Nothing => Self::Everything,
            Removes::Everything => Self::Nothing,
            Removes::Files(files) => Self::AllBut(files.iter().map(LiveFile::key).collect()),
        }
    }
}

/// The live files of the table at `version`, which a commit has made of `base`: what `stays`, and what it has `added`.
/// `None` when others have committed in between or since, so that this is not known.
///
/// # Errors
/// The store's class.
pub async fn size_after(base: &Snapshot, version: i64, stays: Stays, added: Size) -> Result<Option<Size>> {
    if version != base.version() + 1 {
        let newest = DeltaTable::open(base.stores(), base.location()).await?;
        let Some(table) = newest.filter(|table| table.version() == version) else { return Ok(None) };
        return table.count(Size::default(), |_| true).await.map(Some);
    }
    let size = match stays {
        Stays::Nothing => added,
        Stays::Everything => base.count(added, |_| true).await?,
        Stays::AllBut(removed) => base.count(added, |file| !removed.contains(&file.key())).await?,
    };
    Ok(Some(size))
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::DataType;

    use super::*;
    use crate::snapshot::ledger::{describe, history};
    use crate::tests::{lake, request};
    use crate::{Change, CommitOutcome, commit};

    const COLUMNS: [(&str, DataType); 1] = [("n", DataType::Int64)];
    const ROWS: &str = "SELECT value AS n FROM generate_series(1, 10)";

    /// As it is read from the log.
    async fn read(table: &Snapshot) -> Size {
        table.count(Size::default(), |_| true).await.unwrap()
    }

    #[tokio::test]
    async fn sizes_that_are_reckoned_are_those_that_the_log_gives() {
        let lake = lake(1);
        let new = lake.create("t", &COLUMNS, &[]).await;
        for (run, change) in [(1, Change::append()), (2, Change::append()), (3, Change::overwrite())] {
            let base = lake.open("t").await;
            let adds = lake.write(&base, ROWS).await.adds;
            let added = Size::of_adds(&adds).unwrap();
            let stays = Stays::without(&change.removes);
            let outcome = commit(&lake.stores, &base, request(change, adds, run)).await.unwrap();
            assert_eq!(outcome, CommitOutcome::Committed(run));
            let reckoned = size_after(&base, run, stays, added).await.unwrap().unwrap();
            assert_eq!(reckoned, read(&lake.open("t").await).await);
            assert_eq!(reckoned.rows(), Some(if run == 2 { 20 } else { 10 }));
            assert_eq!(reckoned.by_size().iter().sum::<u64>(), reckoned.files);
            assert_eq!(reckoned.partitions(), Some(1));
        }
        let base = lake.open("t").await;
        let removed = base.live_files().await.unwrap().iter().map(LiveFile::key).collect();
        let nothing = size_after(&base, 4, Stays::AllBut(removed), Size::default()).await.unwrap();
        assert_eq!(nothing, Some(Size::default()));
        // Others have committed meanwhile: only the newest version can be counted.
        let newest = size_after(&new, 3, Stays::Everything, Size::default()).await.unwrap();
        assert_eq!(newest, Some(read(&base).await));
        assert_eq!(size_after(&new, 2, Stays::Everything, Size::default()).await.unwrap(), None);
    }

    #[tokio::test]
    async fn the_history_of_a_commit_is_told_as_the_log_has_it() {
        let lake = lake(1);
        lake.create("t", &COLUMNS, &[]).await;
        let table = lake.append("t", 1, ROWS).await;
        let found = history(&table, 1).await.unwrap();
        assert_eq!(found.operation, "WRITE");
        assert!(found.committed_at_ms > 0);
        assert_eq!(found.metrics.get("numFiles").map(String::as_str), Some("1"), "{found:?}");
        assert!(history(&table, 9).await.is_err());
    }

    #[tokio::test]
    async fn a_commit_with_a_long_condition_says_as_much_of_itself_as_others() {
        let lake = lake(1);
        lake.create("t", &COLUMNS, &[]).await;
        let table = lake.append("t", 1, ROWS).await;
        let entry = lake.path("t").join(format!("_delta_log/{:020}.json", 1));
        let written = std::fs::read_to_string(&entry).unwrap();
        let long = format!("{{\"commitInfo\":{{\"predicate\":\"{}\",", "n = 1 OR ".repeat(10_000));
        std::fs::write(&entry, written.replacen("{\"commitInfo\":{", &long, 1)).unwrap();
        assert_eq!(history(&table, 1).await.unwrap().operation, "WRITE");
        let described = describe(&table, 1).await.unwrap().unwrap();
        assert_eq!((described.operation.as_deref(), described.files), (Some("WRITE"), Some((1, 0))));
        assert_eq!(history(&table, 2).await.unwrap_err().class(), lake_proto::ErrorClass::NotFound);
    }
}
