//! Header lines: names, and how a file's fields map to the table's columns. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use arrow::datatypes::FieldRef;
use lake_engine_base::{EngineError, Result};
use lake_proto::quantity::counted;

use super::tokenize::first_record;
use super::{CsvFormat, preamble};
use crate::encoding::HEAD_BYTES;
use crate::schema;
use crate::text::{self, BYTE_ORDER_MARK, mark_length};

/// Where a table's columns are in the records of one file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in super::super) struct Layout {
    /// Fields of a record.
    pub width: usize,
    /// A record may end after so many: those behind them have no name.
    pub least: usize,
    /// Per table column its field; `None` = the file does not have it, so it is NULL.
    pub fields: Vec<Option<usize>>,
    /// Fields of the header that no column takes, when their rows have to be rescued for it.
    pub unknown: Vec<String>,
    /// Fields without a name that no column takes: they have no values.
    pub unnamed: Vec<usize>,
}

impl Layout {
    /// How many fields a sound record has.
    pub(super) fn widths(&self) -> RangeInclusive<usize> {
        self.least..=self.width
    }
}

/// The start of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in super::super) struct Head {
    /// The names of its fields; none where the source has no headers, or the file nothing.
    pub names: Vec<String>,
    /// Where its records begin.
    pub data_start: usize,
    /// Lines above the header that are no part of the table.
    pub titles: usize,
}

/// What stands before the records of a file: its mark, titles, its header. `None` when more bytes are needed. `columns`:
/// those of the table, which a header is known by when they are declared.
pub(in super::super) fn read(text: &[u8], format: &CsvFormat, columns: &[FieldRef], is_last: bool) -> Option<Head> {
    if text.len() < BYTE_ORDER_MARK.len() && !is_last {
        return None;
    }
    let mut start = mark_length(text);
    let after = |start: usize| text.get(start..).unwrap_or_default();
    if let Some((_, length)) = preamble::separator_line(after(start)) {
        start += length;
    }
    let above = match format.options.skip_rows {
        Some(rows) => preamble::after_rows(after(start), rows, is_last)?,
        None if format.options.header => {
            let is_declared = |name: &str| columns.iter().any(|column| column.name().eq_ignore_ascii_case(name));
            // Every reading of a file has to find the same titles, however much of it is there.
            let head = text.get(..HEAD_BYTES).unwrap_or(text).get(start..).unwrap_or_default();
            let is_whole = is_last && text.len() < HEAD_BYTES;
            preamble::titles(head, &format.dialect, is_whole, |name| format.is_declared && is_declared(name))
        }
        None => 0,
    };
    let titles = memchr::memchr_iter(b'\n', after(start).get(..above).unwrap_or_default()).count();
    start += above;
    if !format.options.header {
        return Some(Head { names: Vec::new(), data_start: start, titles });
    }
    match first_record(after(start), &format.dialect, is_last) {
        Some((names, next)) => Some(Head { names, data_start: start + next, titles }),
        None => is_last.then(|| Head { names: Vec::new(), data_start: text.len(), titles }),
    }
}

impl Head {
    /// Where the table's columns are; `None` for a file without a header that should have one.
    ///
    /// # Errors
    /// As [`layout`], also for a header that is a record.
    pub(in super::super) fn layout(
        &self,
        columns: &[FieldRef],
        format: &CsvFormat,
        file: &str,
    ) -> Result<Option<Layout>> {
        if !format.options.header {
            return Ok(Some(by_position(columns)));
        }
        if self.names.is_empty() {
            return Ok(None);
        }
        if let Some(first) = &format.found.first_header {
            first.refuse_record(&self.names, columns, format.is_declared, file)?;
        }
        layout(columns, &self.names, format.is_declared, file).map(Some)
    }
}

/// Column names of a header: trimmed, `_c<position>` where empty, none twice.
///
/// # Errors
/// `invalid-job` naming the file and the name.
pub(in super::super) fn column_names(header: &[String], file: &str) -> Result<Vec<String>> {
    let names: Vec<String> = named_by_place(header).collect();
    schema::check_names(names.iter().map(String::as_str), &format!("the header of '{file}'")).map_err(|error| {
        let count = counted(names.len(), "column");
        let is_doubtful = header.iter().any(|name| preamble::is_value(name.trim()));
        let doubt = if is_doubtful { "; if a later line is the header, set csv = { skip_rows = … }" } else { "" };
        let message = format!("{}, or declare a schema of {count}, as lake init does{doubt}", error.0.message);
        EngineError::new(error.class(), error.code(), message)
    })?;
    Ok(names)
}

/// The same, with a number behind a name that was there before.
pub(super) fn distinct_names(header: &[String]) -> Vec<String> {
    let mut taken = BTreeSet::new();
    let mut distinct = Vec::with_capacity(header.len());
    for name in named_by_place(header) {
        let numbered = (2_u64..).map(|number| format!("{name}_{number}"));
        let free = std::iter::once(name.clone()).chain(numbered).find(|name| taken.insert(name.to_lowercase()));
        distinct.extend(free);
    }
    distinct
}

fn named_by_place(header: &[String]) -> impl Iterator<Item = String> {
    header.iter().enumerate().map(|(at, name)| match name.trim() {
        "" => format!("_c{at}"),
        name => name.to_owned(),
    })
}

/// The layout of a file without a header: fields by position.
pub(in super::super) fn by_position(columns: &[FieldRef]) -> Layout {
    let (width, fields) = (columns.len(), (0..columns.len()).map(Some).collect());
    Layout { width, least: width, fields, unknown: Vec::new(), unnamed: Vec::new() }
}

/// The layout of a file with a header. An inferred schema is matched by name; what it lacks is `unknown`, what the file
/// lacks is NULL. A declared one is matched by name when the header has all its names, or has no others; else by
/// position unless a name stands elsewhere (a silent mix-up).
///
/// # Errors
/// `invalid-job` (code `csv-header`) naming the file, what it has and what was expected.
pub(in super::super) fn layout(
    columns: &[FieldRef],
    header: &[String],
    is_declared: bool,
    file: &str,
) -> Result<Layout> {
    if is_declared { declared(columns, header, file) } else { inferred(columns, header, file) }
}

fn inferred(columns: &[FieldRef], header: &[String], file: &str) -> Result<Layout> {
    let names = column_names(header, file)?;
    let positions: BTreeMap<String, usize> =
        names.iter().enumerate().map(|(at, name)| (name.to_lowercase(), at)).collect();
    let fields: Vec<Option<usize>> =
        columns.iter().map(|column| positions.get(&column.name().to_lowercase()).copied()).collect();
    let taken: BTreeSet<usize> = fields.iter().flatten().copied().collect();
    let is_taken = |at: &usize| taken.contains(at);
    let is_unnamed = |at: usize| header.get(at).is_some_and(|name| name.trim().is_empty());
    let unnamed = (0..names.len()).filter(|at| !is_taken(at) && is_unnamed(*at)).collect();
    let width = names.len();
    let least = named(header).max(fields.iter().flatten().max().map_or(0, |last| last + 1));
    let unknown =
        names.into_iter().enumerate().filter(|(at, _)| !is_taken(at) && !is_unnamed(*at)).map(|(_, name)| name);
    Ok(Layout { width, least, unknown: unknown.collect(), unnamed, fields })
}

/// Number of fields without those at the end that have no name: spreadsheets put separators there.
pub(super) fn named(header: &[String]) -> usize {
    header.iter().rposition(|name| !name.trim().is_empty()).map_or(0, |last| last + 1)
}

fn declared(columns: &[FieldRef], header: &[String], file: &str) -> Result<Layout> {
    let width = header.len();
    let mut places: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for (at, name) in header.iter().enumerate() {
        places.entry(name.trim().to_lowercase()).or_default().push(at);
    }
    let found: Vec<&[usize]> = columns
        .iter()
        .map(|column| places.get(&column.name().to_lowercase()).map(Vec::as_slice).unwrap_or_default())
        .collect();
    let fields: Vec<Option<usize>> = found.iter().map(|places| places.first().copied()).collect();
    let is_clear = found.iter().all(|places| places.len() < 2);
    let by_name = |fields| Layout { width, least: named(header), fields, unknown: Vec::new(), unnamed: Vec::new() };
    if is_clear && fields.iter().all(Option::is_some) {
        return Ok(by_name(fields));
    }
    // The names of a header that has one twice are no names: the declared ones take their place.
    let in_place = found.iter().enumerate().all(|(at, places)| places.is_empty() || places.contains(&at));
    if in_place && (width == columns.len() || named(header) == columns.len()) {
        return Ok(by_position(columns));
    }
    let has_other_names =
        header.iter().enumerate().any(|(at, name)| !name.trim().is_empty() && !fields.contains(&Some(at)));
    if is_clear && !has_other_names && fields.iter().any(Option::is_some) {
        return Ok(by_name(fields));
    }
    let expected: Vec<&str> = columns.iter().map(|column| column.name().as_str()).collect();
    Err(EngineError::invalid(
        "csv-header",
        format!(
            "the header of '{file}' is {}, expected the declared columns {}; declare the columns by the header's names, \
             or all {width} in its order",
            text::shown(&header.join(",")),
            text::shown(&expected.join(","))
        ),
    ))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::datatypes::{DataType, Field};
    use lake_job::CsvOptions;

    use super::*;

    fn columns(names: &[&str]) -> Vec<FieldRef> {
        names.iter().map(|name| Arc::new(Field::new(*name, DataType::Utf8View, true))).collect()
    }

    fn header(names: &[&str]) -> Vec<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    #[test]
    fn declared_columns_match_by_name_or_in_place_and_never_mix() {
        let ab = columns(&["a", "b"]);
        let fields = |names: &[&str]| layout(&ab, &header(names), true, "f").map(|layout| layout.fields);
        assert_eq!(fields(&["B", "x", " a "]).unwrap(), [Some(2), Some(0)]);
        assert_eq!(fields(&["a", "y"]).unwrap(), [Some(0), Some(1)]);
        assert_eq!(fields(&["x", "y"]).unwrap(), [Some(0), Some(1)]);
        assert_eq!(fields(&["x", "x"]).unwrap(), [Some(0), Some(1)]);
        assert_eq!(fields(&["b", "b"]).unwrap(), [Some(0), Some(1)]);
        assert_eq!(fields(&["b"]).unwrap(), [None, Some(0)], "a file from before the column was there");
        assert_eq!(fields(&["x", "y", "", ""]).unwrap(), [Some(0), Some(1)], "separators at the end name nothing");
        for wrong in [&["x", "a"][..], &["a", "x", "z"], &["x", "y", "z"], &["a", "a", "b"], &["x"]] {
            assert_eq!(fields(wrong).unwrap_err().code(), "csv-header", "{wrong:?}");
        }
    }

    #[test]
    fn inferred_columns_match_by_name_and_know_what_they_do_not_know() {
        let layout = layout(&columns(&["a", "b"]), &header(&["c", "b", ""]), false, "f").unwrap();
        let expected =
            Layout { width: 3, least: 2, fields: vec![None, Some(1)], unknown: vec!["c".to_owned()], unnamed: vec![2] };
        assert_eq!(layout, expected);
    }

    #[test]
    fn a_header_is_found_after_mark_comments_titles_and_the_line_of_the_separator() {
        let options = CsvOptions { comment: Some('#'), ..CsvOptions::default() };
        let format = CsvFormat::of(&options).unwrap();
        let read = |text: &str, is_last| super::read(text.as_bytes(), &format, &[], is_last);
        let head = |data_start, titles| Some(Head { names: header(&["a", "b"]), data_start, titles });
        assert_eq!(read("\u{feff}# hello\n\na,b\n1,2\n", true), head(16, 0));
        assert_eq!(read("sep=,\na,b\n1,2\n", true), head(10, 0));
        assert_eq!(read("title\n\na,b\n1,2\n", true), head(11, 2));
        assert_eq!(read("a,", false), None);
        assert_eq!(read("", true), Some(Head { names: vec![], data_start: 0, titles: 0 }));
        let skipping = CsvFormat::of(&CsvOptions { skip_rows: Some(1), ..CsvOptions::default() }).unwrap();
        assert_eq!(super::read(b"x,y\na,b\n1,2\n", &skipping, &[], true), head(8, 1));
    }

    #[test]
    fn names_are_distinct_and_never_empty() {
        let error = column_names(&header(&["a", "A"]), "f").unwrap_err().to_string();
        assert!(error.contains("'A' twice") && error.contains("schema") && !error.contains("skip_rows"), "{error}");
        let error = column_names(&header(&["EXTF", "700", "", "20260101", "20260101"]), "f").unwrap_err().to_string();
        assert!(error.contains("'20260101' twice") && error.contains("skip_rows"), "{error}");
        assert_eq!(column_names(&header(&["", "x"]), "f").unwrap(), ["_c0", "x"]);
        assert_eq!(distinct_names(&header(&["a", "", " A ", "a_2", "a"])), ["a", "_c1", "A_2", "a_2_2", "a_3"]);
    }
}
