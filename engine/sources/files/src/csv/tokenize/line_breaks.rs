//! Line breaks inside quotes, in text of which neither the job nor a sample says that it has some. Pure.
//!
//! A line whose quote stays open is joined with those below it only if that gives a sound record, so a stray quote costs its own
//! line alone. Text without open quotes is not looked at again.

use std::ops::RangeInclusive;

use memchr::memchr2;

use super::{Closing, Limits, Malformed, Records, closing_quote, tokenize, tokenize_from};
use crate::csv::dialect::Dialect;

/// A quote that is not closed within so many bytes is a stray one.
const MAX_RECORD_BYTES: usize = 16 * 1024 * 1024;
/// Empty fields behind the last column.
const MAX_TRAILING_FIELDS: usize = 64;

/// As [`tokenize`] for records of which a sound one has `widths` fields. Says whether lines were joined.
pub(in crate::csv) fn tokenize_joining(
    text: &[u8],
    dialect: &Dialect,
    widths: &RangeInclusive<usize>,
    limits: Limits,
    records: &mut Records,
) -> bool {
    tokenize(text, dialect, *widths.end(), limits, records);
    let open = records.malformed.iter().find(|(_, problem)| *problem == Malformed::OpenQuote);
    let Some(&(first, _)) = open.filter(|_| !dialect.multiline) else { return false };
    let multiline = Dialect { multiline: true, ..dialect.clone() };
    let mut has_joined = false;
    rewind(records, first);
    for row in first..limits.records {
        let one_more = Limits { records: row + 1, ..limits };
        tokenize_from(text, records.consumed, dialect, one_more, records);
        if records.len() == row {
            break;
        }
        if records.malformed.last() != Some(&(row, Malformed::OpenQuote)) {
            continue;
        }
        let rest = text.get(records.span(row).start..).unwrap_or_default();
        let verdict = match rest.get(..MAX_RECORD_BYTES) {
            Some(start) => is_sound(start, &multiline, widths, false).or(Some(false)),
            None => is_sound(rest, &multiline, widths, limits.is_last),
        };
        match verdict {
            Some(false) => {}
            Some(true) => {
                rewind(records, row);
                tokenize_from(text, records.consumed, &multiline, one_more, records);
                has_joined = true;
            }
            None => {
                rewind(records, row);
                break;
            }
        }
    }
    has_joined
}

/// Takes back the records from `row` on.
fn rewind(records: &mut Records, row: usize) {
    records.consumed = records.span(row).start;
    records.reached_end = false;
    records.spans.truncate(row);
    records.bounds.truncate(row * (records.width + 1));
    let kept = records.malformed.partition_point(|(at, _)| *at < row);
    records.malformed.truncate(kept);
}

/// Whether the first record has its quotes in their places and one of `widths`; `None` when more text is needed.
fn is_sound(text: &[u8], dialect: &Dialect, widths: &RangeInclusive<usize>, is_last: bool) -> Option<bool> {
    let rest = |at: usize| text.get(at..).unwrap_or_default();
    let blanks = |at: usize| rest(at).iter().take_while(|byte| dialect.trims && **byte == b' ').count();
    let mut start = 0;
    for field in 0..*widths.end() + MAX_TRAILING_FIELDS {
        let mut at = start + blanks(start);
        if text.get(at) == Some(&dialect.quote) {
            let Closing::At(close) = closing_quote(text, at + 1, dialect) else { return is_last.then_some(false) };
            at = close + 1 + blanks(close + 1);
            at += rest(at).iter().take_while(|byte| **byte == b'\r').count();
        } else {
            at += memchr2(dialect.delimiter, b'\n', rest(at)).unwrap_or(rest(at).len());
        }
        if field >= *widths.end() && text.get(start..at).is_some_and(|value| !value.trim_ascii().is_empty()) {
            return Some(false);
        }
        match text.get(at) {
            Some(byte) if *byte == dialect.delimiter => start = at + 1,
            None if !is_last => return None,
            None | Some(b'\n') => return Some(field + 1 >= *widths.start()),
            Some(_) => return Some(false),
        }
    }
    Some(false)
}

#[cfg(test)]
mod tests {
    use lake_job::CsvOptions;

    use super::*;

    #[test]
    fn lines_are_joined_only_to_sound_records() {
        let dialect = Dialect::new(&CsvOptions::default()).unwrap();
        for (text, is_last, expected) in [
            ("1,\"a\n2,b\"\r\n3,c", true, &["1,\"a\n2,b\"", "3,c"][..]),
            ("\"\n\",\"\"\"\n\",\n", true, &["\"\n\",\"\"\"\n\","]),
            ("1,\"a\n2,\"b\nc\"\n", true, &["1,\"a", "2,\"b\nc\""]),
            ("1,\"a\nb\",c\n", true, &["1,\"a", "b\",c"]),
            ("0,x\n1,\"a\n2,b\n", true, &["0,x", "1,\"a", "2,b"]),
            ("0,x\n1,\"a\n2,b\n", false, &["0,x"]),
        ] {
            let (limits, mut records) = (Limits { records: 9, owned_until: usize::MAX, is_last }, Records::default());
            tokenize_joining(text.as_bytes(), &dialect, &(2..=2), limits, &mut records);
            let found: Vec<&str> = (0..records.len()).map(|row| &text[records.span(row)]).collect();
            assert_eq!(found, expected);
        }
    }
}
