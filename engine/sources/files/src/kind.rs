//! What the values of a column are, where files do not say it: csv and workbooks. Pure.

use arrow::datatypes::{DataType, TimeUnit};

use super::schema::UTC;

/// What one value, or all values of a column, can be stored as.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Kind {
    /// Nothing but NULL.
    #[default]
    Null,
    Boolean,
    Integer,
    Double,
    Date,
    /// Without a zone it is one of UTC.
    Timestamp,
    Text,
}

impl Kind {
    /// What both are; values that have nothing in common are text.
    pub(super) fn merge(self, other: Self) -> Self {
        match (self, other) {
            (Self::Null, kind) | (kind, Self::Null) => kind,
            (a, b) if a == b => a,
            (Self::Integer, Self::Double) | (Self::Double, Self::Integer) => Self::Double,
            (Self::Date, Self::Timestamp) | (Self::Timestamp, Self::Date) => Self::Timestamp,
            _ => Self::Text,
        }
    }

    /// The column type.
    pub(super) fn data_type(self) -> DataType {
        match self {
            Self::Boolean => DataType::Boolean,
            Self::Integer => DataType::Int64,
            Self::Double => DataType::Float64,
            Self::Date => DataType::Date32,
            Self::Timestamp => DataType::Timestamp(TimeUnit::Microsecond, Some(UTC.into())),
            Self::Null | Self::Text => DataType::Utf8View,
        }
    }
}
