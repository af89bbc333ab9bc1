//! Percentiles of many groups at once. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray, Float64Array, Int64Array, ListArray};
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::datatypes::{ArrowNativeType, DataType, Field};
use datafusion::common::cast::{as_float64_array, as_int64_array, as_list_array};
use datafusion::common::{internal_err, resources_err};
use datafusion::error::Result;
use datafusion::logical_expr::{EmitTo, GroupsAccumulator};
use lake_kernels::group_lists::{flatten, lists, selection, singletons};
use lake_kernels::grouped_numbers::{GroupedNumbers, sort_groups};

use super::{Approximate, Find, Parts, Sample, Summary};
use crate::converted::cast_number;

pub(super) struct ExactGroups {
    numbers: GroupedNumbers,
    groups: usize,
    parts: Parts,
    find: Find,
}

impl ExactGroups {
    pub(super) fn boxed(parts: Parts, find: Find) -> Box<dyn GroupsAccumulator> {
        Box::new(Self { numbers: GroupedNumbers::default(), groups: 0, parts, find })
    }

    fn take(&mut self, emitted: EmitTo) -> Result<(OffsetBuffer<i32>, Vec<f64>)> {
        let count = if let EmitTo::First(count) = emitted { count } else { self.groups };
        self.groups -= count;
        Ok(self.numbers.take(count)?)
    }
}

impl GroupsAccumulator for ExactGroups {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        self.groups = count;
        Ok(self.numbers.add(as_float64_array(&doubles(values)?)?, groups, selection(filter, None).as_ref())?)
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        let [lists] = states else { return internal_err!("its state is one array") };
        let (values, groups) = flatten(as_list_array(lists)?, groups)?;
        self.update_batch(&[values], &groups, None, count)
    }

    fn state(&mut self, emitted: EmitTo) -> Result<Vec<ArrayRef>> {
        let (offsets, numbers) = self.take(emitted)?;
        Ok(vec![Arc::new(lists(offsets, Arc::new(Float64Array::from(numbers)))?)])
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        let values = doubles(values)?;
        Ok(vec![Arc::new(singletons(&values, selection(filter, Some(&values)).as_ref())?)])
    }

    fn evaluate(&mut self, emitted: EmitTo) -> Result<ArrayRef> {
        let (offsets, mut numbers) = self.take(emitted)?;
        sort_groups(&offsets, &mut numbers);
        let numbers = |group: usize| &numbers[offsets[group].as_usize()..offsets[group + 1].as_usize()];
        answers(&self.parts, offsets.len() - 1, |group, part| (self.find)(numbers(group), part))
    }

    fn size(&self) -> usize {
        self.numbers.bytes()
    }
}

pub(super) struct ApproximateGroups {
    /// Of a group without rows.
    empty: Approximate,
    summaries: Vec<Summary>,
    /// The sum of their sizes.
    bytes: usize,
}

impl ApproximateGroups {
    pub(super) fn boxed(empty: Approximate) -> Box<dyn GroupsAccumulator> {
        Box::new(Self { empty, summaries: Vec::new(), bytes: 0 })
    }

    fn change(&mut self, group: usize, change: impl FnOnce(&mut Summary)) {
        if let Some(summary) = self.summaries.get_mut(group) {
            self.bytes -= summary.size();
            change(summary);
            self.bytes += summary.size();
        }
    }

    fn take(&mut self, emitted: EmitTo) -> Vec<Summary> {
        let summaries = emitted.take_needed(&mut self.summaries);
        self.bytes -= summaries.iter().map(Summary::size).sum::<usize>();
        summaries
    }
}

impl GroupsAccumulator for ApproximateGroups {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        self.summaries.resize(count, self.empty.summary.clone());
        let values = doubles(values)?;
        let selected = selection(filter, Some(&values));
        for (row, (value, group)) in as_float64_array(&values)?.values().iter().zip(groups).enumerate() {
            if selected.as_ref().is_none_or(|selected| selected.is_valid(row)) {
                self.change(*group, |summary| summary.add(*value));
            }
        }
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        let [values, weights, slacks] = states else { return internal_err!("its state is three arrays") };
        self.summaries.resize(count, self.empty.summary.clone());
        let rows: Vec<usize> = (0..groups.len()).collect();
        let items = |lists: &ArrayRef| -> Result<_> { Ok(flatten(as_list_array(lists)?, &rows)?) };
        let ((values, rows), (weights, _), (slacks, _)) = (items(values)?, items(weights)?, items(slacks)?);
        let (values, weights, slacks) =
            (as_float64_array(&values)?, as_int64_array(&weights)?, as_int64_array(&slacks)?);
        let sample = |at| Sample { value: values.value(at), weight: weights.value(at), slack: slacks.value(at) };
        let mut start = 0;
        for row in rows.chunk_by(|one, other| one == other) {
            self.change(groups[row[0]], |summary| summary.merge((start..start + row.len()).map(sample)));
            start += row.len();
        }
        Ok(())
    }

    fn state(&mut self, emitted: EmitTo) -> Result<Vec<ArrayRef>> {
        let (mut samples, mut lengths) = (Vec::new(), Vec::new());
        for mut summary in self.take(emitted) {
            lengths.push(summary.samples().len());
            samples.extend_from_slice(summary.samples());
        }
        if i32::try_from(samples.len()).is_err() {
            return resources_err!("the percentiles of one partition have too many samples; use more partitions");
        }
        let columns: [ArrayRef; 3] = [
            Arc::new(Float64Array::from_iter_values(samples.iter().map(|sample| sample.value))),
            Arc::new(Int64Array::from_iter_values(samples.iter().map(|sample| sample.weight))),
            Arc::new(Int64Array::from_iter_values(samples.iter().map(|sample| sample.slack))),
        ];
        let offsets = OffsetBuffer::from_lengths(lengths);
        columns.into_iter().map(|items| Ok(Arc::new(lists(offsets.clone(), items)?) as ArrayRef)).collect()
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        let values = doubles(values)?;
        let selected = selection(filter, Some(&values));
        let [weights, slacks] = [1, 0].map(|number| Arc::new(Int64Array::from_value(number, values.len())) as ArrayRef);
        [values, weights, slacks]
            .iter()
            .map(|items| Ok(Arc::new(singletons(items, selected.as_ref())?) as ArrayRef))
            .collect()
    }

    fn evaluate(&mut self, emitted: EmitTo) -> Result<ArrayRef> {
        let mut summaries = self.take(emitted);
        let found =
            answers(&self.empty.parts, summaries.len(), |group, part| summaries.get_mut(group)?.quantile(part))?;
        cast_number(&found, &self.empty.kind)
    }

    fn size(&self) -> usize {
        self.bytes + self.summaries.capacity() * size_of::<Summary>()
    }
}

fn doubles(arguments: &[ArrayRef]) -> Result<ArrayRef> {
    let Some(values) = arguments.first() else { return internal_err!("it takes a number") };
    cast_number(values, &DataType::Float64)
}

/// For each group one double, or an array of them; NULL without values. `find` gets a group and a part.
fn answers(parts: &Parts, groups: usize, mut find: impl FnMut(usize, f64) -> Option<f64>) -> Result<ArrayRef> {
    let (mut found, mut lengths) = (Vec::new(), Vec::with_capacity(groups));
    for group in 0..groups {
        let before = found.len();
        found.extend(parts.parts.iter().map_while(|part| find(group, *part)));
        lengths.push(found.len() - before);
    }
    if !parts.is_array {
        let mut found = found.into_iter();
        return Ok(Arc::new(
            lengths.iter().map(|length| found.by_ref().take(*length).next()).collect::<Float64Array>(),
        ));
    }
    let nulls: NullBuffer = lengths.iter().map(|length| *length > 0).collect();
    let (item, offsets) = (Field::new_list_field(DataType::Float64, true), OffsetBuffer::from_lengths(lengths));
    Ok(Arc::new(ListArray::try_new(Arc::new(item), offsets, Arc::new(Float64Array::from(found)), Some(nulls))?))
}
