//! `json` and `jsonb`. Pure.
//!
//! Both are kept as text. A part of a `jsonb` in normal form is in normal form too, so both types are read by slicing.

mod build;
mod compare;
mod edit;
mod extract;
mod parser;
mod print;

pub(crate) use self::compare::write_key;
use self::parser::Node;
use crate::error::{Error, Result};
use crate::function::Function;
use crate::numbers;
use crate::numeric::Numeric;
use crate::types::Type;
use crate::value::Value;

pub(crate) fn functions() -> Vec<Function> {
    [extract::functions(), compare::functions(), edit::functions(), build::functions()].into_iter().flatten().collect()
}

pub(crate) fn parse(text: &str, of: &Type) -> Result<Value> {
    if *of == Type::Jsonb {
        return print::normalize(text).map(Value::Jsonb);
    }
    parser::validate(text).map(|()| Value::Json(text.to_owned()))
}

/// Casts to `json`, `jsonb`, a number or a boolean.
pub(crate) fn convert(value: &Value, to: &Type) -> Result<Value> {
    let (Value::Json(text) | Value::Jsonb(text)) = value else {
        return Err(Error::new("42846", format!("cannot cast the value to {to}")));
    };
    match (value, to) {
        (_, Type::Json) => Ok(Value::Json(text.clone())),
        (Value::Jsonb(_), Type::Jsonb) => Ok(value.clone()),
        (_, Type::Jsonb) => parse(text, to),
        _ => match Node::parse(text)? {
            Node::Bool(value) if *to == Type::Bool => Ok(value.into()),
            Node::Number(number) if to.is_number() => numbers::convert(&Numeric::parse(number)?.into(), to),
            other => Err(Error::invalid_parameter(format!("cannot cast jsonb {} to type {to}", other.type_name()))),
        },
    }
}

#[cfg(test)]
mod tests;
