//! Aggregates of one or two doubles whose state is a few doubles, for many groups at once. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray, Float64Array};
use arrow::buffer::NullBuffer;
use datafusion::common::cast::as_float64_array;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::{Accumulator, EmitTo, GroupsAccumulator};
use lake_kernels::group_lists::selection;

/// The state of one group, of `N` doubles. The default has no rows.
pub(super) trait FixedState<const N: usize>: Copy + Default + std::fmt::Debug + Send + Sync + 'static {
    /// Adds the first and the last argument of a row in which none is NULL.
    fn add(&mut self, first: f64, last: f64);
    fn merge(&mut self, other: &Self);
    fn to_parts(self) -> [f64; N];
    fn from_parts(parts: [f64; N]) -> Self;
}

/// As an [`Accumulator`], it has one group.
#[derive(Debug)]
pub(super) struct FixedStates<S, const N: usize> {
    states: Vec<S>,
    result: fn(&S) -> Option<f64>,
}

impl<S: FixedState<N>, const N: usize> FixedStates<S, N> {
    pub(super) fn groups(result: fn(&S) -> Option<f64>) -> Box<dyn GroupsAccumulator> {
        Box::new(Self { states: Vec::new(), result })
    }

    pub(super) fn one_group(result: fn(&S) -> Option<f64>) -> Box<dyn Accumulator> {
        Box::new(Self { states: vec![S::default()], result })
    }

    fn add_rows(
        states: &mut [S],
        values: &[ArrayRef],
        groups: impl Iterator<Item = usize>,
        filter: Option<&BooleanArray>,
    ) -> Result<()> {
        let (Some(first), Some(last)) = (values.first(), values.last()) else {
            return internal_err!("it takes doubles");
        };
        let selected = NullBuffer::union(selection(filter, Some(first)).as_ref(), last.nulls());
        let pairs = as_float64_array(first)?.values().iter().zip(as_float64_array(last)?.values());
        for (row, ((first, last), group)) in pairs.zip(groups).enumerate() {
            if let Some(state) = states.get_mut(group)
                && selected.as_ref().is_none_or(|selected| selected.is_valid(row))
            {
                state.add(*first, *last);
            }
        }
        Ok(())
    }

    fn merge_rows(&mut self, columns: &[ArrayRef], groups: impl Iterator<Item = usize>) -> Result<()> {
        let parts = columns.iter().map(|part| as_float64_array(part)).collect::<Result<Vec<&Float64Array>>>()?;
        let Ok(parts) = <[&Float64Array; N]>::try_from(parts) else { return internal_err!("its state is {N} doubles") };
        for (row, group) in groups.enumerate().take(columns.first().map_or(0, |part| part.len())) {
            if let Some(state) = self.states.get_mut(group) {
                state.merge(&S::from_parts(parts.map(|part| part.value(row))));
            }
        }
        Ok(())
    }

    fn columns(states: &[S]) -> Vec<ArrayRef> {
        let column = |at: usize| Float64Array::from_iter_values(states.iter().map(|state| state.to_parts()[at]));
        (0..N).map(|at| Arc::new(column(at)) as ArrayRef).collect()
    }
}

impl<S: FixedState<N>, const N: usize> GroupsAccumulator for FixedStates<S, N> {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        self.states.resize(count, S::default());
        Self::add_rows(&mut self.states, values, groups.iter().copied(), filter)
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        self.states.resize(count, S::default());
        self.merge_rows(states, groups.iter().copied())
    }

    fn state(&mut self, emitted: EmitTo) -> Result<Vec<ArrayRef>> {
        Ok(Self::columns(&emitted.take_needed(&mut self.states)))
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        let mut states = vec![S::default(); values.first().map_or(0, |values| values.len())];
        Self::add_rows(&mut states, values, 0.., filter)?;
        Ok(Self::columns(&states))
    }

    fn evaluate(&mut self, emitted: EmitTo) -> Result<ArrayRef> {
        Ok(Arc::new(emitted.take_needed(&mut self.states).iter().map(self.result).collect::<Float64Array>()))
    }

    fn size(&self) -> usize {
        self.states.capacity() * size_of::<S>()
    }
}

impl<S: FixedState<N>, const N: usize> Accumulator for FixedStates<S, N> {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        Self::add_rows(&mut self.states, values, std::iter::repeat(0), None)
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        self.merge_rows(states, std::iter::repeat(0))
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(self.states.iter().flat_map(|state| state.to_parts()).map(ScalarValue::from).collect())
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        Ok(ScalarValue::Float64(self.states.first().and_then(self.result)))
    }

    fn size(&self) -> usize {
        size_of_val(self) + size_of::<S>()
    }
}
