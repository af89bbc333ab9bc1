//! From a row of an array to a value. Pure.

use arrow::array::{Array, AsArray};
use arrow::compute::{CastOptions, cast_with_options};
use arrow::datatypes::{
    DataType, Date32Type, Decimal128Type, Decimal256Type, Float32Type, Float64Type, Int16Type, Int32Type, Int64Type,
    IntervalMonthDayNanoType, IntervalUnit, Time64MicrosecondType, TimeUnit, TimestampMicrosecondType, UInt64Type,
};
use datafusion::common::{ScalarValue, not_impl_err};
use datafusion::error::Result;
use lake_pg_values::{Interval, Numeric, Settings, Type, Value};

use crate::error::engine_error;
use crate::types::{UNCONSTRAINED_NUMERIC, arrow_type, is_variant, pg_type, wrapped_type};

pub(crate) const STRICT: CastOptions<'static> =
    CastOptions { safe: false, format_options: arrow::util::display::FormatOptions::new() };

/// # Errors
/// For a type that PostgreSQL has none for.
pub fn read_scalar(scalar: &ScalarValue) -> Result<Value> {
    match scalar {
        ScalarValue::Utf8(text) => Ok(text.clone().into()),
        ScalarValue::Int32(number) => Ok((*number).into()),
        _ => read_value(&scalar.to_array()?, 0),
    }
}

/// # Errors
/// For a type that PostgreSQL has none for.
pub fn read_value(array: &dyn Array, row: usize) -> Result<Value> {
    if array.is_null(row) {
        return Ok(Value::Null);
    }
    Ok(match array.data_type() {
        DataType::Null => Value::Null,
        DataType::Boolean => array.as_boolean().value(row).into(),
        DataType::Int16 => Value::Int(array.as_primitive::<Int16Type>().value(row).into()),
        DataType::Int32 => array.as_primitive::<Int32Type>().value(row).into(),
        DataType::Int64 => array.as_primitive::<Int64Type>().value(row).into(),
        DataType::UInt64 => Numeric::from_scaled(array.as_primitive::<UInt64Type>().value(row).into(), 0).into(),
        DataType::Float32 => array.as_primitive::<Float32Type>().value(row).into(),
        DataType::Float64 => array.as_primitive::<Float64Type>().value(row).into(),
        own @ DataType::Decimal128(_, scale @ 0..) => {
            let number =
                Numeric::from_scaled(array.as_primitive::<Decimal128Type>().value(row), scale.unsigned_abs().into());
            if *own == UNCONSTRAINED_NUMERIC { number.trimmed().into() } else { number.into() }
        }
        DataType::Decimal256(_, scale) => {
            let digits = format!("{}e{}", array.as_primitive::<Decimal256Type>().value(row), -i32::from(*scale));
            Numeric::parse(&digits).map_err(engine_error)?.into()
        }
        DataType::Utf8 => array.as_string::<i32>().value(row).into(),
        DataType::LargeUtf8 => array.as_string::<i64>().value(row).into(),
        DataType::Utf8View => array.as_string_view().value(row).into(),
        DataType::Binary => Value::Bytea(array.as_binary::<i32>().value(row).to_vec()),
        DataType::BinaryView => Value::Bytea(array.as_binary_view().value(row).to_vec()),
        DataType::Date32 => Value::Date(array.as_primitive::<Date32Type>().value(row)),
        DataType::Time64(TimeUnit::Microsecond) => {
            Value::Time(array.as_primitive::<Time64MicrosecondType>().value(row))
        }
        DataType::Timestamp(TimeUnit::Microsecond, zone) => {
            let micros = array.as_primitive::<TimestampMicrosecondType>().value(row);
            if zone.is_some() { Value::TimestampTz(micros) } else { Value::Timestamp(micros) }
        }
        DataType::Interval(IntervalUnit::MonthDayNano) => {
            let own = array.as_primitive::<IntervalMonthDayNanoType>().value(row);
            Interval { months: own.months, days: own.days, micros: own.nanoseconds / 1000 }.into()
        }
        DataType::List(_) => read_all(&array.as_list::<i32>().value(row))?,
        DataType::LargeList(_) => read_all(&array.as_list::<i64>().value(row))?,
        DataType::FixedSizeList(..) => read_all(&array.as_fixed_size_list().value(row))?,
        DataType::Struct(_) => read_struct(array, row)?,
        DataType::Map(..) => read_map(array, row)?,
        other => {
            let usual = match (other, pg_type(other)) {
                (DataType::Dictionary(_, values), _) => values.as_ref().clone(),
                (DataType::Decimal32(_, scale) | DataType::Decimal64(_, scale) | DataType::Decimal128(_, scale), _) => {
                    DataType::Decimal256(76, (*scale).max(0))
                }
                (_, Some(own)) => arrow_type(&own),
                (_, None) => return not_impl_err!("PostgreSQL has no type for {other}"),
            };
            read_value(&cast_with_options(&array.slice(row, 1), &usual, &STRICT)?, 0)?
        }
    })
}

fn read_all(items: &dyn Array) -> Result<Value> {
    (0..items.len()).map(|row| read_value(items, row)).collect::<Result<_>>().map(Value::Array)
}

fn read_struct(array: &dyn Array, row: usize) -> Result<Value> {
    let array = array.as_struct();
    let parse = |text: &str, of: &Type| Value::parse(text, of, &Settings::default()).map_err(engine_error);
    let (wrapped, is_variant) = (wrapped_type(array.fields()), is_variant(array.fields()));
    let Some(first) = array.columns().first().filter(|_| wrapped.is_some() || is_variant) else {
        let fields = array.fields().iter().zip(array.columns());
        let fields = fields.map(|(field, column)| Ok((field.name().clone(), read_value(column, row)?)));
        return fields.collect::<Result<_>>().map(Value::Record);
    };
    match (read_value(first, row)?, wrapped) {
        (Value::Text(text), Some(Type::Json)) => Ok(Value::Json(text)),
        (Value::Text(text), Some(Type::Jsonb)) => Ok(Value::Jsonb(text)),
        (Value::Text(text), of) => parse(&text, &of.unwrap_or(Type::Jsonb)),
        (other, _) => Ok(other),
    }
}

/// A record whose fields are named by the keys, which JSON shows as an object.
fn read_map(array: &dyn Array, row: usize) -> Result<Value> {
    let entries = array.as_map().value(row);
    let entry = |at: usize| {
        let key = read_value(entries.column(0), at)?.to_text(&Settings::default()).map_err(engine_error)?;
        Ok((key, read_value(entries.column(1), at)?))
    };
    (0..entries.len()).map(entry).collect::<Result<_>>().map(Value::Record)
}
