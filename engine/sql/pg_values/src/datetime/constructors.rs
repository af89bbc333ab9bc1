//! Functions that build dates, times, timestamps and intervals from numbers. Pure.

use super::input::parse_offset;
use crate::calendar::{
    Civil, HOUR, MINUTE, SECOND, YEAR_2000, checked_date, checked_timestamp, float, out_of_range, time_of_day, whole,
};
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::interval::Interval;
use crate::value::Value;
use crate::zone::Zone;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("make_date(year int4, month int4, day int4) -> date", |call| {
            checked_date(date(call)?.days()).map(Value::Date)
        }),
        Function::new("make_time(hour int4, min int4, sec float8) -> time", |call| time(call, 0).map(Value::Time)),
        Function::new(
            "make_timestamp(year int4, month int4, mday int4, hour int4, min int4, sec float8) -> timestamp",
            |call| timestamp(call, Zone::default()).map(Value::Timestamp),
        ),
        Function::new(
            "make_timestamptz(year int4, month int4, mday int4, hour int4, min int4, sec float8) -> timestamptz",
            |call| timestamp(call, call.settings.zone).map(Value::TimestampTz),
        ),
        Function::new(
            "make_timestamptz(year int4, month int4, mday int4, hour int4, min int4, sec float8, timezone text) -> timestamptz",
            |call| timestamp(call, zone(call.text(6)?)?).map(Value::TimestampTz),
        ),
        Function::new(
            "make_interval(years int4 = 0, months int4 = 0, weeks int4 = 0, days int4 = 0, hours int4 = 0, mins int4 = 0, \
             secs float8 = 0) -> interval",
            interval,
        ),
        Function::new("to_timestamp(float8) -> timestamptz", |call| {
            from_epoch(call.float8(0)?).map(Value::TimestampTz)
        }),
        Function::new("_interval_part(interval, int4) -> int8", |call| {
            let interval = call.interval(0)?;
            match call.int(1)? {
                0 => Ok(interval.months.into()),
                1 => Ok(interval.days.into()),
                2 => Ok(interval.micros.into()),
                other => Err(Error::invalid_parameter(format!("an interval has no part {other}: expected 0, 1 or 2"))),
            }
        }),
        Function::new("_interval_from_parts(int8, int8, int8) -> interval", |call| {
            Interval::from_parts(call.int(0)?, call.int(1)?, call.int(2)?.into()).map(Value::from)
        }),
    ]
}

fn field(call: &Call<'_>, at: usize) -> Result<i64> {
    i32::try_from(call.int(at)?).map(i64::from).map_err(|_| out_of_range("date/time field value"))
}

/// A negative year is before Christ.
fn date(call: &Call<'_>) -> Result<Civil> {
    let (year, month, day) = (field(call, 0)?, field(call, 1)?, field(call, 2)?);
    let civil = Civil { year: year + i64::from(year < 0), month, day, time: 0 };
    if year == 0 || !civil.has_valid_date() {
        return Err(Error::new("22008", format!("date field value out of range: {year}-{month:02}-{day:02}")));
    }
    Ok(civil)
}

fn time(call: &Call<'_>, first: usize) -> Result<i64> {
    let (hour, minute, seconds) = (call.int(first)?, call.int(first + 1)?, call.float8(first + 2)?);
    let micros = whole((seconds * 1e6).round_ties_even()).filter(|micros| *micros <= MINUTE);
    let time = micros.and_then(|micros| time_of_day(hour, minute, micros / SECOND, micros % SECOND));
    time.ok_or_else(|| Error::new("22008", format!("time field value out of range: {hour}:{minute:02}:{seconds:02}")))
}

fn timestamp(call: &Call<'_>, zone: Zone) -> Result<i64> {
    let date = date(call)?;
    zone.to_timestamp(Civil { time: time(call, 3)?, ..date })
}

/// Unlike in `timezone`, `+2` is east of Greenwich here.
fn zone(name: &str) -> Result<Zone> {
    if name.starts_with(|first: char| first.is_ascii_digit()) {
        return Err(Error::invalid_parameter(format!("numeric time zone \"{name}\" has no sign: expected + or -")));
    }
    parse_offset(name)?.map_or_else(|| Zone::parse(name), |offset| Ok(Zone::fixed(offset)))
}

fn interval(call: &Call<'_>) -> Result<Value> {
    let micros = whole((call.float8(6)? * 1e6).round_ties_even()).ok_or_else(|| out_of_range("interval"))?;
    let hours = i128::from(field(call, 4)?) * i128::from(HOUR);
    let micros = hours + i128::from(field(call, 5)? * MINUTE) + i128::from(micros);
    Interval::from_parts(field(call, 0)? * 12 + field(call, 1)?, field(call, 2)? * 7 + field(call, 3)?, micros)
        .map(Value::from)
}

fn from_epoch(seconds: f64) -> Result<i64> {
    if seconds.is_nan() {
        return Err(Error::new("22008", "timestamp cannot be NaN"));
    }
    if seconds.is_infinite() {
        return Ok(if seconds < 0.0 { i64::MIN } else { i64::MAX });
    }
    let micros = whole(((seconds - float(YEAR_2000 / SECOND)) * 1e6).round_ties_even());
    checked_timestamp(i128::from(micros.ok_or_else(|| out_of_range("timestamp"))?) + i128::from(YEAR_2000))
}
