//! Appends the results of vectorized calls to batches of whole partitions. Edge.

use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch};
use arrow::datatypes::SchemaRef;
use datafusion::error::Result;
use datafusion::physical_expr::window::WindowExpr;
use futures::StreamExt;
use lake_engine_base::large_values::logical_bytes;

use super::buffer::Partition;
use super::cursors::concatenate;
use super::vectorized::VectorizedCall;
use crate::spill_files::holding;
use crate::spilling::{Batches, Resources, evaluate, offload};
use crate::yielding::TimeSlice;

/// A larger partition is read in passes, or streamed.
pub(super) const MAX_PARTITION_BYTES: usize = 128 << 20;
pub(super) const MAX_PARTITION_ROWS: usize = 1 << 22;
/// More rows may take longer than a time slice.
const MAX_INLINE_ROWS: usize = 1 << 16;
/// Frames, peer groups and running totals of one call.
const WORK_BYTES_PER_ROW: usize = 96;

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
        let (rows, resources) = (partition.rows, &partition.resources);
        // Two passes compute these as fast, and without a copy.
        let prefers_passes = rows > MAX_INLINE_ROWS && self.calls.iter().all(VectorizedCall::is_partition_total);
        let is_taken = rows <= MAX_PARTITION_ROWS && partition.bytes() <= MAX_PARTITION_BYTES && !prefers_passes;
        let Some(batches) = partition.batches().filter(|_| is_taken) else { return Ok(None) };
        let (memory, mut results, mut result_bytes) = (resources.spillable(), Vec::new(), 0);
        for (at, call) in self.calls.iter().enumerate() {
            // The inputs are held in parts, in one piece, and in the result.
            let is_granted = |bytes: usize| {
                let needed = result_bytes + 3 * bytes + rows * WORK_BYTES_PER_ROW;
                bytes <= MAX_PARTITION_BYTES && resources.reserve(&memory, needed).is_ok()
            };
            let Some(inputs) = evaluate_inputs(call, batches, resources, is_granted).await? else { return Ok(None) };
            let (calls, time) = (Arc::clone(&self.calls), resources.time.clone());
            let work = move || {
                let _timer = time.timer();
                let inputs: Vec<ArrayRef> = inputs.iter().map(|parts| concatenate(parts)).collect::<Result<_>>()?;
                calls.get(at).map_or(Ok(None), |call| call.evaluate(&inputs, &[0, rows]))
            };
            let Some(result) = (if rows > MAX_INLINE_ROWS { offload(work).await? } else { work()? }) else {
                return Ok(None);
            };
            result_bytes += result.get_array_memory_size();
            results.push(result);
        }
        memory.shrink(memory.size().saturating_sub(result_bytes));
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

/// For each input, its values in each batch. `None` as soon as their bytes are not granted.
async fn evaluate_inputs(
    call: &VectorizedCall,
    batches: &[RecordBatch],
    resources: &Resources,
    is_granted: impl Fn(usize) -> bool,
) -> Result<Option<Vec<Vec<ArrayRef>>>> {
    let (mut inputs, mut bytes, mut time_slice) = (vec![Vec::new(); call.inputs.len()], 0, TimeSlice::start());
    for batch in batches {
        let timer = resources.time.timer();
        for (parts, part) in inputs.iter_mut().zip(evaluate(&call.inputs, batch)?) {
            bytes += logical_bytes(part.as_ref(), 0..part.len());
            parts.push(part);
        }
        timer.done();
        if !is_granted(bytes) {
            return Ok(None);
        }
        time_slice.checkpoint().await?;
    }
    Ok(Some(inputs))
}

pub(super) fn append(schema: &SchemaRef, rows: &RecordBatch, results: Vec<ArrayRef>) -> Result<RecordBatch> {
    Ok(RecordBatch::try_new(Arc::clone(schema), rows.columns().iter().cloned().chain(results).collect())?)
}
