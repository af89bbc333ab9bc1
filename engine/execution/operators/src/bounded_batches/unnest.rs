//! Slices for `unnest`, which repeats the other columns for each item, and makes all rows of one list at once. Pure.

use std::ops::Range;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, GenericListArray, OffsetSizeTrait, RecordBatch};
use arrow::buffer::OffsetBuffer;
use arrow::datatypes::{ArrowNativeType, DataType};
use datafusion::error::Result;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::physical_plan::unnest::ListUnnest;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::large_values::{MAX_BATCH_BYTES, logical_bytes};
use lake_engine_base::memory::ensure_room;

use super::slices::{Batches, sliced};

/// The two indices by which a row of the output is taken.
const INDEX_BYTES: usize = 16;

/// Rows that unnest to the same rows in the same order. A row with long lists becomes several with a part of each list.
pub(super) fn sliced_lists(rows: SendableRecordBatchStream, lists: Arc<[ListUnnest]>) -> Batches {
    let measured = Arc::clone(&lists);
    let slices = sliced(rows, move |slice| output_bytes(slice, &measured));
    slices.map_ok(move |slice| split_row(slice, Arc::clone(&lists))).try_flatten().boxed()
}

/// What `unnest` makes beside its copy of the items. Below [`MAX_BATCH_BYTES`] it is an upper bound.
fn output_bytes(batch: &RecordBatch, lists: &[ListUnnest]) -> usize {
    let repeated = batch.columns().iter().enumerate().filter(|(at, _)| !is_unnested(lists, *at));
    let repeated: Vec<&ArrayRef> = repeated.map(|(_, column)| column).collect();
    let bytes = |rows: Range<usize>| {
        INDEX_BYTES * rows.len()
            + repeated.iter().map(|column| logical_bytes(column.as_ref(), rows.clone())).sum::<usize>()
    };
    let counts: Vec<usize> = (0..batch.num_rows()).map(|row| longest(batch, lists, row, usize::MAX)).collect();
    let bound = bytes(0..batch.num_rows()).saturating_mul(counts.iter().copied().max().unwrap_or(0));
    if bound <= MAX_BATCH_BYTES {
        return bound;
    }
    counts
        .iter()
        .enumerate()
        .map(|(row, count)| bytes(row..row + 1).saturating_mul(*count))
        .fold(0, usize::saturating_add)
}

fn split_row(row: RecordBatch, lists: Arc<[ListUnnest]>) -> Batches {
    let bytes = if row.num_rows() == 1 { output_bytes(&row, &lists) } else { 0 };
    // A list that is unnested less deeply than another is repeated for each of its items.
    let can_split = lists.iter().all(|list| {
        matches!(row.column(list.index_in_input_schema).data_type(), DataType::List(_) | DataType::LargeList(_))
            && lists.first().is_some_and(|first| first.depth == list.depth)
    });
    if bytes <= MAX_BATCH_BYTES || !can_split {
        return stream::iter([ensure_room(bytes, "the result of unnest").map(|()| row)]).boxed();
    }
    // Each part has an item of the longest list, so an outer unnest adds no row for it.
    let length = longest(&row, &lists, 0, 1);
    let step = (length / bytes.div_ceil(MAX_BATCH_BYTES)).max(1);
    stream::iter((0..length).step_by(step).map(move |start| row_part(&row, &lists, &(start..start + step)))).boxed()
}

fn row_part(row: &RecordBatch, lists: &[ListUnnest], items: &Range<usize>) -> Result<RecordBatch> {
    let columns = row.columns().iter().enumerate().map(|(at, column)| match column.data_type() {
        DataType::List(_) if is_unnested(lists, at) => list_part(column.as_list::<i32>(), items),
        DataType::LargeList(_) if is_unnested(lists, at) => list_part(column.as_list::<i64>(), items),
        _ => Ok(Arc::clone(column)),
    });
    let part = RecordBatch::try_new(row.schema(), columns.collect::<Result<_>>()?)?;
    ensure_room(output_bytes(&part, lists), "the result of unnest")?;
    Ok(part)
}

fn list_part<Offset: OffsetSizeTrait>(list: &GenericListArray<Offset>, items: &Range<usize>) -> Result<ArrayRef> {
    let (values, (field, _, _, nulls)) = (list.value(0), list.clone().into_parts());
    let (start, end) = (items.start.min(values.len()), items.end.min(values.len()));
    let offsets = OffsetBuffer::<Offset>::from_lengths([end - start]);
    Ok(Arc::new(GenericListArray::try_new(field, offsets, values.slice(start, end - start), nulls)?))
}

fn is_unnested(lists: &[ListUnnest], column: usize) -> bool {
    lists.iter().any(|list| list.index_in_input_schema == column)
}

/// The most items that a list of the row has, down to `max_depth`.
fn longest(batch: &RecordBatch, lists: &[ListUnnest], row: usize, max_depth: usize) -> usize {
    let counts = lists.iter().map(|list| {
        let column = batch.column(list.index_in_input_schema);
        if column.is_null(row) { 0 } else { item_count(column.as_ref(), row..row + 1, list.depth.min(max_depth)) }
    });
    counts.max().unwrap_or(0)
}

fn item_count(array: &dyn Array, rows: Range<usize>, depth: usize) -> usize {
    match (array.data_type(), depth) {
        (DataType::List(_), 1..) => nested_count(array.as_list::<i32>(), &rows, depth),
        (DataType::LargeList(_), 1..) => nested_count(array.as_list::<i64>(), &rows, depth),
        (DataType::FixedSizeList(_, length), 1..) => rows.len() * length.as_usize(),
        _ => rows.len(),
    }
}

fn nested_count<Offset: OffsetSizeTrait>(list: &GenericListArray<Offset>, rows: &Range<usize>, depth: usize) -> usize {
    let offset = |row: usize| list.value_offsets().get(row).map_or(0, |offset| offset.as_usize());
    item_count(list.values().as_ref(), offset(rows.start)..offset(rows.end), depth - 1)
}
