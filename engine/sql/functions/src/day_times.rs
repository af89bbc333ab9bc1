//! Times of day: `TIME '08:30:00'`. No table has a column of them, but an expression may. Pure.

use std::sync::Arc;

use arrow::array::ArrayRef;
use arrow::datatypes::{
    DataType, Decimal128Type, Float64Type, Int32Type, Int64Type, Time64NanosecondType, TimestampMicrosecondType,
};
use datafusion::common::{exec_datafusion_err, exec_err};
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND, time_of};

use super::arguments::{Kind, takes, time_of_day};
use super::call::{Call, OnError};
use super::function::{function, gives};
use super::last::Last;
use super::pattern::Pattern;
use super::times::{micros, moments, timestamp, wall_clock};
use super::units::{Unit, unit};
use super::written;

const NANOS_PER_MICRO: i64 = 1000;
/// Seconds of a day with their fraction.
const SECONDS: DataType = DataType::Decimal128(14, 6);

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let of_text = |names, on_error| {
        function(names, takes(1, &[Kind::Text, Kind::Text]), gives(time_of_day()), move |call| read(call, on_error))
    };
    vec![
        of_text("to_time", OnError::Fail),
        of_text("try_to_time", OnError::Null),
        function("make_time", takes(3, &[Kind::Int, Kind::Int, Kind::Double]), gives(time_of_day()), make),
        function("time_from_seconds", takes(1, &[Kind::Double]), gives(time_of_day()), |call| {
            let seconds = call.numbers::<Float64Type>(0)?;
            day_times(call, |row| Ok(seconds.get(row).and_then(micros)))
        }),
        of_number("time_from_millis", 1000),
        of_number("time_from_micros", 1),
        function("time_to_seconds", takes(1, &[Kind::DayTime]), gives(SECONDS), |call| {
            let times = call.numbers::<Time64NanosecondType>(0)?;
            let seconds = |row| Ok(times.get(row).map(|time| i128::from(time / NANOS_PER_MICRO)));
            Ok(Arc::new(call.primitives::<Decimal128Type>(seconds)?.with_data_type(SECONDS)))
        }),
        to_number("time_to_millis", 1000),
        to_number("time_to_micros", 1),
        function("time_trunc", takes(2, &[Kind::Text, Kind::DayTime]), gives(time_of_day()), |call| {
            let (units, times) = (call.texts(0)?, call.numbers::<Time64NanosecondType>(1)?);
            day_times(call, |row| {
                let (Some(name), Some(time)) = (units.get(row), times.get(row)) else { return Ok(None) };
                let time = time / NANOS_PER_MICRO;
                Ok(Some(time - time % length(name)?))
            })
        }),
        // The cast to a time with fewer digits. It takes the nanoseconds that the last digit stands for.
        function("time_floor", takes(2, &[Kind::DayTime, Kind::Long]), gives(time_of_day()), |call| {
            let (times, units) = (call.numbers::<Time64NanosecondType>(0)?, call.numbers::<Int64Type>(1)?);
            Ok(call.find::<Time64NanosecondType>(|row| {
                let time = times.get(row)?;
                Some(time - time.checked_rem(units.get(row)?)?)
            }))
        }),
        function("time_diff", takes(3, &[Kind::Text, Kind::DayTime, Kind::DayTime]), gives(DataType::Int64), |call| {
            let (units, starts) = (call.texts(0)?, call.numbers::<Time64NanosecondType>(1)?);
            let ends = call.numbers::<Time64NanosecondType>(2)?;
            call.compute::<Int64Type>(|row| {
                let (Some(name), Some(start), Some(end)) = (units.get(row), starts.get(row), ends.get(row)) else {
                    return Ok(None);
                };
                Ok(Some((end - start) / NANOS_PER_MICRO / length(name)?))
            })
        }),
        // `make_timestamp(day, time, zone)`
        function("timestamp_at", takes(2, &[Kind::Date, Kind::DayTime, Kind::Text]), gives(timestamp()), |call| {
            let (times, mut zones) = (local_times(call)?, call.zones(2)?);
            moments(call, |row| {
                let Some(time) = times(row) else { return Ok(None) };
                Ok(zones(row)?.map(|zone| zone.instant(time)))
            })
        }),
        function("timestamp_ntz_at", takes(2, &[Kind::Date, Kind::DayTime]), gives(wall_clock()), |call| {
            let times = local_times(call)?;
            Ok(call.find::<TimestampMicrosecondType>(times))
        }),
    ]
}

/// Times of day, given in microseconds for each row.
///
/// # Errors
/// For what is no time of a day, and those of `compute`.
fn day_times(call: &Call<'_>, mut compute: impl FnMut(usize) -> Result<Option<i64>>) -> Result<ArrayRef> {
    call.compute::<Time64NanosecondType>(|row| match compute(row)? {
        Some(time) if !(0..MICROS_PER_DAY).contains(&time) => {
            exec_err!("a day has no time {time} microseconds after its start")
        }
        time => Ok(time.map(|time| time * NANOS_PER_MICRO)),
    })
}

fn of_number(names: &str, micros: i64) -> Arc<ScalarUDF> {
    function(names, takes(1, &[Kind::Long]), gives(time_of_day()), move |call| {
        let numbers = call.numbers::<Int64Type>(0)?;
        day_times(call, |row| Ok(numbers.get(row).map(|number| number.saturating_mul(micros))))
    })
}

fn to_number(names: &str, micros: i64) -> Arc<ScalarUDF> {
    function(names, takes(1, &[Kind::DayTime]), gives(DataType::Int64), move |call| {
        let times = call.numbers::<Time64NanosecondType>(0)?;
        Ok(call.find::<Int64Type>(|row| times.get(row).map(|time| time / NANOS_PER_MICRO / micros)))
    })
}

/// A text is read by its pattern where it has one.
fn read(call: &Call<'_>, on_error: OnError) -> Result<ArrayRef> {
    let texts = call.texts(0)?;
    let patterns = if call.len() > 1 { Some(call.texts(1)?) } else { None };
    let mut last = Last::new();
    day_times(call, |row| {
        let Some(text) = texts.get(row) else { return Ok(None) };
        let local = match &patterns {
            None => written::time(text).map(|time| (time, None)),
            Some(patterns) => {
                let Some(pattern) = patterns.get(row) else { return Ok(None) };
                last.get(pattern, Pattern::new)?.read(text, on_error)
            }
        };
        match local {
            Some((local, _)) => Ok(Some(time_of(local))),
            None if on_error == OnError::Null => Ok(None),
            None => exec_err!("'{text}' is no time of day; try_to_time gives NULL for it"),
        }
    })
}

fn make(call: &Call<'_>) -> Result<ArrayRef> {
    let (hours, minutes) = (call.numbers::<Int32Type>(0)?, call.numbers::<Int32Type>(1)?);
    let seconds = call.numbers::<Float64Type>(2)?;
    day_times(call, |row| {
        let (Some(hour), Some(minute), Some(second)) = (hours.get(row), minutes.get(row), seconds.get(row)) else {
            return Ok(None);
        };
        let is_time = (0..24).contains(&hour) && (0..60).contains(&minute) && (0.0..60.0).contains(&second);
        let wrong = || exec_datafusion_err!("there is no time {hour}:{minute}:{second}");
        let second = micros(second).filter(|_| is_time).ok_or_else(wrong)?;
        Ok(Some((i64::from(hour) * 3600 + i64::from(minute) * 60) * MICROS_PER_SECOND + second))
    })
}

/// The length of a unit in microseconds.
fn length(name: &str) -> Result<i64> {
    match unit(name)? {
        Unit::Micros(length) => Ok(length),
        Unit::Days(_) | Unit::Months(_) => {
            exec_err!("a time of day has no '{name}': write one from MICROSECOND to HOUR")
        }
    }
}

/// What a clock shows on a day, the first argument, at a time, the second one.
fn local_times(call: &Call<'_>) -> Result<impl Fn(usize) -> Option<i64>> {
    let (days, times) = (call.dates(0)?, call.numbers::<Time64NanosecondType>(1)?);
    Ok(move |row: usize| Some(i64::from(days.get(row)?) * MICROS_PER_DAY + times.get(row)? / NANOS_PER_MICRO))
}
