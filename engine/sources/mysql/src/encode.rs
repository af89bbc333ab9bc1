//! Rows as the constants of INSERT statements, and the columns of new tables. Pure.

use std::fmt::Write as _;

use arrow::array::timezone::Tz;
use arrow::array::{Array, ArrayRef, AsArray, RecordBatch};
use arrow::compute::cast;
use arrow::datatypes::{
    DataType, Date32Type, Decimal128Type, Field, Float64Type, Int64Type, TimeUnit, TimestampMicrosecondType,
};
use chrono::DateTime;
use datafusion::common::utils::hex::{HexCase, encode_bytes};
use lake_engine_base::batches::plain;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};
use lake_proto::ErrorClass;

use crate::options::parse_zone;
use crate::types::Typing;

/// The type of a new column. Programs get Spark's, which has whole seconds and 64 KiB of bytes.
///
/// # Errors
/// `invalid-job` (code `export-type`) for nested types and intervals.
pub fn column_type(field: &Field, typing: &Typing) -> Result<String> {
    let (is_job, is_spark_3) = (*typing == Typing::Job, matches!(typing, Typing::Spark { is_spark_3: true, .. }));
    let name = match plain(field.data_type()) {
        DataType::Boolean if is_job => "BOOLEAN",
        DataType::Boolean => "BIT(1)",
        DataType::Int8 => "TINYINT",
        DataType::Int16 | DataType::UInt8 if !is_spark_3 => "SMALLINT",
        DataType::Int16 | DataType::UInt8 | DataType::Int32 | DataType::UInt16 => "INTEGER",
        DataType::Int64 | DataType::UInt32 => "BIGINT",
        DataType::UInt64 => "BIGINT UNSIGNED",
        DataType::Float32 => "FLOAT",
        DataType::Float64 => "DOUBLE",
        DataType::Decimal128(precision, scale @ 0..) => return Ok(format!("DECIMAL({precision},{scale})")),
        DataType::Utf8 | DataType::LargeUtf8 | DataType::Utf8View | DataType::Null => "LONGTEXT",
        DataType::Binary | DataType::LargeBinary | DataType::BinaryView if is_job => "LONGBLOB",
        DataType::Binary | DataType::LargeBinary | DataType::BinaryView => "BLOB",
        DataType::Date32 => "DATE",
        DataType::Timestamp(..) if is_job => "DATETIME(6)",
        DataType::Timestamp(_, None) if !is_spark_3 => "DATETIME",
        DataType::Timestamp(..) => "TIMESTAMP",
        other => {
            let (name, kind) = (field.name(), sql_type(&other));
            let message =
                format!("column '{name}' is {kind}, which MySQL does not have: write to_json or a cast of it");
            return Err(EngineError::invalid("export-type", message));
        }
    };
    Ok(name.to_owned())
}

/// The rows of a batch, for a session that was opened for writing.
pub struct Values {
    columns: Vec<(String, ArrayRef)>,
    zone: Tz,
}

impl Values {
    /// The columns have a [`column_type`]. Timestamps are written as the clock of `zone` shows them.
    ///
    /// # Errors
    /// `invalid-job` for a zone that is not known.
    pub fn new(batch: &RecordBatch, zone: &str) -> Result<Self> {
        let mut columns = Vec::with_capacity(batch.num_columns());
        for (field, array) in batch.schema_ref().fields().iter().zip(batch.columns()) {
            let array = match plain(field.data_type()) {
                DataType::UInt64 => cast(array, &DataType::Decimal128(20, 0))?,
                kind if kind.is_integer() || kind == DataType::Boolean => cast(array, &DataType::Int64)?,
                // By its shortest digits, so that 0.1 is 0.1 in a column of doubles, too.
                DataType::Float32 => cast(&cast(array, &DataType::Utf8)?, &DataType::Float64)?,
                DataType::Timestamp(_, zone) => cast(array, &DataType::Timestamp(TimeUnit::Microsecond, zone))?,
                DataType::LargeUtf8 | DataType::Utf8View | DataType::Null => cast(array, &DataType::Utf8)?,
                DataType::LargeBinary | DataType::BinaryView => cast(array, &DataType::Binary)?,
                kind => cast(array, &kind)?,
            };
            columns.push((field.name().clone(), array));
        }
        Ok(Self { columns, zone: parse_zone(zone)? })
    }

    /// Appends `(value,value,…)`.
    ///
    /// # Errors
    /// `data-quality` (code `export-value`) for NaN, infinity, and dates beyond any calendar.
    pub fn write_row(&self, row: usize, sql: &mut String) -> Result<()> {
        for (index, (name, array)) in self.columns.iter().enumerate() {
            sql.push(if index == 0 { '(' } else { ',' });
            if array.is_null(row) {
                sql.push_str("NULL");
            } else if self.write_value(array, row, sql).is_none() {
                let message = format!(
                    "column '{name}' has a value that MySQL cannot store, such as NaN or infinity: make it NULL"
                );
                return Err(EngineError::new(ErrorClass::DataQuality, "export-value", message));
            }
        }
        sql.push(')');
        Ok(())
    }

    fn write_value(&self, array: &ArrayRef, row: usize, sql: &mut String) -> Option<()> {
        let written = match array.data_type() {
            DataType::Int64 => write!(sql, "{}", array.as_primitive::<Int64Type>().value(row)),
            DataType::Float64 => {
                write!(
                    sql,
                    "{:e}",
                    Some(array.as_primitive::<Float64Type>().value(row)).filter(|number| number.is_finite())?
                )
            }
            DataType::Decimal128(_, scale) => {
                sql.write_str(&decimal(array.as_primitive::<Decimal128Type>().value(row), scale.unsigned_abs()))
            }
            DataType::Utf8 => write!(sql, "'{}'", array.as_string::<i32>().value(row).replace('\'', "''")),
            DataType::Binary => write!(sql, "x'{}'", encode_bytes(array.as_binary::<i32>().value(row), HexCase::Lower)),
            DataType::Date32 => write!(sql, "'{}'", array.as_primitive::<Date32Type>().value_as_date(row)?),
            DataType::Timestamp(..) => {
                let instant =
                    DateTime::from_timestamp_micros(array.as_primitive::<TimestampMicrosecondType>().value(row))?;
                write!(sql, "'{}'", instant.with_timezone(&self.zone).naive_local())
            }
            _ => return None,
        };
        written.ok()
    }
}

pub(crate) fn decimal(number: i128, scale: u8) -> String {
    let (scale, sign) = (usize::from(scale), if number < 0 { "-" } else { "" });
    let digits = format!("{:0>1$}", number.unsigned_abs(), scale + 1);
    let (whole, fraction) = digits.split_at(digits.len() - scale);
    if fraction.is_empty() { format!("{sign}{whole}") } else { format!("{sign}{whole}.{fraction}") }
}
