//! The lines and fields of COPY's text and CSV formats, from bytes that come in chunks of any size. Pure.

use lake_gateway_base::problem::Problem;

/// Bounds the memory of a copy, also when a quote is never closed.
pub(super) const MAX_ROW_BYTES: usize = 64 << 20;
/// The longest sequence that is read as one: the end marker, `\.\r\n`.
const LOOKAHEAD: usize = 4;

#[derive(Debug, Clone, Copy)]
pub(super) struct Quoting {
    pub(super) quote: u8,
    pub(super) escape: u8,
}

/// Cuts bytes into lines. A line break between quotes, or after a backslash in the text format, is data.
#[derive(Debug, Default)]
pub(super) struct Lines {
    /// `None` in the text format.
    quoting: Option<Quoting>,
    buffer: Vec<u8>,
    /// Where the current line begins, and how far it was read.
    start: usize,
    at: usize,
    is_in_quotes: bool,
    /// The first line decides how all end.
    ending: Option<&'static [u8]>,
    has_end_marker: bool,
    /// Line breaks before `at`.
    breaks: u64,
    number: u64,
}

impl Lines {
    pub(super) fn new(quoting: Option<Quoting>) -> Self {
        Self { quoting, ..Self::default() }
    }

    pub(super) fn push(&mut self, bytes: &[u8]) {
        if !self.has_end_marker {
            self.buffer.drain(..self.start);
            (self.at, self.start) = (self.at - self.start, 0);
            self.buffer.extend_from_slice(bytes);
        }
    }

    /// The number of the line that was read last, from 1.
    pub(super) fn number(&self) -> u64 {
        self.number.max(1)
    }

    /// The next line without its end; `None` when more bytes are needed. `is_complete` says that none will come.
    pub(super) fn next(&mut self, is_complete: bool) -> Result<Option<&[u8]>, Problem> {
        while !self.has_end_marker {
            self.number = self.breaks + 1;
            if self.at - self.start > MAX_ROW_BYTES {
                return Err(too_long());
            }
            let rest = self.buffer.get(self.at..).unwrap_or_default();
            if rest.len() < LOOKAHEAD && !is_complete {
                return Ok(None);
            }
            let is_marker = rest.starts_with(b"\\.") && self.is_end_marker(rest.get(2..).unwrap_or_default())?;
            if rest.is_empty() || is_marker {
                self.has_end_marker = true;
                return Ok(self.buffer.get(self.start..self.at).filter(|line| !line.is_empty()));
            }
            if let Some(ending) = line_ending(rest).filter(|_| !self.is_in_quotes) {
                let ending = self.check_ending(ending)?;
                let line = self.start..self.at;
                self.at += ending.len();
                (self.start, self.breaks) = (self.at, self.breaks + 1);
                return Ok(self.buffer.get(line));
            }
            self.at += match (self.quoting, rest) {
                (None, [b'\\', _, ..]) => 2,
                (Some(Quoting { quote, escape }), [first, second, ..])
                    if self.is_in_quotes && *first == escape && [quote, escape].contains(second) =>
                {
                    2
                }
                (Some(Quoting { quote, .. }), [first, ..]) => {
                    self.is_in_quotes ^= *first == quote;
                    self.breaks += u64::from(*first == b'\n');
                    1
                }
                _ => 1,
            };
        }
        Ok(None)
    }

    /// Whether `\.` ends the data, by what comes `after` it. In CSV it does so only as a line of its own.
    fn is_end_marker(&self, after: &[u8]) -> Result<bool, Problem> {
        let ends_line = self.ending.map_or(line_ending(after).is_some(), |ending| after.starts_with(ending));
        match self.quoting {
            Some(_) => Ok(ends_line && self.at == self.start),
            None if ends_line => Ok(true),
            None => Err(malformed("end-of-copy marker corrupt")),
        }
    }

    fn check_ending(&mut self, found: &'static [u8]) -> Result<&'static [u8], Problem> {
        let ending = *self.ending.get_or_insert(found);
        if found.starts_with(ending) {
            return Ok(ending);
        }
        let (what, escaped) = if found == b"\n" { ("newline", "\\n") } else { ("carriage return", "\\r") };
        Err(match self.quoting {
            Some(_) => malformed(format!("unquoted {what} found in data")).with_hint("put the value in quotes"),
            None => malformed(format!("literal {what} found in data")).with_hint(format!("write {escaped} for it")),
        })
    }
}

fn line_ending(bytes: &[u8]) -> Option<&'static [u8]> {
    match bytes {
        [b'\r', b'\n', ..] => Some(b"\r\n"),
        [b'\r', ..] => Some(b"\r"),
        [b'\n', ..] => Some(b"\n"),
        _ => None,
    }
}

/// One value of a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Field<'a> {
    /// As it was written. Only this is compared with the string for NULL.
    pub(super) raw: &'a [u8],
    /// Whether a delimiter follows.
    pub(super) has_next: bool,
}

/// Takes the first field from `rest`, and writes its value without quotes and escapes into `value`.
pub(super) fn take_field<'a>(
    rest: &mut &'a [u8],
    delimiter: u8,
    quoting: Option<Quoting>,
    value: &mut Vec<u8>,
) -> Result<Field<'a>, Problem> {
    let whole = *rest;
    value.clear();
    while let Some((&byte, after)) = rest.split_first() {
        let raw = whole.get(..whole.len() - rest.len()).unwrap_or_default();
        *rest = after;
        match quoting {
            _ if byte == delimiter => return Ok(Field { raw, has_next: true }),
            None if byte == b'\\' => value.extend(take_escaped(rest)),
            Some(quoting) if byte == quoting.quote => take_quoted(rest, quoting, value)?,
            _ => value.push(byte),
        }
    }
    Ok(Field { raw: whole, has_next: false })
}

/// The byte that a backslash and what follows it stand for.
fn take_escaped(rest: &mut &[u8]) -> Option<u8> {
    if let Some(byte) = take_digits(rest, 8, 3) {
        return Some(byte);
    }
    Some(match *rest.split_off_first()? {
        b'x' => take_digits(rest, 16, 2).unwrap_or(b'x'),
        b'b' => 0x08,
        b'f' => 0x0c,
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        b'v' => 0x0b,
        other => other,
    })
}

/// The lowest byte of a number of up to `most` digits.
fn take_digits(rest: &mut &[u8], radix: u32, most: usize) -> Option<u8> {
    let mut number = None;
    for _ in 0..most {
        let Some(digit) = rest.first().and_then(|byte| char::from(*byte).to_digit(radix)) else { break };
        number = Some(number.unwrap_or(0) * radix + digit);
        rest.split_off_first();
    }
    u8::try_from(number? & 0xff).ok()
}

/// Up to the quote that closes.
fn take_quoted(rest: &mut &[u8], Quoting { quote, escape }: Quoting, value: &mut Vec<u8>) -> Result<(), Problem> {
    while let Some(&byte) = rest.split_off_first() {
        match rest.first() {
            Some(next) if byte == escape && [quote, escape].contains(next) => value.extend(rest.split_off_first()),
            _ if byte == quote => return Ok(()),
            _ => value.push(byte),
        }
    }
    Err(malformed("unterminated CSV quoted field"))
}

pub(super) fn malformed(message: impl Into<String>) -> Problem {
    Problem::new("22P04", message)
}

pub(super) fn too_long() -> Problem {
    let hint = "look for a quote that is not closed, or load the value with a job";
    Problem::new("54000", format!("a row of COPY has more than {} MiB", MAX_ROW_BYTES >> 20)).with_hint(hint)
}

#[cfg(test)]
mod tests;
