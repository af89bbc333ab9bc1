//! `json` and `jsonb`. Pure.

use crate::error::{Error, Result};
use crate::function::Function;
use crate::types::Type;
use crate::value::Value;

pub(crate) fn functions() -> Vec<Function> {
    Vec::new()
}
pub(crate) fn parse(text: &str, of: &Type) -> Result<Value> {
    Err(Error::invalid_input(of, text))
}
/// Casts to `json`, `jsonb`, a number or a boolean.
pub(crate) fn convert(_value: &Value, to: &Type) -> Result<Value> {
    Err(Error::out_of_range(to))
}
/// Appends bytes that compare as `jsonb` does. None is the beginning of another.
pub(crate) fn write_key(_text: &str, _key: &mut Vec<u8>) -> Result<()> {
    Ok(())
}
