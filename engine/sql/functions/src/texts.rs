//! Functions of texts. Positions count characters from 1 on. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, ListBuilder, StringBuilder};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Int32Type, Int64Type};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use datafusion::common::exec_err;
use datafusion::error::Result;
use datafusion::functions::string;
use datafusion::logical_expr::ScalarUDF;
use datafusion_spark::function::{string as spark, url};

use super::arguments::{Kind, takes};
use super::call::Call;
use super::function::{function, gives};
use super::renamed::{also, renamed, renamed_with};

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let text = || gives(DataType::Utf8);
    let int = || gives(DataType::Int32);
    vec![
        renamed_with("substring substr", takes(2, &[Kind::Bytes, Kind::Long, Kind::Long]), &spark::substring()),
        renamed_with("length char_length character_length len", takes(1, &[Kind::Bytes]), &spark::length()),
        renamed_with("ascii", takes(1, &[Kind::Text]), &spark::ascii()),
        function("char chr", takes(1, &[Kind::Long]), text(), |call| {
            let codes = call.numbers::<Int64Type>(0)?;
            let character = |code: i64| u8::try_from(code % 256).ok().filter(|_| code >= 0).map(char::from);
            call.write_texts(|row, text| Ok(codes.get(row).map(|code| text.extend(character(code)))))
        }),
        renamed_with("space", takes(1, &[Kind::Int]), &spark::space()),
        renamed_with("soundex", takes(1, &[Kind::Text]), &spark::soundex()),
        renamed_with("luhn_check", takes(1, &[Kind::Text]), &spark::luhn_check()),
        renamed_with("repeat", takes(2, &[Kind::Text, Kind::Long]), &string::repeat()),
        function(
            "concat_ws",
            |types| spark::concat_ws().coerce_types(types),
            text(),
            |call| call.passed_to(&spark::concat_ws()),
        ),
        renamed("elt", &spark::elt()),
        renamed_with("quote", takes(1, &[Kind::Text]), &spark::quote()),
        function("base64", takes(1, &[Kind::Binary]), text(), |call| {
            let values = cast(&call.array(0)?, &DataType::BinaryView)?;
            let values = values.as_binary_view();
            call.write_texts(|row, text| Ok(values.is_valid(row).then(|| write_base64(values.value(row), text))))
        }),
        renamed("url_decode", &url::url_decode()),
        renamed("try_url_decode", &url::try_url_decode()),
        renamed("url_encode", &url::url_encode()),
        also(&string::lower(), "lcase"),
        also(&string::upper(), "ucase"),
        renamed_with("startswith", takes(2, &[Kind::Text, Kind::Text]), &string::starts_with()),
        renamed_with("endswith", takes(2, &[Kind::Text, Kind::Text]), &string::ends_with()),
        renamed_with("contains", takes(2, &[Kind::Text, Kind::Text]), &string::contains()),
        function("initcap", takes(1, &[Kind::Text]), text(), |call| {
            let texts = call.texts(0)?;
            call.write_texts(|row, text| Ok(texts.get(row).map(|from| write_titles(from, text))))
        }),
        // Words by sentences; languages make no difference.
        function("sentences", takes(1, &[Kind::Text, Kind::Text, Kind::Text]), gives(sentences_type()), |call| {
            let texts = call.texts(0)?;
            let mut lists = ListBuilder::new(ListBuilder::new(StringBuilder::new()));
            for row in 0..call.rows {
                for words in texts.get(row).into_iter().flat_map(sentences) {
                    lists.values().append_value(words.into_iter().map(Some));
                }
                lists.append(texts.get(row).is_some());
            }
            Ok(Arc::new(lists.finish()))
        }),
        // A pattern of LIKE in which another character than the backslash escapes the next one.
        function("like_pattern", takes(2, &[Kind::Text, Kind::Text]), text(), |call| {
            let (patterns, escapes) = (call.texts(0)?, call.texts(1)?);
            call.write_texts(|row, text| {
                let (Some(pattern), Some(escape)) = (patterns.get(row), escapes.get(row)) else { return Ok(None) };
                write_pattern(pattern, escape, text);
                Ok(Some(()))
            })
        }),
        function("instr", takes(2, &[Kind::Text, Kind::Text, Kind::Int, Kind::Int]), int(), |call| {
            if call.len() > 2 {
                return nth_position(call);
            }
            let (texts, parts) = (call.texts(0)?, call.texts(1)?);
            Ok(call.find::<Int32Type>(|row| Some(position(texts.get(row)?, parts.get(row)?, 1))))
        }),
        function("locate position", takes(2, &[Kind::Text, Kind::Text, Kind::Int]), int(), |call| {
            let (parts, texts, starts) = (call.texts(0)?, call.texts(1)?, call.numbers_or::<Int32Type>(2, 1)?);
            let found =
                |row| starts.get(row).map_or(Some(0), |start| Some(position(texts.get(row)?, parts.get(row)?, start)));
            Ok(call.find::<Int32Type>(found))
        }),
        function("left", takes(2, &[Kind::Text, Kind::Long]), text(), |call| {
            let (texts, counts) = (call.texts(0)?, call.numbers::<Int64Type>(1)?);
            Ok(call.cut_texts(|row| Some(first(texts.get(row)?, length(counts.get(row)?)))))
        }),
        function("right", takes(2, &[Kind::Text, Kind::Long]), text(), |call| {
            let (texts, counts) = (call.texts(0)?, call.numbers::<Int64Type>(1)?);
            Ok(call.cut_texts(|row| Some(last(texts.get(row)?, length(counts.get(row)?)))))
        }),
        function("replace", takes(2, &[Kind::Text, Kind::Text, Kind::Text]), text(), |call| {
            let (texts, wanted, others) = (call.texts(0)?, call.texts(1)?, call.texts_or(2, "")?);
            call.write_texts(|row, text| {
                let (Some(from), Some(wanted), Some(other)) = (texts.get(row), wanted.get(row), others.get(row)) else {
                    return Ok(None);
                };
                write_replaced(from, wanted, other, text);
                Ok(Some(()))
            })
        }),
        function("mask", takes(1, &[Kind::Text, Kind::Text, Kind::Text, Kind::Text, Kind::Text]), text(), |call| {
            let texts = call.texts(0)?;
            let mut masks = Vec::new();
            for at in 1..call.len() {
                masks.push(call.texts(at)?);
            }
            call.write_texts(|row, text| {
                // A mask that is NULL leaves the characters as they are.
                let mask = |at: usize, default| masks.get(at).map_or(default, |mask| mask.get(row)?.chars().next());
                let (upper, lower) = (mask(0, Some('X')), mask(1, Some('x')));
                let (digit, other) = (mask(2, Some('n')), mask(3, None));
                let masked = |character: char| match character {
                    _ if character.is_uppercase() => upper,
                    _ if character.is_lowercase() => lower,
                    _ if character.is_numeric() => digit,
                    _ => other,
                };
                let Some(from) = texts.get(row) else { return Ok(None) };
                text.extend(from.chars().map(|character| masked(character).unwrap_or(character)));
                Ok(Some(()))
            })
        }),
    ]
}

/// In lines of 76 characters, as MIME has it.
fn write_base64(bytes: &[u8], text: &mut String) {
    for (at, line) in bytes.chunks(57).enumerate() {
        if at > 0 {
            text.push_str("\r\n");
        }
        STANDARD.encode_string(line, text);
    }
}

fn sentences_type() -> DataType {
    DataType::new_list(DataType::new_list(DataType::Utf8, true), true)
}

/// A count of characters; less than none is none.
pub(super) fn length(count: i64) -> usize {
    usize::try_from(count.max(0)).unwrap_or(usize::MAX)
}

/// So many characters from the start.
pub(super) fn first(text: &str, count: usize) -> &str {
    cut(text, count).0
}

/// So many characters from the end.
fn last(text: &str, count: usize) -> &str {
    if count >= text.len() {
        return text;
    }
    cut(text, text.chars().count().saturating_sub(count)).1
}

/// What is before and after so many characters.
fn cut(text: &str, count: usize) -> (&str, &str) {
    if count >= text.len() {
        return (text, "");
    }
    let place = if text.is_ascii() { Some(count) } else { text.char_indices().nth(count).map(|(place, _)| place) };
    place.and_then(|place| text.split_at_checked(place)).unwrap_or((text, ""))
}

/// Where a part begins at or after `start`; 0 where it is not.
fn position(text: &str, part: &str, start: i32) -> i32 {
    let Some(skipped) = usize::try_from(start).ok().and_then(|start| start.checked_sub(1)) else { return 0 };
    let (before, after) = cut(text, if part.is_empty() { 0 } else { skipped });
    let Some(found) = after.find(part) else { return 0 };
    let characters = before.chars().count() + after.get(..found).map_or(0, |between| between.chars().count());
    i32::try_from(characters + 1).unwrap_or(i32::MAX)
}

/// `instr(string, part, start, occurrence)`. From a start below 0 it searches backwards.
fn nth_position(call: &Call<'_>) -> Result<ArrayRef> {
    let (strings, parts) = (call.texts(0)?, call.texts(1)?);
    let (starts, occurrences) = (call.numbers::<Int32Type>(2)?, call.numbers_or::<Int32Type>(3, 1)?);
    if occurrences.values().iter().flatten().any(|occurrence| occurrence < 1) {
        return exec_err!("the occurrences of instr are counted from 1");
    }
    Ok(call.find::<Int32Type>(|row| {
        let (string, part, start) = (strings.get(row)?, parts.get(row)?, i64::from(starts.get(row)?));
        let mut places: Vec<(usize, i32)> = string.char_indices().map(|(offset, _)| offset).zip(1..).collect();
        if start < 0 {
            places.reverse();
        }
        let is_match = |offset: usize| start != 0 && string.get(offset..).is_some_and(|rest| rest.starts_with(part));
        let mut found = places.into_iter().skip(length(start.abs() - 1)).filter(|place| is_match(place.0));
        Some(found.nth(length(i64::from(occurrences.get(row)? - 1))).map_or(0, |place| place.1))
    }))
}

/// The words of each sentence. A full stop ends none within a word, or before a small letter or a digit.
fn sentences(string: &str) -> Vec<Vec<&str>> {
    let (mut sentences, mut words, mut start) = (Vec::new(), Vec::new(), None);
    let mut previous = ' ';
    for (offset, character) in string.char_indices().chain([(string.len(), '!')]) {
        let rest = string.get(offset + character.len_utf8()..).unwrap_or_default();
        let is_between = |is_part: fn(char) -> bool| is_part(previous) && rest.starts_with(is_part);
        let joins = ("'.-_".contains(character) && is_between(char::is_alphabetic))
            || ("'.,".contains(character) && is_between(char::is_numeric));
        if character.is_alphanumeric() || joins || ('\u{300}'..='\u{36f}').contains(&character) {
            start.get_or_insert(offset);
        } else {
            words.extend(start.take().and_then(|start| string.get(start..offset)));
            let is_end =
                "!?。".contains(character) || (character == '.' && rest.trim_start().starts_with(char::is_uppercase));
            if is_end && !words.is_empty() {
                sentences.push(std::mem::take(&mut words));
            }
        }
        previous = character;
    }
    sentences
}

/// Words begin after a blank, and only there.
fn write_titles(from: &str, text: &mut String) {
    for word in from.split_inclusive(' ') {
        let Some(first) = word.chars().next() else { continue };
        match first {
            // These pairs of letters have a form with one capital.
            'Ǆ'..='ǆ' => text.push('ǅ'),
            'Ǉ'..='ǉ' => text.push('ǈ'),
            'Ǌ'..='ǌ' => text.push('ǋ'),
            'Ǳ'..='ǳ' => text.push('ǲ'),
            _ => {
                let mut upper = first.to_uppercase();
                text.extend(upper.next());
                text.extend(upper.flat_map(char::to_lowercase));
            }
        }
        // A sigma has another form at the end of a word.
        if word.contains('Σ') {
            text.extend(word.to_lowercase().chars().skip(first.to_lowercase().len()));
        } else {
            text.extend(word.chars().skip(1).flat_map(char::to_lowercase));
        }
    }
}

fn write_pattern(from: &str, escape: &str, text: &mut String) {
    let mut characters = from.chars();
    while let Some(character) = characters.next() {
        if escape.starts_with(character) {
            text.push('\\');
            text.extend(characters.next());
        } else if character == '\\' {
            text.push_str("\\\\");
        } else {
            text.push(character);
        }
    }
}

fn write_replaced(from: &str, wanted: &str, other: &str, text: &mut String) {
    if wanted.is_empty() {
        text.push_str(from);
        return;
    }
    for (at, part) in from.split(wanted).enumerate() {
        if at > 0 {
            text.push_str(other);
        }
        text.push_str(part);
    }
}

/// All arguments one after the other.
pub(super) fn join(call: &Call<'_>) -> Result<ArrayRef> {
    let mut parts = Vec::new();
    for at in 0..call.len() {
        parts.push(call.texts(at)?);
    }
    call.write_texts(|row, text| Ok(parts.iter().try_for_each(|part| part.get(row).map(|part| text.push_str(part)))))
}
