//! Frequent operators and casts over whole arrays. Each gives `None` for a batch with a rare value, which then goes row by row. Pure.

use std::ops::Range;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, BinaryBuilder, Float64Array};
use arrow::buffer::NullBuffer;
use arrow::compute::kernels::substring::substring_by_char;
use arrow::compute::{DatePart, cast_with_options, date_part};
use arrow::datatypes::{DataType, Date32Type, Decimal128Type, Float64Type, TimeUnit, TimestampMicrosecondType};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::ColumnarValue;
use lake_engine_base::zone::{MICROS_PER_DAY, day_of};

use crate::read::STRICT;
use crate::types::{UNCONSTRAINED_NUMERIC, is_wrapped};

/// Days from 1970 within which a date is a timestamp.
const MAX_DAYS: i32 = 2_000_000;
/// Days from 1970 of the years 1 to 9999. PostgreSQL has no year 0.
const USUAL_DAYS: Range<i32> = -719_162..2_932_897;
/// Integers and powers of ten that a double holds exactly, so that their quotient is rounded once.
const MAX_EXACT_INTEGER: u128 = 1 << 53;
const MAX_EXACT_SCALE: i8 = 22;

/// A wrapped column that repeats one value, as a join with a scalar subquery makes it, becomes a constant. It is parsed once then.
pub(crate) fn fold_repeated(argument: &ColumnarValue) -> ColumnarValue {
    let repeated = |column: &ArrayRef| {
        let wrapped = column.as_struct_opt().filter(|own| is_wrapped(own.data_type()) && own.null_count() == 0)?;
        let mut strings = wrapped.columns().first()?.as_string_opt::<i32>()?.iter();
        let first = strings.next()?;
        strings.all(|string| string == first).then(|| ScalarValue::try_from_array(column, 0).ok())?
    };
    match argument {
        ColumnarValue::Array(column) => repeated(column).map_or_else(|| argument.clone(), ColumnarValue::Scalar),
        ColumnarValue::Scalar(_) => argument.clone(),
    }
}

/// What `Value::sort_key` gives for each decimal: two marks, the exponent, and the digits without zeros at their end.
pub(crate) fn sort_keys(values: &dyn Array) -> Option<ArrayRef> {
    let decimals = values.as_primitive_opt::<Decimal128Type>().filter(|decimals| decimals.scale() >= 0)?;
    let mut keys = BinaryBuilder::with_capacity(decimals.len(), decimals.len() * 16);
    let mut key = [0_u8; 32];
    for value in decimals {
        let Some(value) = value.filter(|value| *value != 0) else {
            keys.append_option(value.map(|_| [1, 2]));
            continue;
        };
        let (class, mask) = if value < 0 { (1, u8::MAX) } else { (3, 0) };
        let mut wide = value.unsigned_abs();
        let exponent = wide.ilog10().cast_signed() - i32::from(decimals.scale());
        // A `numeric` without a scale has 18 decimals, of which most are zeros.
        while wide > u128::from(u64::MAX) && wide % 10_000 == 0 {
            wide /= 10_000;
        }
        let mut digits = u64::try_from(wide).ok()?;
        while digits % 10 == 0 {
            digits /= 10;
        }
        let end = 7 + digits.ilog10() as usize;
        for byte in key[6..end].iter_mut().rev() {
            *byte = (b'0' + (digits % 10) as u8) ^ mask;
            digits /= 10;
        }
        let [a, b, c, d] = (exponent ^ i32::MIN).to_be_bytes();
        key[..6].copy_from_slice(&[1, class, a ^ mask, b ^ mask, c ^ mask, d ^ mask]);
        key[end] = mask;
        keys.append_value(&key[..=end]);
    }
    Some(Arc::new(keys.finish()))
}

/// `extract` and `date_part` of the usual fields that are whole numbers.
pub(crate) fn extract(field: &str, values: &ArrayRef, to: &DataType, is_utc: bool) -> Option<ArrayRef> {
    let has_time = *values.data_type() != DataType::Date32;
    let part = match field.to_ascii_lowercase().as_str() {
        "year" => DatePart::Year,
        "quarter" => DatePart::Quarter,
        "month" => DatePart::Month,
        "day" => DatePart::Day,
        "dow" => DatePart::DayOfWeekSunday0,
        "doy" => DatePart::DayOfYear,
        "hour" if has_time => DatePart::Hour,
        "minute" if has_time => DatePart::Minute,
        _ => return None,
    };
    let parts = match values.data_type() {
        DataType::Date32 => {
            let days = values.as_primitive::<Date32Type>();
            days.values().iter().all(|day| USUAL_DAYS.contains(day)).then(|| date_part(days, part))?
        }
        DataType::Timestamp(TimeUnit::Microsecond, zone) if zone.is_none() || is_utc => {
            let micros = values.as_primitive::<TimestampMicrosecondType>().clone().with_timezone_opt(None::<&str>);
            let usual = i64::from(USUAL_DAYS.start) * MICROS_PER_DAY..i64::from(USUAL_DAYS.end) * MICROS_PER_DAY;
            micros.values().iter().all(|micros| usual.contains(micros)).then(|| date_part(&micros, part))?
        }
        _ => return None,
    };
    to.is_numeric().then(|| cast_with_options(&parts.ok()?, to, &STRICT).ok())?
}

/// `+`, `-`, `*` and `/` of doubles, unless a result overflows or underflows.
pub(crate) fn float_operation(symbol: &str, left: &dyn Array, right: &dyn Array) -> Option<ArrayRef> {
    let (left, right) = (left.as_primitive_opt::<Float64Type>()?, right.as_primitive_opt::<Float64Type>()?);
    let pairs = || left.values().iter().zip(right.values());
    let results: Vec<f64> = match symbol {
        "+" => pairs().map(|(one, other)| one + other).collect(),
        "-" => pairs().map(|(one, other)| one - other).collect(),
        "*" => pairs().map(|(one, other)| one * other).collect(),
        "/" => pairs().map(|(one, other)| one / other).collect(),
        _ => return None,
    };
    let (nulls, is_sum) = (NullBuffer::union(left.nulls(), right.nulls()), matches!(symbol, "+" | "-"));
    let are_usual = results.iter().zip(pairs()).enumerate().all(|(row, (result, (one, other)))| {
        (result.is_finite() && (is_sum || *result != 0.0 || *one == 0.0 || *other == 0.0))
            || nulls.as_ref().is_some_and(|nulls| nulls.is_null(row))
    });
    are_usual.then(|| Arc::new(Float64Array::new(results.into(), nulls)) as ArrayRef)
}

/// `substring(text, start[, length])` with constants that are within the string or behind it.
pub(crate) fn substring(arguments: &[ColumnarValue], to: &DataType) -> Option<ArrayRef> {
    let constant = |argument: &ColumnarValue| match argument {
        ColumnarValue::Scalar(ScalarValue::Int32(Some(number))) => u32::try_from(*number).ok(),
        _ => None,
    };
    let (values, start, length) = match arguments {
        [ColumnarValue::Array(values), start] => (values, start, None),
        [ColumnarValue::Array(values), start, length] => (values, start, Some(constant(length)?.into())),
        _ => return None,
    };
    let skipped = constant(start)?.checked_sub(1).filter(|_| values.data_type().is_string() && to.is_string())?;
    let strings = cast_with_options(values, &DataType::Utf8, &STRICT).ok()?;
    let results = substring_by_char(strings.as_string::<i32>(), skipped.into(), length).ok()?;
    cast_with_options(&results, to, &STRICT).ok()
}

/// A cast whose modifier is all in `to`.
pub(crate) fn cast(values: &dyn Array, to: &DataType, is_utc: bool) -> Option<ArrayRef> {
    let by_arrow = || cast_with_options(values, to, &STRICT).ok();
    match (values.data_type(), to) {
        (from, _) if from.is_integer() && (to.is_numeric() || *to == DataType::Utf8) => by_arrow(),
        (DataType::Decimal128(..), DataType::Decimal128(..)) => by_arrow(),
        (from @ DataType::Decimal128(_, 0..=MAX_EXACT_SCALE), DataType::Float64) if *from != UNCONSTRAINED_NUMERIC => {
            let digits = values.as_primitive::<Decimal128Type>().values();
            digits.iter().all(|digits| digits.unsigned_abs() <= MAX_EXACT_INTEGER).then(by_arrow)?
        }
        (DataType::Date32, DataType::Timestamp(TimeUnit::Microsecond, zone)) if zone.is_none() || is_utc => {
            let days = values.as_primitive::<Date32Type>();
            days.values().iter().all(|day| (-MAX_DAYS..MAX_DAYS).contains(day)).then(|| {
                let micros = days.unary::<_, TimestampMicrosecondType>(|day| i64::from(day) * MICROS_PER_DAY);
                Arc::new(micros.with_timezone_opt(zone.clone())) as ArrayRef
            })
        }
        (DataType::Timestamp(TimeUnit::Microsecond, zone), DataType::Date32) if zone.is_none() || is_utc => {
            let micros = values.as_primitive::<TimestampMicrosecondType>();
            let are_finite = micros.values().iter().all(|micros| !matches!(*micros, i64::MIN | i64::MAX));
            are_finite.then(|| Arc::new(micros.unary::<_, Date32Type>(day_of)) as ArrayRef)
        }
        (DataType::Timestamp(TimeUnit::Microsecond, _), DataType::Timestamp(TimeUnit::Microsecond, zone)) if is_utc => {
            Some(Arc::new(values.as_primitive::<TimestampMicrosecondType>().clone().with_timezone_opt(zone.clone())))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::Decimal128Array;

    use super::*;
    use crate::read::read_value;

    #[test]
    fn the_keys_of_decimals_are_those_of_single_values() {
        let numbers = [0, 1, 9, 10, 120, 1_005, 987_650_000, i128::from(u64::MAX), 123_456 * 10_i128.pow(20)];
        let values: Decimal128Array = numbers.iter().flat_map(|number| [Some(*number), Some(-number), None]).collect();
        for scale in [0, 2, 18, 30] {
            let values = values.clone().with_precision_and_scale(38, scale).unwrap();
            let keys = sort_keys(&values).unwrap();
            for (row, key) in keys.as_binary::<i32>().iter().enumerate() {
                let expected = values.is_valid(row).then(|| read_value(&values, row).unwrap().sort_key().unwrap());
                assert_eq!(key, expected.as_deref(), "row {row} at scale {scale}");
            }
        }
        assert!(sort_keys(&Decimal128Array::from(vec![i128::from(u64::MAX) + 1])).is_none());
    }
}
