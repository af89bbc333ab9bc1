//! Parses JSON, with the liberties that Spark's options allow, into a flat list of values that borrow their text. Pure.

use std::borrow::Cow;

use lake_engine_base::Result;
use lake_engine_base::variant::{TypedScalar, leading_blanks};

use crate::records::Options;

/// A record with more levels is malformed: parser and builders call themselves for each one.
const MAX_DEPTH: usize = 128;
const NON_NUMBERS: [&str; 6] = ["NaN", "Infinity", "+Infinity", "-Infinity", "+INF", "-INF"];

/// What is allowed beyond the standard.
#[derive(Debug, Clone, Copy)]
pub struct JsonSyntax {
    comments: bool,
    single_quotes: bool,
    unquoted_names: bool,
    leading_zeros: bool,
    non_numbers: bool,
    any_escape: bool,
    control_characters: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Null,
    Boolean,
    Integer,
    Float,
    String,
    Array,
    Object,
}

/// A value on the tape. The values within it follow it.
#[derive(Debug)]
pub(crate) struct Token<'a> {
    pub(crate) kind: Kind,
    /// Its name in an object.
    pub(crate) name: Cow<'a, str>,
    /// The content of a string; of any other value, its JSON as the file has it.
    pub(crate) text: Cow<'a, str>,
    /// The blanks behind a scalar, which in a variant mark its type.
    pub(crate) blanks: u8,
    /// How many tokens are within it.
    inner: usize,
}

/// A token together with those within it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Value<'a> {
    pub(crate) token: &'a Token<'a>,
    inner: &'a [Token<'a>],
}

impl<'a> Value<'a> {
    /// The value with which a tape begins.
    fn first(tape: &'a [Token<'a>]) -> Option<Self> {
        let (token, rest) = tape.split_first()?;
        Some(Self { token, inner: rest.get(..token.inner)? })
    }

    pub(crate) fn text(self) -> &'a str {
        &self.token.text
    }

    pub(crate) fn name(self) -> &'a str {
        &self.token.name
    }

    /// Only for a part of a variant.
    pub(crate) fn typed_scalar(self) -> Option<TypedScalar> {
        TypedScalar::parse(self.text(), self.token.blanks)
    }

    /// The items of an array, or the members of an object.
    pub(crate) fn children(self) -> impl Iterator<Item = Value<'a>> {
        let mut rest = self.inner;
        std::iter::from_fn(move || {
            let child = Self::first(rest)?;
            rest = rest.get(child.inner.len() + 1..)?;
            Some(child)
        })
    }

    /// The rows of a record: an object, or the objects of an array. `None` for anything else.
    pub(crate) fn rows(self) -> Option<impl Iterator<Item = Value<'a>>> {
        let is_object = self.token.kind == Kind::Object;
        let has_objects = self.token.kind == Kind::Array && self.children().all(|item| item.token.kind == Kind::Object);
        let rows = is_object.then_some(self).into_iter().chain(self.children().take_while(move |_| has_objects));
        (is_object || has_objects).then_some(rows)
    }
}

impl JsonSyntax {
    /// That of functions without options, such as `json_array_length`.
    pub(crate) const WITHOUT_OPTIONS: Self = Self {
        comments: false,
        single_quotes: true,
        unquoted_names: false,
        leading_zeros: false,
        non_numbers: false,
        any_escape: false,
        control_characters: true,
    };

    /// # Errors
    /// `invalid-job` (code `file-option`) for a flag that is neither true nor false.
    pub fn new(options: &Options) -> Result<Self> {
        Ok(Self {
            comments: options.flag("allowComments", false)?,
            single_quotes: options.flag("allowSingleQuotes", true)?,
            unquoted_names: options.flag("allowUnquotedFieldNames", false)?,
            leading_zeros: options.flag("allowNumericLeadingZeros", false)?,
            non_numbers: options.flag("allowNonNumericNumbers", true)?,
            any_escape: options.flag("allowBackslashEscapingAnyCharacter", false)?,
            control_characters: options.flag("allowUnquotedControlChars", false)?,
        })
    }

    /// The first value of a record, which replaces what the tape has; `None` when it is no JSON. Like Spark, it does not look at
    /// what follows the value.
    pub(crate) fn parse<'t, 'a>(self, record: &'a str, tape: &'t mut Vec<Token<'a>>) -> Option<Value<'t>> {
        tape.clear();
        Parser { syntax: self, rest: record }.value(Cow::Borrowed(""), 0, tape)?;
        Value::first(tape)
    }

    /// Whether a record has only blanks and comments.
    pub fn is_blank(self, record: &str) -> bool {
        Parser { syntax: self, rest: record }.peek().is_none()
    }

    /// Whether a string stands for NaN or an infinity.
    pub(crate) fn is_non_number(self, text: &str) -> bool {
        self.non_numbers && NON_NUMBERS.contains(&text)
    }
}

struct Parser<'a> {
    syntax: JsonSyntax,
    rest: &'a str,
}

impl<'a> Parser<'a> {
    fn value(&mut self, name: Cow<'a, str>, depth: usize, tape: &mut Vec<Token<'a>>) -> Option<()> {
        let first = self.peek()?;
        let (kind, text) = match first {
            b'{' => (Kind::Object, Cow::Borrowed("")),
            b'[' => (Kind::Array, Cow::Borrowed("")),
            b'"' | b'\'' => (Kind::String, self.string(first)?),
            _ => {
                let word = self.word()?;
                (self.kind_of(word)?, Cow::Borrowed(word))
            }
        };
        let (at, start) = (tape.len(), self.rest);
        tape.push(Token { kind, name, text, blanks: leading_blanks(start), inner: 0 });
        if matches!(kind, Kind::Object | Kind::Array) {
            self.children(kind, depth + 1, tape)?;
            let inner = tape.len() - at - 1;
            let token = tape.get_mut(at)?;
            token.inner = inner;
            token.text = Cow::Borrowed(start.get(..start.len() - self.rest.len())?);
        }
        Some(())
    }

    fn children(&mut self, kind: Kind, depth: usize, tape: &mut Vec<Token<'a>>) -> Option<()> {
        let close = if kind == Kind::Object { b'}' } else { b']' };
        self.take(1).filter(|_| depth <= MAX_DEPTH)?;
        if self.pass(close).is_some() {
            return Some(());
        }
        loop {
            let name = if kind == Kind::Object { self.name()? } else { Cow::Borrowed("") };
            self.value(name, depth, tape)?;
            if self.pass(b',').is_none() {
                return self.pass(close);
            }
        }
    }

    fn name(&mut self) -> Option<Cow<'a, str>> {
        let name = match self.peek()? {
            quote @ (b'"' | b'\'') => self.string(quote)?,
            _ if self.syntax.unquoted_names => Cow::Borrowed(self.word()?),
            _ => return None,
        };
        self.pass(b':').map(|()| name)
    }

    fn string(&mut self, quote: u8) -> Option<Cow<'a, str>> {
        self.take(1).filter(|_| quote == b'"' || self.syntax.single_quotes)?;
        let lowest = if self.syntax.control_characters { 0 } else { b' ' };
        let mut unescaped = String::new();
        loop {
            let length = self.rest.bytes().position(|byte| byte == quote || byte == b'\\' || byte < lowest)?;
            let plain = self.take(length)?;
            match self.take(1)?.as_bytes() {
                [b'\\'] => {
                    unescaped.push_str(plain);
                    unescaped.push(self.escaped()?);
                }
                [byte] if *byte != quote => return None,
                _ if unescaped.is_empty() => return Some(Cow::Borrowed(plain)),
                _ => return Some(Cow::Owned(unescaped + plain)),
            }
        }
    }

    /// The character that stands behind a backslash.
    fn escaped(&mut self) -> Option<char> {
        let character = self.rest.chars().next()?;
        self.take(character.len_utf8())?;
        Some(match character {
            'n' => '\n',
            't' => '\t',
            'r' => '\r',
            'b' => '\u{8}',
            'f' => '\u{c}',
            'u' => {
                let first = u16::from_str_radix(self.take(4)?, 16).ok()?;
                let second =
                    self.rest.strip_prefix("\\u").and_then(|rest| u16::from_str_radix(rest.get(..4)?, 16).ok());
                let decoded = char::decode_utf16(std::iter::once(first).chain(second)).next()?.unwrap_or('?');
                if decoded.len_utf16() == 2 {
                    self.take(6)?;
                }
                decoded
            }
            '"' | '\\' | '/' => character,
            _ if self.syntax.any_escape || (character == '\'' && self.syntax.single_quotes) => character,
            _ => return None,
        })
    }

    fn kind_of(&self, word: &str) -> Option<Kind> {
        let unsigned = word.strip_prefix('-').unwrap_or(word).as_bytes();
        let digits = unsigned.iter().take_while(|byte| byte.is_ascii_digit()).count();
        if digits == 0 {
            return match word {
                "null" => Some(Kind::Null),
                "true" | "false" => Some(Kind::Boolean),
                _ => self.syntax.is_non_number(word).then_some(Kind::Float),
            };
        }
        match unsigned.get(digits..)? {
            _ if digits > 1 && unsigned.starts_with(b"0") && !self.syntax.leading_zeros => None,
            [] => Some(Kind::Integer),
            [b'.', b'0'..=b'9', ..] | [b'e' | b'E', ..] => word.parse::<f64>().ok().map(|_| Kind::Float),
            _ => None,
        }
    }

    fn word(&mut self) -> Option<&'a str> {
        let is_end = |byte: &u8| matches!(*byte, 0..=b' ' | b',' | b':' | b'}' | b']' | b'{' | b'[' | b'/' | b'"');
        let length = self.rest.bytes().take_while(|byte| !is_end(byte)).count();
        self.take(length).filter(|word| !word.is_empty())
    }

    fn pass(&mut self, mark: u8) -> Option<()> {
        if self.peek()? == mark { self.take(1).map(|_| ()) } else { None }
    }

    /// Passes blanks and comments, and returns the next byte.
    #[inline]
    fn peek(&mut self) -> Option<u8> {
        loop {
            self.rest = self.rest.trim_ascii_start();
            let behind = match self.rest.as_bytes() {
                [b'/', b'/', ..] if self.syntax.comments => self.rest.split_once('\n'),
                [b'/', b'*', ..] if self.syntax.comments => self.rest.get(2..)?.split_once("*/"),
                bytes => return bytes.first().copied(),
            };
            self.rest = behind?.1;
        }
    }

    #[inline]
    fn take(&mut self, length: usize) -> Option<&'a str> {
        let (taken, rest) = self.rest.split_at_checked(length)?;
        self.rest = rest;
        Some(taken)
    }
}
