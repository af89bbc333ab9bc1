//! Splits the text of a date, time or interval into tokens, and reads those that mean the same in all of them. Pure.

use super::words::Word;
use crate::calendar::whole;
use crate::error::Error;
use crate::types::Type;

const MAX_TOKENS: usize = 25;

pub(super) type Read<T> = Result<T, Fault>;

/// Why a text is refused. The message is only built at the end, because some faults lead to another attempt.
#[derive(Debug)]
pub(super) enum Fault {
    Syntax,
    Field,
    Offset,
    /// The fields are right, and the type cannot hold the value.
    Range,
    Other(Error),
}

impl Fault {
    pub(super) fn into_error(self, of: &Type, text: &str) -> Error {
        let name = match of {
            Type::TimestampTz => "timestamp with time zone",
            other => other.name(),
        };
        let (state, problem) = match self {
            Self::Syntax => ("22007", format!("invalid input syntax for type {name}")),
            Self::Field if *of == Type::Interval => ("22015", "interval field value out of range".to_owned()),
            Self::Field => ("22008", "date/time field value out of range".to_owned()),
            Self::Offset => ("22009", "time zone displacement out of range".to_owned()),
            Self::Range => ("22008", format!("{} out of range", name.split(' ').next().unwrap_or(name))),
            Self::Other(error) => return error,
        };
        Error::new(state, format!("{problem}: \"{text}\""))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Token<'a> {
    /// Digits with at most one point.
    Number(&'a str),
    /// Digits with a colon.
    Clock(&'a str),
    /// Parts with separators: a date, the name of a zone, or a compact time with its offset.
    Compound(&'a str),
    Word(&'a str),
    /// An offset, or a part of an interval. Blanks may stand between the sign and the digits.
    Signed {
        is_negative: bool,
        digits: &'a str,
    },
    SignedWord {
        is_negative: bool,
        word: &'a str,
    },
}

/// `text` is in lower case.
pub(super) fn split(text: &str) -> Read<Vec<Token<'_>>> {
    let mut tokens = Vec::with_capacity(4);
    let mut rest = text;
    while let Some(first) = rest.bytes().next() {
        let tail = rest.get(1..).ok_or(Fault::Syntax)?;
        let (token, after) = match first {
            b'0'..=b'9' => numeric_token(rest),
            b'.' => cut(rest, skip(tail, |byte| byte.is_ascii_digit()), Token::Number),
            b'a'..=b'z' => word_token(rest),
            b'+' | b'-' => signed_token(first == b'-', skip(tail, is_space))?,
            _ if is_space(first) || first.is_ascii_punctuation() => {
                rest = tail;
                continue;
            }
            _ => return Err(Fault::Syntax),
        };
        require(tokens.len() < MAX_TOKENS)?;
        tokens.push(token);
        rest = after;
    }
    Ok(tokens)
}

fn numeric_token(text: &str) -> (Token<'_>, &str) {
    let rest = skip(text, |byte| byte.is_ascii_digit());
    let separator = match rest.bytes().next() {
        Some(b':') => return cut(text, skip(rest, |byte| matches!(byte, b'0'..=b'9' | b':' | b'.')), Token::Clock),
        Some(separator @ (b'-' | b'/' | b'.')) => separator,
        _ => return cut(text, rest, Token::Number),
    };
    let second = rest.get(1..).unwrap_or_default();
    let rest = skip(second, |byte| byte.is_ascii_digit());
    if rest.len() == second.len() {
        cut(text, skip(rest, |byte| byte.is_ascii_alphanumeric() || byte == separator), Token::Compound)
    } else if rest.starts_with(char::from(separator)) {
        cut(text, skip(rest, |byte| byte.is_ascii_digit() || byte == separator), Token::Compound)
    } else {
        cut(text, rest, if separator == b'.' { Token::Number } else { Token::Compound })
    }
}

/// A digit or a plus after a keyword begins the next token, as in `T10:00`. After another word it goes on, as in `EST5EDT`.
fn word_token(text: &str) -> (Token<'_>, &str) {
    let (word, rest) = take(text, |byte| byte.is_ascii_alphabetic());
    let goes_on = match rest.bytes().next() {
        Some(b'-' | b'/' | b'.') => true,
        Some(b'+' | b'0'..=b'9') => Word::parse(word).is_none(),
        _ => false,
    };
    if !goes_on {
        return (Token::Word(word), rest);
    }
    cut(text, skip(rest, |byte| byte.is_ascii_alphanumeric() || b"+-/_.:".contains(&byte)), Token::Compound)
}

fn signed_token(is_negative: bool, text: &str) -> Read<(Token<'_>, &str)> {
    if text.starts_with(|first: char| first.is_ascii_digit()) {
        let (digits, rest) = take(text, |byte| matches!(byte, b'0'..=b'9' | b':' | b'.' | b'-'));
        return Ok((Token::Signed { is_negative, digits }, rest));
    }
    let (word, rest) = take(text, |byte| byte.is_ascii_alphabetic());
    require(!word.is_empty()).map(|()| (Token::SignedWord { is_negative, word }, rest))
}

fn cut<'a>(text: &'a str, rest: &'a str, token: fn(&'a str) -> Token<'a>) -> (Token<'a>, &'a str) {
    (token(text.get(..text.len() - rest.len()).unwrap_or_default()), rest)
}

/// The bytes at the start that fit, and the rest.
pub(super) fn take(text: &str, fits: impl Fn(u8) -> bool) -> (&str, &str) {
    text.split_at_checked(text.bytes().take_while(|byte| fits(*byte)).count()).unwrap_or(("", text))
}

fn skip(text: &str, fits: impl Fn(u8) -> bool) -> &str {
    take(text, fits).1
}

fn is_space(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t'..=b'\r')
}

pub(super) fn require(condition: bool) -> Read<()> {
    if condition { Ok(()) } else { Err(Fault::Syntax) }
}

/// The digits at the start, which are 0 if there are none, and the rest.
pub(super) fn digits(text: &str) -> Read<(i128, &str)> {
    let (digits, rest) = take(text, |byte| byte.is_ascii_digit());
    let number = if digits.is_empty() { 0 } else { digits.parse::<u64>().map_err(|_| Fault::Field)? };
    Ok((number.into(), rest))
}

/// As [`digits`], for a number of 32 bits.
pub(super) fn integer(text: &str) -> Read<(i64, &str)> {
    let (number, rest) = digits(text)?;
    Ok((i32::try_from(number).map_err(|_| Fault::Field)?.into(), rest))
}

/// The whole text is a point with digits after it, or is empty.
pub(super) fn fraction(text: &str) -> Read<f64> {
    match text.strip_prefix('.') {
        None => require(text.is_empty()).map(|()| 0.0),
        Some("") => Ok(0.0),
        Some(_) => text.parse().map_err(|_| Fault::Syntax),
    }
}

pub(super) fn fraction_micros(text: &str) -> Read<i64> {
    whole((fraction(text)? * 1e6).round_ties_even()).ok_or(Fault::Field)
}

/// Hours without a limit, and minutes and seconds within theirs.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Clock {
    pub hour: i64,
    pub minute: i64,
    pub second: i64,
    pub micros: i64,
}

/// What two numbers with a colon mean, if the second has no fraction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pair {
    HoursAndMinutes,
    MinutesAndSeconds,
}

pub(super) fn clock(text: &str, pair: Pair) -> Read<Clock> {
    let (first, rest) = digits(text)?;
    let first = i64::try_from(first).map_err(|_| Fault::Field)?;
    let (second, rest) = integer(rest.strip_prefix(':').ok_or(Fault::Syntax)?)?;
    let clock = match rest.strip_prefix(':') {
        Some(rest) => {
            let (third, rest) = integer(rest)?;
            Clock { hour: first, minute: second, second: third, micros: fraction_micros(rest)? }
        }
        None if rest.is_empty() && pair == Pair::HoursAndMinutes => {
            Clock { hour: first, minute: second, second: 0, micros: 0 }
        }
        None => Clock { hour: 0, minute: first, second, micros: fraction_micros(rest)? },
    };
    if clock.minute > 59 || clock.second > 60 { Err(Fault::Field) } else { Ok(clock) }
}

/// Reads `+h`, `+hmm`, `+h:m` or `+h:m:s` as seconds east of Greenwich.
pub(super) fn offset(text: &str) -> Read<i32> {
    signed_offset(text.starts_with('-'), text.strip_prefix(['+', '-']).ok_or(Fault::Syntax)?)
}

pub(super) fn signed_offset(is_negative: bool, text: &str) -> Read<i32> {
    let (mut hours, mut rest) = integer(text).map_err(|_| Fault::Offset)?;
    let (mut minutes, mut seconds) = (0, 0);
    if rest.is_empty() && text.len() > 2 {
        (hours, minutes) = (hours / 100, hours % 100);
    }
    for part in [&mut minutes, &mut seconds] {
        if let Some(after) = rest.strip_prefix(':') {
            (*part, rest) = integer(after).map_err(|_| Fault::Offset)?;
        }
    }
    if hours > 15 || minutes > 59 || seconds > 59 {
        return Err(Fault::Offset);
    }
    require(rest.is_empty())?;
    let total = i32::try_from(hours * 3600 + minutes * 60 + seconds).map_err(|_| Fault::Offset)?;
    Ok(if is_negative { -total } else { total })
}
