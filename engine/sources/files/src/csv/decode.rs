//! CSV records to columns: one pass finds the fields, then each column is built by itself from the text. `lake_kernels`
//! builds the columns whose values are all plain, and the loops here build the others. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, new_null_array};
use arrow::datatypes::{DataType, Field};
use lake_engine_base::{EngineError, Result};
use lake_job::ParseMode;
use lake_kernels::csv::{Fields, plain_columns};
use lake_proto::quantity::counted;
use parking_lot::Mutex;

use super::CsvFormat;
use super::boundary::Progress;
use super::dialect::{Dialect, unquote};
use super::evidence::is_code;
use super::header::Layout;
use super::infer::hint;
use super::lossy::is_changed_by_double;
use super::spelling::Spelling;
use super::tokenize::{Limits, Malformed, Records, tokenize_joining};
use crate::columns::{Cells, ColumnBuilder};
use crate::lines::{Decoded, RecordDecoder, Window};
use crate::text::{self, Fault, Place, TextPlan, shown};
use crate::totals::is_total;

/// Rows of which all columns are built before the next ones.
const GROUP_ROWS: usize = 512;

/// The decoder of one piece.
pub(in super::super) struct CsvDecoder {
    format: Arc<CsvFormat>,
    plan: Arc<TextPlan>,
    layout: Layout,
    /// Per table column how its values are written, when not plainly.
    spellings: Vec<Option<Spelling>>,
    records: Records,
    pub(super) progress: Arc<Mutex<Progress>>,
}

impl CsvDecoder {
    /// A decoder for records laid out as `layout`.
    ///
    /// # Errors
    /// `invalid-job` for a pattern of dates that is none.
    pub(super) fn new(format: Arc<CsvFormat>, plan: Arc<TextPlan>, layout: Layout) -> Result<Self> {
        let spellings = plan.columns.iter().map(|column| format.spelling(column)).collect::<Result<_>>()?;
        let records = Records::default();
        Ok(Self { format, plan, layout, spellings, records, progress: Arc::default() })
    }

    fn tokenize(&mut self, window: &Window<'_>, limits: Limits) {
        let has_joined =
            tokenize_joining(window.bytes, &self.format.dialect, &self.layout.widths(), limits, &mut self.records);
        let mut progress = self.progress.lock();
        progress.has_joined |= has_joined;
        progress.offset = window.offset + self.records.consumed as u64;
    }

    /// How the cells of a table column are read.
    fn cell(&self, index: usize, field: &Field) -> Cell<'_> {
        let found = &self.format.found;
        match (self.spellings.get(index).and_then(Option::as_ref), field.data_type()) {
            (Some(spelling), _) => Cell::Spelled(spelling),
            (None, DataType::Int64) if found.is_sampled => Cell::Whole,
            (None, DataType::Float64) if found.is_sampled && found.exact.contains(&field.name().to_lowercase()) => {
                Cell::Exact
            }
            (None, _) => Cell::Plain,
        }
    }

    /// For each table column its array, where all its values are plain.
    fn plain(&self, text: &str) -> Vec<Option<ArrayRef>> {
        let wanted = self.plan.columns.iter().enumerate().map(|(index, column)| {
            let is_spelled = self.spellings.get(index).is_some_and(Option::is_some);
            let is_wanted = self.format.dialect.is_plain() && self.plan.decodes(index) && !is_spelled;
            Some((self.layout.fields.get(index).copied().flatten().filter(|_| is_wanted)?, column.data_type()))
        });
        let (bounds, width) = self.records.bounds();
        let (quote, null_value) = (self.format.dialect.quote, self.format.options.null_value.as_deref());
        plain_columns(Fields { text, bounds, width, quote, null_value }, &wanted.collect::<Vec<_>>())
    }

    fn columns(&self, text: &str, faults: &mut Vec<Fault>) -> Result<Vec<Option<ArrayRef>>> {
        let rows = self.records.len();
        let mut columns = Vec::with_capacity(self.plan.columns.len());
        let plain = self.plain(text);
        for (index, (field, built)) in self.plan.columns.iter().zip(&plain).enumerate() {
            let place = self.layout.fields.get(index).copied().flatten();
            columns.push(match place.filter(|_| self.plan.decodes(index) && built.is_none()) {
                Some(place) => {
                    let written = self.cell(index, field);
                    Some((
                        ColumnBuilder::new(field.data_type(), rows, &self.plan.zone)?,
                        self.cells(text, place),
                        written,
                    ))
                }
                None => None,
            });
        }
        let mut failed = Vec::new();
        let mut hinted = vec![false; columns.len()];
        let mut scratch = String::new();
        // All columns of few rows at a time: their text and offsets stay in the cache.
        for start in (0..rows).step_by(GROUP_ROWS) {
            let group = start..(start + GROUP_ROWS).min(rows);
            for (index, column) in columns.iter_mut().enumerate() {
                let Some((builder, cells, written)) = column else { continue };
                match written {
                    Cell::Plain => builder.append(cells, group.clone(), &mut failed),
                    Cell::Whole => builder.append(&GuardedCells(*cells, is_code), group.clone(), &mut failed),
                    Cell::Exact => {
                        builder.append(&GuardedCells(*cells, is_changed_by_double), group.clone(), &mut failed)
                    }
                    Cell::Spelled(spelling) => {
                        let cells = SpelledCells { cells: *cells, spelling };
                        builder.append(&cells, group.clone(), &mut failed);
                    }
                }
                for row in failed.drain(..) {
                    let text = cells.get(row, &mut scratch).unwrap_or_default();
                    // Programs that quote every value write NULL as "" or quote its text; others write blanks.
                    if text.trim().is_empty() || cells.null_value == Some(text) {
                        continue;
                    }
                    let mut found = shown(text);
                    // The message names the first one.
                    if let Some(hinted @ false) = hinted.get_mut(index) {
                        *hinted = true;
                        let field = self.plan.columns.get(index);
                        found += &field.and_then(|field| hint(field.data_type(), text)).unwrap_or_default();
                    }
                    faults.push(Fault { row, column: Some(index), found });
                }
            }
        }
        let decoded = columns.into_iter().zip(plain).enumerate().map(|(index, (column, built))| match column {
            Some((builder, ..)) => Some(builder.finish()),
            None if built.is_some() => built,
            // Not in this file.
            None if self.plan.decodes(index) => {
                self.plan.columns.get(index).map(|field| new_null_array(field.data_type(), rows))
            }
            None => None,
        });
        Ok(decoded.collect())
    }

    fn cells<'a>(&'a self, text: &'a str, field: usize) -> CsvCells<'a> {
        CsvCells {
            text,
            records: &self.records,
            field,
            dialect: &self.format.dialect,
            null_value: self.format.options.null_value.as_deref(),
        }
    }

    /// The first record that is a total, where the source has such.
    fn first_total(&self, bytes: &[u8]) -> Option<usize> {
        let name = self.format.found.totals.as_ref()?;
        let column = self.plan.columns.iter().position(|column| column.name() == name)?;
        let text = std::str::from_utf8(bytes.get(..self.records.consumed)?).ok()?;
        let (cells, mut scratch) = (self.cells(text, (*self.layout.fields.get(column)?)?), String::new());
        let is_word = |value: &str| value.trim_start().starts_with(char::is_alphabetic) && is_total(value);
        (0..self.records.len()).find(|row| cells.get(*row, &mut scratch).is_some_and(is_word))
    }

    fn malformed(&self, text: &str, faults: &mut Vec<Fault>) {
        let found = |malformed: Malformed| match malformed {
            Malformed::TooFew(found) if found >= self.layout.least => None,
            Malformed::TooFew(found) | Malformed::TooMany(found) => {
                Some(format!("expected {}, found {found}", counted(self.layout.width, "field")))
            }
            Malformed::OpenQuote if self.format.dialect.multiline => {
                Some("a quoted field is not closed before the file ends".to_owned())
            }
            Malformed::OpenQuote => Some(
                "a quoted field is not closed before the line ends; where values have line breaks, set \
                 csv = { multiline = true }"
                    .to_owned(),
            ),
            Malformed::AfterQuote => Some("a quoted field is followed by text before the next delimiter".to_owned()),
        };
        let fault =
            |(row, malformed): &(usize, Malformed)| Some(Fault { row: *row, column: None, found: found(*malformed)? });
        faults.extend(self.records.malformed.iter().filter_map(fault));
        for field in &self.layout.unnamed {
            let (cells, mut scratch) = (self.cells(text, *field), String::new());
            let has_value = |row: &usize| cells.get(*row, &mut scratch).is_some_and(|value| !value.trim().is_empty());
            let found = format!("a value in field {}, for which the header has no name", field + 1);
            let fault = |row| Fault { row, column: None, found: found.clone() };
            faults.extend((0..self.records.len()).filter(has_value).map(fault));
        }
        if !self.layout.unknown.is_empty() {
            let found = format!(
                "the file has columns that its source, or the table that it fills, does not have: {}",
                shown(&self.layout.unknown.join(","))
            );
            faults.extend((0..self.records.len()).map(|row| Fault { row, column: None, found: found.clone() }));
        }
    }
}

impl RecordDecoder for CsvDecoder {
    fn decode(&mut self, window: Window<'_>, place: &Place<'_>) -> Result<Decoded> {
        if !self.layout.unknown.is_empty() && self.plan.mode != ParseMode::Permissive {
            return Err(EngineError::invalid(
                "csv-header",
                format!(
                    "'{}' has columns that the files the schema was inferred from do not have: {}; declare the schema",
                    place.file,
                    shown(&self.layout.unknown.join(","))
                ),
            ));
        }
        let limits = Limits { records: self.plan.batch_rows, owned_until: window.owned_until, is_last: window.is_last };
        self.tokenize(&window, limits);
        // A batch ends before a total, which is then passed by itself.
        let total = self.first_total(window.bytes);
        if let Some(row) = total {
            let limits = Limits { records: row.max(1), ..limits };
            self.tokenize(&window, limits);
        }
        let consumed = self.records.consumed;
        let reached_end = self.records.reached_end;
        let bytes = window.bytes.get(..consumed).unwrap_or_default();
        let text = text::utf8(bytes, place)?;
        let rows = self.records.len();
        let mut batch = None;
        if rows > 0 && total != Some(0) {
            let mut faults = Vec::new();
            self.malformed(text, &mut faults);
            let decoded = self.columns(text, &mut faults)?;
            let raw = |row| text.get(self.records.span(row)).unwrap_or_default();
            let whereabouts = |row| place.describe(bytes, self.records.span(row).start);
            batch = Some(self.plan.assemble(rows, &decoded, &faults, raw, whereabouts)?);
        }
        Ok(Decoded { consumed, batch, reached_end })
    }
}

/// One field of every record.
#[derive(Clone, Copy)]
pub(super) struct CsvCells<'a> {
    pub(super) text: &'a str,
    pub(super) records: &'a Records,
    pub(super) field: usize,
    pub(super) dialect: &'a Dialect,
    /// Unquoted text that means NULL.
    pub(super) null_value: Option<&'a str>,
}

impl Cells for CsvCells<'_> {
    #[inline]
    fn get<'a>(&'a self, row: usize, scratch: &'a mut String) -> Option<&'a str> {
        let (start, end, is_quoted) = self.records.field(row, self.field);
        if start >= end {
            return None;
        }
        let raw = self.text.get(start..end)?;
        if is_quoted || self.dialect.trims || self.null_value.is_some() {
            return self.value(raw, is_quoted, scratch);
        }
        Some(raw)
    }
}

impl CsvCells<'_> {
    /// The value of a cell that may be quoted, NULL or between blanks. A function of its own, because the compiler inlines
    /// `get` into the loops over rows only while it is small.
    #[inline(never)]
    fn value<'a>(&'a self, raw: &'a str, is_quoted: bool, scratch: &'a mut String) -> Option<&'a str> {
        let raw = if self.dialect.trims { raw.trim() } else { raw };
        if is_quoted {
            return unquote(raw, self.dialect, scratch);
        }
        if raw.is_empty() || self.null_value == Some(raw) { None } else { Some(raw) }
    }
}

/// How the cells of a column are read.
enum Cell<'a> {
    /// As they stand.
    Plain,
    /// As whole numbers, which the sample had throughout.
    Whole,
    /// As doubles, which kept all values of the sample.
    Exact,
    /// Brought into plain form first.
    Spelled(&'a Spelling),
}

/// Numbers by a sample. A text of which the function says that it would lose a part is none.
struct GuardedCells<'a, F>(CsvCells<'a>, F);

impl<F: Fn(&str) -> bool> Cells for GuardedCells<'_, F> {
    #[inline]
    fn get<'a>(&'a self, row: usize, scratch: &'a mut String) -> Option<&'a str> {
        self.0.get(row, scratch).map(|text| if (self.1)(text) { "" } else { text })
    }
}

struct SpelledCells<'a> {
    cells: CsvCells<'a>,
    spelling: &'a Spelling,
}

impl Cells for SpelledCells<'_> {
    fn get<'a>(&'a self, row: usize, scratch: &'a mut String) -> Option<&'a str> {
        let mut unquoted = String::new();
        let value = self.cells.get(row, &mut unquoted)?;
        // An empty text is no value of any type that has a spelling, so it is reported.
        Some(self.spelling.plain(value, scratch).unwrap_or_default())
    }
}
