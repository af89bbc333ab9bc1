//! JSON that is not written as the standard says: with names without quotes, or with single ones. Pure.

use std::iter::Peekable;
use std::str::Chars;

use serde::de::DeserializeOwned;
use serde_json::Error;

use crate::formats::Options;

pub(super) const BARE_NAMES: &str = "allowUnquotedFieldNames";
pub(super) const LEADING_ZEROS: &str = "allowNumericLeadingZeros";

/// What options allow besides.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Syntax {
    has_bare_names: bool,
    has_leading_zeros: bool,
}

impl Syntax {
    pub(super) fn new(options: &Options) -> Self {
        Self { has_bare_names: options.is_set(BARE_NAMES), has_leading_zeros: options.is_set(LEADING_ZEROS) }
    }
}

/// A text as JSON. As in Spark, single quotes are as good as double ones, and `NaN` and `Infinity` need none.
///
/// # Errors
/// For a text that is none.
pub(super) fn parse<T: DeserializeOwned>(json: &str, syntax: Syntax) -> Result<T, Error> {
    serde_json::from_str(json).or_else(|_| serde_json::from_str(&standard(json, syntax)))
}

/// The same with double quotes around all names and strings.
pub(super) fn standard(json: &str, syntax: Syntax) -> String {
    let mut text = String::with_capacity(json.len() + 16);
    let mut rest = json.chars().peekable();
    while let Some(character) = rest.next() {
        match character {
            '"' | '\'' => write_string(&mut rest, character, &mut text),
            _ if is_of_word(character) => {
                let mut word = String::from(character);
                word.extend(std::iter::from_fn(|| rest.next_if(|next| is_of_word(*next))));
                let is_name = rest.clone().find(|next| !next.is_whitespace()) == Some(':');
                if (is_name && syntax.has_bare_names)
                    || matches!(word.as_str(), "NaN" | "Infinity" | "+Infinity" | "-Infinity")
                {
                    word = format!("\"{word}\"");
                }
                let first = usize::from(character == '-');
                while syntax.has_leading_zeros && matches!(word.as_bytes().get(first..), Some([b'0', b'0'..=b'9', ..]))
                {
                    word.remove(first);
                }
                text.push_str(&word);
            }
            _ => text.push(character),
        }
    }
    text
}

/// The rest of a string that began with this quote.
fn write_string(rest: &mut Peekable<Chars<'_>>, quote: char, text: &mut String) {
    text.push('"');
    while let Some(character) = rest.next().filter(|character| *character != quote) {
        match character {
            '"' => text.push_str("\\\""),
            // Only single quotes are escaped where the standard has nothing to escape.
            '\\' if rest.next_if_eq(&'\'').is_some() => text.push('\''),
            '\\' => {
                text.push('\\');
                text.extend(rest.next());
            }
            _ => text.push(character),
        }
    }
    text.push('"');
}

fn is_of_word(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '_' | '$' | '-' | '+' | '.')
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn names_and_strings_may_have_other_quotes_or_none() {
        for (json, has_bare_names, expected) in [
            (r#"{a: 1, b : [true, null], "c":{d_1:"x"}}"#, true, r#"{"a":1,"b":[true,null],"c":{"d_1":"x"}}"#),
            (r#"{'a': 'it\'s "b"'}"#, false, r#"{"a":"it's \"b\""}"#),
            (r#"{"a": "'b'"}"#, false, r#"{"a":"'b'"}"#),
        ] {
            let found = parse::<Value>(json, Syntax { has_bare_names, ..Syntax::default() }).unwrap();
            assert_eq!(found, serde_json::from_str::<Value>(expected).unwrap(), "{json}");
        }
        assert!(parse::<Value>("{a: 1}", Syntax::default()).is_err());
        assert!(parse::<Value>("{'a: 1}", Syntax::default()).is_err());
    }
}
