//! Casts to intervals, and of intervals to numbers. A number counts the last field of the interval. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, Int64Array, IntervalMonthDayNanoArray};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Decimal128Type, Int64Type, IntervalMonthDayNano, IntervalMonthDayNanoType};
use datafusion::common::exec_err;
use datafusion::error::Result;
use lake_engine_base::sql_type::sql_type;
use lake_syntax::{parse_calendar_interval, parse_interval};

use super::{NANOS_PER_MICRO, from_counts, micros, multiply_by_fraction, to_calendar, to_counts};
use crate::call::OnError;
use crate::interval_units::{CALENDAR, LENGTHS, SECOND, Units, YEAR_MONTH, is_interval};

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
        strings.as_string_view().iter().map(|string| parse_interval(string?, units.into())).collect()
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

fn parse_calendar(string: &str) -> Option<IntervalMonthDayNano> {
    let (months, days, micros) = parse_calendar_interval(string)?;
    Some(IntervalMonthDayNano::new(months, days, micros.checked_mul(NANOS_PER_MICRO)?))
}
