//! The values of strings and quoted names, with their escapes. Pure.

use std::str::Chars;

use crate::error::{ParseError, Result};
use crate::lexer::Kind;
use crate::lexer::postgres::string_parts;
use crate::parser::cursor::Parser;

/// What is wrong with an escape.
type Unescaped<T> = std::result::Result<T, &'static str>;

const INVALID_UNICODE: &str = "invalid Unicode escape: write four or more hexadecimal digits of a character";

impl Parser<'_> {
    /// The value of the string or quoted name that is next.
    pub(in crate::parser) fn postgres_quoted(&mut self) -> Result<String> {
        let (start, token) = (self.position(), *self.ahead(0));
        let prefix = token.text.chars().next().unwrap_or_default().to_ascii_lowercase();
        if matches!(prefix, 'b' | 'x') {
            return Err(self.expected("a string of characters"));
        }
        self.advance();
        if prefix == '$' {
            return Ok(crate::literals::string(token.text));
        }
        let (raw, doubled, quote) = if token.kind == Kind::QuotedName {
            let inner = token.text.split_once('"').and_then(|(_, rest)| rest.strip_suffix('"'));
            (inner.unwrap_or_default().to_owned(), "\"\"", "\"")
        } else {
            (string_parts(token.text).unwrap_or_default().0.concat(), "''", "'")
        };
        let value = match prefix {
            'e' => backslash_escapes(&raw),
            'u' => unicode_escapes(&raw.replace(doubled, quote), self.unicode_escape_character()?),
            _ => Ok(raw.replace(doubled, quote)),
        };
        value.map_err(|message| ParseError::new(start, ParseError::SYNTAX, message))
    }

    fn unicode_escape_character(&mut self) -> Result<char> {
        if !self.accept("UESCAPE") {
            return Ok('\\');
        }
        let inner = self.ahead(0).text.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\''));
        let is_allowed =
            |escape: &char| !(escape.is_ascii_hexdigit() || escape.is_whitespace() || "+'\"".contains(*escape));
        let escape = inner.and_then(|inner| inner.parse().ok()).filter(is_allowed);
        let escape =
            escape.ok_or_else(|| self.expected("one character that is no digit, sign or quote after UESCAPE"))?;
        self.advance();
        Ok(escape)
    }
}

/// Of `E'…'`. Octal and hexadecimal escapes are bytes, which must be UTF-8 together.
fn backslash_escapes(raw: &str) -> Unescaped<String> {
    let (mut bytes, mut rest) = (Vec::with_capacity(raw.len()), raw.chars());
    while let Some(next) = rest.next() {
        let character = match next {
            '\'' => rest.next().unwrap_or(next),
            '\\' => {
                if let Some(byte) = byte_escape(&mut rest) {
                    bytes.push(byte);
                    continue;
                }
                character_escape(&mut rest)?
            }
            _ => next,
        };
        bytes.extend(character.encode_utf8(&mut [0; 4]).bytes());
    }
    let value = String::from_utf8(bytes).ok().filter(|value| !value.contains('\0'));
    value.ok_or("invalid byte sequence for encoding \"UTF8\"")
}

fn byte_escape(rest: &mut Chars<'_>) -> Option<u8> {
    let text = rest.as_str();
    let (digits, radix, most) = text.strip_prefix('x').map_or((text, 8, 3), |digits| (digits, 16, 2));
    let (digits, after) = digits.split_at(digits.chars().take(most).take_while(|digit| digit.is_digit(radix)).count());
    let [byte, ..] = u32::from_str_radix(digits, radix).ok()?.to_le_bytes();
    *rest = after.chars();
    Some(byte)
}

fn character_escape(rest: &mut Chars<'_>) -> Unescaped<char> {
    fn code(rest: &mut Chars<'_>) -> Option<u32> {
        match rest.next()? {
            'u' => hexadecimal(rest, 4),
            'U' => hexadecimal(rest, 8),
            _ => None,
        }
    }
    if rest.as_str().starts_with(['u', 'U']) {
        return character(rest, '\\', code);
    }
    Ok(match rest.next().unwrap_or('\\') {
        'b' => '\u{8}',
        'f' => '\u{c}',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        other => other,
    })
}

/// Of `U&'…'` and `U&"…"`.
fn unicode_escapes(raw: &str, escape: char) -> Unescaped<String> {
    fn code(rest: &mut Chars<'_>) -> Option<u32> {
        if !rest.as_str().starts_with('+') {
            return hexadecimal(rest, 4);
        }
        rest.next();
        hexadecimal(rest, 6)
    }
    let (mut value, mut rest) = (String::with_capacity(raw.len()), raw.chars());
    while let Some(next) = rest.next() {
        if next != escape {
            value.push(next);
        } else if rest.as_str().starts_with(escape) {
            value.extend(rest.next());
        } else {
            value.push(character(&mut rest, escape, code)?);
        }
    }
    Ok(value)
}

/// The character of one code, or of two surrogates with `escape` between them.
fn character(rest: &mut Chars<'_>, escape: char, code: fn(&mut Chars<'_>) -> Option<u32>) -> Unescaped<char> {
    let mut value = code(rest).ok_or(INVALID_UNICODE)?;
    if (0xD800..=0xDBFF).contains(&value) {
        let low = rest.next().filter(|next| *next == escape).and_then(|_| code(rest));
        let low = low.filter(|low| (0xDC00..=0xDFFF).contains(low)).ok_or("invalid Unicode surrogate pair")?;
        value = 0x1_0000 + ((value - 0xD800) << 10) + (low - 0xDC00);
    }
    char::from_u32(value).filter(|character| *character != '\0').ok_or(INVALID_UNICODE)
}

fn hexadecimal(rest: &mut Chars<'_>, digits: usize) -> Option<u32> {
    (0..digits).try_fold(0_u32, |value, _| Some((value << 4) | rest.next()?.to_digit(16)?))
}
