//! The manifests of one snapshot. Pure.

use apache_avro::types::Value;
use lake_engine_base::Result;
use serde_json::{Value as Json, json};

use crate::avro::{self, AvroFile, Record, nullable, optional, record, record_type, required};
use crate::metadata::Snapshot;

/// A key of ours in the header, with [`ManifestList::replaced`].
const REPLACED: &str = "lake.replaced-manifests";

#[derive(Debug, Clone, Default, PartialEq)]
pub struct ManifestList {
    pub manifests: Vec<ManifestFile>,
    /// The manifests of the parent snapshot that this one does not have. They expire with the parent.
    pub replaced: Vec<String>,
}

/// What the list says of a manifest.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ManifestFile {
    pub path: String,
    pub length_bytes: i64,
    pub spec_id: i32,
    pub sequence_number: i64,
    pub min_sequence_number: i64,
    pub added_snapshot_id: i64,
    /// Existing, added and deleted ones, in this order.
    pub file_counts: [i32; 3],
    pub row_counts: [i64; 3],
    pub partitions: Vec<FieldSummary>,
}

/// The values of one partition field in a manifest.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct FieldSummary {
    pub contains_null: bool,
    pub contains_nan: Option<bool>,
    pub lower_bound: Option<Vec<u8>>,
    pub upper_bound: Option<Vec<u8>>,
}

impl ManifestFile {
    /// Files that the table has by it.
    pub fn live_files(&self) -> usize {
        let [existing, added, _] = self.file_counts;
        usize::try_from(existing.saturating_add(added)).unwrap_or(0)
    }
}

impl ManifestList {
    /// # Errors
    /// `invalid-job` (code `iceberg-metadata`) for what is none.
    pub fn decode(bytes: &[u8]) -> Result<Self> {
        let file = AvroFile::open(bytes, "a manifest list")?;
        let replaced = file.header(REPLACED).and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default();
        Ok(Self { manifests: file.records(manifest_file)?, replaced })
    }

    /// Its file, for manifests of data files.
    ///
    /// # Errors
    /// Never for values of these types.
    pub fn encode(&self, snapshot: &Snapshot) -> Result<Vec<u8>> {
        let header = [
            ("snapshot-id", snapshot.snapshot_id.to_string()),
            ("parent-snapshot-id", json!(snapshot.parent_snapshot_id).to_string()),
            ("sequence-number", snapshot.sequence_number.to_string()),
            ("format-version", "2".to_owned()),
            (REPLACED, json!(self.replaced).to_string()),
        ];
        avro::encode(&manifest_type(), &header, &self.manifests.iter().map(manifest_record).collect::<Vec<_>>())
    }
}

fn manifest_type() -> Json {
    let summary = [
        required(509, "contains_null", "boolean"),
        optional(518, "contains_nan", "boolean"),
        optional(510, "lower_bound", "bytes"),
        optional(511, "upper_bound", "bytes"),
    ];
    let fields = [
        required(500, "manifest_path", "string"),
        required(501, "manifest_length", "long"),
        required(502, "partition_spec_id", "int"),
        required(517, "content", "int"),
        required(515, "sequence_number", "long"),
        required(516, "min_sequence_number", "long"),
        required(503, "added_snapshot_id", "long"),
        required(504, "added_files_count", "int"),
        required(505, "existing_files_count", "int"),
        required(506, "deleted_files_count", "int"),
        required(512, "added_rows_count", "long"),
        required(513, "existing_rows_count", "long"),
        required(514, "deleted_rows_count", "long"),
        optional(
            507,
            "partitions",
            json!({"type": "array", "items": record_type("r508", &summary), "element-id": 508}),
        ),
    ];
    record_type("manifest_file", &fields)
}

fn manifest_record(manifest: &ManifestFile) -> Value {
    let summary = |field: &FieldSummary| {
        record([
            ("contains_null", Value::Boolean(field.contains_null)),
            ("contains_nan", nullable(field.contains_nan.map(Value::Boolean))),
            ("lower_bound", nullable(field.lower_bound.clone().map(Value::Bytes))),
            ("upper_bound", nullable(field.upper_bound.clone().map(Value::Bytes))),
        ])
    };
    let ([existing, added, deleted], [existing_rows, added_rows, deleted_rows]) =
        (manifest.file_counts, manifest.row_counts);
    record([
        ("manifest_path", Value::String(manifest.path.clone())),
        ("manifest_length", Value::Long(manifest.length_bytes)),
        ("partition_spec_id", Value::Int(manifest.spec_id)),
        ("content", Value::Int(0)),
        ("sequence_number", Value::Long(manifest.sequence_number)),
        ("min_sequence_number", Value::Long(manifest.min_sequence_number)),
        ("added_snapshot_id", Value::Long(manifest.added_snapshot_id)),
        ("added_files_count", Value::Int(added)),
        ("existing_files_count", Value::Int(existing)),
        ("deleted_files_count", Value::Int(deleted)),
        ("added_rows_count", Value::Long(added_rows)),
        ("existing_rows_count", Value::Long(existing_rows)),
        ("deleted_rows_count", Value::Long(deleted_rows)),
        ("partitions", nullable(Some(Value::Array(manifest.partitions.iter().map(summary).collect())))),
    ])
}

/// Counts are 0 where version 1 leaves them out, so only writers go by them.
fn manifest_file(record: Record<'_>) -> Option<ManifestFile> {
    let summary = |field: Record<'_>| FieldSummary {
        contains_null: field.boolean("contains_null").unwrap_or(true),
        contains_nan: field.boolean("contains_nan"),
        lower_bound: field.bytes("lower_bound"),
        upper_bound: field.bytes("upper_bound"),
    };
    let statuses = ["existing", "added", "deleted"];
    Some(ManifestFile {
        path: record.string("manifest_path")?.to_owned(),
        length_bytes: record.long("manifest_length")?,
        spec_id: record.int("partition_spec_id")?,
        sequence_number: record.long("sequence_number").unwrap_or(0),
        min_sequence_number: record.long("min_sequence_number").unwrap_or(0),
        added_snapshot_id: record.long("added_snapshot_id").unwrap_or(0),
        file_counts: statuses.map(|status| record.int(&format!("{status}_files_count")).unwrap_or(0)),
        row_counts: statuses.map(|status| record.long(&format!("{status}_rows_count")).unwrap_or(0)),
        partitions: record.array("partitions").iter().filter_map(Record::new).map(summary).collect(),
    })
}
