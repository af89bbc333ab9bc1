//! Records that the parsers refuse and Spark reads: with `NaN` and `Infinity` as bare words, as Python writes them, and
//! with an object or a list where a column has text. Pure.

use std::collections::BTreeMap;

use arrow::datatypes::{DataType, Fields};
use memchr::memchr;
use serde_json::value::RawValue;

use super::framing::end_of_text;

/// The record as Arrow's decoder takes it for `fields`, in which every scalar is a text: bare words in quotes, and the JSON
/// of an object or a list as a text where one is wanted. `None`: it stays as it is.
pub(super) fn decodable(record: &str, fields: &Fields) -> Option<String> {
    let quoted = respelled(record, |word| match word {
        "NaN" => Some("\"NaN\""),
        "Infinity" => Some("\"Infinity\""),
        "-Infinity" => Some("\"-Infinity\""),
        _ => None,
    });
    let mut json = String::new();
    let text = quoted.as_deref().unwrap_or(record).trim_ascii_start();
    match add(text, &DataType::Struct(fields.clone()), &mut json) {
        Some(true) => Some(json),
        _ => quoted,
    }
}

/// The record with a plain value for each number that the parser refuses or would round: a text for a whole number beyond
/// bigint, else a small double. Good for finding out types. `None`: there is none.
pub(super) fn with_plain_numbers(record: &str) -> Option<String> {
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
