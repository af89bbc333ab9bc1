//! Footers of faulty or old writers, corrected as Spark's reader takes them. Pure.

use std::sync::Arc;

use datafusion::parquet::basic::{SortOrder, Type};
use datafusion::parquet::errors::Result;
use datafusion::parquet::file::metadata::{ColumnChunkMetaData, FileMetaData, ParquetMetaData, ParquetMetaDataBuilder};

/// The footer without the faults that would lose rows. Every reader of a file that another engine may have written needs it.
///
/// # Errors
/// When the metadata of a chunk cannot be built again.
pub fn correct_footer(footer: Arc<ParquetMetaData>) -> Result<Arc<ParquetMetaData>> {
    // Early releases of parquet-rs wrote 0, and the reader's batches are no larger than the stated number.
    let rows = footer.row_groups().iter().fold(0_i64, |rows, group| rows.saturating_add(group.num_rows()));
    let file = footer.file_metadata();
    if file.num_rows() == rows && !footer.row_groups().iter().flat_map(|group| group.columns()).any(is_faulty) {
        return Ok(footer);
    }
    let file = FileMetaData::new(
        file.version(),
        rows,
        file.created_by().map(str::to_owned),
        file.key_value_metadata().cloned(),
        file.schema_descr_ptr(),
        file.column_orders().cloned(),
    );
    let mut parts = Arc::unwrap_or_clone(footer).into_builder();
    let mut groups = parts.take_row_groups();
    for chunk in groups.iter_mut().flat_map(|group| group.columns_mut()).filter(|chunk| is_faulty(chunk)) {
        *chunk = correct_chunk(chunk)?;
    }
    let corrected = ParquetMetaDataBuilder::new(file)
        .set_row_groups(groups)
        .set_column_index(parts.take_column_index())
        .set_offset_index(parts.take_offset_index());
    Ok(Arc::new(corrected.build()))
}

fn is_faulty(chunk: &ColumnChunkMetaData) -> bool {
    has_zero_dictionary_offset(chunk) || has_signed_bounds(chunk)
}

fn correct_chunk(chunk: &ColumnChunkMetaData) -> Result<ColumnChunkMetaData> {
    let mut builder = chunk.clone().into_builder();
    if has_zero_dictionary_offset(chunk) {
        builder = builder.set_dictionary_page_offset(None);
    }
    if has_signed_bounds(chunk) {
        builder = builder.clear_statistics();
    }
    builder.build()
}

/// A file begins with its magic number, so 0 stands for no offset. A dictionary is then the first of the data pages.
fn has_zero_dictionary_offset(chunk: &ColumnChunkMetaData) -> bool {
    chunk.dictionary_page_offset() == Some(0)
}

/// The deprecated fields `min` and `max` compare bytes and unsigned numbers with a sign (PARQUET-686). Equal bounds hold in any order.
fn has_signed_bounds(chunk: &ColumnChunkMetaData) -> bool {
    let has_other_order = || match chunk.column_type() {
        Type::BYTE_ARRAY | Type::FIXED_LEN_BYTE_ARRAY => true,
        Type::INT32 | Type::INT64 => chunk.column_descr().sort_order() == SortOrder::UNSIGNED,
        Type::BOOLEAN | Type::INT96 | Type::FLOAT | Type::DOUBLE => false,
    };
    chunk.statistics().is_some_and(|bounds| {
        bounds.is_min_max_deprecated() && bounds.min_bytes_opt() != bounds.max_bytes_opt() && has_other_order()
    })
}
