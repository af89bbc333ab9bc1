//! Opening a table whose last checkpoint is empty, cut off or missing. Edge.
//!
//! A checkpoint is only a shortcut. The kernel is shown the log without the damaged files and without `_last_checkpoint`, so it
//! begins at an earlier checkpoint or at the first entry. Nothing is written: the next checkpoint mends the table.

use std::iter::once;
use std::sync::Arc;

use bytes::Bytes;
use delta_kernel::{DeltaResult, Error, FileMeta, FileSlice, StorageHandler};
use deltalake_core::DeltaTableError;
use deltalake_core::kernel::Snapshot as LogSnapshot;
use deltalake_core::logstore::LogStoreRef;
use lake_engine_base::error::find_classed;
use object_store::ObjectStore;
use object_store::path::Path;
use url::Url;

use super::replaying;
use crate::log::damage;

/// What the log says of a version.
pub(super) struct Opened {
    pub(super) kernel: LogSnapshot,
    /// The files of checkpoints that were passed over, below the table's root.
    pub(super) cut: Vec<Path>,
}

/// What the log below `root` says of this version; of the latest one without any.
///
/// # Errors
/// That of the usual way, when the log has no other way to the version.
pub(super) async fn open(
    log: &LogStoreRef,
    root: &dyn ObjectStore,
    version: Option<u64>,
) -> Result<Opened, DeltaTableError> {
    let usual = replaying::open(log, &[], version).await.and_then(with_beginning);
    let unchecked = usual.as_ref().map(unchecked_files).unwrap_or_default();
    let is_failed = usual.as_ref().is_err_and(|error| find_classed(error).is_none_or(|found| !found.is_transient()));
    // The kernel need not read the checkpoint to open a table, so success does not show that it is whole.
    let is_doubtful = is_failed || Box::pin(damage::has_cut(root, &unchecked)).await.unwrap_or(false);
    if is_doubtful && let Some(opened) = Box::pin(around_damage(log, root, version)).await {
        return Ok(opened);
    }
    usual.map(|kernel| Opened { kernel, cut: Vec::new() })
}

async fn around_damage(log: &LogStoreRef, root: &dyn ObjectStore, version: Option<u64>) -> Option<Opened> {
    let (newest, cut) = match damage::cut_checkpoints(root, version).await.ok()? {
        Some(found) => found,
        // The checkpoint that the hint names may be gone, or a part of it.
        None => damage::hinted_checkpoint(root).await?,
    };
    let kernel = replaying::open(log, &cut, version).await.and_then(with_beginning).ok()?;
    // The checkpoint may be all that was left of its version.
    if kernel.version() < newest {
        return None;
    }
    tracing::warn!(table = %log.root_url(), version = newest, "damaged checkpoint passed over");
    Some(Opened { kernel, cut })
}

/// Refuses a log that begins in the middle. The kernel would take its entries for the whole table.
fn with_beginning(kernel: LogSnapshot) -> Result<LogSnapshot, DeltaTableError> {
    let is_headless = kernel.scan_builder().build().is_ok_and(|scan| {
        let segment = scan.snapshot().log_segment();
        let first = segment.listed.ascending_commit_files.first();
        segment.checkpoint_version.is_none() && first.is_some_and(|first| first.version > 0)
    });
    if is_headless {
        return Err(DeltaTableError::Generic("its log has neither its first entry nor a checkpoint".to_owned()));
    }
    Ok(kernel)
}

/// The files of its checkpoint with their sizes, unless `_last_checkpoint` confirms these.
fn unchecked_files(kernel: &LogSnapshot) -> Vec<(Path, u64)> {
    let Ok(scan) = kernel.scan_builder().build() else { return Vec::new() };
    let segment = scan.snapshot().log_segment();
    let parts = &segment.listed.checkpoint_parts;
    // The kernel keeps the size to itself.
    let hint = segment.checkpoint_hint().and_then(|hint| serde_json::to_value(hint).ok());
    let promised = hint.and_then(|hint| hint.get("sizeInBytes")?.as_u64());
    if promised == Some(parts.iter().map(|part| part.location.size).sum::<u64>()) {
        return Vec::new();
    }
    parts.iter().map(|part| (Path::from(format!("_delta_log/{}", part.filename)), part.location.size)).collect()
}

/// The files of a log as the kernel gets them when it is to pass over the `cut` ones.
pub(super) fn without(usual: Arc<dyn StorageHandler>, cut: &[Path]) -> Arc<dyn StorageHandler> {
    if cut.is_empty() {
        return usual;
    }
    Arc::new(Without { usual, endings: cut.iter().map(|path| format!("/{path}")).collect() })
}

struct Without {
    usual: Arc<dyn StorageHandler>,
    /// How the URLs of the hidden files end.
    endings: Vec<String>,
}

impl StorageHandler for Without {
    fn list_from(&self, path: &Url) -> DeltaResult<Box<dyn Iterator<Item = DeltaResult<FileMeta>>>> {
        let endings = self.endings.clone();
        let is_hidden = move |file: &FileMeta| endings.iter().any(|end| file.location.path().ends_with(end.as_str()));
        Ok(Box::new(self.usual.list_from(path)?.filter(move |file| !matches!(file, Ok(file) if is_hidden(file)))))
    }

    fn read_files(&self, files: Vec<FileSlice>) -> DeltaResult<Box<dyn Iterator<Item = DeltaResult<Bytes>>>> {
        if let [(url, _)] = files.as_slice()
            && url.path().ends_with("/_last_checkpoint")
        {
            let missing: DeltaResult<Bytes> = Err(Error::FileNotFound(url.to_string()));
            return Ok(Box::new(once(missing)));
        }
        self.usual.read_files(files)
    }

    fn copy_atomic(&self, from: &Url, to: &Url) -> DeltaResult<()> {
        self.usual.copy_atomic(from, to)
    }

    fn put(&self, path: &Url, data: Bytes, overwrite: bool) -> DeltaResult<()> {
        self.usual.put(path, data, overwrite)
    }

    fn head(&self, path: &Url) -> DeltaResult<FileMeta> {
        self.usual.head(path)
    }

    fn delete(&self, path: &Url) -> DeltaResult<()> {
        self.usual.delete(path)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use arrow::datatypes::DataType;

    use crate::tests::{Lake, lake};
    use crate::{DeltaTable, checkpoint_if_due};

    const COUNT: &str = "SELECT count(*) FROM t";

    /// Ten more versions with a row each, and a checkpoint of the last one.
    async fn ten_more(lake: &Lake, last: i64) {
        for run in last - 9..=last {
            Box::pin(lake.append("t", run, "SELECT CAST(1 AS BIGINT) AS n")).await;
        }
        assert!(checkpoint_if_due(&lake.open("t").await, last).await);
    }

    fn cut(lake: &Lake, version: i64, bytes: u64) {
        let path = lake.path("t").join(format!("_delta_log/{version:020}.checkpoint.parquet"));
        fs::File::options().write(true).open(path).unwrap().set_len(bytes).unwrap();
    }

    fn remove_entries(lake: &Lake, versions: std::ops::RangeInclusive<i64>) {
        for version in versions {
            fs::remove_file(lake.path("t").join(format!("_delta_log/{version:020}.json"))).unwrap();
        }
    }

    #[tokio::test]
    async fn an_empty_or_cut_checkpoint_is_passed_over_and_the_next_one_mends_the_table() {
        for bytes in [0, 100] {
            let lake = lake(1);
            lake.create("t", &[("n", DataType::Int64)], &[]).await;
            Box::pin(ten_more(&lake, 10)).await;
            cut(&lake, 10, bytes);
            assert_eq!(lake.query(&lake.open("t").await, COUNT).await, ["10"], "{bytes}");

            Box::pin(ten_more(&lake, 20)).await;
            let table = lake.open("t").await;
            assert!(table.inner.cut.is_empty(), "{bytes}");
            assert_eq!(lake.query(&table, COUNT).await, ["20"], "{bytes}");
            assert_eq!(lake.query(&table.as_of(15).await.unwrap(), COUNT).await, ["15"], "{bytes}");
        }
    }

    #[tokio::test]
    async fn a_hint_whose_checkpoint_is_gone_or_lacks_a_part_is_passed_over_while_the_log_is_whole() {
        let lake = lake(1);
        lake.create("t", &[("n", DataType::Int64)], &[]).await;
        Box::pin(ten_more(&lake, 10)).await;
        let file = |ending: &str| lake.path("t").join(format!("_delta_log/00000000000000000010.checkpoint.{ending}"));
        let part = file("0000000001.0000000002.parquet");
        fs::rename(file("parquet"), &part).unwrap();
        assert_eq!(lake.query(&lake.open("t").await, COUNT).await, ["10"]);
        fs::remove_file(part).unwrap();
        assert_eq!(lake.query(&lake.open("t").await, COUNT).await, ["10"]);
        remove_entries(&lake, 10..=10);
        assert!(DeltaTable::open(&lake.stores, &lake.location("t")).await.is_err());
    }

    #[tokio::test]
    async fn an_earlier_checkpoint_is_taken_but_never_an_earlier_version() {
        let lake = lake(1);
        lake.create("t", &[("n", DataType::Int64)], &[]).await;
        Box::pin(ten_more(&lake, 10)).await;
        Box::pin(ten_more(&lake, 20)).await;
        remove_entries(&lake, 0..=9);
        cut(&lake, 20, 100);
        assert_eq!(lake.query(&lake.open("t").await, COUNT).await, ["20"]);
        remove_entries(&lake, 20..=20);
        assert!(DeltaTable::open(&lake.stores, &lake.location("t")).await.is_err());
    }

    #[tokio::test]
    async fn a_log_that_begins_in_the_middle_is_refused_though_it_has_all_that_a_table_needs() {
        let lake = lake(1);
        lake.create("t", &[("n", DataType::Int64)], &[]).await;
        let entry = |version: i64| lake.path("t").join(format!("_delta_log/{version:020}.json"));
        fs::rename(entry(0), entry(5)).unwrap();
        let error = DeltaTable::open(&lake.stores, &lake.location("t")).await.unwrap_err();
        assert!(error.to_string().contains("00000000000000000000.json' is missing"), "{error}");
    }
}
