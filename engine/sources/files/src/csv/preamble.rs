//! What stands above a table: titles, export details, a line that tells Excel the separator. Pure.
//!
//! Files of one source may differ in it, so every reader finds it out by itself, from the same first bytes.

use std::collections::BTreeSet;

use super::dialect::Dialect;
use super::evidence::{Evidence, kind_of};
use super::header::named;
use super::tokenize::first_record;
use crate::kind::Kind;

/// Lines above a header that are looked at.
const MOST_TITLES: usize = 20;
/// Records that are looked at in all.
const RECORDS: usize = 50;

/// The separator that a first line `sep=;` names, and where the next line begins.
pub(super) fn separator_line(text: &[u8]) -> Option<(u8, usize)> {
    let line_end = memchr::memchr(b'\n', text).unwrap_or(text.len());
    let line = text.get(..line_end)?;
    let line = line.strip_suffix(b"\r").unwrap_or(line);
    // Saved again by a spreadsheet, it is quoted, or followed by the separators of the table's other columns.
    let line = line.strip_prefix(b"\"").unwrap_or(line);
    match line.strip_prefix(b"sep=").or_else(|| line.strip_prefix(b"SEP="))? {
        [separator, rest @ ..] if rest.iter().all(|byte| byte == separator || *byte == b'"') => {
            Some((*separator, (line_end + 1).min(text.len())))
        }
        _ => None,
    }
}

/// Where the line after `rows` lines begins; `None` when the text ends before.
pub(super) fn after_rows(text: &[u8], rows: u32, is_last: bool) -> Option<usize> {
    let mut next = 0;
    for _ in 0..rows {
        match memchr::memchr(b'\n', text.get(next..).unwrap_or_default()) {
            Some(at) => next += at + 1,
            None => return is_last.then_some(text.len()),
        }
    }
    Some(next)
}

/// Where the header begins, when it is plain that lines above it are no part of the table: they fill at most half of its
/// columns, and below them are a complete header and records as wide as it, either after an empty line or with numbers
/// or dates where the header has names. Otherwise 0. `is_known` says whether a name is one of the declared columns:
/// then its line is the header.
pub(super) fn titles(text: &[u8], dialect: &Dialect, is_last: bool, is_known: impl Fn(&str) -> bool) -> usize {
    let Some((first, end)) = first_record(text, dialect, is_last) else { return 0 };
    if first.iter().any(|name| is_known(name.trim())) {
        return 0;
    }
    let mut records = vec![(0, first)];
    let mut next = end;
    while records.len() < RECORDS {
        next += empty_lines(text.get(next..).unwrap_or_default());
        let Some((fields, length)) = first_record(text.get(next..).unwrap_or_default(), dialect, is_last) else {
            break;
        };
        if records.len() < MOST_TITLES && fields.len() > 1 && fields.iter().all(|name| is_known(name.trim())) {
            return next;
        }
        records.push((next, fields));
        next += length;
        if let [(_, first), (start, second)] = records.as_slice()
            && *start == end
            && first.len() > 1
            && filled(first) != 2
            && first.len() >= second.len()
            && first.iter().skip(1).all(|name| !name.trim().is_empty())
        {
            // As good as all files. A column of row numbers may have no name. Two names may be a key and its value.
            return 0;
        }
    }
    let headers: Vec<usize> = (1..records.len().min(MOST_TITLES))
        .filter(|at| {
            let (above, table) = records.split_at(*at);
            let is_apart = above.last().is_some_and(|(_, fields)| filled(fields) == 0)
                || table.first().and_then(|(start, _)| text.get(..*start)).is_some_and(ends_with_empty_line);
            let names = table.first().map_or(0, |(_, header)| named(header));
            is_table(table, is_apart) && above.iter().all(|(_, fields)| filled(fields) * 2 <= names)
        })
        .collect();
    // Keys and values above the table look like a header of two columns, too.
    let named_all = headers.iter().find(|at| records.get(**at..).is_some_and(names_all_columns));
    named_all.or_else(|| headers.first()).and_then(|at| records.get(*at)).map_or(0, |(start, _)| *start)
}

/// How many fields the records of a text have: as many as the first one, unless that is a control line. `declared` is the number
/// of declared columns. `None` without a record.
pub(super) fn usual_width(mut text: &[u8], dialect: &Dialect, is_last: bool, declared: Option<usize>) -> Option<usize> {
    let mut widths: Vec<usize> = Vec::new();
    while widths.len() < RECORDS
        && let Some((fields, length)) = first_record(text, dialect, is_last)
    {
        let first = widths.first().copied().unwrap_or(fields.len());
        // Neither delimiters at the end of a line nor a decimal comma make more columns.
        let is_number =
            first == 1 && declared.is_none() && dialect.delimiter == b',' && Evidence::is_typed(&fields.join(","));
        let is_same = is_number || (named(&fields)..=fields.len()).contains(&first);
        widths.push(if is_same { first } else { fields.len() });
        text = text.get(length..).unwrap_or_default();
    }
    let count = |width: usize| widths.iter().filter(|other| **other == width).count();
    let first = *widths.first()?;
    let usual = match declared {
        Some(width) => (count(width) > 0).then_some(width),
        None => widths.iter().copied().find(|width| count(*width) * 2 > widths.len()),
    };
    // The last line may be a control line, too.
    let is_odd = widths.iter().skip(1).rev().skip(1).all(|width| *width != first);
    Some(usual.filter(|_| is_odd).unwrap_or(first))
}

/// Length of the empty lines that a text begins with.
fn empty_lines(text: &[u8]) -> usize {
    let mut length = 0;
    loop {
        match text.get(length..) {
            Some([b'\n', ..]) => length += 1,
            Some([b'\r', b'\n', ..]) => length += 2,
            _ => return length,
        }
    }
}

fn ends_with_empty_line(text: &[u8]) -> bool {
    text.ends_with(b"\n\n") || text.ends_with(b"\n\r\n")
}

fn filled(fields: &[String]) -> usize {
    fields.iter().filter(|field| !field.trim().is_empty()).count()
}

/// Whether a text is a number, a date or a time in whatever form, and no name.
pub(super) fn is_value(text: &str) -> bool {
    let has_digit = text.bytes().any(|byte| byte.is_ascii_digit());
    (has_digit && !text.contains(char::is_alphabetic)) || !matches!(kind_of(text), Kind::Null | Kind::Text)
}

/// Whether the records are a header with its data. One that stands apart needs no values of other types than its names.
fn is_table(records: &[(usize, Vec<String>)], is_apart: bool) -> bool {
    let [(_, header), data @ ..] = records else { return false };
    let names = named(header);
    let distinct: BTreeSet<String> = header.iter().take(names).map(|name| name.to_lowercase()).collect();
    // A header that has a name twice is found where it stands apart, so that the message is about that name.
    let is_clear = is_apart || distinct.len() == names;
    if names < 2 || !is_clear || header.iter().take(names).any(|name| is_value(name.trim())) {
        return false;
    }
    let same: Vec<&Vec<String>> =
        data.iter().map(|(_, fields)| fields).filter(|fields| fields.len() == header.len()).collect();
    // The last line may be a total or the end of a quotation.
    let is_stable = !same.is_empty() && same.len() + 1 + data.len() / 10 >= data.len();
    let has_value = |fields: &&Vec<String>| fields.iter().take(names).any(|value| is_value(value.trim()));
    is_stable && (is_apart || same.iter().any(has_value))
}

/// Whether at most half of the records have values beyond the last name of their header.
fn names_all_columns(records: &[(usize, Vec<String>)]) -> bool {
    let [(_, header), data @ ..] = records else { return false };
    let beyond = data.iter().filter(|(_, fields)| named(fields) > named(header)).count();
    beyond * 2 <= data.len()
}

#[cfg(test)]
mod tests {
    use lake_job::CsvOptions;

    use super::*;

    fn header(text: &str) -> &str {
        let dialect = Dialect::new(&CsvOptions::default()).unwrap();
        text[titles(text.as_bytes(), &dialect, true, |name| name == "known")..].lines().next().unwrap()
    }

    #[test]
    fn lines_above_a_header_are_passed_where_that_is_plain() {
        for above in [
            "Sales report,,\n,,\n",
            "Sales report\n\n",
            "# Exported: 2026-01-05\n# By: Ana\n",
            "Details,,\n",
            "```csv\n",
            "Report of March, 2026\n,,,\n",
            "Report;March,2026\n\nFrom:,2026-01-01\n\n",
        ] {
            assert_eq!(header("Customers\n\nname,city\nAna,Rome\n"), "name,city");
            assert_eq!(
                header(&format!("{above}id,name,city,at\n1,x,,2026-01-01\n2,y,z,2026-01-02\nTotal\n")),
                "id,name,city,at"
            );
        }
        assert_eq!(header("Umsatz,,\nTag,Betrag,Text\n31.12.2025,\"1,5\",Miete\n"), "Tag,Betrag,Text");
        assert_eq!(header("Report,x\n\nid,note,a,note\n1,x,y,z\n"), "id,note,a,note");
    }

    #[test]
    fn keys_and_values_above_a_table_are_no_header() {
        let table = "day,payee,text,amount\n31.12.2025,Ana,rent,-900\n30.12.2025,Bo,,12\nTotal,,,-888\n";
        for above in [
            "Account:,DE12 3456,,\nPeriod:,01.12.2025 - 31.12.2025,,\n\n",
            "Statement,,,\nAccount:,DE12 3456,,\nPeriod:,01.12.2025 - 31.12.2025,,\n\n",
            "Account,DE123456\nPeriod:,01.12.2025 - 31.12.2025\n\"\"\n",
        ] {
            assert_eq!(header(&format!("{above}{table}")), "day,payee,text,amount", "{above}");
        }
        // A last column without a name is no reason to look further.
        assert_eq!(header("Report,,\n\nid,name,\n1,x,new\n2,y,old\n"), "id,name,");
    }

    #[test]
    fn a_first_line_that_may_be_a_header_stays_one() {
        for text in [
            "id,name\n1,x\n",
            "id\n1\n2\n",
            "cell,day,drops,,\na1,2026-01-01,3,,\n",
            ",a,b\n0,1,2\n",
            "note\nhello, world\nbye, moon\n",
            "a,b\nx,1,2\ny,3,4\n",
            "known\nid,name\n1,x\n",
            "id,,\nx,y,z\n",
            "name,note,,\nAna,n/a,,\nBo,5,,\n",
            ",amount\nAna,n/a\nBo,5\n",
            "name,city\n\nAna,Rome\nBo,Oslo\n",
            "a\n",
            "",
        ] {
            assert_eq!(header(&format!("{text}\n")), text.lines().next().unwrap_or_default(), "{text}");
        }
    }

    #[test]
    fn a_line_may_name_the_separator() {
        assert_eq!(separator_line(b"sep=;\r\na;b\r\n"), Some((b';', 7)));
        assert_eq!(separator_line(b"\"sep=,\"\na,b\n"), Some((b',', 8)));
        assert_eq!(separator_line(b"sep=,,,\na,b\n"), Some((b',', 8)));
        assert_eq!(separator_line(b"separator,b\n"), None);
        assert_eq!(separator_line(b"sep=ab\n"), None);
        assert_eq!(after_rows(b"x\n\na,b\n", 2, false), Some(3));
        assert_eq!(after_rows(b"x", 2, true), Some(1));
        assert_eq!(after_rows(b"x", 2, false), None);
    }
}
