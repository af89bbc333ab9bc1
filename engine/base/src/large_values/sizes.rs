//! The bytes of values, whatever buffers they share with others. Pure.

use std::ops::Range;

use arrow::array::{Array, AsArray, RecordBatch};
use arrow::datatypes::{ArrowNativeType, DataType};

/// What an item of variable length takes beside its content, at most.
const VIEW_BYTES: usize = 16;

/// The [`logical_bytes`] of these rows in all columns.
pub fn batch_bytes(batch: &RecordBatch, rows: Range<usize>) -> usize {
    batch.columns().iter().map(|column| logical_bytes(column.as_ref(), rows.clone())).sum()
}

/// About what a copy of these rows takes. For strings and binary values it is the sum of their lengths.
pub fn logical_bytes(array: &dyn Array, rows: Range<usize>) -> usize {
    match array.data_type() {
        DataType::Utf8 => span(array.as_string::<i32>().value_offsets(), &rows).len(),
        DataType::LargeUtf8 => span(array.as_string::<i64>().value_offsets(), &rows).len(),
        DataType::Binary => span(array.as_binary::<i32>().value_offsets(), &rows).len(),
        DataType::LargeBinary => span(array.as_binary::<i64>().value_offsets(), &rows).len(),
        DataType::Utf8View => view_bytes(array.as_string_view().views(), rows),
        DataType::BinaryView => view_bytes(array.as_binary_view().views(), rows),
        DataType::List(_) => item_bytes(array.as_list::<i32>().values().as_ref(), items(array, &rows)),
        DataType::LargeList(_) => item_bytes(array.as_list::<i64>().values().as_ref(), items(array, &rows)),
        DataType::FixedSizeList(..) => item_bytes(array.as_fixed_size_list().values().as_ref(), items(array, &rows)),
        DataType::Map(..) => item_bytes(array.as_map().entries(), items(array, &rows)),
        DataType::Struct(_) => {
            array.as_struct().columns().iter().map(|field| logical_bytes(field.as_ref(), rows.clone())).sum()
        }
        DataType::Dictionary(..) => {
            let values = array.as_any_dictionary().values();
            rows.len() * (logical_bytes(values.as_ref(), 0..values.len()) / values.len().max(1))
        }
        DataType::FixedSizeBinary(width) => rows.len() * width.as_usize(),
        other => rows.len() * other.primitive_width().unwrap_or(1),
    }
}

/// As [`logical_bytes`], with the offsets or views that these values need as items of a list.
pub(super) fn item_bytes(values: &dyn Array, items: Range<usize>) -> usize {
    let is_fixed = values.data_type().is_primitive() || *values.data_type() == DataType::Boolean;
    let overhead = if is_fixed { 0 } else { VIEW_BYTES * items.len() };
    overhead + logical_bytes(values, items)
}

/// Where the items of these rows are among the values of a list or map.
pub(super) fn items(array: &dyn Array, rows: &Range<usize>) -> Range<usize> {
    match array.data_type() {
        DataType::List(_) => span(array.as_list::<i32>().value_offsets(), rows),
        DataType::LargeList(_) => span(array.as_list::<i64>().value_offsets(), rows),
        DataType::Map(..) => span(array.as_map().value_offsets(), rows),
        DataType::FixedSizeList(_, length) => rows.start * length.as_usize()..rows.end * length.as_usize(),
        _ => 0..0,
    }
}

fn span<Offset: ArrowNativeType>(offsets: &[Offset], rows: &Range<usize>) -> Range<usize> {
    let offset = |row: usize| offsets.get(row).map_or(0, |offset| offset.as_usize());
    offset(rows.start)..offset(rows.end)
}

/// The low 32 bits of a view are its length.
fn view_bytes(views: &[u128], rows: Range<usize>) -> usize {
    let lengths = views.get(rows).unwrap_or_default().iter().map(|view| view & u128::from(u32::MAX));
    usize::try_from(lengths.sum::<u128>()).unwrap_or(usize::MAX)
}
