//! A JSON value as another type, as Spark casts a variant. Pure.

use arrow::datatypes::DataType;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Number, Value};

use super::variant_type;
use crate::csv::double;

/// The value as JSON has it for the type, which a column is read of; `None` for one that is no value of the type.
pub(super) fn to(value: &Value, kind: &DataType) -> Option<Value> {
    match (kind, value) {
        (_, Value::Null) => Some(Value::Null),
        (DataType::Utf8, Value::String(_)) | (DataType::Boolean, Value::Bool(_)) => Some(value.clone()),
        (DataType::Utf8, other) => Some(Value::String(other.to_string())),
        (DataType::Boolean, Value::String(text)) => match text.trim().to_ascii_lowercase().as_str() {
            "true" | "t" | "yes" | "y" | "1" => Some(Value::Bool(true)),
            "false" | "f" | "no" | "n" | "0" => Some(Value::Bool(false)),
            _ => None,
        },
        (DataType::Boolean, Value::Number(number)) => Some(Value::Bool(number.as_f64()? != 0.0)),
        (DataType::Binary, Value::String(text)) => Some(Value::String(STANDARD.encode(text))),
        (DataType::Date32 | DataType::Timestamp(..), Value::String(_)) => Some(value.clone()),
        (DataType::List(item), Value::Array(items)) => {
            items.iter().map(|inner| to(inner, item.data_type())).collect::<Option<Vec<_>>>().map(Value::Array)
        }
        (DataType::Struct(_), _) if *kind == variant_type() => Some(value.clone()),
        (DataType::Struct(fields), Value::Object(members)) => {
            let member =
                |name: &String, kind| Some((name.clone(), to(members.get(name).unwrap_or(&Value::Null), kind)?));
            let members = fields.iter().map(|field| member(field.name(), field.data_type()));
            members.collect::<Option<Map<_, _>>>().map(Value::Object)
        }
        (DataType::Map(entries, _), Value::Object(members)) => {
            let DataType::Struct(sides) = entries.data_type() else { return None };
            let side = sides.get(1)?.data_type();
            let member = |(name, inner): (&String, &Value)| Some((name.clone(), to(inner, side)?));
            members.iter().map(member).collect::<Option<Map<_, _>>>().map(Value::Object)
        }
        (kind, value) if kind.is_numeric() => number(value, kind),
        _ => None,
    }
}

/// An integer loses what is after the point.
fn number(value: &Value, kind: &DataType) -> Option<Value> {
    let text = match value {
        Value::Bool(flag) => u8::from(*flag).to_string(),
        Value::Number(number) => number.to_string(),
        Value::String(text) => text.trim().to_owned(),
        _ => return None,
    };
    if kind.is_decimal() {
        return double(&text).map(|_| Value::String(text));
    }
    if kind.is_floating() {
        let number = double(&text)?;
        return Some(Number::from_f64(number).map_or(Value::String(text), Value::Number));
    }
    let whole = text.parse::<i64>().ok();
    whole.or_else(|| if value.is_string() { None } else { whole_part(double(&text)?) }).map(Value::from)
}

#[expect(clippy::cast_possible_truncation, reason = "it is in range")]
fn whole_part(number: f64) -> Option<i64> {
    (number.abs() < 9e18).then_some(number as i64)
}
