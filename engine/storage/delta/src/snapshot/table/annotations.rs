//! The metadata that programs give to columns, such as a comment or a unit. Pure.
//!
//! On its way into the log it is one JSON object in the Arrow field, because Arrow's own metadata has only strings as values.

use std::sync::Arc;

use arrow::datatypes::{Schema, SchemaRef};
use deltalake_core::kernel::Add;
use lake_engine_base::{Result, field_metadata};
use serde_json::Value;

use super::Snapshot;
use crate::schema::char_type;
use crate::schema::constraints::DEFAULT;
use crate::schema::definition::COMMENT;
use crate::schema::identity::{HIGH_WATER_MARK, IdentityColumn};
use crate::schema::metadata::is_reserved;

impl Snapshot {
    /// What programs have attached to a column and its fields, as a JSON object; `None` when there is nothing.
    pub fn column_metadata(&self, column: &str) -> Option<String> {
        let schema = self.inner.kernel.schema();
        let field = schema.field(column)?;
        if field.metadata().is_empty() && field.data_type().as_primitive_opt().is_some() {
            return None;
        }
        let mut entries = Value::Object(field_metadata::pack(&serde_json::to_value(field).ok()?, &is_reserved));
        entries.sort_all_objects();
        Some(entries.to_string()).filter(|json| json != "{}")
    }

    /// Its columns with the comments of its log.
    pub fn commented_schema(&self) -> SchemaRef {
        let mut fields = self.schema().fields().to_vec();
        for (field, stored) in fields.iter_mut().zip(self.inner.schema.fields()) {
            if let Some(comment) = stored.metadata().get(COMMENT) {
                Arc::make_mut(field).metadata_mut().insert(COMMENT.to_owned(), comment.clone());
            }
        }
        Arc::new(Schema::new(fields))
    }

    /// A condition over its columns in Spark's SQL, rewritten so that the padding of a `CHAR` does not count.
    pub fn ignore_padding(&self, condition: &str) -> String {
        char_type::ignore_padding(condition, self.inner.schema.fields())
    }

    /// The default of a column, in Spark's SQL.
    pub fn default_expression(&self, column: &str) -> Option<&str> {
        self.inner.schema.field_with_name(column).ok()?.metadata().get(DEFAULT).map(String::as_str)
    }

    /// Whether it is a generated column or an identity column.
    pub fn generates(&self, column: &str) -> bool {
        self.generation_expression(column).is_some() || self.identity_columns().any(|identity| identity.name == column)
    }

    pub fn identity_columns(&self) -> impl Iterator<Item = IdentityColumn> {
        self.inner.schema.fields().iter().filter_map(|field| IdentityColumn::from_field(field))
    }

    /// The table with the high-water marks that it has once these files are added; `None` when no mark moves.
    pub(crate) fn with_high_water_marks(&self, adds: &[Add]) -> Result<Option<Self>> {
        if self.identity_columns().next().is_none() {
            return Ok(None);
        }
        let parse = |add: &Add| serde_json::from_str(add.stats.as_deref()?).ok();
        let statistics: Vec<Value> = adds.iter().map(|add| parse(add).unwrap_or_default()).collect();
        let (mut definition, mut has_moved) = (self.definition()?, false);
        for column in self.identity_columns() {
            let physical = self.columns().find(&column.name).map_or(&column.name, |found| &found.physical);
            if let Some(mark) = column.moved_mark(physical, &statistics)? {
                definition.set_column_json(&[column.name], HIGH_WATER_MARK, Some(mark.into()))?;
                has_moved = true;
            }
        }
        has_moved.then(|| self.redefined(definition)).transpose()
    }

    /// The expression of a generated column, in Spark's SQL.
    pub fn generation_expression(&self, column: &str) -> Option<&str> {
        let field = self.inner.schema.field_with_name(column).ok()?;
        field.metadata().get("delta.generationExpression").map(String::as_str)
    }
}
