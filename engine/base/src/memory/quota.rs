//! The memory and the cores that the queries of a pool have together in this process. Edge: a clock.
//!
//! Cores are limited as by a control group: the time of each poll is charged, and tasks pause while the pool is in debt. A limit
//! on threads would deadlock operators that poll for another task's result.

use std::cell::Cell;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use datafusion::execution::memory_pool::MemoryPool;
use futures::FutureExt as _;
use lake_proto::pools::Pool;
use parking_lot::Mutex;
use tokio::time::{Sleep, sleep_until};

use crate::query_share::Share;

/// A smaller debt is not worth a timer.
const MAX_DEBT: Duration = Duration::from_millis(20);
/// A query that has computed for less than this may run up a larger debt, which large queries of its pool pay.
const SMALL_QUERY_TIME: Duration = Duration::from_millis(100);
const MAX_SMALL_QUERY_DEBT: Duration = Duration::from_secs(1);

thread_local! {
    /// A poll within a poll is charged once.
    static IS_CHARGING: Cell<bool> = const { Cell::new(false) };
}

/// What the queries of one pool share.
#[derive(Debug)]
pub struct Quota {
    memory: Arc<dyn MemoryPool>,
    cores: Option<u32>,
    /// When the pool's cores would have done all that was charged.
    busy_until: Mutex<Instant>,
}

impl Quota {
    /// `whole` is the memory of all pools.
    pub fn new(pool: &Pool, whole: Arc<dyn MemoryPool>) -> Self {
        let memory: Arc<dyn MemoryPool> = match pool.max_memory_bytes.and_then(|bytes| usize::try_from(bytes).ok()) {
            Some(bytes) => Arc::new(Share::new(super::pool_bytes(bytes), whole)),
            None => whole,
        };
        Self { memory, cores: pool.max_cores, busy_until: Mutex::new(Instant::now()) }
    }

    /// Where its operators reserve.
    pub fn memory(&self) -> Arc<dyn MemoryPool> {
        self.memory.clone()
    }
}

/// One query's use of a quota.
pub(crate) struct Meter {
    pub(crate) quota: Arc<Quota>,
    used: Mutex<Duration>,
}

impl Meter {
    pub(crate) fn new(quota: Arc<Quota>) -> Self {
        Self { quota, used: Mutex::default() }
    }

    fn charge(&self, began: Instant, time: Duration) {
        *self.used.lock() += time;
        let mut busy_until = self.quota.busy_until.lock();
        *busy_until = began.max(*busy_until) + time / self.quota.cores.unwrap_or(1).max(1);
    }

    fn pause_until(&self, now: Instant) -> Option<Instant> {
        let allowed = if *self.used.lock() < SMALL_QUERY_TIME { MAX_SMALL_QUERY_DEBT } else { MAX_DEBT };
        let busy_until = *self.quota.busy_until.lock();
        (busy_until > now + allowed).then_some(busy_until)
    }
}

/// Holds one task or stream to the cores of its pool.
pub(crate) struct Throttle {
    meter: Option<Arc<Meter>>,
    pause: Option<Pin<Box<Sleep>>>,
}

impl Throttle {
    pub(crate) fn new(meter: Option<&Arc<Meter>>) -> Self {
        Self { meter: meter.filter(|meter| meter.quota.cores.is_some()).cloned(), pause: None }
    }

    /// After one pause `work` is polled whatever the debt is by then, so no task starves.
    pub(crate) fn poll<T>(
        &mut self,
        context: &mut Context<'_>,
        work: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        let Some(meter) = self.meter.as_ref().filter(|_| !IS_CHARGING.get()) else { return work(context) };
        let began = Instant::now();
        if self.pause.is_none() {
            self.pause = meter.pause_until(began).map(|end| Box::pin(sleep_until(end.into())));
        }
        if let Some(pause) = &mut self.pause {
            ready!(pause.poll_unpin(context));
        }
        self.pause = None;
        IS_CHARGING.set(true);
        let _charge = Charge { meter, began };
        work(context)
    }
}

/// Charges a poll at its end, also after a panic.
struct Charge<'a> {
    meter: &'a Meter,
    began: Instant,
}

impl Drop for Charge<'_> {
    fn drop(&mut self) {
        IS_CHARGING.set(false);
        self.meter.charge(self.began, self.began.elapsed());
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use datafusion::execution::memory_pool::{FairSpillPool, MemoryConsumer};

    use super::*;

    fn quota() -> Arc<Quota> {
        let pool = Pool { max_cores: Some(2), max_memory_bytes: Some(60), ..Pool::default() };
        Arc::new(Quota::new(&pool, Arc::new(FairSpillPool::new(100))))
    }

    #[tokio::test]
    async fn a_pool_pauses_for_what_it_has_used_beyond_its_cores_and_its_small_queries_last() {
        let (quota, began, slice) = (quota(), Instant::now(), Duration::from_millis(200));
        let (large, small) = (Meter::new(quota.clone()), Arc::new(Meter::new(quota)));
        for expected in [None, None, Some(began + slice * 3 / 2), Some(began + slice * 2)] {
            large.charge(began, slice);
            assert_eq!((large.pause_until(began + slice), small.pause_until(began + slice)), (expected, None));
        }
        let poll = || Throttle::new(Some(&small)).poll(&mut Context::from_waker(Waker::noop()), |_| Poll::Ready(()));
        assert!(poll().is_ready());
        large.charge(began, Duration::from_secs(3_600));
        assert!(poll().is_pending());
    }

    #[test]
    fn the_queries_of_a_pool_share_its_memory() {
        let quota = quota();
        let [one, other] = ["one", "other"].map(|name| MemoryConsumer::new(name).register(&quota.memory()));
        one.try_grow(40).unwrap();
        assert!(other.try_grow(21).is_err() && other.try_grow(20).is_ok());
    }
}
