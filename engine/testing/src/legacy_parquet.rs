//! Parquet files as Spark 2 wrote them.

use std::sync::Arc;

use arrow::array::{ArrayRef, Date32Array, RecordBatch, TimestampMicrosecondArray};
use parquet::arrow::ArrowWriter;
use parquet::file::metadata::KeyValue;
use parquet::file::properties::WriterProperties;

const DAY_MICROS: i64 = 86_400_000_000;

/// A file whose columns `d` and `t` have 0001-01-01, 1582-10-04 and 1970-01-01 of the Julian calendar, a row group for each.
pub fn file_of_spark(version: &str, marks: &[&str]) -> Vec<u8> {
    let days = [-719_164, -141_428, 0];
    let times = TimestampMicrosecondArray::from_iter_values(days.map(|day: i32| i64::from(day) * DAY_MICROS));
    let columns: [(&str, ArrayRef); 2] =
        [("d", Arc::new(Date32Array::from(days.to_vec()))), ("t", Arc::new(times.with_timezone("UTC")))];
    let batch = RecordBatch::try_from_iter(columns).unwrap();
    let pair = |key: &str, value: &str| KeyValue::new(format!("org.apache.spark.{key}"), value.to_owned());
    let pairs: Vec<KeyValue> = marks.iter().map(|mark| pair(mark, "")).chain([pair("version", version)]).collect();
    let properties = WriterProperties::builder().set_max_row_group_row_count(Some(1));
    let properties = properties.set_key_value_metadata(Some(pairs)).build();
    let mut bytes = Vec::new();
    let mut writer = ArrowWriter::try_new(&mut bytes, batch.schema(), Some(properties)).unwrap();
    writer.write(&batch).unwrap();
    writer.close().unwrap();
    bytes
}
