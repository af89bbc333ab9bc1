//! Where the JSON values of a file begin and end: one a line, or one after the other, over several lines, in arrays or
//! not. Found out from the first bytes of a file. Pure.

use std::ops::Range;

use memchr::{memchr, memchr2};
use serde::de::IgnoredAny;

use crate::lines::Window;
use crate::text::mark_length;

/// Bytes at the start of a file that decide how its values stand. Every reader of a file looks at as many, so that all
/// of them decide alike.
pub(super) const DECIDING_BYTES: usize = 64 * 1024;

/// Finds the records of a file, window by window.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Framing {
    /// One a line: the file can be cut at any line.
    Lines,
    /// One after the other, with blanks or commas between them; an array at the top stands for its elements.
    Values {
        /// The window begins within such an array.
        in_array: bool,
    },
}

/// The records of a window.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Records {
    /// Where they are.
    pub spans: Vec<Range<usize>>,
    /// Bytes that they and what stands between them take.
    pub consumed: usize,
    /// The next record belongs to another piece.
    pub reached_end: bool,
}

impl Framing {
    /// How the values of a file stand that begins with `start`. Only a file whose first value says so plainly is not
    /// read line by line: of lines, a damaged one spoils no other.
    pub(super) fn of(start: &[u8]) -> Self {
        let values = Self::Values { in_array: false };
        let start = start.get(..DECIDING_BYTES).unwrap_or(start);
        let text = start.get(mark_length(start)..).unwrap_or_default().trim_ascii_start();
        match text.split_first() {
            Some((b'[', rest)) => match rest.trim_ascii_start().first() {
                Some(b'{' | b']') | None => values,
                Some(_) => Self::Lines,
            },
            Some((b'{', _)) if is_more_than_a_line(text) => values,
            _ => Self::Lines,
        }
    }

    /// The first `most` records of the window from `begin`.
    ///
    /// # Errors
    /// What is wrong with a file that ends within a value or an array.
    pub(crate) fn records(&mut self, window: &Window<'_>, begin: usize, most: usize) -> Result<Records, String> {
        match self {
            Self::Lines => Ok(lines(window, begin, most)),
            Self::Values { in_array } => values(window, begin, most, in_array),
        }
    }
}

/// Whether the object that the text begins with goes on in the next line, or shares its line with another one.
fn is_more_than_a_line(text: &[u8]) -> bool {
    let mut values = serde_json::Deserializer::from_slice(text).into_iter::<IgnoredAny>();
    match values.next() {
        Some(Ok(_)) => {
            let (object, rest) = text.split_at_checked(values.byte_offset()).unwrap_or((text, &[]));
            let next = rest.iter().find(|byte| !matches!(byte, b' ' | b'\t' | b'\r'));
            memchr(b'\n', object).is_some() || matches!(next, Some(b'{' | b','))
        }
        // So far it is an object, and it goes on.
        Some(Err(error)) if error.is_eof() => memchr(b'\n', text.trim_ascii_end()).is_some(),
        _ => false,
    }
}

/// Lines that are not blank and start before the limit.
fn lines(window: &Window<'_>, begin: usize, most: usize) -> Records {
    let mut spans = Vec::new();
    let mut position = begin;
    while spans.len() < most && position < window.bytes.len() && position < window.owned_until {
        let rest = window.bytes.get(position..).unwrap_or_default();
        let length = match memchr(b'\n', rest) {
            Some(at) => at + 1,
            None if window.is_last => rest.len(),
            None => break,
        };
        let line = rest.get(..length).unwrap_or_default().trim_ascii_end();
        if !line.trim_ascii_start().is_empty() {
            spans.push(position..position + line.len());
        }
        position += length;
    }
    Records { spans, consumed: position, reached_end: position >= window.owned_until }
}

fn values(window: &Window<'_>, begin: usize, most: usize, in_array: &mut bool) -> Result<Records, String> {
    let bytes = window.bytes;
    let mut spans = Vec::new();
    let mut position = begin;
    while spans.len() < most {
        let rest = bytes.get(position..).unwrap_or_default();
        let Some(blank) = rest.iter().position(|byte| !byte.is_ascii_whitespace() && *byte != b',') else {
            position = bytes.len();
            if window.is_last && *in_array {
                return Err("it is cut off: its array does not end".to_owned());
            }
            break;
        };
        position += blank;
        match bytes.get(position) {
            Some(b'[') if !*in_array => {
                *in_array = true;
                position += 1;
            }
            Some(b']') if *in_array => {
                *in_array = false;
                position += 1;
            }
            _ => match end_of_value(bytes, position, window.is_last) {
                Some(end) => {
                    spans.push(position..end);
                    position = end;
                }
                None if window.is_last => {
                    let byte = window.offset + position as u64;
                    return Err(format!("it is cut off: the value that begins at byte {byte} does not end"));
                }
                None => break,
            },
        }
    }
    Ok(Records { spans, consumed: position, reached_end: false })
}

/// The byte after the value at `start`; `None` when it does not end here.
fn end_of_value(bytes: &[u8], start: usize, is_last: bool) -> Option<usize> {
    let (mut depth, mut position) = (0_usize, start);
    while let Some(byte) = bytes.get(position) {
        match byte {
            b'"' => position = end_of_text(bytes, position)?,
            b'{' | b'[' => {
                depth += 1;
                position += 1;
            }
            b'}' | b']' => {
                depth = depth.saturating_sub(1);
                position += 1;
            }
            // Between containers' signs nothing ends a container; a scalar ends at a blank or a comma.
            _ => {
                let ends = |byte: &u8| match depth {
                    0 => byte.is_ascii_whitespace() || matches!(byte, b',' | b']' | b'}' | b'[' | b'{' | b'"'),
                    _ => matches!(byte, b']' | b'}' | b'[' | b'{' | b'"'),
                };
                let rest = bytes.get(position..).unwrap_or_default();
                position = rest.iter().position(ends).map_or(bytes.len(), |at| position + at);
                if position == bytes.len() && !(is_last && depth == 0) {
                    return None;
                }
            }
        }
        if depth == 0 {
            return Some(position);
        }
    }
    None
}

/// The byte after the closing quote of the text at `start`.
pub(super) fn end_of_text(bytes: &[u8], start: usize) -> Option<usize> {
    let mut position = start + 1;
    loop {
        let at = position + memchr2(b'"', b'\\', bytes.get(position..)?)?;
        match bytes.get(at) {
            Some(b'"') => return Some(at + 1),
            // Whatever follows a backslash is not the end.
            _ => position = at + 2,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VALUES: Framing = Framing::Values { in_array: false };

    #[test]
    fn the_first_value_decides_and_what_is_not_plain_is_read_by_lines() {
        for (text, framing) in [
            ("{\"a\":1}\n{\"a\":2}\n", Framing::Lines),
            ("{\"a\":1}", Framing::Lines),
            ("\u{feff}\n {\"a\":1}\r\n", Framing::Lines),
            // A line that is cut off does not make the next ones a part of it.
            ("{\"a\":1,\n{\"a\":2}\n", Framing::Lines),
            ("{\"a\":\"x\n{\"a\":2}\n", Framing::Lines),
            ("{\"a\":", Framing::Lines),
            ("[info] started\n", Framing::Lines),
            ("[1,2]\n", Framing::Lines),
            ("{\n  \"a\": 1\n}\n", VALUES),
            ("{\"a\":1,\n\"b\":", VALUES),
            ("{\"a\":1}{\"a\":2}", VALUES),
            ("{\"a\":1},\n{\"a\":2},\n", VALUES),
            ("\u{feff}[{\"a\":1}]", VALUES),
            ("[\n{\"a\":1}\n]\n", VALUES),
            ("[]", VALUES),
        ] {
            assert_eq!(Framing::of(text.as_bytes()), framing, "{text:?}");
        }
    }

    /// The records of a text that comes in windows of `step` bytes more each time.
    fn records(text: &str, step: usize) -> Result<Vec<String>, String> {
        let (mut framing, mut found, mut start, mut end) = (VALUES, Vec::new(), 0, 0);
        loop {
            let window = Window {
                bytes: &text.as_bytes()[start..end],
                offset: start as u64,
                owned_until: usize::MAX,
                is_last: end == text.len(),
            };
            let records = framing.records(&window, 0, 2)?;
            found.extend(records.spans.iter().map(|span| text[start..][span.clone()].to_owned()));
            start += records.consumed;
            if end == text.len() && start == end && records.consumed == 0 {
                return Ok(found);
            }
            end = (end + step).min(text.len());
        }
    }

    #[test]
    fn elements_are_found_wherever_a_window_ends() {
        let text = "[ {\"a\":\"}]\\\"\", \"b\":[1,{}]},\n{\"a\":\n2}, [3] ,null,7]\n{\"a\":4}\n[{\"a\":5}] \"x\" 12";
        let expected = [
            "{\"a\":\"}]\\\"\", \"b\":[1,{}]}",
            "{\"a\":\n2}",
            "[3]",
            "null",
            "7",
            "{\"a\":4}",
            "{\"a\":5}",
            "\"x\"",
            "12",
        ];
        for step in [1, 2, 3, 7, 100] {
            assert_eq!(records(text, step).unwrap(), expected, "{step}");
        }
        assert!(records("", 1).unwrap().is_empty() && records("[]\n", 1).unwrap().is_empty());
    }

    #[test]
    fn a_file_that_ends_within_a_value_or_an_array_is_cut_off() {
        for (text, words) in [
            ("[{\"a\":1}", "its array does not end"),
            ("[{\"a\":1},{\"a\":", "the value that begins at byte 9 does not end"),
            ("{\"a\":\n\"x", "the value that begins at byte 0 does not end"),
        ] {
            let problem = records(text, 4).unwrap_err();
            assert!(problem.contains(words), "{problem}");
        }
    }
}
