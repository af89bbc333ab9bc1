//! Casts to intervals, and of intervals to numbers. A number counts the last field of the interval. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, Int64Array, IntervalMonthDayNanoArray};
use arrow::compute::cast;
use arrow::compute::kernels::cast_utils::parse_interval_month_day_nano;
use arrow::datatypes::{DataType, Decimal128Type, Int64Type, IntervalMonthDayNano, IntervalMonthDayNanoType};
use datafusion::common::exec_err;
use datafusion::error::Result;
use lake_engine_base::sql_type::sql_type;

use super::{NANOS_PER_MICRO, from_counts, micros, multiply_by_fraction, to_calendar, to_counts};
use crate::call::OnError;
use crate::interval_units::{CALENDAR, DAY, LENGTHS, LIMITS, SECOND, Units, YEAR_MONTH, is_interval};
use crate::written::fraction;

/// `units` are those of the result if that is an interval, else those of the values. `None` is all that the type has.
pub(crate) fn convert(values: &ArrayRef, to: &DataType, units: Option<Units>, on_error: OnError) -> Result<ArrayRef> {
    let from = values.data_type();
    let units = units.or_else(|| Units::from_type(if is_interval(to) { to } else { from }));
    let converted = match units {
        Some(units) if is_interval(to) => from_counts(&counts(values, to, units)?, to),
        Some(units) if units.last == SECOND && !to.is_integer() => {
            cast(&to_counts(values)?.unary::<_, Decimal128Type>(i128::from).with_precision_and_scale(19, 6)?, to)?
        }
        Some(units) => cast(&to_counts(values)?.unary::<_, Int64Type>(|count| count / LENGTHS[units.last]), to)?,
        // Also in ANSI mode, what is no calendar interval is NULL.
        None if from.is_string() => {
            let strings = cast(values, &DataType::Utf8View)?;
            let intervals = strings.as_string_view().iter().map(|string| string.and_then(parse_calendar));
            return Ok(Arc::new(intervals.collect::<IntervalMonthDayNanoArray>()));
        }
        None => cast(&to_calendar(values)?, to)?,
    };
    if on_error == OnError::Null || converted.null_count() == values.logical_null_count() {
        return Ok(converted);
    }
    let name = units.filter(|_| is_interval(to)).map_or_else(|| sql_type(to), Units::type_name);
    if !from.is_string() {
        return exec_err!("overflow: a value is out of range for {name}; try_cast gives NULL for it");
    }
    let strings = cast(values, &DataType::Utf8View)?;
    let mut rows = strings.as_string_view().iter().enumerate();
    let invalid = rows.find_map(|(row, string)| string.filter(|_| converted.is_null(row))).unwrap_or_default();
    exec_err!("cannot read '{invalid}' as {name}; try_cast gives NULL for it")
}

/// The months or microseconds of the result.
fn counts(values: &ArrayRef, to: &DataType, units: Units) -> Result<Int64Array> {
    let (from, length) = (values.data_type(), LENGTHS[units.last]);
    let counts: Int64Array = if from.is_string() {
        let strings = cast(values, &DataType::Utf8View)?;
        strings.as_string_view().iter().map(|string| parse(string?, units)).collect()
    } else if *from == CALENDAR {
        values.as_primitive::<IntervalMonthDayNanoType>().unary_opt(|interval| {
            let (months, micros) = (i64::from(interval.months), micros(interval)?);
            if *to == YEAR_MONTH { (micros == 0).then_some(months) } else { (months == 0).then_some(micros) }
        })
    } else if is_interval(from) {
        to_counts(values)?
    } else {
        let numbers = cast(values, &DataType::Decimal128(38, 18))?;
        let count = |unscaled: i128| multiply_by_fraction(length, unscaled, 10_i128.pow(18));
        // Spark keeps the fraction of the last field here.
        return Ok(numbers.as_primitive::<Decimal128Type>().unary_opt(count));
    };
    Ok(if units.last == SECOND { counts } else { counts.unary(|count| count - count % length) })
}

/// `-1 02:03`, or `INTERVAL -'1 02:03' DAY TO MINUTE`.
fn parse(string: &str, units: Units) -> Option<i64> {
    let string = string.trim().to_ascii_uppercase();
    let Some(literal) = string.strip_prefix("INTERVAL") else { return parse_fields(&string, units, 1) };
    let (sign, literal) = split_sign(literal.trim_start());
    let (fields, names) = literal.strip_prefix('\'')?.split_once('\'')?;
    let written = Units::read(&names.split_whitespace().collect::<Vec<_>>().join(" "))?;
    parse_fields(fields, units, sign).filter(|_| written == units)
}

fn parse_fields(string: &str, units: Units, outer_sign: i128) -> Option<i64> {
    let (sign, mut rest) = split_sign(string);
    let mut total = 0_i128;
    for unit in units.first..=units.last {
        if unit > units.first {
            rest = rest.strip_prefix(["", "-", "", " ", ":", ":"][unit])?;
        }
        let count;
        (count, rest) = split_digits(rest)?;
        if unit > units.first && count >= LIMITS[unit] {
            return None;
        }
        total += i128::from(count) * i128::from(LENGTHS[unit]);
    }
    if let Some(digits) = rest.strip_prefix('.').filter(|_| units.last == SECOND) {
        let micros;
        (micros, rest) = fraction(digits)?;
        total += i128::from(micros);
    }
    i64::try_from(total * sign * outer_sign).ok().filter(|_| rest.is_empty())
}

/// `1 month -2 days 3.5 seconds`. Days and hours stay apart. Arrow reads further units, such as `1.5 mins`.
fn parse_calendar(string: &str) -> Option<IntervalMonthDayNano> {
    let string = string.trim().to_ascii_lowercase();
    let string = string.strip_prefix("interval").unwrap_or(&string).trim_start();
    let has_unit = string.ends_with(char::is_alphabetic);
    has_unit.then(|| parse_units(string).or_else(|| parse_interval_month_day_nano(string).ok())).flatten()
}

fn parse_units(mut rest: &str) -> Option<IntervalMonthDayNano> {
    let (mut months, mut days, mut micros) = (0_i128, 0_i128, 0_i128);
    while !rest.is_empty() {
        let (sign, number) = split_sign(rest);
        let (count, after) = split_digits(number.trim_start())?;
        let (part, after) = after.strip_prefix('.').map_or(Some((0, after)), fraction)?;
        let after = after.trim_start();
        let (word, after) = after.split_once(char::is_whitespace).unwrap_or((after, ""));
        let (total, length) = match word.strip_suffix('s').unwrap_or(word) {
            "second" => (&mut micros, LENGTHS[SECOND]),
            _ if part != 0 => return None,
            "year" => (&mut months, 12),
            "month" => (&mut months, 1),
            "week" => (&mut days, 7),
            "day" => (&mut days, 1),
            "hour" => (&mut micros, LENGTHS[DAY + 1]),
            "minute" => (&mut micros, LENGTHS[SECOND - 1]),
            "millisecond" => (&mut micros, 1000),
            "microsecond" => (&mut micros, 1),
            _ => return None,
        };
        *total += sign * (i128::from(count) * i128::from(length) + i128::from(part));
        rest = after.trim_start();
    }
    let nanos = i64::try_from(micros).ok()?.checked_mul(NANOS_PER_MICRO)?;
    Some(IntervalMonthDayNano::new(i32::try_from(months).ok()?, i32::try_from(days).ok()?, nanos))
}

fn split_sign(string: &str) -> (i128, &str) {
    string.strip_prefix('-').map_or((1, string.strip_prefix('+').unwrap_or(string)), |rest| (-1, rest))
}

fn split_digits(string: &str) -> Option<(i64, &str)> {
    let (digits, rest) = string.split_at_checked(string.bytes().take_while(u8::is_ascii_digit).count())?;
    Some((digits.parse().ok()?, rest))
}
