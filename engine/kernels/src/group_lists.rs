//! The lists that are states of aggregates, and the rows that go into them. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, BooleanArray, ListArray, UInt64Array};
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::compute::{filter, take};
use arrow::datatypes::{ArrowNativeType, Field};
use arrow::error::ArrowError;

/// NULL for the rows that the `FILTER` of an aggregate leaves out, and for those that are NULL in `values`.
pub fn selection(filter: Option<&BooleanArray>, values: Option<&ArrayRef>) -> Option<NullBuffer> {
    let passing = filter.and_then(|filter| NullBuffer::union(Some(&filter.values().clone().into()), filter.nulls()));
    NullBuffer::union(passing.as_ref(), values.and_then(|values| values.logical_nulls()).as_ref())
}

/// For each row a list of its value, which is empty for the rows that are NULL in `selection`.
///
/// # Errors
/// Those of Arrow when it copies values.
pub fn singletons(values: &ArrayRef, selection: Option<&NullBuffer>) -> Result<ListArray, ArrowError> {
    let is_selected = |row: usize| selection.is_none_or(|selection| selection.is_valid(row));
    let offsets = OffsetBuffer::from_lengths((0..values.len()).map(|row| usize::from(is_selected(row))));
    let items = match selection {
        Some(selection) => filter(values, &BooleanArray::new(selection.inner().clone(), None))?,
        None => Arc::clone(values),
    };
    lists(offsets, items)
}

/// Lists as states have them: none is NULL, but their items may be.
///
/// # Errors
/// When the offsets reach beyond the items.
pub fn lists(offsets: OffsetBuffer<i32>, items: ArrayRef) -> Result<ListArray, ArrowError> {
    ListArray::try_new(Arc::new(Field::new_list_field(items.data_type().clone(), true)), offsets, items, None)
}

/// The items of all lists, and for each the group of its list.
///
/// # Errors
/// Those of Arrow when it copies items.
pub fn flatten(lists: &ListArray, groups: &[usize]) -> Result<(ArrayRef, Vec<usize>), ArrowError> {
    let offsets = lists.value_offsets();
    let items = |row: usize| offsets[row].as_usize()..offsets[row + 1].as_usize();
    let rows = (0..lists.len()).filter(|row| lists.is_valid(*row));
    let mut item_groups = Vec::new();
    rows.clone().for_each(|row| item_groups.resize(item_groups.len() + items(row).len(), groups[row]));
    let (start, end) = (offsets[0].as_usize(), offsets[lists.len()].as_usize());
    if item_groups.len() == end - start {
        return Ok((lists.values().slice(start, end - start), item_groups));
    }
    let indices: ArrayRef = Arc::new(UInt64Array::from_iter_values(rows.flat_map(items).map(|item| item as u64)));
    Ok((take(lists.values(), &indices, None)?, item_groups))
}

/// Where the items of each of the first `count` groups begin: as offsets of lists, and as places to fill.
pub(crate) fn group_offsets(
    groups: impl Iterator<Item = usize>,
    count: usize,
) -> Result<(OffsetBuffer<i32>, Vec<usize>), ArrowError> {
    let mut lengths = vec![0; count];
    groups.filter(|group| *group < count).for_each(|group| lengths[group] += 1);
    let items: usize = lengths.iter().sum();
    if i32::try_from(items).is_err() {
        return Err(ArrowError::OffsetOverflowError(items));
    }
    let offsets = OffsetBuffer::<i32>::from_lengths(lengths);
    let starts = offsets.iter().take(count).map(|offset| offset.as_usize()).collect();
    Ok((offsets, starts))
}

pub(crate) fn total(offsets: &OffsetBuffer<i32>) -> usize {
    offsets[offsets.len() - 1].as_usize()
}
