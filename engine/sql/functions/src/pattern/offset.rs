//! Offsets from UTC in the forms that the letters `X`, `x`, `Z` and `O` stand for, in seconds. Pure.

use std::fmt::Write as _;

use crate::written::number;

const MAX_SECONDS: i32 = 18 * 3600;

/// How the digits behind a sign are written. Each has hours, minutes and seconds, in this order.
#[derive(Debug, Clone, Copy)]
struct Form {
    min_hour_digits: usize,
    separator: &'static str,
    required_fields: usize,
    max_fields: usize,
}

impl Form {
    const fn new(separator: &'static str, required_fields: usize, max_fields: usize) -> Self {
        Self { min_hour_digits: 2, separator, required_fields, max_fields }
    }

    fn read(self, text: &str) -> Option<(i32, &str)> {
        let sign = if text.starts_with('-') { -1 } else { 1 };
        let (mut total, mut rest) = number(text.strip_prefix(['+', '-'])?, self.min_hour_digits, 2)?;
        let mut fields = 1;
        while fields < self.max_fields
            && let Some((value @ ..60, after)) = rest.strip_prefix(self.separator).and_then(|rest| number(rest, 2, 2))
        {
            (total, rest, fields) = (total * 60 + value, after, fields + 1);
        }
        let seconds = i32::try_from(total).ok()? * [3600, 60, 1].get(fields - 1)?;
        (fields >= self.required_fields && seconds <= MAX_SECONDS).then_some((sign * seconds, rest))
    }

    /// `GMT` alone, or with digits of this form.
    fn read_localized(self, text: &str) -> Option<(i32, &str)> {
        let (_, rest) = text.split_at_checked(3).filter(|(name, _)| name.eq_ignore_ascii_case("GMT"))?;
        if rest.starts_with(['+', '-']) { self.read(rest) } else { Some((0, rest)) }
    }
}

/// The offset at the start of `text`, and what follows.
pub(super) fn read(letter: char, letters: usize, text: &str) -> Option<(i32, &str)> {
    if let ('X', _) | ('Z', 5) = (letter, letters)
        && let Some(rest) = text.strip_prefix(['Z', 'z'])
    {
        return Some((0, rest));
    }
    match (letter, letters) {
        ('O', 1) => Form { min_hour_digits: 1, ..Form::new(":", 1, 3) }.read_localized(text),
        ('O' | 'Z', 4) => Form::new(":", 2, 3).read_localized(text),
        // Java takes `+00` as its text for no offset, and reads no minutes behind it.
        ('x', 1) if text.starts_with("+00") => Some((0, text.get(3..)?)),
        ('Z', ..4) | (_, 2) => Form::new("", 2, 2).read(text),
        (_, 1) => Form::new("", 1, 2).read(text),
        (_, 3) => Form::new(":", 2, 2).read(text),
        (_, 4) => Form::new("", 2, 3).read(text),
        _ => Form::new(":", 2, 3).read(text),
    }
}

/// As [`read`], for a legacy pattern. There `X` has only hours, and `Z` and `z` read the same.
pub(super) fn read_legacy(letter: char, letters: usize, text: &str) -> Option<(i32, &str)> {
    match (letter, letters) {
        ('X', _) if text.starts_with('Z') => Some((0, text.get(1..)?)),
        ('X', 1) => Form::new("", 1, 1).read(text),
        ('X', 2) => Form::new("", 2, 2).read(text),
        ('X', _) => Form::new(":", 2, 2).read(text),
        _ if text.starts_with(['+', '-']) => Form::new("", 2, 2).read(text),
        _ => Form { min_hour_digits: 1, ..Form::new(":", 2, 2) }.read_localized(text),
    }
    .filter(|(seconds, _)| (-13 * 3600..=14 * 3600).contains(seconds))
}

/// The offset that a whole text is, with or without colons.
pub(super) fn read_any(text: &str) -> Option<i32> {
    let whole = |separator| Form::new(separator, 1, 3).read(text).filter(|(_, rest)| rest.is_empty());
    if text == "Z" { Some(0) } else { whole(":").or_else(|| whole("")).map(|(seconds, _)| seconds) }
}

pub(super) fn write(letter: char, letters: usize, seconds: i32, text: &mut String) -> std::fmt::Result {
    let is_localized = letter == 'O' || (letter == 'Z' && letters == 4);
    if is_localized {
        text.write_str("GMT")?;
        if seconds == 0 {
            return Ok(());
        }
    } else if seconds == 0 && (letter == 'X' || (letter == 'Z' && letters == 5)) {
        return text.write_char('Z');
    }
    let sign = if seconds < 0 { '-' } else { '+' };
    let minutes = seconds.abs() / 60;
    let (hours, minutes) = (minutes / 60, minutes % 60);
    match (letter, letters) {
        ('O', 1) if minutes == 0 => write!(text, "{sign}{hours}"),
        ('O', 1) => write!(text, "{sign}{hours}:{minutes:02}"),
        ('X' | 'x', 1) if minutes == 0 => write!(text, "{sign}{hours:02}"),
        ('X' | 'x', 1 | 2 | 4) | ('Z', 1..=3) => write!(text, "{sign}{hours:02}{minutes:02}"),
        _ => write!(text, "{sign}{hours:02}:{minutes:02}"),
    }?;
    match (seconds.abs() % 60, letters) {
        (rest @ 1.., _) if is_localized || letters == 5 => write!(text, ":{rest:02}"),
        (rest @ 1.., 4) => write!(text, "{rest:02}"),
        _ => Ok(()),
    }
}
