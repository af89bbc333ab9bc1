//! Records that the parsers refuse and Spark reads: with `NaN` and `Infinity` as bare words, as Python writes them, with
//! half a surrogate pair, and with an object or a list where a column has text. Pure.

use std::collections::BTreeMap;

use arrow::datatypes::{DataType, Fields};
use memchr::memchr;
use serde_json::value::RawValue;

use super::framing::end_of_text;
use crate::csv::lossy::is_too_long;

/// Levels of objects and lists that the parser reads.
const MAX_DEPTH: usize = 127;
/// Programs write the doubles that they have with up to so many digits.
const MAX_DOUBLE_DIGITS: usize = 17;

/// The record as Arrow's decoder takes it for `fields`, in which every scalar is a text: bare words in quotes, and the JSON
/// of an object or a list as a text where one is wanted. `None`: it stays as it is.
pub(super) fn decodable(record: &str, fields: &Fields) -> Option<String> {
    let mended = without_lone_surrogates(record);
    let quoted = respelled(mended.as_deref().unwrap_or(record), |word| match word {
        "NaN" => Some("\"NaN\""),
        "Infinity" => Some("\"Infinity\""),
        "-Infinity" => Some("\"-Infinity\""),
        _ => None,
    })
    .or(mended);
    let mut json = String::new();
    let text = quoted.as_deref().unwrap_or(record).trim_ascii_start();
    match add(text, &DataType::Struct(fields.clone()), &mut json) {
        Some(true) => Some(json),
        _ => quoted,
    }
}

/// The record as the parser takes it for finding out members and types. `None`: it stays as it is.
pub(super) fn parsable(record: &str) -> Option<String> {
    let mended = without_lone_surrogates(record);
    with_plain_numbers(mended.as_deref().unwrap_or(record)).or(mended)
}

/// What to say of a record that is nested deeper than the parser reads.
pub(super) fn too_deep(record: &str) -> Option<String> {
    let (mut depth, mut deepest) = (0_usize, 0_usize);
    for byte in parts(record).filter(|part| !part.starts_with('"')).flat_map(str::bytes) {
        match byte {
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth = depth.saturating_sub(1),
            _ => {}
        }
        deepest = deepest.max(depth);
    }
    (deepest > MAX_DEPTH).then(|| format!("JSON nested {deepest} deep (the greatest depth is {MAX_DEPTH})"))
}

/// The first number of a record with a fraction and more digits than a double keeps.
pub(super) fn long_fraction(record: &[u8]) -> Option<&str> {
    let is_digit = |byte: &&u8| byte.is_ascii_digit();
    // Few records have so many digits around a point, and only those are taken apart.
    memchr::memchr_iter(b'.', record).find(|at| {
        let (before, after) = record.split_at(*at);
        before.iter().rev().take_while(is_digit).count() + after.iter().skip(1).take_while(is_digit).count()
            > MAX_DOUBLE_DIGITS
    })?;
    let outside = parts(std::str::from_utf8(record).ok()?).filter(|part| !part.starts_with('"'));
    let mut words = outside.flat_map(|part| part.split([',', ':', '[', ']', '{', '}'])).map(str::trim);
    words.find(|word| word.contains('.') && is_too_long(word))
}

/// The record with U+FFFD for each half of a surrogate pair that stands alone, as in a text that was cut within an emoji. `None`:
/// there is none.
fn without_lone_surrogates(record: &str) -> Option<String> {
    const REPLACEMENT: &str = "\\ufffd";
    const LENGTH: usize = REPLACEMENT.len();
    let unit = |at: usize| u16::from_str_radix(record.get(at..at + LENGTH)?.strip_prefix("\\u")?, 16).ok();
    let (mut mended, mut copied, mut at) = (String::new(), 0_usize, 0_usize);
    while let Some(distance) = record.as_bytes().get(at..).and_then(|rest| memchr(b'\\', rest)) {
        at += distance;
        match (unit(at), unit(at + LENGTH)) {
            (Some(0xd800..=0xdbff), Some(0xdc00..=0xdfff)) => at += 2 * LENGTH,
            (Some(0xd800..=0xdfff), _) => {
                mended.extend([record.get(copied..at)?, REPLACEMENT]);
                at += LENGTH;
                copied = at;
            }
            _ => at += 2,
        }
    }
    (copied > 0).then(|| mended + record.get(copied..).unwrap_or_default())
}

/// The record with a plain value for each number that the parser refuses or would round: a text for a whole number beyond
/// bigint, else a small double. Good for finding out types. `None`: there is none.
fn with_plain_numbers(record: &str) -> Option<String> {
    respelled(record, |word| {
        let digits = word.strip_prefix('-').unwrap_or(word);
        let is_whole = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
        match word {
            "NaN" | "Infinity" | "-Infinity" => Some("0.5"),
            _ if is_whole => word.parse::<i64>().is_err().then_some("\"\""),
            _ => word.parse().is_ok_and(is_huge).then_some("0.5"),
        }
    })
}

/// Whether it is beyond bigint: a parser that gives a double may have rounded a whole number to it.
pub(super) fn is_huge(number: f64) -> bool {
    number.abs() >= 9_223_372_036_854_775_808.0
}

/// The record with other words for some of those outside of its texts; `None` when there are none of them.
fn respelled(record: &str, spell: impl Fn(&str) -> Option<&'static str>) -> Option<String> {
    let ends_word =
        |character: char| character.is_ascii_whitespace() || matches!(character, ',' | ':' | '[' | ']' | '{' | '}');
    let (mut json, mut is_changed) = (String::with_capacity(record.len()), false);
    for part in parts(record) {
        if part.starts_with('"') {
            json.push_str(part);
            continue;
        }
        for piece in part.split_inclusive(ends_word) {
            let word = piece.trim_end_matches(ends_word);
            let other = spell(word);
            is_changed |= other.is_some();
            json.push_str(other.unwrap_or(word));
            json.push_str(piece.get(word.len()..).unwrap_or_default());
        }
    }
    is_changed.then_some(json)
}

/// Adds a value to `json` as its type wants it: objects with the members that the type has, and whatever is no scalar as a
/// text where the type is one. Says whether such a text was made; `None` when the value does not parse.
fn add(value: &str, data_type: &DataType, json: &mut String) -> Option<bool> {
    let mut is_changed = false;
    match (value.as_bytes().first()?, data_type) {
        (b'{', DataType::Struct(fields)) => {
            let members: BTreeMap<String, &RawValue> = serde_json::from_str(value).ok()?;
            let mut before = '{';
            for field in fields {
                let Some(member) = members.get(field.name()) else { continue };
                json.push(before);
                json.push_str(&serde_json::to_string(field.name()).ok()?);
                json.push(':');
                is_changed |= add(member.get(), field.data_type(), json)?;
                before = ',';
            }
            json.push_str(if before == '{' { "{}" } else { "}" });
        }
        (b'[', DataType::List(field)) => {
            let items: Vec<&RawValue> = serde_json::from_str(value).ok()?;
            let mut before = '[';
            for item in &items {
                json.push(before);
                is_changed |= add(item.get(), field.data_type(), json)?;
                before = ',';
            }
            json.push_str(if before == '[' { "[]" } else { "]" });
        }
        (b'{' | b'[', DataType::Utf8 | DataType::Utf8View) => {
            json.push_str(&serde_json::to_string(&compact(value)?).ok()?);
            is_changed = true;
        }
        _ => json.push_str(value),
    }
    Some(is_changed)
}

/// JSON as it is written without blanks and needless escapes. Numbers keep their digits, and members their order.
fn compact(value: &str) -> Option<String> {
    let mut json = String::with_capacity(value.len());
    for part in parts(value) {
        if part.starts_with('"') {
            let text: String = serde_json::from_str(part).ok()?;
            json.push_str(&serde_json::to_string(&text).ok()?);
        } else {
            json.extend(part.chars().filter(|character| !character.is_ascii_whitespace()));
        }
    }
    Some(json)
}

/// The texts of some JSON, in their quotes, and what stands between them.
fn parts(mut json: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let bytes = json.as_bytes();
        let length = match bytes.first()? {
            b'"' => end_of_text(bytes, 0),
            _ => memchr(b'"', bytes),
        };
        let (part, rest) = json.split_at_checked(length.unwrap_or(bytes.len()))?;
        json = rest;
        Some(part)
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::datatypes::Field;

    use super::*;

    #[test]
    fn what_is_no_scalar_is_a_text_where_one_is_wanted() {
        let field = |name: &str, data_type| Field::new(name, data_type, true);
        let inner = DataType::Struct(vec![field("t", DataType::Utf8)].into());
        let list = DataType::List(Arc::new(Field::new_list_field(DataType::Utf8, true)));
        let fields = Fields::from(vec![field("a", DataType::Utf8View), field("s", inner), field("l", list)]);
        for (record, expected) in [
            ("{\"a\":1,\"s\":{\"t\":\"x\"},\"l\":[1,null]}", None),
            (
                " {\"a\": {\"z\": 12345678901234567890, \"b\": [ 1.50, \"\\u00fc \\\"\" ]}, \"other\": {}}",
                Some("{\"a\":\"{\\\"z\\\":12345678901234567890,\\\"b\\\":[1.50,\\\"ü \\\\\\\"\\\"]}\"}"),
            ),
            (
                "{\"s\":{\"t\":{},\"u\":1},\"l\":[{},[],2],\"a\":NaN}",
                Some("{\"a\":\"NaN\",\"s\":{\"t\":\"{}\"},\"l\":[\"{}\",\"[]\",2]}"),
            ),
            ("{\"a\":-Infinity,\"b\":\"NaN\"}", Some("{\"a\":\"-Infinity\",\"b\":\"NaN\"}")),
            ("[1]", None),
            ("{\"a\":{}", None),
            ("no json", None),
        ] {
            assert_eq!(decodable(record, &fields).as_deref(), expected, "{record}");
        }
    }

    #[test]
    fn numbers_that_are_refused_or_rounded_have_plain_ones_of_their_kind() {
        let record =
            "{\"a\":[NaN, -Infinity,1e300],\"b\":89490200001234567890,\"c\":9223372036854775807,\"d\":\"NaN\"}";
        let expected = "{\"a\":[0.5, 0.5,0.5],\"b\":\"\",\"c\":9223372036854775807,\"d\":\"NaN\"}";
        assert_eq!(with_plain_numbers(record).as_deref(), Some(expected));
        assert_eq!(with_plain_numbers("{\"a\":1.5,\"b\":[true,null]}"), None);
    }
}
