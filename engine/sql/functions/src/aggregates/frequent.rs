//! The value that is there most often. Pure.

use std::cmp::Ordering;
use std::collections::HashMap;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, BooleanArray, Int64Array, UInt64Array};
use arrow::buffer::{NullBuffer, OffsetBuffer};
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

use super::aggregate::{Aggregate, constant, list};
use crate::arguments::{Kind, takes};

/// `tie` is how the result compares with other values that are there as often.
pub(super) fn mode(name: &str, tie: Ordering) -> Arc<AggregateUDF> {
    Aggregate::new(
        name,
        takes(1, &[Kind::Any]),
        |types| Ok(first(types)),
        state,
        move |arguments| Ok(Mode::start(&arguments, Choice::One(tie))),
    )
    .with_groups(move |arguments| Modes::try_new(&arguments, Choice::One(tie)))
    .build()
}

/// `mode()` of the pandas API. Its second argument says whether NULL is skipped.
pub(super) fn all_modes() -> Arc<AggregateUDF> {
    let choice = |arguments: &AccumulatorArgs<'_>| Choice::All {
        counts_nulls: constant(arguments, 1) == Some(&ScalarValue::Boolean(Some(false))),
    };
    let array = |types: &[DataType]| Ok(DataType::new_list(first(types), true));
    Aggregate::new("pandas_mode", takes(2, &[Kind::Any, Kind::Flag]), array, state, move |arguments| {
        Ok(Mode::start(&arguments, choice(&arguments)))
    })
    .with_groups(move |arguments| Modes::try_new(&arguments, choice(&arguments)))
    .build()
}

/// Which of the most frequent values make the result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Choice {
    /// The one that compares so with the others.
    One(Ordering),
    /// A sorted array.
    All { counts_nulls: bool },
}

impl Choice {
    const fn counts_nulls(self) -> bool {
        matches!(self, Self::All { counts_nulls: true })
    }
}

fn first(types: &[DataType]) -> DataType {
    types.first().cloned().unwrap_or(DataType::Null)
}

fn state(types: &[DataType]) -> Vec<DataType> {
    vec![DataType::new_list(first(types), true), DataType::new_list(DataType::Int64, true)]
}

fn value_type(arguments: &AccumulatorArgs<'_>) -> DataType {
    arguments.expr_fields.first().map_or(DataType::Null, |field| field.data_type().clone())
}

#[derive(Debug)]
struct Mode {
    counts: HashMap<ScalarValue, i64>,
    kind: DataType,
    choice: Choice,
}

impl Mode {
    fn start(arguments: &AccumulatorArgs<'_>, choice: Choice) -> Box<dyn Accumulator> {
        Box::new(Self { counts: HashMap::new(), kind: value_type(arguments), choice })
    }

    fn add(&mut self, value: ScalarValue, count: i64) {
        if !value.is_null() || self.choice.counts_nulls() {
            *self.counts.entry(value).or_default() += count;
        }
    }

    fn all(&self) -> ScalarValue {
        let most = self.counts.values().max();
        let modes = self.counts.iter().filter(|(_, count)| Some(*count) == most).map(|(value, _)| value.clone());
        let mut modes: Vec<ScalarValue> = modes.collect();
        modes.sort_by(|one, other| one.partial_cmp(other).unwrap_or(Ordering::Equal));
        list(modes, &self.kind)
    }
}

impl Accumulator for Mode {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        let [values, ..] = values else { return internal_err!("it takes a value") };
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
        let Choice::One(tie) = self.choice else { return Ok(self.all()) };
        let most = self.counts.iter().reduce(|most, other| {
            let is_before = other.0.partial_cmp(most.0) == Some(tie);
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
    choice: Choice,
}

impl Modes {
    /// `None` for types that the row format orders in another way, or does not give back.
    fn try_new(arguments: &AccumulatorArgs<'_>, choice: Choice) -> Result<Option<Box<dyn GroupsAccumulator>>> {
        let kind = value_type(arguments);
        if kind.is_nested() || matches!(kind, DataType::Null | DataType::Dictionary(..)) {
            return Ok(None);
        }
        let converter = RowConverter::new(vec![SortField::new(kind)])?;
        Ok(Some(Box::new(Self { converter, counts: ValueCounts::default(), groups: 0, choice })))
    }

    fn take(&mut self, emitted: EmitTo) -> Result<GroupedCounts> {
        let count = if let EmitTo::First(count) = emitted { count } else { self.groups };
        let grouped = self.counts.by_group(count)?;
        self.counts.remove_first(count)?;
        self.groups -= count;
        Ok(grouped)
    }

    fn selection(&self, values: &ArrayRef, filter: Option<&BooleanArray>) -> Option<NullBuffer> {
        selection(filter, (!self.choice.counts_nulls()).then_some(values))
    }

    fn all(&self, GroupedCounts { offsets, values, counts }: &GroupedCounts) -> Result<ArrayRef> {
        let (mut modes, mut lengths) = (Vec::new(), Vec::with_capacity(offsets.len()));
        for group in offsets.windows(2) {
            let places = group[0].as_usize()..group[1].as_usize();
            let most = counts[places.clone()].iter().max();
            let start = modes.len();
            modes.extend(places.filter(|at| counts.get(*at) == most).map(|at| values.value(at)));
            modes[start..].sort_unstable();
            lengths.push(modes.len() - start);
        }
        Ok(Arc::new(lists(OffsetBuffer::from_lengths(lengths), self.decode(modes.into_iter())?)?))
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
        let [values, ..] = values else { return internal_err!("it takes a value") };
        let rows = self.converter.convert_columns(std::slice::from_ref(values))?;
        self.counts.add_rows(&rows, groups, self.selection(values, filter).as_ref(), None)?;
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
        let [values, ..] = values else { return internal_err!("it takes a value") };
        let selected = self.selection(values, filter);
        let ones: ArrayRef = Arc::new(Int64Array::from_value(1, values.len()));
        Ok(vec![Arc::new(singletons(values, selected.as_ref())?), Arc::new(singletons(&ones, selected.as_ref())?)])
    }

    fn evaluate(&mut self, emitted: EmitTo) -> Result<ArrayRef> {
        let grouped = self.take(emitted)?;
        let Choice::One(tie) = self.choice else { return self.all(&grouped) };
        let GroupedCounts { offsets, values, counts } = grouped;
        let better = |most: usize, other: usize| match counts[other].cmp(&counts[most]) {
            Ordering::Greater => other,
            Ordering::Equal if values.value(other).cmp(values.value(most)) == tie => other,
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
