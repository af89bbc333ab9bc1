//! Values as Spark's readers and writers of CSV and JSON files spell them. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, RecordBatch, StringArray, StructArray};
use datafusion::error::Result;
use lake_engine_base::zone::{Zone, day_of};

pub use crate::formats::TimeOptions;
use crate::formats::TimeWriter;
use crate::json::write::write_lines;
use crate::pattern::Pattern;
use crate::{string_casts, written};

/// Parses dates and timestamps by patterns, or else as casts do.
#[derive(Debug)]
pub struct TimeParser {
    zone: Zone,
    date: Option<Pattern>,
    timestamp: Option<Pattern>,
    timestamp_ntz: Option<Pattern>,
}

impl TimeParser {
    /// # Errors
    /// For an invalid pattern.
    pub fn new(options: TimeOptions<'_>) -> Result<Self> {
        Ok(Self {
            zone: options.zone,
            date: options.date.map(Pattern::new).transpose()?,
            timestamp: options.timestamp.map(Pattern::new).transpose()?,
            timestamp_ntz: options.timestamp_ntz.map(Pattern::new).transpose()?,
        })
    }

    /// Whether dates have a pattern.
    pub fn has_date_pattern(&self) -> bool {
        self.date.is_some()
    }

    /// Days since the epoch.
    pub fn date(&self, text: &str) -> Option<i32> {
        match &self.date {
            Some(pattern) => pattern.read(text).map(|(local, _)| day_of(local)),
            None => written::date(text),
        }
    }

    /// Microseconds since the epoch.
    pub fn timestamp(&self, text: &str) -> Option<i64> {
        let (local, zone) = self.timestamp.as_ref().map_or_else(|| written::local(text), |by| by.read(text))?;
        Some(zone.unwrap_or(self.zone).instant(local))
    }

    /// Microseconds of a wall-clock time. A string with a zone is none.
    pub fn timestamp_ntz(&self, text: &str) -> Option<i64> {
        let (local, zone) = self.timestamp_ntz.as_ref().map_or_else(|| written::local(text), |by| by.read(text))?;
        zone.is_none().then_some(local)
    }
}

/// The values of a column as CSV has them, without quotes.
///
/// # Errors
/// For an invalid pattern, or a timestamp out of range.
pub fn csv_strings(column: &ArrayRef, times: TimeOptions<'_>) -> Result<StringArray> {
    TimeWriter::from_options(times)?.texts(column)
}

/// The values of a column as a cast to string gives them.
///
/// # Errors
/// For a type without such a cast.
pub fn cast_strings(column: &ArrayRef, zone: Zone) -> Result<StringArray> {
    Ok(string_casts::written(column, &zone.to_string())?.as_string::<i32>().clone())
}

/// One JSON object for each row, followed by `line_end`. With `keeps_nulls`, fields that are NULL are written, too.
///
/// # Errors
/// As [`csv_strings`].
pub fn json_lines(rows: &RecordBatch, times: TimeOptions<'_>, keeps_nulls: bool, line_end: &str) -> Result<String> {
    let objects: ArrayRef = Arc::new(StructArray::from(rows.clone()));
    write_lines(&objects, TimeWriter::from_options(times)?, keeps_nulls, line_end)
}
