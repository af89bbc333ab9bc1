//! The types that Spark infers for values of records. Pure.

use arrow::datatypes::DataType;

use crate::times::timestamp;

const MAX_PRECISION: usize = 38;

/// The narrowest of `int`, `bigint` and `decimal` for a number without a fraction.
pub fn whole_number(text: &str) -> Option<DataType> {
    match text.parse::<i64>() {
        Ok(number) if i32::try_from(number).is_ok() => Some(DataType::Int32),
        Ok(_) => Some(DataType::Int64),
        Err(_) => decimal(text).filter(|kind| matches!(kind, DataType::Decimal128(_, 0))),
    }
}

/// The decimal for a number whose exponent leaves it no fraction, such as `1.5E7`.
pub fn whole_with_exponent(text: &str) -> Option<DataType> {
    let (mantissa, exponent) = text.split_once(['e', 'E'])?;
    let ((whole, scale), exponent) = (digits(&decimal(mantissa)?)?, exponent.parse::<u8>().ok()?);
    decimal_with(whole + usize::from(exponent), 0).filter(|_| scale <= usize::from(exponent))
}

/// The decimal that has exactly the digits of a number without an exponent.
pub(super) fn decimal(text: &str) -> Option<DataType> {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    if whole.len() + fraction.len() == 0 || !whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    decimal_with(whole.trim_start_matches('0').len(), fraction.len())
}

/// The type for scalars of both types. Those that have nothing in common are strings.
pub fn widen(one: &DataType, other: &DataType) -> DataType {
    use DataType::{Date32, Float64, Int32, Int64, Null, Timestamp, Utf8View};
    match (one, other) {
        _ if one == other => one.clone(),
        (Null, kind) | (kind, Null) => kind.clone(),
        (Int32, Int64) | (Int64, Int32) => Int64,
        (Float64, kind) | (kind, Float64) if kind.is_numeric() => Float64,
        (Date32, Timestamp(..)) | (Timestamp(..), Date32) => timestamp(),
        _ => match digits(one).zip(digits(other)) {
            Some((one, other)) => decimal_with(one.0.max(other.0), one.1.max(other.1)).unwrap_or(Float64),
            None => Utf8View,
        },
    }
}

/// Digits before and after the point.
fn digits(kind: &DataType) -> Option<(usize, usize)> {
    match kind {
        DataType::Int32 => Some((10, 0)),
        DataType::Int64 => Some((20, 0)),
        DataType::Decimal128(precision, scale) => {
            let scale = usize::try_from(*scale).ok()?;
            Some((usize::from(*precision).saturating_sub(scale), scale))
        }
        _ => None,
    }
}

fn decimal_with(whole: usize, scale: usize) -> Option<DataType> {
    let precision = (whole + scale).max(1);
    let kind = DataType::Decimal128(u8::try_from(precision).ok()?, i8::try_from(scale).ok()?);
    (precision <= MAX_PRECISION).then_some(kind)
}
