//! Turns a checked tree into the types of [`crate::spec`]. Pure.

use serde::de::DeserializeOwned;
use serde_json::{Number, Value as Json};

use crate::document::{Node, Value};

/// The value a node stands for. [`crate::check`] has looked before whether the tree fits, so nobody should see an error.
pub(crate) fn decode<T: DeserializeOwned>(node: &Node) -> serde_json::Result<T> {
    serde_json::from_value(json(node))
}

/// The value as JSON has it; a text for a number that JSON cannot write, such as `inf`.
pub(crate) fn json(node: &Node) -> Json {
    match &node.value {
        Value::Text(text) => Json::String(text.text.clone()),
        Value::Integer(number) => Json::from(*number),
        Value::Float(number) => match Number::from_f64(*number) {
            Some(number) => Json::Number(number),
            None => Json::String(number.to_string()),
        },
        Value::Boolean(value) => Json::Bool(*value),
        Value::List(items) => Json::Array(items.iter().map(json).collect()),
        Value::Table(entries) => {
            Json::Object(entries.iter().map(|entry| (entry.key.clone(), json(&entry.node))).collect())
        }
    }
}
