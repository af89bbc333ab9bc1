//! CSV as Spark reads it: fields by position, whatever the header says. Edge.

pub(super) mod infer;
mod records;

use arrow::array::{Array, ArrayRef, AsArray, RecordBatch, StringViewArray};
use arrow::compute::kernels::cmp::eq;
use arrow::compute::nullif;
use arrow::datatypes::DataType;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_functions::records::scalars::ScalarParser;
use lake_engine_functions::records::{CsvSyntax, CsvValues, FieldBuffer};
use lake_kernels::csv::{Fields, plain_columns};
use lake_proto::ErrorClass;

use self::records::Records;
use super::Options;
use super::rows::RowPlan;
use super::text::Cursor;
use crate::lines::{Decoded, RecordDecoder, Window};
use crate::text::Place;

/// The decoder of one piece.
pub(super) struct CsvDecoder {
    syntax: CsvSyntax,
    plan: RowPlan,
    scalars: ScalarParser,
    values: CsvValues,
    awaits_header: bool,
    checks_header: bool,
    /// Another header than this one is a record. Spark infers types that way, so files with different headers have only strings.
    only_header: Option<Vec<String>>,
    cursor: Cursor,
    records: Records,
}

impl CsvDecoder {
    pub(super) fn new(plan: RowPlan, options: &Options) -> Result<Self> {
        Ok(Self {
            syntax: CsvSyntax::new(options)?,
            records: Records::new(plan.fields.len()),
            plan,
            scalars: ScalarParser::new(options)?,
            values: CsvValues::new(options),
            awaits_header: options.flag("header", false)?,
            checks_header: !options.flag("enforceSchema", true)?,
            only_header: None,
            cursor: Cursor::default(),
        })
    }

    /// Passes one line at the start of the file, which is the header unless it is blank or a comment. Returns `false` if the line
    /// counts as a record instead.
    fn pass_header(&mut self, window: &Window<'_>, file: &str) -> Result<bool> {
        let mut header = FieldBuffer::default();
        let line = self.cursor.rest(window).and_then(|rest| self.syntax.record(rest, window.is_last, &mut header));
        let Some((_, next)) = line else { return Ok(true) };
        let found = to_strings(&header);
        self.awaits_header = found.is_empty();
        if !self.awaits_header && self.only_header.as_ref().is_some_and(|only| *only != found) {
            return Ok(false);
        }
        self.cursor.advance(window, next);
        if self.awaits_header || !self.checks_header {
            return Ok(true);
        }
        let expected: Vec<&str> = self.plan.fields.iter().map(|field| field.name().as_str()).collect();
        let (found, expected) = (found.join(", "), expected.join(", "));
        if found.to_lowercase() == expected.to_lowercase() {
            return Ok(true);
        }
        let message = format!(
            "CSV header does not conform to the schema: '{file}' has {found}, expected {expected}; correct one, or set enforceSchema"
        );
        Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::BadFile, message))
    }

    /// Finds the next records, and returns the text that the plain ones are in.
    fn find_records<'a>(&mut self, window: &Window<'a>) -> &'a str {
        let (start, shape) = (self.cursor, self.records.shape(&self.syntax));
        self.records.fill(window, &mut self.cursor, &self.syntax, shape);
        if let Ok(text) = std::str::from_utf8(window.bytes.get(..self.cursor.at).unwrap_or_default()) {
            return text;
        }
        // The general parser replaces bytes that are not UTF-8.
        self.cursor = start;
        self.records = Records::new(self.records.width);
        self.records.fill(window, &mut self.cursor, &self.syntax, None);
        ""
    }

    fn batch(&self, bytes: &[u8], text: &str, file: &str) -> Result<RecordBatch> {
        let Records { spans, parsed, width, .. } = &self.records;
        let mut malformed = Vec::new();
        if self.plan.counts_fields {
            let ragged =
                parsed.iter().enumerate().filter(|(_, own)| own.as_ref().is_some_and(|own| own.len() != *width));
            malformed.extend(ragged.map(|(row, _)| row));
        }
        let mut columns = self.plain_columns(text)?;
        for (at, (field, column)) in self.plan.fields.iter().zip(&mut columns).enumerate() {
            if column.is_none() && self.plan.is_parsed.get(at) == Some(&true) {
                let cells = (0..spans.len()).map(|row| self.values.value(self.records.field(text, row, at)?));
                *column = Some(self.scalars.column(field.data_type(), cells, &mut malformed)?);
            }
        }
        self.plan.assemble(spans.len(), &columns, malformed, file, |row| {
            let raw = spans.get(row).and_then(|(start, end)| bytes.get(*start as usize..*end as usize));
            String::from_utf8_lossy(raw.unwrap_or_default())
        })
    }

    /// For each field its array, where the kernel can build it.
    fn plain_columns(&self, text: &str) -> Result<Vec<Option<ArrayRef>>> {
        let Records { bounds, parsed, width, .. } = &self.records;
        let Some(quote) = self.syntax.quote.filter(|_| parsed.is_empty() && self.values.empty_value.is_empty()) else {
            return Ok(vec![None; *width]);
        };
        // To the kernel a value in quotes is never NULL.
        let has_quotes = memchr::memchr(quote, text.as_bytes()).is_some();
        let may_misread = has_quotes && self.values.null_value.bytes().any(|byte| byte.is_ascii_digit());
        let mut wanted = Vec::with_capacity(*width);
        for (at, (field, is_parsed)) in self.plan.fields.iter().zip(&self.plan.is_parsed).enumerate() {
            let has_pattern = *field.data_type() == DataType::Date32 && self.scalars.times.has_date_pattern();
            wanted.push((*is_parsed && !has_pattern && !may_misread).then_some((at, field.data_type())));
        }
        let null_value = Some(self.values.null_value.as_str()).filter(|value| !value.is_empty());
        let mut columns = plain_columns(Fields { text, bounds, width: *width, quote, null_value }, &wanted);
        for column in
            columns.iter_mut().flatten().filter(|column| has_quotes && *column.data_type() == DataType::Utf8View)
        {
            let is_null = eq(column.as_string_view(), &StringViewArray::new_scalar(&self.values.null_value))?;
            if is_null.true_count() > 0 {
                *column = nullif(column.as_ref(), &is_null)?;
            }
        }
        Ok(columns)
    }
}

impl RecordDecoder for CsvDecoder {
    fn decode(&mut self, window: Window<'_>, place: &Place<'_>) -> Result<Decoded> {
        if !self.syntax.detect_line_end(window.bytes, window.is_last) {
            return Ok(Decoded { consumed: 0, batch: None, reached_end: false });
        }
        self.cursor.rewind(&window);
        let batch = if self.awaits_header && place.piece_start == 0 && self.pass_header(&window, place.file)? {
            None
        } else {
            let text = self.find_records(&window);
            Some(self.batch(window.bytes, text, place.file)?)
        };
        Ok(Decoded { consumed: self.cursor.at, batch, reached_end: self.cursor.is_past_piece(&window) })
    }
}

fn to_strings(fields: &FieldBuffer) -> Vec<String> {
    (0..fields.ranges.len()).map(|at| fields.get(at).unwrap_or_default().to_owned()).collect()
}
