//! Spark's `approx_count_distinct`: HyperLogLog++ (Heule, Nunkesser and Hall, 2013) without its sparse form. Pure.

mod sketch;

use std::sync::Arc;

use arrow::array::{ArrayRef, BinaryBuilder, BooleanArray, Int64Array};
use arrow::datatypes::DataType;
use datafusion::common::cast::{as_binary_array, as_int64_array};
use datafusion::common::{ScalarValue, internal_err, plan_err, resources_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF, EmitTo, GroupsAccumulator};
use lake_kernels::group_lists::selection;

use self::sketch::{Entry, Precision, Sketch};
use super::aggregate::{Aggregate, constant, gives};
use crate::arguments::{Kind, takes};

/// It takes the `xxhash64` of each value, and the relative standard deviation of its estimate.
pub(super) fn count_hashes() -> Arc<AggregateUDF> {
    let (arguments, state) = (takes(2, &[Kind::Long, Kind::Double]), |_: &[DataType]| vec![DataType::Binary]);
    Aggregate::new("hll_count", arguments, gives(DataType::Int64), state, |arguments| {
        Ok(Box::new(Sketches::try_new(&arguments, 1)?))
    })
    .with_groups(|arguments| Ok(Some(Box::new(Sketches::try_new(&arguments, 0)?))))
    .with_empty(|_| Ok(ScalarValue::Int64(Some(0))))
    .build()
}

/// As an [`Accumulator`], it has one group.
#[derive(Debug)]
struct Sketches {
    precision: Precision,
    sketches: Vec<Sketch>,
    /// Of all sketches.
    heap_bytes: usize,
}

impl Sketches {
    fn try_new(arguments: &AccumulatorArgs<'_>, groups: usize) -> Result<Self> {
        let Some(ScalarValue::Float64(Some(deviation))) = constant(arguments, 1) else {
            return plan_err!("the deviation of approx_count_distinct is a constant");
        };
        let precision = Precision::from_deviation(*deviation);
        Ok(Self { precision, sketches: vec![Sketch::default(); groups], heap_bytes: 0 })
    }

    fn add(&mut self, group: usize, entry: Entry) {
        if let Some(sketch) = self.sketches.get_mut(group) {
            let before = sketch.heap_bytes();
            sketch.raise(entry, self.precision);
            self.heap_bytes = self.heap_bytes - before + sketch.heap_bytes();
        }
    }

    /// `None` for the rows that do not count.
    fn entries<'a>(
        precision: Precision,
        values: &'a [ArrayRef],
        filter: Option<&BooleanArray>,
    ) -> Result<impl Iterator<Item = Option<Entry>> + use<'a>> {
        let [hashes, _] = values else { return internal_err!("it takes a hash and a deviation") };
        let selected = selection(filter, Some(hashes));
        Ok(as_int64_array(hashes)?.values().iter().enumerate().map(move |(row, hash)| {
            let is_selected = selected.as_ref().is_none_or(|selected| selected.is_valid(row));
            is_selected.then(|| Entry::from_hash(hash.cast_unsigned(), precision))
        }))
    }

    fn merge_rows(&mut self, states: &[ArrayRef], groups: impl Iterator<Item = usize>) -> Result<()> {
        let [states] = states else { return internal_err!("its state is one column") };
        for (state, group) in as_binary_array(states)?.iter().zip(groups) {
            for bytes in state.unwrap_or_default().as_chunks().0 {
                self.add(group, Entry::from_bytes(*bytes));
            }
        }
        Ok(())
    }

    fn take(&mut self, emitted: EmitTo) -> Vec<Sketch> {
        let taken = emitted.take_needed(&mut self.sketches);
        self.heap_bytes -= taken.iter().map(Sketch::heap_bytes).sum::<usize>();
        taken
    }
}

impl GroupsAccumulator for Sketches {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        self.sketches.resize(count, Sketch::default());
        for (entry, group) in Self::entries(self.precision, values, filter)?.zip(groups) {
            entry.into_iter().for_each(|entry| self.add(*group, entry));
        }
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        self.sketches.resize(count, Sketch::default());
        self.merge_rows(states, groups.iter().copied())
    }

    fn state(&mut self, emitted: EmitTo) -> Result<Vec<ArrayRef>> {
        let mut states = BinaryBuilder::new();
        for sketch in self.take(emitted) {
            let state = sketch.to_bytes();
            // Arrow would panic.
            if i32::try_from(states.values_slice().len() + state.len()).is_err() {
                return resources_err!(
                    "the sketches of approx_count_distinct take more than 2 GiB in one partition; use more partitions"
                );
            }
            states.append_value(state);
        }
        Ok(vec![Arc::new(states.finish())])
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        let mut states = BinaryBuilder::new();
        states.extend(Self::entries(self.precision, values, filter)?.map(|entry| entry.map(Entry::to_bytes)));
        Ok(vec![Arc::new(states.finish())])
    }

    fn evaluate(&mut self, emitted: EmitTo) -> Result<ArrayRef> {
        let (precision, sketches) = (self.precision, self.take(emitted));
        Ok(Arc::new(Int64Array::from_iter_values(sketches.iter().map(|sketch| sketch.estimate(precision)))))
    }

    fn size(&self) -> usize {
        self.sketches.capacity() * size_of::<Sketch>() + self.heap_bytes
    }
}

impl Accumulator for Sketches {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        Self::entries(self.precision, values, None)?.flatten().for_each(|entry| self.add(0, entry));
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        self.merge_rows(states, std::iter::repeat(0))
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![ScalarValue::Binary(self.sketches.first().map(Sketch::to_bytes))])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        Ok(ScalarValue::Int64(self.sketches.first().map(|sketch| sketch.estimate(self.precision))))
    }

    fn size(&self) -> usize {
        size_of_val(self) + GroupsAccumulator::size(self)
    }
}
