//! Functions with regular expressions as Java has them. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanBuilder, ListBuilder, StringBuilder, StructArray};
use arrow::datatypes::{DataType, Field, Fields, Int32Type};
use datafusion::common::{exec_err, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::{ReturnFieldArgs, ScalarUDF};

use super::arguments::{Kind, takes, takes_many};
use super::call::Call;
use super::function::{function, gives};
use super::items::list_of;
use super::java_regex::JavaRegex;
use super::json::path::field_name;
use super::last::Last;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let text = || gives(DataType::Utf8);
    let texts = || gives(DataType::new_list(DataType::Utf8, true));
    let int = || gives(DataType::Int32);
    let pair = || takes(2, &[Kind::Text, Kind::Text]);
    let with_group = || takes(2, &[Kind::Text, Kind::Text, Kind::Int]);
    vec![
        function("rlike regexp regexp_like", pair(), gives(DataType::Boolean), |call| {
            let (texts, patterns) = (call.texts(0)?, call.texts(1)?);
            let mut last = Last::new();
            let mut flags = BooleanBuilder::with_capacity(call.rows);
            for row in 0..call.rows {
                let found = match (texts.get(row), patterns.get(row)) {
                    (Some(text), Some(pattern)) => Some(last.get(pattern, JavaRegex::compile)?.is_match(text)?),
                    _ => None,
                };
                flags.append_option(found);
            }
            Ok(Arc::new(flags.finish()))
        }),
        function("split", with_group(), texts(), split),
        function(
            "split_entries",
            takes(2, &[Kind::Text; 3]),
            gives(DataType::new_list(DataType::Struct(entry_fields()), true)),
            split_entries,
        ),
        function("regexp_extract", with_group(), text(), |call| {
            let groups = groups(call)?;
            each(call, |regex, row, from, text| {
                let Some(group) = groups(row) else { return Ok(None) };
                if has_group(regex, group, from)? {
                    text.push_str(regex.extract(from, group)?);
                }
                Ok(Some(()))
            })
        }),
        regexp_groups(),
        function("regexp_extract_all", with_group(), texts(), |call| {
            let groups = groups(call)?;
            lists(call, |regex, row, from, found| {
                let Some(group) = groups(row) else { return Ok(false) };
                if !has_group(regex, group, from)? {
                    return Ok(true);
                }
                if group == 0 {
                    for own in regex.matches(from) {
                        found.append_value(from.get(own?).unwrap_or(""));
                    }
                } else {
                    regex.for_each_match(from, |_, groups| found.append_value(groups.get(group, from)))?;
                }
                Ok(true)
            })
        }),
        function("regexp_substr", pair(), text(), |call| {
            each(call, |regex, _, from, text| {
                Ok(Some(regex.extract(from, 0)?).filter(|found| !found.is_empty()).map(|found| text.push_str(found)))
            })
        }),
        function("regexp_replace", takes(3, &[Kind::Text, Kind::Text, Kind::Text, Kind::Int]), text(), replace),
        function("regexp_count", pair(), int(), |call| {
            count(call, |regex, text| regex.matches(text).try_fold(0, |count, found| found.map(|_| count + 1)))
        }),
        function("regexp_instr", with_group(), int(), |call| {
            count(call, |regex, text| {
                let found = regex.find(text)?.and_then(|found| text.get(..found.start));
                Ok(found.map_or(0, |before| before.chars().count() + 1))
            })
        }),
    ]
}

/// `regexp_groups(string, pattern, group, …)`: a struct, never NULL, of what `regexp_extract` gives for each group. Only the
/// string is no constant.
pub(super) fn regexp_groups() -> Arc<ScalarUDF> {
    let gives = |arguments: &ReturnFieldArgs<'_>| {
        let groups = 0..arguments.arg_fields.len().saturating_sub(2);
        Ok(DataType::Struct(groups.map(|index| Field::new(field_name(index), DataType::Utf8, true)).collect()))
    };
    function("regexp_groups", takes_many(&[Kind::Text, Kind::Text], Kind::Int), gives, |call| {
        let (strings, patterns) = (call.texts(0)?, call.texts(1)?);
        let (DataType::Struct(fields), Some(pattern)) = (call.gives(), patterns.get(0)) else {
            return internal_err!("the groups of a constant pattern give a struct");
        };
        let (regex, mut columns) = (JavaRegex::compile(pattern)?, Vec::new());
        for at in 2..call.len() {
            let group = call.numbers::<Int32Type>(at)?.get(0).and_then(|group| usize::try_from(group).ok());
            columns.push((group.unwrap_or(usize::MAX), StringBuilder::with_capacity(call.rows, call.rows * 16)));
        }
        for row in 0..call.rows {
            let Some(string) = strings.get(row) else {
                columns.iter_mut().for_each(|(_, column)| column.append_null());
                continue;
            };
            let found = regex.first_groups(string, |groups| {
                columns.iter_mut().for_each(|(group, column)| column.append_value(groups.get(*group, string)));
            })?;
            if found.is_none() {
                columns.iter_mut().for_each(|(_, column)| column.append_value(""));
            }
        }
        let columns = columns.iter_mut().map(|(_, column)| Arc::new(column.finish()) as ArrayRef).collect();
        Ok(Arc::new(StructArray::try_new(fields.clone(), columns, None)?))
    })
}

/// Whether `regexp_extract` with these constants fails for no string.
pub(super) fn always_extracts(pattern: &str, group: i32) -> bool {
    let has_group = |regex: &JavaRegex| usize::try_from(group).is_ok_and(|group| group <= regex.group_count());
    JavaRegex::compile(pattern).is_ok_and(|regex| regex.is_linear() && has_group(&regex))
}

/// Writes a text for each row whose first argument and pattern are there.
fn each(
    call: &Call<'_>,
    mut write: impl FnMut(&JavaRegex, usize, &str, &mut String) -> Result<Option<()>>,
) -> Result<ArrayRef> {
    let (texts, patterns) = (call.texts(0)?, call.texts(1)?);
    let mut last = Last::new();
    call.write_texts(|row, text| match (texts.get(row), patterns.get(row)) {
        (Some(from), Some(pattern)) => write(last.get(pattern, JavaRegex::compile)?, row, from, text),
        _ => Ok(None),
    })
}

/// Lists of texts; `write` says whether a row has one.
fn lists(
    call: &Call<'_>,
    mut write: impl FnMut(&JavaRegex, usize, &str, &mut StringBuilder) -> Result<bool>,
) -> Result<ArrayRef> {
    let (texts, patterns) = (call.texts(0)?, call.texts(1)?);
    let mut last = Last::new();
    let mut lists = ListBuilder::new(StringBuilder::new());
    for row in 0..call.rows {
        let is_there = match (texts.get(row), patterns.get(row)) {
            (Some(from), Some(pattern)) => write(last.get(pattern, JavaRegex::compile)?, row, from, lists.values())?,
            _ => false,
        };
        lists.append(is_there);
    }
    Ok(Arc::new(lists.finish()))
}

fn count(call: &Call<'_>, count: impl Fn(&JavaRegex, &str) -> Result<usize>) -> Result<ArrayRef> {
    let (texts, patterns) = (call.texts(0)?, call.texts(1)?);
    let mut last = Last::new();
    call.compute::<Int32Type>(|row| {
        let (Some(text), Some(pattern)) = (texts.get(row), patterns.get(row)) else { return Ok(None) };
        Ok(i32::try_from(count(last.get(pattern, JavaRegex::compile)?, text)?).ok())
    })
}

/// The group that a row wants: the first one where nothing says it.
fn groups(call: &Call<'_>) -> Result<impl Fn(usize) -> Option<usize>> {
    let groups = call.numbers_or::<Int32Type>(2, 1)?;
    // What is below 0 is a group that no pattern has.
    Ok(move |row: usize| groups.get(row).map(|group| usize::try_from(group).unwrap_or(usize::MAX)))
}

/// As in Spark, a missing group is an error only for a string that matches.
fn has_group(regex: &JavaRegex, group: usize, string: &str) -> Result<bool> {
    let last = regex.group_count();
    if group > last && regex.is_match(string)? {
        return exec_err!("the pattern '{}' has groups from 0 to {last}; there is no other", regex.pattern());
    }
    Ok(group <= last)
}

/// Parts between matches; with a limit, the last one is the rest.
fn split(call: &Call<'_>) -> Result<ArrayRef> {
    let limits = call.numbers_or::<Int32Type>(2, -1)?;
    lists(call, |regex, row, text, parts| {
        let Some(limit) = limits.get(row) else { return Ok(false) };
        let most = usize::try_from(limit).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX);
        let is_by_character = regex.pattern().is_empty() && !text.is_empty();
        let (mut start, mut count) = (0, 1);
        for found in regex.matches(text) {
            let found = found?;
            // Nothing is before a text, and nothing after its last character.
            let is_at_edge = found.end == 0 || (is_by_character && found.start == text.len());
            if is_at_edge {
                continue;
            }
            if count == most {
                break;
            }
            parts.append_value(text.get(start..found.start).unwrap_or(""));
            start = found.end;
            count += 1;
        }
        parts.append_value(text.get(start..).unwrap_or(""));
        Ok(true)
    })
}

fn entry_fields() -> Fields {
    ["key", "value"].into_iter().map(|name| Field::new(name, DataType::Utf8, true)).collect()
}

/// The entries of `str_to_map`, whose delimiters are regular expressions.
fn split_entries(call: &Call<'_>) -> Result<ArrayRef> {
    let (strings, outer, inner) = (call.texts(0)?, call.texts(1)?, call.texts_or(2, ":")?);
    let (mut keys, mut values, mut last_outer, mut last_inner) =
        (StringBuilder::new(), StringBuilder::new(), Last::new(), Last::new());
    let (mut lengths, mut are_valid) = (Vec::new(), Vec::new());
    for row in 0..call.rows {
        let mut length = 0;
        if let (Some(string), Some(outer), Some(inner)) = (strings.get(row), outer.get(row), inner.get(row)) {
            let (outer, inner) =
                (last_outer.get(outer, JavaRegex::compile)?, last_inner.get(inner, JavaRegex::compile)?);
            let mut start = 0;
            for delimiter in outer.matches(string).chain([Ok(string.len()..string.len())]) {
                let delimiter = delimiter?;
                let entry = string.get(std::mem::replace(&mut start, delimiter.end)..delimiter.start).unwrap_or("");
                let middle = inner.find(entry)?;
                keys.append_value(middle.as_ref().and_then(|middle| entry.get(..middle.start)).unwrap_or(entry));
                values.append_option(middle.and_then(|middle| entry.get(middle.end..)));
                length += 1;
            }
        }
        lengths.push(length);
        are_valid.push(length > 0);
    }
    let entries = StructArray::try_new(entry_fields(), vec![Arc::new(keys.finish()), Arc::new(values.finish())], None)?;
    list_of(call.gives(), lengths, Arc::new(entries), Some(are_valid.into()))
}

/// What takes the place of a match.
enum Piece {
    Text(String),
    Group(usize),
}

fn replace(call: &Call<'_>) -> Result<ArrayRef> {
    let (others, starts) = (call.texts(2)?, call.numbers_or::<Int32Type>(3, 1)?);
    // The groups that a replacement names are those of one pattern.
    let (mut pattern, mut last) = (String::new(), Last::new());
    each(call, |regex, row, from, text| {
        let (Some(other), Some(start)) = (others.get(row), starts.get(row)) else { return Ok(None) };
        let Some(skipped) = usize::try_from(start).ok().and_then(|start| start.checked_sub(1)) else {
            return exec_err!("the position of regexp_replace is {start}, and counts from 1");
        };
        if skipped > 0 && from.chars().count() <= skipped {
            text.push_str(from);
            return Ok(Some(()));
        }
        let place = from.char_indices().nth(skipped).map_or(from.len(), |(place, _)| place);
        let (before, from) = from.split_at_checked(place).unwrap_or((from, ""));
        text.push_str(before);
        if pattern != regex.pattern() {
            regex.pattern().clone_into(&mut pattern);
            last = Last::new();
        }
        write_replaced(regex, from, last.get(other, |other| pieces(other, regex))?, text)?;
        Ok(Some(()))
    })
}

/// Writes a text with other pieces in the place of each match.
fn write_replaced(regex: &JavaRegex, from: &str, pieces: &[Piece], text: &mut String) -> Result<()> {
    let mut end = 0;
    // Where groups are takes much longer to find than where a match is.
    if let [Piece::Text(other)] = pieces {
        for found in regex.matches(from) {
            let found = found?;
            text.push_str(from.get(end..found.start).unwrap_or(""));
            text.push_str(other);
            end = found.end;
        }
    } else {
        regex.for_each_match(from, |found, groups| {
            text.push_str(from.get(end..found.start).unwrap_or(""));
            end = found.end;
            for piece in pieces {
                text.push_str(match piece {
                    Piece::Text(other) => other.as_str(),
                    Piece::Group(group) => groups.get(*group, from),
                });
            }
        })?;
    }
    text.push_str(from.get(end..).unwrap_or(""));
    Ok(())
}

/// `$1` and `${name}` are groups; a backslash takes the meaning from what follows.
fn pieces(text: &str, regex: &JavaRegex) -> Result<Vec<Piece>> {
    let mut pieces = vec![Piece::Text(String::new())];
    let mut rest = text;
    while let Some(character) = rest.chars().next() {
        rest = rest.get(character.len_utf8()..).unwrap_or("");
        let group = match character {
            '$' => group(&mut rest, regex),
            '\\' => None,
            _ => {
                push(&mut pieces, character);
                continue;
            }
        };
        match (group, rest.chars().next()) {
            (Some(group), _) => pieces.push(Piece::Group(group)),
            (None, Some(escaped)) if character == '\\' => {
                push(&mut pieces, escaped);
                rest = rest.get(escaped.len_utf8()..).unwrap_or("");
            }
            _ => return exec_err!("the replacement '{text}' has no group after a $, or nothing after a \\; write \\$"),
        }
    }
    Ok(pieces)
}

fn push(pieces: &mut Vec<Piece>, character: char) {
    match pieces.last_mut() {
        Some(Piece::Text(text)) => text.push(character),
        _ => pieces.push(Piece::Text(character.to_string())),
    }
}

/// The group that a text begins with: as many digits as still are one, or a name in braces.
fn group(rest: &mut &str, regex: &JavaRegex) -> Option<usize> {
    let text = *rest;
    if let Some((name, after)) = text.strip_prefix('{').and_then(|text| text.split_once('}')) {
        *rest = after;
        return regex.group_named(name);
    }
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    for length in (1..=digits).rev() {
        let (number, after) = text.split_at_checked(length)?;
        if let Some(number) = number.parse::<usize>().ok().filter(|number| *number <= regex.group_count()) {
            *rest = after;
            return Some(number);
        }
    }
    None
}
