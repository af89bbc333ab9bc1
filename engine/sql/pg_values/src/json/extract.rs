//! Operators and functions that read parts of `json` and `jsonb`. Pure.

use super::parser::{Node, as_string, parse_index, resolve_index};
use super::print;
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::value::Value;

/// Makes the result of a part.
type Output = fn(&str) -> Result<Value>;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("->(json, text) -> json", |call| field(call, json)),
        Function::new("->(jsonb, text) -> jsonb", |call| field(call, jsonb)),
        Function::new("->>(json, text) -> text", |call| field(call, text)),
        Function::new("->>(jsonb, text) -> text", |call| field(call, text)),
        Function::new("->(json, int4) -> json", |call| element(call, json)),
        Function::new("->(jsonb, int4) -> jsonb", |call| element(call, jsonb)),
        Function::new("->>(json, int4) -> text", |call| element(call, text)),
        Function::new("->>(jsonb, int4) -> text", |call| element(call, text)),
        Function::new("#>(json, text[]) -> json", |call| follow(call, call.array(1)?, json)),
        Function::new("#>(jsonb, text[]) -> jsonb", |call| follow(call, call.array(1)?, jsonb)),
        Function::new("#>>(json, text[]) -> text", |call| follow(call, call.array(1)?, text)),
        Function::new("#>>(jsonb, text[]) -> text", |call| follow(call, call.array(1)?, text)),
        Function::new("json_extract_path(json, variadic text) -> json", |call| follow(call, call.rest(1), json)),
        Function::new("jsonb_extract_path(jsonb, variadic text) -> jsonb", |call| follow(call, call.rest(1), jsonb)),
        Function::new("json_extract_path_text(json, variadic text) -> text", |call| follow(call, call.rest(1), text)),
        Function::new("jsonb_extract_path_text(jsonb, variadic text) -> text", |call| follow(call, call.rest(1), text)),
        Function::new("json_typeof(json) -> text", type_name),
        Function::new("jsonb_typeof(jsonb) -> text", type_name),
        Function::new("json_array_length(json) -> int4", array_length),
        Function::new("jsonb_array_length(jsonb) -> int4", array_length),
        Function::new("json_each(json) -> setof (key text, value json)", |call| each(call, json)),
        Function::new("jsonb_each(jsonb) -> setof (key text, value jsonb)", |call| each(call, jsonb)),
        Function::new("json_each_text(json) -> setof (key text, value text)", |call| each(call, text)),
        Function::new("jsonb_each_text(jsonb) -> setof (key text, value text)", |call| each(call, text)),
        Function::new("json_array_elements(json) -> setof (value json)", |call| elements(call, json)),
        Function::new("jsonb_array_elements(jsonb) -> setof (value jsonb)", |call| elements(call, jsonb)),
        Function::new("json_array_elements_text(json) -> setof (value text)", |call| elements(call, text)),
        Function::new("jsonb_array_elements_text(jsonb) -> setof (value text)", |call| elements(call, text)),
        Function::new("json_object_keys(json) -> setof text", keys),
        Function::new("jsonb_object_keys(jsonb) -> setof text", keys),
        Function::new("json_strip_nulls(json) -> json", |call| strip_nulls(call).map(Value::Json)),
        Function::new("jsonb_strip_nulls(jsonb) -> jsonb", |call| {
            print::normalize(&strip_nulls(call)?).map(Value::Jsonb)
        }),
        Function::new("jsonb_pretty(jsonb) -> text", |call| {
            let mut out = String::new();
            print::write_indented(call.json(0)?, "\n", &mut out).map(|()| out.into())
        }),
    ]
}

fn json(part: &str) -> Result<Value> {
    Ok(Value::Json(part.to_owned()))
}

fn jsonb(part: &str) -> Result<Value> {
    Ok(Value::Jsonb(part.to_owned()))
}

fn text(part: &str) -> Result<Value> {
    Ok(match as_string(part)? {
        Some(string) => string.into_owned().into(),
        None if part == "null" => Value::Null,
        None => part.into(),
    })
}

fn field(call: &Call<'_>, output: Output) -> Result<Value> {
    let node = Node::parse(call.json(0)?)?;
    let key = call.text(1)?;
    child(&node, key).filter(|_| matches!(node, Node::Object(_))).map_or(Ok(Value::Null), output)
}

fn element(call: &Call<'_>, output: Output) -> Result<Value> {
    let document = call.json(0)?;
    let elements = match Node::parse(document)? {
        Node::Array(elements) => elements,
        // PostgreSQL stores a scalar `jsonb` as an array of one element, and this operator shows it.
        node if node.is_scalar() && matches!(call.value(0), Value::Jsonb(_)) => vec![document],
        _ => Vec::new(),
    };
    at_index(&elements, call.int(1)?).map_or(Ok(Value::Null), output)
}

fn follow(call: &Call<'_>, path: &[Value], output: Output) -> Result<Value> {
    let mut part = call.json(0)?.trim_ascii();
    for step in path {
        let Value::Text(step) = step else { return Ok(Value::Null) };
        let Some(next) = child(&Node::parse(part)?, step) else { return Ok(Value::Null) };
        part = next;
    }
    output(part)
}

fn child<'a>(node: &Node<'a>, step: &str) -> Option<&'a str> {
    match node {
        Node::Object(members) => members.iter().rfind(|(key, _)| key == step).map(|(_, value)| *value),
        Node::Array(elements) => at_index(elements, parse_index(step)?),
        _ => None,
    }
}

fn at_index<'a>(elements: &[&'a str], index: i64) -> Option<&'a str> {
    elements.get(resolve_index(index, elements.len())?).copied()
}

fn type_name(call: &Call<'_>) -> Result<Value> {
    Ok(Node::parse(call.json(0)?)?.type_name().into())
}

fn array_length(call: &Call<'_>) -> Result<Value> {
    match Node::parse(call.json(0)?)? {
        Node::Array(elements) => Ok(i64::try_from(elements.len()).ok().into()),
        other => Err(wrong_type("get the array length", "an array", &other)),
    }
}

fn elements(call: &Call<'_>, output: Output) -> Result<Value> {
    match Node::parse(call.json(0)?)? {
        Node::Array(elements) => rows(elements, |part| Ok(Value::Record(vec![("value".to_owned(), output(part)?)]))),
        other => Err(wrong_type("extract elements", "an array", &other)),
    }
}

fn each(call: &Call<'_>, output: Output) -> Result<Value> {
    match Node::parse(call.json(0)?)? {
        Node::Object(members) => rows(members, |(key, value)| {
            Ok(Value::Record(vec![("key".to_owned(), key.into_owned().into()), ("value".to_owned(), output(value)?)]))
        }),
        other => Err(wrong_type("extract members", "an object", &other)),
    }
}

fn keys(call: &Call<'_>) -> Result<Value> {
    match Node::parse(call.json(0)?)? {
        Node::Object(members) => rows(members, |(key, _)| Ok(key.into_owned().into())),
        other => Err(wrong_type("extract keys", "an object", &other)),
    }
}

fn rows<T>(parts: Vec<T>, row: impl Fn(T) -> Result<Value>) -> Result<Value> {
    const ROW_BYTES: usize = 128;
    Error::check_size(parts.len().saturating_mul(ROW_BYTES))?;
    parts.into_iter().map(row).collect::<Result<_>>().map(Value::Array)
}

fn strip_nulls(call: &Call<'_>) -> Result<String> {
    let mut out = String::new();
    print::write_without_nulls(call.json(0)?, &mut out).map(|()| out)
}

fn wrong_type(action: &str, expected: &str, found: &Node<'_>) -> Error {
    Error::invalid_parameter(format!("cannot {action}: expected {expected}, found a JSON {}", found.type_name()))
}
