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
    memory: MemoryReservation,
    batches: Vec<RecordBatch>,
    /// Once it is there, it gets all rows.
    file: Option<SpillWriter>,
    pub(super) rows: usize,
}

impl PartitionBuffer {
    pub(super) fn new(schema: SchemaRef, resources: Resources) -> Self {
        Self { schema, memory: resources.spillable(), resources, batches: Vec::new(), file: None, rows: 0 }
    }

    pub(super) async fn push(&mut self, batch: RecordBatch) -> Result<()> {
        self.rows += batch.num_rows();
        if self.file.is_none()
            && self.resources.reserve(&self.memory, self.memory.size() + value_bytes(&batch)).is_err()
        {
            self.file = Some(self.resources.create_file(Arc::clone(&self.schema))?);
        }
        for slice in slices(batch, self.resources.batch_rows(), MAX_BATCH_BYTES) {
            self.batches.push(compact(&slice)?);
        }
        let Some(file) = &mut self.file else { return Ok(()) };
        let mut time_slice = TimeSlice::start();
        for batch in mem::take(&mut self.batches) {
            file.write(&batch)?;
            time_slice.checkpoint().await?;
        }
        self.memory.free();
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
            _memory: self.memory.take(),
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
    _memory: MemoryReservation,
}

impl Partition {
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
