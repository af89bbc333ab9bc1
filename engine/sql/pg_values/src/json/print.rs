//! Writes JSON: strings, the normal form of `jsonb`, and its indented form. Pure.

use super::parser::{Member, Node};
use crate::error::{Error, Result};
use crate::numeric::Numeric;

/// The form that `jsonb` has.
pub(super) fn normalize(text: &str) -> Result<String> {
    let mut out = String::with_capacity(text.len());
    write_normal(text, &mut out).map(|()| out)
}

/// The `jsonb` of elements in normal form.
pub(super) fn array(elements: &[&str]) -> String {
    format!("[{}]", elements.join(", "))
}

/// The `jsonb` of members in any order, whose values are in normal form.
pub(super) fn object(members: Vec<Member<'_>>) -> Result<String> {
    let mut out = String::new();
    write_list(["{", ", ", "}"], normal_order(members), &mut out, |(key, value), out| {
        write_key(&key, ": ", out);
        out.push_str(value);
        Ok(())
    })?;
    Ok(out)
}

/// `indent` is a line break and the blanks before the line that the value starts in.
pub(super) fn write_indented(text: &str, indent: &str, out: &mut String) -> Result<()> {
    let inner = format!("{indent}    ");
    match Node::parse(text)? {
        Node::Array(elements) => write_list(["[", ",", &format!("{indent}]")], elements, out, |element, out| {
            out.push_str(&inner);
            write_indented(element, &inner, out)
        }),
        Node::Object(members) => write_list(["{", ",", &format!("{indent}}}")], members, out, |(key, value), out| {
            out.push_str(&inner);
            write_key(&key, ": ", out);
            write_indented(value, &inner, out)
        }),
        _ => {
            out.push_str(text);
            Ok(())
        }
    }
}

/// Without white space, and without the members that are null.
pub(super) fn write_without_nulls(text: &str, out: &mut String) -> Result<()> {
    match Node::parse(text)? {
        Node::Array(elements) => write_list(["[", ",", "]"], elements, out, write_without_nulls)?,
        Node::Object(mut members) => {
            members.retain(|(_, value)| *value != "null");
            write_list(["{", ",", "}"], members, out, |(key, value), out| {
                write_key(&key, ":", out);
                write_without_nulls(value, out)
            })?;
        }
        Node::String(string) => write_string(&string, out),
        Node::Null | Node::Bool(_) | Node::Number(_) => out.push_str(text.trim_ascii()),
    }
    Ok(())
}

pub(super) fn write_list<T>(
    [open, separator, close]: [&str; 3],
    items: impl IntoIterator<Item = T>,
    out: &mut String,
    mut write: impl FnMut(T, &mut String) -> Result<()>,
) -> Result<()> {
    out.push_str(open);
    for (at, item) in items.into_iter().enumerate() {
        if at > 0 {
            out.push_str(separator);
        }
        write(item, out)?;
        Error::check_size(out.len())?;
    }
    out.push_str(close);
    Ok(())
}

pub(super) fn write_key(key: &str, colon: &str, out: &mut String) {
    write_string(key, out);
    out.push_str(colon);
}

pub(super) fn write_string(text: &str, out: &mut String) {
    out.push('"');
    for character in text.chars() {
        match character {
            '"' | '\\' => out.extend(['\\', character]),
            '\u{8}' => out.push_str("\\b"),
            '\u{c}' => out.push_str("\\f"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            ..' ' => out.push_str(&format!("\\u{:04x}", u32::from(character))),
            _ => out.push(character),
        }
    }
    out.push('"');
}

fn write_normal(text: &str, out: &mut String) -> Result<()> {
    match Node::parse(text)? {
        Node::Array(elements) => write_list(["[", ", ", "]"], elements, out, write_normal)?,
        Node::Object(members) => write_list(["{", ", ", "}"], normal_order(members), out, |(key, value), out| {
            write_key(&key, ": ", out);
            write_normal(value, out)
        })?,
        Node::String(string) => write_string(&string, out),
        Node::Number(number) if number.len() > 38 || number.starts_with("-0") || number.contains(['e', 'E']) => {
            out.push_str(&Numeric::parse(number)?.to_string());
        }
        // Any other number is written as `numeric` shows it.
        Node::Null | Node::Bool(_) | Node::Number(_) => out.push_str(text.trim_ascii()),
    }
    Ok(())
}

/// Shorter keys first. Of equal keys the last one stays.
fn normal_order(mut members: Vec<Member<'_>>) -> Vec<Member<'_>> {
    members.reverse();
    members.sort_by(|(one, _), (other, _)| (one.len(), one).cmp(&(other.len(), other)));
    members.dedup_by(|(one, _), (other, _)| one == other);
    members
}
