//! Types of PostgreSQL that a table stores as strings, with their names among the metadata of its columns. Pure.
//!
//! Only scans for PostgreSQL's language have these names. In another language they would pass to values that are no longer of the type.

use std::sync::Arc;

use arrow::datatypes::{Field, Fields, Schema};
use datafusion::catalog::TableProvider;
use lake_engine_base::Result;
use lake_engine_delta::char_type::{CHAR_TYPE, CharType};
use lake_engine_delta::definition::TableDefinition;
use lake_engine_delta::{DeltaTableProvider, Snapshot};
use lake_engine_pg_functions::PG_TYPE;
use lake_job::Language;
use lake_pg_values::Type;

use crate::schema_merge::find;
use crate::session::Session;
use crate::statement::refused;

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
    with_types(table.schema(), &table.columns().logical).fields
}

/// A scan of a table that gives its columns their types; `None` when all have them anyway.
pub(crate) fn typed_scan(rows: &DeltaTableProvider) -> Option<Arc<dyn TableProvider>> {
    let declared = rows.logical_schema();
    declared.fields().iter().find_map(|field| declared_type(field))?;
    Some(Arc::new(rows.with_scan_schema(Arc::new(with_types(&rows.schema(), declared)))))
}

impl Session {
    /// Notes the types of new columns, which are given by their names. A replaced table may have had others.
    pub(crate) fn declare_types<'a>(
        &self,
        definition: &mut TableDefinition,
        columns: impl Iterator<Item = (&'a String, &'a Field)>,
    ) -> Result<()> {
        for (name, field) in columns {
            let kind = field.metadata().get(PG_TYPE).filter(|_| self.language == Language::Postgres);
            definition.set_column_metadata(std::slice::from_ref(name), PG_TYPE, kind.map(String::as_str))?;
        }
        Ok(())
    }

    /// Gives stored columns these types, unless their strings would have to be checked or rewritten.
    pub(crate) fn keep_types<'a>(
        &self,
        definition: &mut TableDefinition,
        columns: impl Iterator<Item = (&'a String, &'a Field)>,
    ) -> Result<()> {
        let stored = definition.schema()?;
        for (name, field) in columns.filter(|_| self.language == Language::Postgres) {
            let before = find(stored.fields(), name).and_then(|field| field.metadata().get(PG_TYPE));
            match field.metadata().get(PG_TYPE) {
                None => definition.set_column_metadata(std::slice::from_ref(name), PG_TYPE, None)?,
                Some(kind) if Some(kind) == before || kind == Type::Char.name() => {}
                Some(kind) => {
                    let remedy = "CREATE OR REPLACE TABLE … AS SELECT gives a column another type";
                    return Err(refused(&format!("the values of column '{name}' may be no {kind}: {remedy}")));
                }
            }
        }
        Ok(())
    }
}

fn declared_type(column: &Field) -> Option<&str> {
    let metadata = column.metadata();
    let is_padded =
        || metadata.get(CHAR_TYPE).and_then(|name| CharType::parse(name)).is_some_and(|kind| kind.is_padded);
    metadata.get(PG_TYPE).map(String::as_str).or_else(|| is_padded().then(|| Type::Char.name()))
}
