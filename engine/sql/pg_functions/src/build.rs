//! From values to an array. Pure.

use std::sync::Arc;

use arrow::array::{
    ArrayRef, ArrowPrimitiveType, BinaryArray, BooleanArray, ListArray, NullArray, PrimitiveArray, StringArray,
    StructArray,
};
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::compute::cast_with_options;
use arrow::datatypes::{
    DataType, Date32Type, Decimal128Type, Decimal256Type, DecimalType, FieldRef, Fields, Float32Type, Float64Type,
    Int16Type, Int32Type, Int64Type, IntervalMonthDayNano, IntervalMonthDayNanoType, IntervalUnit,
    Time64MicrosecondType, TimeUnit, TimestampMicrosecondType, i256,
};
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use lake_pg_values::{Error, Numeric, Settings, Type, Value};

use crate::error::engine_error;
use crate::read::STRICT;
use crate::types::{arrow_type, pg_type, wrapped_type};

/// Offsets have 31 bits.
const MAX_ARRAY_BYTES: usize = i32::MAX as usize;

type Converted<T> = lake_pg_values::Result<T>;

/// # Errors
/// As [`build_array`].
pub fn to_scalar(value: Value, to: &DataType) -> Result<ScalarValue> {
    match (value, to) {
        (Value::Null, _) => ScalarValue::try_from(to),
        (Value::Text(text), DataType::Utf8) => Ok(ScalarValue::Utf8(Some(text))),
        (Value::Int(number), DataType::Int64) => Ok(number.into()),
        (value, _) => ScalarValue::try_from_array(&build_array(vec![value], to)?, 0),
    }
}

/// The values are of the type that `to` holds. Numerics are rounded to the scale of a decimal.
///
/// # Errors
/// For a value that is out of the range of `to`.
pub fn build_array(values: Vec<Value>, to: &DataType) -> Result<ArrayRef> {
    match to {
        DataType::Null => Ok(Arc::new(NullArray::new(values.len()))),
        DataType::Boolean => {
            let flag = |value: &Value| if let Value::Bool(flag) = value { Ok(*flag) } else { Err(mismatch(value)) };
            Ok(Arc::new(each(&values, flag).collect::<Result<BooleanArray>>()?))
        }
        DataType::Int16 => primitives::<Int16Type>(&values, to, |value| integer(value, &Type::Int2)),
        DataType::Int32 => primitives::<Int32Type>(&values, to, |value| integer(value, &Type::Int4)),
        DataType::Int64 => primitives::<Int64Type>(&values, to, |value| integer(value, &Type::Int8)),
        // Arrow compares bits, so there is one NaN.
        DataType::Float32 => primitives::<Float32Type>(&values, to, |value| match value {
            Value::Float4(number) => Ok(if number.is_nan() { f32::NAN } else { *number }),
            other => Err(mismatch(other)),
        }),
        DataType::Float64 => primitives::<Float64Type>(&values, to, |value| match value {
            Value::Float8(number) => Ok(if number.is_nan() { f64::NAN } else { *number }),
            other => Err(mismatch(other)),
        }),
        DataType::Decimal128(precision, scale) => {
            primitives::<Decimal128Type>(&values, to, |value| decimal(value, *precision, *scale))
        }
        DataType::Decimal256(precision, scale) => {
            primitives::<Decimal256Type>(&values, to, |value| wide_decimal(value, *precision, *scale))
        }
        DataType::Utf8 => strings(values),
        DataType::Binary => binaries(&values),
        DataType::Date32 => primitives::<Date32Type>(&values, to, |value| match value {
            Value::Date(days) => Ok(*days),
            other => Err(mismatch(other)),
        }),
        DataType::Time64(TimeUnit::Microsecond) => primitives::<Time64MicrosecondType>(&values, to, micros),
        DataType::Timestamp(TimeUnit::Microsecond, _) => primitives::<TimestampMicrosecondType>(&values, to, micros),
        DataType::Interval(IntervalUnit::MonthDayNano) => primitives::<IntervalMonthDayNanoType>(&values, to, interval),
        DataType::List(item) => lists(values, item),
        DataType::Struct(fields) => structs(values, fields),
        other => {
            let usual = match pg_type(other) {
                Some(Type::Numeric) => DataType::Utf8,
                Some(own) => arrow_type(&own),
                None => return Err(engine_error(Error::unsupported(format!("PostgreSQL has no type for {other}")))),
            };
            Ok(cast_with_options(&build_array(values, &usual)?, to, &STRICT)?)
        }
    }
}

fn each<'v, T>(
    values: &'v [Value],
    convert: impl Fn(&'v Value) -> Converted<T>,
) -> impl Iterator<Item = Result<Option<T>>> {
    values.iter().map(move |value| (!value.is_null()).then(|| convert(value)).transpose().map_err(engine_error))
}

fn primitives<T: ArrowPrimitiveType>(
    values: &[Value],
    to: &DataType,
    convert: impl Fn(&Value) -> Converted<T::Native>,
) -> Result<ArrayRef> {
    Ok(Arc::new(each(values, convert).collect::<Result<PrimitiveArray<T>>>()?.with_data_type(to.clone())))
}

fn integer<T: TryFrom<i64>>(value: &Value, of: &Type) -> Converted<T> {
    let Value::Int(number) = value else { return Err(mismatch(value)) };
    T::try_from(*number).map_err(|_| Error::out_of_range(of))
}

fn finite(value: &Value) -> Converted<&Numeric> {
    match value {
        Value::Numeric(number) if number.scale().is_some() => Ok(number),
        Value::Numeric(number) => {
            Err(Error::new("22003", format!("a numeric with a fixed scale cannot be {number}: use double precision")))
        }
        other => Err(mismatch(other)),
    }
}

fn decimal(value: &Value, precision: u8, scale: i8) -> Converted<i128> {
    let digits = finite(value)?.to_scaled(scale.unsigned_abs().into()).ok();
    let fits = |digits: &i128| scale >= 0 && Decimal128Type::is_valid_decimal_precision(*digits, precision);
    digits.filter(fits).ok_or_else(|| {
        let whole = i32::from(precision) - i32::from(scale);
        Error::new("22003", format!("numeric field overflow: expected at most {whole} digits before the point"))
    })
}

fn wide_decimal(value: &Value, precision: u8, scale: i8) -> Converted<i256> {
    let digits = finite(value)?.fit(precision.into(), scale.into())?.to_string().replace('.', "");
    i256::from_string(&digits).ok_or_else(|| Error::out_of_range(&Type::Numeric))
}

fn micros(value: &Value) -> Converted<i64> {
    match value {
        Value::Time(micros) | Value::Timestamp(micros) | Value::TimestampTz(micros) => Ok(*micros),
        other => Err(mismatch(other)),
    }
}

fn interval(value: &Value) -> Converted<IntervalMonthDayNano> {
    let Value::Interval(own) = value else { return Err(mismatch(value)) };
    let too_long =
        || Error::new("22008", "interval out of range: its hours may be at most 292 years; write them as days");
    Ok(IntervalMonthDayNano::new(own.months, own.days, own.micros.checked_mul(1000).ok_or_else(too_long)?))
}

/// The text forms.
fn strings(values: Vec<Value>) -> Result<ArrayRef> {
    let text = |value: Value| match value {
        Value::Null => Ok(None),
        Value::Text(text) | Value::Char(text) | Value::Json(text) | Value::Jsonb(text) => Ok(Some(text)),
        other => other.to_text(&Settings::default()).map(Some).map_err(engine_error),
    };
    let texts = values.into_iter().map(text).collect::<Result<Vec<_>>>()?;
    check_length(texts.iter().flatten().map(String::len).sum())?;
    Ok(Arc::new(StringArray::from(texts)))
}

fn binaries(values: &[Value]) -> Result<ArrayRef> {
    let bytes =
        each(values, |value| if let Value::Bytea(own) = value { Ok(own.as_slice()) } else { Err(mismatch(value)) });
    let bytes = bytes.collect::<Result<Vec<_>>>()?;
    check_length(bytes.iter().flatten().map(|own| own.len()).sum())?;
    Ok(Arc::new(BinaryArray::from(bytes)))
}

fn lists(values: Vec<Value>, item: &FieldRef) -> Result<ArrayRef> {
    let (nulls, mut lengths, mut items) = (nulls(&values), Vec::with_capacity(values.len()), Vec::new());
    for value in values {
        let own = match value {
            Value::Array(own) => own,
            Value::Null => Vec::new(),
            other => return Err(engine_error(mismatch(&other))),
        };
        lengths.push(own.len());
        items.extend(own);
    }
    check_length(items.len())?;
    let items = build_array(items, item.data_type())?;
    Ok(Arc::new(ListArray::try_new(item.clone(), OffsetBuffer::from_lengths(lengths), items, nulls)?))
}

fn structs(values: Vec<Value>, fields: &Fields) -> Result<ArrayRef> {
    let (nulls, rows) = (nulls(&values), values.len());
    let mut columns: Vec<Vec<Value>> = Vec::new();
    if wrapped_type(fields).is_some() {
        columns.push(values);
    } else {
        columns.resize(fields.len(), Vec::new());
        for value in values {
            let mut own = if let Value::Record(own) = value { own } else { Vec::new() }.into_iter();
            columns.iter_mut().for_each(|column| column.push(own.next().map(|(_, value)| value).unwrap_or_default()));
        }
    }
    let columns = columns.into_iter().zip(fields).map(|(column, field)| build_array(column, field.data_type()));
    Ok(Arc::new(StructArray::try_new_with_length(fields.clone(), columns.collect::<Result<_>>()?, nulls, rows)?))
}

fn nulls(values: &[Value]) -> Option<NullBuffer> {
    values.iter().any(Value::is_null).then(|| values.iter().map(|value| !value.is_null()).collect())
}

fn check_length(length: usize) -> Result<()> {
    if length <= MAX_ARRAY_BYTES {
        return Ok(());
    }
    Err(engine_error(Error::new("54000", "the values of one batch of rows have more than 2 GiB: make them shorter")))
}

fn mismatch(value: &Value) -> Error {
    match value {
        Value::Array(_) => {
            Error::unsupported("the array has more dimensions than its type: write the type as in int[][]")
        }
        _ => Error::new("XX000", "a value has another type than its column"),
    }
}
