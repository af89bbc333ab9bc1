//! Finds records and fields in CSV text: without copying and without interpreting. Pure.
//!
//! RFC 4180 with an optional escape character and comments. A record is a line, unless line breaks inside quotes are
//! allowed. Empty lines are not records, nor are lines of blanks where a record has several fields.
//!
//! `lake_kernels` finds the plain records at the start of a text. The loop here has all rules, and reads the rest.

mod line_breaks;

use lake_kernels::csv::{OFFSET, QUOTED, Shape, plain_records};
use memchr::{memchr, memchr2, memchr3};

pub(super) use self::line_breaks::tokenize_joining;
use super::dialect::{Dialect, unquote};
use super::scanner::Scanner;

/// Windows puts it behind files that `copy a.csv+b.csv` joins.
const DOS_END: &[u8] = b"\x1a";

/// What is wrong with the shape of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in super::super) enum Malformed {
    /// Fewer fields than columns; the number found.
    TooFew(usize),
    /// More fields than columns; the number found.
    TooMany(usize),
    /// A quote that does not end before the line or the file does.
    OpenQuote,
    /// Text between a closing quote and the next delimiter.
    AfterQuote,
}

/// Where to stop.
#[derive(Debug, Clone, Copy)]
pub(in super::super) struct Limits {
    /// Records at most.
    pub records: usize,
    /// A record that starts here or later is not ours.
    pub owned_until: usize,
    /// Nothing follows the text: its last record needs no line end.
    pub is_last: bool,
}

/// Records of one text, each with the same number of fields; reusable.
#[derive(Debug, Default)]
pub(in super::super) struct Records {
    /// Per record `width + 1` offsets: field `i` lies between offset `i` and one before offset `i + 1`.
    bounds: Vec<u32>,
    width: usize,
    /// Start and end of every record without its line end.
    spans: Vec<(u32, u32)>,
    /// Records whose shape is wrong, ascending; short ones are filled with empty fields, long ones cut.
    pub(super) malformed: Vec<(usize, Malformed)>,
    /// Bytes that need not be seen again.
    pub(super) consumed: usize,
    /// The next record is not ours.
    pub(super) reached_end: bool,
}

impl Records {
    /// Number of records.
    pub(in super::super) fn len(&self) -> usize {
        self.spans.len()
    }

    /// The bytes of a record within the text.
    pub(in super::super) fn span(&self, record: usize) -> std::ops::Range<usize> {
        self.spans.get(record).map_or(0..0, |(start, end)| *start as usize..*end as usize)
    }

    /// The bytes of a field within the text, and whether it begins with a quote.
    #[inline]
    pub(in super::super) fn field(&self, record: usize, field: usize) -> (usize, usize, bool) {
        let at = record * (self.width + 1) + field;
        match self.bounds.get(at..at + 2) {
            Some([start, end]) => {
                ((start & OFFSET) as usize, ((end & OFFSET) as usize).saturating_sub(1), end & QUOTED != 0)
            }
            _ => (0, 0, false),
        }
    }

    /// The bounds of all fields, and how many fields a record has.
    pub(super) fn bounds(&self) -> (&[u32], usize) {
        (&self.bounds, self.width)
    }

    fn clear(&mut self, width: usize) {
        self.bounds.clear();
        self.spans.clear();
        self.malformed.clear();
        self.width = width;
        self.consumed = 0;
        self.reached_end = false;
    }

    /// Whether nothing stands between the bounds from this one on.
    fn has_only_empty(&self, from: usize) -> bool {
        let bounds = self.bounds.get(from..).unwrap_or_default();
        // The first one tells whether the field before it is quoted.
        let first = bounds.first().map(|bound| bound & OFFSET);
        let rest = bounds.iter().skip(1).copied();
        first.into_iter().chain(rest).zip(bounds.iter().skip(1)).all(|(start, end)| *end == start + 1)
    }

    /// Gives a record exactly `width` fields.
    fn close(&mut self, mark: usize, start: u32, end: u32, mut problem: Option<Malformed>) {
        let found = self.bounds.len() - mark - 1;
        if found > self.width && self.width > 0 && self.has_only_empty(mark + self.width) {
            // Separators at the end of the line: nothing is lost.
            self.bounds.truncate(mark + self.width + 1);
        } else if found != self.width {
            problem =
                problem.or(Some(if found < self.width { Malformed::TooFew(found) } else { Malformed::TooMany(found) }));
            if found > self.width {
                self.bounds.truncate(mark + self.width + 1);
            } else {
                let last = self.bounds.last().map_or(0, |bound| bound & OFFSET);
                self.bounds.extend((1..).map(|more| last + more).take(self.width - found));
            }
        }
        if let Some(problem) = problem {
            self.malformed.push((self.spans.len(), problem));
        }
        self.spans.push((start, end));
    }
}

/// Finds the records of `text` from its start, which must be the start of a line. `text` is shorter than 1 GiB.
pub(in super::super) fn tokenize(text: &[u8], dialect: &Dialect, width: usize, limits: Limits, records: &mut Records) {
    records.clear(width);
    let mut position = 0;
    if dialect.is_plain() {
        let Dialect { delimiter, quote, comment, .. } = *dialect;
        let (most_records, owned_until) = (limits.records, limits.owned_until);
        let shape = Shape { delimiter, quote, comment, width, most_records, owned_until };
        position = plain_records(text, shape, &mut records.bounds, &mut records.spans);
    }
    tokenize_from(text, position, dialect, limits, records);
}

/// Adds the records from `position` on, which is the start of a line.
fn tokenize_from(text: &[u8], mut position: usize, dialect: &Dialect, limits: Limits, records: &mut Records) {
    let mut scanner = Scanner::new(text, [dialect.delimiter, b'\n', dialect.quote]);
    scanner.seek(position);
    while records.len() < limits.records && position < text.len() {
        if position >= limits.owned_until {
            records.reached_end = true;
            break;
        }
        let next = if dialect.comment.is_some() && text.get(position) == dialect.comment.as_ref() {
            let next = comment_end(text, position, limits.is_last);
            scanner.seek(next.unwrap_or(position));
            next
        } else {
            record(text, position, dialect, limits.is_last, &mut scanner, records)
        };
        match next {
            Some(next) => position = next,
            None => break,
        }
    }
    if position >= limits.owned_until {
        records.reached_end = true;
    }
    records.consumed = position;
}

fn comment_end(text: &[u8], position: usize, is_last: bool) -> Option<usize> {
    let rest = text.get(position..).unwrap_or_default();
    memchr(b'\n', rest).map(|at| position + at + 1).or(is_last.then_some(text.len()))
}

/// One record or empty line from `start`; the start of the next line, or `None` when it is not complete.
#[expect(clippy::cast_possible_truncation, reason = "the text is shorter than 1 GiB")]
#[inline]
fn record(
    text: &[u8],
    start: usize,
    dialect: &Dialect,
    is_last: bool,
    scanner: &mut Scanner<'_>,
    records: &mut Records,
) -> Option<usize> {
    // Where the fields of a record that is not complete in the text are taken back to.
    let mark = records.bounds.len();
    records.bounds.push(start as u32);
    let mut field_start = start;
    let mut quoted = 0;
    let mut quote_end = 0;
    let mut problem = None;
    loop {
        let at = scanner.next();
        let byte = text.get(at).copied();
        if byte == Some(dialect.delimiter) {
            if quoted != 0 && quote_end != at && !(dialect.trims && is_blank(text, quote_end, at)) {
                problem = problem.or(Some(Malformed::AfterQuote));
            }
            records.bounds.push((at + 1) as u32 | quoted);
            quoted = 0;
            field_start = at + 1;
        } else if byte == Some(dialect.quote) {
            // A quote inside an unquoted field is text.
            if at == field_start || (dialect.trims && quoted == 0 && is_blank(text, field_start, at)) {
                quoted = QUOTED;
                match closing_quote(text, at + 1, dialect) {
                    Closing::At(close) => quote_end = close + 1,
                    Closing::LineEnd(end) => {
                        quote_end = end;
                        problem = Some(Malformed::OpenQuote);
                    }
                    Closing::Missing if is_last => {
                        // Only its own line is lost: the lines below it are records.
                        let line_end = memchr(b'\n', text.get(at..).unwrap_or_default());
                        quote_end = line_end.map_or(text.len(), |length| at + length);
                        problem = Some(Malformed::OpenQuote);
                    }
                    Closing::Missing => {
                        records.bounds.truncate(mark);
                        return None;
                    }
                }
                scanner.seek(quote_end);
            }
        } else {
            if byte.is_none() && !is_last {
                records.bounds.truncate(mark);
                return None;
            }
            let mut end = at;
            // Two of them come from programs that write CR LF where the system puts a CR before every LF.
            while end > field_start && text.get(end - 1) == Some(&b'\r') {
                end -= 1;
            }
            let next = (at + 1).min(text.len());
            if is_nothing(text, start, end, records.bounds.len() - mark, records.width, dialect) {
                records.bounds.truncate(mark);
                return Some(next);
            }
            let is_after_quote = quoted != 0 && quote_end != end && !(dialect.trims && is_blank(text, quote_end, end));
            if is_after_quote && problem.is_none() {
                problem = Some(Malformed::AfterQuote);
            }
            records.bounds.push((end + 1) as u32 | quoted);
            records.close(mark, start as u32, end as u32, problem);
            return Some(next);
        }
    }
}

/// Whether a line with this many fields is no record.
#[inline]
fn is_nothing(text: &[u8], start: usize, end: usize, fields: usize, width: usize, dialect: &Dialect) -> bool {
    if fields == 1 {
        return end == start || text.get(start..end) == Some(DOS_END) || (width != 1 && is_blank(text, start, end));
    }
    // Nothing but delimiters.
    dialect.skips_empty && end - start + 1 == fields
}

fn is_blank(text: &[u8], start: usize, end: usize) -> bool {
    text.get(start..end).is_some_and(|text| text.iter().all(|byte| matches!(byte, b' ' | b'\t')))
}

enum Closing {
    At(usize),
    LineEnd(usize),
    Missing,
}

/// Where a quoted field that starts at `from` ends.
fn closing_quote(text: &[u8], mut from: usize, dialect: &Dialect) -> Closing {
    let escape = dialect.escape.unwrap_or(dialect.quote);
    loop {
        let rest = text.get(from..).unwrap_or_default();
        let found = if dialect.multiline {
            memchr2(dialect.quote, escape, rest)
        } else {
            memchr3(dialect.quote, escape, b'\n', rest)
        };
        let Some(at) = found.map(|at| from + at) else {
            return Closing::Missing;
        };
        let byte = text.get(at).copied();
        if byte == Some(b'\n') && !dialect.multiline {
            return Closing::LineEnd(at);
        }
        let following = text.get(at + 1).copied();
        if byte == Some(dialect.quote) {
            if following != Some(dialect.quote) {
                return Closing::At(at);
            }
            from = at + 2;
        } else if following == Some(b'\n') && !dialect.multiline {
            return Closing::LineEnd(at + 1);
        } else {
            from = (at + 2).min(text.len());
        }
    }
}

/// The fields of the first record of `text` and where the next line begins; `None` when it is not complete.
pub(in super::super) fn first_record(text: &[u8], dialect: &Dialect, is_last: bool) -> Option<(Vec<String>, usize)> {
    let limits = Limits { records: 1, owned_until: usize::MAX, is_last };
    let mut records = Records::default();
    tokenize(text, dialect, 0, limits, &mut records);
    let width = match records.malformed.first()? {
        (_, Malformed::TooMany(width)) => *width,
        _ => {
            // The shape is wrong, so its fields are counted with room for as many as there can be.
            let delimiters = records.span(0);
            let line = text.get(delimiters).unwrap_or_default();
            memchr::memchr_iter(dialect.delimiter, line).count() + 1
        }
    };
    tokenize(text, dialect, width, limits, &mut records);
    let mut scratch = String::new();
    let fields = (0..width).map(|field| {
        let (start, end, quoted) = records.field(0, field);
        let raw = text.get(start..end).unwrap_or_default();
        let raw = String::from_utf8_lossy(if dialect.trims { raw.trim_ascii() } else { raw });
        if quoted {
            unquote(&raw, dialect, &mut scratch).map_or_else(|| raw.to_string(), str::to_owned)
        } else {
            raw.into_owned()
        }
    });
    Some((fields.collect(), records.consumed))
}

#[cfg(test)]
mod plain_tests;
#[cfg(test)]
mod tests;
