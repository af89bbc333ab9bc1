//! The properties of a Delta table that has Iceberg metadata, and Iceberg's own. Pure.

use std::collections::BTreeMap;

use lake_engine_base::{EngineError, Result};

/// With the value `iceberg`, a table gets Iceberg metadata. Delta Lake calls this UniForm.
pub const UNIVERSAL_FORMAT: &str = "delta.universalFormat.enabledFormats";
/// Stands for that key in the log of a table without [`COMPATIBILITY`], to which Spark would refuse every commit.
pub const LOGGED_FORMAT: &str = "lake.universalFormat.enabledFormats";
/// Binds all writers to files that readers of Iceberg understand.
pub const COMPATIBILITY: &str = "delta.enableIcebergCompatV2";
/// Versions before this one have no snapshots any more.
pub const OLDEST_VERSION: &str = "lake.iceberg.oldestVersion";
/// Raises the number of snapshots that the metadata has.
pub const MIN_SNAPSHOTS: &str = "history.expire.min-snapshots-to-keep";
/// The key of the name mapping among the properties of Iceberg's metadata.
pub const NAME_MAPPING: &str = "schema.name-mapping.default";

/// Iceberg's properties of which Lake follows only these values.
const FIXED: [(&str, &[&str]); 4] = [
    ("format-version", &["1", "2"]),
    ("write.format.default", &["parquet"]),
    ("write.wap.enabled", &["false"]),
    ("gc.enabled", &["true"]),
];
const ELSEWHERE: [&str; 4] =
    ["write.data.path", "write.metadata.path", "write.location-provider.impl", "encryption.key-id"];

/// Whether a table with these properties gets Iceberg metadata.
pub fn has_metadata(properties: &BTreeMap<String, String>) -> bool {
    let formats =
        properties.get(UNIVERSAL_FORMAT).or(properties.get(LOGGED_FORMAT)).map(String::as_str).unwrap_or_default();
    formats.split(',').any(|format| format.trim().eq_ignore_ascii_case("iceberg"))
}

/// The properties as users know them, from those in Delta's log.
pub fn from_log(mut properties: BTreeMap<String, String>) -> BTreeMap<String, String> {
    if let Some(formats) = properties.remove(LOGGED_FORMAT) {
        properties.entry(UNIVERSAL_FORMAT.to_owned()).or_insert(formats);
    }
    properties
}

/// The way back.
pub fn to_log(mut properties: BTreeMap<String, String>) -> BTreeMap<String, String> {
    let spark_accepts_it = properties.get(COMPATIBILITY).is_some_and(|value| value.eq_ignore_ascii_case("true"));
    if has_metadata(&properties)
        && !spark_accepts_it
        && let Some(formats) = properties.remove(UNIVERSAL_FORMAT)
    {
        properties.insert(LOGGED_FORMAT.to_owned(), formats);
    }
    properties
}

/// Whether its data files must be readable as Iceberg's.
pub fn is_compatible(properties: &BTreeMap<String, String>) -> bool {
    has_metadata(properties) || properties.get(COMPATIBILITY).is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

/// Refuses what a table with Iceberg metadata would not follow. Other keys of Iceberg tune writers, and change no row.
///
/// # Errors
/// `invalid-job`, code `delta-property`.
pub fn check(properties: &BTreeMap<String, String>) -> Result<()> {
    let invalid = |message: String| Err(EngineError::invalid("delta-property", message));
    for key in ["delta.enableDeletionVectors", "delta.enableTypeWidening"] {
        if properties.get(key).is_some_and(|value| value.eq_ignore_ascii_case("true")) {
            return invalid(format!("readers of Iceberg cannot follow '{key}': set it to false"));
        }
    }
    for (key, values) in FIXED {
        if let Some(value) = properties.get(key).filter(|value| !values.contains(&value.to_lowercase().as_str())) {
            return invalid(format!("'{key}' takes {}, found '{value}'", values.join(" or ")));
        }
    }
    match ELSEWHERE.into_iter().find(|key| properties.contains_key(*key)) {
        Some(key) => invalid(format!("'{key}' is not supported: all files of a table are plain, and in its folder")),
        None => Ok(()),
    }
}
