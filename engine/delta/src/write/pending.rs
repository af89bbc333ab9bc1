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
        let waits = self.rows < self.wanted_rows;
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
