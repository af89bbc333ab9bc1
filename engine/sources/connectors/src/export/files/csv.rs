//! Rows as CSV by RFC 4180. As in Spark and PostgreSQL, NULL is nothing and an empty string is two quotes. Pure.

use std::collections::BTreeSet;

use arrow::array::{Array, RecordBatch};
use arrow::util::display::{ArrayFormatter, FormatOptions};
use lake_engine_base::Result;
use lake_engine_base::spreadsheet::escape_formulas;

/// One file under way.
pub(in crate::export) struct CsvEncoder {
    needs_header: bool,
    delimiter: char,
    quote: char,
    escape_formulas: Option<bool>,
    /// Columns with formulas, where the job has not chosen what becomes of them.
    with_formulas: BTreeSet<String>,
    has_null_line: bool,
}

impl CsvEncoder {
    pub(super) fn new(needs_header: bool, delimiter: char, quote: char, escape_formulas: Option<bool>) -> Self {
        Self { needs_header, delimiter, quote, escape_formulas, with_formulas: BTreeSet::new(), has_null_line: false }
    }

    /// # Errors
    /// For a value that has no text.
    pub(super) fn write(&mut self, batch: &RecordBatch, out: &mut Vec<u8>) -> Result<()> {
        let (fields, options) = (batch.schema_ref().fields(), FormatOptions::default());
        let (mut lines, mut value) = (String::new(), String::new());
        if std::mem::take(&mut self.needs_header) {
            for (at, field) in fields.iter().enumerate() {
                lines.extend((at > 0).then_some(self.delimiter));
                self.write_string(field.name(), field.name(), &mut lines);
            }
            lines.push('\n');
        }
        let mut columns = Vec::with_capacity(fields.len());
        for (field, values) in fields.iter().zip(batch.columns()) {
            columns.push((field, values.logical_nulls(), ArrayFormatter::try_new(values.as_ref(), &options)?));
        }
        for row in 0..batch.num_rows() {
            let start = lines.len();
            for (at, (field, nulls, formatter)) in columns.iter().enumerate() {
                lines.extend((at > 0).then_some(self.delimiter));
                if nulls.as_ref().is_some_and(|nulls| nulls.is_null(row)) {
                    continue;
                }
                value.clear();
                formatter.value(row).write(&mut value)?;
                if field.data_type().is_primitive() {
                    self.write_value(&value, &mut lines);
                } else {
                    self.write_string(field.name(), &value, &mut lines);
                }
            }
            // Most readers pass over an empty line, and the row would be lost.
            if lines.len() == start {
                self.has_null_line = true;
                self.write_value("", &mut lines);
            }
            lines.push('\n');
        }
        out.extend_from_slice(lines.as_bytes());
        Ok(())
    }

    pub(super) fn warnings(&self) -> Vec<String> {
        let formulas = self.with_formulas.iter().map(|name| {
            format!(
                "column '{name}' has text that a spreadsheet would run as a formula: csv = {{ escape_formulas = true }} puts an \
                 apostrophe before it, and false keeps it without this warning"
            )
        });
        let null = "NULL in the only column is written as an empty string, because readers pass over empty lines: export a \
                    second column to keep them apart";
        formulas.chain(self.has_null_line.then(|| null.to_owned())).collect()
    }

    fn write_string(&mut self, column: &str, value: &str, lines: &mut String) {
        let others: &[char] = if (self.delimiter, self.quote) == (',', '"') { &[';', '\t'] } else { &[';', '\t', ','] };
        let is_checked = self.escape_formulas.unwrap_or_else(|| !self.with_formulas.contains(column));
        let mut escaped = if is_checked { escape_formulas(value, others) } else { None };
        if self.escape_formulas.is_none() && escaped.take().is_some() {
            self.with_formulas.insert(column.to_owned());
        }
        self.write_value(escaped.as_deref().unwrap_or(value), lines);
    }

    fn write_value(&self, value: &str, lines: &mut String) {
        if !value.is_empty() && !value.contains([self.delimiter, self.quote, '\n', '\r']) {
            lines.push_str(value);
            return;
        }
        lines.push(self.quote);
        for letter in value.chars() {
            if letter == self.quote {
                lines.push(letter);
            }
            lines.push(letter);
        }
        lines.push(self.quote);
    }
}
