//! Casts between types, and the text forms that they go through. Pure.

use crate::error::{Error, Result};
use crate::function::Settings;
use crate::types::{Modifier, Type};
use crate::value::Value;
use crate::zone::Zone;
use crate::{arrays, datetime, json, numbers, strings};

/// Where a cast is applied. Each place also applies those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Coercion {
    Implicit,
    /// To a value that is stored in a column.
    Assignment,
    Explicit,
}

/// The first place in which one type becomes another.
pub fn coercion(from: &Type, to: &Type) -> Option<Coercion> {
    use Type::{Bool, Date, Float4, Float8, Int2, Int4, Int8, Json, Jsonb, Numeric, Time, Timestamp, TimestampTz};
    let rank = |of: &Type, order: &[Type]| order.iter().position(|known| known == of);
    for order in [&[Int2, Int4, Int8, Numeric, Float4, Float8][..], &[Date, Timestamp, TimestampTz]] {
        if let (Some(from), Some(to)) = (rank(from, order), rank(to, order)) {
            return Some(if from <= to { Coercion::Implicit } else { Coercion::Assignment });
        }
    }
    Some(match (from, to) {
        _ if from == to || (from.is_string() && to.is_string()) => Coercion::Implicit,
        (Type::Unknown, _) | (Time, Type::Interval) | (Type::Object(_), Int4 | Int8) => Coercion::Implicit,
        (Int2 | Int4 | Int8, Type::Object(_)) => Coercion::Implicit,
        (Type::Array(from), Type::Array(to)) => coercion(from, to)?,
        (Type::Record(from), Type::Record(to)) if from.len() == to.len() => {
            let mut fields = from.iter().zip(to).map(|(from, to)| coercion(&from.1, &to.1));
            fields.try_fold(Coercion::Implicit, |widest, next| Some(widest.max(next?)))?
        }
        (Timestamp | TimestampTz | Type::Interval, Time) | (Json, Jsonb) | (Jsonb, Json) => Coercion::Assignment,
        _ if to.is_string() => Coercion::Assignment,
        (Int4, Bool) | (Bool, Int4) | (Jsonb, Bool) => Coercion::Explicit,
        _ if from.is_string() || (*from == Jsonb && to.is_number()) => Coercion::Explicit,
        _ => return None,
    })
}

/// An explicit cast, for a pair of types that [`coercion`] knows.
pub fn cast(value: &Value, to: &Type, modifier: Option<Modifier>, settings: &Settings) -> Result<Value> {
    let converted = match (value, to) {
        (Value::Null, _) => return Ok(Value::Null),
        (Value::Array(items), Type::Array(element)) => {
            return Value::try_array(items.iter().map(|item| cast(item, element, modifier, settings)));
        }
        (Value::Record(values), Type::Record(fields)) => {
            let pairs = values.iter().zip(fields);
            let pairs = pairs.map(|((_, value), (name, to))| Ok((name.clone(), cast(value, to, None, settings)?)));
            return pairs.collect::<Result<_>>().map(Value::Record);
        }
        (Value::Char(text), Type::Text) => text.trim_end_matches(' ').into(),
        (Value::Bool(value), Type::Text | Type::Char) => {
            Value::parse(if *value { "true" } else { "false" }, to, settings)?
        }
        (Value::Text(text) | Value::Char(text), Type::Interval) => datetime::parse_interval(text, modifier)?.into(),
        (Value::Text(text) | Value::Char(text), Type::Array(_)) => {
            return cast(&Value::parse(text, to, settings)?, to, modifier, settings);
        }
        (Value::Text(text) | Value::Char(text), _) => Value::parse(text, to, settings)?,
        (_, Type::Text | Type::Char) => Value::parse(&value.to_text(settings)?, to, settings)?,
        (Value::Json(_) | Value::Jsonb(_), _) => json::convert(value, to)?,
        (Value::Bool(_) | Value::Int(_) | Value::Float4(_) | Value::Float8(_) | Value::Numeric(_), _) => {
            numbers::convert(value, if matches!(to, Type::Object(_)) { &Type::Int4 } else { to })?
        }
        (Value::Bytea(_), Type::Bytea) | (Value::Uuid(_), Type::Uuid) => value.clone(),
        (Value::Bytea(_) | Value::Uuid(_) | Value::Array(_) | Value::Record(_), _) => {
            return Err(Error::new("42846", format!("cannot cast the value to {to}")));
        }
        _ => datetime::convert(value, to, settings)?,
    };
    match (converted, modifier) {
        (Value::Numeric(number), Some(Modifier::Numeric { precision, scale })) => {
            number.fit(precision, scale).map(Value::from)
        }
        (Value::Numeric(number), Some(Modifier::MaxScale(scale))) if number.trimmed().scale() > Some(scale) => {
            let message = format!(
                "the column has {scale} places, like the values that its table was created with, and would round {number}: \
                 round the value, or ALTER COLUMN … TYPE numeric"
            );
            Err(Error::new("22003", message))
        }
        (Value::Text(text), Some(Modifier::Length(length))) => Ok(Value::Text(text.chars().take(length).collect())),
        (Value::Char(text), Some(Modifier::Length(length))) => {
            Ok(Value::Char(text.chars().chain(std::iter::repeat(' ')).take(length).collect()))
        }
        (value, Some(modifier @ (Modifier::Precision(_) | Modifier::Fields { .. }))) => datetime::fit(value, modifier),
        (value, _) => Ok(value),
    }
}

impl Value {
    /// Reads the text form of a type.
    pub fn parse(text: &str, of: &Type, settings: &Settings) -> Result<Self> {
        match of {
            Type::Unknown | Type::Text | Type::Any | Type::AnyElement => Ok(text.into()),
            Type::Char => Ok(Self::Char(text.to_owned())),
            Type::Bool | Type::Int2 | Type::Int4 | Type::Int8 | Type::Float4 | Type::Float8 | Type::Numeric => {
                numbers::parse(text, of)
            }
            Type::Object(_) => numbers::parse(text, &Type::Int4),
            Type::Bytea => strings::parse_bytea(text).map(Self::Bytea),
            Type::Uuid => strings::parse_uuid(text).map(Self::Uuid),
            Type::Date | Type::Time | Type::Timestamp | Type::TimestampTz => datetime::parse(text, of, settings),
            Type::Interval => datetime::parse_interval(text, None).map(Self::Interval),
            Type::Json | Type::Jsonb => json::parse(text, of),
            Type::Array(_) | Type::Record(_) => arrays::parse(text, of, settings),
        }
    }

    /// The text form that a client gets; empty for NULL.
    pub fn to_text(&self, settings: &Settings) -> Result<String> {
        let mut out = String::new();
        self.write(settings, &mut out).map(|()| out)
    }

    /// Appends the form that a date or time has in JSON, without quotes.
    pub fn write_iso(&self, zone: Zone, out: &mut String) {
        datetime::write_iso(self, zone, out);
    }

    /// Appends the text form.
    pub fn write(&self, settings: &Settings, out: &mut String) -> Result<()> {
        match self {
            Self::Null => {}
            Self::Bool(_) | Self::Int(_) | Self::Float4(_) | Self::Float8(_) | Self::Numeric(_) => {
                numbers::write(self, out)
            }
            Self::Text(text) | Self::Char(text) | Self::Json(text) | Self::Jsonb(text) => out.push_str(text),
            Self::Bytea(bytes) => strings::write_bytea(bytes, out),
            Self::Uuid(id) => strings::write_uuid(*id, out),
            Self::Date(_) | Self::Time(_) | Self::Timestamp(_) | Self::TimestampTz(_) | Self::Interval(_) => {
                datetime::write(self, settings.zone, out);
            }
            Self::Array(_) | Self::Record(_) => arrays::write(self, settings, out)?,
        }
        Ok(())
    }
}
