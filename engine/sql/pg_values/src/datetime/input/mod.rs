//! Reads the text forms of dates, times, timestamps and intervals, as PostgreSQL's appendix "Date/Time Support" has them. Pure.

mod duration;
mod fields;
mod timestamp;
mod tokens;
mod words;

use self::tokens::Fault;
use crate::error::{Error, Result};
use crate::function::Settings;
use crate::interval::Interval;
use crate::types::{Modifier, Type};
use crate::value::Value;

pub(crate) fn parse(text: &str, of: &Type, settings: &Settings) -> Result<Value> {
    timestamp::read(&text.to_ascii_lowercase(), of, settings).map_err(|fault| fault.into_error(of, text))
}

/// The fields of the modifier say what a bare number means: `INTERVAL '1' DAY`.
pub(crate) fn parse_interval(text: &str, modifier: Option<Modifier>) -> Result<Interval> {
    duration::read(text, modifier).map_err(|fault| fault.into_error(&Type::Interval, text))
}

/// The seconds east of Greenwich, if the text has the form of an offset.
pub(super) fn parse_offset(text: &str) -> Result<Option<i32>> {
    match tokens::offset(text) {
        Ok(offset) => Ok(Some(offset)),
        Err(Fault::Syntax) => Ok(None),
        Err(_) => Err(Error::invalid_parameter(format!("numeric time zone \"{text}\" out of range"))),
    }
}
