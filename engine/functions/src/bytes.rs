//! Binary values of texts, and texts whose bytes may be wrong. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, BinaryViewArray};
use arrow::compute::cast;
use arrow::datatypes::DataType;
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
        function(names, takes(1, &[Kind::Text]), gives(DataType::Binary), move |call| read(call, on_error))
    };
    let valid = |names, on_error| {
        function(names, takes(1, &[Kind::Binary]), gives(DataType::Utf8), move |call| validated(call, on_error))
    };
    vec![
        binary("to_binary", OnError::Fail),
        binary("try_to_binary", OnError::Null),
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

/// Binary values of their hexadecimal digits.
fn read(call: &Call<'_>, on_error: OnError) -> Result<ArrayRef> {
    let texts = call.texts(0)?;
    call.write_bytes(|row| match texts.get(row).map(|text| (text, from_hex(text))) {
        Some((text, None)) if on_error == OnError::Fail => {
            exec_err!("'{text}' has no hexadecimal digits only; try_to_binary gives NULL for it")
        }
        read => Ok(read.and_then(|(_, value)| value)),
    })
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
