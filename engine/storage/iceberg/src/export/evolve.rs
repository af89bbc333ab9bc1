//! What a commit makes of the metadata file: schemas, partition specs, properties and the list of snapshots. Pure.

use std::collections::BTreeSet;

use lake_engine_base::Result;
use serde_json::json;

use super::delta_schema::convert_schema;
use super::{DELTA_VERSION, DeltaFile, DeltaMetadata, FIRST_SNAPSHOT_ID};
use crate::datum::Datum;
use crate::manifest::DataFile;
use crate::metadata::{LogEntry, Reference, Snapshot, TableMetadata};
use crate::partition::{HiddenField, HiddenValues, PartitionField, PartitionSpec};
use crate::properties::{MIN_SNAPSHOTS, NAME_MAPPING, OLDEST_VERSION};
use crate::schema::{FileNames, Schema, file_names};
use crate::transform::Transform;
use crate::{damaged, statistics, unsupported};

/// The property that marks metadata as ours.
pub(super) const WRITER: &str = "lake.writer";
/// Each commit writes all snapshots again, so their number bounds its cost.
const MAX_SNAPSHOTS: usize = 100;
const FIRST_PARTITION_ID: i32 = 1_000;

pub(super) fn empty(location: &str) -> TableMetadata {
    TableMetadata {
        format_version: 2,
        location: location.to_owned(),
        last_partition_id: FIRST_PARTITION_ID - 1,
        sort_orders: vec![json!({"order-id": 0, "fields": []})],
        ..TableMetadata::default()
    }
}

/// Takes over the columns, partitioning and properties of the Delta table.
pub(super) fn redefine(metadata: &mut TableMetadata, delta: &DeltaMetadata) -> Result<()> {
    let json =
        serde_json::from_str(&delta.schema_string).map_err(|error| damaged("the schema in Delta's log", error))?;
    let (fields, mapping) = convert_schema(&json, &delta.configuration)?;
    let former = metadata.schema(metadata.current_schema_id).ok().cloned();
    let schema = match &former {
        Some(former) if former.fields == fields => former.clone(),
        // Manifests keep the id of their schema, so none is given out twice.
        _ => {
            let schema = Schema { schema_id: former.as_ref().map_or(0, |former| former.schema_id + 1), fields };
            metadata.schemas.push(schema.clone());
            schema
        }
    };
    metadata.current_schema_id = schema.schema_id;
    let last_id = file_names(mapping.clone()).into_keys().max().unwrap_or(0);
    metadata.last_column_id = metadata.last_column_id.max(last_id);
    let identity =
        delta.partition_columns.iter().map(|name| HiddenField { transform: Transform::Identity, column: name.clone() });
    let mut fields = Vec::new();
    for field in identity.chain(HiddenField::from_properties(&delta.configuration)?) {
        fields.push(partition_field(metadata, &field, &schema, former.as_ref(), &fields)?);
    }
    metadata.default_spec_id = spec_id(metadata, fields);
    // Java refuses a table in which a column has the name of a transform, also of one that was dropped.
    for field in metadata.partition_specs.iter_mut().flat_map(|spec| &mut spec.fields) {
        if field.transform != Transform::Identity && schema.fields.iter().any(|column| column.name == field.name) {
            field.name = format!("{}_{}", field.name, field.field_id);
        }
    }
    metadata.table_uuid.clone_from(&delta.id);
    let is_shown = |key: &str| {
        key == OLDEST_VERSION || !["delta.", "lake.", "format-version"].iter().any(|own| key.starts_with(own))
    };
    metadata.properties = delta.configuration.clone();
    metadata.properties.retain(|key, _| is_shown(key) && !key.starts_with("write.metadata.metrics."));
    metadata.properties.extend([
        (NAME_MAPPING.to_owned(), json!(mapping).to_string()),
        (WRITER.to_owned(), "true".to_owned()),
        // Bounds are wider than the values. With another mode Spark answers min and max from them.
        ("write.metadata.metrics.default".to_owned(), "counts".to_owned()),
        // Another program must not remove files that the Delta table has.
        ("gc.enabled".to_owned(), "false".to_owned()),
    ]);
    Ok(())
}

/// A field keeps its id as long as its source keeps its type.
fn partition_field(
    metadata: &mut TableMetadata,
    wanted: &HiddenField,
    schema: &Schema,
    former: Option<&Schema>,
    earlier: &[PartitionField],
) -> Result<PartitionField> {
    let source = schema.fields.iter().find(|field| field.name.eq_ignore_ascii_case(&wanted.column));
    let source = source.ok_or_else(|| unsupported(format!("the partition column '{}' is missing", wanted.column)))?;
    let has_new_type =
        former.and_then(|former| former.field(source.id)).is_some_and(|old| old.data_type != source.data_type);
    let known = metadata.partition_specs.iter().flat_map(|spec| &spec.fields);
    let known =
        known.filter(|field| field.source_id == source.id && field.transform == wanted.transform && !has_new_type);
    let field_id = known.map(|field| field.field_id).max().unwrap_or(metadata.last_partition_id + 1);
    metadata.last_partition_id = metadata.last_partition_id.max(field_id);
    let mut name = wanted.transform.field_name(&source.name);
    let is_column = wanted.transform != Transform::Identity && schema.fields.iter().any(|field| field.name == name);
    // Java puts the fields of all specs into one struct.
    let mut all = metadata.partition_specs.iter().flat_map(|spec| &spec.fields).chain(earlier);
    if wanted.transform != Transform::Identity
        && (is_column || all.any(|field| field.name == name && field.field_id != field_id))
    {
        name = format!("{name}_{field_id}");
    }
    Ok(PartitionField { source_id: source.id, field_id, name, transform: wanted.transform.clone() })
}

/// Of the spec with these fields, which is added if it is new. A renamed column renames its fields.
fn spec_id(metadata: &mut TableMetadata, fields: Vec<PartitionField>) -> i32 {
    let ids = |fields: &[PartitionField]| fields.iter().map(|field| field.field_id).collect::<Vec<_>>();
    for known in metadata.partition_specs.iter_mut().flat_map(|spec| &mut spec.fields) {
        if let Some(same) = fields.iter().find(|field| field.field_id == known.field_id) {
            known.name.clone_from(&same.name);
        }
    }
    if let Some(spec) = metadata.partition_specs.iter().find(|spec| ids(&spec.fields) == ids(&fields)) {
        return spec.spec_id;
    }
    let spec_id = metadata.partition_specs.iter().map(|spec| spec.spec_id + 1).max().unwrap_or(0);
    metadata.partition_specs.push(PartitionSpec { spec_id, fields });
    spec_id
}

/// A new file as a manifest has it, with the id of its spec: the default one, without the fields that the file is not split by.
pub(super) fn data_file(metadata: &mut TableMetadata, names: &FileNames, file: &DeltaFile) -> Result<(i32, DataFile)> {
    let (schema, spec) = (metadata.schema(metadata.current_schema_id)?, metadata.spec(metadata.default_spec_id)?);
    let hidden: HiddenValues =
        file.partition_tag.as_ref().and_then(|tag| serde_json::from_str(tag).ok()).unwrap_or_default();
    let (mut fields, mut partition) = (Vec::new(), Vec::new());
    for field in &spec.fields {
        let physical = names.get(&field.source_id).and_then(|names| names.first()).map_or("", String::as_str);
        let logged = file.partition_values.get(physical).filter(|_| field.transform == Transform::Identity);
        let string = match (logged, hidden.get(&HiddenField::key(&field.transform, physical))) {
            (Some(value), _) => value.as_ref().filter(|value| !value.is_empty()),
            (None, Some(value)) => value.as_ref(),
            (None, None) => continue,
        };
        let parse = |string: &String| {
            let value = field.result_type(schema).and_then(|primitive| Datum::parse(string, &primitive));
            value.ok_or_else(|| {
                unsupported(format!("'{}' has a value of '{}' that Iceberg cannot hold", file.url, field.name))
            })
        };
        partition.push(string.map(parse).transpose()?);
        fields.push(field.clone());
    }
    let converted = file.statistics.as_ref().and_then(|json| statistics::from_delta(json, &schema.fields, names));
    let (record_count, metrics) = converted.ok_or_else(|| {
        unsupported(format!("the log does not say how many rows '{}' has: write the table again", file.url))
    })?;
    let data_file = DataFile {
        path: file.url.clone(),
        format: "PARQUET".to_owned(),
        partition,
        record_count,
        size_bytes: file.size_bytes.try_into().unwrap_or(i64::MAX),
        metrics,
        ..DataFile::default()
    };
    Ok((spec_id(metadata, fields), data_file))
}

/// Makes it the current snapshot, and returns those that expire, the oldest first.
pub(super) fn add_snapshot(metadata: &mut TableMetadata, snapshot: Snapshot) -> Vec<Snapshot> {
    let Snapshot { snapshot_id, sequence_number, timestamp_ms, .. } = snapshot;
    (metadata.last_sequence_number, metadata.last_updated_ms) = (sequence_number, timestamp_ms);
    metadata.current_snapshot_id = Some(snapshot_id);
    metadata.refs.insert("main".to_owned(), Reference { snapshot_id, kind: "branch".to_owned() });
    metadata.properties.insert(DELTA_VERSION.to_owned(), (snapshot_id - FIRST_SNAPSHOT_ID).to_string());
    metadata.snapshots.push(snapshot);

    let property = |key: &str| metadata.properties.get(key).and_then(|number| number.parse::<i64>().ok()).unwrap_or(0);
    let kept = usize::try_from(property(MIN_SNAPSHOTS)).unwrap_or(0).max(MAX_SNAPSHOTS);
    let oldest_id = FIRST_SNAPSHOT_ID.saturating_add(property(OLDEST_VERSION)).min(snapshot_id);
    let too_old = metadata.snapshots.partition_point(|snapshot| snapshot.snapshot_id < oldest_id);
    let expired = metadata.snapshots.drain(..too_old.max(metadata.snapshots.len().saturating_sub(kept))).collect();

    let entry =
        |snapshot: &Snapshot| LogEntry { snapshot_id: snapshot.snapshot_id, timestamp_ms: snapshot.timestamp_ms };
    metadata.snapshot_log = metadata.snapshots.iter().map(entry).collect();
    let used: BTreeSet<i32> = metadata.snapshots.iter().filter_map(|snapshot| snapshot.schema_id).collect();
    metadata.schemas.retain(|schema| used.contains(&schema.schema_id));
    expired
}
