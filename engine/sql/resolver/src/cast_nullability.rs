//! Which casts Spark calls nullable for a value that is not. Pure.
//!
//! The resolver folds casts of constants, and leaves out those to the same type. So that a schema still shows them, it writes a cast
//! to the value's own type: a `TryCast` for a value that counts as nullable, and a `Cast` for one whose parts do.

use arrow::datatypes::DataType;

/// The answer is the same in ANSI mode, where such a cast fails.
pub fn may_give_null(from: &DataType, to: &DataType) -> bool {
    match (from, to) {
        _ if from == to || from.is_null() || to.is_string() => false,
        _ if from.is_string() => !to.is_binary(),
        (DataType::Timestamp(_, Some(_)), DataType::Date32) | (DataType::Date32, DataType::Timestamp(_, Some(_))) => {
            false
        }
        (DataType::Timestamp(..), DataType::Int8 | DataType::Int16 | DataType::Int32)
        | (DataType::Float32 | DataType::Float64, DataType::Timestamp(..))
        | (DataType::Date32, _)
        | (_, DataType::Date32) => true,
        // Only the arithmetic of decimals has such a value, and rounds it by a cast.
        (DataType::Decimal256(..), DataType::Decimal128(..)) => false,
        (_, DataType::Decimal128(precision, scale)) => {
            let digits = match from {
                DataType::Boolean => 1,
                DataType::Int8 => 3,
                DataType::Int16 => 5,
                DataType::Int32 => 10,
                DataType::Int64 => 20,
                // Rounding may add a digit.
                DataType::Decimal128(own, places) => i16::from(*own) - i16::from(*places) + i16::from(places > scale),
                _ => return true,
            };
            digits > i16::from(*precision) - i16::from(*scale)
        }
        _ => (from.is_floating() || from.is_decimal()) && to.is_integer(),
    }
}

/// The same of `try_cast`, which is nullable unless it widens.
pub fn try_may_give_null(from: &DataType, to: &DataType) -> bool {
    use DataType::{Float32, Float64, Int8, Int16, Int32, Int64};
    let rank =
        |data_type: &DataType| [Int8, Int16, Int32, Int64, Float32, Float64].iter().position(|own| own == data_type);
    match (from, to) {
        _ if from == to || to.is_string() && !from.is_nested() || from.is_string() && to.is_binary() => false,
        (DataType::Date32 | DataType::Timestamp(..) | Int64, DataType::Timestamp(..))
        | (DataType::Timestamp(..), Int64) => false,
        (DataType::Decimal128(_, places), DataType::Decimal128(_, scale)) if places > scale => true,
        (_, DataType::Decimal128(..)) if from.is_numeric() => may_give_null(from, to),
        _ => rank(from).zip(rank(to)).is_none_or(|(from, to)| from > to),
    }
}
