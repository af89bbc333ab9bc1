//! Begins the next parts of a scan while the rows of an earlier one are used, within a budget of memory. Edge.
//!
//! A part runs ahead only up to its first batch, which comes when its bytes are there. Rows and errors keep the order of the parts.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use datafusion::arrow::array::RecordBatch;
use datafusion::common::runtime::SpawnedTask;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryLimit, MemoryPool, MemoryReservation};
use futures::stream::{self, BoxStream, Fuse};
use futures::{FutureExt, StreamExt, future};
use lake_engine_base::EngineError;

/// Parts that one task has begun and not reached yet.
pub const MAX_PARTS_AHEAD: usize = 32;
const MAX_BUDGET_BYTES: usize = 256 << 20;
/// The budget of one task is one of so many parts of the memory pool.
const POOL_PARTS: usize = 16;
/// The same while more than half of the pool is reserved: operators need it more.
const POOL_PARTS_WHEN_FULL: usize = 64;
/// All scans of a process together have the budgets of so many.
const MAX_BUDGETS: usize = 4;
/// By so much a first batch may exceed the estimate of its part.
const MAX_EXCESS_BYTES: usize = 1 << 20;

/// What all scans have reserved. Nothing can take it from them, however much an operator needs it.
static BYTES_AHEAD: AtomicUsize = AtomicUsize::new(0);

type Batches<E> = BoxStream<'static, Result<RecordBatch, E>>;

/// A file or a row group.
pub struct Part<E> {
    /// Does nothing before it is polled.
    pub rows: Batches<E>,
    /// About the memory that it holds when its first batch is there. `None` when it needs no store, and so waits for its turn.
    pub bytes: Option<usize>,
}

/// The rows of all parts in their order. A part for which `pool` has no room begins when it is reached. Dropping the stream ends
/// all that were begun.
pub fn read_ahead<E: From<EngineError> + Send + 'static>(
    parts: BoxStream<'static, Part<E>>,
    pool: &Arc<dyn MemoryPool>,
) -> Batches<E> {
    let mut scan = ReadAhead {
        parts: parts.fuse(),
        waiting: None,
        ahead: VecDeque::new(),
        current: None,
        memory: MemoryConsumer::new("ReadAhead").register(pool),
        pool: pool.clone(),
        is_underestimated: Arc::default(),
    };
    stream::poll_fn(move |context| scan.poll(context)).boxed()
}

/// In the order of their rows: `current`, `ahead`, `waiting`, `parts`.
struct ReadAhead<E> {
    current: Option<Batches<E>>,
    /// With the bytes that are reserved for each.
    ahead: VecDeque<(Batches<E>, usize)>,
    /// The part that has found no room yet.
    waiting: Option<Part<E>>,
    parts: Fuse<BoxStream<'static, Part<E>>>,
    memory: MemoryReservation,
    pool: Arc<dyn MemoryPool>,
    /// A first batch was much larger than its estimate, as it is for files that are compressed very well.
    is_underestimated: Arc<AtomicBool>,
}

impl<E: From<EngineError> + Send + 'static> ReadAhead<E> {
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<RecordBatch, E>>> {
        loop {
            self.begin_parts(context);
            if let Some(rows) = &mut self.current {
                match ready!(rows.poll_next_unpin(context)) {
                    Some(batch) => return Poll::Ready(Some(batch)),
                    None => self.current = None,
                }
            } else if let Some((rows, bytes)) = self.ahead.pop_front() {
                self.memory.shrink(bytes);
                BYTES_AHEAD.fetch_sub(bytes, Ordering::Relaxed);
                self.current = Some(rows);
            } else if let Some(part) = self.waiting.take() {
                self.current = Some(part.rows);
            } else {
                return if self.parts.is_done() { Poll::Ready(None) } else { Poll::Pending };
            }
        }
    }

    fn begin_parts(&mut self, context: &mut Context<'_>) {
        while self.ahead.len() < MAX_PARTS_AHEAD {
            let part = match self.waiting.take() {
                Some(part) => part,
                None => match self.parts.poll_next_unpin(context) {
                    Poll::Ready(Some(part)) => part,
                    Poll::Ready(None) | Poll::Pending => return,
                },
            };
            match part.bytes {
                None => self.ahead.push_back((part.rows, 0)),
                Some(bytes) if self.reserve(bytes) => {
                    let rows = spawn_first_batch(part.rows, bytes, self.is_underestimated.clone());
                    self.ahead.push_back((rows, bytes));
                }
                Some(_) => {
                    self.waiting = Some(part);
                    return;
                }
            }
        }
    }

    fn reserve(&self, bytes: usize) -> bool {
        let budget = match self.pool.memory_limit() {
            MemoryLimit::Finite(limit) if self.pool.reserved() > limit / 2 => limit / POOL_PARTS_WHEN_FULL,
            MemoryLimit::Finite(limit) => limit / POOL_PARTS,
            MemoryLimit::Infinite | MemoryLimit::Unknown => MAX_BUDGET_BYTES,
        };
        let is_granted = self.memory.size().saturating_add(bytes) <= budget.min(MAX_BUDGET_BYTES)
            && BYTES_AHEAD.load(Ordering::Relaxed).saturating_add(bytes) <= budget.saturating_mul(MAX_BUDGETS)
            && self.memory.try_grow(bytes).is_ok();
        if is_granted {
            BYTES_AHEAD.fetch_add(bytes, Ordering::Relaxed);
        }
        is_granted
    }
}

impl<E> Drop for ReadAhead<E> {
    fn drop(&mut self) {
        BYTES_AHEAD.fetch_sub(self.memory.size(), Ordering::Relaxed);
    }
}

/// The same rows, of which a task makes the first batch now. The task ends with the stream. Once a part `is_underestimated`,
/// the others only send their first requests, and are decoded when they are reached.
fn spawn_first_batch<E: From<EngineError> + Send + 'static>(
    mut rows: Batches<E>,
    reserved_bytes: usize,
    is_underestimated: Arc<AtomicBool>,
) -> Batches<E> {
    let task = SpawnedTask::spawn(async move {
        let mut has_started = false;
        let first = future::poll_fn(|context| {
            if std::mem::replace(&mut has_started, true) && is_underestimated.load(Ordering::Relaxed) {
                return Poll::Ready(Poll::Pending);
            }
            rows.poll_next_unpin(context).map(Poll::Ready)
        });
        let first = first.await;
        if let Poll::Ready(Some(Ok(batch))) = &first
            && batch.get_array_memory_size() > reserved_bytes.saturating_add(MAX_EXCESS_BYTES)
        {
            is_underestimated.store(true, Ordering::Relaxed);
        }
        (first, rows)
    });
    let resumed = task.join_unwind().map(|joined| match joined {
        Ok((Poll::Ready(Some(first)), rest)) => stream::iter([first]).chain(rest).boxed(),
        Ok((Poll::Ready(None), _)) => stream::empty().boxed(),
        Ok((Poll::Pending, rest)) => rest,
        Err(error) => {
            let lost = EngineError::internal(format!("a read of a file was lost: {error}"));
            stream::iter([Err(E::from(lost))]).boxed()
        }
    });
    resumed.flatten_stream().boxed()
}

#[cfg(test)]
mod tests {
    use datafusion::arrow::array::{ArrayRef, AsArray, UInt64Array};
    use datafusion::arrow::datatypes::UInt64Type;
    use datafusion::execution::memory_pool::GreedyMemoryPool;

    use super::*;

    /// A hundred parts. Each has its number as often as the remainder by three says, and adds to `begun` when it is polled.
    fn scan(bytes: Option<usize>, pool: &Arc<dyn MemoryPool>, begun: &Arc<AtomicUsize>) -> Batches<EngineError> {
        let begun = begun.clone();
        let part = move |number: u64| {
            let begun = begun.clone();
            let column: ArrayRef = Arc::new(UInt64Array::from(vec![number]));
            let batch = RecordBatch::try_from_iter([("n", column)]).unwrap();
            let rows = async move {
                begun.fetch_add(1, Ordering::SeqCst);
                stream::iter((0..number % 3).map(move |_| Ok(batch.clone())))
            };
            Part { rows: rows.flatten_stream().boxed(), bytes }
        };
        read_ahead(stream::iter(1..=100).map(part).boxed(), pool)
    }

    #[tokio::test]
    async fn parts_begin_as_far_as_the_budget_goes_and_keep_their_order() {
        let pool: Arc<dyn MemoryPool> = Arc::new(GreedyMemoryPool::new(1_000 * POOL_PARTS));
        for (bytes, ahead) in [(Some(1), MAX_PARTS_AHEAD), (Some(300), 3), (Some(1_001), 0), (None, 0)] {
            let begun = Arc::new(AtomicUsize::new(0));
            let mut rows = scan(bytes, &pool, &begun);
            let first = rows.next().await;
            tokio::task::yield_now().await;
            assert_eq!((begun.load(Ordering::SeqCst), pool.reserved()), (1 + ahead, ahead * bytes.unwrap_or(0)));
            let number = |batch: Result<RecordBatch, _>| batch.unwrap().column(0).as_primitive::<UInt64Type>().value(0);
            let numbers: Vec<u64> = stream::iter(first).chain(rows).map(number).collect().await;
            let expected: Vec<u64> = (1..=100).flat_map(|number| (0..number % 3).map(move |_| number)).collect();
            assert_eq!(numbers, expected);
        }
    }

    #[tokio::test]
    async fn parts_are_not_decoded_ahead_once_one_was_larger_than_its_estimate() {
        let (pool, decoded): (Arc<dyn MemoryPool>, _) =
            (Arc::new(GreedyMemoryPool::new(1 << 30)), Arc::new(AtomicUsize::new(0)));
        let column: ArrayRef = Arc::new(UInt64Array::from(vec![0; MAX_EXCESS_BYTES]));
        let (batch, counter) = (RecordBatch::try_from_iter([("n", column)]).unwrap(), decoded.clone());
        let part = move |_| {
            let (batch, counter) = (batch.clone(), counter.clone());
            let rows = async move {
                tokio::task::yield_now().await;
                counter.fetch_add(1, Ordering::SeqCst);
                Ok::<_, EngineError>(batch)
            };
            Part { rows: rows.into_stream().boxed(), bytes: Some(10) }
        };
        let mut rows = read_ahead(stream::iter(0..100).map(part).boxed(), &pool);
        rows.next().await.unwrap().unwrap();
        for _ in 0..10 {
            tokio::task::yield_now().await;
        }
        assert!(decoded.load(Ordering::SeqCst) <= 2, "{decoded:?}");
        assert_eq!(rows.count().await, 99);
    }

    #[tokio::test]
    async fn a_dropped_scan_frees_its_memory_and_its_parts() {
        let pool: Arc<dyn MemoryPool> = Arc::new(GreedyMemoryPool::new(1 << 20));
        let begun = Arc::new(AtomicUsize::new(0));
        let mut rows = scan(Some(10), &pool, &begun);
        assert!(rows.next().now_or_never().is_none() && pool.reserved() > 0);
        drop(rows);
        tokio::task::yield_now().await;
        assert_eq!((pool.reserved(), begun.load(Ordering::SeqCst), Arc::strong_count(&begun)), (0, 0, 1));
    }
}
