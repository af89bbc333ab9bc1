//! The table properties that a statement may set: those of jobs, and those that only Spark's programs have. Pure.

use std::collections::BTreeMap;

use lake_engine_base::{EngineError, Result};
use lake_engine_delta::schema::constraints::CONSTRAINT;
use lake_engine_delta::schema::definition::{MAPPING_MODE, is_protocol_property};
use lake_engine_delta::schema::protocol::{COMMIT_TIMESTAMPS, TRACKS_ROWS};
use lake_engine_iceberg::partition::HIDDEN_PARTITIONING;
use lake_engine_iceberg::properties::OLDEST_VERSION;
use lake_job::{SENSITIVE, property_spelling};
use lake_job_sql::check_property;

use crate::maintain::AUTO_COMPACT;

const BOOLEAN: &[&str] = &["true", "false"];
const OFF: &[&str] = &["false"];

/// What statements take besides the properties of jobs, with the values. All but the first four change no result: they say how
/// files are laid out, or ask for less than every commit does.
const CHOICES: [(&str, &[&str]); 13] = [
    (COMMIT_TIMESTAMPS, BOOLEAN),
    (TRACKS_ROWS, BOOLEAN),
    (MAPPING_MODE, &["none", "name", "id"]),
    (AUTO_COMPACT, &["true", "false", "auto", "legacy"]),
    ("delta.autoOptimize", BOOLEAN),
    ("delta.autoOptimize.optimizeWrite", BOOLEAN),
    ("delta.compatibility.symlinkFormatManifest.enabled", OFF),
    ("delta.enableIcebergCompatV1", OFF),
    ("delta.enableIcebergCompatV3", OFF),
    ("delta.isolationLevel", &["Serializable", "WriteSerializable"]),
    ("delta.randomizeFilePrefixes", BOOLEAN),
    ("delta.randomPrefixLength", &["1", "2", "3", "4", "5", "6", "7", "8"]),
    ("delta.tuneFileSizesForRewrites", BOOLEAN),
];

/// The properties as a table stores them. Delta's own keys and values count in any case.
///
/// # Errors
/// `invalid-job` (code `delta-property`) for one that would not be honoured, and for a value that readers would ignore.
pub fn normalize(properties: &BTreeMap<String, String>) -> Result<BTreeMap<String, String>> {
    let normal = |(key, value): (&String, &String)| {
        let key = property_spelling(key);
        Ok((
            key.to_owned(),
            normal_value(key, value).map_err(|message| EngineError::invalid("delta-property", message))?,
        ))
    };
    properties.iter().map(normal).collect()
}

/// Whether the files or the log of a table depend on a property, so that it stays when the others are replaced or unset.
pub fn is_structural(key: &str) -> bool {
    let prefixes = ["lake.", "delta.columnMapping.", "delta.rowTracking", "delta.inCommitTimestamp", COMMIT_TIMESTAMPS];
    prefixes.iter().any(|prefix| key.starts_with(prefix))
}

fn normal_value(key: &str, value: &str) -> Result<String, String> {
    let lower = key.to_ascii_lowercase();
    // The empty list takes all marks away, and keeps statements from adding new ones.
    if lower.starts_with("lake.")
        && (key, value) != (SENSITIVE, "")
        && ![HIDDEN_PARTITIONING, OLDEST_VERSION].contains(&key)
    {
        let or_empty = if key == SENSITIVE { ", and set it with ALTER TABLE" } else { "" };
        return Err(format!("'{key}' is kept by Lake itself: leave it out{or_empty}"));
    }
    if !lower.starts_with("delta.") || is_protocol_property(key) {
        return Ok(value.to_owned());
    }
    if let Some((_, choices)) = CHOICES.iter().find(|(known, _)| *known == key) {
        let choice = choices.iter().find(|choice| choice.eq_ignore_ascii_case(value));
        let expected = || format!("'{key}' takes {}, found '{value}'", choices.join(" or "));
        return choice.map(|choice| (*choice).to_owned()).ok_or_else(expected);
    }
    let small = value.trim().to_ascii_lowercase();
    if key == "delta.targetFileSize" {
        return bytes(&small)
            .map(|bytes| bytes.to_string())
            .ok_or_else(|| format!("'{key}' takes a size such as 128mb, found '{value}'"));
    }
    let Err(problem) = check_property(key, value) else { return Ok(value.to_owned()) };
    let mut spellings = [format!("interval {small}"), small].into_iter();
    let is_valid = |value: &String| {
        !key.starts_with(CONSTRAINT) && !key.ends_with("Columns") && check_property(key, value).is_ok()
    };
    spellings.find(is_valid).ok_or(problem)
}

fn bytes(size: &str) -> Option<u64> {
    let digits = size.trim_end_matches(char::is_alphabetic);
    let unit = size.strip_prefix(digits)?.trim_end_matches('b');
    let (_, factor) =
        [("", 1), ("k", 1 << 10), ("m", 1 << 20), ("g", 1 << 30)].into_iter().find(|(name, _)| *name == unit)?;
    digits.parse::<u64>().ok()?.checked_mul(factor).filter(|bytes| *bytes > 0)
}
