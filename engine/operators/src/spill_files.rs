//! Rows on disk, and the rules of memory that joins and sorts have in common. Edge.

use std::fmt;
use std::sync::Arc;

use arrow::array::{Array, AsArray, OffsetSizeTrait, RecordBatch};
use arrow::datatypes::{DataType, SchemaRef};
use datafusion::error::Result;
use datafusion::execution::memory_pool::MemoryLimit;
use datafusion::execution::{SendableRecordBatchStream, SpillFile, TaskContext};
use datafusion::physical_plan::SpillManager;
use datafusion::physical_plan::metrics::SpillMetrics;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::prelude::SessionConfig;
use futures::{Stream, TryStreamExt, stream};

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
    batch.columns().iter().map(|column| column_bytes(column.as_ref())).sum()
}

fn column_bytes(column: &dyn Array) -> usize {
    let views = column.len() * size_of::<u128>();
    match column.data_type() {
        DataType::Utf8View => views + column.as_string_view().total_buffer_bytes_used(),
        DataType::BinaryView => views + column.as_binary_view().total_buffer_bytes_used(),
        DataType::Struct(_) => column.as_struct().columns().iter().map(|field| column_bytes(field.as_ref())).sum(),
        DataType::List(_) => {
            let lists = column.as_list::<i32>();
            item_bytes(lists.values().as_ref(), lists.value_offsets())
        }
        DataType::LargeList(_) => {
            let lists = column.as_list::<i64>();
            item_bytes(lists.values().as_ref(), lists.value_offsets())
        }
        DataType::Map(..) => item_bytes(column.as_map().entries(), column.as_map().value_offsets()),
        _ => column.to_data().get_slice_memory_size().unwrap_or(0),
    }
}

fn item_bytes<O: OffsetSizeTrait>(items: &dyn Array, offsets: &[O]) -> usize {
    let (Some(start), Some(end)) = (offsets.first(), offsets.last()) else { return 0 };
    size_of_val(offsets) + column_bytes(items.slice(start.as_usize(), end.as_usize() - start.as_usize()).as_ref())
}
