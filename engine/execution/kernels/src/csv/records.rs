//! Finds records and fields, 64 bytes at a time. Pure.

use fearless_simd::prelude::*;
use fearless_simd::{Level, dispatch, u8x64};

use super::QUOTED;

const BLOCK_BYTES: usize = 64;

/// What the records of a text look like, and where to stop.
#[derive(Debug, Clone, Copy)]
pub struct Shape {
    /// Stands between fields.
    pub delimiter: u8,
    /// Stands around a field, and twice for itself.
    pub quote: u8,
    /// Begins a line that is no record.
    pub comment: Option<u8>,
    /// Fields of each record.
    pub width: usize,
    /// Records at most.
    pub most_records: usize,
    /// A record that starts here or later is left.
    pub owned_until: usize,
}

/// Reads the records at the start of `text` that are one whole line, have `width` fields and not only empty ones. Returns
/// where the first other line starts. `text` is shorter than 1 GiB.
///
/// Each record adds its start and its end without the line end to `spans`, and `width + 1` offsets to `bounds`. Field `i` lies
/// between offset `i` and one before offset `i + 1`.
pub fn plain_records(text: &[u8], shape: Shape, bounds: &mut Vec<u32>, spans: &mut Vec<(u32, u32)>) -> usize {
    dispatch!(Level::new(), simd => find_records(simd, text, shape, bounds, spans))
}

/// It and all that it calls are inlined, or they would not get the instructions of `simd`.
#[expect(clippy::cast_possible_truncation, reason = "the text is shorter than 1 GiB")]
#[inline(always)]
fn find_records(
    simd: impl Simd,
    text: &[u8],
    shape: Shape,
    bounds: &mut Vec<u32>,
    spans: &mut Vec<(u32, u32)>,
) -> usize {
    let needles = [shape.delimiter, b'\n', shape.quote];
    let mut marks = Marks { simd, text, needles, base: 0, found: marks_of(simd, text, needles) };
    let mut start = 0;
    // A line of one field may be blank, and has rules of its own.
    while shape.width > 1 && spans.len() < shape.most_records && start < shape.owned_until {
        if text.get(start).copied() == shape.comment {
            break;
        }
        let before = bounds.len();
        match line(&mut marks, start, bounds) {
            Some((end, next)) if bounds.len() - before == shape.width + 1 && end - start >= shape.width => {
                spans.push((start as u32, end as u32));
                start = next;
            }
            _ => {
                bounds.truncate(before);
                break;
            }
        }
    }
    start
}

/// Adds the bounds of a line's fields. Returns its end and the start of the next line.
#[expect(clippy::cast_possible_truncation, reason = "the text is shorter than 1 GiB")]
#[inline(always)]
fn line(marks: &mut Marks<'_, impl Simd>, start: usize, bounds: &mut Vec<u32>) -> Option<(usize, usize)> {
    let (text, [delimiter, _, quote]) = (marks.text, marks.needles);
    bounds.push(start as u32);
    let (mut field_start, mut quoted, mut quote_end) = (start, 0, 0);
    loop {
        let at = marks.next()?;
        let byte = *text.get(at)?;
        if byte == delimiter {
            if quoted != 0 && quote_end != at {
                return None;
            }
            bounds.push((at + 1) as u32 | quoted);
            (field_start, quoted) = (at + 1, 0);
        } else if byte == quote {
            // A quote inside an unquoted field is text.
            if at == field_start {
                (quoted, quote_end) = (QUOTED, behind_closing_quote(marks)?);
            }
        } else {
            let mut end = at;
            while end > field_start && text.get(end - 1) == Some(&b'\r') {
                end -= 1;
            }
            bounds.push((end + 1) as u32 | quoted);
            return (quoted == 0 || quote_end == end).then_some((end, at + 1));
        }
    }
}

/// `None` when the line ends first.
#[inline(always)]
fn behind_closing_quote(marks: &mut Marks<'_, impl Simd>) -> Option<usize> {
    let (text, [_, line_end, quote]) = (marks.text, marks.needles);
    loop {
        let at = marks.next()?;
        let byte = *text.get(at)?;
        if byte == line_end {
            return None;
        }
        if byte == quote {
            if *text.get(at + 1)? != quote {
                return Some(at + 1);
            }
            marks.next()?;
        }
    }
}

/// The positions of delimiters, line feeds and quotes.
struct Marks<'a, S> {
    simd: S,
    text: &'a [u8],
    needles: [u8; 3],
    /// Start of the block that `found` is about.
    base: usize,
    /// A bit for each needle of the block that was not yet returned.
    found: u64,
}

impl<S: Simd> Marks<'_, S> {
    #[inline(always)]
    fn next(&mut self) -> Option<usize> {
        while self.found == 0 {
            self.base += BLOCK_BYTES;
            self.found = marks_of(self.simd, self.text.get(self.base..)?, self.needles);
        }
        let at = self.base + self.found.trailing_zeros() as usize;
        self.found &= self.found - 1;
        Some(at)
    }
}

/// A bit for each needle in the first block of `text`.
#[inline(always)]
fn marks_of(simd: impl Simd, text: &[u8], [a, b, c]: [u8; 3]) -> u64 {
    let is_needle = |byte: u8| (byte == a) | (byte == b) | (byte == c);
    let Some(block) = text.first_chunk::<BLOCK_BYTES>() else {
        return text.iter().rev().fold(0_u64, |found, byte| (found << 1) | u64::from(is_needle(*byte)));
    };
    let bytes = u8x64::from_slice(simd, block);
    (bytes.simd_eq(a) | bytes.simd_eq(b) | bytes.simd_eq(c)).to_bitmask()
}
