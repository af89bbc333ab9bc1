//! Compresses the rows of a task before its shuffle writer gets them, and restores them for readers. Pure.
//!
//! [`CompressExec`] divides the rows as the writer would, and gives one row for each frame of [`lake_kernels::frames`]. The
//! row has a *route*: a key that the writer hashes to the frame's partition. So the writer spills, sorts and indexes frames
//! like any rows, and a reader knows compressed files by their schema.

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, LazyLock};

use arrow::array::{Array, ArrayRef, AsArray, LargeBinaryArray, RecordBatch, UInt64Array};
use arrow::buffer::{Buffer, OffsetBuffer};
use arrow::compute::{cast, interleave};
use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use datafusion::common::hash_utils::create_hashes;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryLimit, MemoryReservation};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::{EquivalenceProperties, PhysicalExpr};
use datafusion::physical_plan::execution_plan::{Boundedness, EmissionType};
use datafusion::physical_plan::repartition::REPARTITION_RANDOM_STATE;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, Partitioning, PlanProperties};
use futures::stream::Fuse;
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::plan_methods;
pub use lake_kernels::frames::Decoder;
use lake_kernels::frames::{Encoder, used_bytes};
use lake_kernels::partitions::{PartitionedBatch, positions};
use parking_lot::Mutex;

/// Rows are collected until the average partition has so many.
const FRAME_ROWS: usize = 8_192;
const MAX_FRAME_ROWS: usize = 2 * FRAME_ROWS;
const MAX_BUFFER_BYTES: usize = 32 << 20;
/// The buffer takes at most one of so many parts of the memory pool.
const POOL_PARTS: usize = 32;
const ROUTE: &str = "route";

static FRAMES: LazyLock<SchemaRef> = LazyLock::new(|| {
    let fields = vec![Field::new(ROUTE, DataType::UInt64, false), Field::new("frame", DataType::LargeBinary, false)];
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

/// What went into one partition.
#[derive(Debug, Clone, Copy, Default)]
pub struct PartitionSize {
    /// Rows in its frames.
    pub rows: u64,
    /// What these rows take in memory.
    pub bytes: u64,
    /// Bytes of its frames.
    pub compressed_bytes: u64,
}

/// Turns rows into frames. The rows of a partition keep their order.
#[derive(Debug, Clone)]
pub struct CompressExec {
    input: Arc<dyn ExecutionPlan>,
    keys: Vec<Arc<dyn PhysicalExpr>>,
    /// By partition, as `sizes`.
    routes: Arc<[u64]>,
    sizes: Arc<Mutex<Vec<PartitionSize>>>,
    properties: Arc<PlanProperties>,
}

impl CompressExec {
    /// Divides the rows of `input`, which has at least one column, by the hash of `keys`.
    ///
    /// # Errors
    /// Those of DataFusion's hashing.
    pub fn try_new(input: Arc<dyn ExecutionPlan>, keys: Vec<Arc<dyn PhysicalExpr>>, partitions: usize) -> Result<Self> {
        let properties = Arc::new(PlanProperties::new(
            EquivalenceProperties::new(Arc::clone(&FRAMES)),
            Partitioning::UnknownPartitioning(input.properties().partitioning.partition_count()),
            EmissionType::Incremental,
            Boundedness::Bounded,
        ));
        let sizes = Arc::new(Mutex::new(vec![PartitionSize::default(); partitions]));
        Ok(Self { input, keys, routes: routes(partitions)?, sizes, properties })
    }

    /// How the writer is to divide the frames.
    pub fn routing(&self) -> Partitioning {
        Partitioning::Hash(vec![Arc::new(Column::new(ROUTE, 0))], self.routes.len())
    }

    /// By partition, so far.
    pub fn sizes(&self) -> Vec<PartitionSize> {
        self.sizes.lock().clone()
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
        let max_bytes = match context.memory_pool().memory_limit() {
            MemoryLimit::Finite(bytes) => MAX_BUFFER_BYTES.min(bytes / POOL_PARTS),
            MemoryLimit::Infinite | MemoryLimit::Unknown => MAX_BUFFER_BYTES,
        };
        let reservation = MemoryConsumer::new("ShuffleCompression").register(context.memory_pool());
        let input = self.input.execute(partition, context)?.fuse();
        let compressor = Compressor { node: self.clone(), input, encoder: Encoder::new()?, reservation, max_bytes };
        let frames = futures::stream::try_unfold(compressor, Compressor::next_frames);
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), frames)))
    }
}

struct Compressor {
    node: CompressExec,
    input: Fuse<SendableRecordBatchStream>,
    encoder: Encoder,
    reservation: MemoryReservation,
    max_bytes: usize,
}

impl Compressor {
    async fn next_frames(mut self) -> Result<Option<(RecordBatch, Self)>> {
        let (mut batches, mut rows) = (Vec::new(), 0);
        while let Some(batch) = self.input.try_next().await? {
            if batch.num_rows() == 0 {
                continue;
            }
            rows += batch.num_rows();
            let bytes = used_bytes(&batch) + self.node.routes.len() * size_of::<usize>();
            batches.push(self.divide(&batch)?);
            let is_full = self.reservation.try_grow(bytes).is_err() || self.reservation.size() >= self.max_bytes;
            if is_full || rows >= FRAME_ROWS * self.node.routes.len() {
                break;
            }
        }
        if batches.is_empty() {
            return Ok(None);
        }
        let frames = self.compress(&batches)?;
        self.reservation.free();
        Ok(Some((frames, self)))
    }

    fn compress(&mut self, batches: &[PartitionedBatch]) -> Result<RecordBatch> {
        let (mut routes, mut lengths, mut bytes) = (Vec::<u64>::new(), Vec::<usize>::new(), Vec::<u8>::new());
        for (partition, route) in self.node.routes.iter().enumerate() {
            for rows in positions(batches, partition).chunks(MAX_FRAME_ROWS) {
                let (batch, start) = (gather(batches, rows)?, bytes.len());
                self.encoder.encode(&batch, &mut bytes)?;
                routes.push(*route);
                lengths.push(bytes.len() - start);
                let mut sizes = self.node.sizes.lock();
                sizes[partition].rows += rows.len() as u64;
                sizes[partition].bytes += used_bytes(&batch) as u64;
                sizes[partition].compressed_bytes += (bytes.len() - start) as u64;
            }
        }
        bytes.shrink_to_fit();
        let frames = LargeBinaryArray::try_new(OffsetBuffer::from_lengths(lengths), Buffer::from_vec(bytes), None)?;
        Ok(RecordBatch::try_new(Arc::clone(&FRAMES), vec![Arc::new(UInt64Array::from(routes)), Arc::new(frames)])?)
    }

    fn divide(&self, batch: &RecordBatch) -> Result<PartitionedBatch> {
        let (schema, rows) = (self.node.input.schema(), batch.num_rows());
        let keys = self.node.keys.iter().map(|key| key.evaluate(batch)?.into_array(rows));
        let keys = keys.collect::<Result<Vec<ArrayRef>>>()?;
        // A frame does not name its types, so they must be those that its reader expects.
        let mut columns = Vec::with_capacity(batch.num_columns());
        for (column, field) in batch.columns().iter().zip(schema.fields()) {
            columns.push(cast(column.as_ref(), field.data_type())?);
        }
        Ok(PartitionedBatch::try_new(columns, &hashes(&keys, rows)?, self.node.routes.len())?)
    }
}

fn gather(batches: &[PartitionedBatch], rows: &[(usize, usize)]) -> Result<RecordBatch> {
    let mut gathered = Vec::new();
    for column in 0..batches.first().map_or(0, |batch| batch.columns.len()) {
        let parts: Vec<&dyn Array> = batches.iter().map(|batch| batch.columns[column].as_ref()).collect();
        gathered.push(("", interleave(&parts, rows)?, true));
    }
    Ok(RecordBatch::try_from_iter_with_nullable(gathered)?)
}

/// For each partition, a key that is hashed to it.
pub(crate) fn routes(partitions: usize) -> Result<Arc<[u64]>> {
    let mut routes: Vec<Option<u64>> = vec![None; partitions];
    let mut first = 0_u64;
    while routes.contains(&None) {
        let keys = first..first + partitions as u64;
        first = keys.end;
        let column: ArrayRef = Arc::new(UInt64Array::from_iter_values(keys.clone()));
        for (key, hash) in keys.zip(hashes(&[column], partitions)?) {
            routes[partition_of(hash, partitions)] = Some(key);
        }
    }
    Ok(routes.into_iter().flatten().collect())
}

/// As the writer hashes. Some tasks of a stage may compress while others do not, and all must agree about partitions.
fn hashes(keys: &[ArrayRef], rows: usize) -> Result<Vec<u64>> {
    let mut hashes = vec![0_u64; rows];
    create_hashes(keys, REPARTITION_RANDOM_STATE.random_state(), &mut hashes)?;
    Ok(hashes)
}

fn partition_of(hash: u64, partitions: usize) -> usize {
    usize::try_from(hash % partitions as u64).unwrap_or(0)
}
