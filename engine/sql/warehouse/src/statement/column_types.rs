//! Types of PostgreSQL that a table stores as strings, with their names among the metadata of its columns. Pure.
//!
//! Only scans for PostgreSQL's language have these names. In another language they would pass to values that are no longer of the type.

use std::sync::Arc;

use arrow::datatypes::{Field, Fields, Schema};
use datafusion::catalog::TableProvider;
use lake_engine_delta::schema::char_type::{CHAR_TYPE, CharType};
use lake_engine_delta::{DeltaTableProvider, Snapshot};
use lake_engine_pg_functions::{PG_MODIFIER, PG_TYPE};
use lake_pg_values::Type;

/// The columns with the types that the same columns of `declared` have.
pub(crate) fn with_types(columns: &Schema, declared: &Schema) -> Schema {
    let mut fields = columns.fields().to_vec();
    for (field, declared) in fields.iter_mut().zip(declared.fields()) {
        if let Some(name) = declared_type(declared) {
            Arc::make_mut(field).metadata_mut().insert(PG_TYPE.to_owned(), name.to_owned());
        }
    }
    Schema::new_with_metadata(fields, columns.metadata().clone())
}

/// The columns that values are assigned to.
pub(crate) fn table_fields(table: &Snapshot) -> Fields {
    with_types_and_modifiers(table.schema(), &table.columns().logical).fields
}

/// As [`with_types`], for columns that are described or written. A scan has no modifiers, because they would pass to other values.
pub(crate) fn with_types_and_modifiers(columns: &Schema, declared: &Schema) -> Schema {
    let mut fields = with_types(columns, declared).fields().to_vec();
    for (field, declared) in fields.iter_mut().zip(declared.fields()) {
        if let Some(modifier) = declared.metadata().get(PG_MODIFIER) {
            Arc::make_mut(field).metadata_mut().insert(PG_MODIFIER.to_owned(), modifier.clone());
        }
    }
    Schema::new_with_metadata(fields, columns.metadata().clone())
}

/// A scan of a table that gives its columns their types; `None` when all have them anyway.
pub(crate) fn typed_scan(rows: &DeltaTableProvider) -> Option<Arc<dyn TableProvider>> {
    let declared = rows.logical_schema();
    declared.fields().iter().find_map(|field| declared_type(field))?;
    Some(Arc::new(rows.with_scan_schema(Arc::new(with_types(&rows.schema(), declared)))))
}

fn declared_type(column: &Field) -> Option<&str> {
    let metadata = column.metadata();
    let is_padded =
        || metadata.get(CHAR_TYPE).and_then(|name| CharType::parse(name)).is_some_and(|kind| kind.is_padded);
    metadata.get(PG_TYPE).map(String::as_str).or_else(|| is_padded().then(|| Type::Char.name()))
}
