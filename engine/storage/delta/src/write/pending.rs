//! Batches that wait to be divided into partitions together, because each write into a data file has a cost of its own. Pure.

use std::mem;

use arrow::array::RecordBatch;
use arrow::compute::concat_batches;
use datafusion::execution::memory_pool::MemoryReservation;
use lake_engine_base::Result;
use lake_engine_base::large_values::batch_bytes;
use lake_kernels::views::compact;

/// With so many rows in a write, its own cost no longer matters.
const ROWS_PER_PARTITION: usize = 1024;
const MAX_PENDING_BYTES: usize = 8 << 20;
/// Even an empty batch takes memory for its arrays, which is not counted.
const MAX_PENDING_BATCHES: usize = 256;

pub(super) struct PendingBatches {
    batches: Vec<RecordBatch>,
    rows: usize,
    wanted_rows: usize,
    memory: MemoryReservation,
}

impl PendingBatches {
    /// It lets each batch pass until [`Self::expect_partitions`] is called.
    pub(super) fn new(memory: MemoryReservation) -> Self {
        Self { batches: Vec::new(), rows: 0, wanted_rows: 0, memory }
    }

    /// The next rows are likely to belong to so many partitions in turn.
    pub(super) fn expect_partitions(&mut self, count: usize) {
        self.wanted_rows = count.saturating_sub(1) * ROWS_PER_PARTITION;
    }

    /// All rows so far, once they are enough or there is no memory for more.
    pub(super) fn push(&mut self, batch: &RecordBatch) -> Result<Option<RecordBatch>> {
        self.rows += batch.num_rows();
        let waits = self.rows < self.wanted_rows && self.batches.len() < MAX_PENDING_BATCHES;
        // Views would hold buffers that are not counted.
        self.batches.push(if waits { compact(batch)? } else { batch.clone() });
        // Twice, for the copy in one piece.
        let has_room = |bytes: usize| {
            self.memory.size() / 2 + bytes <= MAX_PENDING_BYTES && self.memory.try_grow(2 * bytes).is_ok()
        };
        if waits && has_room(batch_bytes(batch, 0..batch.num_rows())) {
            return Ok(None);
        }
        self.take()
    }

    /// All rows so far, if there are any.
    pub(super) fn take(&mut self) -> Result<Option<RecordBatch>> {
        self.rows = 0;
        self.memory.free();
        match mem::take(&mut self.batches).as_slice() {
            [] => Ok(None),
            [only] => Ok(Some(only.clone())),
            all @ [first, ..] => Ok(Some(concat_batches(first.schema_ref(), all)?)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;
    use std::sync::Arc;

    use arrow::array::{ArrayRef, Int64Array};
    use datafusion::execution::memory_pool::{GreedyMemoryPool, MemoryConsumer, MemoryPool};

    use super::*;

    fn pending(partitions: usize, pool_bytes: usize) -> PendingBatches {
        let pool: Arc<dyn MemoryPool> = Arc::new(GreedyMemoryPool::new(pool_bytes));
        let mut pending = PendingBatches::new(MemoryConsumer::new("pending").register(&pool));
        pending.expect_partitions(partitions);
        pending
    }

    fn numbers(range: Range<i64>) -> RecordBatch {
        RecordBatch::try_from_iter([("n", Arc::new(Int64Array::from_iter_values(range)) as ArrayRef)]).unwrap()
    }

    #[test]
    fn small_batches_are_joined_in_their_order_and_counted_while_they_wait() {
        let mut pending = pending(3, 1 << 30);
        assert_eq!(pending.push(&numbers(0..1000)).unwrap(), None);
        assert_eq!(pending.push(&numbers(1000..2000)).unwrap(), None);
        assert!(pending.memory.size() >= 2000 * size_of::<i64>());
        assert_eq!(pending.push(&numbers(2000..3000)).unwrap(), Some(numbers(0..3000)));
        assert_eq!(pending.memory.size(), 0);
        assert_eq!(pending.push(&numbers(3000..3001)).unwrap(), None);
        assert_eq!(pending.take().unwrap(), Some(numbers(3000..3001)));
        assert_eq!(pending.take().unwrap(), None);
    }

    #[test]
    fn nothing_waits_for_one_partition_or_without_memory() {
        for (partitions, pool_bytes) in [(0, 1 << 30), (1, 1 << 30), (365, 0)] {
            assert_eq!(pending(partitions, pool_bytes).push(&numbers(0..10)).unwrap(), Some(numbers(0..10)));
        }
    }

    #[test]
    fn the_bytes_and_the_batches_that_wait_are_bounded() {
        for (batch, most) in [(numbers(0..1 << 17), MAX_PENDING_BYTES >> 20), (numbers(0..0), MAX_PENDING_BATCHES)] {
            let mut pending = pending(10_000, 1 << 30);
            assert_eq!((0..=most).position(|_| pending.push(&batch).unwrap().is_some()), Some(most));
        }
    }
}
