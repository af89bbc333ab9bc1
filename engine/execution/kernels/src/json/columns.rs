//! Columns of values that the scanner has checked. A value that is missing, `null` or of another kind is NULL. Pure.

use arrow::array::{BooleanArray, Int64Array, StringArray, StringBuilder};

use super::cursor::{Cursor, string};

/// Digits that an `i64` always holds.
const MAX_INTEGER_DIGITS: usize = 18;
/// Digits that come back from a double as they were.
const MAX_DOUBLE_DIGITS: usize = 15;
/// From ten million on, Java writes a double with an exponent.
const MAX_WHOLE_DIGITS: usize = 7;

/// Appends a JSON value to a text. It gets those on which writers differ: arrays, objects, long, large and small numbers, `-0`,
/// and strings that are no Unicode.
pub type Spelling = fn(&str, &mut String);

/// Strings without their quotes, and all other values as JSON.
pub fn texts(values: &[Option<&str>], spell: Spelling) -> StringArray {
    let (mut column, mut buffer) = (builder(values), String::new());
    for value in values {
        append_text(*value, spell, &mut buffer, &mut column);
    }
    column.finish()
}

/// Only the strings.
pub(super) fn strings(values: &[Option<&str>]) -> StringArray {
    let (mut column, mut buffer) = (builder(values), String::new());
    for value in values {
        match *value {
            Some(json) => column.append_option(string(json, &mut buffer)),
            None => column.append_null(),
        }
    }
    column.finish()
}

/// NULL for all but `true` and `false`.
pub fn booleans(values: &[Option<&str>]) -> BooleanArray {
    values.iter().map(|value| value.and_then(|json| json.parse::<bool>().ok())).collect()
}

/// The numbers without a point or an exponent that fit.
pub fn integers(values: &[Option<&str>]) -> Int64Array {
    values.iter().map(|value| value.and_then(|json| json.parse::<i64>().ok())).collect()
}

/// Appends a checked value without whitespace. `write_double` gets the numbers with a point or an exponent on which writers differ.
pub fn write_compact(json: &str, text: &mut String, write_double: fn(f64, &mut String)) {
    let (mut cursor, mut buffer) = (Cursor::default(), String::new());
    cursor.start(json);
    while let Some(token) = next_token(&mut cursor) {
        let is_double = matches!(token.as_bytes(), [b'-' | b'0'..=b'9', ..]) && token.contains(['.', 'e', 'E']);
        let may_differ = token.starts_with('"') && token.bytes().any(|byte| byte == b'\\' || byte >= 0xF0);
        if may_differ && let Some(string) = string(token, &mut buffer) {
            write_escaped(string, text);
        } else if !is_double {
            text.push_str(token);
        } else if let Some(plain) = plain_number(token) {
            text.push_str(plain);
        } else if let Ok(number) = token.parse() {
            write_double(number, text);
        }
    }
}

/// A string as Jackson writes it to bytes.
fn write_escaped(string: &str, text: &mut String) {
    text.push('"');
    for character in string.chars() {
        match character {
            '"' | '\\' => text.extend(['\\', character]),
            '\u{8}' => text.push_str("\\b"),
            '\u{c}' => text.push_str("\\f"),
            '\n' | '\r' | '\t' => text.extend(character.escape_default()),
            ' '..='\u{ffff}' => text.push(character),
            _ => text.extend(character.encode_utf16(&mut [0; 2]).iter().map(|unit| format!("\\u{unit:04X}"))),
        }
    }
    text.push('"');
}

/// Appends one value of [`texts`].
#[inline]
pub(super) fn append_text(value: Option<&str>, spell: Spelling, buffer: &mut String, column: &mut StringBuilder) {
    let Some(json) = value else { return column.append_null() };
    let plain = match json.as_bytes().first() {
        Some(b'n') => return column.append_null(),
        Some(b'"') => string(json, buffer),
        Some(b't' | b'f') => Some(json),
        Some(b'{' | b'[') => None,
        _ => plain_number(json),
    };
    if let Some(plain) = plain {
        return column.append_value(plain);
    }
    buffer.clear();
    spell(json, buffer);
    column.append_value(buffer.as_str());
}

/// A number as any writer gives it back: a short integer, or a short fraction without the zeros at its end.
fn plain_number(json: &str) -> Option<&str> {
    let unsigned = json.strip_prefix('-').unwrap_or(json).as_bytes();
    let (whole, rest) = unsigned.split_at_checked(unsigned.iter().take_while(|byte| byte.is_ascii_digit()).count())?;
    let [b'.', fraction @ ..] = rest else {
        return (rest.is_empty() && whole.len() <= MAX_INTEGER_DIGITS && json != "-0").then_some(json);
    };
    // Below a thousandth, Java writes an exponent.
    let is_plain = whole.len() <= MAX_WHOLE_DIGITS
        && whole.len() + fraction.len() <= MAX_DOUBLE_DIGITS
        && fraction.iter().all(u8::is_ascii_digit)
        && !unsigned.starts_with(b"0.000");
    let zeros = fraction.iter().skip(1).rev().take_while(|digit| **digit == b'0').count();
    json.get(..json.len() - zeros).filter(|_| is_plain)
}

/// A string, a number, or else one byte.
fn next_token<'a>(cursor: &mut Cursor<'a>) -> Option<&'a str> {
    let first = cursor.peek()?;
    let start = cursor.at;
    match first {
        b'"' => _ = cursor.skip_string()?,
        b'-' | b'0'..=b'9' => cursor.skip_number()?,
        _ => cursor.at += 1,
    }
    cursor.since(start)
}

fn builder(values: &[Option<&str>]) -> StringBuilder {
    StringBuilder::with_capacity(values.len(), values.iter().flatten().map(|json| json.len()).sum())
}
