//! The order of `jsonb`, containment, and the existence of keys. Pure.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::parser::{Node, as_string};
use crate::error::Result;
use crate::function::{Call, Function};
use crate::numeric::Numeric;
use crate::value::Value;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("@>(jsonb, jsonb) -> bool", |call| contains(call.json(0)?, call.json(1)?)),
        Function::new("jsonb_contains(jsonb, jsonb) -> bool", |call| contains(call.json(0)?, call.json(1)?)),
        Function::new("<@(jsonb, jsonb) -> bool", |call| contains(call.json(1)?, call.json(0)?)),
        Function::new("jsonb_contained(jsonb, jsonb) -> bool", |call| contains(call.json(1)?, call.json(0)?)),
        Function::new("?(jsonb, text) -> bool", exists),
        Function::new("jsonb_exists(jsonb, text) -> bool", exists),
        Function::new("?|(jsonb, text[]) -> bool", exists_any),
        Function::new("jsonb_exists_any(jsonb, text[]) -> bool", exists_any),
        Function::new("?&(jsonb, text[]) -> bool", exists_all),
        Function::new("jsonb_exists_all(jsonb, text[]) -> bool", exists_all),
    ]
}

/// Appends bytes that compare as `jsonb` does. None is the beginning of another.
pub(crate) fn write_key(text: &str, key: &mut Vec<u8>) -> Result<()> {
    match Node::parse(text)? {
        // At the top, and only there, PostgreSQL puts an empty array before all scalars.
        Node::Array(elements) if elements.is_empty() => key.push(0),
        node => write_node_key(node, key)?,
    }
    Ok(())
}

fn write_node_key(node: Node<'_>, key: &mut Vec<u8>) -> Result<()> {
    match node {
        Node::Null => key.push(1),
        Node::String(string) => {
            key.push(2);
            write_string_key(&string, key);
        }
        Node::Number(number) => {
            key.push(3);
            Numeric::parse(number)?.write_key(key);
        }
        Node::Bool(value) => key.extend([4, u8::from(value)]),
        Node::Array(elements) => {
            key.push(5);
            key.extend(elements.len().to_be_bytes());
            for element in elements {
                write_node_key(Node::parse(element)?, key)?;
            }
        }
        Node::Object(members) => {
            key.push(6);
            key.extend(members.len().to_be_bytes());
            for (name, value) in members {
                write_string_key(&name, key);
                write_node_key(Node::parse(value)?, key)?;
            }
        }
    }
    Ok(())
}

/// The parser lets no zero byte into a string.
fn write_string_key(string: &str, key: &mut Vec<u8>) {
    key.extend(string.bytes().chain([0]));
}

fn contains(whole: &str, part: &str) -> Result<Value> {
    // At the top, and only there, an array contains a scalar that is among its elements.
    let is_element = whole.starts_with('[') && !is_container(part);
    if is_element { contains_part(whole, &format!("[{part}]")) } else { contains_part(whole, part) }.map(Value::Bool)
}

fn contains_part(whole: &str, part: &str) -> Result<bool> {
    match (Node::parse(whole)?, Node::parse(part)?) {
        (Node::Object(members), Node::Object(wanted)) => {
            for (key, part) in wanted {
                let found = members.binary_search_by(|(own, _)| (own.len(), own).cmp(&(key.len(), &key)));
                match found.ok().and_then(|at| members.get(at)) {
                    Some((_, value)) if contains_part(value, part)? => {}
                    _ => return Ok(false),
                }
            }
            Ok(true)
        }
        (Node::Array(elements), Node::Array(wanted)) => contains_elements(elements, &wanted),
        (one, other) => Ok(one.is_scalar() && other.is_scalar() && scalar_key(whole)? == scalar_key(part)?),
    }
}

fn contains_elements(elements: Vec<&str>, wanted: &[&str]) -> Result<bool> {
    let (containers, scalars): (Vec<&str>, Vec<&str>) = elements.into_iter().partition(|own| is_container(own));
    let scalars = scalars.into_iter().map(scalar_key).collect::<Result<BTreeSet<_>>>()?;
    for part in wanted {
        let is_found = if is_container(part) {
            let mut answers = containers.iter().map(|container| contains_part(container, part));
            answers.find(|answer| *answer != Ok(false)).unwrap_or(Ok(false))?
        } else {
            scalars.contains(&scalar_key(part)?)
        };
        if !is_found {
            return Ok(false);
        }
    }
    Ok(true)
}

fn is_container(part: &str) -> bool {
    part.starts_with(['[', '{'])
}

fn scalar_key(part: &str) -> Result<Vec<u8>> {
    let mut key = Vec::new();
    write_key(part, &mut key).map(|()| key)
}

fn exists(call: &Call<'_>) -> Result<Value> {
    Ok(top_strings(call.json(0)?)?.contains(call.text(1)?).into())
}

fn exists_any(call: &Call<'_>) -> Result<Value> {
    let found = top_strings(call.json(0)?)?;
    Ok(call.array(1)?.iter().any(|key| matches!(key, Value::Text(key) if found.contains(key.as_str()))).into())
}

/// NULL among the keys is ignored.
fn exists_all(call: &Call<'_>) -> Result<Value> {
    let found = top_strings(call.json(0)?)?;
    Ok((!call.array(1)?.iter().any(|key| matches!(key, Value::Text(key) if !found.contains(key.as_str())))).into())
}

/// The keys of an object, the strings of an array, or the string that the document is.
fn top_strings(text: &str) -> Result<BTreeSet<Cow<'_, str>>> {
    match Node::parse(text)? {
        Node::Object(members) => Ok(members.into_iter().map(|(key, _)| key).collect()),
        Node::Array(elements) => elements.into_iter().filter_map(|element| as_string(element).transpose()).collect(),
        Node::String(string) => Ok(BTreeSet::from([string])),
        Node::Null | Node::Bool(_) | Node::Number(_) => Ok(BTreeSet::new()),
    }
}
