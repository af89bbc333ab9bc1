//! One value of any type. Pure.

use crate::error::{Error, Result};
use crate::interval::Interval;
use crate::numeric::Numeric;

/// `==` compares representations. SQL's order and equality are those of [`Value::sort_key`].
#[derive(Debug, Clone, Default, PartialEq)]
pub enum Value {
    #[default]
    Null,
    Bool(bool),
    /// Of any integer type, and the id of an object. A result that is too large for its type is an error.
    Int(i64),
    Float4(f32),
    Float8(f64),
    Numeric(Numeric),
    Text(String),
    /// With its blanks.
    Char(String),
    Bytea(Vec<u8>),
    /// Days since 1970. The least and the greatest number are `-infinity` and `infinity`.
    Date(i32),
    /// Microseconds since midnight.
    Time(i64),
    /// Microseconds since 1970, with the infinities of a date.
    Timestamp(i64),
    TimestampTz(i64),
    Interval(Interval),
    /// As it was written.
    Json(String),
    /// In the normal form that PostgreSQL prints.
    Jsonb(String),
    Uuid(u128),
    Array(Vec<Value>),
    Record(Vec<(String, Value)>),
}

macro_rules! conversions {
    ($($from:ty => $variant:ident),*) => {$(
        impl From<$from> for Value {
            fn from(value: $from) -> Self {
                Self::$variant(value.into())
            }
        }
    )*};
}

conversions!(bool => Bool, i32 => Int, i64 => Int, f32 => Float4, f64 => Float8, Numeric => Numeric, String => Text, &str => Text,
    Interval => Interval, Vec<Value> => Array);

impl<T: Into<Value>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Null, Into::into)
    }
}

impl Value {
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    /// An array of computed items, which is refused as soon as it is too large.
    pub(crate) fn try_array(items: impl Iterator<Item = Result<Self>>) -> Result<Self> {
        let (mut values, mut bytes) = (Vec::new(), 0);
        for item in items {
            let item = item?;
            bytes += item.heap_bytes();
            Error::check_size(bytes)?;
            values.push(item);
        }
        Ok(Self::Array(values))
    }

    /// About the memory that it holds besides itself.
    pub fn heap_bytes(&self) -> usize {
        match self {
            Self::Text(text) | Self::Char(text) | Self::Json(text) | Self::Jsonb(text) => text.len(),
            Self::Bytea(bytes) => bytes.len(),
            Self::Numeric(number) => number.heap_bytes(),
            Self::Array(items) => items.iter().map(|item| size_of::<Self>() + item.heap_bytes()).sum(),
            Self::Record(fields) => fields.iter().map(|(_, value)| size_of::<Self>() + value.heap_bytes()).sum(),
            _ => 0,
        }
    }
}
