//! Cuts sorted rows into the partitions of a window, and appends the results to each. Edge.

use std::collections::VecDeque;
use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch};
use arrow::compute::concat_batches;
use arrow::datatypes::SchemaRef;
use datafusion::common::internal_err;
use datafusion::error::Result;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::windows::WindowAggExec;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::large_values::{MAX_BATCH_BYTES, logical_bytes};

use super::buffer::PartitionBuffer;
use super::calls::Call;
use super::cursors::{Cursor, concatenate};
use crate::coalesce::coalesced;
use crate::spill_files::with_schema;
use crate::spilling::{Batches, KeyChanges, Plan, Resources};
use crate::yielding::{TimeSlice, time_sliced};

/// DataFusion computes a partition of so many rows at once. Its results may grow with the square of them.
const MAX_SMALL_ROWS: usize = 256;

pub(super) fn execute(node: &Plan, input: SendableRecordBatchStream, resources: Resources) -> Result<Batches> {
    let Some(window) = node.downcast_ref::<WindowAggExec>() else { return internal_err!("expected a window") };
    let keys = window.window_expr().first().map(|call| call.partition_by().to_vec()).unwrap_or_default();
    if window.partition_by_sort_keys()?.len() != keys.len() {
        return internal_err!("the input of a window is not sorted by all keys of its partitions");
    }
    let calls = window.window_expr().iter().map(|call| Call::new(call, window.input())).collect::<Result<_>>()?;
    let batch_rows = resources.batch_rows();
    let partitions = Partitions {
        calls,
        schema: window.schema(),
        changes: KeyChanges::new(keys),
        batch: RecordBatch::new_empty(window.input().schema()),
        row: 0,
        ends: VecDeque::new(),
        open: PartitionBuffer::new(window.input().schema(), resources.clone()),
        input: input.boxed(),
        resources,
    };
    let rows = stream::try_unfold(Box::new(partitions), next_part).try_flatten();
    Ok(coalesced(time_sliced(with_schema(window.schema(), rows)), batch_rows))
}

struct Partitions {
    calls: Vec<Call>,
    schema: SchemaRef,
    resources: Resources,
    input: Batches,
    changes: KeyChanges,
    /// The batch that was read last, its next row, and where partitions end from there on.
    batch: RecordBatch,
    row: usize,
    ends: VecDeque<usize>,
    open: PartitionBuffer,
}

async fn next_part(mut partitions: Box<Partitions>) -> Result<Option<(Batches, Box<Partitions>)>> {
    let part = partitions.advance().await?;
    Ok(part.map(|rows| (rows, partitions)))
}

impl Partitions {
    /// The next partition, or several small ones.
    async fn advance(&mut self) -> Result<Option<Batches>> {
        while self.open.rows > 0 || self.small_end().is_none() {
            let end = self.ends.pop_front();
            let rows = self.take_until(end.unwrap_or(self.batch.num_rows()));
            self.open.push(rows).await?;
            if end.is_some() {
                return self.close().map(Some);
            }
            let Some(batch) = self.input.try_next().await? else {
                self.input = stream::empty().boxed();
                return (self.open.rows > 0).then(|| self.close()).transpose();
            };
            self.ends = self.changes.find(&batch)?.into();
            (self.batch, self.row) = (batch, 0);
        }
        let rows = self.small_partitions().await?;
        Ok(Some(stream::iter([Ok(rows)]).boxed()))
    }

    fn small_end(&self) -> Option<usize> {
        self.ends.front().copied().filter(|end| end - self.row <= MAX_SMALL_ROWS)
    }

    fn take_until(&mut self, end: usize) -> RecordBatch {
        let rows = self.batch.slice(self.row, end - self.row);
        self.row = end;
        rows
    }

    async fn small_partitions(&mut self) -> Result<RecordBatch> {
        let (start, mut bytes, mut time_slice) = (self.row, 0, TimeSlice::start());
        let mut results: Vec<Vec<ArrayRef>> = vec![Vec::new(); self.calls.len()];
        while bytes < MAX_BATCH_BYTES {
            let Some(end) = self.small_end() else { break };
            self.ends.pop_front();
            let rows = self.take_until(end);
            for (parts, result) in results.iter_mut().zip(self.evaluate(&rows)?) {
                bytes += logical_bytes(result.as_ref(), 0..rows.num_rows());
                parts.push(result);
            }
            time_slice.checkpoint().await?;
        }
        let results = results.iter().map(|parts| concatenate(parts)).collect::<Result<_>>()?;
        append(&self.schema, &self.batch.slice(start, self.row - start), results)
    }

    fn evaluate(&self, partition: &RecordBatch) -> Result<Vec<ArrayRef>> {
        let _timer = self.resources.time.timer();
        self.calls.iter().map(|call| call.expression.evaluate(partition)).collect()
    }

    fn close(&mut self) -> Result<Batches> {
        let partition = self.open.finish()?;
        if let Some(batches) = partition.batches().filter(|_| partition.rows <= MAX_SMALL_ROWS) {
            let rows = concat_batches(&partition.schema, batches)?;
            return Ok(stream::iter([append(&self.schema, &rows, self.evaluate(&rows)?)]).boxed());
        }
        let zip = Zip {
            schema: Arc::clone(&self.schema),
            rows: partition.read(),
            rest: None,
            results: self.calls.iter().map(|call| call.results(&partition).map(Cursor::new)).collect::<Result<_>>()?,
        };
        Ok(stream::try_unfold(zip, Zip::next_batch).boxed())
    }
}

/// The rows of a large partition beside the results of each call.
struct Zip {
    schema: SchemaRef,
    rows: SendableRecordBatchStream,
    /// What is left of a batch whose results were too large.
    rest: Option<RecordBatch>,
    results: Vec<Cursor>,
}

impl Zip {
    async fn next_batch(mut self) -> Result<Option<(RecordBatch, Self)>> {
        if self.rest.is_none() {
            self.rest = self.rows.try_next().await?;
        }
        let Some(batch) = self.rest.take() else { return Ok(None) };
        let mut rows = batch.num_rows();
        for cursor in &mut self.results {
            rows = cursor.fill(rows).await?;
        }
        self.rest = (rows < batch.num_rows()).then(|| batch.slice(rows, batch.num_rows() - rows));
        let results = self.results.iter_mut().map(|cursor| cursor.take(rows)).collect::<Result<_>>()?;
        Ok(Some((append(&self.schema, &batch.slice(0, rows), results)?, self)))
    }
}

fn append(schema: &SchemaRef, rows: &RecordBatch, results: Vec<ArrayRef>) -> Result<RecordBatch> {
    Ok(RecordBatch::try_new(Arc::clone(schema), rows.columns().iter().cloned().chain(results).collect())?)
}
