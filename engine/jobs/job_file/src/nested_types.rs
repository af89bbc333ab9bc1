//! Types of promised columns as text, in Spark's spelling: `array<struct<id: bigint, tags: map<string, int>>>`. Pure.

use lake_job::ContractType;

use crate::units::column_type;

/// How deep types may lie within each other. A pipeline travels as JSON, whose reader has a limit, too.
const MOST_LEVELS: usize = 16;

/// A type, and whether the column may be NULL: `bigint not null`.
pub(crate) fn type_and_null(text: &str) -> Option<(ContractType, bool)> {
    let (kind, rest) = take_type(text, MOST_LEVELS)?;
    match rest.split_whitespace().collect::<Vec<_>>().as_slice() {
        [] => Some((kind, true)),
        [not, null] if not.eq_ignore_ascii_case("not") && null.eq_ignore_ascii_case("null") => Some((kind, false)),
        _ => None,
    }
}

/// The type that the text begins with, and what follows it.
fn take_type(text: &str, levels: usize) -> Option<(ContractType, &str)> {
    let (word, rest) = take_word(text)?;
    let Some(inside) = after(rest, '<') else {
        let (digits, rest) = match after(rest, '(') {
            Some(digits) => digits.split_once(')').map(|(digits, rest)| (format!("({digits})"), rest))?,
            None => (String::new(), rest),
        };
        return Some((ContractType::Plain(column_type(&format!("{word}{digits}"))?), rest));
    };
    let levels = levels.checked_sub(1)?;
    let (kind, rest) = match word.to_ascii_lowercase().as_str() {
        "array" => take_type(inside, levels).map(|(element, rest)| (ContractType::Array(Box::new(element)), rest))?,
        "map" => {
            let (key, rest) = take_type(inside, levels)?;
            let (value, rest) = take_type(after(rest, ',')?, levels)?;
            (ContractType::Map(Box::new(key), Box::new(value)), rest)
        }
        "struct" => take_fields(inside, levels)?,
        _ => return None,
    };
    Some((kind, after(rest, '>')?))
}

/// The fields of a struct, each with a name of its own.
fn take_fields(mut text: &str, levels: usize) -> Option<(ContractType, &str)> {
    let mut fields: Vec<(String, ContractType)> = Vec::new();
    loop {
        let (name, rest) = match after(text, '`') {
            Some(quoted) => quoted.split_once('`').filter(|(name, _)| !name.is_empty())?,
            None => take_word(text)?,
        };
        if fields.iter().any(|(known, _)| known.eq_ignore_ascii_case(name)) {
            return None;
        }
        let (kind, rest) = take_type(after(rest, ':').unwrap_or(rest), levels)?;
        fields.push((name.to_owned(), kind));
        match after(rest, ',') {
            Some(further) => text = further,
            None => return Some((ContractType::Struct(fields), rest)),
        }
    }
}

fn take_word(text: &str) -> Option<(&str, &str)> {
    let text = text.trim_start();
    let end = text.find(|character| !ContractType::is_of_word(character)).unwrap_or(text.len());
    (end > 0).then(|| text.split_at(end))
}

/// What follows the sign, when the text begins with it.
fn after(text: &str, sign: char) -> Option<&str> {
    text.trim_start().strip_prefix(sign)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::units::COLUMN_TYPES;

    #[test]
    fn types_are_shown_as_they_can_be_written() {
        for (text, shown, nullable) in [
            ("  Bigint  NOT\tnull ", "bigint", false),
            ("decimal (12, 2) not null", "decimal(12,2)", false),
            ("ARRAY<long>", "array<bigint>", true),
            ("map<string,decimal(12, 2)> not null", "map<string, decimal(12,2)>", false),
            (
                "struct<Id: int, `zip, code` array<struct<at timestamp_ntz>>>",
                "struct<Id int, `zip, code` array<struct<at timestamp_ntz>>>",
                true,
            ),
        ] {
            let (kind, found) = type_and_null(text).unwrap();
            assert_eq!((kind.to_string().as_str(), found), (shown, nullable), "{text:?}");
            assert_eq!(type_and_null(shown).unwrap().0, kind);
        }
        for name in COLUMN_TYPES {
            let (kind, _) = type_and_null(name).unwrap();
            assert_eq!(column_type(&kind.to_string()), kind.plain(), "{name}");
        }
    }

    #[test]
    fn other_texts_are_no_types() {
        let plain = ["", "not null", "bigint null", "bigint not", "bigintnot null", "not null bigint", "text not null"];
        let nested = ["array", "array<>", "array<int", "array<int>>", "array<int not null>", "map<int>", "int<int>"];
        let structs = ["struct<>", "struct<a>", "struct<a int,>", "struct<a int, A int>", "struct<`` int>"];
        for text in plain.into_iter().chain(nested).chain(structs) {
            assert_eq!(type_and_null(text), None, "{text:?}");
        }
    }

    #[test]
    fn the_deepest_type_travels_as_json_and_plain_ones_as_they_always_did() {
        let deep = |levels: usize| type_and_null(&format!("{}int{}", "struct<a ".repeat(levels), ">".repeat(levels)));
        assert_eq!(deep(MOST_LEVELS + 1), None);
        let (kind, _) = deep(MOST_LEVELS).unwrap();
        assert_eq!(serde_json::from_str::<ContractType>(&serde_json::to_string(&kind).unwrap()).unwrap(), kind);
        for (json, text) in [("\"bigint\"", "bigint"), (r#"{"decimal":{"precision":12,"scale":2}}"#, "decimal(12,2)")] {
            let kind: ContractType = serde_json::from_str(json).unwrap();
            assert_eq!((kind.to_string().as_str(), serde_json::to_string(&kind).unwrap().as_str()), (text, json));
        }
    }
}
