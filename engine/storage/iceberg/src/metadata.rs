//! The metadata file of a table. Pure.

use std::collections::BTreeMap;
use std::io::Read;

use flate2::read::GzDecoder;
use lake_engine_base::{EngineError, Result};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::partition::PartitionSpec;
use crate::properties::NAME_MAPPING;
use crate::schema::{FileNames, Schema, file_names};
use crate::{damaged, unsupported};

const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];
const MAX_UNPACKED_BYTES: u64 = 1 << 30;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct TableMetadata {
    pub format_version: u8,
    pub table_uuid: String,
    pub location: String,
    pub last_sequence_number: i64,
    pub last_updated_ms: i64,
    pub last_column_id: i32,
    pub current_schema_id: i32,
    pub schemas: Vec<Schema>,
    pub default_spec_id: i32,
    pub partition_specs: Vec<PartitionSpec>,
    pub last_partition_id: i32,
    pub default_sort_order_id: i32,
    pub sort_orders: Vec<Value>,
    pub properties: BTreeMap<String, String>,
    pub current_snapshot_id: Option<i64>,
    /// Branches and tags.
    pub refs: BTreeMap<String, Reference>,
    pub snapshots: Vec<Snapshot>,
    /// When each snapshot became the current one.
    pub snapshot_log: Vec<LogEntry>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Snapshot {
    pub snapshot_id: i64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent_snapshot_id: Option<i64>,
    #[serde(default)]
    pub sequence_number: i64,
    pub timestamp_ms: i64,
    pub manifest_list: String,
    #[serde(default)]
    pub summary: BTreeMap<String, String>,
    #[serde(default)]
    pub schema_id: Option<i32>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Reference {
    pub snapshot_id: i64,
    /// `branch` or `tag`
    #[serde(rename = "type")]
    pub kind: String,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct LogEntry {
    pub snapshot_id: i64,
    pub timestamp_ms: i64,
}

impl Snapshot {
    /// `append`, `replace`, `overwrite` or `delete`.
    pub fn operation(&self) -> &str {
        self.summary.get("operation").map_or("overwrite", String::as_str)
    }

    /// Whether it has the rows of its parent in other files.
    pub fn is_compaction(&self) -> bool {
        self.operation() == "replace"
    }

    /// Whether it keeps every row of its parent. A `MERGE` that only inserts is an overwrite, whose summary must prove that.
    pub fn is_append(&self) -> bool {
        let removals = ["deleted-data-files", "deleted-records", "added-delete-files", "removed-delete-files"];
        let only_adds = self.count("added-data-files") > 0 && removals.iter().all(|key| self.count(key) == 0);
        self.operation() == "append" || (self.operation() == "overwrite" && only_adds)
    }

    /// A number of its summary; 0 when it has none.
    pub fn count(&self, key: &str) -> i64 {
        self.summary.get(key).and_then(|count| count.parse().ok()).unwrap_or(0)
    }
}

impl TableMetadata {
    /// From the bytes of its file, which may be compressed.
    ///
    /// # Errors
    /// As [`Self::from_json`].
    pub fn parse(bytes: &[u8]) -> Result<Self> {
        let mut unpacked = Vec::new();
        if bytes.starts_with(&GZIP_MAGIC) {
            let read = GzDecoder::new(bytes).take(MAX_UNPACKED_BYTES).read_to_end(&mut unpacked);
            read.map_err(|error| damaged("the metadata", error))?;
        }
        let bytes = if unpacked.is_empty() { bytes } else { &unpacked };
        match serde_json::from_slice::<Self>(bytes) {
            Ok(metadata) if metadata.format_version == 2 => Ok(metadata),
            _ => Self::from_json(serde_json::from_slice(bytes).map_err(|error| damaged("the metadata", error))?),
        }
    }

    /// Reads the versions 1 and 2.
    ///
    /// # Errors
    /// `invalid-job`: code `iceberg` for a later version, code `iceberg-metadata` for what is no metadata.
    pub fn from_json(mut json: Value) -> Result<Self> {
        let object = json.as_object_mut().ok_or_else(|| damaged("the metadata", "it is no object"))?;
        match object.get("format-version").and_then(Value::as_u64) {
            Some(1 | 2) => {}
            Some(version) => {
                return Err(unsupported(format!(
                    "the table has Iceberg's format version {version}: Lake reads 1 and 2"
                )));
            }
            None => return Err(damaged("the metadata", "it has no format-version")),
        }
        object.retain(|_, value| !value.is_null());
        if let Some(schema) = object.remove("schema") {
            object.entry("schemas").or_insert_with(|| json!([schema]));
        }
        if let Some(fields) = object.remove("partition-spec") {
            object.entry("partition-specs").or_insert_with(|| json!([{"spec-id": 0, "fields": fields}]));
        }
        serde_json::from_value(json).map_err(|error| damaged("the metadata", error))
    }

    /// # Errors
    /// `invalid-job` (code `iceberg-metadata`) when it has none with this id; so for the other lookups.
    pub fn schema(&self, id: i32) -> Result<&Schema> {
        self.schemas.iter().find(|schema| schema.schema_id == id).ok_or_else(|| missing("schema", id.into()))
    }

    pub fn spec(&self, id: i32) -> Result<&PartitionSpec> {
        self.partition_specs.iter().find(|spec| spec.spec_id == id).ok_or_else(|| missing("partition spec", id.into()))
    }

    pub fn snapshot(&self, id: i64) -> Option<&Snapshot> {
        self.snapshots.iter().rfind(|snapshot| snapshot.snapshot_id == id)
    }

    /// `None` for a table that was never written.
    pub fn current_snapshot(&self) -> Result<Option<&Snapshot>> {
        let id = self.current_snapshot_id.filter(|id| *id != -1);
        id.map(|id| self.snapshot(id).ok_or_else(|| missing("snapshot", id))).transpose()
    }

    /// A snapshot and those before it, the newest first, as far as they have not expired.
    pub fn ancestors<'a>(&'a self, last: Option<&'a Snapshot>) -> impl Iterator<Item = &'a Snapshot> {
        let by_id: BTreeMap<i64, &Snapshot> =
            self.snapshots.iter().map(|snapshot| (snapshot.snapshot_id, snapshot)).collect();
        // Damaged metadata may have a circle.
        std::iter::successors(last, move |child| by_id.get(&child.parent_snapshot_id?).copied())
            .take(self.snapshots.len())
    }

    /// The snapshots from `last` back to the child of `after`; `None` when `after` is no ancestor, or one between has expired.
    pub fn snapshots_between<'a>(&'a self, after: i64, last: Option<&'a Snapshot>) -> Option<Vec<&'a Snapshot>> {
        let snapshots: Vec<_> = self.ancestors(last).take_while(|snapshot| snapshot.snapshot_id != after).collect();
        let reached = snapshots.last().map_or(last.map(|last| last.snapshot_id), |oldest| oldest.parent_snapshot_id);
        (reached == Some(after)).then_some(snapshots)
    }

    /// Its name mapping; empty without one.
    pub fn file_names(&self) -> Result<FileNames> {
        let mapping = self.properties.get(NAME_MAPPING).map_or(Ok(Vec::new()), |json| serde_json::from_str(json));
        mapping.map(file_names).map_err(|error| damaged("the name mapping", error))
    }
}

fn missing(what: &str, id: i64) -> EngineError {
    damaged("the metadata", format!("it has no {what} {id}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_1_is_read_and_version_3_refused() {
        let old = br#"{"format-version": 1, "schema": {"type": "struct", "fields": []}, "partition-spec": [],
                       "current-snapshot-id": -1, "refs": null}"#;
        let metadata = TableMetadata::parse(old).unwrap();
        assert!(metadata.schema(0).is_ok() && metadata.spec(0).is_ok());
        assert_eq!(metadata.current_snapshot().unwrap(), None);
        assert_eq!(TableMetadata::parse(br#"{"format-version": 3}"#).unwrap_err().code(), "iceberg");
        assert_eq!(TableMetadata::parse(b"{}").unwrap_err().code(), "iceberg-metadata");
        let lost = TableMetadata::parse(br#"{"format-version": 2, "current-snapshot-id": 7}"#).unwrap();
        assert!(lost.current_snapshot().is_err());
    }
}
