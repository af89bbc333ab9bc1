//! The values of numbers, strings and bytes as they are written. Pure.

use crate::lexer::{quoted_length, word};
use crate::tree::Literal;

/// Spark has 38, but stored queries may have Arrow's widest decimals.
pub(crate) const MAX_PRECISION: u8 = 76;

/// A name in backticks.
pub fn quote_name(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// A name of several parts in Spark's SQL.
pub fn quote_parts(parts: &[String]) -> String {
    parts.iter().map(|part| quote_name(part)).collect::<Vec<_>>().join(".")
}

/// A string in Spark's SQL.
pub fn quote_string(value: &str) -> String {
    format!("'{}'", value.replace('\\', "\\\\").replace('\'', "\\'"))
}

/// The parts of a name that a program passes as an argument, where `2024` is a name too; `None` for what is no name.
pub fn split_name(text: &str) -> Option<Vec<String>> {
    let mut parts = Vec::new();
    let mut rest = text.trim();
    loop {
        let is_quoted = rest.starts_with('`');
        let (part, after) = rest.split_at(if is_quoted { quoted_length(rest.as_bytes())? } else { word(rest).len() });
        parts.push(if is_quoted {
            part.get(1..part.len() - 1)?.replace("``", "`")
        } else {
            Some(part).filter(|part| !part.is_empty())?.to_owned()
        });
        if after.is_empty() {
            return Some(parts);
        }
        rest = after.trim_start().strip_prefix('.')?.trim_start();
    }
}

/// A number with its sign and the letters of its type; `None` beyond the range of that type. Stored queries may write
/// infinity as `1E309`.
pub(crate) fn number(text: &str) -> Option<Literal> {
    let digits = text.trim_end_matches(|letter: char| letter.is_ascii_alphabetic());
    let double = || digits.parse::<f64>().ok().map(f64::to_bits).map(Literal::Double);
    match text[digits.len()..].to_ascii_uppercase().as_str() {
        "Y" => digits.parse().ok().map(Literal::TinyInt),
        "S" => digits.parse().ok().map(Literal::SmallInt),
        "L" => digits.parse().ok().map(Literal::BigInt),
        "F" => digits.parse::<f32>().ok().map(f32::to_bits).map(Literal::Float),
        "D" => double(),
        "BD" => decimal(digits),
        _ => match digits.parse::<i64>() {
            Ok(value) => Some(i32::try_from(value).map_or(Literal::BigInt(value), Literal::Int)),
            Err(_) if digits.contains(['e', 'E']) => double(),
            Err(_) => decimal(digits),
        },
    }
}

/// A value of the smallest decimal type that holds the digits.
fn decimal(text: &str) -> Option<Literal> {
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let scale = i8::try_from(fraction.len()).ok()?.checked_sub(exponent.parse().ok()?)?;
    let digits = format!("{whole}{fraction}{}", "0".repeat(usize::from(scale.min(0).unsigned_abs())));
    let (digits, scale) = (digits.trim_start_matches(['-', '0']), scale.max(0));
    let precision = u8::try_from(digits.len()).ok()?.max(scale.unsigned_abs()).max(1);
    let unscaled = match digits {
        "" => "0".to_owned(),
        _ if text.starts_with('-') => format!("-{digits}"),
        _ => digits.to_owned(),
    };
    (precision <= MAX_PRECISION).then_some(Literal::Decimal { unscaled, precision, scale })
}

/// The bytes of hexadecimal digits. An odd number of them gets a leading zero.
pub(crate) fn bytes(digits: &str) -> Option<Vec<u8>> {
    let value = |digit: char| u8::try_from(digit.to_digit(16)?).ok();
    let values: Vec<u8> = digits.chars().map(value).collect::<Option<_>>()?;
    Some(values.rchunks(2).rev().map(|pair| pair.iter().fold(0_u8, |byte, digit| byte * 16 + digit)).collect())
}

/// The value of a token that is a string.
pub(crate) fn string(token: &str) -> String {
    let inner = |start: usize, end: usize| token.get(start..token.len().saturating_sub(end)).unwrap_or_default();
    match token.chars().next() {
        Some(quote @ ('\'' | '"')) => unescape(inner(1, 1), quote),
        Some('$') => {
            let tag = inner(1, 0).find('$').unwrap_or_default() + 2;
            inner(tag, tag).to_owned()
        }
        _ => inner(2, 1).to_owned(),
    }
}

fn unescape(raw: &str, quote: char) -> String {
    let (mut text, mut rest) = (String::with_capacity(raw.len()), raw.chars());
    while let Some(next) = rest.next() {
        if next == quote {
            // Two quotes stand for one.
            text.extend(rest.next());
        } else if next != '\\' {
            text.push(next);
        } else if let Some((character, length)) = character_code(rest.as_str()) {
            text.push(character);
            rest = rest.as_str()[length..].chars();
        } else {
            match rest.next().unwrap_or('\\') {
                '0' => text.push('\0'),
                'b' => text.push('\u{8}'),
                'n' => text.push('\n'),
                'r' => text.push('\r'),
                't' => text.push('\t'),
                'Z' => text.push('\u{1a}'),
                // These stay escaped for LIKE.
                wildcard @ ('%' | '_') => text.extend(['\\', wildcard]),
                other => text.push(other),
            }
        }
    }
    text
}

/// The character whose code `text` begins with (`041`, `u0041`, `U0001F600` or two surrogates), and the bytes of the code.
fn character_code(text: &str) -> Option<(char, usize)> {
    let code = |start: usize, end: usize, radix: u32| {
        let digits = text.get(start..end).filter(|digits| !digits.starts_with('+'))?;
        u32::from_str_radix(digits, radix).ok()
    };
    let (code, length) = match text.chars().next()? {
        'u' => match (code(1, 5, 16)?, text.get(5..7), code(7, 11, 16)) {
            (high @ 0xD800..=0xDBFF, Some("\\u"), Some(low @ 0xDC00..=0xDFFF)) => {
                (0x1_0000 + ((high - 0xD800) << 10) + (low - 0xDC00), 11)
            }
            (code, ..) => (code, 5),
        },
        'U' => (code(1, 9, 16)?, 9),
        '0' | '1' => (code(0, 3, 8)?, 3),
        _ => return None,
    };
    Some((char::from_u32(code).unwrap_or('?'), length))
}
