//! Cuts sorted rows into the partitions of a window, and appends the results to each. Edge.

use std::collections::VecDeque;
use std::sync::Arc;
use std::{iter, mem};

use arrow::array::{ArrayRef, RecordBatch};
use arrow::compute::concat_batches;
use arrow::datatypes::SchemaRef;
use datafusion::common::internal_err;
use datafusion::error::Result;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::physical_plan::windows::{BoundedWindowAggExec, WindowAggExec};
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::large_values::{MAX_BATCH_BYTES, logical_bytes};

use super::buffer::PartitionBuffer;
use super::calls::{Call, needs_later_peers};
use super::cursors::{Cursor, concatenate};
use super::execute_bounded;
use super::whole_arrays::{MAX_PARTITION_BYTES, MAX_PARTITION_ROWS, WholeArrays, append};
use crate::coalesce::coalesced;
use crate::spill_files::with_schema;
use crate::spilling::is_plain;
use crate::spilling::{Batches, KeyChanges, Plan, Resources};
use crate::yielding::{TimeSlice, time_sliced};

/// DataFusion computes a partition of so many rows at once. Its results may grow with the square of them.
const MAX_SMALL_ROWS: usize = 256;

pub(super) fn execute(node: &Plan, input: SendableRecordBatchStream, resources: Resources) -> Result<Batches> {
    let (calls, origin, sorted_keys) =
        match (node.downcast_ref::<WindowAggExec>(), node.downcast_ref::<BoundedWindowAggExec>()) {
            (Some(window), _) => (window.window_expr(), window.input(), window.partition_by_sort_keys()?),
            (_, Some(window)) => (window.window_expr(), window.input(), window.partition_by_sort_keys()?),
            _ => return internal_err!("expected a window"),
        };
    let keys = calls.first().map(|call| call.partition_by().to_vec()).unwrap_or_default();
    if sorted_keys.len() != keys.len() {
        return internal_err!("the input of a window is not sorted by all keys of its partitions");
    }
    let can_stream = node.is::<BoundedWindowAggExec>() && !calls.iter().any(|call| needs_later_peers(call.as_ref()));
    let batch_rows = resources.batch_rows();
    let partitions = Partitions {
        calls: calls.iter().map(|call| Call::new(call, origin)).collect::<Result<_>>()?,
        whole_arrays: WholeArrays::new(calls, node.schema()).filter(|_| !is_plain(&resources.context)),
        is_batch_declined: false,
        streaming: can_stream.then(|| Arc::clone(node)),
        schema: node.schema(),
        changes: KeyChanges::new(keys),
        batch: RecordBatch::new_empty(origin.schema()),
        row: 0,
        ends: VecDeque::new(),
        open: PartitionBuffer::new(origin.schema(), resources.clone()),
        input: input.boxed(),
        resources,
    };
    let rows = stream::try_unfold(Box::new(partitions), next_part).try_flatten();
    Ok(coalesced(time_sliced(with_schema(node.schema(), rows)), batch_rows))
}

struct Partitions {
    calls: Vec<Call>,
    whole_arrays: Option<WholeArrays>,
    is_batch_declined: bool,
    /// The node, if it needs no whole partitions. It takes over when one does not fit memory.
    streaming: Option<Plan>,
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
    /// The next partition, or several that end in one batch.
    async fn advance(&mut self) -> Result<Option<Batches>> {
        loop {
            if let Some(rows) = self.ended_partitions().await? {
                return Ok(Some(stream::iter([Ok(rows)]).boxed()));
            }
            let end = self.ends.pop_front();
            let rows = self.take_until(end.unwrap_or(self.batch.num_rows()));
            match self.streaming.clone() {
                Some(node)
                    if self.open.rows > MAX_PARTITION_ROWS || !self.open.try_push(&rows, MAX_PARTITION_BYTES)? =>
                {
                    return self.stream_rest(&node, rows).map(Some);
                }
                Some(_) => {}
                None => self.open.push(rows).await?,
            }
            if end.is_some() && self.open.rows > 0 {
                return self.close().await.map(Some);
            }
            if end.is_some() {
                continue;
            }
            let Some(batch) = self.input.try_next().await? else {
                self.input = stream::empty().boxed();
                return if self.open.rows > 0 { self.close().await.map(Some) } else { Ok(None) };
            };
            self.ends = self.changes.find(&batch)?.into();
            (self.batch, self.row, self.is_batch_declined) = (batch, 0, false);
        }
    }

    /// Partitions that begin and end in this batch, if they can be computed together.
    async fn ended_partitions(&mut self) -> Result<Option<RecordBatch>> {
        let Some(last) = self.ends.back().copied().filter(|last| self.open.rows == 0 && *last > self.row) else {
            return Ok(None);
        };
        if let Some(calls) = self.whole_arrays.as_ref().filter(|_| !self.is_batch_declined) {
            let bounds: Vec<usize> = iter::once(0).chain(self.ends.iter().map(|end| end - self.row)).collect();
            if let Some(rows) = calls.batch(&self.batch.slice(self.row, last - self.row), &bounds, &self.resources)? {
                self.ends.clear();
                self.row = last;
                return Ok(Some(rows));
            }
            self.is_batch_declined = true;
        }
        if self.small_end().is_some() { self.small_partitions().await.map(Some) } else { Ok(None) }
    }

    /// The results of the open partition, of `rows`, and of all that follows.
    fn stream_rest(&mut self, node: &Plan, rows: RecordBatch) -> Result<Batches> {
        let unread = [rows, self.take_until(self.batch.num_rows())];
        self.ends.clear();
        let input = mem::replace(&mut self.input, stream::empty().boxed());
        let rest = self.open.finish()?.read().chain(stream::iter(unread).map(Ok)).chain(input);
        execute_bounded(node, with_schema(self.batch.schema(), rest), self.resources.clone())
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

    async fn close(&mut self) -> Result<Batches> {
        let partition = self.open.finish()?;
        if let Some(calls) = self.whole_arrays.clone()
            && let Some(rows) = calls.partition(&partition).await?
        {
            return Ok(rows);
        }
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
