//! `to_char`, `to_date` and `to_timestamp` with the patterns of PostgreSQL's "Data Type Formatting Functions". Pure.

mod assemble;
mod format;
mod pattern;
mod scan;

use self::format::Subject;
use super::casts::round_timestamp;
use crate::calendar::{checked_date, is_infinite};
use crate::error::Result;
use crate::function::{Call, Function};
use crate::value::Value;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("to_char(timestamp, text) -> text", to_char),
        Function::new("to_char(timestamptz, text) -> text", to_char),
        Function::new("to_char(interval, text) -> text", to_char),
        Function::new("to_date(text, text) -> date", |call| checked_date(read(call)?.local.days()).map(Value::Date)),
        Function::new("to_timestamp(text, text) -> timestamptz", |call| {
            let read = read(call)?;
            let micros = read.zone.unwrap_or(call.settings.zone).to_timestamp(read.local)?;
            round_timestamp(micros, read.precision.unwrap_or(6)).map(Value::TimestampTz)
        }),
    ]
}

/// NULL for an empty pattern and for an infinite value.
fn to_char(call: &Call<'_>) -> Result<Value> {
    let pattern = call.text(1)?;
    let subject = match *call.value(0) {
        _ if pattern.is_empty() => return Ok(Value::Null),
        Value::Interval(interval) => Subject::from_interval(interval),
        Value::Timestamp(micros) if !is_infinite(micros) => Subject::from_timestamp(micros, None),
        Value::TimestampTz(micros) if !is_infinite(micros) => Subject::from_timestamp(micros, Some(call.settings.zone)),
        _ => return Ok(Value::Null),
    };
    subject.format(&pattern::parse(pattern)?).map(Value::Text)
}

fn read(call: &Call<'_>) -> Result<assemble::Timestamp> {
    let text = call.text(0)?;
    assemble::assemble(&scan::scan(text, &pattern::parse(call.text(1)?)?)?, text)
}
