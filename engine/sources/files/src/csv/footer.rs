//! Records that are none: a total below the others, a line below the header, and the header again where files were joined. Pure.
//!
//! A total is left out where its word stands in a column of numbers or dates, because no record can have it there. The others
//! are read like any record, because only the author can say what they are; the output names them.

use lake_engine_base::Result;

use super::dialect::Dialect;
use super::header::{self, Head, named};
use super::tokenize::first_record;
use super::{CsvFormat, infer};
use crate::columns::is_text;
use crate::infer::Sample;
use crate::text::BYTE_ORDER_MARK;
use crate::totals::{self, is_total};

/// The last record of a file, where it is a total.
struct Total {
    /// What it is called.
    word: String,
    /// The field that has this word.
    field: usize,
    /// Where it begins among the records.
    start: usize,
}

/// The samples without their totals, and the name of the column that has the words for them. `None` when there is no total, or
/// the column may have any text.
///
/// # Errors
/// As [`infer::infer`].
pub(super) fn without_totals(samples: &[Sample], format: &CsvFormat) -> Result<Option<(Vec<Sample>, String)>> {
    let cut = |sample: &Sample| {
        let head = header::read(&sample.bytes, format, &[], true).filter(|_| sample.is_whole)?;
        let total = total(sample.bytes.get(head.data_start..)?, &format.dialect)?;
        let bytes = sample.bytes.slice(..head.data_start + total.start);
        Some((Sample { bytes, ..sample.clone() }, head.names.get(total.field)?.trim().to_lowercase()))
    };
    let Some((_, name)) = samples.iter().find_map(cut) else { return Ok(None) };
    let rest = |sample: &Sample| match cut(sample) {
        Some((rest, column)) if column == name => rest,
        _ => sample.clone(),
    };
    let samples: Vec<Sample> = samples.iter().map(rest).collect();
    let column =
        infer::infer(&samples, format, true)?.columns.into_iter().find(|column| column.name().to_lowercase() == name);
    let typed = column.filter(|column| !is_text(column.data_type()) && !column.data_type().is_null());
    Ok(typed.map(|column| (samples, column.name().clone())))
}

/// What the author should know, with the first file that has such a record.
pub(super) fn notes(files: &[(&Sample, Head)], dialect: &Dialect) -> Vec<String> {
    let total = files.iter().filter(|(sample, _)| sample.is_whole).find_map(|(sample, head)| {
        let total = total(sample.bytes.get(head.data_start..)?, dialect)?;
        Some(totals::note(&sample.name, &total.word))
    });
    let header = files.iter().find_map(|(sample, head)| {
        let (line, name) = (repeated(&sample.bytes, head)?, &sample.name);
        Some(format!("line {line} of '{name}' has the names of the header again: leave it out in the query"))
    });
    let rule =
        files.iter().find(|(sample, head)| is_rule(sample.bytes.get(head.data_start..).unwrap_or_default(), dialect));
    let rule = rule
        .map(|(sample, _)| format!("the first row of '{}' has only dashes: leave it out in the query", sample.name));
    total.into_iter().chain(header).chain(rule).collect()
}

/// Whether the records begin with a line of dashes, as the shells of databases draw it below the names.
fn is_rule(records: &[u8], dialect: &Dialect) -> bool {
    let line = records.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let is_drawn = |byte: &u8| *byte == dialect.delimiter || b"-+: \r".contains(byte);
    line.iter().all(is_drawn) && memchr::memmem::find(line, b"---").is_some()
}

fn total(records: &[u8], dialect: &Dialect) -> Option<Total> {
    let says_nothing = |byte: &u8| *byte == dialect.delimiter || *byte == dialect.quote || byte.is_ascii_whitespace();
    let end = records.iter().rposition(|byte| !says_nothing(byte))?;
    let start = memchr::memrchr(b'\n', records.get(..end)?).map_or(0, |at| at + 1);
    let (fields, _) = first_record(records.get(start..)?, dialect, true)?;
    let mut filled = fields.iter().map(|field| field.trim()).enumerate().filter(|(_, field)| !field.is_empty());
    let (field, word) = filled.next()?;
    // A line with nothing else does not fit the columns, and is reported for that.
    (is_total(word) && filled.next().is_some()).then(|| Total { word: word.to_owned(), field, start })
}

/// The line in which the names of the header stand once more.
fn repeated(text: &[u8], head: &Head) -> Option<usize> {
    if named(&head.names) < 2 {
        return None;
    }
    let (above, records) = text.split_at_checked(head.data_start)?;
    let above = above.trim_ascii_end();
    let names = above.get(memchr::memrchr(b'\n', above).map_or(0, |at| at + 1)..)?;
    let names = names.strip_prefix(BYTE_ORDER_MARK).unwrap_or(names);
    let is_line = |at: &usize| {
        let before = at.checked_sub(1).and_then(|before| records.get(before));
        let after = records.get(at + names.len());
        // Each of the joined files may have had a mark of its own.
        before.is_none_or(|byte| *byte == b'\n' || BYTE_ORDER_MARK.ends_with(&[*byte]))
            && after.is_none_or(|byte| matches!(byte, b'\r' | b'\n'))
    };
    let at = memchr::memmem::find_iter(records, names).find(is_line)?;
    let before = text.get(..head.data_start + at)?;
    Some(memchr::memchr_iter(b'\n', before).count() + 1)
}

#[cfg(test)]
mod tests {
    use lake_job::CsvOptions;

    use super::*;

    fn found(text: &str) -> String {
        let format = CsvFormat::of(&CsvOptions::default()).unwrap();
        let sample = Sample { name: "f".to_owned(), bytes: text.as_bytes().to_vec().into(), is_whole: true };
        let head = header::read(&sample.bytes, &format, &[], true).unwrap();
        notes(&[(&sample, head)], &format.dialect).join("\n")
    }

    #[test]
    fn a_total_below_the_records_is_named() {
        assert!(found("name,n\nHats,4\nTotal:,4\n,\n").contains("called \"Total:\""));
        assert!(found("day,name,n\n1,Hats,4\n,\"Total\",4\n\n").contains("called \"Total\""));
        for text in ["name,n\nHats,4\nTotal\n", "name,n\nTotal,4\nHats,4\n", "name,n\n", "name,n\nHats,4\n"] {
            assert_eq!(found(text), "", "{text}");
        }
    }

    #[test]
    fn a_line_of_dashes_below_the_header_is_named() {
        assert!(found("id,name\r\n--,----\r\n1,Ana\r\n").contains("has only dashes"));
        assert_eq!(found("id,name\n-,-\n1,---\n"), "");
    }

    #[test]
    fn the_header_of_a_file_that_was_joined_is_named_with_its_line() {
        assert!(found("name,city\r\nAna,Rome\r\nname,city\r\nBo,Oslo\r\n").contains("line 3 of 'f'"));
        assert!(found("\u{feff}name,city\nAna,Rome\n\u{feff}name,city").contains("line 3 of 'f'"));
        for text in ["name\nAna\nname\n", "name,city\nAna,Rome\nsurname,city\nname,city name\n"] {
            assert_eq!(found(text), "", "{text}");
        }
    }
}
