//! LIKE, and the patterns of SIMILAR TO as regular expressions. Pure.

use super::case::lower;
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::value::Value;

macro_rules! of_each_string {
    ($($type:literal),*) => {vec![$(
        Function::new(concat!("~~(", $type, ", text) -> bool"), |call| Ok(like(call)?.into())),
        Function::new(concat!("!~~(", $type, ", text) -> bool"), |call| Ok((!like(call)?).into())),
        Function::new(concat!("~~*(", $type, ", text) -> bool"), |call| Ok(ilike(call)?.into())),
        Function::new(concat!("!~~*(", $type, ", text) -> bool"), |call| Ok((!ilike(call)?).into())),
    )*]};
}

pub(super) fn functions() -> Vec<Function> {
    let mut functions = of_each_string!("text", "bpchar");
    functions.extend([
        Function::new("~~(bytea, bytea) -> bool", |call| Ok(like_bytes(call)?.into())),
        Function::new("!~~(bytea, bytea) -> bool", |call| Ok((!like_bytes(call)?).into())),
        Function::new("like_escape(text, text) -> text", |call| {
            Ok(Value::Text(with_backslashes(call.text(0)?.chars(), only(call.text(1)?.chars())?)))
        }),
        Function::new("like_escape(bytea, bytea) -> bytea", |call| {
            Ok(Value::Bytea(with_backslashes(call.bytea(0)?.iter().copied(), only(call.bytea(1)?.iter().copied())?)))
        }),
        Function::new("similar_to_escape(text) -> text", |call| similar_to_regex(call.text(0)?, "\\").map(Value::Text)),
        Function::new("similar_to_escape(text, text) -> text", |call| {
            similar_to_regex(call.text(0)?, call.text(1)?).map(Value::Text)
        }),
    ]);
    functions
}

/// What stands between two escaped double quotes becomes the only group.
pub(super) fn similar_to_regex(pattern: &str, escape: &str) -> Result<String> {
    let escape = only(escape.chars())?;
    let (mut out, mut rest) = ("^(?:".to_owned(), pattern.chars());
    let mut separators = ["){1,1}?(", "){1,1}(?:"].into_iter();
    // The open brackets, and the offset of the first member, which may be `]`.
    let (mut depth, mut first_member) = (0_usize, 0);
    while let Some(next) = rest.next() {
        match next {
            _ if Some(next) == escape => match rest.next() {
                Some('"') if depth == 0 => out.push_str(separators.next().ok_or_else(|| {
                    Error::new(
                        "2200C",
                        "SQL regular expression may not contain more than two escape-double-quote separators",
                    )
                })?),
                Some(escaped) => out.extend(['\\', escaped]),
                None => {}
            },
            '\\' => out.push_str("\\\\"),
            '[' => {
                out.push(next);
                if depth == 0 {
                    first_member = out.len() + usize::from(rest.as_str().starts_with('^'));
                }
                depth += 1;
            }
            _ if depth > 0 => {
                depth -= usize::from(next == ']' && out.len() > first_member);
                out.push(next);
            }
            '%' => out.push_str(".*"),
            '_' => out.push('.'),
            '(' => out.push_str("(?:"),
            '.' | '^' | '$' => out.extend(['\\', next]),
            _ => out.push(next),
        }
    }
    Ok(out + ")$")
}

fn like(call: &Call<'_>) -> Result<bool> {
    is_like(call.text(0)?.chars(), call.text(1)?.chars())
}

fn ilike(call: &Call<'_>) -> Result<bool> {
    is_like(call.text(0)?.chars().map(lower), call.text(1)?.chars().map(lower))
}

fn like_bytes(call: &Call<'_>) -> Result<bool> {
    is_like(call.bytea(0)?.iter().copied().map(char::from), call.bytea(1)?.iter().copied().map(char::from))
}

/// After a mismatch only the last `%` takes one more character, so the time is at most the product of the lengths.
fn is_like<I: Iterator<Item = char> + Clone>(mut text: I, mut pattern: I) -> Result<bool> {
    let mut retry: Option<(I, I)> = None;
    loop {
        let wanted = pattern.next();
        if wanted == Some('%') {
            retry = Some((text.clone(), pattern.clone()));
            continue;
        }
        let is_equal = match (wanted, text.next()) {
            (wanted, None) => return Ok(wanted.is_none()),
            (Some('_'), _) => true,
            (Some('\\'), found) => {
                let dangling = || Error::new("22025", "LIKE pattern must not end with escape character");
                found == Some(pattern.next().ok_or_else(dangling)?)
            }
            (wanted, found) => wanted == found,
        };
        if !is_equal {
            let Some((from, after_percent)) = &mut retry else { return Ok(false) };
            from.next();
            (text, pattern) = (from.clone(), after_percent.clone());
        }
    }
}

fn only<T>(mut escape: impl Iterator<Item = T>) -> Result<Option<T>> {
    match (escape.next(), escape.next()) {
        (first, None) => Ok(first),
        _ => Err(Error::new("22025", "invalid escape string: expected one character or none")),
    }
}

/// The same pattern with the backslash as its escape.
fn with_backslashes<T, C>(pattern: impl Iterator<Item = T>, escape: Option<T>) -> C
where
    T: Copy + PartialEq + From<u8>,
    C: Default + Extend<T>,
{
    let (backslash, mut out, mut is_escaped) = (T::from(b'\\'), C::default(), false);
    for next in pattern {
        let is_escape = !is_escaped && Some(next) == escape;
        out.extend((is_escape || (next == backslash && !is_escaped)).then_some(backslash));
        out.extend((!is_escape).then_some(next));
        is_escaped = is_escape;
    }
    out
}
