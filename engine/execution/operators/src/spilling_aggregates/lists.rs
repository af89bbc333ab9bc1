//! `array_agg`, `collect_list` and `collect_set` by groups. Pure.
//!
//! DataFusion keeps whole input batches for them, and counts 16 bytes for a string of any length. Here the values are copied as they
//! come, and sorted by group once.

use std::mem;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, BooleanArray, ListArray, UInt64Array, new_empty_array};
use arrow::buffer::NullBuffer;
use arrow::compute::{cast, interleave, take};
use arrow::datatypes::{ArrowNativeType, DataType, FieldRef};
use arrow::row::{RowConverter, SortField};
use datafusion::common::cast::as_list_array;
use datafusion::common::utils::take_function_args;
use datafusion::common::{internal_err, resources_err};
use datafusion::error::Result;
use datafusion::logical_expr::{EmitTo, GroupsAccumulator};
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use lake_kernels::group_lists::{flatten, order_by_group, selection, singletons};
use lake_kernels::value_counts::ValueCounts;
use lake_kernels::views::copy_strings;

/// Whether the state of the function is one list, and merging appends to it.
pub(super) fn is_list(function: &AggregateFunctionExpr) -> bool {
    matches!(function.fun().name(), "array_agg" | "spark_collect_list" | "spark_collect_set")
        && function.order_bys().is_empty()
}

/// For each item, its row and its position among the values.
pub(super) fn items(lists: ListArray) -> impl Iterator<Item = (usize, usize)> {
    (0..lists.len()).flat_map(move |row| {
        let start = lists.value_offsets()[row].as_usize();
        let length = if lists.is_valid(row) { lists.value_length(row).as_usize() } else { 0 };
        (start..start + length).map(move |item| (row, item))
    })
}

pub(super) struct ListAccumulator {
    item: FieldRef,
    ignores_nulls: bool,
    is_null_when_empty: bool,
    /// For a set: the values of each group so far, in Arrow's row format.
    seen: Option<(RowConverter, ValueCounts)>,
    /// Values, and the group of each.
    chunks: Vec<(ArrayRef, Vec<usize>)>,
    chunk_bytes: usize,
    groups: usize,
}

impl ListAccumulator {
    /// `None` for other functions.
    pub(super) fn try_new(function: &AggregateFunctionExpr) -> Result<Option<Self>> {
        let (name, result) = (function.fun().name(), function.field());
        let (true, DataType::List(item)) = (is_list(function), result.data_type()) else { return Ok(None) };
        let is_set = function.is_distinct() || name == "spark_collect_set";
        let mut lists = if is_set { Self::sets(Arc::clone(item))? } else { Self::new(Arc::clone(item)) };
        lists.ignores_nulls = name != "array_agg" || function.ignore_nulls();
        lists.is_null_when_empty = name == "array_agg";
        Ok(Some(lists))
    }

    /// Collects all values of each group in their order, NULL too.
    pub(super) fn new(item: FieldRef) -> Self {
        let chunks = Vec::new();
        Self { item, ignores_nulls: false, is_null_when_empty: false, seen: None, chunks, chunk_bytes: 0, groups: 0 }
    }

    /// As [`Self::new`], each value once.
    pub(super) fn sets(item: FieldRef) -> Result<Self> {
        let converter = RowConverter::new(vec![SortField::new(item.data_type().clone())])?;
        Ok(Self { seen: Some((converter, ValueCounts::default())), ..Self::new(item) })
    }

    /// NULL for the rows that are left out.
    fn selection(&self, values: &ArrayRef, filter: Option<&BooleanArray>) -> Option<NullBuffer> {
        selection(filter, self.ignores_nulls.then_some(values)).filter(|selected| selected.null_count() > 0)
    }

    /// `groups` has the group of each of `rows`.
    fn append(&mut self, values: &ArrayRef, rows: &[usize], mut groups: Vec<usize>) -> Result<()> {
        let mut values = self.select(values, rows)?;
        if let Some((converter, seen)) = &mut self.seen {
            let new = seen.add_rows(&converter.convert_columns(&[Arc::clone(&values)])?, &groups, None, None)?;
            groups = new.iter().map(|row| groups[*row]).collect();
            values = self.select(&values, &new)?;
        }
        if !groups.is_empty() {
            let values = copy_strings(&values)?;
            groups.shrink_to_fit();
            self.chunk_bytes += values.get_array_memory_size() + size_of_val(groups.as_slice());
            self.chunks.push((values, groups));
        }
        Ok(())
    }

    fn select(&self, values: &ArrayRef, rows: &[usize]) -> Result<ArrayRef> {
        Ok(cast(&take(values.as_ref(), &indices(rows), None)?, self.item.data_type())?)
    }

    pub(super) fn take_lists(&mut self, emit_to: EmitTo) -> Result<ListArray> {
        if emit_to != EmitTo::All {
            return internal_err!("lists are emitted all at once");
        }
        let chunks = mem::take(&mut self.chunks);
        let groups: Vec<&[usize]> = chunks.iter().map(|(_, groups)| groups.as_slice()).collect();
        let total: usize = groups.iter().map(|groups| groups.len()).sum();
        let Ok((offsets, sources)) = order_by_group(&groups, mem::take(&mut self.groups)) else {
            return resources_err!("the arrays of one partition have {total} items; use more partitions");
        };
        let arrays: Vec<&dyn Array> = chunks.iter().map(|(values, _)| values.as_ref()).collect();
        let values = if total == 0 { new_empty_array(self.item.data_type()) } else { interleave(&arrays, &sources)? };
        Ok(ListArray::try_new(Arc::clone(&self.item), offsets, values, None)?)
    }
}

/// It is used up by `state` or `evaluate`.
impl GroupsAccumulator for ListAccumulator {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        let [values] = take_function_args("array_agg", values)?;
        self.groups = count;
        let Some(selected) = self.selection(values, filter) else {
            return self.append(values, &Vec::from_iter(0..values.len()), groups.to_vec());
        };
        let rows: Vec<usize> = selected.valid_indices().collect();
        self.append(values, &rows, rows.iter().map(|row| groups[*row]).collect())
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        let [lists] = take_function_args("array_agg", states)?;
        let lists = as_list_array(lists)?;
        self.groups = count;
        let (values, groups) = flatten(lists, groups)?;
        self.append(&values, &Vec::from_iter(0..values.len()), groups)
    }

    fn state(&mut self, emit_to: EmitTo) -> Result<Vec<ArrayRef>> {
        Ok(vec![Arc::new(self.take_lists(emit_to)?)])
    }

    fn evaluate(&mut self, emit_to: EmitTo) -> Result<ArrayRef> {
        let (item, offsets, values, _) = self.take_lists(emit_to)?.into_parts();
        let nulls: Option<NullBuffer> =
            self.is_null_when_empty.then(|| offsets.lengths().map(|length| length > 0).collect());
        Ok(Arc::new(ListArray::try_new(item, offsets, values, nulls)?))
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        let [values] = take_function_args("array_agg", values)?;
        let (_, offsets, values, _) = singletons(values, self.selection(values, filter).as_ref())?.into_parts();
        let values = cast(&values, self.item.data_type())?;
        Ok(vec![Arc::new(ListArray::try_new(Arc::clone(&self.item), offsets, values, None)?)])
    }

    fn size(&self) -> usize {
        self.chunk_bytes + self.seen.as_ref().map_or(0, |(_, seen)| seen.bytes())
    }
}

fn indices(rows: &[usize]) -> UInt64Array {
    UInt64Array::from_iter_values(rows.iter().map(|row| *row as u64))
}
