//! The text forms of dates, times, timestamps and intervals. Pure.
//!
//! Every value that a client gets as text passes here, so digits are written without `std::fmt`.

use crate::calendar::{Civil, signed_year};
use crate::digits::{write_digits, write_offset, write_pair};
use crate::interval::Interval;
use crate::value::Value;
use crate::zone::Zone;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Style {
    Sql,
    Json,
}

pub(crate) fn write(value: &Value, zone: Zone, out: &mut String) {
    write_in(Style::Sql, value, zone, out);
}

/// The form in JSON, without quotes: `2025-01-01T10:00:00+01:00`.
pub(crate) fn write_iso(value: &Value, zone: Zone, out: &mut String) {
    write_in(Style::Json, value, zone, out);
}

fn write_in(style: Style, value: &Value, zone: Zone, out: &mut String) {
    let (civil, offset) = match *value {
        Value::Date(i32::MAX) | Value::Timestamp(i64::MAX) | Value::TimestampTz(i64::MAX) => {
            return out.push_str("infinity");
        }
        Value::Date(i32::MIN) | Value::Timestamp(i64::MIN) | Value::TimestampTz(i64::MIN) => {
            return out.push_str("-infinity");
        }
        Value::Time(micros) => return write_time(micros.unsigned_abs(), out),
        Value::Interval(interval) => return write_interval(interval, out),
        Value::Date(days) => (Civil::from_days(days.into()), None),
        Value::Timestamp(micros) => (Civil::from_micros(micros, 0), None),
        Value::TimestampTz(micros) => {
            let offset = zone.offset(micros);
            (Civil::from_micros(micros, offset), Some(offset))
        }
        _ => return,
    };
    write_digits(signed_year(civil.year).unsigned_abs(), 4, out);
    write_pair('-', civil.month.unsigned_abs(), out);
    write_pair('-', civil.day.unsigned_abs(), out);
    if !matches!(value, Value::Date(_)) {
        out.push(if style == Style::Json { 'T' } else { ' ' });
        write_time(civil.time.unsigned_abs(), out);
    }
    if let Some(offset) = offset {
        write_offset(offset, out);
        if style == Style::Json && offset % 3600 == 0 {
            out.push_str(":00");
        }
    }
    if civil.year <= 0 {
        out.push_str(" BC");
    }
}

fn write_time(micros: u64, out: &mut String) {
    let (seconds, mut fraction) = (micros / 1_000_000, micros % 1_000_000);
    write_digits(seconds / 3600, 2, out);
    write_pair(':', seconds / 60 % 60, out);
    write_pair(':', seconds % 60, out);
    if fraction != 0 {
        let mut width = 6;
        while fraction.is_multiple_of(10) {
            (fraction, width) = (fraction / 10, width - 1);
        }
        out.push('.');
        write_digits(fraction, width, out);
    }
}

/// A positive part has a sign only after a negative one.
fn write_interval(interval: Interval, out: &mut String) {
    let mut previous = 0;
    let mut begin_part = |sign: i64, out: &mut String| {
        if previous != 0 {
            out.push(' ');
        }
        if sign < 0 || previous < 0 {
            out.push(if sign < 0 { '-' } else { '+' });
        }
        previous = sign;
    };
    for (count, unit) in [(interval.months / 12, " year"), (interval.months % 12, " mon"), (interval.days, " day")] {
        if count != 0 {
            begin_part(count.into(), out);
            write_digits(count.unsigned_abs().into(), 1, out);
            out.push_str(unit);
            out.extend((count != 1).then_some('s'));
        }
    }
    if interval.micros != 0 || interval == Interval::default() {
        begin_part(interval.micros, out);
        write_time(interval.micros.unsigned_abs(), out);
    }
}
