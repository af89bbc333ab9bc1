//! SQL's positions, which count characters or bytes from 1, as offsets. Pure.

use std::ops::Range;

use crate::error::{Error, Result};
use crate::function::Call;
use crate::types::Type;
use crate::value::Value;

/// Zero for a negative number.
pub(crate) fn to_count(number: i64) -> usize {
    usize::try_from(number.max(0)).unwrap_or(usize::MAX)
}

pub(crate) fn from_count(count: usize) -> Value {
    i64::try_from(count).ok().into()
}

/// The first characters, and the others.
pub(super) fn split_after(text: &str, characters: usize) -> (&str, &str) {
    text.split_at(text.char_indices().nth(characters).map_or(text.len(), |(at, _)| at))
}

/// The position of the character that begins at a byte.
pub(super) fn position_of(text: &str, offset: usize) -> usize {
    text.get(..offset).unwrap_or(text).chars().count() + 1
}

/// What `substring(value, start[, length])` keeps. It may reach beyond the value.
pub(super) fn kept_range(call: &Call<'_>) -> Result<Range<usize>> {
    let start = call.int(1)?.saturating_sub(1);
    match call.value(2) {
        Value::Int(..0) => Err(negative_length()),
        Value::Int(length) => Ok(to_count(start)..to_count(start.saturating_add(*length))),
        _ => Ok(to_count(start)..usize::MAX),
    }
}

/// Where `overlay(value, new, start[, length])` leaves the value, and where it goes on with it.
pub(super) fn overlay_bounds(call: &Call<'_>, new_length: usize) -> Result<(usize, usize)> {
    let start = call.int(2)?;
    if start <= 0 {
        return Err(negative_length());
    }
    let length =
        if let Value::Int(length) = call.value(3) { *length } else { new_length.try_into().unwrap_or(i64::MAX) };
    let end = i32::try_from(start.saturating_add(length)).map_err(|_| Error::out_of_range(&Type::Int4))?;
    Ok((to_count(start - 1), to_count(i64::from(end) - 1)))
}

fn negative_length() -> Error {
    Error::new("22011", "negative substring length not allowed")
}
