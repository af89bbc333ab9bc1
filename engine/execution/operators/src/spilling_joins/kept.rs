//! What a join needs for the side that it keeps, and DataFusion does not count. Pure.
//!
//! It copies that side into one batch. And each batch that it answers lists every buffer of text of that side, so a join that
//! keeps the answer of another has the product of both numbers of batches, and answers that in each of its own.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, GenericByteViewArray, RecordBatch};
use arrow::datatypes::{ByteViewType, DataType};
use datafusion::error::Result;

/// Scans and filters answer no more buffers than these for a column.
const FEW_BUFFERS: usize = 8;
/// So much text is copied to be rid of one buffer. Long texts that many rows share stay shared.
const BUFFER_WORTH_BYTES: usize = 16 << 10;

/// The same rows. Texts that lie in many buffers are copied into one.
pub(super) fn compact(batch: RecordBatch) -> Result<RecordBatch> {
    if batch.num_columns() == 0 {
        return Ok(batch);
    }
    let columns = batch.columns().iter().map(|column| {
        let copied = match column.data_type() {
            DataType::Utf8View => in_one_buffer(column.as_string_view()),
            DataType::BinaryView => in_one_buffer(column.as_binary_view()),
            _ => None,
        };
        copied.unwrap_or_else(|| Arc::clone(column))
    });
    Ok(RecordBatch::try_new(batch.schema(), columns.collect())?)
}

fn in_one_buffer<T: ByteViewType>(texts: &GenericByteViewArray<T>) -> Option<ArrayRef> {
    let buffers = texts.data_buffers().len();
    if buffers <= FEW_BUFFERS || texts.total_buffer_bytes_used() > buffers.saturating_mul(BUFFER_WORTH_BYTES) {
        return None;
    }
    Some(Arc::new(texts.gc()))
}

/// What the rows take in the join's one batch, at least. Views share their text with the copy. Nested columns are left out:
/// a slice of one does not tell its size.
pub(super) fn copy_bytes(batch: &RecordBatch) -> usize {
    let bytes = |column: &ArrayRef| match column.data_type() {
        DataType::Utf8View | DataType::BinaryView => column.len() * size_of::<u128>(),
        DataType::Utf8 | DataType::LargeUtf8 | DataType::Binary | DataType::LargeBinary => {
            column.to_data().get_slice_memory_size().unwrap_or(0)
        }
        other => column.len() * other.primitive_width().unwrap_or(0),
    };
    batch.columns().iter().map(bytes).sum()
}

#[cfg(test)]
mod tests {
    use arrow::array::{Int64Array, StringArray, StringViewArray};
    use arrow::compute::concat;

    use super::*;

    /// Texts of `bytes` each, and NULLs, in so many buffers.
    fn scattered(buffers: usize, bytes: usize) -> RecordBatch {
        let part = |number: usize| StringViewArray::from_iter([Some(format!("{number:bytes$}")), None]);
        let parts: Vec<StringViewArray> = (0..buffers).map(part).collect();
        let parts: Vec<&dyn Array> = parts.iter().map(|part| part as &dyn Array).collect();
        RecordBatch::try_from_iter([("t", concat(&parts).unwrap())]).unwrap()
    }

    #[test]
    fn short_texts_in_many_buffers_are_copied_into_one() {
        for (buffers, bytes, expected) in [(100, 20, 1), (8, 20, 8), (10, 20_000, 10)] {
            let batch = scattered(buffers, bytes).slice(1, 2 * buffers - 1);
            let compacted = compact(batch.clone()).unwrap();
            assert_eq!(compacted, batch);
            assert_eq!(compacted.column(0).as_string_view().data_buffers().len(), expected);
        }
    }

    #[test]
    fn the_copy_has_the_rows_of_a_slice_and_not_the_text_of_views() {
        let numbers: ArrayRef = Arc::new(Int64Array::from(vec![7; 100]));
        let texts: ArrayRef = Arc::new(StringArray::from(vec!["abc"; 100]));
        let views = Arc::clone(scattered(50, 1_000).column(0));
        let batch = RecordBatch::try_from_iter([("n", numbers), ("t", texts), ("v", views)]).unwrap();
        assert_eq!(copy_bytes(&batch.slice(5, 10)), 10 * 8 + (10 * 3 + 11 * 4) + 10 * 16);
    }
}
