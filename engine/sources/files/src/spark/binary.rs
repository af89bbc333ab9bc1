//! The format `binaryFile`: a row for each file that is not empty. Edge.

use std::sync::Arc;

use arrow::array::{ArrayRef, BinaryViewArray, Int64Array, RecordBatch, StringViewArray, TimestampMicrosecondArray};
use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_functions::timestamp;

use super::rows;
use crate::input::OpenFile;
use crate::schema::UTC;

/// That of Spark, whose arrays of bytes are no longer.
const MAX_CONTENT_BYTES: u64 = i32::MAX as u64;

pub(super) fn schema() -> Schema {
    let columns = [
        ("path", DataType::Utf8View),
        ("modificationTime", timestamp()),
        ("length", DataType::Int64),
        ("content", DataType::BinaryView),
    ];
    Schema::new(columns.map(|(name, data_type)| Field::new(name, data_type, true)).to_vec())
}

pub(super) fn check_columns(declared: &Schema) -> Result<()> {
    let all = schema();
    let Some(other) = declared.fields().iter().find(|field| !all.fields().iter().any(|own| own == *field)) else {
        return Ok(());
    };
    let message = format!(
        "binaryFile has no column '{}' of this type: declare some of path string, modificationTime timestamp, length long and \
         content binary",
        other.name()
    );
    Err(EngineError::invalid(ErrorCode::FileType, message))
}

/// The bytes are fetched only for the column `content`.
pub(super) async fn read(file: &OpenFile, output: &SchemaRef) -> Result<RecordBatch> {
    let (size, mut columns) = (file.file.size, Vec::<ArrayRef>::new());
    for field in output.fields() {
        columns.push(match field.name().as_str() {
            "path" => Arc::new(StringViewArray::from(vec![file.name.replacen("file:///", "file:/", 1)])),
            "length" => Arc::new(Int64Array::from(vec![i64::try_from(size).ok()])),
            "modificationTime" => {
                let micros = file.file.modified_ms.saturating_mul(1_000);
                Arc::new(TimestampMicrosecondArray::from(vec![micros]).with_timezone(UTC))
            }
            _ if size > MAX_CONTENT_BYTES => {
                let message = format!("'{}' has more than 2 GiB: leave it out by pathGlobFilter", file.name);
                return Err(EngineError::invalid(ErrorCode::FileType, message));
            }
            _ => Arc::new(BinaryViewArray::from_iter_values([file.range(0..size).await?])),
        });
    }
    rows::batch(output, columns, 1)
}
