//! Collects the distinct arguments of each group, and computes an aggregate of them at the end. Pure.
//!
//! Arguments are kept in Arrow's row format, so one kind of set serves all types. The state of a group is a list of such rows.

use std::ops::Range;
use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray, Int64Array, LargeBinaryArray, new_empty_array};
use arrow::buffer::NullBuffer;
use arrow::compute::cast;
use arrow::datatypes::{ArrowNativeType, DataType, Field};
use arrow::row::{RowConverter, Rows, SortField};
use datafusion::common::cast::{as_generic_binary_array, as_list_array};
use datafusion::common::utils::normalize_float_zero;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF, EmitTo, GroupsAccumulator};
use datafusion::physical_expr::aggregate::{AggregateExprBuilder, AggregateFunctionExpr};
use lake_kernels::group_lists::{flatten, lists, selection, singletons};
use lake_kernels::value_counts::{GroupedCounts, ValueCounts};

pub(super) fn state_item() -> Field {
    Field::new_list_field(DataType::LargeBinary, true)
}

#[derive(Debug)]
pub(super) struct DistinctRows {
    /// The call without `DISTINCT`.
    inner: AggregateFunctionExpr,
    types: Vec<DataType>,
    converter: RowConverter,
    rows: ValueCounts,
    groups: usize,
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
        Ok(Self { inner, types, converter, rows: ValueCounts::default(), groups: 0 })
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
        selection(filter, values.first().filter(|_| self.is_count()))
    }

    /// What `read` makes of the first groups, which are forgotten then.
    fn emit<T>(&mut self, emitted: EmitTo, read: impl FnOnce(&Self, usize) -> Result<T>) -> Result<T> {
        let count = if let EmitTo::First(count) = emitted { count } else { self.groups };
        let read = read(self, count)?;
        self.rows.remove_first(count)?;
        self.groups -= count;
        Ok(read)
    }

    fn states(&self, count: usize) -> Result<ArrayRef> {
        let GroupedCounts { offsets, values, .. } = self.rows.by_group(count)?;
        Ok(Arc::new(lists(offsets, Arc::new(values))?))
    }

    fn results(&self, count: usize) -> Result<ArrayRef> {
        if self.is_count() {
            return Ok(Arc::new(Int64Array::from(self.rows.sizes(count))));
        }
        if count == 0 {
            return Ok(new_empty_array(self.inner.field().data_type()));
        }
        let GroupedCounts { offsets, values, .. } = self.rows.by_group(count)?;
        let result = |group: &[i32]| self.result(&values, group[0].as_usize()..group[1].as_usize());
        ScalarValue::iter_to_array(offsets.windows(2).map(result).collect::<Result<Vec<ScalarValue>>>()?)
    }

    fn result(&self, all: &LargeBinaryArray, group: Range<usize>) -> Result<ScalarValue> {
        let mut accumulator = self.inner.create_accumulator()?;
        if !group.is_empty() {
            // The order of arrival differs from run to run, and with it would the rounding of doubles.
            let mut rows: Vec<&[u8]> = group.map(|at| all.value(at)).collect();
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
        self.groups = count;
        let (rows, selection) = (self.encode(values)?, self.selection(values, filter));
        self.rows.add_rows(&rows, groups, selection.as_ref(), None)?;
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        let [lists] = states else { return internal_err!("the state of distinct rows is one list") };
        self.groups = count;
        let (rows, groups) = flatten(as_list_array(lists)?, groups)?;
        Ok(self.rows.add_bytes(as_generic_binary_array::<i64>(&rows)?, &groups)?)
    }

    fn state(&mut self, emitted: EmitTo) -> Result<Vec<ArrayRef>> {
        Ok(vec![self.emit(emitted, Self::states)?])
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        let rows: ArrayRef = Arc::new(LargeBinaryArray::from_iter_values(self.encode(values)?.iter()));
        Ok(vec![Arc::new(singletons(&rows, self.selection(values, filter).as_ref())?)])
    }

    fn evaluate(&mut self, emitted: EmitTo) -> Result<ArrayRef> {
        self.emit(emitted, Self::results)
    }

    fn size(&self) -> usize {
        // A state has each value once for each group, and is built beside the table.
        self.rows.bytes() + self.rows.grouped_bytes()
    }
}

/// For an aggregate without keys, and for a window, which asks for a result many times.
#[derive(Debug)]
pub(super) struct OneGroup(DistinctRows);

impl OneGroup {
    pub(super) fn new(mut rows: DistinctRows) -> Self {
        rows.groups = 1;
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
        Ok(vec![ScalarValue::try_from_array(&self.0.states(1)?, 0)?])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        if self.0.is_count() {
            return Ok(ScalarValue::Int64(i64::try_from(self.0.rows.pairs()).ok()));
        }
        let GroupedCounts { values, counts, .. } = self.0.rows.by_group(1)?;
        self.0.result(&values, 0..counts.len())
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.0.size()
    }
}

fn all_in_first_group(columns: &[ArrayRef]) -> Vec<usize> {
    vec![0; columns.first().map_or(0, |column| column.len())]
}
