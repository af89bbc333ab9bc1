//! Batches whose views hold little more than their own strings. Pure.
//!
//! Arrow's IPC writes all buffers of a view array, however little of them is used. After a sort or a join, each batch points into
//! the buffers of the whole input, and a slice keeps all buffers of its batch.

use std::sync::Arc;

use arrow::array::{
    Array, ArrayData, ArrayRef, AsArray, GenericByteViewArray, Int16Array, RecordBatch, RecordBatchOptions,
    StringViewArray, UInt64Array, make_array,
};
use arrow::compute::{cast, take};
use arrow::datatypes::{ByteViewType, DataType};
use arrow::error::{ArrowError, Result};

use crate::dictionary;

/// The same rows, in which views of any depth use at least half of their buffers.
///
/// # Errors
/// Those of Arrow when it copies nested values.
pub fn compact(batch: &RecordBatch) -> Result<RecordBatch> {
    map_columns(batch, compact_column)
}

/// As [`compact`], for rows that are written next: the buffers of a column hold no more bytes than its strings have together.
///
/// # Errors
/// As [`compact`].
pub fn without_unused_strings(batch: &RecordBatch) -> Result<RecordBatch> {
    map_columns(batch, |column| match column.as_string_view_opt() {
        Some(strings) if string_bytes(&strings.to_data()) > strings.total_buffer_bytes_used() => copy_strings(column),
        _ => compact_column(column),
    })
}

fn map_columns(batch: &RecordBatch, map: fn(&ArrayRef) -> Result<ArrayRef>) -> Result<RecordBatch> {
    let columns = batch.columns().iter().map(map).collect::<Result<Vec<ArrayRef>>>()?;
    if columns.iter().zip(batch.columns()).all(|(new, old)| Arc::ptr_eq(new, old)) {
        return Ok(batch.clone());
    }
    let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows())).with_match_field_names(false);
    RecordBatch::try_new_with_options(batch.schema(), columns, &options)
}

/// The rows in their order, as [`compact`] batches of about `max_bytes` on average.
///
/// # Errors
/// As [`compact`].
pub fn split(batch: &RecordBatch, max_bytes: usize) -> Result<Vec<RecordBatch>> {
    let (whole, rows) = (compact(batch)?, batch.num_rows());
    let columns = whole.columns().iter().map(|column| column.to_data());
    let bytes: usize = columns.map(|data| data.get_slice_memory_size().unwrap_or(0) + string_bytes(&data)).sum();
    if bytes <= max_bytes {
        return Ok(vec![whole]);
    }
    let step = rows.div_ceil(bytes.div_ceil(max_bytes.max(1))).max(1);
    (0..rows).step_by(step).map(|start| compact(&whole.slice(start, step.min(rows - start)))).collect()
}

/// The same values, in which views of any depth have buffers of their own without spare capacity.
///
/// # Errors
/// As [`compact`].
pub fn copy_strings(column: &ArrayRef) -> Result<ArrayRef> {
    match column.data_type() {
        DataType::Utf8View => Ok(Arc::new(column.as_string_view().gc())),
        DataType::BinaryView => Ok(Arc::new(column.as_binary_view().gc())),
        _ if string_bytes(&column.to_data()) == 0 => Ok(Arc::clone(column)),
        _ => map_children(column, copy_strings),
    }
}

/// The same strings, of which equal ones have equal views. So they are stored once, and groups and dictionaries find them without
/// reading them. `None` for a column without long strings, or with many different ones.
pub fn deduplicate(column: &ArrayRef) -> Option<ArrayRef> {
    column.as_string_view_opt().filter(|strings| !strings.data_buffers().is_empty())?;
    let (first_rows, codes) = dictionary::encode(column)?;
    let entries = take(column.as_ref(), &first_rows, None).ok()?.as_string_view().gc();
    take(&entries, &Int16Array::from(codes), None).ok()
}

/// Strings of the type `Utf8` as views, and any other column as it is. Short strings then need one access to memory, not two.
pub fn with_views(column: &ArrayRef) -> ArrayRef {
    let Some(views) = column.as_string_opt::<i32>().map(StringViewArray::from) else { return Arc::clone(column) };
    compact_views(&views).unwrap_or_else(|| Arc::new(views))
}

/// The same strings in the type `Utf8`.
///
/// # Errors
/// `OffsetOverflowError` when they are too long together.
pub fn without_views(strings: &StringViewArray) -> Result<ArrayRef> {
    let bytes: usize = strings.lengths().map(|length| length as usize).sum();
    i32::try_from(bytes).map_err(|_| ArrowError::OffsetOverflowError(bytes))?;
    cast(strings, &DataType::Utf8)
}

pub(crate) fn compact_column(column: &ArrayRef) -> Result<ArrayRef> {
    let copy = match column.data_type() {
        DataType::Utf8View => compact_views(column.as_string_view()),
        DataType::BinaryView => compact_views(column.as_binary_view()),
        _ if string_bytes(&column.to_data()) == 0 => None,
        _ => Some(map_children(column, compact_column)?),
    };
    Ok(copy.unwrap_or_else(|| Arc::clone(column)))
}

fn compact_views<T: ByteViewType>(array: &GenericByteViewArray<T>) -> Option<ArrayRef> {
    let held: usize = array.data_buffers().iter().map(|buffer| buffer.len()).sum();
    (held > 0 && held > 2 * array.total_buffer_bytes_used()).then(|| Arc::new(array.gc()) as ArrayRef)
}

fn map_children(column: &ArrayRef, map: fn(&ArrayRef) -> Result<ArrayRef>) -> Result<ArrayRef> {
    // A slice of a list has the items of all rows.
    let rows = UInt64Array::from_iter_values(0..column.len() as u64);
    let data = take(column.as_ref(), &rows, None)?.to_data();
    let mut children = Vec::with_capacity(data.child_data().len());
    for child in data.child_data() {
        children.push(map(&make_array(child.clone()))?.to_data());
    }
    Ok(make_array(data.into_builder().child_data(children).build()?))
}

/// Of the buffers that views point into.
fn string_bytes(data: &ArrayData) -> usize {
    match data.data_type() {
        DataType::Utf8View | DataType::BinaryView => data.buffers().iter().skip(1).map(|buffer| buffer.len()).sum(),
        _ => data.child_data().iter().map(string_bytes).sum(),
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::{ListArray, StringViewArray};
    use arrow::buffer::OffsetBuffer;
    use arrow::compute::concat_batches;
    use arrow::datatypes::Field;

    use super::*;

    #[test]
    fn the_parts_of_a_slice_hold_only_their_own_strings() {
        let strings = (0..1_000).map(|row| format!("{row:0100}"));
        let strings: ArrayRef = Arc::new(StringViewArray::from_iter_values(strings));
        let item = Arc::new(Field::new_list_field(DataType::Utf8View, true));
        let lists = ListArray::new(item, OffsetBuffer::from_lengths([1; 1_000]), strings.clone(), None);
        for column in [strings, Arc::new(lists) as ArrayRef] {
            let slice = RecordBatch::try_from_iter([("c", column)]).unwrap().slice(300, 100);
            let parts = split(&slice, 3_500).unwrap();
            let held: Vec<usize> = parts.iter().map(|part| string_bytes(&part.column(0).to_data())).collect();
            assert_eq!(held, [2_500; 4]);
            assert_eq!(concat_batches(slice.schema_ref(), &parts).unwrap(), slice);
        }
    }
}
