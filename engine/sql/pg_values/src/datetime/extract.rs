//! `extract`, which gives a field as a `numeric`, and `date_part`, which gives it as a floating-point number. Pure.

use super::casts::midnight;
use super::units::{Unit, unsupported_unit};
use crate::calendar::{
    Civil, DAY, HOUR, JULIAN_1970, MINUTE, SECOND, float, is_infinite, is_infinite_date, iso_weekday, period,
    signed_year,
};
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::interval::Interval;
use crate::numeric::Numeric;
use crate::types::Type;
use crate::value::Value;
use crate::zone::Zone;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("extract(text, date) -> numeric", extract),
        Function::new("extract(text, time) -> numeric", extract),
        Function::new("extract(text, timestamp) -> numeric", extract),
        Function::new("extract(text, timestamptz) -> numeric", extract),
        Function::new("extract(text, interval) -> numeric", extract),
        Function::new("date_part(text, date) -> float8", date_part),
        Function::new("date_part(text, time) -> float8", date_part),
        Function::new("date_part(text, timestamp) -> float8", date_part),
        Function::new("date_part(text, timestamptz) -> float8", date_part),
        Function::new("date_part(text, interval) -> float8", date_part),
    ]
}

/// The value of a field, before it is a number of either type.
#[derive(Debug, Clone, Copy)]
enum Field {
    Whole(i64),
    /// This and the next two hold microseconds.
    Seconds(i64),
    Milliseconds(i64),
    Epoch(i64),
    Length(Interval),
    Julian {
        day: i64,
        time: i64,
    },
    Infinite {
        is_negative: bool,
    },
    /// Of an infinite value, if the field does not grow with it.
    Undefined,
}

fn extract(call: &Call<'_>) -> Result<Value> {
    let (unscaled, scale) = match field(call.text(0)?, call.value(1), call.settings.zone)? {
        Field::Whole(number) => (number.into(), 0),
        Field::Seconds(micros) | Field::Epoch(micros) => (micros.into(), 6),
        Field::Milliseconds(micros) => (micros.into(), 3),
        Field::Length(interval) => {
            // A year has 365.25 days, which is 5.25 more than twelve months have.
            (interval.total_micros() + i128::from(interval.months / 12) * i128::from(DAY / 4 * 21), 6)
        }
        Field::Julian { day, time } => {
            let scale = day_fraction_scale(time);
            // Both sides are divided by 10^8, so that the product has fewer than 128 bits.
            let fraction = (i128::from(time) * 10_i128.pow(scale - 8) + 432) / 864;
            (i128::from(day) * 10_i128.pow(scale) + fraction, scale)
        }
        Field::Infinite { is_negative } => return Ok(Numeric::infinity(is_negative).into()),
        Field::Undefined => return Ok(Value::Null),
    };
    Ok(Numeric::from_scaled(unscaled, scale).into())
}

/// The order of the operations decides the last digit.
fn date_part(call: &Call<'_>) -> Result<Value> {
    let value = match call.value(1) {
        Value::Date(days) => &Value::Timestamp(midnight(*days, Zone::default())?),
        other => other,
    };
    let seconds = |micros: i64| float(micros / SECOND) + float(micros % SECOND) / 1e6;
    Ok(Value::Float8(match field(call.text(0)?, value, call.settings.zone)? {
        Field::Whole(number) => float(number),
        Field::Seconds(micros) => seconds(micros),
        Field::Milliseconds(micros) => float(micros / SECOND) * 1e3 + float(micros % SECOND) / 1e3,
        Field::Epoch(micros) => float(micros) / 1e6,
        Field::Length(Interval { months, days, micros }) => {
            let with_years = float(micros) / 1e6 + 31_557_600.0 * f64::from(months / 12);
            with_years + 2_592_000.0 * f64::from(months % 12) + 86_400.0 * f64::from(days)
        }
        Field::Julian { day, time } => float(day) + seconds(time) / 86_400.0,
        Field::Infinite { is_negative: true } => f64::NEG_INFINITY,
        Field::Infinite { is_negative: false } => f64::INFINITY,
        Field::Undefined => return Ok(Value::Null),
    }))
}

fn field(name: &str, value: &Value, zone: Zone) -> Result<Field> {
    let of = match value {
        Value::Date(_) => &Type::Date,
        Value::Time(_) => &Type::Time,
        Value::Timestamp(_) => &Type::Timestamp,
        Value::TimestampTz(_) => &Type::TimestampTz,
        _ => &Type::Interval,
    };
    let unit = Unit::parse_field(name, of)?;
    let found = match *value {
        Value::Date(days) if is_infinite_date(days) => date_field(unit, 0).map(|_| infinite_field(unit, days < 0)),
        Value::Date(days) => date_field(unit, days.into()),
        Value::Time(micros) if unit == Unit::Epoch => Some(Field::Epoch(micros)),
        Value::Time(micros) => clock_field(unit, micros),
        Value::Timestamp(micros) | Value::TimestampTz(micros) if is_infinite(micros) => {
            Some(infinite_field(unit, micros < 0))
        }
        Value::Timestamp(micros) => timestamp_field(unit, micros, 0),
        Value::TimestampTz(micros) => {
            let offset = zone.offset(micros);
            offset_field(unit, offset.into()).or_else(|| timestamp_field(unit, micros, offset))
        }
        Value::Interval(interval) => interval_field(unit, interval),
        _ => return Err(Error::new("XX000", "the value has no fields")),
    };
    found.ok_or_else(|| unsupported_unit(name, of))
}

fn infinite_field(unit: Unit, is_negative: bool) -> Field {
    match unit {
        Unit::Year | Unit::Decade | Unit::Century | Unit::Millennium | Unit::IsoYear | Unit::Julian | Unit::Epoch => {
            Field::Infinite { is_negative }
        }
        _ => Field::Undefined,
    }
}

fn date_field(unit: Unit, days: i64) -> Option<Field> {
    let civil = Civil::from_days(days);
    Some(Field::Whole(match unit {
        Unit::Day => civil.day,
        Unit::Week => civil.iso_week().1,
        Unit::Month => civil.month,
        Unit::Quarter => (civil.month + 2) / 3,
        Unit::Year => signed_year(civil.year),
        Unit::Decade => civil.year.div_euclid(10),
        Unit::Century => period(civil.year, 100),
        Unit::Millennium => period(civil.year, 1000),
        Unit::DayOfWeek => iso_weekday(days) % 7,
        Unit::IsoDayOfWeek => iso_weekday(days),
        Unit::DayOfYear => civil.day_of_year(),
        Unit::IsoYear => signed_year(civil.iso_week().0),
        Unit::Julian => days + JULIAN_1970,
        Unit::Epoch => days * (DAY / SECOND),
        _ => return None,
    }))
}

fn clock_field(unit: Unit, micros: i64) -> Option<Field> {
    Some(match unit {
        Unit::Microsecond => Field::Whole(micros % MINUTE),
        Unit::Millisecond => Field::Milliseconds(micros % MINUTE),
        Unit::Second => Field::Seconds(micros % MINUTE),
        Unit::Minute => Field::Whole(micros % HOUR / MINUTE),
        Unit::Hour => Field::Whole(micros / HOUR),
        _ => return None,
    })
}

fn timestamp_field(unit: Unit, micros: i64, offset: i32) -> Option<Field> {
    let time = micros.rem_euclid(DAY) + i64::from(offset) * SECOND;
    let (days, time) = (micros.div_euclid(DAY) + time.div_euclid(DAY), time.rem_euclid(DAY));
    match unit {
        Unit::Epoch => Some(Field::Epoch(micros)),
        Unit::Julian => Some(Field::Julian { day: days + JULIAN_1970, time }),
        _ => clock_field(unit, time).or_else(|| date_field(unit, days)),
    }
}

fn offset_field(unit: Unit, offset: i64) -> Option<Field> {
    match unit {
        Unit::Timezone => Some(Field::Whole(offset)),
        Unit::TimezoneHour => Some(Field::Whole(offset / 3600)),
        Unit::TimezoneMinute => Some(Field::Whole(offset / 60 % 60)),
        _ => None,
    }
}

fn interval_field(unit: Unit, interval: Interval) -> Option<Field> {
    let months = i64::from(interval.months);
    Some(Field::Whole(match unit {
        Unit::Day => interval.days.into(),
        Unit::Month => months % 12,
        Unit::Quarter => months % 12 / 3 + 1,
        Unit::Year => months / 12,
        Unit::Decade => months / 120,
        Unit::Century => months / 1200,
        Unit::Millennium => months / 12_000,
        Unit::Epoch => return Some(Field::Length(interval)),
        _ => return clock_field(unit, interval.micros),
    }))
}

/// The scale that the division of numerics gives to `time / DAY`: 16 significant digits, counted in groups of four.
fn day_fraction_scale(time: i64) -> u32 {
    match time {
        ..865 => 28,
        865..8_650_000 => 24,
        _ => 20,
    }
}
