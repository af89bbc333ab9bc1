//! Appends the results of vectorized calls to batches of whole partitions. Edge.

use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch};
use arrow::datatypes::SchemaRef;
use datafusion::error::Result;
use datafusion::physical_expr::window::WindowExpr;
use futures::StreamExt;

use super::buffer::Partition;
use super::cursors::concatenate;
use super::vectorized::VectorizedCall;
use crate::spill_files::holding;
use crate::spilling::{Batches, Resources, evaluate, offload};
use crate::yielding::TimeSlice;

/// A larger partition is read in passes, or streamed.
pub(super) const MAX_PARTITION_BYTES: usize = 128 << 20;
/// More rows may take longer than a time slice.
const MAX_INLINE_ROWS: usize = 1 << 16;
/// Frames, peer groups and running totals of one call.
const WORK_BYTES_PER_ROW: usize = 96;
const RESULT_BYTES_PER_ROW: usize = 16;

/// All calls of a window.
#[derive(Clone)]
pub(super) struct WholeArrays {
    calls: Arc<[VectorizedCall]>,
    schema: SchemaRef,
}

impl WholeArrays {
    /// `None` unless each call is vectorized.
    pub(super) fn new(calls: &[Arc<dyn WindowExpr>], schema: SchemaRef) -> Option<Self> {
        Some(Self {
            calls: calls.iter().map(|call| VectorizedCall::new(call.as_ref())).collect::<Option<_>>()?,
            schema,
        })
    }

    /// `bounds` are the first row of each partition, and then the number of rows. `None` when a call declines these values.
    pub(super) fn batch(
        &self,
        rows: &RecordBatch,
        bounds: &[usize],
        resources: &Resources,
    ) -> Result<Option<RecordBatch>> {
        let _timer = resources.time.timer();
        let mut results = Vec::with_capacity(self.calls.len());
        for call in self.calls.iter() {
            let Some(result) = call.evaluate(&evaluate(&call.inputs, rows)?, bounds)? else { return Ok(None) };
            results.push(result);
        }
        append(&self.schema, rows, results).map(Some)
    }

    /// One partition of several batches. `None` when it does not fit memory, or a call declines its values.
    pub(super) async fn partition(&self, partition: &Arc<Partition>) -> Result<Option<Batches>> {
        let (rows, resources, memory) = (partition.rows, &partition.resources, partition.resources.spillable());
        let Some(batches) = partition.batches().filter(|_| partition.bytes() <= MAX_PARTITION_BYTES) else {
            return Ok(None);
        };
        // Two passes compute these as fast, and without a copy.
        let prefers_passes = rows > MAX_INLINE_ROWS && self.calls.iter().all(VectorizedCall::is_partition_total);
        let bytes = partition.bytes() + rows * (WORK_BYTES_PER_ROW + RESULT_BYTES_PER_ROW * self.calls.len());
        if prefers_passes || resources.reserve(&memory, bytes).is_err() {
            return Ok(None);
        }
        let mut results = Vec::with_capacity(self.calls.len());
        for (at, call) in self.calls.iter().enumerate() {
            let inputs = evaluate_inputs(call, batches, resources).await?;
            let (calls, time) = (Arc::clone(&self.calls), resources.time.clone());
            let work = move || {
                let _timer = time.timer();
                let inputs: Vec<ArrayRef> = inputs.iter().map(|parts| concatenate(parts)).collect::<Result<_>>()?;
                calls.get(at).map_or(Ok(None), |call| call.evaluate(&inputs, &[0, rows]))
            };
            let Some(result) = (if rows > MAX_INLINE_ROWS { offload(work).await? } else { work()? }) else {
                return Ok(None);
            };
            results.push(result);
        }
        let (schema, mut start) = (Arc::clone(&self.schema), 0);
        let appended = partition.read().map(move |batch| {
            let batch = batch?;
            let slices = results.iter().map(|result| result.slice(start, batch.num_rows())).collect();
            start += batch.num_rows();
            append(&schema, &batch, slices)
        });
        Ok(Some(holding(appended.boxed(), memory)))
    }
}

/// For each input, its values in each batch.
async fn evaluate_inputs(
    call: &VectorizedCall,
    batches: &[RecordBatch],
    resources: &Resources,
) -> Result<Vec<Vec<ArrayRef>>> {
    let (mut inputs, mut time_slice) = (vec![Vec::new(); call.inputs.len()], TimeSlice::start());
    for batch in batches {
        let timer = resources.time.timer();
        inputs.iter_mut().zip(evaluate(&call.inputs, batch)?).for_each(|(parts, part)| parts.push(part));
        timer.done();
        time_slice.checkpoint().await?;
    }
    Ok(inputs)
}

pub(super) fn append(schema: &SchemaRef, rows: &RecordBatch, results: Vec<ArrayRef>) -> Result<RecordBatch> {
    Ok(RecordBatch::try_new(Arc::clone(schema), rows.columns().iter().cloned().chain(results).collect())?)
}
