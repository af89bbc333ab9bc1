//! Puts small batches together until they have enough rows or enough bytes. Pure.

use arrow::array::RecordBatch;
use arrow::compute::BatchCoalescer;
use datafusion::error::Result;
use datafusion::execution::SendableRecordBatchStream;
use futures::stream::{self, BoxStream, Fuse};
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::large_values::{MAX_BATCH_BYTES, batch_bytes};

/// The rows in their order. A batch that is half full is not copied.
pub(crate) fn coalesced(rows: SendableRecordBatchStream, batch_rows: usize) -> BoxStream<'static, Result<RecordBatch>> {
    let buffer = BatchCoalescer::new(rows.schema(), batch_rows);
    let coalescer = Coalescer { rows: rows.fuse(), buffer, batch_rows, buffered_bytes: 0, large: None };
    stream::try_unfold(coalescer, Coalescer::next_batch).boxed()
}

struct Coalescer {
    rows: Fuse<SendableRecordBatchStream>,
    buffer: BatchCoalescer,
    batch_rows: usize,
    /// At least those of the rows in the buffer's unfinished batch.
    buffered_bytes: usize,
    /// It follows the rows of the buffer.
    large: Option<RecordBatch>,
}

impl Coalescer {
    async fn next_batch(mut self) -> Result<Option<(RecordBatch, Self)>> {
        loop {
            if let Some(batch) = self.buffer.next_completed_batch().or_else(|| self.large.take()) {
                return Ok(Some((batch, self)));
            }
            match self.rows.try_next().await? {
                Some(batch) => self.push(batch)?,
                None if self.buffer.is_empty() => return Ok(None),
                None => self.buffer.finish_buffered_batch()?,
            }
        }
    }

    fn push(&mut self, batch: RecordBatch) -> Result<()> {
        let bytes = batch_bytes(&batch, 0..batch.num_rows());
        let is_large = batch.num_rows() > self.batch_rows / 2 || bytes > MAX_BATCH_BYTES / 2;
        if is_large || self.buffered_bytes + bytes > MAX_BATCH_BYTES {
            self.buffer.finish_buffered_batch()?;
            self.buffered_bytes = 0;
        }
        if is_large {
            self.large = Some(batch);
            return Ok(());
        }
        self.buffer.push_batch(batch)?;
        self.buffered_bytes = if self.buffer.has_completed_batch() { bytes } else { self.buffered_bytes + bytes };
        Ok(())
    }
}
