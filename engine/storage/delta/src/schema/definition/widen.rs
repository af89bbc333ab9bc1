//! Gives a column, a field, or an element of an array or a map a wider type. Pure.

use arrow::datatypes::{DataType, Field, Schema};
use lake_engine_base::{EngineError, Result};
use serde_json::Value;

use super::TableDefinition;
use crate::schema::constraints::GENERATED;
use crate::schema::fit::place_of;
use crate::schema::identity::START;
use crate::schema::protocol::is_true;
use crate::schema::widening::{ENABLED, is_widening, record_change};

/// Where the log has the type that a path names.
struct TypeLocation<'a> {
    data_type: &'a DataType,
    /// How many names of the path lead to the innermost field, which records the change.
    field_depth: usize,
    /// JSON pointers: to that field among the columns, and to the type within it.
    field: String,
    within: String,
}

impl TableDefinition {
    /// Returns false, and changes nothing, unless the table has type widening and `to` is wider than the type at `path`. Besides
    /// names of fields, a path takes `element`, `key` and `value`.
    ///
    /// # Errors
    /// `invalid-job` (code `write-columns`) for a generated column, and one that such a column or a constraint depends on.
    pub fn widen_column(&mut self, path: &[String], to: &DataType) -> Result<bool> {
        let row = DataType::Struct(self.schema()?.fields);
        let found = locate(&row, path).filter(|found| is_widening(found.data_type, to));
        let Some(found) = found.filter(|_| is_true(&self.properties, ENABLED)) else { return Ok(false) };
        let (column, elements) = path.split_at(found.field_depth);
        self.check_unreferenced(column)?;
        let metadata = self.schema_json().pointer(&format!("{}/metadata", found.field)).cloned().unwrap_or_default();
        if [GENERATED, START].iter().any(|key| metadata.get(key).is_some()) {
            let message =
                format!("column '{}' is generated: replace the table to give it another type", column.join("."));
            return Err(EngineError::invalid("write-columns", message));
        }
        let typed = Self::new(&Schema::new(vec![Field::new("wider", to.clone(), true)]))?.schema_json();
        let mut schema = self.schema_json();
        if let (Some(field), Some(to)) = (schema.pointer_mut(&found.field), typed.pointer("/fields/0/type")) {
            let from = field.pointer_mut(&found.within).map_or(Value::Null, |from| std::mem::replace(from, to.clone()));
            record_change(field, &from, to, &elements.join(".").to_lowercase());
        }
        self.fields = Self::from_schema_json(&schema).fields;
        Ok(true)
    }
}

fn locate<'a>(row: &'a DataType, path: &[String]) -> Option<TypeLocation<'a>> {
    let mut found = TypeLocation { data_type: row, field_depth: 0, field: String::new(), within: String::new() };
    for (depth, name) in path.iter().enumerate() {
        let (child, key) = match (found.data_type, name.to_lowercase().as_str()) {
            (DataType::Struct(fields), _) => {
                let index = place_of(fields, name)?;
                found.field = format!("{}{}/fields/{index}", found.field, std::mem::take(&mut found.within));
                found.field_depth = depth + 1;
                (fields.get(index)?, "type")
            }
            (DataType::List(element), "element") => (element, "elementType"),
            (DataType::Map(entries, _), side) => match (entries.data_type(), side) {
                (DataType::Struct(pair), "key") => (pair.first()?, "keyType"),
                (DataType::Struct(pair), "value") => (pair.last()?, "valueType"),
                _ => return None,
            },
            _ => return None,
        };
        found.data_type = child.data_type();
        found.within = format!("{}/{key}", found.within);
    }
    Some(found)
}
