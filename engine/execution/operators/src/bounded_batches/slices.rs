//! Cuts batches by the bytes that their consumer will make of them. Pure.

use std::sync::Arc;

use arrow::array::RecordBatch;
use datafusion::error::Result;
use datafusion::execution::SendableRecordBatchStream;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::large_values::MAX_BATCH_BYTES;

pub(super) type Batches = BoxStream<'static, Result<RecordBatch>>;

/// The rows in their order. A slice has one row, or `bytes` gives at most [`MAX_BATCH_BYTES`] for it.
pub(super) fn sliced(
    rows: SendableRecordBatchStream,
    bytes: impl Fn(&RecordBatch) -> usize + Send + Sync + 'static,
) -> Batches {
    let bytes: Arc<Measure> = Arc::new(bytes);
    let slices = rows.map_ok(move |batch| stream::iter(Slices { pending: vec![batch], bytes: Arc::clone(&bytes) }));
    slices.try_flatten().boxed()
}

type Measure = dyn Fn(&RecordBatch) -> usize + Send + Sync;

/// Halves what is too large, so a few large rows leave the others in long slices.
struct Slices {
    /// The next rows are at the end.
    pending: Vec<RecordBatch>,
    bytes: Arc<Measure>,
}

impl Iterator for Slices {
    type Item = Result<RecordBatch>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut slice = self.pending.pop()?;
        while slice.num_rows() > 1 && (self.bytes)(&slice) > MAX_BATCH_BYTES {
            let half = slice.num_rows() / 2;
            self.pending.push(slice.slice(half, slice.num_rows() - half));
            slice = slice.slice(0, half);
        }
        Some(Ok(slice))
    }
}
