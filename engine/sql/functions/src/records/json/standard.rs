//! Rewrites a record that takes Spark's liberties as JSON by RFC 8259. Pure.

use std::cell::OnceCell;
use std::fmt::Write as _;

use arrow::datatypes::DataType;
use lake_kernels::java_numbers::write_number;

use super::tape::{JsonSyntax, Kind, Value};

/// `{'a': NaN} x` becomes `{"a":"NaN"}`; `None` when the record is no JSON in this syntax either.
///
/// `declared` is the type that the record is read as, and what its strings have of other values.
pub(crate) fn to_standard(record: &str, syntax: JsonSyntax, declared: Option<(&DataType, Spelling)>) -> Option<String> {
    let mut json = String::with_capacity(record.len());
    write_value(syntax.parse(record, &mut Vec::new())?, declared, &mut json);
    Some(json)
}

/// The text of a value that is no string and is read as one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Spelling {
    Verbatim,
    /// Spark writes it again as JSON, in which NaN and the infinities have quotes.
    Rewritten,
}

/// The standard form of the records that a scanner asks for, in the syntax of functions without options.
pub(crate) struct Repairs<'a> {
    records: &'a [Option<&'a str>],
    rewritten: OnceCell<Vec<OnceCell<Option<String>>>>,
}

impl<'a> Repairs<'a> {
    pub(crate) fn new(records: &'a [Option<&'a str>]) -> Self {
        Self { records, rewritten: OnceCell::new() }
    }

    pub(crate) fn get(&self, row: usize) -> Option<&str> {
        let rewritten = self.rewritten.get_or_init(|| vec![OnceCell::new(); self.records.len()]).get(row)?;
        rewritten.get_or_init(|| to_standard((*self.records.get(row)?)?, JsonSyntax::WITHOUT_OPTIONS, None)).as_deref()
    }
}

/// Whether an escape may be half of a surrogate pair, which the scanner does not decode.
pub(crate) fn has_lone_surrogate(record: &str) -> bool {
    let units = record.split("\\u").skip(1).flat_map(|rest| {
        let unit = rest.get(..4).and_then(|digits| u16::from_str_radix(digits, 16).ok());
        // Any text between two escapes parts a pair.
        unit.into_iter().chain((rest.len() != 4).then_some(0))
    });
    char::decode_utf16(units).any(|character| character.is_err())
}

fn write_value(value: Value<'_>, declared: Option<(&DataType, Spelling)>, json: &mut String) {
    let text = value.text();
    let spelling = declared.filter(|(data_type, _)| data_type.is_string()).map(|(_, spelling)| spelling);
    match value.token.kind {
        Kind::Null | Kind::Boolean => json.push_str(text),
        _ if spelling == Some(Spelling::Verbatim) => write_string(text, json),
        Kind::Integer | Kind::Float if text.ends_with(|last: char| last.is_ascii_digit()) => {
            json.extend(text.starts_with('-').then_some('-'));
            let digits = text.trim_start_matches(['-', '0']);
            json.extend((!digits.starts_with(|first: char| first.is_ascii_digit())).then_some('0'));
            json.push_str(digits);
        }
        Kind::Integer | Kind::Float if spelling.is_some() => {
            write_string(&format!("\"{}\"", text.trim_start_matches('+').replace("INF", "Infinity")), json);
        }
        Kind::Integer | Kind::Float | Kind::String => write_string(text, json),
        kind @ (Kind::Array | Kind::Object) => {
            json.push(if kind == Kind::Array { '[' } else { '{' });
            for (index, child) in value.children().enumerate() {
                json.extend((index > 0).then_some(','));
                let name = (kind == Kind::Object).then(|| child.name());
                if let Some(name) = name {
                    write_string(name, json);
                    json.push(':');
                }
                let declared = declared.and_then(|(parent, spelling)| Some((child_type(parent, name)?, spelling)));
                write_value(child, declared, json);
            }
            json.push(if kind == Kind::Array { ']' } else { '}' });
        }
    }
}

/// The type of a member, or without a name that of an item. One object may stand for an array of one.
fn child_type<'a>(parent: &'a DataType, name: Option<&str>) -> Option<&'a DataType> {
    match (parent, name) {
        (DataType::List(item), None) => Some(item.data_type()),
        (DataType::List(item), Some(_)) => child_type(item.data_type(), name),
        (DataType::Struct(fields), Some(name)) => Some(fields.find(name)?.1.data_type()),
        (DataType::Map(..), Some(_)) => super::decoder::map_fields(parent)?.last().map(|value| value.data_type()),
        _ => None,
    }
}

fn write_string(text: &str, json: &mut String) {
    let _ = write!(json, "{}", serde_json::Value::from(text));
}

/// JSON as Spark writes it again: without blanks between its parts, and with numbers as Java has them.
pub(crate) fn write_compact(value: &str, text: &mut String) {
    lake_kernels::json::write_compact(value, text, |number, text| {
        let _ = write_number(number, text);
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::Options;

    #[test]
    fn names_and_strings_may_have_other_quotes_or_none() {
        for (json, has_bare_names, expected) in [
            (r#"{a: 1, b : [true, null], "c":{d_1:"x"}}"#, "true", Some(r#"{"a":1,"b":[true,null],"c":{"d_1":"x"}}"#)),
            (r#"{'a': 'it\'s "b"'}"#, "false", Some(r#"{"a":"it's \"b\""}"#)),
            (r#"{"a": "'b'"}"#, "false", Some(r#"{"a":"'b'"}"#)),
            ("{a: 1}", "false", None),
            ("{'a: 1}", "false", None),
        ] {
            let mut options = Options::default();
            options.set("allowUnquotedFieldNames", has_bare_names);
            assert_eq!(to_standard(json, JsonSyntax::new(&options).unwrap(), None).as_deref(), expected, "{json}");
        }
    }

    #[test]
    fn a_value_that_a_file_gives_as_a_string_keeps_its_spelling() {
        let rows = crate::read_type("ARRAY<STRUCT<a: STRING, m: MAP<STRING, STRING>>>").unwrap();
        let json = to_standard(
            "{'a': [1, 'x'], 'm': {'k': 1.50}, 'b': [1, 'x']}",
            JsonSyntax::WITHOUT_OPTIONS,
            Some((&rows, Spelling::Verbatim)),
        );
        assert_eq!(json.unwrap(), r#"{"a":"[1, 'x']","m":{"k":"1.50"},"b":[1,"x"]}"#);
    }
}
