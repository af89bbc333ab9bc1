//! Iceberg's metadata for a table that has none of its own, and so no manifests. Pure.

use arrow::datatypes::Schema;
use lake_proto::Fault;
use serde_json::{Value, json};

use super::columns::Numbered;

/// Partition columns that each may have files without a value.
pub(super) const MOST_PARTITION_COLUMNS: usize = 6;
const FIRST_PARTITION: usize = 1_000;

/// A table at one version.
pub(super) struct Table<'a> {
    /// Its UUID.
    pub(super) id: &'a str,
    pub(super) location: &'a str,
    pub(super) version: i64,
    pub(super) columns: &'a Schema,
    pub(super) partition_by: &'a [String],
    pub(super) updated_ms: i64,
}

/// The number of a version; there, 0 is none.
pub(super) fn snapshot_id(version: i64) -> i64 {
    version.saturating_add(1)
}

/// The number of the way in which a file is partitioned: a bit for each partition column that has a value there. The protocol
/// has no word for a value that is NULL, but a column that the file lacks is NULL.
pub(super) fn spec_id(has_value: impl IntoIterator<Item = bool>) -> usize {
    has_value
        .into_iter()
        .take(MOST_PARTITION_COLUMNS)
        .enumerate()
        .map(|(at, has_value)| usize::from(has_value) << at)
        .sum()
}

/// # Errors
/// `invalid-job` (code `iceberg`) for what Iceberg cannot say.
pub(super) fn metadata(table: &Table<'_>) -> Result<Value, Fault> {
    let Table { id, location, version, columns, partition_by, updated_ms } = table;
    if partition_by.len() > MOST_PARTITION_COLUMNS {
        let message = format!("the table has more than {MOST_PARTITION_COLUMNS} partition columns");
        return Err(super::refused(message));
    }
    let numbered = Numbered::of(columns)?;
    let mut parts = Vec::with_capacity(partition_by.len());
    for (at, name) in partition_by.iter().enumerate() {
        let column = columns.index_of(name).map_err(|error| Fault::internal(error.to_string()))?;
        let part = FIRST_PARTITION + at;
        parts.push(json!({"source-id": column + 1, "field-id": part, "transform": "identity", "name": name}));
    }
    let last = spec_id(parts.iter().map(|_| true));
    let spec = |id: usize| {
        let fields: Vec<&Value> =
            parts.iter().enumerate().filter(|(at, _)| (id >> at) & 1 == 1).map(|(_, part)| part).collect();
        json!({"spec-id": id, "fields": fields})
    };
    let snapshot = snapshot_id(*version);
    // A client that wants to plan by itself fails at this file, instead of reading a table without rows.
    let manifests = format!("{location}/set-scan-planning-mode-to-server.avro");
    Ok(json!({
        "format-version": 2,
        "table-uuid": id,
        "location": location,
        "last-sequence-number": snapshot,
        "last-updated-ms": updated_ms,
        "last-column-id": numbered.last,
        "current-schema-id": 0,
        "schemas": [{"type": "struct", "schema-id": 0, "fields": numbered.fields}],
        "default-spec-id": last,
        "partition-specs": (0..=last).map(spec).collect::<Vec<_>>(),
        "last-partition-id": FIRST_PARTITION + parts.len() - 1,
        "default-sort-order-id": 0,
        "sort-orders": [{"order-id": 0, "fields": []}],
        "properties": {"schema.name-mapping.default": Value::from(numbered.names).to_string()},
        "current-snapshot-id": snapshot,
        "snapshots": [{
            "snapshot-id": snapshot,
            "sequence-number": snapshot,
            "timestamp-ms": updated_ms,
            "manifest-list": manifests,
            "summary": {"operation": "append"},
            "schema-id": 0,
        }],
    }))
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::{DataType, Field};

    use super::*;

    #[test]
    fn a_table_has_its_columns_by_name_and_a_way_to_be_partitioned_for_each_that_may_be_null() {
        let columns = ["a", "b", "c"].map(|name| Field::new(name, DataType::Utf8, true));
        let table = Table {
            id: "f81d4fae-7dec-11d0-a765-00a0c91e6bf6",
            location: "file:///lake/gold/t",
            version: 4,
            columns: &Schema::new(columns.to_vec()),
            partition_by: &["c".to_owned(), "a".to_owned()],
            updated_ms: 7,
        };
        let metadata = metadata(&table).unwrap();
        assert_eq!((&metadata["current-snapshot-id"], &metadata["default-spec-id"]), (&json!(5), &json!(3)));
        let specs = metadata["partition-specs"].as_array().unwrap();
        assert_eq!((specs.len(), &specs[0]["fields"]), (4, &json!([])));
        let only_a = json!([{"source-id": 1, "field-id": 1001, "transform": "identity", "name": "a"}]);
        assert_eq!(specs[spec_id([false, true])]["fields"], only_a);
        let names = metadata["properties"]["schema.name-mapping.default"].as_str().unwrap();
        assert!(names.starts_with("[{\"field-id\":1,\"names\":[\"a\"]}"), "{names}");
    }
}
