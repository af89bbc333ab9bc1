//! Binary values of texts, and texts whose bytes may be wrong. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, BinaryViewArray};
use arrow::compute::cast;
use arrow::datatypes::DataType;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use base64::{Engine as _, alphabet};
use datafusion::common::cast::as_binary_view_array;
use datafusion::common::exec_err;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use datafusion_spark::function::{bitmap, string};

use super::arguments::{Kind, takes};
use super::call::{Call, OnError};
use super::function::{function, gives};
use super::renamed::renamed_with;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let binary = |names, on_error| {
        function(names, takes(1, &[Kind::Text, Kind::Text]), gives(DataType::Binary), move |call| read(call, on_error))
    };
    let valid = |names, on_error| {
        function(names, takes(1, &[Kind::Binary]), gives(DataType::Utf8), move |call| validated(call, on_error))
    };
    vec![
        binary("to_binary", OnError::Fail),
        binary("try_to_binary", OnError::Null),
        function("unbase64", takes(1, &[Kind::Text]), gives(DataType::Binary), unbase64),
        valid("validate_utf8", OnError::Fail),
        valid("try_validate_utf8", OnError::Null),
        renamed_with("is_valid_utf8", takes(1, &[Kind::Binary]), &string::is_valid_utf8()),
        renamed_with("make_valid_utf8", takes(1, &[Kind::Binary]), &string::make_valid_utf8()),
        renamed_with("bitmap_bit_position", takes(1, &[Kind::Long]), &bitmap::bitmap_bit_position()),
        renamed_with("bitmap_bucket_number", takes(1, &[Kind::Long]), &bitmap::bitmap_bucket_number()),
        renamed_with("bitmap_count", takes(1, &[Kind::Binary]), &bitmap::bitmap_count()),
    ]
}

/// An argument whose bytes are read.
pub(super) fn bytes(call: &Call<'_>, at: usize) -> Result<BinaryViewArray> {
    Ok(as_binary_view_array(&cast(&call.array(at)?, &DataType::BinaryView)?)?.clone())
}

/// Binary values of strings in a format.
fn read(call: &Call<'_>, on_error: OnError) -> Result<ArrayRef> {
    let (strings, formats) = (call.texts(0)?, call.texts_or(1, "hex")?);
    call.write_bytes(|row| {
        let (Some(string), Some(format)) = (strings.get(row), formats.get(row)) else { return Ok(None) };
        let value = match format.to_ascii_lowercase().as_str() {
            "hex" => from_hex(string),
            // Nothing may stand within the padding.
            "base64" if string.matches('=').count() > 1 && !string.contains("==") => None,
            "base64" => from_base64(string.bytes().filter(|byte| !byte.is_ascii_whitespace())),
            "utf-8" | "utf8" => Some(string.as_bytes().to_vec()),
            _ if on_error == OnError::Null => None,
            _ => return exec_err!("'{format}' is no format of binary values: write 'base64', 'hex' or 'utf-8'"),
        };
        if value.is_none() && on_error == OnError::Fail {
            return exec_err!("cannot read '{string}' as {format}; try_to_binary gives NULL for it");
        }
        Ok(value)
    })
}

/// Characters that Base64 does not have are left out, as in MIME.
fn unbase64(call: &Call<'_>) -> Result<ArrayRef> {
    let strings = call.texts(0)?;
    call.write_bytes(|row| {
        let Some(string) = strings.get(row) else { return Ok(None) };
        match from_base64(string.bytes().filter(|byte| byte.is_ascii_alphanumeric() || b"+/=".contains(byte))) {
            None => exec_err!("cannot read '{string}' as base64; try_to_binary gives NULL for it"),
            value => Ok(value),
        }
    })
}

/// The padding is complete or missing.
fn from_base64(characters: impl Iterator<Item = u8>) -> Option<Vec<u8>> {
    const LENIENT: GeneralPurpose = GeneralPurpose::new(
        &alphabet::STANDARD,
        GeneralPurposeConfig::new()
            .with_decode_allow_trailing_bits(true)
            .with_decode_padding_mode(DecodePaddingMode::Indifferent),
    );
    let characters: Vec<u8> = characters.collect();
    LENIENT.decode(&characters).ok().filter(|_| characters.len().is_multiple_of(4) || !characters.ends_with(b"="))
}

/// The first one of an odd number of digits is a byte.
fn from_hex(text: &str) -> Option<Vec<u8>> {
    let digits = text.chars().map(|digit| u8::try_from(digit.to_digit(16)?).ok()).collect::<Option<Vec<u8>>>()?;
    let (first, others) = digits.split_at_checked(digits.len() % 2)?;
    let (pairs, _) = others.as_chunks::<2>();
    Some(first.iter().copied().chain(pairs.iter().map(|[high, low]| high * 16 + low)).collect())
}

fn validated(call: &Call<'_>, on_error: OnError) -> Result<ArrayRef> {
    let values = bytes(call, 0)?;
    call.write_texts(|row, text| {
        if values.is_null(row) {
            return Ok(None);
        }
        match std::str::from_utf8(values.value(row)) {
            Ok(valid) => {
                text.push_str(valid);
                Ok(Some(()))
            }
            Err(_) if on_error == OnError::Null => Ok(None),
            Err(error) => exec_err!("a text is not valid: {error}; try_validate_utf8 gives NULL for it"),
        }
    })
}

/// The bytes of all arguments one after the other.
pub(super) fn join(call: &Call<'_>) -> Result<ArrayRef> {
    let columns = (0..call.len()).map(|at| bytes(call, at)).collect::<Result<Vec<_>>>()?;
    call.write_bytes(|row| {
        let are_there = columns.iter().all(|column| column.is_valid(row));
        Ok(are_there.then(|| columns.iter().flat_map(|column| column.value(row)).copied().collect()))
    })
}

pub(super) fn reversed(call: &Call<'_>) -> Result<ArrayRef> {
    let column = bytes(call, 0)?;
    call.write_bytes(|row| Ok(column.is_valid(row).then(|| column.value(row).iter().rev().copied().collect())))
}
