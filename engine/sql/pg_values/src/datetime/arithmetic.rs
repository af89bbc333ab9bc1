//! The operators of dates, times, timestamps and intervals, and the functions that compute with them. Pure.

use std::cmp::Ordering;

use super::casts::{from_local, midnight, to_local};
use crate::calendar::{DAY, SECOND, checked_date, checked_timestamp, days_in_month, is_infinite, is_infinite_date};
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::interval::Interval;
use crate::value::Value;
use crate::zone::Zone;

pub(super) fn operators() -> Vec<Function> {
    let plus = |call: &Call<'_>| add(call.value(0), call.interval(1)?, call.settings.zone);
    let plus_reversed = |call: &Call<'_>| add(call.value(1), call.interval(0)?, call.settings.zone);
    let minus = |call: &Call<'_>| add(call.value(0), call.interval(1)?.negated()?, call.settings.zone);
    vec![
        Function::new("+(date, int4) -> date", |call| add_days(call.date(0)?, call.int(1)?)),
        Function::new("+(int4, date) -> date", |call| add_days(call.date(1)?, call.int(0)?)),
        Function::new("-(date, int4) -> date", |call| add_days(call.date(0)?, call.int(1)?.saturating_neg())),
        Function::new("-(date, date) -> int4", subtract_dates),
        Function::new("+(date, time) -> timestamp", |call| {
            add(call.value(0), duration(call.micros(1)?), Zone::default())
        }),
        Function::new("+(time, date) -> timestamp", |call| {
            add(call.value(1), duration(call.micros(0)?), Zone::default())
        }),
        Function::new("+(date, interval) -> timestamp", plus),
        Function::new("+(time, interval) -> time", plus),
        Function::new("+(timestamp, interval) -> timestamp", plus),
        Function::new("+(timestamptz, interval) -> timestamptz", plus),
        Function::new("+(interval, date) -> timestamp", plus_reversed),
        Function::new("+(interval, time) -> time", plus_reversed),
        Function::new("+(interval, timestamp) -> timestamp", plus_reversed),
        Function::new("+(interval, timestamptz) -> timestamptz", plus_reversed),
        Function::new("-(date, interval) -> timestamp", minus),
        Function::new("-(time, interval) -> time", minus),
        Function::new("-(timestamp, interval) -> timestamp", minus),
        Function::new("-(timestamptz, interval) -> timestamptz", minus),
        Function::new("-(time, time) -> interval", |call| {
            duration(call.micros(0)?).minus(duration(call.micros(1)?)).map(Value::from)
        }),
        Function::new("-(timestamp, timestamp) -> interval", subtract_timestamps),
        Function::new("-(timestamptz, timestamptz) -> interval", subtract_timestamps),
        Function::new("+(interval, interval) -> interval", |call| {
            call.interval(0)?.plus(call.interval(1)?).map(Value::from)
        }),
        Function::new("-(interval, interval) -> interval", |call| {
            call.interval(0)?.minus(call.interval(1)?).map(Value::from)
        }),
        Function::new("-(interval) -> interval", |call| call.interval(0)?.negated().map(Value::from)),
        Function::new("*(interval, float8) -> interval", |call| multiply(call.interval(0)?, call.float8(1)?)),
        Function::new("*(float8, interval) -> interval", |call| multiply(call.interval(1)?, call.float8(0)?)),
        Function::new("/(interval, float8) -> interval", |call| divide(call.interval(0)?, call.float8(1)?)),
    ]
}

pub(super) fn functions() -> Vec<Function> {
    let mut functions = vec![
        Function::new("age(timestamp, timestamp) -> interval", |call| age(call, Zone::default())),
        Function::new("age(timestamptz, timestamptz) -> interval", |call| age(call, call.settings.zone)),
        Function::new("justify_hours(interval) -> interval", |call| call.interval(0)?.justify_hours().map(Value::from)),
        Function::new("justify_days(interval) -> interval", |call| call.interval(0)?.justify_days().map(Value::from)),
        Function::new("justify_interval(interval) -> interval", |call| call.interval(0)?.justify().map(Value::from)),
        Function::new("isfinite(date) -> bool", |call| Ok((!is_infinite_date(call.date(0)?)).into())),
        Function::new("isfinite(timestamp) -> bool", |call| Ok((!is_infinite(call.micros(0)?)).into())),
        Function::new("isfinite(timestamptz) -> bool", |call| Ok((!is_infinite(call.micros(0)?)).into())),
        Function::new("isfinite(interval) -> bool", |_| Ok(true.into())),
        Function::new("timezone(text, timestamp) -> timestamptz", at_time_zone),
        Function::new("timezone(text, timestamptz) -> timestamp", at_time_zone),
        Function::new("timezone(interval, timestamp) -> timestamptz", at_time_zone),
        Function::new("timezone(interval, timestamptz) -> timestamp", at_time_zone),
    ];
    let periods = [
        "overlaps(time, time, time, time) -> bool",
        "overlaps(time, time, time, interval) -> bool",
        "overlaps(time, interval, time, time) -> bool",
        "overlaps(time, interval, time, interval) -> bool",
        "overlaps(timestamp, timestamp, timestamp, timestamp) -> bool",
        "overlaps(timestamp, timestamp, timestamp, interval) -> bool",
        "overlaps(timestamp, interval, timestamp, timestamp) -> bool",
        "overlaps(timestamp, interval, timestamp, interval) -> bool",
        "overlaps(timestamptz, timestamptz, timestamptz, timestamptz) -> bool",
        "overlaps(timestamptz, timestamptz, timestamptz, interval) -> bool",
        "overlaps(timestamptz, interval, timestamptz, timestamptz) -> bool",
        "overlaps(timestamptz, interval, timestamptz, interval) -> bool",
    ];
    functions.extend(periods.map(|signature| Function::new(signature, overlaps).with_nulls()));
    functions
}

fn duration(micros: i64) -> Interval {
    Interval { months: 0, days: 0, micros }
}

fn add(value: &Value, interval: Interval, zone: Zone) -> Result<Value> {
    let utc = Zone::default();
    Ok(match *value {
        Value::Date(days) => Value::Timestamp(shift(midnight(days, utc)?, interval, utc)?),
        Value::Time(micros) => Value::Time((micros % DAY + interval.micros % DAY).rem_euclid(DAY)),
        Value::Timestamp(micros) => Value::Timestamp(shift(micros, interval, utc)?),
        Value::TimestampTz(micros) => Value::TimestampTz(shift(micros, interval, zone)?),
        _ => Value::Null,
    })
}

/// Months and then days move the local time. The rest is time that passes.
fn shift(mut micros: i64, interval: Interval, zone: Zone) -> Result<i64> {
    if is_infinite(micros) {
        return Ok(micros);
    }
    if interval.months != 0 {
        micros = zone.to_timestamp(zone.to_civil(micros).plus_months(interval.months.into()))?;
    }
    if interval.days != 0 {
        micros = zone.to_timestamp(zone.to_civil(micros).plus_days(interval.days.into()))?;
    }
    checked_timestamp(i128::from(micros) + i128::from(interval.micros))
}

fn add_days(date: i32, days: i64) -> Result<Value> {
    Ok(Value::Date(if is_infinite_date(date) { date } else { checked_date(days.saturating_add(date.into()))? }))
}

fn subtract_dates(call: &Call<'_>) -> Result<Value> {
    let (end, start) = (call.date(0)?, call.date(1)?);
    if is_infinite_date(end) || is_infinite_date(start) {
        return Err(Error::new("22008", "cannot subtract infinite dates"));
    }
    Ok(Value::Int(i64::from(end) - i64::from(start)))
}

fn subtract_timestamps(call: &Call<'_>) -> Result<Value> {
    let (end, start) = (call.micros(0)?, call.micros(1)?);
    if is_infinite(end) || is_infinite(start) {
        return Err(Error::new("22008", "cannot subtract infinite timestamps"));
    }
    duration(end).minus(duration(start))?.justify_hours().map(Value::from)
}

fn multiply(interval: Interval, factor: f64) -> Result<Value> {
    interval.scaled(|part| part * factor).map(Value::from)
}

fn divide(interval: Interval, divisor: f64) -> Result<Value> {
    if divisor == 0.0 {
        return Err(Error::division_by_zero());
    }
    interval.scaled(|part| part / divisor).map(Value::from)
}

/// The difference of the local times, field by field. A month that is borrowed has the days of the earlier one.
fn age(call: &Call<'_>, zone: Zone) -> Result<Value> {
    let (end, start) = (call.micros(0)?, call.micros(1)?);
    if is_infinite(end) || is_infinite(start) {
        return Err(Error::new("22008", "timestamp out of range"));
    }
    let (later, earlier) = (zone.to_civil(end.max(start)), zone.to_civil(end.min(start)));
    let time = later.time - earlier.time;
    let days = later.day - earlier.day + time.div_euclid(DAY);
    let month_length = days_in_month(earlier.year, earlier.month);
    let months = (later.year - earlier.year) * 12 + later.month - earlier.month - i64::from(days < 0);
    let age =
        Interval::from_parts(months, if days < 0 { days + month_length } else { days }, time.rem_euclid(DAY).into())?;
    Ok(if end < start { age.negated()? } else { age }.into())
}

fn at_time_zone(call: &Call<'_>) -> Result<Value> {
    let micros = call.micros(1)?;
    let zone = match call.value(0) {
        _ if is_infinite(micros) => Zone::default(),
        Value::Interval(Interval { months: 0, days: 0, micros }) => Zone::fixed(
            (micros / SECOND).try_into().map_err(|_| Error::new("22009", "time zone displacement out of range"))?,
        ),
        offset @ Value::Interval(_) => {
            let text = offset.to_text(call.settings)?;
            return Err(Error::invalid_parameter(format!(
                "interval time zone \"{text}\" must not include months or days"
            )));
        }
        _ => Zone::parse(call.text(0)?)?,
    };
    match call.value(1) {
        Value::Timestamp(_) => from_local(micros, zone).map(Value::TimestampTz),
        _ => to_local(micros, zone).map(Value::Timestamp),
    }
}

/// A period with one NULL begins at the other value, and its end is unknown.
fn overlaps(call: &Call<'_>) -> Result<Value> {
    let period = |at: usize| -> Result<Option<(i64, Option<i64>)>> {
        let end = match call.value(at + 1) {
            Value::Interval(length) => add(call.value(at), *length, call.settings.zone)?,
            end => end.clone(),
        };
        let micros = |value: &Value| match *value {
            Value::Time(micros) | Value::Timestamp(micros) | Value::TimestampTz(micros) => Some(micros),
            _ => None,
        };
        Ok(match (micros(call.value(at)), micros(&end)) {
            (Some(start), Some(end)) => Some((start.min(end), Some(start.max(end)))),
            (start, end) => start.or(end).map(|known| (known, None)),
        })
    };
    let (Some(one), Some(other)) = (period(0)?, period(2)?) else { return Ok(Value::Null) };
    let (first, second) = match one.0.cmp(&other.0) {
        Ordering::Equal => return Ok(one.1.and(other.1).map(|_| true).into()),
        Ordering::Less => (one, other),
        Ordering::Greater => (other, one),
    };
    Ok(first.1.and_then(|end| if second.0 < end { Some(true) } else { second.1.map(|_| false) }).into())
}
