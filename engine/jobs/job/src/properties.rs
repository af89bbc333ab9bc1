//! Table properties: Delta's own ones are checked, so that none is written that nobody honours. Pure.
//!
//! Values are checked by the rules of their readers: a value that a reader cannot parse is ignored by it without a
//! word, and so is a property that our writer does not know.

use std::time::Duration;

use crate::code::Code;
use crate::suggest::closest;

/// What a property's value looks like.
#[derive(Clone, Copy)]
enum Kind {
    Boolean,
    /// A whole number above zero.
    Count,
    /// -1 for all.
    IndexedColumns,
    ColumnNames,
    CheckpointPolicy,
    Interval,
    /// An interval during which the last run number of a job must not be forgotten.
    TransactionInterval,
    Compression,
    /// Other formats whose metadata the table gets.
    Formats,
}

/// The property that lists the columns with statistics.
pub const STATS_COLUMNS: &str = "delta.dataSkippingStatsColumns";

/// What our writer honours, or leaves to programs that clean the table up.
const KNOWN: [(&str, Kind); 17] = [
    ("delta.appendOnly", Kind::Boolean),
    ("delta.checkpoint.writeStatsAsJson", Kind::Boolean),
    ("delta.checkpoint.writeStatsAsStruct", Kind::Boolean),
    ("delta.checkpointInterval", Kind::Count),
    ("delta.checkpointPolicy", Kind::CheckpointPolicy),
    ("delta.dataSkippingNumIndexedCols", Kind::IndexedColumns),
    (STATS_COLUMNS, Kind::ColumnNames),
    ("delta.deletedFileRetentionDuration", Kind::Interval),
    ("delta.enableChangeDataFeed", Kind::Boolean),
    ("delta.enableDeletionVectors", Kind::Boolean),
    ("delta.enableExpiredLogCleanup", Kind::Boolean),
    ("delta.enableIcebergCompatV2", Kind::Boolean),
    ("delta.enableTypeWidening", Kind::Boolean),
    ("delta.logRetentionDuration", Kind::Interval),
    ("delta.parquet.compression.codec", Kind::Compression),
    ("delta.setTransactionRetentionDuration", Kind::TransactionInterval),
    ("delta.universalFormat.enabledFormats", Kind::Formats),
];

/// Properties of Delta that our writer would not honour, and what to do.
const NOT_HONOURED: [(&str, &str); 18] = [
    ("delta.autoOptimize", COMPACTION),
    ("delta.autoOptimize.autoCompact", COMPACTION),
    ("delta.autoOptimize.optimizeWrite", COMPACTION),
    ("delta.columnMapping.maxColumnId", MAPPING),
    ("delta.columnMapping.mode", MAPPING),
    ("delta.compatibility.symlinkFormatManifest.enabled", "no manifests are written"),
    ("delta.enableIcebergCompatV1", ICEBERG),
    ("delta.enableIcebergCompatV3", ICEBERG),
    ("delta.enableInCommitTimestamps", BY_STATEMENT),
    ("delta.enableRowTracking", BY_STATEMENT),
    ("delta.isolationLevel", "every commit is checked against those before it"),
    ("delta.minReaderVersion", PROTOCOL),
    ("delta.minWriterVersion", PROTOCOL),
    ("delta.parquet.format.version", "files are of version 1"),
    ("delta.randomPrefixLength", "paths of data files are those of Hive"),
    ("delta.randomizeFilePrefixes", "paths of data files are those of Hive"),
    ("delta.targetFileSize", "the key target_file_size of the table says it"),
    ("delta.tuneFileSizesForRewrites", COMPACTION),
];

const BY_STATEMENT: &str = "only CREATE TABLE and ALTER TABLE switch it on";
const COMPACTION: &str = "files are closed at target_file_size, and merged by `lake table optimize`";
const ICEBERG: &str =
    "'delta.universalFormat.enabledFormats' = 'iceberg' gives a table the metadata of Iceberg's version 2";
const MAPPING: &str = "tables are created without column mapping; those that have it are written";
const PROTOCOL: &str = "the protocol follows from the columns and properties";

/// What the key of a constraint begins with.
pub const CONSTRAINT: &str = "delta.constraints.";
const FEATURE: &str = "delta.feature.";

/// Delta's own readers forget the run numbers of jobs after this time; the same run could be committed twice then.
const LEAST_TRANSACTION_RETENTION: Duration = Duration::from_secs(30 * 86_400);
/// Longer ones are mistakes, and too long for some readers' arithmetic.
const LONGEST_INTERVAL: Duration = Duration::from_secs(1_000 * 366 * 86_400);

/// The spelling of a property of Delta that is written in another case; any other key as it is.
pub fn property_spelling(key: &str) -> &str {
    let mut known = KNOWN.iter().map(|(known, _)| *known).chain(NOT_HONOURED.iter().map(|(known, _)| *known));
    known.find(|known| known.eq_ignore_ascii_case(key)).unwrap_or(key)
}

/// What is wrong with a property of Delta that is no constraint.
pub fn problem(key: &str, value: &str) -> Option<(Code, String)> {
    let why = NOT_HONOURED.iter().find(|(known, _)| *known == key).map(|(_, why)| *why);
    if let Some(why) = why.or_else(|| key.starts_with(FEATURE).then_some(PROTOCOL)) {
        let message = format!("property '{key}' is not honoured by this version of lake: {why}; leave it out");
        return Some((Code::NotSupported, message));
    }
    let Some((_, kind)) = KNOWN.iter().find(|(known, _)| *known == key) else {
        return Some((Code::UnknownKey, format!("Delta has no property '{key}'")));
    };
    let expected = kind.check(value).err()?;
    Some((Code::InvalidValue, format!("expected {expected}, found '{value}'")))
}

/// The columns that a list in [`STATS_COLUMNS`] names.
pub fn column_names(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(|name| name.trim().trim_matches('`'))
}

/// The property of Delta that `key` was probably meant to be.
pub fn suggestion(key: &str) -> Option<String> {
    closest(key, KNOWN.iter().map(|(known, _)| *known).chain(NOT_HONOURED.iter().map(|(known, _)| *known)))
}

impl Kind {
    /// # Errors
    /// What is expected, when `value` is not it.
    fn check(self, value: &str) -> Result<(), String> {
        let (fits, expected) = match self {
            Self::Boolean => (matches!(value, "true" | "false"), "true or false"),
            Self::Count => (value.parse::<i64>().is_ok_and(|count| count > 0), "a whole number above zero"),
            Self::IndexedColumns => {
                (value.parse::<i64>().is_ok_and(|count| count >= -1), "a number of columns, or -1 for all")
            }
            Self::ColumnNames => (column_names(value).all(|name| !name.is_empty()), "names separated by commas"),
            Self::CheckpointPolicy => (matches!(value, "classic" | "v2"), "classic or v2"),
            Self::Compression => {
                let codecs = ["snappy", "zstd", "gzip", "lz4", "none", "uncompressed"];
                (codecs.contains(&value), "snappy, zstd, gzip, lz4 or none")
            }
            Self::Formats => (matches!(value, "iceberg" | ""), "iceberg"),
            Self::Interval => (interval(value).is_some(), INTERVAL),
            Self::TransactionInterval => {
                let enough = interval(value).is_some_and(|time| time >= LEAST_TRANSACTION_RETENTION);
                (enough, "at least \"interval 30 days\": by the run numbers it keeps, no run is committed twice")
            }
        };
        if fits { Ok(()) } else { Err(expected.to_owned()) }
    }
}

const INTERVAL: &str = "a duration such as \"interval 30 days\", in units from nanoseconds to weeks";

/// Delta's way to write a duration.
fn interval(text: &str) -> Option<Duration> {
    let mut words = text.split_whitespace();
    if words.next() != Some("interval") {
        return None;
    }
    let number: u64 = words.next()?.parse().ok()?;
    let unit = words.next()?;
    if words.next().is_some() {
        return None;
    }
    let seconds = |each: u64| number.checked_mul(each).map(Duration::from_secs);
    let time = match unit {
        "nanosecond" | "nanoseconds" => Some(Duration::from_nanos(number)),
        "microsecond" | "microseconds" => Some(Duration::from_micros(number)),
        "millisecond" | "milliseconds" => Some(Duration::from_millis(number)),
        "second" | "seconds" => seconds(1),
        "minute" | "minutes" => seconds(60),
        "hour" | "hours" => seconds(3_600),
        "day" | "days" => seconds(86_400),
        "week" | "weeks" => seconds(604_800),
        _ => None,
    };
    time.filter(|time| *time <= LONGEST_INTERVAL)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn intervals_are_written_as_delta_reads_them() {
        assert_eq!(interval("interval 30 days"), Some(LEAST_TRANSACTION_RETENTION));
        assert_eq!(interval(" interval  2 week"), Some(Duration::from_secs(14 * 86_400)));
        for text in [
            "",
            "30 days",
            "interval",
            "interval 30",
            "interval -1 days",
            "interval 1 month",
            "interval 1.5 days",
            "interval 1 day 2 hours",
            "INTERVAL 1 day",
            "interval 99999999999999 weeks",
        ] {
            assert_eq!(interval(text), None, "{text:?}");
        }
    }

    #[test]
    fn no_property_is_both_honoured_and_not() {
        let mut all: Vec<&str> =
            KNOWN.iter().map(|(key, _)| *key).chain(NOT_HONOURED.iter().map(|(key, _)| *key)).collect();
        all.sort_unstable();
        let count = all.len();
        all.dedup();
        assert_eq!(all.len(), count);
    }
}
