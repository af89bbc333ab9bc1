//! A table that is yet to be created, and the checks of its columns. Pure.

use std::collections::BTreeMap;

use arrow::datatypes::{DataType, Schema, SchemaRef};
use lake_engine_base::{EngineError, ErrorCode, Result, sql_type};
use lake_job::{STATS_COLUMNS, column_names};

use super::columns::physical_path;
use super::constraints;
use super::protocol::is_true;
use super::types::table_schema;

/// The columns that readers of a change data feed add to those of the table.
const FEED_COLUMNS: [&str; 3] = ["_change_type", "_commit_version", "_commit_timestamp"];

/// What a new table is made of.
#[derive(Debug, Clone)]
pub struct NewTable {
    /// Its name, for its metadata; empty for a table that is known by its path.
    pub name: String,
    /// Its columns; turned into table types by [`crate::table_schema`].
    pub schema: SchemaRef,
    /// Hive partition columns, in order.
    pub partition_by: Vec<String>,
    /// Delta table properties.
    pub properties: BTreeMap<String, String>,
}

impl NewTable {
    /// The CHECK constraints among its properties, name and SQL: they bind its first rows too.
    pub fn constraints(&self) -> Vec<(String, String)> {
        constraints::of_properties(&self.properties).collect()
    }
}

/// The columns the table will have.
///
/// # Errors
/// `invalid-job` for columns, partitioning or properties a new table cannot have.
pub(crate) fn planned_schema(table: &NewTable) -> Result<SchemaRef> {
    let schema = table_schema(&table.schema)?;
    check_layout(&schema, table)?;
    if let Some(column) = feed_collisions(&schema, &table.properties).first() {
        return Err(reserved_by_feed(&table.name, column));
    }
    Ok(schema)
}

/// The columns that make the change data feed of such a table unreadable.
pub(crate) fn feed_collisions(schema: &Schema, properties: &BTreeMap<String, String>) -> Vec<&'static str> {
    let has_feed = is_true(properties, "delta.enableChangeDataFeed");
    let is_taken =
        |name: &&str| has_feed && schema.fields().iter().any(|field| field.name().eq_ignore_ascii_case(name));
    FEED_COLUMNS.into_iter().filter(is_taken).collect()
}

pub(crate) fn reserved_by_feed(table: &str, column: &str) -> EngineError {
    let message = format!(
        "table '{table}' has a column '{column}', which its change data feed needs for itself: rename it, or switch \
         delta.enableChangeDataFeed off"
    );
    EngineError::invalid("delta-cdf", message)
}

/// Refuses a partitioning or properties that do not go with the columns.
///
/// # Errors
/// `invalid-job`, code `delta-create` or `delta-property`.
pub(crate) fn check_layout(schema: &SchemaRef, table: &NewTable) -> Result<()> {
    let refused = |message: String| Err(EngineError::invalid(ErrorCode::DeltaCreate, message));
    let names: Vec<&str> = schema.fields().iter().map(|field| field.name().as_str()).collect();
    for name in &table.partition_by {
        let Ok(field) = schema.field_with_name(name) else {
            return refused(format!(
                "table '{}' is partitioned by '{name}', which is not one of its columns: {}",
                table.name,
                names.join(", ")
            ));
        };
        if field.data_type().is_nested() || matches!(field.data_type(), DataType::Binary) {
            return refused(format!(
                "table '{}' cannot be partitioned by '{name}' of type {}",
                table.name,
                sql_type::sql_type(field.data_type())
            ));
        }
    }
    if names.is_empty() || names.len() == table.partition_by.len() {
        return refused(format!("table '{}' has no column besides its partition columns", table.name));
    }
    if let Some(list) = table.properties.get(STATS_COLUMNS)
        && let Some(missing) =
            column_names(list).find(|name| physical_path(schema.fields(), schema.fields(), name).is_none())
    {
        let message = format!(
            "table '{}' has {STATS_COLUMNS} = '{list}': it has no column '{missing}'; its columns are {}",
            table.name,
            names.join(", ")
        );
        return Err(EngineError::invalid("delta-property", message));
    }
    Ok(())
}
