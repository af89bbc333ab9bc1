//! Divides the rows of a task among the partitions of a shuffle, by the hash of their keys. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, RecordBatch, RecordBatchOptions, UInt64Array};
use arrow::compute::{cast, interleave};
use arrow::datatypes::SchemaRef;
use datafusion::common::hash_utils::create_hashes;
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryLimit, MemoryReservation};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::repartition::REPARTITION_RANDOM_STATE;
use futures::stream::Fuse;
use futures::{StreamExt, TryStreamExt};
use lake_kernels::frames::admitting_nulls;
pub use lake_kernels::frames::used_bytes;
use lake_kernels::partitions::{PartitionedBatch, positions};
pub use lake_kernels::views::without_unused_strings;

use crate::spilling::evaluate;

/// Rows are collected until the average partition has so many.
const BATCH_ROWS: usize = 8_192;
const MAX_BATCH_ROWS: usize = 2 * BATCH_ROWS;
const MAX_BUFFER_BYTES: usize = 32 << 20;
/// It keeps so much when the pool refuses, because each batch of a file has a header.
const MIN_BUFFER_BYTES: usize = 2 << 20;
/// The buffer takes at most one of so many parts of the memory pool.
const POOL_PARTS: usize = 32;

/// Gives batches of one partition each. The rows of a partition keep their order.
pub struct Partitioner {
    input: Fuse<SendableRecordBatchStream>,
    schema: SchemaRef,
    keys: Vec<PhysicalExprRef>,
    partitions: usize,
    reservation: MemoryReservation,
    max_bytes: usize,
    buffer: Vec<PartitionedBatch>,
    /// The partition of the buffer that comes after `rows`.
    next_partition: usize,
    /// Those of the current partition, and how many of them have been given.
    rows: Vec<(usize, usize)>,
    given: usize,
}

impl Partitioner {
    /// There is at least one partition.
    pub fn new(
        input: SendableRecordBatchStream,
        keys: Vec<PhysicalExprRef>,
        partitions: usize,
        context: &TaskContext,
    ) -> Self {
        let max_bytes = match context.memory_pool().memory_limit() {
            MemoryLimit::Finite(bytes) => MAX_BUFFER_BYTES.min(bytes / POOL_PARTS),
            MemoryLimit::Infinite | MemoryLimit::Unknown => MAX_BUFFER_BYTES,
        };
        let reservation = MemoryConsumer::new("ShuffleWriter").register(context.memory_pool());
        let (schema, input, buffer, rows) = (input.schema(), input.fuse(), Vec::new(), Vec::new());
        let next_partition = partitions;
        Self { input, schema, keys, partitions, reservation, max_bytes, buffer, next_partition, rows, given: 0 }
    }

    /// A partition and its next rows, whose views may hold the strings of other rows. `None` at the end.
    ///
    /// # Errors
    /// Those of the input and of the keys.
    pub async fn next_batch(&mut self) -> Result<Option<(usize, RecordBatch)>> {
        while self.given == self.rows.len() {
            if self.next_partition == self.partitions && !self.fill().await? {
                return Ok(None);
            }
            (self.rows, self.given) = (positions(&self.buffer, self.next_partition), 0);
            self.next_partition += 1;
        }
        let start = self.given;
        self.given = self.rows.len().min(start + MAX_BATCH_ROWS);
        Ok(Some((self.next_partition - 1, self.gather(&self.rows[start..self.given])?)))
    }

    /// Replaces the buffer. False when the input has no more rows.
    async fn fill(&mut self) -> Result<bool> {
        self.buffer.clear();
        self.reservation.free();
        let mut rows = 0;
        while let Some(batch) = self.input.try_next().await? {
            if batch.num_rows() == 0 {
                continue;
            }
            rows += batch.num_rows();
            let bytes = used_bytes(&batch) + self.partitions * size_of::<usize>();
            self.buffer.push(self.divide(&batch)?);
            let is_refused = self.reservation.try_grow(bytes).inspect_err(|_| self.reservation.grow(bytes)).is_err();
            let is_full =
                self.reservation.size() >= self.max_bytes.min(if is_refused { MIN_BUFFER_BYTES } else { usize::MAX });
            if is_full || rows >= BATCH_ROWS * self.partitions {
                break;
            }
        }
        self.next_partition = if rows > 0 { 0 } else { self.partitions };
        Ok(rows > 0)
    }

    fn divide(&self, batch: &RecordBatch) -> Result<PartitionedBatch> {
        let hashes = hashes(&evaluate(&self.keys, batch)?, batch.num_rows())?;
        // A frame does not name its types, so they must be those that its reader expects.
        let mut columns = Vec::with_capacity(batch.num_columns());
        for (column, field) in batch.columns().iter().zip(self.schema.fields()) {
            columns.push(cast(column.as_ref(), field.data_type())?);
        }
        Ok(PartitionedBatch::try_new(columns, &hashes, self.partitions)?)
    }

    fn gather(&self, rows: &[(usize, usize)]) -> Result<RecordBatch> {
        let mut columns = Vec::with_capacity(self.schema.fields().len());
        for column in 0..self.schema.fields().len() {
            let parts: Vec<&dyn Array> = self.buffer.iter().map(|batch| batch.columns[column].as_ref()).collect();
            columns.push(interleave(&parts, rows)?);
        }
        let options = RecordBatchOptions::new().with_row_count(Some(rows.len()));
        Ok(RecordBatch::try_new_with_options(admitting_nulls(&self.schema, &columns), columns, &options)?)
    }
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

/// As DataFusion's repartition hashes: a join may have one side from a shuffle, and the other from a fused stage.
fn hashes(keys: &[ArrayRef], rows: usize) -> Result<Vec<u64>> {
    let mut hashes = vec![0_u64; rows];
    create_hashes(keys, REPARTITION_RANDOM_STATE.random_state(), &mut hashes)?;
    Ok(hashes)
}

fn partition_of(hash: u64, partitions: usize) -> usize {
    usize::try_from(hash % partitions as u64).unwrap_or(0)
}
