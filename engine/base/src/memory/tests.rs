//! Limits of their own, over a process whose resident memory the test sets.

use std::hint::black_box;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use alloc_metrics::MetricAlloc;
use arrow::array::{ArrayRef, Int64Array, RecordBatch};
use datafusion::common::runtime::SpawnedTask;
use datafusion::execution::memory_pool::{FairSpillPool, MemoryConsumer, MemoryPool};
use datafusion::execution::runtime_env::RuntimeEnvBuilder;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::prelude::{SessionConfig, SessionContext};
use futures::{StreamExt, stream};
use lake_kernels::blocks::Block;
use lake_proto::ErrorClass;
use mimalloc::MiMalloc;
use tokio::sync::oneshot;

use super::policy::Load;
use super::*;
use crate::column_cache::{Chunk, ColumnCache, Key};

#[global_allocator]
static ALLOCATOR: MetricAlloc<MiMalloc> = MetricAlloc::new(MiMalloc);

const MIB: usize = 1 << 20;

/// Has a limit of 64 MiB.
struct Process {
    limit: Arc<Limit>,
    live: Arc<AtomicUsize>,
    /// Resident until the next purge.
    freed: Arc<AtomicUsize>,
}

impl Process {
    fn new() -> Self {
        let (live, freed) = (Arc::new(AtomicUsize::new(32 * MIB)), Arc::new(AtomicUsize::new(0)));
        let (parts, purged) = ([live.clone(), freed.clone()], freed.clone());
        let measure = move || parts.iter().map(|part| part.load(Relaxed)).sum::<usize>();
        Self { limit: Limit::new(64 * MIB, Box::new(measure), Box::new(move || purged.store(0, Relaxed))), live, freed }
    }

    fn query(&self, mebibytes: usize) -> (Account, Vec<u8>) {
        let account = Account::under(Some(self.limit.clone()));
        let held = account.enter(|| allocate(mebibytes));
        (account, held)
    }

    fn grow_to(&self, mebibytes: usize) {
        self.live.store(mebibytes * MIB, Relaxed);
        self.limit.enforce(0);
    }
}

fn allocate(mebibytes: usize) -> Vec<u8> {
    black_box(Vec::with_capacity(mebibytes * MIB))
}

fn batch() -> RecordBatch {
    let numbers: ArrayRef = Arc::new(Int64Array::from(vec![0; MIB / 8]));
    RecordBatch::try_from_iter([("n", numbers)]).unwrap()
}

fn assert_memory(error: DataFusionError) {
    let error = EngineError::from(error);
    assert_eq!((error.class(), error.code()), (ErrorClass::Resource, "memory"));
}

#[tokio::test]
async fn freed_pages_go_first_then_the_cache_then_operators_spill_then_the_largest_query_ends() {
    let process = Process::new();
    let (large, other) = (process.query(20), process.query(10));
    let cache = large.0.enter(|| ColumnCache::new(38 * MIB));
    let key = Key { file: 1, group: 0, column: Arc::from("n") };
    cache.put(key.clone(), Chunk::from(vec![Block::new(batch().column(0)).unwrap()]));
    let pool: Arc<dyn MemoryPool> = Arc::new(cache.clone());
    let sort = MemoryConsumer::new("sort").with_can_spill(true).register(&pool);
    sort.try_grow(2 * MIB).unwrap();
    process.freed.store(100 * MIB, Relaxed);
    for (used, expected) in
        [(40, (true, true, true)), (49, (false, true, true)), (60, (false, false, true)), (65, (false, false, false))]
    {
        process.grow_to(used);
        assert_eq!((cache.has(&key), sort.try_grow(1).is_ok(), large.0.enter(check).is_ok()), expected, "{used}");
    }
    assert_memory(large.0.enter(check).unwrap_err());
    process.grow_to(90);
    other.0.enter(check).unwrap();
    assert_eq!(process.limit.usage().kills, 1);
    sort.free();
    sort.try_grow(MIB).unwrap();
}

#[test]
fn only_the_largest_query_is_a_victim_and_none_within_its_minimum() {
    for (used, sizes, is_freeing, expected) in [
        (1600, vec![1500], false, None),
        (1601, vec![200, 900, 300], false, Some(1)),
        (9000, vec![100, 50], false, None),
        (1601, vec![50; 32], false, Some(31)),
        (1800, vec![700], true, None),
        (1801, vec![700], true, Some(0)),
        (9000, vec![400], true, None),
    ] {
        assert_eq!(policy::victim(1600, used, &Load { sizes, is_freeing }), expected, "{used}");
    }
}

#[test]
fn a_purge_returns_freed_pages_between_live_ones_to_the_system() {
    lake_proto::heap::configure();
    let resident = resident::Resident::open().unwrap();
    let held = black_box(vec![vec![1_u8; MIB / 4]; 1024]);
    let before = resident.bytes();
    let _live: Vec<_> = black_box(held.into_iter().step_by(6).collect());
    // It does nothing while another thread of the tests purges.
    let is_returned = (0..100).any(|_| {
        lake_proto::heap::purge();
        resident.bytes() + 128 * MIB < before
    });
    assert!(is_returned, "{} of {before}", resident.bytes());
}

#[test]
fn a_child_counts_until_it_is_dropped() {
    let mut child = ChildMemory::new(std::process::id());
    child.measure();
    child.measure();
    assert!(resident::children_bytes() > 0);
    drop(child);
    assert_eq!(resident::children_bytes(), 0);
}

#[test]
fn a_container_lowers_the_limit() {
    for (asked, host, expected) in
        [(1024, 1300, 1024), (512, 500, 400), (4096, 1000, 800), (7168, 8192, 7168), (8, 8192, 256)]
    {
        assert_eq!(policy::effective_limit(asked * MIB, host * MIB), expected * MIB, "{asked} of {host}");
    }
}

#[test]
fn a_query_that_grows_finds_the_limit_without_the_monitor() {
    let process = Process::new();
    let (account, _held) = process.query(20);
    process.live.store(65 * MIB, Relaxed);
    assert_memory(account.enter(check).unwrap_err());
}

#[test]
fn two_threads_cannot_count_on_the_same_room() {
    let process = Process::new();
    let elsewhere = |bytes: usize| {
        // Entering it here would end the promise of this thread.
        let account = Account::under(Some(process.limit.clone()));
        std::thread::spawn(move || account.enter(|| ensure_room(bytes, "a list"))).join().unwrap()
    };
    process.query(0).0.enter(|| {
        assert_memory(ensure_room(usize::MAX, "a list").unwrap_err());
        ensure_room(31 * MIB, "a list").unwrap();
        assert_memory(elsewhere(20 * MIB).unwrap_err());
        elsewhere(3 * MIB).unwrap();
    });
    elsewhere(20 * MIB).unwrap();
}

#[tokio::test]
async fn spawned_tasks_count_for_their_query() {
    account::follow_tasks();
    let (account, _) = Process::new().query(0);
    let task = account.enter(|| SpawnedTask::spawn(async { allocate(3) })).await.unwrap();
    let thread = account.enter(|| SpawnedTask::spawn_blocking(|| allocate(5))).await.unwrap();
    assert!(account.0.bytes().abs_diff(8 * MIB) < MIB / 2, "{account:?}");
    account.enter(|| drop((task, thread)));
    assert!(account.0.bytes() < MIB, "{account:?}");
}

#[tokio::test]
async fn delivered_rows_do_not_count_and_a_kill_frees_an_answer_that_nobody_reads() {
    let process = Process::new();
    let (account, _held) = process.query(10);
    let (alive, freed) = oneshot::channel::<()>();
    let batches = stream::repeat_with(move || {
        let _alive = &alive;
        Ok(batch())
    });
    let mut rows = account.stream(Box::pin(RecordBatchStreamAdapter::new(batch().schema(), batches)));
    for _ in 0..5 {
        rows.next().await.unwrap().unwrap();
    }
    assert!(account.0.bytes().abs_diff(10 * MIB) < MIB, "{account:?}");
    process.grow_to(65);
    assert!(freed.await.is_err());
    assert_memory(rows.next().await.unwrap().unwrap_err());
    assert!(rows.next().await.is_none());
}

#[tokio::test]
async fn a_small_query_groups_and_sorts_while_a_large_one_has_the_whole_pool() {
    let whole: Arc<dyn MemoryPool> = Arc::new(FairSpillPool::new(150 * MIB));
    let large = MemoryConsumer::new("large").register(&QueryPool::over(whole.clone()));
    large.try_grow(150 * MIB).unwrap();
    assert!(large.try_grow(1).is_err());
    let runtime = RuntimeEnvBuilder::new().with_memory_pool(QueryPool::over(whole.clone())).build_arc().unwrap();
    let session = SessionContext::new_with_config_rt(SessionConfig::new().with_target_partitions(4), runtime);
    let text = "SELECT value % 10 AS k, count(*) FROM generate_series(1, 100) GROUP BY k ORDER BY k";
    let batches = session.sql(text).await.unwrap().collect().await.unwrap();
    assert_eq!(batches.iter().map(RecordBatch::num_rows).sum::<usize>(), 10);
    assert!(MemoryConsumer::new("second").register(&QueryPool::over(whole)).try_grow(10 * MIB).is_err());
}
