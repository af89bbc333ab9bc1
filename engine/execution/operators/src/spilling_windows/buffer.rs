//! The rows of one partition of a window, in memory or in a file. Edge.

use std::mem;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::error::Result;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::execution::memory_pool::MemoryReservation;
use futures::stream;
use lake_engine_base::large_values::MAX_BATCH_BYTES;
use lake_kernels::views::compact;

use crate::spill_files::{SpilledRows, value_bytes, with_schema};
use crate::spilling::{Resources, SpillWriter, slices};
use crate::yielding::{TimeSlice, time_sliced};

/// A partition whose end has not come yet.
pub(super) struct PartitionBuffer {
    schema: SchemaRef,
    resources: Resources,
    /// Registered with the first row. Before that, it would halve the share of the sort below.
    memory: Option<MemoryReservation>,
    batches: Vec<RecordBatch>,
    /// Once it is there, it gets all rows.
    file: Option<SpillWriter>,
    pub(super) rows: usize,
}

impl PartitionBuffer {
    pub(super) fn new(schema: SchemaRef, resources: Resources) -> Self {
        Self { schema, memory: None, resources, batches: Vec::new(), file: None, rows: 0 }
    }

    pub(super) async fn push(&mut self, batch: RecordBatch) -> Result<()> {
        if self.file.is_none() && !self.reserve(&batch, usize::MAX) {
            self.file = Some(self.resources.create_file(Arc::clone(&self.schema))?);
        }
        self.keep(batch)?;
        let Some(file) = &mut self.file else { return Ok(()) };
        let mut time_slice = TimeSlice::start();
        for batch in mem::take(&mut self.batches) {
            file.write(&batch)?;
            time_slice.checkpoint().await?;
        }
        self.memory = None;
        Ok(())
    }

    /// Never spills: says whether the rows were taken, which needs memory for them and at most `max_bytes` in all.
    pub(super) fn try_push(&mut self, batch: &RecordBatch, max_bytes: usize) -> Result<bool> {
        let fits = self.reserve(batch, max_bytes);
        if fits {
            self.keep(batch.clone())?;
        }
        Ok(fits)
    }

    fn reserve(&mut self, batch: &RecordBatch, max_bytes: usize) -> bool {
        if batch.num_rows() == 0 {
            return true;
        }
        let memory = self.memory.get_or_insert_with(|| self.resources.spillable());
        let bytes = memory.size() + value_bytes(batch);
        bytes <= max_bytes && self.resources.reserve(memory, bytes).is_ok()
    }

    fn keep(&mut self, batch: RecordBatch) -> Result<()> {
        self.rows += batch.num_rows();
        for slice in slices(batch, self.resources.batch_rows(), MAX_BATCH_BYTES) {
            self.batches.push(compact(&slice)?);
        }
        Ok(())
    }

    /// The buffer is empty afterwards.
    pub(super) fn finish(&mut self) -> Result<Arc<Partition>> {
        Ok(Arc::new(Partition {
            schema: Arc::clone(&self.schema),
            resources: self.resources.clone(),
            rows: mem::take(&mut self.rows),
            batches: mem::take(&mut self.batches),
            file: self.file.take().map(SpillWriter::finish).transpose()?,
            memory: self.memory.take(),
        }))
    }
}

/// A whole partition. It can be read many times, also at once.
pub(super) struct Partition {
    pub(super) schema: SchemaRef,
    pub(super) resources: Resources,
    pub(super) rows: usize,
    batches: Vec<RecordBatch>,
    file: Option<SpilledRows>,
    memory: Option<MemoryReservation>,
}

impl Partition {
    /// What it has in memory.
    pub(super) fn bytes(&self) -> usize {
        self.memory.as_ref().map_or(0, MemoryReservation::size)
    }

    /// `None` when it was spilled.
    pub(super) fn batches(&self) -> Option<&[RecordBatch]> {
        self.file.is_none().then_some(self.batches.as_slice())
    }

    pub(super) fn read(self: &Arc<Self>) -> SendableRecordBatchStream {
        if let Some(file) = &self.file {
            return file.read();
        }
        let partition = Arc::clone(self);
        let batches = (0_usize..).map_while(move |at| partition.batches.get(at).cloned().map(Ok));
        time_sliced(with_schema(Arc::clone(&self.schema), stream::iter(batches)))
    }
}
