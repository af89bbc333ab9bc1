//! Parquet files whose footers and values mislead no reader. Pure.
//!
//! `parquet` leaves NaN out of the bounds of a column chunk. For Spark and DuckDB it is the largest number, so they would skip rows
//! that match. A chunk with NaN therefore gets no bounds, as in Spark's own files.

mod footer;

use arrow::array::RecordBatch;
use datafusion::parquet::column::writer::ColumnCloseResult;
use datafusion::parquet::errors::Result;
use datafusion::parquet::file::metadata::KeyValue;
use datafusion::parquet::file::properties::WriterPropertiesBuilder;
use datafusion::parquet::file::statistics::Statistics;
use lake_kernels::nans::{canonical_nans, has_nan};

pub use self::footer::correct_footer;
use crate::nested::replace_in_batch;

/// The key of a footer with the columns in Spark's JSON, of which only their metadata says more than the file.
pub const SPARK_SCHEMA: &str = "org.apache.spark.sql.parquet.row.metadata";

/// Says that dates count in the proleptic Gregorian calendar, by the only key that Spark has for it. Without the key, Spark 3
/// refuses dates before 1582 and timestamps before 1900 (SPARK-31405).
pub fn mark_gregorian(properties: WriterPropertiesBuilder) -> WriterPropertiesBuilder {
    let version = KeyValue::new("org.apache.spark.version".to_owned(), "3.5.0".to_owned());
    properties.set_key_value_metadata(Some(vec![version]))
}

/// The rows with [`canonical_nans`] at any depth.
///
/// # Errors
/// When a nested column cannot be built again.
pub fn with_canonical_nans(rows: RecordBatch) -> datafusion::error::Result<RecordBatch> {
    if !rows.columns().iter().any(|column| has_nan(column.as_ref())) {
        return Ok(rows);
    }
    replace_in_batch(&rows, &|values| Ok(canonical_nans(values)))
}

/// Takes the bounds of a chunk of floats out of footer and page index, and returns them. Other chunks stay as they are.
///
/// # Errors
/// When its metadata cannot be built again.
pub fn take_float_bounds(closed: &mut ColumnCloseResult) -> Result<Option<Statistics>> {
    let bounded = closed.metadata.statistics().cloned();
    let unbounded = match &bounded {
        Some(known @ Statistics::Float(_)) => Statistics::float(None, None, None, known.null_count_opt(), false),
        Some(known @ Statistics::Double(_)) => Statistics::double(None, None, None, known.null_count_opt(), false),
        _ => return Ok(None),
    };
    closed.metadata = closed.metadata.clone().into_builder().set_statistics(unbounded).build()?;
    closed.column_index = None;
    Ok(bounded)
}
