//! Booleans, integers, floating-point numbers and `numeric`. Pure.

mod buckets;
mod float_functions;
mod float_text;
mod integer_functions;
mod numeric_functions;
mod powers;
mod sizes;
mod template;
#[cfg(test)]
pub(crate) mod tests;
mod to_char;
mod to_number;
mod trigonometry;

use crate::error::{Error, Result};
use crate::function::Function;
use crate::numeric::{Numeric, syntax};
use crate::types::Type;
use crate::value::Value;

pub(crate) fn functions() -> Vec<Function> {
    let families = [
        integer_functions::functions(),
        float_functions::functions(),
        trigonometry::functions(),
        numeric_functions::functions(),
        buckets::functions(),
        sizes::functions(),
        to_char::functions(),
        to_number::functions(),
    ];
    families.into_iter().flatten().collect()
}

pub(crate) fn parse(text: &str, of: &Type) -> Result<Value> {
    match of {
        Type::Bool => parse_bool(text).map(Value::Bool),
        Type::Float4 => float_text::parse(text).map(Value::Float4),
        Type::Float8 => float_text::parse(text).map(Value::Float8),
        Type::Numeric => Numeric::parse(text).map(Value::Numeric),
        _ => parse_integer(text, of).map(Value::Int),
    }
}

pub(crate) fn write(value: &Value, out: &mut String) {
    match value {
        Value::Bool(value) => out.push(if *value { 't' } else { 'f' }),
        Value::Int(value) => out.push_str(&value.to_string()),
        Value::Float4(value) => float_text::write(*value, out),
        Value::Float8(value) => float_text::write(*value, out),
        Value::Numeric(value) => out.push_str(&value.to_string()),
        _ => {}
    }
}

/// Casts among the types of this module, with the check of the target's range.
pub(crate) fn convert(value: &Value, to: &Type) -> Result<Value> {
    Ok(match (value, to) {
        (_, Type::Int2 | Type::Int4 | Type::Int8) => Value::Int(to_integer(value, to)?),
        (Value::Int(value), Type::Bool) => Value::Bool(*value != 0),
        (Value::Int(value), Type::Float4) => Value::Float4(*value as f32),
        (Value::Int(value), Type::Float8) => Value::Float8(*value as f64),
        (Value::Int(value), Type::Numeric) => Numeric::from(*value).into(),
        (Value::Float4(value), Type::Float8) => Value::Float8((*value).into()),
        (Value::Float4(value), Type::Numeric) => float_text::to_numeric(*value)?.into(),
        (Value::Float8(value), Type::Float4) => float_text::narrow(*value)?.into(),
        (Value::Float8(value), Type::Numeric) => float_text::to_numeric(*value)?.into(),
        (Value::Numeric(value), Type::Float4 | Type::Float8) => parse(&value.to_string(), to)?,
        (Value::Bool(_), Type::Bool)
        | (Value::Float4(_), Type::Float4)
        | (Value::Float8(_), Type::Float8)
        | (Value::Numeric(_), Type::Numeric) => value.clone(),
        _ => return Err(Error::new("42846", format!("cannot cast the value to {to}"))),
    })
}

fn to_integer(value: &Value, to: &Type) -> Result<i64> {
    let integer = match value {
        Value::Bool(value) => Some(i64::from(*value)),
        Value::Int(value) => Some(*value),
        Value::Float4(value) => float_text::to_integer((*value).into()),
        Value::Float8(value) => float_text::to_integer(*value),
        Value::Numeric(value) if value.finite().is_none() => {
            return Err(Error::unsupported(format!("cannot convert {value} to {to}")));
        }
        Value::Numeric(value) => value.to_scaled(0).ok().and_then(|whole| i64::try_from(whole).ok()),
        _ => None,
    };
    integer.filter(|integer| fits(*integer, to)).ok_or_else(|| Error::out_of_range(to))
}

fn fits(integer: i64, of: &Type) -> bool {
    match of {
        Type::Int2 => i16::try_from(integer).is_ok(),
        Type::Int4 => i32::try_from(integer).is_ok(),
        _ => true,
    }
}

fn parse_integer(text: &str, of: &Type) -> Result<i64> {
    let written = syntax::trim(text);
    let (digits, rest) = syntax::split_digits(syntax::split_sign(written).1);
    match written.strip_suffix(rest).and_then(|number| number.parse().ok()).filter(|integer| fits(*integer, of)) {
        Some(integer) if rest.is_empty() => Ok(integer),
        None if !digits.is_empty() => {
            Err(Error::new("22003", format!("value \"{text}\" is out of range for type {of}")))
        }
        _ => Err(Error::invalid_input(of, text)),
    }
}

/// Takes the beginning of a word, unless it begins two.
fn parse_bool(text: &str) -> Result<bool> {
    let written = syntax::trim(text).to_ascii_lowercase();
    let begins = |words: [&str; 4]| words.iter().any(|word| word.starts_with(&written));
    match (begins(["true", "yes", "on", "1"]), begins(["false", "no", "off", "0"])) {
        (is_true, is_false) if is_true != is_false => Ok(is_true),
        _ => Err(Error::invalid_input(&Type::Bool, text)),
    }
}
