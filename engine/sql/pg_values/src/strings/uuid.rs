//! The text form of `uuid`. Pure.

use crate::error::{Error, Result};
use crate::types::Type;

/// Braces may stand around it, and a hyphen between any two groups of four digits.
pub(crate) fn parse_uuid(text: &str) -> Result<u128> {
    let inner = text.strip_prefix('{').and_then(|inner| inner.strip_suffix('}')).unwrap_or(text);
    let (mut rest, mut id) = (inner.chars().peekable(), 0);
    for index in 0..32 {
        rest.next_if(|next| *next == '-' && index > 0 && index % 4 == 0);
        let digit = rest.next().and_then(|digit| digit.to_digit(16));
        id = (id << 4) | u128::from(digit.ok_or_else(|| Error::invalid_input(&Type::Uuid, text))?);
    }
    if rest.next().is_some() { Err(Error::invalid_input(&Type::Uuid, text)) } else { Ok(id) }
}

pub(crate) fn write_uuid(id: u128, out: &mut String) {
    for (index, digit) in format!("{id:032x}").char_indices() {
        out.extend(matches!(index, 8 | 12 | 16 | 20).then_some('-'));
        out.push(digit);
    }
}
