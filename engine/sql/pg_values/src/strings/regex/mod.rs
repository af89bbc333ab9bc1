//! The operators and functions of regular expressions. Pure.

mod extent;
mod options;
mod parser;
mod pattern;
mod tree;

use std::ops::Range;
use std::rc::Rc;

use self::extent::Groups;
use self::options::Options;
use self::pattern::Pattern;
use super::like::similar_to_regex;
use super::positions::{from_count, position_of, to_count};
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::value::Value;

macro_rules! of_each_string {
    ($($type:literal),*) => {vec![$(
        Function::new(concat!("~(", $type, ", text) -> bool"), |call| Ok(is_match(call, "")?.into())),
        Function::new(concat!("!~(", $type, ", text) -> bool"), |call| Ok((!is_match(call, "")?).into())),
        Function::new(concat!("~*(", $type, ", text) -> bool"), |call| Ok(is_match(call, "i")?.into())),
        Function::new(concat!("!~*(", $type, ", text) -> bool"), |call| Ok((!is_match(call, "i")?).into())),
    )*]};
}

pub(super) fn functions() -> Vec<Function> {
    let mut functions = of_each_string!("text", "bpchar");
    functions.extend([
        Function::new("substring(text, text) -> text", |call| substring(call.text(0)?, call.text(1)?)),
        Function::new("substring(text, text, text) -> text", |call| {
            substring(call.text(0)?, &similar_to_regex(call.text(1)?, call.text(2)?)?)
        }),
        Function::new("regexp_like(text, text, text = c) -> bool", |call| Ok(is_match(call, call.text(2)?)?.into())),
        Function::new("regexp_match(text, text, text = c) -> text[]", first_match),
        Function::new("regexp_matches(text, text, text = c) -> setof text[]", all_matches),
        Function::new("regexp_count(text, text, int4 = 1, text = c) -> int4", count),
        Function::new("regexp_instr(text, text, int4 = 1, int4 = 1, int4 = 0, text = c, int4 = 0) -> int4", instr),
        Function::new("regexp_substr(text, text, int4 = 1, int4 = 1, text = c, int4 = 0) -> text", |call| {
            Ok(slice(call.text(0)?, nth_group(call, call.text(4)?, at_least(call, 5, "subexpr", 0)?)?.as_ref()).into())
        }),
        Function::new("regexp_replace(text, text, text, text = c) -> text", |call| {
            replace(call, 1, usize::from(!call.text(3)?.contains('g')), call.text(3)?)
        }),
        Function::new("regexp_replace(text, text, text, int4, int4 = 1, text = c) -> text", |call| {
            replace(call, at_least(call, 3, "start", 1)?, at_least(call, 4, "n", 0)?, call.text(5)?)
        }),
        Function::new("regexp_split_to_array(text, text, text = c) -> text[]", split),
        Function::new("regexp_split_to_table(text, text, text = c) -> setof text", split),
    ]);
    functions
}

/// For the functions that do not take the flag `g`.
fn compile(call: &Call<'_>, flags: &str) -> Result<Rc<Pattern>> {
    if flags.contains('g') {
        return Err(Error::invalid_parameter(
            "only regexp_matches() and regexp_replace() support the \"global\" option",
        ));
    }
    Pattern::compile(call.text(1)?, Options::from_flags(flags)?)
}

fn at_least(call: &Call<'_>, at: usize, name: &str, least: i64) -> Result<usize> {
    match call.int(at)? {
        value if value < least => {
            Err(Error::invalid_parameter(format!("invalid value for parameter \"{name}\": {value}")))
        }
        value => Ok(to_count(value)),
    }
}

/// The matches from a position on, which counts from 1.
fn matches_from(pattern: &Pattern, text: &str, position: usize) -> impl Iterator<Item = Result<Groups>> {
    let offset = text.char_indices().map(|(at, _)| at).chain([text.len()]).nth(position.saturating_sub(1));
    offset.into_iter().flat_map(|offset| pattern.matches(text, offset))
}

fn slice<'a>(text: &'a str, range: Option<&Range<usize>>) -> Option<&'a str> {
    text.get(range?.clone())
}

fn whole(found: &Groups) -> Range<usize> {
    found.first().cloned().flatten().unwrap_or_default()
}

/// The groups, or the whole match if the pattern has none.
fn reported(found: &Groups) -> impl Iterator<Item = Option<&Range<usize>>> {
    found.iter().skip(usize::from(found.len() > 1)).map(Option::as_ref)
}

fn is_match(call: &Call<'_>, flags: &str) -> Result<bool> {
    compile(call, flags)?.is_match(call.text(0)?)
}

fn substring(text: &str, pattern: &str) -> Result<Value> {
    let found = Pattern::compile(pattern, Options::default())?.matches(text, 0).next().transpose()?;
    Ok(found.and_then(|found| slice(text, reported(&found).next()?)).into())
}

/// `bytes` counts the memory of all arrays of a call.
fn to_array(text: &str, found: &Groups, bytes: &mut usize) -> Result<Value> {
    *bytes += reported(found).map(|group| group.map_or(0, Range::len) + size_of::<Value>()).sum::<usize>();
    Error::check_size(*bytes)?;
    Ok(Value::Array(reported(found).map(|group| slice(text, group).into()).collect()))
}

fn first_match(call: &Call<'_>) -> Result<Value> {
    let text = call.text(0)?;
    compile(call, call.text(2)?)?
        .matches(text, 0)
        .next()
        .map_or(Ok(Value::Null), |found| to_array(text, &found?, &mut 0))
}

fn all_matches(call: &Call<'_>) -> Result<Value> {
    let (text, flags, mut bytes) = (call.text(0)?, call.text(2)?, 0);
    let pattern = Pattern::compile(call.text(1)?, Options::from_flags(flags)?)?;
    let matches = pattern.matches(text, 0).take(if flags.contains('g') { usize::MAX } else { 1 });
    matches.map(|found| to_array(text, &found?, &mut bytes)).collect::<Result<_>>().map(Value::Array)
}

fn count(call: &Call<'_>) -> Result<Value> {
    let (start, pattern) = (at_least(call, 2, "start", 1)?, compile(call, call.text(3)?)?);
    matches_from(&pattern, call.text(0)?, start).try_fold(0, |count, found| found.map(|_| count + 1)).map(from_count)
}

/// The third argument is the start, and the fourth the number of the match.
fn nth_group(call: &Call<'_>, flags: &str, group: usize) -> Result<Option<Range<usize>>> {
    let (start, nth, pattern) = (at_least(call, 2, "start", 1)?, at_least(call, 3, "n", 1)?, compile(call, flags)?);
    for (found, number) in matches_from(&pattern, call.text(0)?, start).zip(1..) {
        let found = found?;
        if number == nth {
            return Ok(if group == 0 {
                Some(whole(&found))
            } else {
                reported(&found).nth(group - 1).flatten().cloned()
            });
        }
    }
    Ok(None)
}

fn instr(call: &Call<'_>) -> Result<Value> {
    let (text, end_option) = (call.text(0)?, call.int(4)?);
    if !matches!(end_option, 0 | 1) {
        return Err(Error::invalid_parameter(format!("invalid value for parameter \"endoption\": {end_option}")));
    }
    let group = nth_group(call, call.text(5)?, at_least(call, 6, "subexpr", 0)?)?;
    Ok(from_count(group.map_or(0, |group| position_of(text, if end_option == 0 { group.start } else { group.end }))))
}

/// Replaces the `nth` match, or all for 0.
fn replace(call: &Call<'_>, start: usize, nth: usize, flags: &str) -> Result<Value> {
    let (text, pattern) = (call.text(0)?, Pattern::compile(call.text(1)?, Options::from_flags(flags)?)?);
    let (mut out, mut copied) = (String::new(), 0);
    for (found, number) in matches_from(&pattern, text, start).zip(1..=if nth == 0 { usize::MAX } else { nth }) {
        let found = found?;
        if number >= nth {
            out.extend(text.get(copied..whole(&found).start));
            expand(call.text(2)?, text, &found, &mut out)?;
            copied = whole(&found).end;
        }
    }
    out.extend(text.get(copied..));
    Ok(out.into())
}

/// Appends a replacement, in which `\1` to `\9` are groups and `\&` is the match.
fn expand(replacement: &str, text: &str, found: &Groups, out: &mut String) -> Result<()> {
    let group = |number: u8| slice(text, found.get(usize::from(number))?.as_ref());
    let mut rest = replacement;
    while let Some((before, escape)) = rest.split_once('\\') {
        let (inserted, length) = match escape.bytes().next() {
            Some(digit @ b'1'..=b'9') => (group(digit - b'0'), 1),
            Some(b'&') => (group(0), 1),
            next => (Some("\\"), usize::from(next == Some(b'\\'))),
        };
        out.extend([before, inserted.unwrap_or_default()]);
        Error::check_size(out.len())?;
        rest = escape.get(length..).unwrap_or_default();
    }
    out.push_str(rest);
    Error::check_size(out.len())
}

/// An empty match does not split at either end, nor right after another match.
fn split(call: &Call<'_>) -> Result<Value> {
    let (text, pattern) = (call.text(0)?, compile(call, call.text(2)?)?);
    let (mut parts, mut start) = (Vec::new(), 0);
    for found in pattern.matches(text, 0) {
        let separator = whole(&found?);
        if separator.start < text.len() && separator.end > start {
            Error::check_size(parts.len() * size_of::<Value>())?;
            parts.push(text.get(start..separator.start).into());
            start = separator.end;
        }
    }
    parts.push(text.get(start..).into());
    Ok(Value::Array(parts))
}
