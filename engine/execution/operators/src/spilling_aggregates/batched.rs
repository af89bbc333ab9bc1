//! Functions whose state is an object, such as a sketch. Pure.
//!
//! DataFusion's adapter calls the accumulator of each group for each batch, often with one row. Here rows wait in arrays until the
//! groups have many, and are divided once. When all rows fit, only one accumulator exists at a time.

use std::mem;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, BooleanArray, ListArray, new_empty_array};
use arrow::compute::{concat, filter};
use arrow::datatypes::{Field, FieldRef};
use datafusion::common::utils::{take_function_args, transpose};
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::{Accumulator, EmitTo, GroupsAccumulator};
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use lake_kernels::views::copy_strings;

use super::lists::ListAccumulator;

/// Rows wait until they have so many bytes for each group.
const PENDING_BYTES_PER_GROUP: usize = 1 << 10;
/// More would keep the thread for long when they are added.
const MAX_PENDING_BYTES: usize = 16 << 20;
/// A scalar list of strings takes 8 KiB or more, however short it is. So only so many groups are scalars at once.
const CHUNK_GROUPS: usize = 256;

type Add = fn(&mut dyn Accumulator, &[ArrayRef]) -> Result<()>;
type Finish = fn(&mut dyn Accumulator) -> Result<Vec<ScalarValue>>;

/// It takes either values or states, and is used up by `state` or `evaluate`.
pub(super) struct BatchedAdapter {
    call: Arc<AggregateFunctionExpr>,
    /// For each group.
    accumulators: Vec<Option<Box<dyn Accumulator>>>,
    /// The size of an accumulator without rows, which a group without one is counted as.
    empty_bytes: usize,
    /// What all accumulators have beyond that.
    grown_bytes: usize,
    /// For each column.
    pending: Vec<ListAccumulator>,
    add: Add,
}

impl BatchedAdapter {
    pub(super) fn new(call: Arc<AggregateFunctionExpr>) -> Result<Self> {
        let (empty_bytes, add): (_, Add) = (call.create_accumulator()?.size(), |one, values| one.update_batch(values));
        Ok(Self { call, accumulators: Vec::new(), empty_bytes, grown_bytes: 0, pending: Vec::new(), add })
    }

    fn push(
        &mut self,
        columns: &[ArrayRef],
        groups: &[usize],
        passes: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        self.accumulators.resize_with(count, || None);
        if count == 1 {
            let passing = |column: &ArrayRef| passes.map_or(Ok(Arc::clone(column)), |passes| filter(column, passes));
            return self.add_rows(0, &columns.iter().map(passing).collect::<Result<Vec<_>, _>>()?);
        }
        if self.pending.is_empty() {
            let item = |column: &ArrayRef| Arc::new(Field::new_list_field(column.data_type().clone(), true));
            self.pending = columns.iter().map(item).map(ListAccumulator::new).collect();
        }
        for (pending, column) in self.pending.iter_mut().zip(columns) {
            pending.update_batch(std::slice::from_ref(column), groups, passes, count)?;
        }
        if self.pending_bytes() < MAX_PENDING_BYTES.min(count * PENDING_BYTES_PER_GROUP) {
            return Ok(());
        }
        let lists = self.take_pending()?;
        (0..count).try_for_each(|group| group_rows(&lists, group).map_or(Ok(()), |rows| self.add_rows(group, &rows)))
    }

    fn add_rows(&mut self, group: usize, rows: &[ArrayRef]) -> Result<()> {
        let Some(slot) = self.accumulators.get_mut(group) else { return internal_err!("there is no group {group}") };
        let accumulator = slot.take().map_or_else(|| self.call.create_accumulator(), Ok)?;
        let accumulator = slot.insert(accumulator);
        let before = accumulator.size();
        (self.add)(accumulator.as_mut(), rows)?;
        self.grown_bytes = (self.grown_bytes + accumulator.size()).saturating_sub(before);
        Ok(())
    }

    fn pending_bytes(&self) -> usize {
        self.pending.iter().map(GroupsAccumulator::size).sum()
    }

    fn take_pending(&mut self) -> Result<Vec<ListArray>> {
        mem::take(&mut self.pending).into_iter().map(|mut column| column.take_lists(EmitTo::All)).collect()
    }

    /// `finish` gives a scalar for each of `fields`.
    fn emit(&mut self, emit_to: EmitTo, fields: &[FieldRef], finish: Finish) -> Result<Vec<ArrayRef>> {
        if emit_to != EmitTo::All {
            return internal_err!("groups leave all at once");
        }
        let (lists, count) = (self.take_pending()?, self.accumulators.len());
        if count == 0 {
            return Ok(fields.iter().map(|field| new_empty_array(field.data_type())).collect());
        }
        let (mut chunks, mut scalars) = (Vec::new(), Vec::new());
        for (group, accumulator) in mem::take(&mut self.accumulators).into_iter().enumerate() {
            let mut accumulator = accumulator.map_or_else(|| self.call.create_accumulator(), Ok)?;
            if let Some(rows) = group_rows(&lists, group) {
                (self.add)(accumulator.as_mut(), &rows)?;
            }
            scalars.push(finish(accumulator.as_mut())?);
            if scalars.len() == CHUNK_GROUPS || group + 1 == count {
                let array = |column| {
                    let array = ScalarValue::iter_to_array(column)?;
                    Ok(if count > CHUNK_GROUPS { copy_strings(&array)? } else { array })
                };
                chunks.push(transpose(mem::take(&mut scalars)).into_iter().map(array).collect::<Result<Vec<_>>>()?);
            }
        }
        let whole = |parts: Vec<ArrayRef>| Ok(concat(&parts.iter().map(AsRef::as_ref).collect::<Vec<&dyn Array>>())?);
        transpose(chunks).into_iter().map(whole).collect()
    }
}

impl GroupsAccumulator for BatchedAdapter {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        self.push(values, groups, filter, count)
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        self.add = |one, states| one.merge_batch(states);
        self.push(states, groups, None, count)
    }

    fn state(&mut self, emit_to: EmitTo) -> Result<Vec<ArrayRef>> {
        self.emit(emit_to, &self.call.state_fields()?, |one| one.state())
    }

    fn evaluate(&mut self, emit_to: EmitTo) -> Result<ArrayRef> {
        let columns = self.emit(emit_to, &[self.call.field()], |one| Ok(vec![one.evaluate()?]))?;
        let [results] = take_function_args("an aggregate", columns)?;
        Ok(results)
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        let rows = Vec::from_iter(0..values.first().map_or(0, Array::len));
        let mut each = Self::new(Arc::clone(&self.call))?;
        each.update_batch(values, &rows, filter, rows.len())?;
        each.state(EmitTo::All)
    }

    fn size(&self) -> usize {
        let slots = self.accumulators.capacity() * size_of::<Option<Box<dyn Accumulator>>>();
        slots + self.accumulators.len() * self.empty_bytes + self.grown_bytes + self.pending_bytes()
    }
}

/// `None` for a group without rows in the lists.
fn group_rows(columns: &[ListArray], group: usize) -> Option<Vec<ArrayRef>> {
    (columns.first()?.value_length(group) > 0).then(|| columns.iter().map(|lists| lists.value(group)).collect())
}
