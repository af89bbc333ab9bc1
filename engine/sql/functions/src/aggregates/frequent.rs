//! The value that is there most often. Pure.

use std::cmp::Ordering;
use std::collections::HashMap;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, BooleanArray, Int64Array, UInt64Array};
use arrow::compute::take;
use arrow::datatypes::{ArrowNativeType, DataType};
use arrow::row::{RowConverter, SortField};
use datafusion::common::cast::{as_int64_array, as_list_array};
use datafusion::common::{ScalarValue, internal_err, resources_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF, EmitTo, GroupsAccumulator};
use lake_kernels::group_lists::{flatten, lists, selection, singletons};
use lake_kernels::value_counts::{GroupedCounts, ValueCounts};

use super::aggregate::{Aggregate, list};
use crate::arguments::{Kind, takes};

/// `tie` is how the result compares with other values that are there as often.
pub(super) fn mode(name: &str, tie: Ordering) -> Arc<AggregateUDF> {
    let first = |types: &[DataType]| types.first().cloned().unwrap_or(DataType::Null);
    let state = move |types: &[DataType]| {
        vec![DataType::new_list(first(types), true), DataType::new_list(DataType::Int64, true)]
    };
    let start = move |arguments: AccumulatorArgs<'_>| -> Result<Box<dyn Accumulator>> {
        Ok(Box::new(Mode { counts: HashMap::new(), kind: arguments.return_type().clone(), tie }))
    };
    Aggregate::new(name, takes(1, &[Kind::Any]), move |types| Ok(first(types)), state, start)
        .with_groups(move |arguments| Modes::try_new(arguments.return_type(), tie))
        .build()
}

#[derive(Debug)]
struct Mode {
    counts: HashMap<ScalarValue, i64>,
    kind: DataType,
    tie: Ordering,
}

impl Mode {
    fn add(&mut self, value: ScalarValue, count: i64) {
        if !value.is_null() {
            *self.counts.entry(value).or_default() += count;
        }
    }
}

impl Accumulator for Mode {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        let [values] = values else { return internal_err!("it takes one value") };
        for row in 0..values.len() {
            self.add(ScalarValue::try_from_array(values, row)?.compacted(), 1);
        }
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        let (values, counts): (Vec<ScalarValue>, Vec<i64>) = self.counts.drain().unzip();
        Ok(vec![list(values, &self.kind), list(counts, &DataType::Int64)])
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let [values, counts] = states else { return internal_err!("its state is values and counts") };
        for (values, counts) in as_list_array(values)?.iter().zip(as_list_array(counts)?.iter()) {
            let (Some(values), Some(counts)) = (values, counts) else { continue };
            for (row, count) in as_int64_array(&counts)?.iter().enumerate() {
                self.add(ScalarValue::try_from_array(&values, row)?.compacted(), count.unwrap_or_default());
            }
        }
        Ok(())
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let most = self.counts.iter().reduce(|most, other| {
            let is_before = other.0.partial_cmp(most.0) == Some(self.tie);
            if other.1 > most.1 || (other.1 == most.1 && is_before) { other } else { most }
        });
        most.map_or_else(|| ScalarValue::try_new_null(&self.kind), |(value, _)| Ok(value.clone()))
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.counts.keys().map(|value| value.size() + size_of::<i64>()).sum::<usize>()
    }
}

/// The same for many groups.
struct Modes {
    converter: RowConverter,
    counts: ValueCounts,
    groups: usize,
    tie: Ordering,
}

impl Modes {
    /// `None` for types that the row format orders in another way, or does not give back.
    fn try_new(kind: &DataType, tie: Ordering) -> Result<Option<Box<dyn GroupsAccumulator>>> {
        if kind.is_nested() || matches!(kind, DataType::Null | DataType::Dictionary(..)) {
            return Ok(None);
        }
        let converter = RowConverter::new(vec![SortField::new(kind.clone())])?;
        Ok(Some(Box::new(Self { converter, counts: ValueCounts::default(), groups: 0, tie })))
    }

    fn take(&mut self, emitted: EmitTo) -> Result<GroupedCounts> {
        let count = if let EmitTo::First(count) = emitted { count } else { self.groups };
        let grouped = self.counts.by_group(count)?;
        self.counts.remove_first(count)?;
        self.groups -= count;
        Ok(grouped)
    }

    fn decode<'a>(&self, rows: impl Iterator<Item = &'a [u8]>) -> Result<ArrayRef> {
        let (parser, rows): (_, Vec<&[u8]>) = (self.converter.parser(), rows.collect());
        // Arrow would panic.
        if i32::try_from(rows.iter().map(|row| row.len()).sum::<usize>()).is_err() {
            return resources_err!("the values of mode take more than 2 GiB in one partition; use more partitions");
        }
        let columns = self.converter.convert_rows(rows.iter().map(|row| parser.parse(row)))?;
        columns.into_iter().next().map_or_else(|| internal_err!("a mode has one column"), Ok)
    }
}

impl GroupsAccumulator for Modes {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        self.groups = count;
        let (rows, selected) = (self.converter.convert_columns(values)?, selection(filter, values.first()));
        self.counts.add_rows(&rows, groups, selected.as_ref(), None)?;
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        let [values, counts] = states else { return internal_err!("its state is values and counts") };
        self.groups = count;
        let (counts, _) = flatten(as_list_array(counts)?, groups)?;
        let (values, groups) = flatten(as_list_array(values)?, groups)?;
        let rows = self.converter.convert_columns(&[values])?;
        self.counts.add_rows(&rows, &groups, None, Some(as_int64_array(&counts)?.values().as_ref()))?;
        Ok(())
    }

    fn state(&mut self, emitted: EmitTo) -> Result<Vec<ArrayRef>> {
        let GroupedCounts { offsets, values, counts } = self.take(emitted)?;
        let values = lists(offsets.clone(), self.decode(values.iter().flatten())?)?;
        Ok(vec![Arc::new(values), Arc::new(lists(offsets, Arc::new(Int64Array::from(counts)))?)])
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        let [values] = values else { return internal_err!("it takes one value") };
        let selected = selection(filter, Some(values));
        let ones: ArrayRef = Arc::new(Int64Array::from_value(1, values.len()));
        Ok(vec![Arc::new(singletons(values, selected.as_ref())?), Arc::new(singletons(&ones, selected.as_ref())?)])
    }

    fn evaluate(&mut self, emitted: EmitTo) -> Result<ArrayRef> {
        let GroupedCounts { offsets, values, counts } = self.take(emitted)?;
        let better = |most: usize, other: usize| match counts[other].cmp(&counts[most]) {
            Ordering::Greater => other,
            Ordering::Equal if values.value(other).cmp(values.value(most)) == self.tie => other,
            _ => most,
        };
        let (mut modes, mut places) = (Vec::new(), Vec::with_capacity(offsets.len()));
        for group in offsets.windows(2) {
            let mode = (group[0].as_usize()..group[1].as_usize()).reduce(better);
            places.push(mode.map(|_| modes.len() as u64));
            modes.extend(mode.map(|at| values.value(at)));
        }
        Ok(take(&self.decode(modes.into_iter())?, &UInt64Array::from(places), None)?)
    }

    fn size(&self) -> usize {
        // A state has each value once for each group, and is decoded beside that.
        self.counts.bytes() + self.counts.grouped_bytes()
    }
}
