//! `array_agg`, `listagg` and `string_agg` with `ORDER BY` or `DISTINCT`, and `collect_union`, by groups. Pure.
//!
//! The states are those of DataFusion's accumulators: a sorted list of values, and unless these are their own keys, a list of keys.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, BooleanArray, ListArray, StructArray, UInt32Array};
use arrow::buffer::NullBuffer;
use arrow::compute::{SortOptions, cast, take};
use arrow::datatypes::{ArrowNativeType, DataType, FieldRef};
use arrow::row::{RowConverter, SortField};
use datafusion::common::cast::{as_binary_view_array, as_list_array, as_struct_array};
use datafusion::common::internal_err;
use datafusion::error::Result;
use datafusion::logical_expr::{EmitTo, GroupsAccumulator};
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use datafusion::physical_expr::expressions::Literal;
use lake_kernels::group_lists::{flatten, join_items, selection, sort_items};

use super::lists::ListAccumulator;

pub(super) struct SortedLists {
    call: AggregateFunctionExpr,
    kind: Kind,
    values: ListAccumulator,
    /// With the struct that each value has.
    keys: Option<(ListAccumulator, FieldRef)>,
    /// For each key; empty when values keep their order.
    order: Vec<SortOptions>,
}

enum Kind {
    Array,
    /// It takes the items of arrays.
    Union,
    /// With the delimiter.
    Joined(Vec<u8>),
}

impl SortedLists {
    /// `None` for other calls, and for those that their own accumulator refuses.
    pub(super) fn try_new(call: &AggregateFunctionExpr) -> Result<Option<Self>> {
        let kind = match call.fun().name() {
            "array_agg" | "lake_distinct_array_agg" => Some(Kind::Array),
            "spark_collect_union" => Some(Kind::Union),
            "string_agg" | "lake_distinct_string_agg" | "spark_listagg" => delimiter(call).map(Kind::Joined),
            _ => None,
        };
        let Some(kind) = kind.filter(|_| call.create_accumulator().is_ok()) else { return Ok(None) };
        let item =
            |state: FieldRef| if let DataType::List(item) = state.data_type() { Some(Arc::clone(item)) } else { None };
        let mut items = call.state_fields()?.into_iter().map_while(item);
        let Some(value) = items.next() else { return Ok(None) };
        let keys = items.next().map(|keys| (ListAccumulator::new(Arc::clone(&keys)), keys));
        let is_set = call.is_distinct() || matches!(kind, Kind::Union);
        let mut order: Vec<SortOptions> = call.order_bys().iter().map(|key| key.options).collect();
        if is_set && order.is_empty() {
            order.push(SortOptions::default());
        }
        let values = if is_set { ListAccumulator::sets(value)? } else { ListAccumulator::new(value) };
        Ok(Some(Self { call: call.clone(), kind, values, keys, order }))
    }

    /// The rows that pass the filter and have a value that counts.
    fn selected(&self, values: &ArrayRef, filter: Option<&BooleanArray>) -> Option<BooleanArray> {
        let ignores_nulls = !matches!(self.kind, Kind::Array) || self.call.ignore_nulls();
        selection(filter, ignores_nulls.then_some(values)).map(|rows| BooleanArray::new(rows.into_inner(), None))
    }

    /// Adds the items of lists, and those of the lists of their keys.
    fn add_items(&mut self, lists: &ListArray, keys: Option<&ArrayRef>, groups: &[usize], count: usize) -> Result<()> {
        let (values, item_groups) = flatten(lists, groups)?;
        let selected = self.selected(&values, None);
        if let Some(((known, _), keys)) = self.keys.as_mut().zip(keys) {
            let (keys, _) = flatten(as_list_array(keys)?, groups)?;
            known.update_batch(&[keys], &item_groups, selected.as_ref(), count)?;
        }
        self.values.update_batch(&[values], &item_groups, selected.as_ref(), count)
    }

    /// The values and the keys as they came, and the positions of their items in the sorted order.
    fn sort(&mut self, emit_to: EmitTo) -> Result<(ListArray, Option<ListArray>, Vec<u32>)> {
        let values = self.values.take_lists(emit_to)?;
        let keys = self.keys.as_mut().map(|(keys, _)| keys.take_lists(emit_to)).transpose()?;
        if self.order.is_empty() {
            let positions = (0..).take(values.values().len()).collect();
            return Ok((values, keys, positions));
        }
        let columns = match &keys {
            Some(keys) => as_struct_array(keys.values())?.columns(),
            None => std::slice::from_ref(values.values()),
        };
        let field = |(column, options): (&ArrayRef, &SortOptions)| {
            SortField::new_with_options(column.data_type().clone(), *options)
        };
        let rows = RowConverter::new(columns.iter().zip(&self.order).map(field).collect())?.convert_columns(columns)?;
        let mut positions = sort_items(values.offsets(), &rows);
        // The planner turns an order around to share a sort with another call.
        if self.call.is_reversed() {
            values.offsets().windows(2).for_each(|ends| positions[ends[0].as_usize()..ends[1].as_usize()].reverse());
        }
        Ok((values, keys, positions))
    }
}

/// It is used up by `state` or `evaluate`.
impl GroupsAccumulator for SortedLists {
    fn update_batch(
        &mut self,
        columns: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        let Some(([values, ..], keys)) = columns.split_at_checked(self.call.expressions().len()) else {
            return internal_err!("{} has no values", self.call.name());
        };
        if matches!(self.kind, Kind::Union) {
            let (item, offsets, items, _) = as_list_array(values)?.clone().into_parts();
            let lists = ListArray::try_new(item, offsets, items, selection(filter, Some(values)))?;
            return self.add_items(&lists, None, groups, count);
        }
        let selected = self.selected(values, filter);
        if let Some((known, item)) = &mut self.keys {
            known.update_batch(&[into_struct(item, keys)?], groups, selected.as_ref(), count)?;
        }
        self.values.update_batch(std::slice::from_ref(values), groups, selected.as_ref(), count)
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        let [values, keys @ ..] = states else { return internal_err!("{} has no state", self.call.name()) };
        self.add_items(as_list_array(values)?, keys.first(), groups, count)
    }

    fn state(&mut self, emit_to: EmitTo) -> Result<Vec<ArrayRef>> {
        let (values, keys, positions) = self.sort(emit_to)?;
        let positions = UInt32Array::from(positions);
        std::iter::once(values).chain(keys).map(|lists| reorder(lists, &positions, None)).collect()
    }

    fn evaluate(&mut self, emit_to: EmitTo) -> Result<ArrayRef> {
        let (values, _, positions) = self.sort(emit_to)?;
        let positions = UInt32Array::from(positions);
        match &self.kind {
            Kind::Union => reorder(values, &positions, None),
            Kind::Array => {
                let nulls = values.offsets().lengths().map(|length| length > 0).collect();
                reorder(values, &positions, Some(nulls))
            }
            Kind::Joined(delimiter) => {
                let items = take(&to_bytes(values.values())?, &positions, None)?;
                let joined = join_items(values.offsets(), as_binary_view_array(&items)?, delimiter);
                Ok(cast(&joined, self.call.field().data_type())?)
            }
        }
    }

    fn convert_to_state(&self, columns: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        let Some(mut each) = Self::try_new(&self.call)? else { return internal_err!("a call has changed its kind") };
        let rows = Vec::from_iter(0..columns.first().map_or(0, Array::len));
        each.update_batch(columns, &rows, filter, rows.len())?;
        each.state(EmitTo::All)
    }

    fn size(&self) -> usize {
        self.values.size() + self.keys.as_ref().map_or(0, |(keys, _)| keys.size())
    }
}

/// NULL stands for none.
fn delimiter(call: &AggregateFunctionExpr) -> Option<Vec<u8>> {
    let bytes = to_bytes(&call.expressions().get(1)?.downcast_ref::<Literal>()?.value().to_array().ok()?).ok()?;
    Some(as_binary_view_array(&bytes).ok()?.iter().next()?.unwrap_or_default().to_vec())
}

fn to_bytes(values: &ArrayRef) -> Result<ArrayRef> {
    let views = if values.data_type().is_string() { DataType::Utf8View } else { DataType::BinaryView };
    Ok(cast(&cast(values, &views)?, &DataType::BinaryView)?)
}

fn into_struct(item: &FieldRef, keys: &[ArrayRef]) -> Result<ArrayRef> {
    let DataType::Struct(fields) = item.data_type() else { return internal_err!("the keys of a value are a struct") };
    let keys = keys.iter().zip(fields).map(|(key, field)| cast(key, field.data_type()));
    Ok(Arc::new(StructArray::try_new(fields.clone(), keys.collect::<Result<_, _>>()?, None)?))
}

fn reorder(lists: ListArray, positions: &UInt32Array, nulls: Option<NullBuffer>) -> Result<ArrayRef> {
    let (item, offsets, items, _) = lists.into_parts();
    Ok(Arc::new(ListArray::try_new(item, offsets, take(&items, positions, None)?, nulls)?))
}
