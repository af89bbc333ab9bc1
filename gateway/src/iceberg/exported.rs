//! The catalogue's answers for a table that has metadata of its own. Edge: reads manifests.

use lake_engine_delta::Snapshot;
use lake_engine_iceberg::datum::Datum;
use lake_engine_iceberg::metadata::TableMetadata;
use lake_engine_iceberg::partition::{PartitionField, PartitionSpec};
use lake_engine_iceberg::scan::{LiveEntry, live_entries};
use lake_engine_iceberg::schema::Primitive;
use lake_engine_iceberg::transform::Transform;
use lake_gateway_base::apart::apart;
use lake_proto::Fault;
use serde_json::{Value, json};

use super::metadata::{MOST_PARTITION_COLUMNS, spec_id};
use super::plan::Scan;
use super::refused;

/// Above the id of any spec that a table has.
const FIRST_PLANNING_SPEC: i32 = 1 << 24;

/// The table's metadata after it has caught up with the log, and the URL of its file; `None` when it has none.
pub(super) async fn load(table: &Snapshot) -> Result<Option<(TableMetadata, String)>, Fault> {
    let table = table.clone();
    Ok(apart(move || async move { lake_engine_delta::transaction::iceberg::metadata(&table).await }).await?)
}

/// Adds the specs that [`tasks`] names for PyIceberg, which takes no NULL in a partition. A spec without that column says the same.
pub(super) fn add_planning_specs(metadata: &mut TableMetadata) {
    for spec in metadata.partition_specs.clone() {
        let columns: Vec<&PartitionField> = identity_fields(&spec).map(|(_, field)| field).collect();
        for present in 0..=spec_id(columns.iter().map(|_| true)) {
            let fields = columns.iter().enumerate().filter(|(at, _)| (present >> at) & 1 == 1);
            let fields = fields.map(|(_, field)| (*field).clone()).collect();
            metadata.partition_specs.push(PartitionSpec { spec_id: planning_spec(spec.spec_id, present), fields });
        }
    }
}

/// The files of the snapshot that a client wants the server to plan.
pub(super) async fn tasks(table: &Snapshot, metadata: TableMetadata, scan: &Scan) -> Result<Vec<Value>, Fault> {
    let snapshot = match scan.snapshot()? {
        Some(id) => Some(
            metadata
                .snapshot(id)
                .ok_or_else(|| refused(format!("the snapshot {id} has expired: load the table again")))?,
        ),
        None => metadata.current_snapshot()?,
    };
    let Some(snapshot) = snapshot else { return Ok(Vec::new()) };
    let (stores, wanted) = (table.stores().clone(), snapshot.clone());
    let entries = apart(move || async move { live_entries(&stores, &wanted).await }).await?;
    let schema = metadata.schema(snapshot.schema_id.unwrap_or(metadata.current_schema_id))?;
    let task = |live: &LiveEntry| {
        let (file, spec) = (&live.entry.file, metadata.spec(live.spec_id)?);
        let value = |(at, field): (usize, &PartitionField)| {
            let primitive = field.result_type(schema).unwrap_or(Primitive::Binary);
            file.partition
                .get(at)
                .and_then(Option::as_ref)
                .map_or(Value::Null, |value| to_json(value, &primitive, scan))
        };
        if !scan.is_of_pyiceberg {
            let partition: Vec<Value> = spec.fields.iter().enumerate().map(value).collect();
            return Ok(scan.file_task(
                spec.spec_id.into(),
                &partition,
                &file.path,
                (file.size_bytes, file.record_count),
            ));
        }
        let mut partition: Vec<Value> = identity_fields(spec).map(value).collect();
        let spec_id = planning_spec(spec.spec_id, spec_id(partition.iter().map(|value| !value.is_null())));
        partition.retain(|value| !value.is_null());
        Ok(scan.file_task(spec_id.into(), &partition, &file.path, (file.size_bytes, file.record_count)))
    };
    entries.iter().map(task).collect()
}

fn identity_fields(spec: &PartitionSpec) -> impl Iterator<Item = (usize, &PartitionField)> {
    let fields = spec.fields.iter().enumerate().filter(|(_, field)| field.transform == Transform::Identity);
    fields.take(MOST_PARTITION_COLUMNS)
}

/// `present` has a bit for each partition column with a value.
fn planning_spec(spec_id: i32, present: usize) -> i32 {
    FIRST_PLANNING_SPEC + (spec_id << MOST_PARTITION_COLUMNS) + i32::try_from(present).unwrap_or(0)
}

fn to_json(value: &Datum, primitive: &Primitive, scan: &Scan) -> Value {
    let is_number = scan.is_of_pyiceberg || matches!(primitive, Primitive::Int | Primitive::Long);
    match value {
        Datum::Boolean(value) => json!(value),
        Datum::Int(value) if is_number => json!(value),
        Datum::Long(value) if is_number => json!(value),
        Datum::Float(value) => json!(value),
        Datum::Double(value) => json!(value),
        other => json!(other.format(primitive)),
    }
}
