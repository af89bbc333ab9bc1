//! The casts without ANSI mode that give other values than `try_cast`. Pure.

pub(crate) mod numerals;

use std::borrow::Cow;
use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, ArrowPrimitiveType, AsArray, BinaryArray, Decimal128Array, Int64Array, ListArray, MapArray,
    PrimitiveArray, StringArray, StructArray, new_null_array,
};
use arrow::compute::cast;
use arrow::datatypes::{
    DataType, Decimal128Type, Decimal256Type, Field, Float32Type, Float64Type, Int8Type, Int16Type, Int32Type,
    Int64Type, TimestampMicrosecondType, i256,
};
use datafusion::common::exec_err;
use datafusion::error::Result;
use lake_engine_base::zone::{MICROS_PER_SECOND, Zone};
use lake_kernels::java_numbers::scientific_decimal;

use crate::times::timestamp;
use crate::{string_casts, written};

/// No decimal with so few places is written with an exponent.
const MAX_PLAIN_SCALE: i8 = 6;

/// Decimals as Java's `BigDecimal.toString` has them: `0.00000012` is `1.2E-7`, and `0.00000000` is `0E-8`.
pub(crate) fn java_decimals(decimals: &Decimal128Array) -> Result<StringArray> {
    let plain = cast(decimals, &DataType::Utf8)?.as_string::<i32>().clone();
    if decimals.scale() <= MAX_PLAIN_SCALE {
        return Ok(plain);
    }
    let scientific = |unscaled: i128| scientific_decimal(unscaled, decimals.scale().unsigned_abs()).map(Cow::Owned);
    Ok(decimals
        .iter()
        .zip(&plain)
        .map(|(unscaled, plain)| scientific(unscaled?).or(plain.map(Cow::Borrowed)))
        .collect())
}

fn has_small_decimals(kind: &DataType) -> bool {
    match kind {
        DataType::List(item) | DataType::Map(item, _) => has_small_decimals(item.data_type()),
        DataType::Struct(fields) => fields.iter().any(|field| has_small_decimals(field.data_type())),
        kind => matches!(kind, DataType::Decimal128(_, scale) if *scale > MAX_PLAIN_SCALE),
    }
}

/// The values with strings for such decimals at any depth.
fn with_java_decimals(values: &ArrayRef) -> Result<ArrayRef> {
    let retyped = |field: &Field, values: &ArrayRef| Arc::new(field.clone().with_data_type(values.data_type().clone()));
    Ok(match values.data_type() {
        kind if !has_small_decimals(kind) => values.clone(),
        DataType::List(_) => {
            let (field, offsets, items, nulls) = values.as_list::<i32>().clone().into_parts();
            let items = with_java_decimals(&items)?;
            Arc::new(ListArray::try_new(retyped(&field, &items), offsets, items, nulls)?)
        }
        DataType::Map(..) => {
            let (field, offsets, entries, nulls, _) = values.as_map().clone().into_parts();
            let entries = with_java_decimals(&(Arc::new(entries) as ArrayRef))?;
            Arc::new(MapArray::try_new(retyped(&field, &entries), offsets, entries.as_struct().clone(), nulls, false)?)
        }
        DataType::Struct(fields) => {
            let columns = values.as_struct().columns().iter().map(with_java_decimals).collect::<Result<Vec<_>>>()?;
            let fields = fields.iter().zip(&columns).map(|(field, column)| retyped(field, column)).collect();
            Arc::new(StructArray::try_new(fields, columns, values.nulls().cloned())?)
        }
        _ => Arc::new(java_decimals(values.as_primitive())?),
    })
}

/// Whether a cast has another result for some value when ANSI mode is off.
pub fn cast_depends_on_mode(from: &DataType, to: &DataType) -> bool {
    match (from, to) {
        (from, to) if from == to => false,
        (DataType::List(from), DataType::List(to)) | (DataType::Map(from, _), DataType::Map(to, _)) => {
            cast_depends_on_mode(from.data_type(), to.data_type())
        }
        (DataType::Struct(from), DataType::Struct(to)) => {
            from.len() == to.len()
                && from.iter().zip(to).any(|(from, to)| cast_depends_on_mode(from.data_type(), to.data_type()))
        }
        (from, to) if from.is_string() => to.is_numeric() || to.is_temporal() || *to == DataType::Boolean,
        (from, to) if to.is_string() => has_small_decimals(from),
        (DataType::Date32, to) => to.is_numeric() || *to == DataType::Boolean,
        (DataType::Timestamp(_, Some(_)), to) => {
            to.is_decimal() || matches!(to, DataType::Boolean | DataType::Int8 | DataType::Int16 | DataType::Int32)
        }
        (DataType::Time64(_), to) => to.is_numeric(),
        (DataType::Boolean | DataType::Int64 | DataType::Float32 | DataType::Float64, DataType::Timestamp(..)) => {
            *to == timestamp()
        }
        (from, DataType::Binary) => from.is_signed_integer(),
        (from, DataType::Decimal128(precision, scale)) => match digits_before_point(from, *scale) {
            Some(digits) => digits > i16::from(*precision) - i16::from(*scale),
            None => from.is_floating(),
        },
        (from, to) if to.is_signed_integer() => {
            let is_wider = from.is_signed_integer() && from.primitive_width() > to.primitive_width();
            is_wider || from.is_floating() || from.is_decimal()
        }
        _ => false,
    }
}

/// Casts to a type that is not nested. `None` where `try_cast` gives the same.
pub(crate) fn convert(values: &ArrayRef, to: &DataType, zone: Zone) -> Result<Option<ArrayRef>> {
    let from = values.data_type();
    if to.is_string() && has_small_decimals(from) {
        return Ok(Some(cast(&string_casts::written(&with_java_decimals(values)?, &zone.to_string())?, to)?));
    }
    if from.is_nested() || !cast_depends_on_mode(from, to) {
        return Ok(None);
    }
    let converted: ArrayRef = match (from, to) {
        (from, _) if from.is_string() => return parse(values, to),
        (DataType::Time64(_), _) | (DataType::Float32 | DataType::Float64, DataType::Timestamp(..)) => return Ok(None),
        (DataType::Date32, _) => new_null_array(to, values.len()),
        (DataType::Timestamp(..), _) => from_timestamps(values, to)?,
        (_, DataType::Timestamp(_, zone)) => {
            let unit = if *from == DataType::Boolean { 1 } else { MICROS_PER_SECOND };
            let micros = longs(values)?.unary::<_, TimestampMicrosecondType>(|count| count.saturating_mul(unit));
            Arc::new(micros.with_timezone_opt(zone.clone()))
        }
        (_, DataType::Binary) => {
            let unused = size_of::<i64>().saturating_sub(from.primitive_width().unwrap_or_default());
            let bytes = |number: i64| number.to_be_bytes().into_iter().skip(unused).collect::<Vec<u8>>();
            Arc::new(longs(values)?.iter().map(|number| number.map(bytes)).collect::<BinaryArray>())
        }
        (DataType::Boolean, _) => cast(&longs(values)?, to)?,
        (from, to) if from.is_floating() && to.is_decimal() => return Ok(None),
        _ => narrow(values, to)?,
    };
    Ok(Some(converted))
}

/// Numbers as those of another type. Integers keep their low bits, and decimals that do not fit are NULL.
pub(crate) fn narrow(numbers: &ArrayRef, to: &DataType) -> Result<ArrayRef> {
    if to.is_signed_integer() && numbers.data_type() != to {
        return wrap_around(numbers, to);
    }
    let numbers = cast(numbers, to)?;
    let DataType::Decimal128(precision, _) = to else { return Ok(numbers) };
    let fitting = numbers.as_primitive::<Decimal128Type>().null_if_overflow_precision(*precision);
    Ok(Arc::new(fitting.with_data_type(to.clone())))
}

#[expect(clippy::cast_possible_truncation, reason = "these are the narrowing conversions of Java")]
fn wrap_around(numbers: &ArrayRef, to: &DataType) -> Result<ArrayRef> {
    let whole: Int64Array = match numbers.data_type() {
        DataType::Decimal128(_, scale @ 0..) => {
            let unit = 10_i128.saturating_pow(u32::from(scale.unsigned_abs()));
            numbers.as_primitive::<Decimal128Type>().unary(|number| (number / unit) as i64)
        }
        DataType::Decimal256(_, scale @ 0..) => {
            let unit = i256::from_i128(10).wrapping_pow(u32::from(scale.unsigned_abs()));
            numbers.as_primitive::<Decimal256Type>().unary(|number| number.wrapping_div(unit).as_i128() as i64)
        }
        // A double saturates at the limits of a long or an int, and only then loses bits.
        from if from.is_floating() => {
            let (doubles, is_long) = (cast(numbers, &DataType::Float64)?, *to == DataType::Int64);
            let saturate = |number: f64| if is_long { number as i64 } else { i64::from(number as i32) };
            doubles.as_primitive::<Float64Type>().unary(saturate)
        }
        _ => longs(numbers)?,
    };
    let wrapped: ArrayRef = match to {
        DataType::Int8 => Arc::new(whole.unary::<_, Int8Type>(|number| number as i8)),
        DataType::Int16 => Arc::new(whole.unary::<_, Int16Type>(|number| number as i16)),
        DataType::Int32 => Arc::new(whole.unary::<_, Int32Type>(|number| number as i32)),
        _ => Arc::new(whole),
    };
    Ok(wrapped)
}

fn parse(strings: &ArrayRef, to: &DataType) -> Result<Option<ArrayRef>> {
    let numbers: ArrayRef = match to {
        DataType::Float32 => Arc::new(parse_each::<Float32Type>(strings, numerals::float::<f32>)?),
        DataType::Float64 => Arc::new(parse_each::<Float64Type>(strings, numerals::float::<f64>)?),
        DataType::Decimal128(precision, scale) => {
            let decimals =
                parse_each::<Decimal128Type>(strings, |string| numerals::decimal(string, *precision, *scale))?;
            Arc::new(decimals.with_data_type(to.clone()))
        }
        to if to.is_integer() => cast(&parse_each::<Int64Type>(strings, numerals::integer)?, to)?,
        DataType::Timestamp(_, Some(_)) => return refuse_times_of_day(strings).map(|()| None),
        _ => return Ok(None),
    };
    Ok(Some(numbers))
}

fn parse_each<T: ArrowPrimitiveType>(
    strings: &ArrayRef,
    parse: impl Fn(&str) -> Option<T::Native>,
) -> Result<PrimitiveArray<T>> {
    let strings = cast(strings, &DataType::Utf8View)?;
    Ok(strings.as_string_view().iter().map(|string| string.and_then(&parse)).collect())
}

/// Spark gives `08:30:00` the current date, so NULL would be wrong. A function has no clock.
fn refuse_times_of_day(strings: &ArrayRef) -> Result<()> {
    let strings = cast(strings, &DataType::Utf8View)?;
    match strings.as_string_view().iter().flatten().find(|string| written::time_with_date(string).is_some()) {
        Some(time) => {
            exec_err!("cannot read '{time}' as a timestamp without a date; write to_timestamp(value, 'HH:mm:ss')")
        }
        None => Ok(()),
    }
}

/// Seconds since 1970, and NULL for those that do not fit.
fn from_timestamps(values: &ArrayRef, to: &DataType) -> Result<ArrayRef> {
    let micros = longs(&cast(values, &timestamp())?)?;
    if to.is_decimal() {
        let seconds = micros.unary::<_, Decimal128Type>(i128::from).with_precision_and_scale(19, 6)?;
        return Ok(cast(&seconds, to)?);
    }
    let unit = if *to == DataType::Boolean { 1 } else { MICROS_PER_SECOND };
    Ok(cast(&micros.unary::<_, Int64Type>(|micros| micros.div_euclid(unit)), to)?)
}

fn longs(values: &ArrayRef) -> Result<Int64Array> {
    Ok(cast(values, &DataType::Int64)?.as_primitive::<Int64Type>().clone())
}

/// How many an exact number may have when it is rounded to `rounded_scale`.
fn digits_before_point(kind: &DataType, rounded_scale: i8) -> Option<i16> {
    Some(match kind {
        DataType::Boolean => 1,
        DataType::Int8 => 3,
        DataType::Int16 => 5,
        DataType::Int32 => 10,
        DataType::Int64 => 19,
        DataType::Decimal128(precision, scale) | DataType::Decimal256(precision, scale) => {
            i16::from(*precision) - i16::from(*scale) + i16::from(*scale > rounded_scale)
        }
        _ => return None,
    })
}
