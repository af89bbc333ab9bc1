//! Records the columns of `bucketBy` and `CLUSTERED BY`, which the catalog API shows. They divide no file. Pure.

use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use lake_engine_base::Result;
use lake_engine_delta::Snapshot;
use lake_engine_delta::schema::definition::TableDefinition;

use super::writes::spelled;
use crate::Entry;

/// The names as a JSON array: a property of a Delta table, and a key in the schema's metadata of a table of plain files.
pub(crate) const BUCKET_COLUMNS: &str = "lake.table.bucketColumns";

/// For a new or replaced Delta table.
pub(crate) fn record_in_definition(definition: &mut TableDefinition, names: &[String]) -> Result<()> {
    definition.properties.remove(BUCKET_COLUMNS);
    if !names.is_empty() {
        let names = serde_json::Value::from(spelled(names, definition.schema()?.fields())).to_string();
        definition.properties.insert(BUCKET_COLUMNS.to_owned(), names);
    }
    Ok(())
}

/// For a new table of plain files.
pub(crate) fn record_in_schema(columns: &mut SchemaRef, names: &[String]) {
    if !names.is_empty() {
        let names = serde_json::Value::from(spelled(names, columns.fields())).to_string();
        Arc::make_mut(columns).metadata.insert(BUCKET_COLUMNS.to_owned(), names);
    }
}

/// What either has recorded.
pub(crate) fn recorded(entry: Option<&Entry>, table: Option<&Snapshot>) -> Vec<String> {
    let of_delta = table.and_then(|table| table.properties().get(BUCKET_COLUMNS));
    let names = of_delta.or_else(|| entry?.columns.metadata().get(BUCKET_COLUMNS));
    names.and_then(|names| serde_json::from_str(names).ok()).unwrap_or_default()
}
