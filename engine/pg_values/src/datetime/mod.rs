//! Dates, times, timestamps, intervals and time zones. Pure.

use crate::error::{Error, Result};
use crate::function::{Function, Settings};
use crate::types::{Modifier, Type};
use crate::value::Value;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Interval {
    pub months: i32,
    pub days: i32,
    pub micros: i64,
}

impl Interval {
    /// What intervals are compared by: a month has 30 days, and a day 24 hours.
    pub fn total_micros(self) -> i128 {
        (i128::from(self.months) * 30 + i128::from(self.days)) * 86_400_000_000 + i128::from(self.micros)
    }
}

/// PLACEHOLDER. The default is UTC.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Zone;

impl Zone {
    /// The zone of a session as Arrow writes it: a name of the IANA database, or `+01:00` for one hour east.
    pub fn from_setting(name: &str) -> Result<Self> {
        Err(Error::unsupported(name))
    }
    /// Seconds that clocks are ahead of UTC at a timestamp.
    pub fn offset(self, _micros: i64) -> i32 {
        0
    }
}

pub(crate) fn functions() -> Vec<Function> {
    Vec::new()
}
pub(crate) fn parse(text: &str, of: &Type, _settings: &Settings) -> Result<Value> {
    Err(Error::invalid_input(of, text))
}
/// The fields of the modifier say what a bare number means: `INTERVAL '1' DAY`.
pub(crate) fn parse_interval(text: &str, _modifier: Option<Modifier>) -> Result<Interval> {
    Err(Error::invalid_input(&Type::Interval, text))
}
pub(crate) fn write(_value: &Value, _zone: Zone, _out: &mut String) {}
/// The form in JSON, without quotes: `2025-01-01T10:00:00+01:00`.
pub(crate) fn write_iso(_value: &Value, _zone: Zone, _out: &mut String) {}
/// Casts among the types of this module, also from a type to itself.
pub(crate) fn convert(_value: &Value, to: &Type, _settings: &Settings) -> Result<Value> {
    Err(Error::out_of_range(to))
}
/// Rounds to a precision, and cuts an interval after its last field.
pub(crate) fn fit(value: Value, _modifier: Modifier) -> Result<Value> {
    Ok(value)
}
