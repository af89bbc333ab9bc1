//! Finds the records of a batch. `lake_kernels` takes the runs of plain lines, and [`CsvSyntax`] each other line. Pure.

use std::borrow::Cow;
use std::ops::Range;

use lake_engine_functions::records::{CsvSyntax, FieldBuffer, LineEnd};
use lake_kernels::csv::{OFFSET, QUOTED, Shape, plain_records};
use memchr::{memchr, memchr_iter, memchr2_iter, memmem, memrchr};

use crate::lines::Window;
use crate::spark::text::{BATCH_ROWS, Cursor};

/// The records of one batch.
#[derive(Debug, Default)]
pub(super) struct Records {
    /// Fields that a record should have.
    pub(super) width: usize,
    /// As [`plain_records`] gives them. A record that is not plain has zeros.
    pub(super) bounds: Vec<u32>,
    /// Where each record is in the window.
    pub(super) spans: Vec<(u32, u32)>,
    /// For each record that is not plain, its fields in `fields`. It ends with the last such record.
    pub(super) parsed: Vec<Option<Range<usize>>>,
    fields: FieldBuffer,
    /// Offsets in the file before which there is no escape, no doubled quote and no line end that the kernel misreads.
    plain_until: [u64; 3],
}

impl Records {
    pub(super) fn new(width: usize) -> Self {
        Self { width, ..Self::default() }
    }

    /// What the kernel needs to know, if it can read this syntax.
    pub(super) fn shape(&self, syntax: &CsvSyntax) -> Option<Shape> {
        let (&[delimiter], quote) = (syntax.delimiter.as_slice(), syntax.quote?) else { return None };
        let (comment, width) = (syntax.comment, self.width);
        let ends_with_line_feeds = matches!(syntax.line_end, LineEnd::Usual | LineEnd::Detected([.., b'\n']));
        let is_plain = ends_with_line_feeds && !syntax.trims_start && !syntax.trims_end;
        is_plain.then_some(Shape { delimiter, quote, comment, width, most_records: BATCH_ROWS, owned_until: 0 })
    }

    /// Replaces the records by the next ones. Without a `shape`, none counts as plain.
    pub(super) fn fill(&mut self, window: &Window<'_>, cursor: &mut Cursor, syntax: &CsvSyntax, shape: Option<Shape>) {
        self.bounds.clear();
        self.spans.clear();
        self.parsed.clear();
        self.fields = FieldBuffer::default();
        loop {
            let start = cursor.at;
            if let Some(shape) = shape {
                self.add_plain(window, cursor, syntax, shape);
            }
            if cursor.at > start {
                continue;
            }
            let Some(rest) = cursor.rest(window).filter(|_| self.spans.len() < BATCH_ROWS) else { return };
            let first = self.fields.ranges.len();
            let Some((end, next)) = syntax.record(rest, window.is_last, &mut self.fields) else { return };
            if self.fields.ranges.len() > first {
                self.parsed.resize(self.spans.len(), None);
                self.parsed.push(Some(first..self.fields.ranges.len()));
                self.spans.push((offset(cursor.at), offset(cursor.at + end)));
                self.bounds.resize(self.bounds.len() + self.width + 1, 0);
            }
            cursor.advance(window, next);
        }
    }

    /// A field without its quotes; `None` when it is missing, or empty without quotes. `text` is that of the window.
    #[inline]
    pub(super) fn field<'a>(&'a self, text: &'a str, row: usize, field: usize) -> Option<Cow<'a, str>> {
        if let Some(Some(fields)) = self.parsed.get(row) {
            return self.fields.get(fields.clone().nth(field)?).map(Cow::Borrowed);
        }
        let at = row * (self.width + 1) + field;
        let (start, behind) = (*self.bounds.get(at)?, *self.bounds.get(at + 1)?);
        let raw = text.get((start & OFFSET) as usize..((behind & OFFSET) as usize).checked_sub(1)?)?;
        if behind & QUOTED == 0 { (!raw.is_empty()).then_some(Cow::Borrowed(raw)) } else { unquote(raw) }
    }

    fn add_plain(&mut self, window: &Window<'_>, cursor: &mut Cursor, syntax: &CsvSyntax, shape: Shape) {
        let Some(rest) = cursor.rest(window) else { return };
        let length = self.plain_length(rest, window.offset + cursor.at as u64, syntax, shape);
        let shape = Shape { owned_until: window.owned_until.saturating_sub(cursor.at), ..shape };
        let (bounds, spans) = (self.bounds.len(), self.spans.len());
        let consumed = plain_records(rest.get(..length).unwrap_or(rest), shape, &mut self.bounds, &mut self.spans);
        let shift = offset(cursor.at);
        if shift > 0 {
            self.bounds.iter_mut().skip(bounds).for_each(|bound| *bound += shift);
            self.spans.iter_mut().skip(spans).for_each(|span| *span = (span.0 + shift, span.1 + shift));
        }
        if consumed > 0 {
            cursor.advance(window, consumed);
        }
    }

    /// How many of the bytes at `position` of the file mean the same to the kernel as to Spark. Each byte is searched once.
    fn plain_length(&mut self, rest: &[u8], position: u64, syntax: &CsvSyntax, shape: Shape) -> usize {
        let is_border = |byte: Option<&u8>| byte.is_none_or(|byte| [shape.delimiter, b'\r', b'\n'].contains(byte));
        let is_empty_field = |at: usize| is_border(rest.get(at.wrapping_sub(1))) && is_border(rest.get(at + 2));
        let pair = [shape.quote; 2];
        let escape = || memchr(syntax.escape?, rest);
        let doubled = || match syntax.doubles_quotes {
            true => None,
            false => memmem::find_iter(rest, &pair).find(|at| !is_empty_field(*at)),
        };
        let other_line_end = || first_other_line_end(rest, &syntax.line_end);
        let searches: [&dyn Fn() -> Option<usize>; 3] = [&escape, &doubled, &other_line_end];
        // The next search begins with the line that the window cuts off.
        let whole_lines = || memrchr(b'\n', rest).map_or(0, |at| at + 1);
        let mut length = rest.len();
        for (until, search) in self.plain_until.iter_mut().zip(searches) {
            if *until <= position {
                *until = position + search().unwrap_or_else(whole_lines) as u64;
            }
            length = length.min(usize::try_from(*until - position).unwrap_or(length));
        }
        length
    }
}

/// The kernel ends a record at each line feed, and drops the carriage returns before it.
fn first_other_line_end(bytes: &[u8], line_end: &LineEnd) -> Option<usize> {
    let has = |at: usize, byte: u8| bytes.get(at) == Some(&byte);
    match line_end {
        LineEnd::Detected(b"\n") => memchr(b'\r', bytes),
        LineEnd::Detected(_) => memchr2_iter(b'\r', b'\n', bytes)
            .find(|&at| if has(at, b'\r') { !has(at + 1, b'\n') } else { !has(at.wrapping_sub(1), b'\r') }),
        _ => memchr_iter(b'\r', bytes).find(|at| !has(at + 1, b'\n')),
    }
}

fn unquote(raw: &str) -> Option<Cow<'_, str>> {
    let quote = raw.chars().next()?;
    let inner = raw.strip_prefix(quote)?.strip_suffix(quote)?;
    if !inner.contains(quote) {
        return Some(Cow::Borrowed(inner));
    }
    Some(Cow::Owned(inner.replace(&format!("{quote}{quote}"), &quote.to_string())))
}

/// A window is shorter than 1 GiB.
fn offset(at: usize) -> u32 {
    u32::try_from(at).unwrap_or(OFFSET)
}
