//! What functions take, and the types that other arguments are cast to. Pure.
//!
//! As in Spark, a text may stand for anything, and numbers become texts where texts are wanted. Casts that plans get by
//! this are the language's own; dates and times that are texts are read here.

use arrow::datatypes::{DataType, TimeUnit};
use datafusion::common::plan_err;
use datafusion::error::Result;

use super::vectors::vector_type;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// As it is.
    Any,
    Text,
    /// A text or binary, as it is.
    Bytes,
    /// What hashes are made of.
    Binary,
    Flag,
    /// An `i32`.
    Int,
    /// An `i64`.
    Long,
    Double,
    /// Of any size; a text is a double.
    Number,
    /// For `Call::dates`.
    Date,
    /// For `Call::instants` and `Call::locals`.
    Time,
    /// A time of day, in nanoseconds.
    DayTime,
    List,
    /// An array of numbers of 32 bits, which any array of numbers may be.
    Vector,
}

/// These arguments, of which the last ones may be missing from `least` on.
pub(super) fn takes(
    least: usize,
    kinds: &'static [Kind],
) -> impl Fn(&[DataType]) -> Result<Vec<DataType>> + Send + Sync + 'static {
    move |types: &[DataType]| {
        if types.len() < least || types.len() > kinds.len() {
            let most = kinds.len();
            let wanted = if least == most { least.to_string() } else { format!("{least} to {most}") };
            return plan_err!("number of arguments: expected {wanted}, found {}", types.len());
        }
        types.iter().zip(kinds).map(|(kind, wanted)| cast_type(kind, *wanted)).collect()
    }
}

/// The first ones, and any number of the last kind after them.
pub(super) fn takes_many(
    first: &'static [Kind],
    others: Kind,
) -> impl Fn(&[DataType]) -> Result<Vec<DataType>> + Send + Sync + 'static {
    move |types: &[DataType]| {
        if types.len() < first.len() {
            return plan_err!("number of arguments: expected at least {}, found {}", first.len(), types.len());
        }
        let kinds = first.iter().copied().chain(std::iter::repeat(others));
        types.iter().zip(kinds).map(|(kind, wanted)| cast_type(kind, wanted)).collect()
    }
}

/// The type that a value is cast to where `wanted` is taken. One that is taken as it is stays.
///
/// # Errors
/// When a value of the type is never one.
pub(super) fn cast_type(kind: &DataType, wanted: Kind) -> Result<DataType> {
    let is_text = kind.is_string();
    let is_number = kind.is_numeric() || is_text || *kind == DataType::Null;
    let found = match wanted {
        Kind::Any => Some(kind.clone()),
        Kind::Text if is_text => Some(kind.clone()),
        Kind::Text if !kind.is_nested() => Some(DataType::Utf8),
        Kind::Bytes if is_text || kind.is_binary() => Some(kind.clone()),
        Kind::Bytes if !kind.is_nested() => Some(DataType::Utf8),
        Kind::Binary if matches!(kind, DataType::Utf8View | DataType::BinaryView) => Some(DataType::BinaryView),
        Kind::Binary if is_text || kind.is_binary() || *kind == DataType::Null => Some(DataType::Binary),
        Kind::Flag if *kind == DataType::Boolean || *kind == DataType::Null || is_text => Some(DataType::Boolean),
        Kind::Int if is_number => Some(DataType::Int32),
        Kind::Long if is_number => Some(DataType::Int64),
        Kind::Double if is_number => Some(DataType::Float64),
        Kind::Number if kind.is_numeric() => Some(signed(kind)),
        Kind::Number if is_number => Some(DataType::Float64),
        Kind::Date | Kind::Time if is_text => Some(kind.clone()),
        Kind::Date | Kind::Time => match kind {
            DataType::Date32 | DataType::Date64 | DataType::Null => Some(DataType::Date32),
            DataType::Timestamp(_, zone) => Some(DataType::Timestamp(TimeUnit::Microsecond, zone.clone())),
            _ => None,
        },
        Kind::DayTime if is_text || matches!(kind, DataType::Time32(_) | DataType::Time64(_) | DataType::Null) => {
            Some(time_of_day())
        }
        Kind::List => match kind {
            DataType::List(_) => Some(kind.clone()),
            DataType::LargeList(field) | DataType::FixedSizeList(field, _) | DataType::ListView(field) => {
                Some(DataType::List(field.clone()))
            }
            DataType::Null => Some(DataType::new_list(DataType::Null, true)),
            _ => None,
        },
        Kind::Vector => match cast_type(kind, Kind::List)? {
            DataType::List(item) if item.data_type().is_numeric() || item.data_type().is_null() => Some(vector_type()),
            _ => None,
        },
        _ => None,
    };
    match found {
        Some(found) => Ok(found),
        None => plan_err!("it takes {}, not {kind}", name(wanted)),
    }
}

/// What Spark calls `TIME`.
pub(super) fn time_of_day() -> DataType {
    DataType::Time64(TimeUnit::Nanosecond)
}

/// Spark has no numbers without a sign, and one decimal.
fn signed(kind: &DataType) -> DataType {
    match kind {
        DataType::UInt8 => DataType::Int16,
        DataType::UInt16 => DataType::Int32,
        DataType::UInt32 | DataType::UInt64 => DataType::Int64,
        DataType::Float16 => DataType::Float32,
        DataType::Decimal32(precision, scale) | DataType::Decimal64(precision, scale) => {
            DataType::Decimal128(*precision, *scale)
        }
        other => other.clone(),
    }
}

fn name(kind: Kind) -> &'static str {
    match kind {
        Kind::Any => "anything",
        Kind::Text => "a string",
        Kind::Bytes | Kind::Binary => "a string or binary",
        Kind::Flag => "a boolean",
        Kind::Int | Kind::Long => "an integer",
        Kind::Double | Kind::Number => "a number",
        Kind::Date => "a date",
        Kind::Time => "a timestamp",
        Kind::DayTime => "a time of day",
        Kind::List => "an array",
        Kind::Vector => "an array of numbers",
    }
}
