//! The engine with which the kernel reads a log. Edge.
//!
//! The kernel's own opens up to a thousand entries at once. Each gets a decoder with megabytes of room, however small it is,
//! and the host has to clear all that memory first. Here a few are open at once, and small ones get a small decoder.

use std::iter::once;
use std::num::NonZero;
use std::sync::Arc;

use delta_kernel::schema::SchemaRef;
use delta_kernel::{
    DeltaResult, DeltaResultIterator, Engine, EngineData, EvaluationHandler, FileDataReadResultIterator, FileMeta,
    FileSize, FilteredEngineData, JsonHandler, ParquetHandler, PredicateRef, StorageHandler,
};
use delta_kernel_engine::executor::tokio::TokioMultiThreadExecutor;
use delta_kernel_engine::json::DefaultJsonHandler;
use deltalake_core::kernel::Snapshot as LogSnapshot;
use deltalake_core::logstore::LogStoreRef;
use object_store::path::Path;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::{Semaphore, SemaphorePermit};
use url::Url;

use super::fallback;

/// Entries on this host that are open at once.
const NEAR_AT_ONCE: usize = 4;
/// The same in a store, where each request waits for its answer.
const FAR_AT_ONCE: usize = 64;
/// Entries up to this size are small.
const SMALL_BYTES: u64 = 32 << 10;
/// Actions that their decoder has room for at once.
const FEW_ACTIONS: NonZero<usize> = NonZero::<usize>::MIN.saturating_add(31);

/// Calls of the kernel at once, for local tables and for those in stores. Each holds a thread of the blocking pool while it waits
/// for files or name lookups, which need another one. Both together must leave some of the 64 that our runtimes have.
const MAX_KERNEL_CALLS: usize = 24;
static LOCAL_CALLS: Semaphore = Semaphore::const_new(MAX_KERNEL_CALLS);
static REMOTE_CALLS: Semaphore = Semaphore::const_new(MAX_KERNEL_CALLS);

/// To be held while the kernel reads the log of the table at `location`. Its holder must not ask for a second one.
pub(crate) async fn kernel_permit(location: &Url) -> Option<SemaphorePermit<'static>> {
    let calls = if location.scheme() == "file" { &LOCAL_CALLS } else { &REMOTE_CALLS };
    calls.acquire().await.ok()
}

/// The engine for this log, on the runtime of the caller. It passes over the `cut` files of checkpoints.
pub(super) fn engine(log: &LogStoreRef, cut: &[Path]) -> Arc<dyn Engine> {
    let at_once = if log.root_url().scheme() == "file" { NEAR_AT_ONCE } else { FAR_AT_ONCE };
    let usual = log.engine(None);
    let entries = Arc::new(Entries { usual: usual.json_handler(), small: of_small_entries(log), at_once });
    let storage = fallback::without(usual.storage_handler(), cut);
    Arc::new(Replaying { usual, entries, storage })
}

/// None on a runtime with one thread, where each reader would need a thread of its own.
fn of_small_entries(log: &LogStoreRef) -> Option<Arc<dyn JsonHandler>> {
    let runtime = Some(Handle::current()).filter(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread)?;
    let reader = DefaultJsonHandler::new(log.root_object_store(None), Arc::new(TokioMultiThreadExecutor::new(runtime)));
    Some(Arc::new(reader.with_batch_size(FEW_ACTIONS)))
}

/// What the log says of this version; of the latest one without any.
pub(super) async fn open(
    log: &LogStoreRef,
    cut: &[Path],
    version: Option<u64>,
) -> deltalake_core::DeltaResult<LogSnapshot> {
    let mut root = log.root_url().clone();
    // The kernel joins names to it.
    if !root.path().ends_with('/') {
        root.set_path(&format!("{}/", root.path()));
    }
    let _permit = kernel_permit(&root).await;
    LogSnapshot::try_new_with_engine(engine(log, cut), root, version).await
}

struct Replaying {
    usual: Arc<dyn Engine>,
    entries: Arc<Entries>,
    storage: Arc<dyn StorageHandler>,
}

impl Engine for Replaying {
    fn evaluation_handler(&self) -> Arc<dyn EvaluationHandler> {
        self.usual.evaluation_handler()
    }

    fn storage_handler(&self) -> Arc<dyn StorageHandler> {
        Arc::clone(&self.storage)
    }

    fn json_handler(&self) -> Arc<dyn JsonHandler> {
        self.entries.clone()
    }

    fn parquet_handler(&self) -> Arc<dyn ParquetHandler> {
        self.usual.parquet_handler()
    }
}

struct Entries {
    usual: Arc<dyn JsonHandler>,
    small: Option<Arc<dyn JsonHandler>>,
    at_once: usize,
}

impl JsonHandler for Entries {
    fn parse_json(&self, texts: Box<dyn EngineData>, schema: SchemaRef) -> DeltaResult<Box<dyn EngineData>> {
        self.usual.parse_json(texts, schema)
    }

    /// A group of files is opened when the rows of the one before it have been taken.
    fn read_json_files(
        &self,
        files: &[FileMeta],
        schema: SchemaRef,
        predicate: Option<PredicateRef>,
    ) -> DeltaResult<FileDataReadResultIterator> {
        let (usual, small) = (Arc::clone(&self.usual), self.small.clone());
        let groups: Vec<Vec<FileMeta>> = files.chunks(self.at_once).map(<[FileMeta]>::to_vec).collect();
        let read = move |group: Vec<FileMeta>| -> FileDataReadResultIterator {
            let are_small = group.iter().all(|file| file.size <= SMALL_BYTES);
            let reader = small.as_ref().filter(|_| are_small).unwrap_or(&usual);
            match reader.read_json_files(&group, Arc::clone(&schema), predicate.clone()) {
                Ok(rows) => rows,
                Err(error) => Box::new(once(Err(error))),
            }
        };
        Ok(Box::new(groups.into_iter().flat_map(read)))
    }

    fn write_json_file(
        &self,
        path: &Url,
        rows: DeltaResultIterator<'_, FilteredEngineData>,
        overwrite: bool,
    ) -> DeltaResult<FileSize> {
        self.usual.write_json_file(path, rows, overwrite)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering;

    use arrow::datatypes::DataType;
    use serde_json::json;

    use crate::tests::lake;

    #[test]
    fn more_tables_than_blocking_threads_are_read_at_once() {
        let mut runtime = tokio::runtime::Builder::new_multi_thread();
        runtime.worker_threads(2).max_blocking_threads(32).enable_all().build().unwrap().block_on(async {
            let lake = lake(1);
            lake.create("t", &[("n", DataType::Int64)], &[]).await;
            let read = async || {
                let table = lake.open("t").await;
                (table.live_files().await.unwrap().len(), table.txn_version("job").await.unwrap())
            };
            assert_eq!(futures::future::join_all((0..200).map(|_| read())).await, [(0, None); 200]);
        });
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn entries_are_replayed_in_their_order_and_only_as_far_as_they_are_needed() {
        let lake = lake(1);
        lake.create("t", &[("n", DataType::Int64)], &[]).await;
        for version in 1..=99_i64 {
            let add = json!({"add": {"path": format!("{version}.parquet"), "partitionValues": {}, "size": 1,
                "modificationTime": 1, "dataChange": true}});
            let remove = json!({"remove": {"path": format!("{}.parquet", version - 1), "dataChange": true}});
            let txn = json!({"txn": {"appId": "job", "version": version}});
            let entry = lake.path("t").join(format!("_delta_log/{version:020}.json"));
            std::fs::write(entry, format!("{add}\n{remove}\n{txn}\n")).unwrap();
        }
        let reads = lake_engine_testing::counted::count_reads(&lake.stores, &lake.location("t"));
        let table = lake.open("t").await;
        let files = table.live_files().await.unwrap();
        assert_eq!(files.iter().map(|file| file.path.as_str()).collect::<Vec<_>>(), ["99.parquet"]);
        reads.store(0, Ordering::SeqCst);
        assert_eq!(table.txn_version("job").await.unwrap(), Some(99));
        assert!(reads.load(Ordering::SeqCst) < 20, "{reads:?}");
        std::fs::remove_dir_all(lake.path("t").join("_delta_log")).unwrap();
        assert_eq!(table.txn_version("job").await.unwrap(), Some(99), "the log is read once");
    }
}
