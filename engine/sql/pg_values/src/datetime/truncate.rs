//! `date_trunc` and `date_bin`. Pure.

use super::units::{Unit, unknown_unit, unsupported_unit};
use crate::calendar::{Civil, HOUR, MINUTE, SECOND, checked_timestamp, is_infinite, iso_weekday, out_of_range};
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::interval::Interval;
use crate::types::Type;
use crate::value::Value;
use crate::zone::Zone;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("date_trunc(text, timestamp) -> timestamp", |call| {
            truncate(call, &Type::Timestamp, Zone::default()).map(Value::Timestamp)
        }),
        Function::new("date_trunc(text, timestamptz) -> timestamptz", |call| {
            truncate(call, &Type::TimestampTz, call.settings.zone).map(Value::TimestampTz)
        }),
        Function::new("date_trunc(text, timestamptz, text) -> timestamptz", |call| {
            truncate(call, &Type::TimestampTz, Zone::parse(call.text(2)?)?.with_daylight()).map(Value::TimestampTz)
        }),
        Function::new("date_trunc(text, interval) -> interval", truncate_interval),
        Function::new("date_bin(interval, timestamp, timestamp) -> timestamp", |call| bin(call).map(Value::Timestamp)),
        Function::new("date_bin(interval, timestamptz, timestamptz) -> timestamptz", |call| {
            bin(call).map(Value::TimestampTz)
        }),
    ]
}

/// A unit below a day keeps the offset, so a repeated hour stays apart from the first one.
fn truncate(call: &Call<'_>, of: &Type, zone: Zone) -> Result<i64> {
    let (name, micros) = (call.text(0)?, call.micros(1)?);
    if is_infinite(micros) {
        return Ok(micros);
    }
    let unit = Unit::parse(name).ok_or_else(|| unknown_unit(name, of))?;
    let local = zone.to_civil(micros);
    if let Some(length) = clock_length(unit) {
        return checked_timestamp(i128::from(micros) - i128::from(local.time % length));
    }
    let first_of = |year, month| Civil { year, month, day: 1, time: 0 };
    let Civil { year, month, .. } = local;
    zone.to_timestamp(match unit {
        Unit::Day => Civil { time: 0, ..local },
        Unit::Week => Civil::from_days(local.days() + 1 - iso_weekday(local.days())),
        Unit::Month => first_of(year, month),
        Unit::Quarter => first_of(year, month - (month - 1) % 3),
        Unit::Year => first_of(year, 1),
        Unit::Decade => first_of(year - year.rem_euclid(10), 1),
        Unit::Century => first_of(year - (year - 1).rem_euclid(100), 1),
        Unit::Millennium => first_of(year - (year - 1).rem_euclid(1000), 1),
        _ => return Err(unsupported_unit(name, of)),
    })
}

fn truncate_interval(call: &Call<'_>) -> Result<Value> {
    let (name, interval) = (call.text(0)?, call.interval(1)?);
    let unit = Unit::parse(name).ok_or_else(|| unknown_unit(name, &Type::Interval))?;
    if let Some(length) = clock_length(unit) {
        return Ok(Interval { micros: interval.micros / length * length, ..interval }.into());
    }
    let months = match unit {
        Unit::Day => return Ok(Interval { micros: 0, ..interval }.into()),
        Unit::Month => 1,
        Unit::Quarter => 3,
        Unit::Year => 12,
        Unit::Decade => 120,
        Unit::Century => 1200,
        Unit::Millennium => 12_000,
        _ => return Err(unsupported_unit(name, &Type::Interval)),
    };
    Ok(Interval { months: interval.months / months * months, days: 0, micros: 0 }.into())
}

fn clock_length(unit: Unit) -> Option<i64> {
    match unit {
        Unit::Microsecond => Some(1),
        Unit::Millisecond => Some(1000),
        Unit::Second => Some(SECOND),
        Unit::Minute => Some(MINUTE),
        Unit::Hour => Some(HOUR),
        _ => None,
    }
}

fn bin(call: &Call<'_>) -> Result<i64> {
    let (stride, micros, origin) = (call.interval(0)?, call.micros(1)?, call.micros(2)?);
    if is_infinite(micros) {
        return Ok(micros);
    }
    if is_infinite(origin) {
        return Err(out_of_range("origin"));
    }
    if stride.months != 0 {
        return Err(Error::unsupported(
            "timestamps cannot be binned into intervals of months or years: use date_trunc",
        ));
    }
    let stride = i64::try_from(stride.total_micros()).map_err(|_| out_of_range("interval"))?;
    if stride <= 0 {
        return Err(Error::new("22008", "stride must be greater than zero"));
    }
    let distance = micros.checked_sub(origin).ok_or_else(|| out_of_range("interval"))?;
    checked_timestamp(i128::from(micros) - i128::from(distance.rem_euclid(stride)))
}
