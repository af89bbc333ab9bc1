//! Functions that have one accumulator for each group. Pure.
//!
//! DataFusion's adapter makes a scalar for every group before it makes their array. A scalar list of strings takes 8 KiB or more,
//! however short it is, and the array keeps those buffers. So groups leave in chunks, each of which is copied.

use std::mem;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, BooleanArray};
use arrow::compute::concat;
use datafusion::common::internal_err;
use datafusion::common::utils::{take_function_args, transpose};
use datafusion::error::Result;
use datafusion::logical_expr::{EmitTo, GroupsAccumulator};
use datafusion::physical_expr::GroupsAccumulatorAdapter;
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use lake_kernels::views::copy_strings;

const MIN_CHUNK_GROUPS: usize = 256;
/// Taking a chunk moves all groups after it.
const MAX_CHUNKS: usize = 64;

pub(super) struct ChunkedAdapter {
    adapter: GroupsAccumulatorAdapter,
    groups: usize,
}

impl ChunkedAdapter {
    pub(super) fn new(call: Arc<AggregateFunctionExpr>) -> Self {
        Self { adapter: GroupsAccumulatorAdapter::new(move || call.create_accumulator()), groups: 0 }
    }

    fn take_groups(&mut self, emit_to: EmitTo) -> Result<usize> {
        if emit_to == EmitTo::All { Ok(mem::take(&mut self.groups)) } else { internal_err!("groups leave all at once") }
    }
}

impl GroupsAccumulator for ChunkedAdapter {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        self.groups = count;
        self.adapter.update_batch(values, groups, filter, count)
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        self.groups = count;
        self.adapter.merge_batch(states, groups, count)
    }

    fn state(&mut self, emit_to: EmitTo) -> Result<Vec<ArrayRef>> {
        in_chunks(self.take_groups(emit_to)?, |_, length| self.adapter.state(EmitTo::First(length)))
    }

    fn evaluate(&mut self, emit_to: EmitTo) -> Result<ArrayRef> {
        let groups = self.take_groups(emit_to)?;
        let columns = in_chunks(groups, |_, length| Ok(vec![self.adapter.evaluate(EmitTo::First(length))?]))?;
        let [results] = take_function_args("an aggregate", columns)?;
        Ok(results)
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        in_chunks(values.first().map_or(0, Array::len), |start, length| {
            let values: Vec<ArrayRef> = values.iter().map(|column| column.slice(start, length)).collect();
            self.adapter.convert_to_state(&values, filter.map(|filter| filter.slice(start, length)).as_ref())
        })
    }

    fn size(&self) -> usize {
        self.adapter.size()
    }
}

/// `columns` gets the start and the length of each chunk.
fn in_chunks(rows: usize, mut columns: impl FnMut(usize, usize) -> Result<Vec<ArrayRef>>) -> Result<Vec<ArrayRef>> {
    if rows <= MIN_CHUNK_GROUPS {
        return columns(0, rows);
    }
    let step = MIN_CHUNK_GROUPS.max(rows.div_ceil(MAX_CHUNKS));
    let mut chunks: Vec<Vec<ArrayRef>> = Vec::new();
    for start in (0..rows).step_by(step) {
        chunks.push(columns(start, step.min(rows - start))?.iter().map(copy_strings).collect::<Result<_, _>>()?);
    }
    let whole = |parts: Vec<ArrayRef>| Ok(concat(&parts.iter().map(AsRef::as_ref).collect::<Vec<&dyn Array>>())?);
    transpose(chunks).into_iter().map(whole).collect()
}
