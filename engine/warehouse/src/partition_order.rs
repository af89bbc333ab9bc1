//! Gives the rows of a plan partition by partition, as Spark's `collect()` does. Edge.
//!
//! Programs collect labels and predictions with two queries, and pair them by position. No partition waits for its turn, because
//! an earlier one may need what it holds, such as a Python process. Its batches wait instead.

use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch};
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::physical_plan::stream::{RecordBatchReceiverStream, RecordBatchStreamAdapter};
use datafusion::physical_plan::{
    ExecutionPlan, ExecutionPlanProperties as _, SendableRecordBatchStream, execute_stream,
};
use futures::{StreamExt as _, stream};

/// Of the batches that wait, which no pool counts. From then on, rows come as they are computed.
const MAX_WAITING_BYTES: usize = 128 << 20;

pub(super) fn execute_in_order(
    plan: Arc<dyn ExecutionPlan>,
    context: Arc<TaskContext>,
) -> Result<SendableRecordBatchStream> {
    let count = plan.output_partitioning().partition_count();
    if count < 2 {
        return execute_stream(plan, context);
    }
    let mut partitions = Vec::with_capacity(count);
    for partition in 0..count {
        let rows = in_own_task(plan.execute(partition, context.clone())?);
        partitions.push(rows.map(Some).chain(stream::iter([None])).map(move |batch| (partition, batch)).boxed());
    }
    let mut buffer =
        ReorderBuffer { waiting: vec![Vec::new(); count], has_ended: vec![false; count], current: 0, bytes: 0 };
    let ordered = stream::select_all(partitions).flat_map(move |(partition, batch)| {
        let ready: Vec<Result<RecordBatch>> = match batch.transpose() {
            Ok(batch) => buffer.push(partition, batch).into_iter().map(Ok).collect(),
            Err(error) => vec![Err(error)],
        };
        stream::iter(ready)
    });
    Ok(Box::pin(RecordBatchStreamAdapter::new(plan.schema(), ordered)))
}

/// The task ends when the stream is dropped.
fn in_own_task(mut rows: SendableRecordBatchStream) -> SendableRecordBatchStream {
    let mut builder = RecordBatchReceiverStream::builder(rows.schema(), 1);
    let sender = builder.tx();
    builder.spawn(async move {
        while let Some(batch) = rows.next().await {
            let has_failed = batch.is_err();
            if sender.send(batch).await.is_err() || has_failed {
                break;
            }
        }
        Ok(())
    });
    builder.build()
}

struct ReorderBuffer {
    waiting: Vec<Vec<RecordBatch>>,
    has_ended: Vec<bool>,
    /// Batches of partitions up to this one pass at once.
    current: usize,
    bytes: usize,
}

impl ReorderBuffer {
    /// Takes a batch, or `None` at the end of a partition, and gives the batches whose turn it is.
    fn push(&mut self, partition: usize, batch: Option<RecordBatch>) -> Vec<RecordBatch> {
        match batch {
            Some(batch) if partition <= self.current => return vec![batch],
            Some(batch) => {
                self.bytes += batch.columns().iter().map(column_bytes).sum::<usize>();
                self.waiting[partition].push(batch);
            }
            None => self.has_ended[partition] = true,
        }
        let mut ready = Vec::new();
        while self.current + 1 < self.waiting.len() && (self.has_ended[self.current] || self.bytes > MAX_WAITING_BYTES)
        {
            self.current += 1;
            ready.append(&mut self.waiting[self.current]);
        }
        ready
    }
}

/// Many batches of numbers may be slices of one buffer.
fn column_bytes(column: &ArrayRef) -> usize {
    column.data_type().primitive_width().map_or_else(|| column.get_array_memory_size(), |width| width * column.len())
}
