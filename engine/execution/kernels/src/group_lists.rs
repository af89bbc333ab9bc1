//! The lists that are states of aggregates, and the rows that go into them. Pure.

use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, BinaryViewArray, BooleanArray, LargeBinaryArray, LargeBinaryBuilder, ListArray, UInt64Array,
};
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::compute::{filter, take};
use arrow::datatypes::{ArrowNativeType, Field};
use arrow::error::ArrowError;
use arrow::row::Rows;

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

/// A chunk, and a row in it.
pub type Position = (usize, usize);

/// For chunks with the group of each row: the offsets of one list for each of `count` groups, and their items in the order in
/// which they came.
///
/// # Errors
/// `OffsetOverflowError` for too many items.
pub fn order_by_group(chunks: &[&[usize]], count: usize) -> Result<(OffsetBuffer<i32>, Vec<Position>), ArrowError> {
    let (offsets, mut next) = group_offsets(chunks.iter().copied().flatten().copied(), count)?;
    let mut items = vec![(0, 0); total(&offsets)];
    for (chunk, groups) in chunks.iter().enumerate() {
        for (row, group) in groups.iter().enumerate() {
            items[next[*group]] = (chunk, row);
            next[*group] += 1;
        }
    }
    Ok((offsets, items))
}

/// The positions of all items, with those of each list sorted by their keys. Equal ones keep their order. The offsets begin at 0.
pub fn sort_items(offsets: &OffsetBuffer<i32>, keys: &Rows) -> Vec<u32> {
    let mut items: Vec<u32> = (0..).take(total(offsets)).collect();
    for ends in offsets.windows(2) {
        items[ends[0].as_usize()..ends[1].as_usize()].sort_by_key(|item| keys.row(*item as usize));
    }
    items
}

/// The items of each list as one value, with the delimiter between them. An empty list gives NULL, and no item may be NULL.
pub fn join_items(offsets: &OffsetBuffer<i32>, items: &BinaryViewArray, delimiter: &[u8]) -> LargeBinaryArray {
    let (mut joined, mut value) = (LargeBinaryBuilder::with_capacity(offsets.len(), 0), Vec::new());
    for ends in offsets.windows(2) {
        value.clear();
        for item in ends[0].as_usize()..ends[1].as_usize() {
            value.extend_from_slice(delimiter);
            value.extend_from_slice(items.value(item));
        }
        joined.append_option(value.get(delimiter.len()..).filter(|_| ends[0] < ends[1]));
    }
    joined.finish()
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
