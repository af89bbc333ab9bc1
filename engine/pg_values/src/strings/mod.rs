//! Strings, bytes, regular expressions and `uuid`. Pure.

use crate::error::{Error, Result};
use crate::function::Function;

pub(crate) fn functions() -> Vec<Function> {
    Vec::new()
}
pub(crate) fn parse_bytea(text: &str) -> Result<Vec<u8>> {
    Err(Error::unsupported(text))
}
pub(crate) fn parse_uuid(text: &str) -> Result<u128> {
    Err(Error::unsupported(text))
}
pub(crate) fn write_bytea(_bytes: &[u8], _out: &mut String) {}
pub(crate) fn write_uuid(_id: u128, _out: &mut String) {}
