//! Reads JSON one level at a time. Pure.

use std::borrow::Cow;

use crate::error::{Error, Result};

/// Each level is checked with all that it contains, so this also bounds the recursion of the code that walks a document.
const MAX_DEPTH: usize = 256;

/// The key without its escapes, and the value as it is written.
pub(super) type Member<'a> = (Cow<'a, str>, &'a str);

/// The outermost level of a document. Its parts are valid JSON without white space around them.
#[derive(Debug)]
pub(super) enum Node<'a> {
    Null,
    Bool(bool),
    Number(&'a str),
    String(Cow<'a, str>),
    Array(Vec<&'a str>),
    Object(Vec<Member<'a>>),
}

impl<'a> Node<'a> {
    pub(super) fn parse(text: &'a str) -> Result<Self> {
        let mut parser = Parser { rest: text };
        let node = if parser.accept('[') {
            let mut elements = Vec::new();
            parser.list(']', |parser| parser.value(1).map(|element| elements.push(element)))?;
            Self::Array(elements)
        } else if parser.accept('{') {
            let mut members = Vec::new();
            parser.list('}', |parser| {
                members.push((unescape(parser.key()?)?, parser.value(1)?));
                Ok(())
            })?;
            Self::Object(members)
        } else {
            match parser.value(0)? {
                "null" => Self::Null,
                "true" => Self::Bool(true),
                "false" => Self::Bool(false),
                quoted if quoted.starts_with('"') => Self::String(unescape(quoted)?),
                number => Self::Number(number),
            }
        };
        parser.end().map(|()| node)
    }

    pub(super) fn type_name(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Bool(_) => "boolean",
            Self::Number(_) => "number",
            Self::String(_) => "string",
            Self::Array(_) => "array",
            Self::Object(_) => "object",
        }
    }

    pub(super) fn is_scalar(&self) -> bool {
        !matches!(self, Self::Array(_) | Self::Object(_))
    }
}

/// Checks the syntax. What an escape `\u` stands for is only checked when its string is read, as in PostgreSQL.
pub(super) fn validate(text: &str) -> Result<()> {
    let mut parser = Parser { rest: text };
    parser.value(0)?;
    parser.end()
}

/// The string that a part is, unless it has another type.
pub(super) fn as_string(part: &str) -> Result<Option<Cow<'_, str>>> {
    part.starts_with('"').then(|| unescape(part)).transpose()
}

/// The position that a step of a path names in an array.
pub(super) fn parse_index(step: &str) -> Option<i64> {
    step.trim_ascii_start().parse::<i32>().ok().map(i64::from)
}

/// A negative index counts from the end. `None` is before the start; the result may be beyond the end.
pub(super) fn resolve_index(index: i64, length: usize) -> Option<usize> {
    let distance = usize::try_from(index.unsigned_abs()).ok()?;
    if index < 0 { length.checked_sub(distance) } else { Some(distance) }
}

struct Parser<'a> {
    rest: &'a str,
}

impl<'a> Parser<'a> {
    /// Passes over a value inside `depth` arrays and objects.
    fn value(&mut self, depth: usize) -> Result<&'a str> {
        self.skip_space();
        let start = self.rest;
        if depth >= MAX_DEPTH && start.starts_with(['[', '{']) {
            return Err(Error::new("54001", format!("JSON is nested too deeply: expected at most {MAX_DEPTH} levels")));
        }
        if self.accept('[') {
            self.list(']', |parser| parser.value(depth + 1).map(drop))?;
        } else if self.accept('{') {
            self.list('}', |parser| parser.key().and_then(|_| parser.value(depth + 1)).map(drop))?;
        } else if start.starts_with('"') {
            self.string()?;
        } else {
            let word = ["null", "true", "false"].into_iter().find_map(|word| start.strip_prefix(word));
            self.rest = word.or_else(|| skip_number(start)).ok_or_else(|| self.expected("a value"))?;
        }
        Ok(self.since(start))
    }

    /// Reads the items after an opening bracket, and the closing one.
    fn list(&mut self, close: char, mut item: impl FnMut(&mut Self) -> Result<()>) -> Result<()> {
        if self.accept(close) {
            return Ok(());
        }
        loop {
            item(self)?;
            if self.accept(close) {
                return Ok(());
            }
            if !self.accept(',') {
                return Err(self.expected(&format!("\",\" or \"{close}\"")));
            }
        }
    }

    fn key(&mut self) -> Result<&'a str> {
        self.skip_space();
        let key = self.string()?;
        if self.accept(':') { Ok(key) } else { Err(self.expected("\":\"")) }
    }

    /// With its quotes.
    fn string(&mut self) -> Result<&'a str> {
        let start = self.rest;
        self.rest = start.strip_prefix('"').ok_or_else(|| self.expected("a string"))?;
        loop {
            let special = self.rest.bytes().position(|byte| matches!(byte, b'"' | b'\\' | ..b' '));
            self.advance(special.unwrap_or(self.rest.len()));
            match self.rest.as_bytes() {
                [b'"', ..] => break,
                [b'\\', b'"' | b'\\' | b'/' | b'b' | b'f' | b'n' | b'r' | b't', ..] => self.advance(2),
                [b'\\', ..] if code_unit(self.rest).is_some() => self.advance(6),
                [b'\\', ..] => return Err(self.expected("a valid escape")),
                _ => return Err(self.expected("the end of the string")),
            }
        }
        self.advance(1);
        Ok(self.since(start))
    }

    fn end(&mut self) -> Result<()> {
        self.skip_space();
        if self.rest.is_empty() { Ok(()) } else { Err(self.expected("the end")) }
    }

    fn accept(&mut self, symbol: char) -> bool {
        self.skip_space();
        self.rest.strip_prefix(symbol).map(|rest| self.rest = rest).is_some()
    }

    fn skip_space(&mut self) {
        self.rest = self.rest.trim_start_matches([' ', '\t', '\n', '\r']);
    }

    fn advance(&mut self, bytes: usize) {
        self.rest = self.rest.get(bytes..).unwrap_or_default();
    }

    fn since(&self, start: &'a str) -> &'a str {
        start.get(..start.len() - self.rest.len()).unwrap_or_default()
    }

    fn expected(&self, wanted: &str) -> Error {
        let next: String = self.rest.chars().take(20).collect();
        let found = if next.is_empty() { "the end".to_owned() } else { format!("{next:?}") };
        Error::new("22P02", format!("invalid input syntax for type json: expected {wanted}, found {found}"))
    }
}

/// What follows the number at the start of `text`.
fn skip_number(text: &str) -> Option<&str> {
    fn skip_digits(text: &str) -> Option<&str> {
        Some(text.trim_start_matches(|next: char| next.is_ascii_digit())).filter(|rest| rest.len() < text.len())
    }
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let mut rest = unsigned.strip_prefix('0').or_else(|| skip_digits(unsigned))?;
    if let Some(fraction) = rest.strip_prefix('.') {
        rest = skip_digits(fraction)?;
    }
    if let Some(exponent) = rest.strip_prefix(['e', 'E']) {
        rest = skip_digits(exponent.strip_prefix(['+', '-']).unwrap_or(exponent))?;
    }
    Some(rest)
}

/// The number of the escape `\uXXXX` at the start of `text`.
fn code_unit(text: &str) -> Option<u16> {
    let digits = text.strip_prefix("\\u")?.get(..4)?;
    u16::from_str_radix(digits, 16).ok().filter(|_| !digits.starts_with('+'))
}

/// `quoted` has passed [`Parser::string`].
fn unescape(quoted: &str) -> Result<Cow<'_, str>> {
    let mut rest = quoted.get(1..quoted.len().saturating_sub(1)).unwrap_or_default();
    if !rest.contains('\\') {
        return Ok(Cow::Borrowed(rest));
    }
    let mut out = String::with_capacity(rest.len());
    while let Some((plain, escape)) = rest.find('\\').and_then(|at| rest.split_at_checked(at)) {
        let (character, length) = match escape.chars().nth(1) {
            Some('u') => unicode_escape(escape)?,
            Some('b') => ('\u{8}', 2),
            Some('f') => ('\u{c}', 2),
            Some('n') => ('\n', 2),
            Some('r') => ('\r', 2),
            Some('t') => ('\t', 2),
            other => (other.unwrap_or('\\'), 2),
        };
        out.push_str(plain);
        out.push(character);
        rest = escape.get(length..).unwrap_or_default();
    }
    out.push_str(rest);
    Ok(Cow::Owned(out))
}

/// The character at the start of `text`, and the length of its one or two escapes.
fn unicode_escape(text: &str) -> Result<(char, usize)> {
    let units = [code_unit(text), text.get(6..).and_then(code_unit)];
    match char::decode_utf16(units.into_iter().flatten()).next() {
        Some(Ok('\0')) => Err(Error::new("22P05", "unsupported Unicode escape sequence: text cannot contain \\u0000")),
        Some(Ok(character)) => Ok((character, 6 * character.len_utf16())),
        _ => Err(Error::new("22P02", "invalid input syntax for type json: a Unicode surrogate lacks its other half")),
    }
}
