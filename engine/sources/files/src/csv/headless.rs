//! First lines that are records, where the job expects a header. Pure.
//!
//! Parts of a file that was cut into several have no header. Their first records would be lost, and with them the names of the
//! others. The driver looks at its samples, and each task at the file that it reads.

use arrow::datatypes::FieldRef;
use lake_engine_base::{EngineError, Result};
use serde::{Deserialize, Serialize};

use super::header::Head;
use super::preamble;
use crate::columns::is_text;
use crate::infer::Sample;
use crate::text;

/// The header of a source's first file, with which those of the others are compared. Travels in plans.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FirstHeader {
    file: String,
    names: Vec<String>,
}

impl FirstHeader {
    /// Of the first file that has one.
    pub(super) fn of(files: &[(&Sample, Head)]) -> Option<Self> {
        let (sample, head) = files.iter().find(|(_, head)| !head.names.is_empty())?;
        Some(Self { file: sample.name.clone(), names: head.names.clone() })
    }

    /// What the author should know of files whose first line has none of these names.
    ///
    /// # Errors
    /// As [`Self::refuse_record`].
    pub(super) fn note(
        &self,
        files: &[(&Sample, Head)],
        columns: &[FieldRef],
        is_declared: bool,
    ) -> Result<Option<String>> {
        for (sample, head) in files {
            self.refuse_record(&head.names, columns, is_declared, &sample.name)?;
        }
        // Where declared names take the place of the headers, it does not matter what those say.
        let is_doubtful = |names: &[String]| {
            let is_named = !is_declared || (has_column(&self.names, columns) && !has_column(names, columns));
            is_named && !names.is_empty() && self.is_unlike(names)
        };
        Ok(files.iter().find(|(_, head)| is_doubtful(&head.names)).map(|(sample, _)| {
            format!(
                "the first line of '{}' was taken for its header, and has none of the names in '{}'; if it is a record, \
                 write the header there, too; a path such as \"folder/*.csv\" leaves other files out",
                sample.name, self.file
            )
        }))
    }

    /// # Errors
    /// `invalid-job` (code `csv-header`) when the first `line` of a file has none of these names, but a number or a date.
    pub(super) fn refuse_record(
        &self,
        line: &[String],
        columns: &[FieldRef],
        is_declared: bool,
        file: &str,
    ) -> Result<()> {
        if line.len() != self.names.len() || !self.is_unlike(line) || (is_declared && has_column(line, columns)) {
            return Ok(());
        }
        // The types of columns do not help where all are declared as text.
        let beside_names = || any_value(line).filter(|_| any_value(&self.names).is_none());
        let Some(value) = value_among(line, columns).or_else(beside_names) else { return Ok(()) };
        let remedy = match doubted(&self.names, columns, is_declared) {
            Some(_) => "set csv = { header = false }, or csv = { skip_rows = 0 } if these lines are headers",
            None => "write the header there, too, or read files without one as a source with csv = { header = false }",
        };
        let message = format!(
            "the first line of '{file}' looks like a record: it has {} and none of the names in '{}'; {remedy}",
            text::shown(value),
            self.file
        );
        Err(EngineError::invalid("csv-header", message))
    }

    /// Whether a line has none of the names.
    fn is_unlike(&self, line: &[String]) -> bool {
        let is_known = |name: &String| {
            let name = name.trim();
            !name.is_empty() && self.names.iter().any(|known| known.trim().eq_ignore_ascii_case(name))
        };
        line != self.names && !line.iter().any(is_known)
    }
}

/// What the author should know of a header that may be a record: a name of it is a value of its own column.
pub(super) fn doubt(header: &[String], columns: &[FieldRef], is_declared: bool, file: &str) -> Option<String> {
    Some(format!(
        "the first line of '{file}' was taken for its header, and {} looks like a value; if the line is a record, set \
         csv = {{ header = false }}",
        text::shown(doubted(header, columns, is_declared)?)
    ))
}

fn doubted<'a>(header: &'a [String], columns: &[FieldRef], is_declared: bool) -> Option<&'a str> {
    value_among(header, columns).filter(|_| !(is_declared && has_column(header, columns)))
}

fn has_column(line: &[String], columns: &[FieldRef]) -> bool {
    line.iter().any(|name| columns.iter().any(|column| column.name().eq_ignore_ascii_case(name.trim())))
}

/// The field of a line that is a value of the column in its place.
fn value_among<'a>(line: &'a [String], columns: &[FieldRef]) -> Option<&'a str> {
    let is_time = |name: &str| name.contains(['-', '/', ':']) || name.matches('.').count() > 1;
    let is_doubtful = |pair: &(&str, &FieldRef)| {
        let (name, column) = *pair;
        let data_type = column.data_type();
        // Columns of numbers are often called by a day.
        !is_text(data_type) && !data_type.is_null() && data_type.is_numeric() != is_time(name) && is_value(name)
    };
    line.iter().map(|name| name.trim()).zip(columns).find(is_doubtful).map(|(name, _)| name)
}

fn any_value(line: &[String]) -> Option<&str> {
    line.iter().map(|name| name.trim()).find(|name| is_value(name))
}

/// Columns are often called by a year.
fn is_value(name: &str) -> bool {
    preamble::is_value(name) && !matches!(name.parse::<u16>(), Ok(1900..=2100))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::datatypes::{DataType, Field};

    use super::*;

    #[test]
    fn a_header_that_may_be_a_record_is_doubted() {
        let table = |names: [&str; 2]| -> Vec<FieldRef> {
            let types = [DataType::Int64, DataType::Utf8View];
            names.into_iter().zip(types).map(|(name, kind)| Arc::new(Field::new(name, kind, true))).collect()
        };
        let is_doubtful = |names: [&str; 2], columns, is_declared| {
            doubt(&names.map(str::to_owned), &table(columns), is_declared, "f").is_some()
        };
        assert!(is_doubtful(["1", "Ana"], ["1", "Ana"], false));
        assert!(is_doubtful(["1", "Ana"], ["id", "name"], true));
        assert!(!is_doubtful(["id", "5"], ["id", "5"], false));
        assert!(!is_doubtful(["2025", "land"], ["2025", "land"], false));
        assert!(!is_doubtful(["2025-01", "land"], ["2025-01", "land"], false));
        assert!(!is_doubtful(["5", "name"], ["id", "name"], true));
    }
}
