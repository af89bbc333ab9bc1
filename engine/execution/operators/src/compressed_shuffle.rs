//! Compresses the rows of a shuffle, and restores them for readers. Pure.
//!
//! A file of such rows has one row for each frame of [`lake_kernels::frames`], and a reader knows it by its schema.

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, LazyLock};

use arrow::array::{AsArray, LargeBinaryArray, RecordBatch};
use arrow::buffer::{Buffer, OffsetBuffer};
use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::EquivalenceProperties;
use datafusion::physical_plan::execution_plan::{Boundedness, EmissionType};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, Partitioning, PlanProperties};
use lake_engine_base::plan_methods;
pub use lake_kernels::frames::{Decoder, Encoder};
use parking_lot::Mutex;

use crate::partitioner::{Partitioner, used_bytes};

static FRAMES: LazyLock<SchemaRef> = LazyLock::new(|| {
    let fields = vec![Field::new("frame", DataType::LargeBinary, false)];
    Arc::new(Schema::new_with_metadata(fields, HashMap::from([("lake.shuffle".to_owned(), "frames".to_owned())])))
});

/// Whether a shuffle file with this schema has frames.
pub fn is_compressed(schema: &SchemaRef) -> bool {
    *schema == *FRAMES
}

/// The frames in a batch of a shuffle file; `None` when it has plain rows.
pub fn frames(batch: &RecordBatch) -> Option<&LargeBinaryArray> {
    batch.columns().last().filter(|_| is_compressed(batch.schema_ref()))?.as_binary_opt::<i64>()
}

/// The rows as a batch with one frame, and the bytes of that.
///
/// # Errors
/// As [`Encoder::encode`].
pub fn compress(rows: &RecordBatch, encoder: &mut Encoder) -> Result<(RecordBatch, usize)> {
    let mut bytes = Vec::new();
    encoder.encode(rows, &mut bytes)?;
    let length = bytes.len();
    let frame = LargeBinaryArray::try_new(OffsetBuffer::from_lengths([length]), Buffer::from_vec(bytes), None)?;
    Ok((RecordBatch::try_new(Arc::clone(&FRAMES), vec![Arc::new(frame)])?, length))
}

/// What went into one partition.
#[derive(Debug, Clone, Copy, Default)]
pub struct PartitionSize {
    /// Batches in its file.
    pub batches: u64,
    /// Rows in them, or in their frames.
    pub rows: u64,
    /// What these rows take in memory.
    pub bytes: u64,
    /// The same, or the bytes of its frames.
    pub stored_bytes: u64,
}

impl PartitionSize {
    /// Counts a batch, whose frame has so many bytes if it is compressed.
    pub fn add(&mut self, rows: &RecordBatch, frame_bytes: Option<usize>) {
        let bytes = used_bytes(rows);
        self.batches += 1;
        self.rows += rows.num_rows() as u64;
        self.bytes += bytes as u64;
        self.stored_bytes += frame_bytes.unwrap_or(bytes) as u64;
    }
}

/// Turns the rows of one partition into frames, in their order.
#[derive(Debug, Clone)]
pub struct CompressExec {
    input: Arc<dyn ExecutionPlan>,
    size: Arc<Mutex<PartitionSize>>,
    properties: Arc<PlanProperties>,
}

impl CompressExec {
    /// `input` has one partition.
    pub fn new(input: Arc<dyn ExecutionPlan>) -> Self {
        let properties = Arc::new(PlanProperties::new(
            EquivalenceProperties::new(Arc::clone(&FRAMES)),
            Partitioning::UnknownPartitioning(1),
            EmissionType::Incremental,
            Boundedness::Bounded,
        ));
        Self { input, size: Arc::default(), properties }
    }

    /// So far.
    pub fn size(&self) -> PartitionSize {
        *self.size.lock()
    }
}

impl DisplayAs for CompressExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl ExecutionPlan for CompressExec {
    plan_methods!(no_expressions);

    fn name(&self) -> &'static str {
        "CompressExec"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        vec![&self.input]
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
        match children.as_slice() {
            [input] => Ok(Arc::new(Self { input: Arc::clone(input), ..Self::clone(&self) })),
            _ => Err(DataFusionError::Internal("CompressExec has exactly one child".to_owned())),
        }
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let batches = Partitioner::new(self.input.execute(partition, Arc::clone(&context))?, Vec::new(), 1, &context);
        let state = (Box::new(batches), Encoder::new()?, Arc::clone(&self.size));
        let frames = futures::stream::try_unfold(state, |(mut batches, mut encoder, size)| async move {
            let Some((_, rows)) = batches.next_batch().await? else { return Ok(None) };
            let (frame, bytes) = compress(&rows, &mut encoder)?;
            size.lock().add(&rows, Some(bytes));
            Ok(Some((frame, (batches, encoder, size))))
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), frames)))
    }
}
