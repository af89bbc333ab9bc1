//! Arrays and records. Pure.

use crate::error::{Error, Result};
use crate::function::{Function, Settings};
use crate::types::Type;
use crate::value::Value;

pub(crate) fn functions() -> Vec<Function> {
    Vec::new()
}
/// The text must have as many dimensions as the type, or be empty.
pub(crate) fn parse(text: &str, of: &Type, _settings: &Settings) -> Result<Value> {
    Err(Error::invalid_input(of, text))
}
pub(crate) fn write(_value: &Value, _settings: &Settings, _out: &mut String) -> Result<()> {
    Ok(())
}
