//! Strings, bytes, regular expressions and `uuid`. Pure.

mod bytes;
mod case;
mod encodings;
mod like;
mod positions;
mod quoting;
mod regex;
#[cfg(test)]
mod tests;
mod text;
mod uuid;

pub(crate) use self::encodings::{parse_bytea, write_bytea};
pub(crate) use self::positions::{from_count, to_count};
pub(crate) use self::quoting::{quote_identifier, quote_literal};
pub(crate) use self::uuid::{parse_uuid, write_uuid};
use crate::function::Function;

pub(crate) fn functions() -> Vec<Function> {
    let families = [
        text::functions(),
        case::functions(),
        bytes::functions(),
        encodings::functions(),
        quoting::functions(),
        like::functions(),
        regex::functions(),
    ];
    families.into_iter().flatten().collect()
}
