//! Times that are made of their parts, and those that clocks of another zone show. Pure.

use std::sync::Arc;

use arrow::array::ArrayRef;
use arrow::datatypes::{
    DataType, Date32Type, Decimal128Type, DurationMicrosecondType, Float64Type, Int32Type, IntervalMonthDayNano,
    IntervalMonthDayNanoType, IntervalUnit, IntervalYearMonthType, TimeUnit, TimestampMicrosecondType,
};
use chrono::NaiveDate;
use datafusion::common::exec_err;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND, Zone};

use super::arguments::{Kind, takes};
use super::call::{Call, OnError};
use super::function::{function, gives};
use super::times::{micros, moments, timestamp, wall_clock};

/// Year, month, day, hour, minute and second.
const PARTS: [Kind; 6] = [Kind::Int, Kind::Int, Kind::Int, Kind::Int, Kind::Int, Kind::Double];
/// These, and a zone.
const ZONED_PARTS: [Kind; 7] = [Kind::Int, Kind::Int, Kind::Int, Kind::Int, Kind::Int, Kind::Double, Kind::Text];
/// Years, months, weeks, days, hours, minutes and seconds.
const INTERVAL_PARTS: [Kind; 7] = [Kind::Int, Kind::Int, Kind::Int, Kind::Int, Kind::Int, Kind::Int, Kind::Double];
const OVERFLOW: &str = "overflow: an interval is out of range";

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let moment = |names, on_error| {
        function(names, takes(6, &ZONED_PARTS), gives(timestamp()), move |call| {
            moments(call, made(call, on_error, |zone, local| zone.instant(local))?)
        })
    };
    let wall = |names, on_error| {
        function(names, takes(6, &PARTS), gives(wall_clock()), move |call| {
            let times = made(call, on_error, |_, local| local)?;
            call.compute::<TimestampMicrosecondType>(times)
        })
    };
    let interval = || gives(DataType::Interval(IntervalUnit::MonthDayNano));
    vec![
        function("make_interval", takes(0, &INTERVAL_PARTS), interval(), |call| {
            call.fail_at_new_nulls(calendar_intervals(call)?, OVERFLOW)
        }),
        function("try_make_interval", takes(0, &INTERVAL_PARTS), interval(), calendar_intervals),
        function("make_dt_interval", takes_day_time, gives(DataType::Duration(TimeUnit::Microsecond)), day_time),
        moment("make_timestamp make_timestamp_ltz", OnError::Fail),
        moment("try_make_timestamp try_make_timestamp_ltz", OnError::Null),
        wall("make_timestamp_ntz", OnError::Fail),
        wall("try_make_timestamp_ntz", OnError::Null),
        function("convert_timezone", takes(3, &[Kind::Text, Kind::Text, Kind::Time]), gives(wall_clock()), convert),
        function(
            "make_ym_interval",
            takes(0, &[Kind::Int, Kind::Int]),
            gives(DataType::Interval(IntervalUnit::YearMonth)),
            months,
        ),
    ]
}

/// What is out of range is NULL.
fn calendar_intervals(call: &Call<'_>) -> Result<ArrayRef> {
    let part = |at| call.numbers_or::<Int32Type>(at, 0);
    let (years, months, weeks, days, hours, minutes) = (part(0)?, part(1)?, part(2)?, part(3)?, part(4)?, part(5)?);
    let seconds = call.numbers_or::<Float64Type>(6, 0.0)?;
    Ok(call.find::<IntervalMonthDayNanoType>(|row| {
        let months = years.get(row)?.checked_mul(12)?.checked_add(months.get(row)?)?;
        let days = weeks.get(row)?.checked_mul(7)?.checked_add(days.get(row)?)?;
        let minutes = i64::from(hours.get(row)?) * 60 + i64::from(minutes.get(row)?);
        let micros = minutes.checked_mul(60 * MICROS_PER_SECOND)?.checked_add(micros(seconds.get(row)?)?)?;
        Some(IntervalMonthDayNano::new(months, days, micros.checked_mul(1000)?))
    }))
}

/// Days, hours, minutes, and seconds that stay exact.
fn takes_day_time(types: &[DataType]) -> Result<Vec<DataType>> {
    let mut wanted = takes(0, &[Kind::Int, Kind::Int, Kind::Int, Kind::Double])(types)?;
    if let Some(seconds) = wanted.get_mut(3) {
        *seconds = DataType::Decimal128(18, 6);
    }
    Ok(wanted)
}

fn day_time(call: &Call<'_>) -> Result<ArrayRef> {
    let part = |at| call.numbers_or::<Int32Type>(at, 0);
    let (days, hours, minutes, micros) = (part(0)?, part(1)?, part(2)?, call.numbers_or::<Decimal128Type>(3, 0)?);
    let sums = call.find::<DurationMicrosecondType>(|row| {
        let hours = i128::from(days.get(row)?) * 24 + i128::from(hours.get(row)?);
        let seconds = (hours * 60 + i128::from(minutes.get(row)?)) * 60;
        i64::try_from(seconds * i128::from(MICROS_PER_SECOND) + micros.get(row)?).ok()
    });
    call.fail_at_new_nulls(sums, OVERFLOW)
}

/// Years and months, which may be missing.
fn months(call: &Call<'_>) -> Result<ArrayRef> {
    let (years, months) = (call.numbers_or::<Int32Type>(0, 0)?, call.numbers_or::<Int32Type>(1, 0)?);
    let sum = |row| {
        let (Some(years), Some(months)) = (years.get(row), months.get(row)) else { return Ok(None) };
        match years.checked_mul(12).and_then(|more| months.checked_add(more)) {
            Some(sum) => Ok(Some(sum)),
            None => exec_err!("an interval of {years} years and {months} months is out of range"),
        }
    };
    call.compute::<IntervalYearMonthType>(sum)
}

/// For each row the time that `finish` makes of what clocks show, in the zone of the row.
fn made(
    call: &Call<'_>,
    on_error: OnError,
    finish: fn(&Zone, i64) -> i64,
) -> Result<impl FnMut(usize) -> Result<Option<i64>>> {
    let part = |at| call.numbers::<Int32Type>(at);
    let parts = [part(0)?, part(1)?, part(2)?, part(3)?, part(4)?];
    let (seconds, mut zones) = (call.numbers::<Float64Type>(5)?, call.zones(6)?);
    Ok(move |row: usize| -> Result<Option<i64>> {
        let parts = parts.each_ref().map(|part| part.get(row));
        let ([Some(year), Some(month), Some(day), Some(hour), Some(minute)], Some(second)) = (parts, seconds.get(row))
        else {
            return Ok(None);
        };
        let Some(zone) = zones(row)? else { return Ok(None) };
        match local_time([year, month, day, hour, minute], second) {
            Some(local) => Ok(Some(finish(&zone, local))),
            None if on_error == OnError::Null => Ok(None),
            None => exec_err!("there is no time {year}-{month}-{day} {hour}:{minute}:{second}"),
        }
    })
}

fn local_time([year, month, day, hour, minute]: [i32; 5], second: f64) -> Option<i64> {
    let date = NaiveDate::from_ymd_opt(year, u32::try_from(month).ok()?, u32::try_from(day).ok()?)?;
    if !(0..24).contains(&hour) || !(0..60).contains(&minute) || !(0.0..=60.0).contains(&second) {
        return None;
    }
    let day = i64::from(Date32Type::from_naive_date(date)) * MICROS_PER_DAY;
    Some(day + i64::from(hour * 3600 + minute * 60) * MICROS_PER_SECOND + micros(second)?)
}

/// What clocks of one zone show when those of another one show this.
fn convert(call: &Call<'_>) -> Result<ArrayRef> {
    let (mut from, mut to, times) = (call.zones(0)?, call.zones(1)?, call.wall_clocks(2)?);
    call.compute::<TimestampMicrosecondType>(|row| {
        let Some(time) = times.get(row) else { return Ok(None) };
        Ok(from(row)?.zip(to(row)?).map(|(from, to)| to.local(from.instant(time))))
    })
}
