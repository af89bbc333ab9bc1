//! Which columns of PostgreSQL the values of Arrow columns fit. Pure.
//!
//! They travel as the type that comes nearest, and the server brings them into the column's own type. What would lose a part
//! of a value without an error does not fit, such as digits behind the point.

use std::sync::Arc;

use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DataType, Field, TimeUnit};
use lake_engine_postgres::JdbcSettings;

/// Types with values of their own: text is not read as one of them.
const COUNTERPARTS: [&str; 13] = [
    "bool",
    "int2",
    "int4",
    "int8",
    "oid",
    "float4",
    "float8",
    "numeric",
    "money",
    "date",
    "timestamp",
    "timestamptz",
    "bytea",
];
/// Decimal digits that every double keeps.
const DOUBLE_DIGITS: u8 = 15;

/// How the values of a column travel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Wire {
    Bool,
    Int2,
    Int4,
    Int8,
    Float4,
    Float8,
    Numeric { precision: u8, scale: u8 },
    Text,
    Bytea,
    Date,
    Timestamp,
    TimestampTz,
    List(Box<Self>),
}

impl Wire {
    /// `None` when PostgreSQL has nothing that such values fit.
    pub(super) fn of(found: &DataType) -> Option<Self> {
        Some(match found {
            DataType::Boolean => Self::Bool,
            DataType::Int8 | DataType::UInt8 | DataType::Int16 => Self::Int2,
            DataType::UInt16 | DataType::Int32 => Self::Int4,
            DataType::UInt32 | DataType::Int64 => Self::Int8,
            DataType::UInt64 => Self::Numeric { precision: 20, scale: 0 },
            DataType::Float16 | DataType::Float32 => Self::Float4,
            DataType::Float64 => Self::Float8,
            DataType::Decimal32(precision, scale)
            | DataType::Decimal64(precision, scale)
            | DataType::Decimal128(precision, scale)
            | DataType::Decimal256(precision, scale)
                if *precision <= DECIMAL128_MAX_PRECISION =>
            {
                Self::Numeric { precision: *precision, scale: u8::try_from(*scale).ok()? }
            }
            DataType::Null | DataType::Utf8 | DataType::LargeUtf8 | DataType::Utf8View => Self::Text,
            DataType::Binary | DataType::LargeBinary | DataType::BinaryView | DataType::FixedSizeBinary(_) => {
                Self::Bytea
            }
            DataType::Date32 | DataType::Date64 => Self::Date,
            DataType::Timestamp(_, None) => Self::Timestamp,
            DataType::Timestamp(_, Some(_)) => Self::TimestampTz,
            DataType::Dictionary(_, values) => return Self::of(values),
            DataType::List(element) | DataType::LargeList(element) => match Self::of(element.data_type())? {
                Self::List(_) => return None,
                element => Self::List(Box::new(element)),
            },
            _ => return None,
        })
    }

    /// The Arrow type whose arrays are encoded.
    pub(super) fn arrow(&self) -> DataType {
        match self {
            Self::Bool => DataType::Boolean,
            Self::Int2 => DataType::Int16,
            Self::Int4 => DataType::Int32,
            Self::Int8 => DataType::Int64,
            Self::Float4 => DataType::Float32,
            Self::Float8 => DataType::Float64,
            Self::Numeric { precision, scale } => {
                DataType::Decimal128(*precision, i8::try_from(*scale).unwrap_or(i8::MAX))
            }
            Self::Text => DataType::Utf8,
            Self::Bytea => DataType::Binary,
            Self::Date => DataType::Date32,
            Self::Timestamp => DataType::Timestamp(TimeUnit::Microsecond, None),
            Self::TimestampTz => DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into())),
            Self::List(element) => DataType::List(Arc::new(Field::new_list_field(element.arrow(), true))),
        }
    }

    /// PostgreSQL's type, as a column of a new table has it.
    pub(super) fn sql(&self) -> String {
        match self {
            Self::Bool => "boolean".to_owned(),
            Self::Int2 => "smallint".to_owned(),
            Self::Int4 => "integer".to_owned(),
            Self::Int8 => "bigint".to_owned(),
            Self::Float4 => "real".to_owned(),
            Self::Float8 => "double precision".to_owned(),
            Self::Numeric { precision, scale } => format!("numeric({precision},{scale})"),
            Self::Text => "text".to_owned(),
            Self::Bytea => "bytea".to_owned(),
            Self::Date => "date".to_owned(),
            Self::Timestamp => "timestamp".to_owned(),
            Self::TimestampTz => "timestamp with time zone".to_owned(),
            Self::List(element) => format!("{}[]", element.sql()),
        }
    }

    /// The number by which every server knows the type; elements of arrays say it.
    pub(super) const fn oid(&self) -> u32 {
        match self {
            Self::Bool => 16,
            Self::Bytea => 17,
            Self::Int8 => 20,
            Self::Int2 => 21,
            Self::Int4 => 23,
            Self::Text | Self::List(_) => 25,
            Self::Float4 => 700,
            Self::Float8 => 701,
            Self::Date => 1082,
            Self::Timestamp => 1114,
            Self::TimestampTz => 1184,
            Self::Numeric { .. } => 1700,
        }
    }

    /// How its values come into a column of this type; `None` when they do not fit.
    pub(super) fn way(&self, column: &Kind) -> Option<Way> {
        if let Self::List(element) = self {
            return element.way(column.element.as_deref()?);
        }
        if column.element.is_some() {
            return None;
        }
        let base = column.base.as_str();
        let fits = match self {
            Self::Bool => base == "bool",
            // A negative scale makes the server round whole numbers.
            Self::Int2 | Self::Int4 | Self::Int8 if base == "numeric" => column.scale().is_none_or(|room| room >= 0),
            Self::Int2 => matches!(base, "int2" | "int4" | "int8" | "float4" | "float8"),
            // A value that is too large for the column is an error of the server.
            Self::Int4 | Self::Int8 => matches!(base, "int2" | "int4" | "int8" | "float8"),
            Self::Float4 => matches!(base, "float4" | "float8"),
            Self::Float8 => base == "float8",
            Self::Numeric { precision, scale } => match base {
                "numeric" => column.scale().is_none_or(|room| room >= i32::from(*scale)),
                "int2" | "int4" | "int8" => *scale == 0,
                "float8" => *precision <= DOUBLE_DIGITS,
                _ => false,
            },
            // The server cuts longer texts off for a `name`.
            Self::Text if column.is_text => base != "name",
            Self::Text => return (!COUNTERPARTS.contains(&base)).then_some(Way::Read),
            Self::Bytea => base == "bytea",
            Self::Date => matches!(base, "date" | "timestamp"),
            Self::Timestamp => base == "timestamp",
            Self::TimestampTz => base == "timestamptz",
            Self::List(_) => false,
        };
        fits.then_some(Way::Assigned)
    }

    /// As [`Self::way`] for `df.write.jdbc`, which leaves each conversion to the server's INSERT, also one that rounds.
    pub(super) fn jdbc_way(&self, column: &Kind, settings: &JdbcSettings) -> Option<Way> {
        let base = column.base.as_str();
        let is_assigned = match (self, &column.element) {
            (Self::List(element), Some(inner)) => return element.jdbc_way(inner, settings),
            (Self::List(_), None) | (_, Some(_)) => false,
            (Self::Text, None) if column.is_text => false,
            (Self::Text, None) if settings.has_untyped_strings => return Some(Way::Read),
            (Self::Text | Self::Bool | Self::Bytea, None) => column.is_text,
            (Self::Date, None) => column.is_text || matches!(base, "date" | "timestamp" | "timestamptz"),
            (Self::Timestamp | Self::TimestampTz, None) => {
                column.is_text || matches!(base, "date" | "time" | "timestamp" | "timestamptz")
            }
            (_, None) => column.is_text || matches!(base, "int2" | "int4" | "int8" | "float4" | "float8" | "numeric"),
        };
        if is_assigned { Some(Way::Assigned) } else { self.way(column) }
    }
}

/// How a value comes into a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Way {
    /// As by any INSERT.
    Assigned,
    /// The server reads text as a value of the column's type, such as a uuid.
    Read,
}

/// A type as the server's catalog has it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Kind {
    /// Its name there, such as `int4`; of a domain, that of the type below it.
    pub(super) base: String,
    /// Its modifier; -1 = none.
    pub(super) modifier: i32,
    /// It is a kind of text.
    pub(super) is_text: bool,
    /// The type of an array's elements.
    pub(super) element: Option<Box<Self>>,
}

impl Kind {
    /// Digits behind the point that a `numeric` has room for; `None` = any number.
    fn scale(&self) -> Option<i32> {
        // The scale is a signed number of 11 bits.
        (self.modifier >= 4).then(|| (((self.modifier - 4) & 0x7ff) ^ 0x400) - 0x400)
    }
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::Fields;

    use super::*;

    fn kind(base: &str, modifier: i32) -> Kind {
        let is_text = matches!(base, "text" | "varchar" | "bpchar" | "name" | "citext");
        Kind { base: base.to_owned(), modifier, is_text, element: None }
    }

    /// The modifier of `numeric(precision,scale)`.
    fn numeric(precision: i32, scale: i32) -> Kind {
        kind("numeric", ((precision << 16) | (scale & 0x7ff)) + 4)
    }

    #[test]
    fn values_fit_where_nothing_of_them_is_lost_silently() {
        let cents = Wire::Numeric { precision: 12, scale: 2 };
        for (wire, column, expected) in [
            (Wire::Int8, kind("int4", -1), Some(Way::Assigned)),
            (Wire::Int8, kind("float4", -1), None),
            (Wire::Int8, kind("text", -1), None),
            (Wire::Int8, numeric(5, 0), Some(Way::Assigned)),
            (Wire::Int2, kind("numeric", -1), Some(Way::Assigned)),
            (Wire::Int4, numeric(5, -2), None),
            (Wire::Float8, kind("int8", -1), None),
            (Wire::Float8, kind("float4", -1), None),
            (cents.clone(), numeric(12, 2), Some(Way::Assigned)),
            (cents.clone(), numeric(12, 1), None),
            (cents.clone(), numeric(12, -3), None),
            (cents.clone(), kind("numeric", -1), Some(Way::Assigned)),
            (cents.clone(), kind("int8", -1), None),
            (cents, kind("float8", -1), Some(Way::Assigned)),
            (Wire::Text, kind("varchar", 14), Some(Way::Assigned)),
            (Wire::Text, kind("name", -1), None),
            (Wire::Text, kind("uuid", -1), Some(Way::Read)),
            (Wire::Text, kind("jsonb", -1), Some(Way::Read)),
            (Wire::Text, kind("date", -1), None),
            (Wire::Timestamp, kind("timestamptz", -1), None),
            (Wire::TimestampTz, kind("timestamp", -1), None),
            (Wire::Date, kind("timestamp", -1), Some(Way::Assigned)),
        ] {
            assert_eq!(wire.way(&column), expected, "{wire:?} into {column:?}");
        }
        let array = |element| Kind { element: Some(Box::new(element)), ..kind("_x", -1) };
        let list = |element| Wire::List(Box::new(element));
        assert_eq!(list(Wire::Int4).way(&array(kind("int8", -1))), Some(Way::Assigned));
        assert_eq!(list(Wire::Text).way(&array(kind("uuid", -1))), Some(Way::Read));
        assert_eq!(list(Wire::Text).way(&kind("text", -1)), None);
        assert_eq!(Wire::Text.way(&array(kind("text", -1))), None);
    }

    #[test]
    fn nested_rows_and_too_many_digits_have_no_counterpart() {
        let list = |element| DataType::List(Arc::new(Field::new_list_field(element, true)));
        assert_eq!(Wire::of(&list(DataType::Utf8View)), Some(Wire::List(Box::new(Wire::Text))));
        for refused in [
            list(list(DataType::Int8)),
            DataType::Struct(Fields::empty()),
            DataType::Decimal256(50, 2),
            DataType::Decimal128(5, -2),
        ] {
            assert_eq!(Wire::of(&refused), None, "{refused}");
        }
    }
}
