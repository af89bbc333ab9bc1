//! Operators and functions that change a `jsonb`. Pure.

use std::collections::BTreeSet;

use super::parser::{Member, Node, as_string, parse_index, resolve_index, validate};
use super::print;
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::value::Value;

/// What happens at the end of a path, with the new value.
#[derive(Debug, Clone, Copy)]
enum Edit<'a> {
    Delete,
    Replace(&'a str),
    ReplaceOrAdd(&'a str),
    InsertBefore(&'a str),
    InsertAfter(&'a str),
}

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("||(jsonb, jsonb) -> jsonb", concat),
        Function::new("jsonb_concat(jsonb, jsonb) -> jsonb", concat),
        Function::new("-(jsonb, text) -> jsonb", |call| delete_keys(call.json(0)?, call.rest(1))),
        Function::new("-(jsonb, text[]) -> jsonb", |call| delete_keys(call.json(0)?, call.array(1)?)),
        Function::new("-(jsonb, int4) -> jsonb", delete_index),
        Function::new("jsonb_delete(jsonb, text) -> jsonb", |call| delete_keys(call.json(0)?, call.rest(1))),
        Function::new("jsonb_delete(jsonb, text, variadic text) -> jsonb", |call| {
            if call.value(0).is_null() { Ok(Value::Null) } else { delete_keys(call.json(0)?, call.rest(1)) }
        })
        .with_nulls(),
        Function::new("jsonb_delete(jsonb, int4) -> jsonb", delete_index),
        Function::new("#-(jsonb, text[]) -> jsonb", |call| edit(call, Edit::Delete)),
        Function::new("jsonb_delete_path(jsonb, text[]) -> jsonb", |call| edit(call, Edit::Delete)),
        Function::new(
            "jsonb_set(jsonb_in jsonb, path text[], replacement jsonb, create_if_missing bool = true) -> jsonb",
            |call| set(call, call.json(2)?),
        ),
        Function::new(
            "jsonb_set_lax(jsonb_in jsonb, path text[], replacement jsonb, create_if_missing bool = true, \
             null_value_treatment text = use_json_null) -> jsonb",
            set_lax,
        )
        .with_nulls(),
        Function::new(
            "jsonb_insert(jsonb_in jsonb, path text[], replacement jsonb, insert_after bool = false) -> jsonb",
            |call| {
                let new = call.json(2)?;
                edit(call, if call.bool(3)? { Edit::InsertAfter(new) } else { Edit::InsertBefore(new) })
            },
        ),
    ]
}

fn concat(call: &Call<'_>) -> Result<Value> {
    fn elements<'a>(node: Node<'a>, text: &'a str) -> Vec<&'a str> {
        if let Node::Array(elements) = node { elements } else { vec![text] }
    }
    let (left, right) = (call.json(0)?, call.json(1)?);
    checked(match (Node::parse(left)?, Node::parse(right)?) {
        (Node::Object(first), Node::Object(second)) => print::object([first, second].concat())?,
        (first, second) => print::array(&[elements(first, left), elements(second, right)].concat()),
    })
}

fn delete_keys(document: &str, keys: &[Value]) -> Result<Value> {
    let keys: BTreeSet<&str> =
        keys.iter().filter_map(|key| if let Value::Text(key) = key { Some(key.as_str()) } else { None }).collect();
    match Node::parse(document)? {
        Node::Object(mut members) => {
            members.retain(|(key, _)| !keys.contains(&**key));
            print::object(members).map(Value::Jsonb)
        }
        Node::Array(elements) => {
            let mut kept = Vec::new();
            for element in elements {
                if !as_string(element)?.is_some_and(|string| keys.contains(&*string)) {
                    kept.push(element);
                }
            }
            Ok(Value::Jsonb(print::array(&kept)))
        }
        _ => Err(Error::invalid_parameter("cannot delete from scalar")),
    }
}

fn delete_index(call: &Call<'_>) -> Result<Value> {
    match Node::parse(call.json(0)?)? {
        Node::Array(elements) => Ok(Value::Jsonb(edit_element(elements, call.int(1)?, Edit::Delete))),
        Node::Object(_) => Err(Error::invalid_parameter("cannot delete from object using integer index")),
        _ => Err(Error::invalid_parameter("cannot delete from scalar")),
    }
}

fn set(call: &Call<'_>, new: &str) -> Result<Value> {
    edit(call, if call.bool(3)? { Edit::ReplaceOrAdd(new) } else { Edit::Replace(new) })
}

fn set_lax(call: &Call<'_>) -> Result<Value> {
    if [0, 1, 3].into_iter().any(|at| call.value(at).is_null()) {
        return Ok(Value::Null);
    }
    match (call.value(2), call.text(4).ok()) {
        (Value::Jsonb(new), Some(_)) => set(call, new),
        (_, Some("use_json_null")) => set(call, "null"),
        (_, Some("delete_key")) => edit(call, Edit::Delete),
        (_, Some("return_target")) => Ok(call.value(0).clone()),
        (_, Some("raise_exception")) => Err(Error::new("22004", "JSON value must not be null")),
        _ => Err(Error::invalid_parameter(
            "null_value_treatment must be delete_key, return_target, use_json_null or raise_exception",
        )),
    }
}

/// The first two arguments are the document and the path.
fn edit(call: &Call<'_>, edit: Edit<'_>) -> Result<Value> {
    let document = call.json(0)?;
    if !document.starts_with(['[', '{']) {
        return Err(Error::invalid_parameter("cannot change a path in a scalar"));
    }
    // PostgreSQL does not look at the path then, so an invalid one is no error.
    if matches!((document, edit), ("[]" | "{}", Edit::Delete | Edit::Replace(_))) {
        return Ok(call.value(0).clone());
    }
    checked(edit_path(document, call.array(1)?, edit)?)
}

fn edit_path(part: &str, path: &[Value], edit: Edit<'_>) -> Result<String> {
    let (step, rest) = match path {
        [] => return Ok(part.to_owned()),
        [Value::Text(step), rest @ ..] => (step.as_str(), rest),
        _ => return Err(Error::new("22004", "a path element is null")),
    };
    match Node::parse(part)? {
        Node::Object(members) if rest.is_empty() => edit_member(members, step, edit),
        Node::Object(members) => match members.iter().find(|(key, _)| key == step) {
            Some((_, value)) => {
                let changed = edit_path(value, rest, edit)?;
                edit_member(members, step, Edit::Replace(&changed))
            }
            None => Ok(part.to_owned()),
        },
        Node::Array(elements) => {
            let index = parse_index(step)
                .ok_or_else(|| Error::new("22P02", format!("a path element is not an integer: \"{step}\"")))?;
            if rest.is_empty() {
                return Ok(edit_element(elements, index, edit));
            }
            let Some(element) = resolve_index(index, elements.len()).and_then(|at| elements.get(at)) else {
                return Ok(part.to_owned());
            };
            let changed = edit_path(element, rest, edit)?;
            Ok(edit_element(elements, index, Edit::Replace(&changed)))
        }
        _ => Ok(part.to_owned()),
    }
}

fn edit_member<'a>(mut members: Vec<Member<'a>>, key: &'a str, edit: Edit<'a>) -> Result<String> {
    let exists = members.iter().any(|(own, _)| own == key);
    match edit {
        Edit::Delete => members.retain(|(own, _)| own != key),
        Edit::Replace(_) if !exists => {}
        Edit::InsertBefore(_) | Edit::InsertAfter(_) if exists => {
            return Err(Error::invalid_parameter("cannot replace existing key: use jsonb_set"));
        }
        Edit::Replace(new) | Edit::ReplaceOrAdd(new) | Edit::InsertBefore(new) | Edit::InsertAfter(new) => {
            members.push((key.into(), new));
        }
    }
    print::object(members)
}

/// An index beyond either end adds the element at that end.
fn edit_element<'a>(mut elements: Vec<&'a str>, index: i64, edit: Edit<'a>) -> String {
    let length = elements.len();
    let (range, new) = match (resolve_index(index, length).filter(|at| *at < length), edit) {
        (Some(at), Edit::Delete) => (at..at + 1, None),
        (Some(at), Edit::Replace(new) | Edit::ReplaceOrAdd(new)) => (at..at + 1, Some(new)),
        (Some(at), Edit::InsertBefore(new)) => (at..at, Some(new)),
        (Some(at), Edit::InsertAfter(new)) => (at + 1..at + 1, Some(new)),
        (None, Edit::Delete | Edit::Replace(_)) => (0..0, None),
        (None, Edit::ReplaceOrAdd(new) | Edit::InsertBefore(new) | Edit::InsertAfter(new)) => {
            (if index < 0 { 0..0 } else { length..length }, Some(new))
        }
    };
    elements.splice(range, new);
    print::array(&elements)
}

/// A result may be larger and deeper than its arguments, and must stay readable.
fn checked(document: String) -> Result<Value> {
    Error::check_size(document.len())?;
    validate(&document).map(|()| Value::Jsonb(document))
}
