//! What a commit has made of a table, for people: nothing is decided by it, so it is found out after the commit, and may be
//! left out. Edge (reads the log).

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

use deltalake_core::kernel::Add;
use lake_engine_base::{EngineError, Result};
use lake_proto::quantity::{FILE_SIZE_BOUNDS, file_size_bucket};
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::change::Removes;
use super::files::{FileKey, LiveFile};
use super::log::beginning;
use super::stats::live_rows;
use super::table::{DeltaTable, Snapshot};

/// Different partitions that are counted; beyond it their number is unknown.
const MOST_PARTITIONS: usize = 1_000_000;

/// Live data files of a table, counted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Size {
    pub files: u64,
    pub bytes: u64,
    rows: u64,
    has_files_without_rows: bool,
    by_size: [u64; FILE_SIZE_BOUNDS.len() + 1],
    /// Hashes of partition values: two of them meet so rarely that a number for people may miss one.
    partitions: BTreeSet<u64>,
}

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

/// What the table's history says of a commit.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct History {
    #[serde(rename = "timestamp")]
    pub committed_at_ms: u64,
    /// The time that counts in tables whose entries say it.
    #[serde(rename = "inCommitTimestamp")]
    pub(crate) in_commit_ms: Option<i64>,
    /// What its writer has noted: for ours, the run.
    #[serde(rename = "userMetadata")]
    pub note: Option<String>,
    /// The program that wrote it.
    #[serde(rename = "engineInfo")]
    pub engine: Option<String>,
    pub operation: String,
    #[serde(rename = "operationMetrics", deserialize_with = "texts")]
    pub metrics: BTreeMap<String, String>,
}

/// The first line of an entry.
#[derive(Deserialize)]
struct FirstLine {
    #[serde(rename = "commitInfo")]
    said: History,
}

/// Metrics as texts, as Spark writes them; others write numbers.
fn texts<'de, D: Deserializer<'de>>(metrics: D) -> Result<BTreeMap<String, String>, D::Error> {
    let text = |value| match value {
        Value::String(text) => text,
        other => other.to_string(),
    };
    let metrics = BTreeMap::<String, Value>::deserialize(metrics)?;
    Ok(metrics.into_iter().map(|(name, value)| (name, text(value))).collect())
}

impl Size {
    /// Counts one more file.
    pub fn add(&mut self, file: &LiveFile) {
        self.files += 1;
        self.bytes = self.bytes.saturating_add(file.size);
        if let Some(count) = self.by_size.get_mut(file_size_bucket(file.size)) {
            *count += 1;
        }
        match live_rows(file) {
            Some(rows) => self.rows = self.rows.saturating_add(rows),
            None => self.has_files_without_rows = true,
        }
        if self.partitions.len() <= MOST_PARTITIONS {
            let mut hasher = DefaultHasher::new();
            file.partition_values.hash(&mut hasher);
            self.partitions.insert(hasher.finish());
        }
    }

    /// With these files too.
    pub fn with(mut self, files: &[LiveFile]) -> Self {
        for file in files {
            self.add(file);
        }
        self
    }

    /// Of the files that a commit brings in.
    ///
    /// # Errors
    /// `internal` when the size of one is negative.
    pub fn of_adds<'a>(adds: impl IntoIterator<Item = &'a Add>) -> Result<Self> {
        let mut size = Self::default();
        for add in adds {
            size.add(&LiveFile::of_add(add)?);
        }
        Ok(size)
    }

    /// Rows by the statistics; `None` when a file has none.
    pub fn rows(&self) -> Option<u64> {
        (!self.has_files_without_rows).then_some(self.rows)
    }

    /// How many files there are of each size, by [`FILE_SIZE_BOUNDS`].
    pub fn by_size(&self) -> &[u64] {
        &self.by_size
    }

    /// Different partitions that have files; `None` when they are too many. One where the table has no partition columns.
    pub fn partitions(&self) -> Option<u64> {
        (self.partitions.len() <= MOST_PARTITIONS).then_some(self.partitions.len() as u64)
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

/// What the table's history says of its commit `version`.
///
/// # Errors
/// The store's class; `internal` when the entry does not begin with what it should.
pub async fn history(table: &Snapshot, version: i64) -> Result<History> {
    let missing = || {
        let message = format!("the log of table '{}' has no entry of version {version}", table.location());
        EngineError::not_found("object-not-found", message)
    };
    let (_, bytes) = beginning(table, version).await?.ok_or_else(missing)?;
    let line = bytes.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let first = serde_json::from_slice::<FirstLine>(line).map_err(|error| {
        EngineError::internal(format!("entry {version} of table '{}' has no commitInfo: {error}", table.location()))
    })?;
    Ok(first.said)
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::DataType;

    use super::super::ledger::describe;
    use super::super::tests::{lake, request};
    use super::super::{Change, CommitOutcome, commit};
    use super::*;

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
