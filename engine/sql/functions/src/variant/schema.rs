//! The schema of a variant, as `schema_of_variant` shows it: `OBJECT<a: BIGINT>`. Pure.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};

use lake_engine_base::variant::TypedScalar;
use serde::{Deserialize, Serialize};

use crate::records::json::tape::{Kind, Value};
use crate::records::json::variant::decimal_digits;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Schema {
    /// Of `null`.
    Void,
    /// Of what has several types.
    Variant,
    Boolean,
    Long,
    /// Its digits before and after the point.
    Decimal(usize, usize),
    Float,
    Double,
    Text,
    Binary,
    Date,
    TimestampNtz,
    Timestamp,
    Array(Box<Schema>),
    Object(BTreeMap<String, Schema>),
}

pub(crate) fn of(value: Value<'_>) -> Schema {
    match value.token.kind {
        _ if let Some(scalar) = value.typed_scalar() => match scalar {
            TypedScalar::Date(_) => Schema::Date,
            TypedScalar::Timestamp(_) => Schema::Timestamp,
            TypedScalar::TimestampNtz(_) => Schema::TimestampNtz,
            TypedScalar::Binary(_) => Schema::Binary,
            TypedScalar::Float(_) => Schema::Float,
            TypedScalar::NonFinite(_) => Schema::Double,
        },
        Kind::Null => Schema::Void,
        Kind::Boolean => Schema::Boolean,
        Kind::String => Schema::Text,
        Kind::Integer if value.text().parse::<i64>().is_ok() => Schema::Long,
        Kind::Integer | Kind::Float => match decimal_digits(value.text()) {
            Some(("", "")) => Schema::Decimal(1, 0),
            Some((whole, fraction)) => Schema::Decimal(whole.len(), fraction.len()),
            None => Schema::Double,
        },
        Kind::Array => Schema::Array(Box::new(value.children().map(of).reduce(Schema::with).unwrap_or(Schema::Void))),
        Kind::Object => Schema::Object(value.children().map(|member| (member.name().to_owned(), of(member))).collect()),
    }
}

impl Schema {
    /// The schema for values of both.
    pub(crate) fn with(self, other: Self) -> Self {
        match (self, other) {
            (one, other) if one == other => one,
            (Self::Void, known) | (known, Self::Void) => known,
            (Self::Decimal(whole, fraction), Self::Decimal(other, more)) => {
                Self::Decimal(whole.max(other), fraction.max(more))
            }
            // As a decimal, a `bigint` has 20 digits.
            (Self::Decimal(whole, fraction), Self::Long) | (Self::Long, Self::Decimal(whole, fraction)) => {
                Self::Decimal(whole.max(20), fraction)
            }
            (Self::Float, Self::Long) | (Self::Long, Self::Float) => Self::Float,
            (
                Self::Long | Self::Decimal(..) | Self::Float | Self::Double,
                Self::Long | Self::Decimal(..) | Self::Float | Self::Double,
            ) => Self::Double,
            (Self::Date, Self::TimestampNtz) | (Self::TimestampNtz, Self::Date) => Self::TimestampNtz,
            (Self::Date | Self::TimestampNtz | Self::Timestamp, Self::Date | Self::TimestampNtz | Self::Timestamp) => {
                Self::Timestamp
            }
            (Self::Array(one), Self::Array(other)) => Self::Array(Box::new(one.with(*other))),
            (Self::Object(mut fields), Self::Object(others)) => {
                for (name, schema) in others {
                    let known = fields.remove(&name).unwrap_or(Self::Void);
                    fields.insert(name, known.with(schema));
                }
                Self::Object(fields)
            }
            _ => Self::Variant,
        }
    }
}

impl Display for Schema {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Void => formatter.write_str("VOID"),
            Self::Variant => formatter.write_str("VARIANT"),
            Self::Boolean => formatter.write_str("BOOLEAN"),
            Self::Long => formatter.write_str("BIGINT"),
            Self::Decimal(whole, fraction) => write!(formatter, "DECIMAL({},{fraction})", whole + fraction),
            Self::Double => formatter.write_str("DOUBLE"),
            Self::Float => formatter.write_str("FLOAT"),
            Self::Binary => formatter.write_str("BINARY"),
            Self::Date => formatter.write_str("DATE"),
            Self::TimestampNtz => formatter.write_str("TIMESTAMP_NTZ"),
            Self::Timestamp => formatter.write_str("TIMESTAMP"),
            Self::Text => formatter.write_str("STRING"),
            Self::Array(item) => write!(formatter, "ARRAY<{item}>"),
            Self::Object(fields) => {
                let fields: Vec<String> =
                    fields.iter().map(|(name, schema)| format!("{}: {schema}", quote_if_needed(name))).collect();
                write!(formatter, "OBJECT<{}>", fields.join(", "))
            }
        }
    }
}

fn quote_if_needed(name: &str) -> String {
    let is_word = name.chars().all(|character| character.is_ascii_alphanumeric() || character == '_');
    if is_word && name.starts_with(|first: char| !first.is_ascii_digit()) {
        name.to_owned()
    } else {
        format!("`{}`", name.replace('`', "``"))
    }
}
