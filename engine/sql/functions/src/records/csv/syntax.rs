//! One record of CSV to its fields, with the outcomes that stray quotes have in Spark. Pure.

use std::ops::Range;

use lake_engine_base::Result;
use memchr::memmem;

use crate::records::{LineEnd, Options};

/// How far behind a line feed the end of its record is searched. See [`CsvSyntax::keeps_line_feed`].
const MAX_LOOKAHEAD: usize = 16 << 10;

/// The characters with a meaning.
#[derive(Debug)]
pub struct CsvSyntax {
    pub delimiter: Vec<u8>,
    pub quote: Option<u8>,
    pub escape: Option<u8>,
    /// Two quotes within quotes stand for one.
    pub doubles_quotes: bool,
    pub comment: Option<u8>,
    pub line_end: LineEnd,
    pub trims_start: bool,
    pub trims_end: bool,
    is_multiline: bool,
    /// Until [`Self::detect_line_end`] has seen one.
    awaits_line_end: bool,
}

/// The fields of records, without their quotes and escapes.
#[derive(Debug, Default)]
pub struct FieldBuffer {
    text: String,
    /// `None` for an empty field without quotes.
    pub ranges: Vec<Option<Range<usize>>>,
    /// The field that is being parsed.
    value: Vec<u8>,
}

impl FieldBuffer {
    pub fn get(&self, at: usize) -> Option<&str> {
        self.text.get(self.ranges.get(at)?.clone()?)
    }
}

impl CsvSyntax {
    /// # Errors
    /// `invalid-job` for an option with an invalid value.
    pub fn new(options: &Options) -> Result<Self> {
        let (quote, escape) = (options.character("quote", Some(b'"'))?, options.character("escape", Some(b'\\'))?);
        let (is_multiline, separator) = (options.flag("multiLine", false)?, options.line_separator()?);
        let line_end = match separator {
            Some("\r\n") if is_multiline => LineEnd::Detected(b"\r\n"),
            _ => LineEnd::new(options)?,
        };
        Ok(Self {
            delimiter: options.delimiter()?.into_bytes(),
            quote,
            escape: escape.filter(|_| escape != quote),
            doubles_quotes: escape == quote || (options.is_lenient() && options.get("escape").is_none()),
            comment: options.character("comment", None)?,
            line_end,
            trims_start: options.flag("ignoreLeadingWhiteSpace", false)?,
            trims_end: options.flag("ignoreTrailingWhiteSpace", false)?,
            is_multiline,
            awaits_line_end: is_multiline && separator.is_none(),
        })
    }

    /// Must see the start of a file before [`Self::record`] does. Returns `false` when more bytes must be seen.
    pub fn detect_line_end(&mut self, start: &[u8], is_last: bool) -> bool {
        if self.awaits_line_end
            && let Some(line_end) = LineEnd::detect(start, is_last)
        {
            (self.line_end, self.awaits_line_end) = (line_end, false);
        }
        !self.awaits_line_end
    }

    /// Appends the fields of the first record; a blank line or a comment has none. Returns its length without and with its line
    /// end, or `None` when more bytes must be seen.
    pub fn record(&self, bytes: &[u8], is_last: bool, fields: &mut FieldBuffer) -> Option<(usize, usize)> {
        let (end, next) = self.line_end.first_line(bytes, is_last)?;
        let line = bytes.get(..end)?;
        let is_blank = line.iter().all(|byte| *byte <= b' ' && !self.is_multiline);
        if is_blank || line.first() == self.comment.as_ref() {
            return Some((end, next));
        }
        if !self.is_multiline {
            self.fields(line, fields);
            return Some((end, next));
        }
        let rest = self.fields(bytes, fields);
        let end = bytes.len() - rest.len();
        let next = end + self.line_end.length_at(rest);
        let lookahead = if self.separator_besides(rest).is_some() { MAX_LOOKAHEAD } else { 0 };
        (is_last || next + lookahead < bytes.len()).then_some((end, next))
    }

    /// Appends the fields of one record, and returns what follows the last one.
    pub(crate) fn fields<'a>(&self, mut rest: &'a [u8], fields: &mut FieldBuffer) -> &'a [u8] {
        let FieldBuffer { text, ranges, value } = fields;
        loop {
            value.clear();
            if self.trims_start {
                rest = self.skip_blanks(rest);
            }
            let opening = rest.split_first().filter(|(first, _)| Some(**first) == self.quote);
            rest = match opening {
                Some((quote, inner)) => self.quoted(inner, *quote, value),
                None => self.unquoted(rest, value),
            };
            let start = text.len();
            text.push_str(&String::from_utf8_lossy(value));
            ranges.push((opening.is_some() || !value.is_empty()).then_some(start..text.len()));
            match rest.strip_prefix(self.delimiter.as_slice()) {
                Some(next) => rest = next,
                None => return rest,
            }
        }
    }

    /// `value` is not empty after a stray quote.
    fn unquoted<'a>(&self, mut rest: &'a [u8], value: &mut Vec<u8>) -> &'a [u8] {
        let has_stray_quote = !value.is_empty();
        while let [byte, next @ ..] = rest
            && (!self.ends_field(rest) || (!has_stray_quote && !value.is_empty() && self.keeps_line_feed(rest)))
        {
            value.push(*byte);
            rest = next;
        }
        while self.trims_end && value.last().is_some_and(|byte| *byte <= b' ') {
            value.pop();
        }
        rest
    }

    /// `rest` begins behind the opening quote.
    fn quoted<'a>(&self, mut rest: &'a [u8], quote: u8, value: &mut Vec<u8>) -> &'a [u8] {
        loop {
            let (byte, next) = match rest {
                [] => return rest,
                [first, second, next @ ..] if Some(*first) == self.escape && (*second == quote || second == first) => {
                    (*second, next)
                }
                [first, second, next @ ..] if *first == quote && *second == quote && self.doubles_quotes => {
                    (quote, next)
                }
                [first, next @ ..] if *first == quote && next.first() != Some(&quote) => {
                    let behind = self.skip_blanks(next);
                    if self.ends_field(behind) {
                        return behind;
                    }
                    // After a stray quote the field counts as one without quotes, and keeps those that it has.
                    value.insert(0, quote);
                    return self.unquoted(rest, value);
                }
                [b'\r', ..] if self.is_multiline && self.line_end.length_at(rest) > 0 => {
                    (b'\n', rest.get(self.line_end.length_at(rest)..).unwrap_or_default())
                }
                [first, next @ ..] => (*first, next),
            };
            value.push(byte);
            rest = next;
        }
    }

    /// Where lines end with a carriage return, Spark keeps a line feed within a value without quotes, as databases export it. It even
    /// does so if no such line end follows, and loses rows. Here the line feed then ends the record.
    fn keeps_line_feed(&self, rest: &[u8]) -> bool {
        let Some(separator) = self.separator_besides(rest) else { return false };
        let ahead = rest.get(..MAX_LOOKAHEAD).unwrap_or(rest);
        memmem::find(ahead, separator).is_some()
    }

    /// The file's own line end, if `rest` begins with a line feed and that is another one.
    #[inline]
    fn separator_besides(&self, rest: &[u8]) -> Option<&'static [u8]> {
        match (rest, &self.line_end) {
            ([b'\n', ..], LineEnd::Detected(separator @ [b'\r', ..])) => Some(separator),
            _ => None,
        }
    }

    fn skip_blanks<'a>(&self, mut rest: &'a [u8]) -> &'a [u8] {
        while let [0..=b' ', next @ ..] = rest
            && !self.ends_field(rest)
        {
            rest = next;
        }
        rest
    }

    #[inline]
    fn ends_field(&self, rest: &[u8]) -> bool {
        rest.is_empty()
            || (rest.first() == self.delimiter.first() && rest.starts_with(&self.delimiter))
            || (self.is_multiline && self.line_end.length_at(rest) > 0)
    }
}
