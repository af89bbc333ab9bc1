//! Casts among dates, times, timestamps and intervals, and their precisions. Pure.

use crate::calendar::{
    Civil, DAY, HOUR, MINUTE, YEAR_2000, checked_date, checked_timestamp, is_infinite, out_of_range,
};
use crate::error::{Error, Result};
use crate::function::Settings;
use crate::interval::Interval;
use crate::types::{Modifier, Type};
use crate::value::Value;
use crate::zone::Zone;

/// Casts among the types of this module, also from a type to itself.
pub(crate) fn convert(value: &Value, to: &Type, settings: &Settings) -> Result<Value> {
    let zone = if matches!(value, Value::TimestampTz(_)) { settings.zone } else { Zone::default() };
    Ok(match (value, to) {
        (Value::Date(_), Type::Date)
        | (Value::Time(_), Type::Time)
        | (Value::Timestamp(_), Type::Timestamp)
        | (Value::TimestampTz(_), Type::TimestampTz)
        | (Value::Interval(_), Type::Interval) => value.clone(),
        (Value::Date(days), Type::Timestamp) => Value::Timestamp(midnight(*days, zone)?),
        (Value::Date(days), Type::TimestampTz) => Value::TimestampTz(midnight(*days, settings.zone)?),
        (Value::Timestamp(micros), Type::TimestampTz) => Value::TimestampTz(from_local(*micros, settings.zone)?),
        (Value::TimestampTz(micros), Type::Timestamp) => Value::Timestamp(to_local(*micros, zone)?),
        (Value::Timestamp(micros) | Value::TimestampTz(micros), Type::Date) => Value::Date(match *micros {
            i64::MIN => i32::MIN,
            i64::MAX => i32::MAX,
            micros => checked_date(zone.to_civil(micros).days())?,
        }),
        (Value::Timestamp(micros) | Value::TimestampTz(micros), Type::Time) => {
            if is_infinite(*micros) {
                Value::Null
            } else {
                Value::Time(zone.to_civil(*micros).time)
            }
        }
        (Value::Time(micros), Type::Interval) => Interval { months: 0, days: 0, micros: *micros }.into(),
        (Value::Interval(interval), Type::Time) => Value::Time(interval.micros.rem_euclid(DAY)),
        _ => return Err(Error::new("42846", format!("cannot cast the value to {to}"))),
    })
}

/// Rounds to a precision, and cuts an interval after its last field.
pub(crate) fn fit(value: Value, modifier: Modifier) -> Result<Value> {
    let (last, precision) = match modifier {
        Modifier::Precision(digits) => (None, digits),
        Modifier::Fields { last, precision, .. } => (Some(last), precision.unwrap_or(6)),
        Modifier::Length(_) | Modifier::Numeric { .. } | Modifier::MaxScale(_) => return Ok(value),
    };
    Ok(match value {
        Value::Time(micros) => {
            Value::Time(round(micros.into(), precision).try_into().map_err(|_| out_of_range("time"))?)
        }
        Value::Timestamp(micros) => Value::Timestamp(round_timestamp(micros, precision)?),
        Value::TimestampTz(micros) => Value::TimestampTz(round_timestamp(micros, precision)?),
        Value::Interval(Interval { months, days, micros }) => {
            let (months, days, micros) = match last {
                Some(0) => (months / 12 * 12, 0, 0),
                Some(1) => (months, 0, 0),
                Some(2) => (months, days, 0),
                Some(3) => (months, days, micros / HOUR * HOUR),
                Some(4) => (months, days, micros / MINUTE * MINUTE),
                _ => (months, days, micros),
            };
            Interval::from_parts(months.into(), days.into(), round(micros.into(), precision))?.into()
        }
        other => other,
    })
}

/// The timestamp at which a date begins in a zone.
pub(super) fn midnight(days: i32, zone: Zone) -> Result<i64> {
    let micros = match days {
        i32::MIN => Ok(i64::MIN),
        i32::MAX => Ok(i64::MAX),
        _ if zone == Zone::default() => checked_timestamp(i128::from(days) * i128::from(DAY)),
        _ => zone.to_timestamp(Civil::from_days(days.into())),
    };
    micros.map_err(|_| Error::new("22008", "date out of range for timestamp"))
}

pub(super) fn from_local(micros: i64, zone: Zone) -> Result<i64> {
    if is_infinite(micros) { Ok(micros) } else { zone.to_timestamp(Civil::from_micros(micros, 0)) }
}

pub(super) fn to_local(micros: i64, zone: Zone) -> Result<i64> {
    if is_infinite(micros) { Ok(micros) } else { zone.to_civil(micros).at_offset(0) }
}

/// A half is rounded away from the year 2000.
pub(super) fn round_timestamp(micros: i64, precision: u8) -> Result<i64> {
    if is_infinite(micros) {
        return Ok(micros);
    }
    checked_timestamp(round(i128::from(micros) - i128::from(YEAR_2000), precision) + i128::from(YEAR_2000))
}

fn round(micros: i128, precision: u8) -> i128 {
    let unit = 10_i128.pow(6_u32.saturating_sub(precision.into()));
    (micros + micros.signum() * (unit / 2)) / unit * unit
}
