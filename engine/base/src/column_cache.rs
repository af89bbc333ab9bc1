//! Decoded columns of data files in the memory that queries leave free
//! ([design](../../../docs/design/table-storage.md#the-column-cache)). Edge: a lock, the clock and a timer; `shelf` decides.

mod shelf;

use std::fmt;
use std::ops::Range;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use datafusion::common::runtime::SpawnedTask;
use datafusion::error::Result;
use datafusion::execution::memory_pool::{
    FairSpillPool, GreedyMemoryPool, MemoryConsumer, MemoryLimit, MemoryPool, MemoryReservation,
};
use parking_lot::Mutex;

use self::shelf::Shelf;
pub use self::shelf::{Chunk, Key};
use crate::memory::{self, Cache, Limit, QueryPool};
use crate::query_share::Share;

/// How often chunks are looked for that have not been used for long.
const SWEEP_EVERY: Duration = Duration::from_secs(60);
/// All chunks that are being loaded may take this part of the memory together, beside what queries and the cache have.
const MEMORY_FOR_LOADS: usize = 8;
/// A query that needs room gets this part of the memory on top, so that its next reservations find room.
const MEMORY_PER_EVICTION: usize = 32;

/// How the cache of a process is used.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CacheCounts {
    /// Memory that it holds.
    pub bytes: usize,
    /// Columns of row groups that scans have found in it.
    pub hits: u64,
    /// Those that scans have decoded for it.
    pub loads: u64,
}

/// The counts of the cache in this pool; zeros when it has none.
pub fn counts(pool: &dyn MemoryPool) -> CacheCounts {
    ColumnCache::of(pool).map(|cache| cache.shared.shelf.lock().counts()).unwrap_or_default()
}

/// The memory pool of a process, with the cache. Queries see a pool that has all of the memory: chunks leave when they need it.
#[derive(Clone)]
pub struct ColumnCache {
    shared: Arc<Shared>,
}

struct Shared {
    configured_bytes: usize,
    memory: usize,
    limit: Option<Arc<Limit>>,
    pool: FairSpillPool,
    /// Apart from `pool`, so that no query fails for a load.
    loads: Arc<dyn MemoryPool>,
    shelf: Mutex<Shelf>,
    /// Starts with the first chunk, and ends with the cache. If it ends before, unused chunks stay until room is needed.
    sweeper: OnceLock<SpawnedTask<()>>,
}

impl ColumnCache {
    /// For so many bytes of queries and chunks together, or fewer if the limit of the process demands it.
    pub fn new(configured_bytes: usize) -> Self {
        let memory = memory::pool_bytes(configured_bytes);
        let pool = FairSpillPool::new(memory);
        let loads: Arc<dyn MemoryPool> = Arc::new(GreedyMemoryPool::new(memory / MEMORY_FOR_LOADS));
        let limit = memory::limit();
        let shared = Arc::new(Shared {
            configured_bytes,
            memory,
            limit,
            pool,
            loads,
            shelf: Mutex::default(),
            sweeper: OnceLock::new(),
        });
        if let Some(limit) = &shared.limit {
            limit.add_cache(Arc::<Shared>::downgrade(&shared));
        }
        Self { shared }
    }

    /// The cache of the process that a query's pool belongs to.
    pub fn of(pool: &dyn MemoryPool) -> Option<Self> {
        let of_share = pool.downcast_ref::<Share>().map(Share::whole);
        match of_share.or_else(|| pool.downcast_ref::<QueryPool>().map(QueryPool::whole)) {
            Some(whole) => Self::of(whole),
            None => pool.downcast_ref::<Self>().cloned(),
        }
    }

    /// The argument of [`Self::new`].
    pub fn configured_bytes(&self) -> usize {
        self.shared.configured_bytes
    }

    /// Whether anything of the file was read or is kept.
    pub fn knows(&self, file: u64) -> bool {
        self.shared.shelf.lock().knows(file)
    }

    /// A scan has read these bytes of the file from its store.
    pub fn note(&self, file: u64, ranges: &[Range<u64>]) {
        self.shared.shelf.lock().note(file, ranges);
    }

    /// How many bytes scans have read in this part of the file. Those that were read twice count twice.
    pub fn noted(&self, file: u64, part: &Range<u64>) -> u64 {
        self.shared.shelf.lock().noted(file, part)
    }

    /// Reads of this part of the file count from zero again.
    pub fn forget(&self, file: u64, part: &Range<u64>) {
        self.shared.shelf.lock().forget(file, part);
    }

    pub fn has(&self, key: &Key) -> bool {
        self.shared.shelf.lock().has(key)
    }

    pub fn get(&self, key: &Key) -> Option<Chunk> {
        self.shared.shelf.lock().get(key, Instant::now())
    }

    /// Memory to load chunks of about so many bytes; `None` when they would not be kept, or other loads have that memory.
    pub fn admit(&self, bytes: usize) -> Option<MemoryReservation> {
        if self.shared.limit.as_ref().is_some_and(|limit| !limit.has_room_for_cache(bytes)) {
            return None;
        }
        let memory = MemoryConsumer::new("columns for the cache").register(&self.shared.loads);
        memory.try_grow(bytes).ok()?;
        let most = self.most();
        let has_room = self.shared.shelf.lock().has_room(bytes, most, Instant::now());
        has_room.then_some(memory)
    }

    /// Keeps the chunk if there is room. Needs a runtime.
    pub fn put(&self, key: Key, chunk: Chunk) {
        let most = self.most();
        memory::discharge(chunk.iter().map(|block| block.bytes()).sum());
        memory::unaccounted(|| self.shared.shelf.lock().put(key, chunk, most, Instant::now()));
        self.shared.sweeper.get_or_init(|| SpawnedTask::spawn(sweep(Arc::downgrade(&self.shared))));
    }

    /// The bytes that all chunks may have now.
    fn most(&self) -> usize {
        let Shared { memory, pool, .. } = self.shared.as_ref();
        (memory / 2).min(memory.saturating_sub(pool.reserved()))
    }

    fn make_way(&self) {
        let most = self.most();
        let mut shelf = self.shared.shelf.lock();
        if shelf.counts().bytes > most {
            memory::unaccounted(|| shelf.shrink_to(most.saturating_sub(self.shared.memory / MEMORY_PER_EVICTION)));
        }
    }
}

impl Cache for Shared {
    fn evict(&self, bytes: usize) -> bool {
        let mut shelf = self.shelf.lock();
        let held = shelf.counts().bytes;
        shelf.shrink_to(held.saturating_sub(bytes));
        held > 0
    }
}

async fn sweep(shared: Weak<Shared>) {
    loop {
        tokio::time::sleep(SWEEP_EVERY).await;
        let Some(cache) = shared.upgrade() else { return };
        cache.shelf.lock().drop_idle(Instant::now());
    }
}

impl fmt::Debug for ColumnCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ColumnCache").field("pool", &self.shared.pool).finish_non_exhaustive()
    }
}

impl fmt::Display for ColumnCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.shared.pool)
    }
}

impl MemoryPool for ColumnCache {
    fn name(&self) -> &str {
        self.shared.pool.name()
    }

    fn register(&self, consumer: &MemoryConsumer) {
        self.shared.pool.register(consumer);
    }

    fn unregister(&self, consumer: &MemoryConsumer) {
        self.shared.pool.unregister(consumer);
    }

    fn grow(&self, reservation: &MemoryReservation, additional: usize) {
        self.shared.pool.grow(reservation, additional);
        self.make_way();
    }

    fn shrink(&self, reservation: &MemoryReservation, shrink: usize) {
        self.shared.pool.shrink(reservation, shrink);
    }

    fn try_grow(&self, reservation: &MemoryReservation, additional: usize) -> Result<()> {
        if let Some(limit) = &self.shared.limit {
            limit.admit(reservation, additional)?;
        }
        self.shared.pool.try_grow(reservation, additional)?;
        self.make_way();
        Ok(())
    }

    fn reserved(&self) -> usize {
        self.shared.pool.reserved()
    }

    fn memory_limit(&self) -> MemoryLimit {
        self.shared.pool.memory_limit()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loads_share_a_part_of_the_memory_and_take_none_from_queries() {
        let cache = ColumnCache::new(800);
        let first = cache.admit(60).unwrap();
        assert!(cache.admit(60).is_none() && first.try_resize(101).is_err());
        assert_eq!(cache.reserved(), 0);
        drop(first);
        assert!(cache.admit(100).is_some());
    }
}
