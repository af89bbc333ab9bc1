//! Collects the distinct arguments of each group, and computes an aggregate of them at the end. Pure.
//!
//! Arguments are kept in Arrow's row format, so one kind of set serves all types. The state of a group is a list of such rows.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, BooleanArray, LargeBinaryBuilder, ListBuilder, new_empty_array};
use arrow::buffer::NullBuffer;
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field};
use arrow::row::{RowConverter, Rows, SortField};
use datafusion::common::cast::{as_generic_binary_array, as_list_array};
use datafusion::common::utils::normalize_float_zero;
use datafusion::common::{HashSet, ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF, EmitTo, GroupsAccumulator};
use datafusion::physical_expr::aggregate::{AggregateExprBuilder, AggregateFunctionExpr};

/// The allocator hands out multiples of so many bytes.
const ALLOCATION_STEP: usize = 16;

pub(super) fn state_item() -> Field {
    Field::new_list_field(DataType::LargeBinary, true)
}

#[derive(Debug)]
pub(super) struct DistinctRows {
    /// The call without `DISTINCT`.
    inner: AggregateFunctionExpr,
    types: Vec<DataType>,
    converter: RowConverter,
    groups: Vec<RowSet>,
    /// The sum of the sizes of `groups`.
    heap_bytes: usize,
}

impl DistinctRows {
    pub(super) fn new(function: &Arc<AggregateUDF>, arguments: &AccumulatorArgs<'_>) -> Result<Self> {
        let inner = AggregateExprBuilder::new(Arc::clone(function), arguments.exprs.to_vec())
            .schema(Arc::new(arguments.schema.clone()))
            .alias(arguments.name)
            .with_ignore_nulls(arguments.ignore_nulls)
            .build()?;
        // Bad constants are refused before any row is read.
        inner.create_accumulator()?;
        let types: Vec<DataType> = arguments.expr_fields.iter().map(|field| field.data_type().clone()).collect();
        let converter = RowConverter::new(types.iter().cloned().map(SortField::new).collect())?;
        Ok(Self { inner, types, converter, groups: Vec::new(), heap_bytes: 0 })
    }

    /// A count is the size of a set without NULL, so its rows are never decoded.
    fn is_count(&self) -> bool {
        self.inner.fun().name() == "count"
    }

    fn encode(&self, values: &[ArrayRef]) -> Result<Rows> {
        let values: Vec<ArrayRef> = values.iter().map(normalize_float_zero).collect();
        Ok(self.converter.convert_columns(&values)?)
    }

    /// Has NULL for the rows that are left out.
    fn selection(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Option<NullBuffer> {
        let nulls = values.first().filter(|_| self.is_count()).and_then(|values| values.logical_nulls());
        let passing = filter
            .and_then(|filter| NullBuffer::union(Some(&NullBuffer::new(filter.values().clone())), filter.nulls()));
        NullBuffer::union(nulls.as_ref(), passing.as_ref())
    }

    fn insert(&mut self, group: usize, row: &[u8]) -> Result<()> {
        let Some(set) = self.groups.get_mut(group) else { return internal_err!("there is no group {group}") };
        if !set.rows.contains(row) {
            self.heap_bytes -= set.size();
            set.rows.insert(row.into());
            set.row_bytes += row.len().next_multiple_of(ALLOCATION_STEP);
            self.heap_bytes += set.size();
        }
        Ok(())
    }

    fn take(&mut self, emitted: EmitTo) -> Vec<RowSet> {
        let sets = emitted.take_needed(&mut self.groups);
        self.heap_bytes -= sets.iter().map(RowSet::size).sum::<usize>();
        sets
    }

    fn result(&self, set: &RowSet) -> Result<ScalarValue> {
        if self.is_count() {
            return Ok(ScalarValue::Int64(i64::try_from(set.rows.len()).ok()));
        }
        let mut accumulator = self.inner.create_accumulator()?;
        if !set.rows.is_empty() {
            // The order of a hash set differs from run to run, and with it would the rounding of doubles.
            let mut rows: Vec<&[u8]> = set.iter().collect();
            rows.sort_unstable();
            let parser = self.converter.parser();
            let mut values = self.converter.convert_rows(rows.into_iter().map(|row| parser.parse(row)))?;
            // The row format decodes a dictionary as its values.
            for (column, kind) in values.iter_mut().zip(&self.types) {
                *column = cast(column.as_ref(), kind)?;
            }
            accumulator.update_batch(&values)?;
        }
        accumulator.evaluate()
    }
}

impl GroupsAccumulator for DistinctRows {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        self.groups.resize_with(count, RowSet::default);
        let (rows, selection) = (self.encode(values)?, self.selection(values, filter));
        for (at, (row, group)) in rows.iter().zip(groups).enumerate() {
            if selection.as_ref().is_none_or(|selection| selection.is_valid(at)) {
                self.insert(*group, row.data())?;
            }
        }
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        let [lists] = states else { return internal_err!("the state of distinct rows is one list") };
        self.groups.resize_with(count, RowSet::default);
        for (list, group) in as_list_array(lists)?.iter().zip(groups) {
            let Some(rows) = list else { continue };
            for row in as_generic_binary_array::<i64>(&rows)?.iter().flatten() {
                self.insert(*group, row)?;
            }
        }
        Ok(())
    }

    fn state(&mut self, emitted: EmitTo) -> Result<Vec<ArrayRef>> {
        Ok(vec![to_lists(self.take(emitted).into_iter().map(|set| set.rows))])
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        let (rows, selection) = (self.encode(values)?, self.selection(values, filter));
        let is_selected = |at: usize| selection.as_ref().is_none_or(|selection| selection.is_valid(at));
        Ok(vec![to_lists(rows.iter().enumerate().map(|(at, row)| is_selected(at).then_some(row)))])
    }

    fn evaluate(&mut self, emitted: EmitTo) -> Result<ArrayRef> {
        let sets = self.take(emitted);
        if sets.is_empty() {
            return Ok(new_empty_array(self.inner.field().data_type()));
        }
        let results: Vec<ScalarValue> = sets.into_iter().map(|set| self.result(&set)).collect::<Result<_>>()?;
        ScalarValue::iter_to_array(results)
    }

    fn size(&self) -> usize {
        self.groups.capacity() * size_of::<RowSet>() + self.heap_bytes
    }
}

/// For an aggregate without keys, and for a window, which asks for a result many times.
#[derive(Debug)]
pub(super) struct OneGroup(DistinctRows);

impl OneGroup {
    pub(super) fn new(mut rows: DistinctRows) -> Self {
        rows.groups.push(RowSet::default());
        Self(rows)
    }
}

impl Accumulator for OneGroup {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        self.0.update_batch(values, &all_in_first_group(values), None, 1)
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        self.0.merge_batch(states, &all_in_first_group(states), 1)
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![ScalarValue::try_from_array(&to_lists(self.0.groups.iter().map(RowSet::iter)), 0)?])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let [set] = self.0.groups.as_slice() else { return internal_err!("expected one group") };
        self.0.result(set)
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.0.size()
    }
}

#[derive(Debug, Default)]
struct RowSet {
    rows: HashSet<Box<[u8]>>,
    row_bytes: usize,
}

impl RowSet {
    fn iter(&self) -> impl Iterator<Item = &[u8]> {
        self.rows.iter().map(|row| &**row)
    }

    fn size(&self) -> usize {
        self.rows.allocation_size() + self.row_bytes
    }
}

fn to_lists<R: AsRef<[u8]>>(groups: impl Iterator<Item = impl IntoIterator<Item = R>>) -> ArrayRef {
    let mut lists = ListBuilder::new(LargeBinaryBuilder::new()).with_field(state_item());
    for rows in groups {
        for row in rows {
            lists.values().append_value(row);
        }
        lists.append(true);
    }
    let mut lists = lists.finish();
    // A spill reserves memory by the capacity of the buffers.
    lists.shrink_to_fit();
    Arc::new(lists)
}

fn all_in_first_group(columns: &[ArrayRef]) -> Vec<usize> {
    vec![0; columns.first().map_or(0, |column| column.len())]
}
