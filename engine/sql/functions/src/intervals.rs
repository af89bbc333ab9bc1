//! Arithmetic on Spark's three kinds of intervals, and their fields. Pure.

mod casts;

use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, Int64Array};
use arrow::compute::cast;
use arrow::datatypes::{
    DataType, Decimal128Type, DurationMicrosecondType, Float64Type, Int64Type, IntervalMonthDayNano,
    IntervalMonthDayNanoType, IntervalYearMonthType, Time64NanosecondType, TimestampMicrosecondType, i256,
};
use chrono::{DateTime, Months};
use datafusion::common::cast::as_primitive_array;
use datafusion::common::plan_err;
use datafusion::error::Result;
use datafusion::logical_expr::{Operator, ScalarUDF};
use lake_engine_base::zone::{MICROS_PER_DAY, Zone};

pub(crate) use self::casts::convert;
use crate::arguments::{Kind, cast_type, takes};
use crate::call::{Call, OnError};
use crate::function::{function, gives, gives_type_of};
use crate::interval_units::{CALENDAR, DAY, DAY_TIME, LENGTHS, LIMITS, SECOND, Units, YEAR_MONTH, is_interval};

const NANOS_PER_MICRO: i64 = 1000;
const PAIR: &[Kind] = &[Kind::Any, Kind::Any];

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let mut functions = vec![
        // Arrow compares calendar intervals by their days before their hours, so that 25 hours would be less than a day.
        function("in_days", takes(1, &[Kind::Any]), gives(CALENDAR), |call| to_calendar(&call.array(0)?)),
        function("interval_part", takes(2, &[Kind::Any, Kind::Text, Kind::Any]), gives_type_of(2), part),
    ];
    for (prefix, on_error) in [("", OnError::Fail), ("try_", OnError::Null)] {
        let check = move |call: &Call<'_>, result: ArrayRef, problem: &str| match on_error {
            OnError::Fail => call.fail_at_new_nulls(result, problem),
            OnError::Null => Ok(result),
        };
        let name = |name: &str| format!("{prefix}{name}_interval");
        functions.extend([
            function(&name("multiply"), takes_factor, gives_type_of(0), move |call| {
                let problem = "overflow: an interval is out of range; try_multiply gives NULL for it";
                check(call, scale(call, Operator::Multiply)?, problem)
            }),
            function(&name("divide"), takes_factor, gives_type_of(0), move |call| {
                let problem = "division by zero, or overflow of an interval; try_divide gives NULL for it";
                check(call, scale(call, Operator::Divide)?, problem)
            }),
            function(&name("add"), takes(2, PAIR), gives_type_of(0), move |call| {
                check(call, add(call)?, "overflow: a time is out of range; try_add gives NULL for it")
            }),
            // It takes a value, a NULL of the result's type, and the fields of the interval.
            function(&name("cast"), takes(3, &[Kind::Any, Kind::Any, Kind::Text]), gives_type_of(1), move |call| {
                let units = call.texts(2)?.get(0).and_then(Units::read);
                convert(&call.array(0)?, call.gives(), units, on_error)
            }),
        ]);
    }
    functions
}

/// The months of year-month intervals, or the microseconds of day-time ones.
pub(crate) fn to_counts(intervals: &ArrayRef) -> Result<Int64Array> {
    if let Some(months) = intervals.as_primitive_opt::<IntervalYearMonthType>() {
        return Ok(months.unary(i64::from));
    }
    Ok(cast(intervals, &DAY_TIME)?.as_primitive::<DurationMicrosecondType>().reinterpret_cast())
}

/// The reverse. What is out of range is NULL.
fn from_counts(counts: &Int64Array, to: &DataType) -> ArrayRef {
    if *to == YEAR_MONTH {
        return Arc::new(counts.unary_opt::<_, IntervalYearMonthType>(|months| i32::try_from(months).ok()));
    }
    Arc::new(counts.reinterpret_cast::<DurationMicrosecondType>())
}

/// Intervals of any kind as calendar intervals with less than 24 hours.
fn to_calendar(intervals: &ArrayRef) -> Result<ArrayRef> {
    let split = |months: i32, micros: i64| {
        let days = i32::try_from(micros / MICROS_PER_DAY).ok()?;
        Some(IntervalMonthDayNano::new(months, days, micros % MICROS_PER_DAY * NANOS_PER_MICRO))
    };
    if matches!(intervals.data_type(), DataType::Duration(_)) {
        return Ok(Arc::new(to_counts(intervals)?.unary_opt::<_, IntervalMonthDayNanoType>(|micros| split(0, micros))));
    }
    let intervals = cast(intervals, &CALENDAR)?;
    let intervals = intervals.as_primitive::<IntervalMonthDayNanoType>();
    Ok(Arc::new(intervals.unary_opt::<_, IntervalMonthDayNanoType>(|value| split(value.months, micros(value)?))))
}

/// All but the months.
fn micros(interval: IntervalMonthDayNano) -> Option<i64> {
    i64::from(interval.days).checked_mul(MICROS_PER_DAY)?.checked_add(interval.nanoseconds / NANOS_PER_MICRO)
}

/// It takes an interval, the name of a field, and a NULL of the result's type.
fn part(call: &Call<'_>) -> Result<ArrayRef> {
    let Some(Units { first: unit, .. }) = call.texts(1)?.get(0).and_then(Units::read) else {
        return plan_err!("an interval has no such field");
    };
    let intervals = call.array(0)?;
    let intervals = if *intervals.data_type() == CALENDAR { intervals } else { to_calendar(&intervals)? };
    let counts = intervals.as_primitive::<IntervalMonthDayNanoType>().unary_opt::<_, Int64Type>(|value| {
        let time = value.nanoseconds / NANOS_PER_MICRO;
        match unit {
            0 | 1 => Some(i64::from(value.months)),
            DAY => (i64::from(value.days) + time / MICROS_PER_DAY).checked_mul(MICROS_PER_DAY),
            _ => Some(time),
        }
    });
    if unit == SECOND {
        let seconds = counts.unary::<_, Decimal128Type>(|micros| i128::from(micros % LENGTHS[SECOND - 1]));
        return Ok(cast(&seconds.with_precision_and_scale(8, 6)?, call.gives())?);
    }
    Ok(cast(&counts.unary::<_, Int64Type>(|count| count / LENGTHS[unit] % LIMITS[unit]), call.gives())?)
}

fn takes_factor(types: &[DataType]) -> Result<Vec<DataType>> {
    let [interval, factor] = types else { return plan_err!("it takes an interval and a number") };
    let factor = match factor {
        _ if !is_interval(interval) => return plan_err!("it takes an interval and a number"),
        DataType::Decimal128(_, 0..) if *interval != CALENDAR => factor.clone(),
        _ if factor.is_integer() && *interval != CALENDAR => DataType::Decimal128(20, 0),
        _ => cast_type(factor, Kind::Double)?,
    };
    Ok(vec![interval.clone(), factor])
}

/// Products or quotients, rounded away from zero at a half. Those that do not exist are NULL.
fn scale(call: &Call<'_>, operator: Operator) -> Result<ArrayRef> {
    let (intervals, factors) = (call.array(0)?, call.array(1)?);
    let apply = |value: f64, by: f64| if operator == Operator::Divide { value / by } else { value * by };
    if let Some(intervals) = intervals.as_primitive_opt::<IntervalMonthDayNanoType>() {
        let mut pairs = intervals.iter().zip(as_primitive_array::<Float64Type>(&factors)?);
        return Ok(call.find::<IntervalMonthDayNanoType>(|_| {
            let (interval, by) = pairs.next()?;
            let (interval, by) = interval.zip(by)?;
            let (months, days) = (apply(f64::from(interval.months), by), apply(f64::from(interval.days), by));
            let micros = apply((interval.nanoseconds / NANOS_PER_MICRO) as f64, by);
            let micros: i64 = truncate((micros + days.fract() * MICROS_PER_DAY as f64).round())?;
            Some(IntervalMonthDayNano::new(truncate(months)?, truncate(days)?, micros.checked_mul(NANOS_PER_MICRO)?))
        }));
    }
    let counts = to_counts(&intervals)?;
    let scaled: Int64Array = if let DataType::Decimal128(_, scale) = factors.data_type() {
        let one = 10_i128.saturating_pow(u32::from(scale.unsigned_abs()));
        let exact = |(count, by): (Option<i64>, Option<i128>)| match operator {
            Operator::Divide => multiply_by_fraction(count?, one, by?),
            _ => multiply_by_fraction(count?, by?, one),
        };
        counts.iter().zip(factors.as_primitive::<Decimal128Type>()).map(exact).collect()
    } else {
        let pairs = counts.iter().zip(as_primitive_array::<Float64Type>(&factors)?);
        pairs.map(|(count, by)| truncate::<i64>(apply(count? as f64, by?).round())).collect()
    };
    Ok(from_counts(&scaled, call.gives()))
}

fn multiply_by_fraction(count: i64, numerator: i128, denominator: i128) -> Option<i64> {
    let doubled = i256::from_i128(2 * i128::from(count)).checked_mul(i256::from_i128(numerator))?;
    let halves = doubled.checked_div(i256::from_i128(denominator))?.to_i128()?;
    i64::try_from(halves / 2 + halves % 2).ok()
}

#[expect(clippy::cast_possible_truncation, reason = "it saturates far beyond the range that is checked")]
fn truncate<T: TryFrom<i128>>(number: f64) -> Option<T> {
    if number.is_finite() { T::try_from(number as i128).ok() } else { None }
}

/// Timestamps or times of day plus calendar intervals. What is out of range is NULL.
fn add(call: &Call<'_>) -> Result<ArrayRef> {
    let intervals = call.numbers::<IntervalMonthDayNanoType>(1)?;
    let DataType::Timestamp(_, has_zone) = call.gives() else {
        let times = call.numbers::<Time64NanosecondType>(0)?;
        return Ok(call.find::<Time64NanosecondType>(|row| {
            let sum = (times.get(row)? / NANOS_PER_MICRO).checked_add(micros(intervals.get(row)?)?)?;
            (0..MICROS_PER_DAY).contains(&sum).then(|| sum * NANOS_PER_MICRO)
        }));
    };
    let zone = if has_zone.is_some() { call.zone()? } else { Zone::UTC };
    let times = call.numbers::<TimestampMicrosecondType>(0)?;
    let sum = |row: usize| add_in_zone(times.get(row)?, intervals.get(row)?, &zone);
    Ok(Arc::new(call.primitives::<TimestampMicrosecondType>(|row| Ok(sum(row)))?.with_timezone_opt(has_zone.clone())))
}

/// Months and days count on the clocks of the zone, and the rest is elapsed time.
pub(crate) fn add_in_zone(mut instant: i64, interval: IntervalMonthDayNano, zone: &Zone) -> Option<i64> {
    if interval.months != 0 || interval.days != 0 {
        let (start, months) = (zone.local(instant), Months::new(interval.months.unsigned_abs()));
        let time = DateTime::from_timestamp_micros(start)?;
        let time = if interval.months < 0 { time.checked_sub_months(months) } else { time.checked_add_months(months) };
        let end = time?.timestamp_micros().checked_add(i64::from(interval.days).checked_mul(MICROS_PER_DAY)?)?;
        // An hour that clocks show twice is taken with the offset of the start.
        let with_same_offset = end.checked_sub(start - instant)?;
        instant = if zone.local(with_same_offset) == end { with_same_offset } else { zone.instant(end) };
    }
    instant.checked_add(interval.nanoseconds / NANOS_PER_MICRO)
}
