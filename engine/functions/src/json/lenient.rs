//! JSON that is not written as the standard says: with names without quotes, or with single ones. Pure.

use std::iter::Peekable;
use std::str::Chars;

use serde::de::DeserializeOwned;
use serde_json::Error;

/// A text as JSON. As in Spark, single quotes are as good as double ones.
///
/// # Errors
/// For a text that is none.
pub(super) fn parse<T: DeserializeOwned>(json: &str, has_bare_names: bool) -> Result<T, Error> {
    serde_json::from_str(json).or_else(|error| {
        if has_bare_names || json.contains('\'') {
            return serde_json::from_str(&standard(json, has_bare_names));
        }
        Err(error)
    })
}

/// The same with double quotes around all names and strings.
fn standard(json: &str, has_bare_names: bool) -> String {
    let mut text = String::with_capacity(json.len() + 16);
    let mut rest = json.chars().peekable();
    // The last character that is no blank: a name comes after a brace or a comma.
    let mut last = ' ';
    while let Some(character) = rest.next() {
        match character {
            '"' | '\'' => write_string(&mut rest, character, &mut text),
            _ if has_bare_names && matches!(last, '{' | ',') && is_of_name(character) => {
                let mut name = String::from(character);
                name.extend(std::iter::from_fn(|| rest.next_if(|next| is_of_name(*next))));
                let is_name = rest.clone().find(|next| !next.is_whitespace()) == Some(':');
                text.push_str(&if is_name { format!("\"{name}\"") } else { name });
            }
            _ => text.push(character),
        }
        if !character.is_whitespace() {
            last = character;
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

fn is_of_name(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '_' | '$')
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
            let found = parse::<Value>(json, has_bare_names).unwrap();
            assert_eq!(found, serde_json::from_str::<Value>(expected).unwrap(), "{json}");
        }
        assert!(parse::<Value>("{a: 1}", false).is_err());
        assert!(parse::<Value>("{'a: 1}", false).is_err());
    }
}
