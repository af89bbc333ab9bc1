//! Booleans, integers, floating-point numbers and `numeric`. Pure.

use crate::error::{Error, Result};
use crate::function::Function;
use crate::types::Type;
use crate::value::Value;

/// PLACEHOLDER. `Display` is the text form.
#[derive(Debug, Clone, PartialEq)]
pub struct Numeric(i128, u32);

impl Numeric {
    /// `unscaled` times ten to the power of minus `scale`.
    pub fn from_scaled(unscaled: i128, scale: u32) -> Self {
        Self(unscaled, scale)
    }
    pub fn infinity(is_negative: bool) -> Self {
        Self(i128::from(is_negative), 0)
    }
    pub fn parse(text: &str) -> Result<Self> {
        Err(Error::unsupported(text))
    }
    /// The digits at this scale, rounded. An error for NaN, an infinity, and more than 38 digits.
    pub fn to_scaled(&self, _scale: u32) -> Result<i128> {
        Ok(self.0)
    }
    /// The digits after the point that it is shown with; `None` for NaN and the infinities.
    pub fn scale(&self) -> Option<u32> {
        Some(self.1)
    }
    /// Without zeros at the end of its fraction.
    pub fn trimmed(&self) -> Self {
        self.clone()
    }
    /// As a `numeric(precision, scale)`.
    pub fn fit(&self, _precision: i32, _scale: i32) -> Result<Self> {
        Ok(self.clone())
    }
    /// Appends bytes that compare as numbers do. None is the beginning of another.
    pub(crate) fn write_key(&self, _key: &mut Vec<u8>) {}
}

impl std::fmt::Display for Numeric {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}e-{}", self.0, self.1)
    }
}

pub(crate) fn functions() -> Vec<Function> {
    Vec::new()
}
pub(crate) fn parse(text: &str, of: &Type) -> Result<Value> {
    Err(Error::invalid_input(of, text))
}
pub(crate) fn write(_value: &Value, _out: &mut String) {}
/// Casts among the types of this module, with the check of the target's range.
pub(crate) fn convert(_value: &Value, to: &Type) -> Result<Value> {
    Err(Error::out_of_range(to))
}
