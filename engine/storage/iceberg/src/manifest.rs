//! A manifest: data files or delete files of one partition spec. Pure.

use std::collections::BTreeMap;

use apache_avro::types::Value;
use lake_engine_base::Result;
use serde_json::{Value as Json, json};

use crate::avro::{self, AvroFile, Record, nullable, optional, record, record_type, required};
use crate::damaged;
use crate::datum::{Datum, unscaled};
use crate::manifest_list::{FieldSummary, ManifestFile};
use crate::metadata::Snapshot;
use crate::partition::PartitionSpec;
use crate::schema::{Primitive, Schema};

#[derive(Debug, Clone, PartialEq)]
pub struct Manifest {
    /// The table's when the manifest was written. It has the sources of the spec.
    pub schema: Schema,
    pub spec: PartitionSpec,
    pub entries: Vec<ManifestEntry>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct ManifestEntry {
    pub status: Status,
    /// Of the snapshot that has added the file, or deleted it.
    pub snapshot_id: i64,
    /// Says which delete files apply.
    pub sequence_number: i64,
    pub file: DataFile,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    Existing = 0,
    Added = 1,
    Deleted = 2,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Content {
    #[default]
    Data = 0,
    PositionDeletes = 1,
    EqualityDeletes = 2,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct DataFile {
    pub content: Content,
    /// A URL in which nothing is encoded.
    pub path: String,
    pub format: String,
    /// A value for each field of the spec.
    pub partition: Vec<Option<Datum>>,
    pub record_count: i64,
    pub size_bytes: i64,
    pub metrics: Metrics,
    /// The columns that equality deletes compare.
    pub equality_ids: Vec<i32>,
}

/// By field id.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Metrics {
    pub value_counts: BTreeMap<i32, i64>,
    pub null_counts: BTreeMap<i32, i64>,
    pub lower_bounds: BTreeMap<i32, Vec<u8>>,
    pub upper_bounds: BTreeMap<i32, Vec<u8>>,
}

impl ManifestFile {
    /// Describes a manifest that `snapshot` adds.
    pub fn new(manifest: &Manifest, path: String, length_bytes: usize, snapshot: &Snapshot) -> Self {
        let with = |status: Status| manifest.entries.iter().filter(move |entry| entry.status == status);
        let statuses = [Status::Existing, Status::Added, Status::Deleted];
        let live = with(Status::Existing).chain(with(Status::Added));
        let summary = |index: usize| {
            let values =
                || manifest.entries.iter().map(|entry| entry.file.partition.get(index).and_then(Option::as_ref));
            let ordered = || values().flatten().filter(|value| !value.is_nan());
            FieldSummary {
                contains_null: values().any(|value| value.is_none()),
                contains_nan: Some(values().flatten().any(Datum::is_nan)),
                lower_bound: ordered().reduce(|one, other| if other < one { other } else { one }).map(Datum::to_bytes),
                upper_bound: ordered().reduce(|one, other| if other > one { other } else { one }).map(Datum::to_bytes),
            }
        };
        Self {
            path,
            length_bytes: length_bytes.try_into().unwrap_or(i64::MAX),
            spec_id: manifest.spec.spec_id,
            sequence_number: snapshot.sequence_number,
            min_sequence_number: live.map(|entry| entry.sequence_number).min().unwrap_or(snapshot.sequence_number),
            added_snapshot_id: snapshot.snapshot_id,
            file_counts: statuses.map(|status| with(status).count().try_into().unwrap_or(i32::MAX)),
            row_counts: statuses.map(|status| with(status).map(|entry| entry.file.record_count).sum()),
            partitions: (0..manifest.spec.fields.len()).map(summary).collect(),
        }
    }
}

impl Manifest {
    /// Reads one that we have written.
    ///
    /// # Errors
    /// `invalid-job` (code `iceberg-metadata`) for anything else.
    pub fn decode(bytes: &[u8], listed: &ManifestFile) -> Result<Self> {
        let file = AvroFile::open(bytes, "a manifest")?;
        let header = |key: &str| file.header(key).unwrap_or_default();
        let schema = serde_json::from_str(header("schema")).map_err(|error| damaged("a manifest's schema", error))?;
        let fields =
            serde_json::from_str(header("partition-spec")).map_err(|error| damaged("a manifest's spec", error))?;
        let spec = PartitionSpec { spec_id: listed.spec_id, fields };
        Ok(Self { schema, spec, entries: file.records(|record| entry(record, listed))? })
    }

    /// The entries of any manifest, with what they inherit from the manifest list.
    ///
    /// # Errors
    /// As [`Self::decode`].
    pub fn decode_entries(bytes: &[u8], listed: &ManifestFile) -> Result<Vec<ManifestEntry>> {
        AvroFile::open(bytes, "a manifest")?.records(|record| entry(record, listed))
    }

    /// Its file, for data files.
    ///
    /// # Errors
    /// `invalid-job` (code `iceberg-metadata`) when the schema lacks a source of the spec.
    pub fn encode(&self) -> Result<Vec<u8>> {
        let mut partition = Vec::with_capacity(self.spec.fields.len());
        for field in &self.spec.fields {
            let primitive = field.result_type(&self.schema).ok_or_else(|| damaged("a spec", "a source is missing"))?;
            partition.push((avro_name(&field.name, field.field_id), field.field_id, primitive));
        }
        let header = [
            ("schema", json!(self.schema).to_string()),
            ("schema-id", self.schema.schema_id.to_string()),
            ("partition-spec", json!(self.spec.fields).to_string()),
            ("partition-spec-id", self.spec.spec_id.to_string()),
            ("format-version", "2".to_owned()),
            ("content", "data".to_owned()),
        ];
        let records: Vec<Value> = self.entries.iter().map(|entry| entry_record(entry, &partition)).collect();
        avro::encode(&entry_type(&partition), &header, &records)
    }
}

/// Name in Avro, field id and type.
type PartitionColumn = (String, i32, Primitive);

fn entry_type(partition: &[PartitionColumn]) -> Json {
    let map = |id: i32, name: &str, key_id: i32, value_type: &str| {
        let pair = [required(key_id, "key", "int"), required(key_id + 1, "value", value_type)];
        let items = record_type(&format!("k{key_id}_v{}", key_id + 1), &pair);
        optional(id, name, json!({"type": "array", "items": items, "logicalType": "map"}))
    };
    let partition: Vec<Json> =
        partition.iter().map(|(name, id, primitive)| optional(*id, name, avro_type(primitive, *id))).collect();
    let file = [
        required(134, "content", "int"),
        required(100, "file_path", "string"),
        required(101, "file_format", "string"),
        required(102, "partition", record_type("r102", &partition)),
        required(103, "record_count", "long"),
        required(104, "file_size_in_bytes", "long"),
        map(109, "value_counts", 119, "long"),
        map(110, "null_value_counts", 121, "long"),
        map(125, "lower_bounds", 126, "bytes"),
        map(128, "upper_bounds", 129, "bytes"),
    ];
    let fields = [
        required(0, "status", "int"),
        optional(1, "snapshot_id", "long"),
        optional(3, "sequence_number", "long"),
        optional(4, "file_sequence_number", "long"),
        required(2, "data_file", record_type("r2", &file)),
    ];
    record_type("manifest_entry", &fields)
}

fn avro_type(primitive: &Primitive, id: i32) -> Json {
    match primitive {
        Primitive::Date => json!({"type": "int", "logicalType": "date"}),
        Primitive::Timestamp | Primitive::Timestamptz => json!({"type": "long", "logicalType": "timestamp-micros"}),
        Primitive::Decimal(precision, scale) => {
            let largest = 10_i128.saturating_pow((*precision).into()) - 1;
            let size = Datum::Decimal(largest).to_bytes().len();
            let name = format!("decimal_{id}");
            json!({"type": "fixed", "name": name, "size": size, "logicalType": "decimal", "precision": precision, "scale": scale})
        }
        Primitive::Binary | Primitive::Other(_) => json!("bytes"),
        plain => json!(plain.to_string()),
    }
}

/// Readers go by the id, and Avro takes few names.
fn avro_name(name: &str, id: i32) -> String {
    let is_valid = name.starts_with(|first: char| first.is_ascii_alphabetic())
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
    if is_valid { name.to_owned() } else { format!("_{id}") }
}

fn entry_record(entry: &ManifestEntry, partition: &[PartitionColumn]) -> Value {
    let ManifestEntry { status, snapshot_id, sequence_number, file } = entry;
    let pair = |id: &i32, value: Value| record([("key", Value::Int(*id)), ("value", value)]);
    let map = |pairs: Vec<Value>| nullable(Some(Value::Array(pairs)));
    let counts =
        |counts: &BTreeMap<i32, i64>| map(counts.iter().map(|(id, count)| pair(id, Value::Long(*count))).collect());
    let bounds = |bounds: &BTreeMap<i32, Vec<u8>>| {
        map(bounds.iter().map(|(id, bytes)| pair(id, Value::Bytes(bytes.clone()))).collect())
    };
    let values = partition.iter().zip(&file.partition);
    let values = values.map(|((name, ..), value)| (name.clone(), nullable(value.as_ref().map(avro_value))));
    let data_file = record([
        ("content", Value::Int(file.content as i32)),
        ("file_path", Value::String(file.path.clone())),
        ("file_format", Value::String(file.format.clone())),
        ("partition", Value::Record(values.collect())),
        ("record_count", Value::Long(file.record_count)),
        ("file_size_in_bytes", Value::Long(file.size_bytes)),
        ("value_counts", counts(&file.metrics.value_counts)),
        ("null_value_counts", counts(&file.metrics.null_counts)),
        ("lower_bounds", bounds(&file.metrics.lower_bounds)),
        ("upper_bounds", bounds(&file.metrics.upper_bounds)),
    ]);
    record([
        ("status", Value::Int(*status as i32)),
        ("snapshot_id", nullable(Some(Value::Long(*snapshot_id)))),
        ("sequence_number", nullable(Some(Value::Long(*sequence_number)))),
        ("file_sequence_number", nullable(Some(Value::Long(*sequence_number)))),
        ("data_file", data_file),
    ])
}

fn avro_value(datum: &Datum) -> Value {
    match datum {
        Datum::Boolean(value) => Value::Boolean(*value),
        Datum::Int(value) => Value::Int(*value),
        Datum::Long(value) => Value::Long(*value),
        Datum::Float(value) => Value::Float(*value),
        Datum::Double(value) => Value::Double(*value),
        Datum::Decimal(_) => apache_avro::Decimal::new(datum.to_bytes()).map_or(Value::Null, Value::Decimal),
        Datum::String(value) => Value::String(value.clone()),
        Datum::Binary(value) => Value::Bytes(value.clone()),
    }
}

fn datum(value: &Value) -> Option<Datum> {
    Some(match value {
        Value::Boolean(value) => Datum::Boolean(*value),
        Value::Int(value) | Value::Date(value) => Datum::Int(*value),
        Value::Long(value) | Value::TimeMicros(value) => Datum::Long(*value),
        Value::TimestampMicros(value) | Value::LocalTimestampMicros(value) => Datum::Long(*value),
        Value::Float(value) => Datum::Float(*value),
        Value::Double(value) => Datum::Double(*value),
        Value::Decimal(value) => Datum::Decimal(unscaled(&Vec::<u8>::try_from(value).ok()?)?),
        Value::String(value) => Datum::String(value.clone()),
        Value::Bytes(bytes) | Value::Fixed(_, bytes) => Datum::Binary(bytes.clone()),
        Value::Uuid(value) => Datum::Binary(value.as_bytes().to_vec()),
        _ => return None,
    })
}

fn entry(entry: Record<'_>, listed: &ManifestFile) -> Option<ManifestEntry> {
    let status =
        [Status::Existing, Status::Added, Status::Deleted].get(usize::try_from(entry.int("status")?).ok()?).copied()?;
    let file = Record::new(entry.get("data_file")?)?;
    let contents = [Content::Data, Content::PositionDeletes, Content::EqualityDeletes];
    let pairs = |name: &str| file.array(name).iter().filter_map(Record::new);
    let counts = |name: &str| pairs(name).filter_map(|pair| pair.int("key").zip(pair.long("value"))).collect();
    let bounds = |name: &str| pairs(name).filter_map(|pair| pair.int("key").zip(pair.bytes("value"))).collect();
    let partition = Record::new(file.get("partition")?)?.values();
    let equality_ids = file.array("equality_ids").iter().map(|id| i32::try_from(avro::long(id)?).ok());
    Some(ManifestEntry {
        status,
        snapshot_id: entry.long("snapshot_id").unwrap_or(listed.added_snapshot_id),
        sequence_number: entry.long("sequence_number").unwrap_or(listed.sequence_number),
        file: DataFile {
            content: *contents.get(usize::try_from(file.int("content").unwrap_or(0)).ok()?)?,
            path: file.string("file_path")?.to_owned(),
            format: file.string("file_format")?.to_owned(),
            partition: partition
                .map(|value| value.map_or(Some(None), |value| datum(value).map(Some)))
                .collect::<Option<_>>()?,
            record_count: file.long("record_count")?,
            size_bytes: file.long("file_size_in_bytes")?,
            metrics: Metrics {
                value_counts: counts("value_counts"),
                null_counts: counts("null_value_counts"),
                lower_bounds: bounds("lower_bounds"),
                upper_bounds: bounds("upper_bounds"),
            },
            equality_ids: equality_ids.collect::<Option<_>>()?,
        },
    })
}
