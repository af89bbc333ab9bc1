//! Rows on disk, and the rules of memory that joins and sorts have in common. Edge.

use std::fmt;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::error::Result;
use datafusion::execution::memory_pool::MemoryLimit;
use datafusion::execution::{SendableRecordBatchStream, SpillFile, TaskContext};
use datafusion::physical_plan::SpillManager;
use datafusion::physical_plan::metrics::SpillMetrics;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::prelude::SessionConfig;
use futures::stream::BoxStream;
use futures::{Stream, StreamExt, TryStreamExt, future, stream};
use lake_engine_base::large_values::{MAX_BATCH_BYTES, batch_bytes};

use crate::yielding::time_sliced;

const MAX_GUARANTEED_BYTES: usize = 4 << 20;

/// Rows that can be read many times, always in the same order. The files are removed with the last clone and reader.
#[derive(Clone)]
pub(crate) struct SpilledRows {
    manager: SpillManager,
    pub(crate) files: Vec<Arc<dyn SpillFile>>,
    pub(crate) rows: usize,
    /// In memory.
    pub(crate) bytes: usize,
}

impl SpilledRows {
    /// No rows yet.
    pub(crate) fn new(context: &TaskContext, metrics: &SpillMetrics, schema: SchemaRef) -> Self {
        let manager = SpillManager::new(context.runtime_env(), metrics.clone(), schema);
        let manager = manager.with_compression_type(context.session_config().spill_compression());
        Self { manager, files: Vec::new(), rows: 0, bytes: 0 }
    }

    pub(crate) fn manager(&self) -> &SpillManager {
        &self.manager
    }

    pub(crate) fn schema(&self) -> SchemaRef {
        Arc::clone(self.manager.schema())
    }

    pub(crate) fn append(&mut self, other: Self) {
        self.files.extend(other.files);
        self.rows += other.rows;
        self.bytes += other.bytes;
    }

    pub(crate) fn read(&self) -> SendableRecordBatchStream {
        let (manager, files) = (self.manager.clone(), self.files.clone());
        let files = files.into_iter().map(move |file| manager.read_spill_as_stream_unbuffered(file, None));
        time_sliced(with_schema(self.schema(), stream::iter(files).try_flatten()))
    }
}

impl fmt::Debug for SpilledRows {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} rows in {} files", self.rows, self.files.len())
    }
}

pub(crate) fn with_schema(
    schema: SchemaRef,
    batches: impl Stream<Item = Result<RecordBatch>> + Send + 'static,
) -> SendableRecordBatchStream {
    Box::pin(RecordBatchStreamAdapter::new(schema, batches))
}

/// The rows; the memory is given back behind the last one.
pub(crate) fn holding(
    rows: BoxStream<'static, Result<RecordBatch>>,
    memory: impl Send + 'static,
) -> BoxStream<'static, Result<RecordBatch>> {
    let end = stream::once(async move { drop(memory) }).filter_map(|()| future::ready(None));
    rows.chain(end).boxed()
}

/// What an operator keeps even when the pool refuses, so that it makes progress.
pub(crate) fn guaranteed_bytes(context: &TaskContext) -> usize {
    match context.memory_pool().memory_limit() {
        MemoryLimit::Finite(limit) => MAX_GUARANTEED_BYTES.min(limit / 4),
        MemoryLimit::Infinite | MemoryLimit::Unknown => MAX_GUARANTEED_BYTES,
    }
}

/// For an operator of DataFusion whose memory we reserve. It has a pool of its own, which refuses nothing.
pub(crate) fn unlimited(config: &SessionConfig) -> Arc<TaskContext> {
    Arc::new(TaskContext::default().with_session_config(config.clone()))
}

/// About the size of a copy of the rows, however large the buffers are that they lie in.
pub(crate) fn value_bytes(batch: &RecordBatch) -> usize {
    let variable = batch.schema_ref().fields().iter().filter(|field| !field.data_type().is_primitive());
    // Short strings take less than their views.
    batch_bytes(batch, 0..batch.num_rows()) + variable.count() * batch.num_rows() * size_of::<u128>()
}

/// Where batches end decides the order of unsorted rows. A session that needs the same order for wide rows as for narrow ones
/// raises the size that is sorted in place.
pub(crate) fn max_batch_bytes(config: &SessionConfig) -> usize {
    MAX_BATCH_BYTES.max(config.options().execution.sort_in_place_threshold_bytes)
}

/// Below 256. DataFusion's hash ignores the seed when the first key is NULL. Such rows would share a bucket at every depth.
pub(crate) fn bucket_hash(hash: u64, seed: u64) -> usize {
    const ODD: u64 = 0x9e37_79b9_7f4a_7c15;
    let mixed = (hash ^ seed).wrapping_mul(ODD);
    usize::from((mixed ^ (mixed >> 32)).wrapping_mul(ODD).to_be_bytes()[0])
}
