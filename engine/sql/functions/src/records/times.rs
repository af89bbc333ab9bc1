//! Dates and timestamps in records, by the patterns of the options. Pure.

use arrow::array::{Array, ArrayRef, AsArray, StringArray};
use arrow::compute::cast;
use arrow::datatypes::{DataType, TimestampMicrosecondType};
use datafusion::common::exec_err;
use datafusion::error::Result;
use lake_engine_base::zone::{Zone, day_of};

use super::Options;
use crate::call::OnError;
use crate::legacy_casts::java_decimals;
use crate::pattern::{ParsedZone, Pattern};
use crate::times::timestamp;
use crate::{string_casts, written};

/// Parses dates and timestamps by patterns, or else as casts do.
#[derive(Debug)]
pub struct TimeParser {
    zone: Zone,
    date: Option<Pattern>,
    timestamp: Option<Pattern>,
    timestamp_ntz: Option<Pattern>,
    is_of_call: bool,
    on_error: OnError,
}

impl TimeParser {
    /// # Errors
    /// For an invalid pattern.
    pub fn new(options: &Options) -> Result<Self> {
        let fails_fast = options.get("mode").is_some_and(|mode| mode.eq_ignore_ascii_case("FAILFAST"));
        Ok(Self {
            zone: options.zone()?,
            date: options.get("dateFormat").map(Pattern::new).transpose()?,
            timestamp: options.get("timestampFormat").map(Pattern::new).transpose()?,
            timestamp_ntz: options.get("timestampNTZFormat").map(Pattern::new).transpose()?,
            is_of_call: options.get(Options::OF_CALL).is_some(),
            on_error: if fails_fast { OnError::Fail } else { OnError::Null },
        })
    }

    /// Whether dates have a pattern.
    pub fn has_date_pattern(&self) -> bool {
        self.date.is_some()
    }

    /// # Errors
    /// For a string that gave no value of the type, if the policy of its pattern asks for one.
    pub(super) fn check_invalid(&self, text: &str, data_type: &DataType) -> Result<()> {
        let pattern = if *data_type == DataType::Date32 { &self.date } else { &self.timestamp };
        pattern.as_ref().map_or(Ok(()), |pattern| pattern.parse(text, self.on_error).map(drop))
    }

    /// Days since the epoch.
    pub fn date(&self, text: &str) -> Option<i32> {
        match &self.date {
            Some(pattern) => pattern.read(text, self.on_error).map(|(local, _)| day_of(local)),
            None => written::date(text),
        }
    }

    /// Microseconds since the epoch.
    pub fn timestamp(&self, text: &str) -> Option<i64> {
        let Some(pattern) = &self.timestamp else {
            return written::instant(text, &self.zone)
                .filter(|_| self.is_of_call || !written::has_zone_without_seconds(text));
        };
        let (local, zone) = pattern.read(text, self.on_error)?;
        Some(zone.unwrap_or(ParsedZone::Named(self.zone)).instant(local))
    }

    /// Microseconds of a wall-clock time. A string with a zone is none.
    pub fn timestamp_ntz(&self, text: &str) -> Option<i64> {
        match &self.timestamp_ntz {
            Some(pattern) => {
                pattern.read(text, self.on_error).and_then(|(local, zone)| zone.is_none().then_some(local))
            }
            None => written::local(text).and_then(|(local, zone)| zone.is_none().then_some(local)),
        }
    }
}

/// Writes dates and times by the patterns of the options, or as ISO 8601 has them.
#[derive(Debug)]
pub(crate) struct TimeWriter {
    zone: Zone,
    date: Pattern,
    time: Pattern,
    /// That of times without a zone.
    wall_clock: Pattern,
}

impl TimeWriter {
    pub(crate) fn new(options: &Options) -> Result<Self> {
        Ok(Self {
            zone: options.zone()?,
            date: Pattern::for_writing(options.get("dateFormat").unwrap_or("yyyy-MM-dd"))?,
            time: Pattern::for_writing(options.get("timestampFormat").unwrap_or("yyyy-MM-dd'T'HH:mm:ss.SSSXXXXX"))?,
            wall_clock: Pattern::for_writing(options.get("timestampNTZFormat").unwrap_or("yyyy-MM-dd'T'HH:mm:ss.SSS"))?,
        })
    }

    pub(crate) const fn zone(&self) -> &Zone {
        &self.zone
    }

    /// The values of a column; all but dates and times as a cast has them without ANSI mode.
    pub(crate) fn texts(&self, column: &ArrayRef) -> Result<StringArray> {
        let (pattern, zone) = match column.data_type() {
            DataType::Date32 => (&self.date, Zone::UTC),
            DataType::Timestamp(_, None) => (&self.wall_clock, Zone::UTC),
            DataType::Timestamp(_, Some(_)) => (&self.time, self.zone),
            DataType::Decimal128(..) => return java_decimals(column.as_primitive()),
            _ => return Ok(string_casts::written(column, "UTC")?.as_string::<i32>().clone()),
        };
        let write = |moment: i64| -> Result<String> {
            let mut text = String::new();
            match pattern.write(moment, &zone, &mut text) {
                Some(()) => Ok(text),
                None => exec_err!("a time is out of range: {moment} microseconds since 1970"),
            }
        };
        let moments = cast(column, &timestamp())?;
        moments.as_primitive::<TimestampMicrosecondType>().iter().map(|moment| moment.map(write).transpose()).collect()
    }
}
