//! The metadata of a table that gets other columns. Pure, but for random names.
//!
//! What the log says of a column that stays is kept word for word: its comment, its name in files, what it is computed from.
//! So files that are there are read after the change as before it.

use std::collections::{BTreeMap, HashMap};

use arrow::datatypes::{DataType, Field, Fields, Schema, SchemaRef};
use delta_kernel::actions::{Metadata, Protocol};
use lake_engine_base::dialect::COLUMN_METADATA;
use lake_engine_base::field_metadata;
use lake_engine_base::variant::variant_type;
use lake_engine_base::{EngineError, Result};
use lake_engine_iceberg::properties;
use lake_job::{STATS_COLUMNS, column_names};
use serde_json::{Map, Value, json};

use super::columns::{COLUMN_ID, Columns, Mapping, PHYSICAL_NAME, physical_path};
use super::variants::log_field;
use super::widening::{self, is_widening, record_change};

/// The property of tables with column mapping that has the highest number of a column so far.
pub(crate) const LAST_ID: &str = "delta.columnMapping.maxColumnId";

/// What a commit makes of a table besides its rows.
#[derive(Debug, Clone, PartialEq)]
pub struct Shape {
    /// Its columns, in types of a table. One with the name and the type of a column that is there is that column.
    pub schema: SchemaRef,
    /// Its Hive partition columns, in order.
    pub partition_by: Vec<String>,
    /// Properties that it gets besides its own, or in place of them.
    pub properties: Vec<(String, String)>,
}

/// The actions of a commit that give a table its shape.
#[derive(Debug, Clone)]
pub(crate) struct Reshaping {
    pub(crate) metadata: Metadata,
    /// `None` when the table keeps its protocol.
    pub(crate) protocol: Option<Protocol>,
}

/// The metadata of a table that was `known` with these `columns`, in its new shape.
///
/// # Errors
/// `internal` when the known metadata is not what the protocol says.
pub(crate) fn reshaped(known: &Metadata, columns: &Columns, shape: &Shape) -> Result<Metadata> {
    let mut schema: Value = serde_json::from_str(known.schema_string()).map_err(damaged)?;
    let mut configuration: HashMap<String, String> = properties_of(known).into_iter().collect();
    let last_id = match columns.mapping {
        Mapping::None => None,
        Mapping::Name | Mapping::Id => {
            let noted = configuration.get(LAST_ID).and_then(|text| text.parse().ok()).unwrap_or(0);
            Some(greatest_id(&schema).max(noted))
        }
    };
    let mut maker = Maker { last_id, may_widen: may_widen(&configuration, shape) };
    let there = fields_of(&schema);
    let mut fields = maker.fields(&there, columns.table.fields(), shape.schema.fields())?;
    // A column that brings its own metadata is defined anew.
    for (field, column) in fields.iter_mut().zip(shape.schema.fields()) {
        if column.metadata().contains_key(COLUMN_METADATA) {
            set(field, "nullable", json!(column.is_nullable()))?;
        }
    }
    set(&mut schema, "fields", Value::Array(fields))?;
    annotate(&mut schema, &shape.schema);
    if let Some(last_id) = maker.last_id {
        configuration.insert(LAST_ID.to_owned(), last_id.to_string());
    }
    // Writers would look in vain for a column that is gone.
    if let Some(list) = configuration.remove(STATS_COLUMNS)
        && let Some(list) = without_gone(&list, shape.schema.fields())
    {
        configuration.insert(STATS_COLUMNS.to_owned(), list);
    }
    configuration.extend(shape.properties.iter().cloned());
    let mut metadata = serde_json::to_value(known).map_err(damaged)?;
    set(&mut metadata, "schemaString", json!(serde_json::to_string(&schema).map_err(damaged)?))?;
    set(&mut metadata, "partitionColumns", json!(shape.partition_by))?;
    set(&mut metadata, "configuration", json!(configuration))?;
    serde_json::from_value(metadata).map_err(damaged)
}

/// The properties of a table as users know them.
pub(crate) fn properties_of(metadata: &Metadata) -> BTreeMap<String, String> {
    properties::from_log(metadata.configuration().clone().into_iter().collect())
}

/// The metadata with these values of properties, and without those that have none.
pub(crate) fn with_properties<const N: usize>(
    metadata: &Metadata,
    changes: [(&str, Option<String>); N],
) -> Result<Metadata> {
    let mut configuration = metadata.configuration().clone();
    for (key, value) in changes {
        configuration.remove(key);
        configuration.extend(value.map(|value| (key.to_owned(), value)));
    }
    let mut action = serde_json::to_value(metadata).map_err(damaged)?;
    set(&mut action, "configuration", json!(configuration))?;
    serde_json::from_value(action).map_err(damaged)
}

/// The action as the log has it.
pub(crate) fn logged(metadata: &Metadata) -> Result<Value> {
    let mut action = serde_json::to_value(metadata).map_err(damaged)?;
    set(&mut action, "configuration", json!(properties::to_log(properties_of(metadata))))?;
    Ok(action)
}

/// Whether columns of a table with these properties may get wider types while files keep the older ones.
fn may_widen(properties: &HashMap<String, String>, shape: &Shape) -> bool {
    let is_on = |key: &str, value: &str| key == widening::ENABLED && value.eq_ignore_ascii_case("true");
    properties.iter().any(|(key, value)| is_on(key, value))
        || shape.properties.iter().any(|(key, value)| is_on(key, value))
}

pub(crate) fn damaged(error: serde_json::Error) -> EngineError {
    EngineError::internal(format!("the metadata of a table cannot be changed: {error}"))
}

pub(crate) fn set(object: &mut Value, key: &str, value: Value) -> Result<()> {
    let object = object.as_object_mut().ok_or_else(|| EngineError::internal("the metadata of a table is no object"))?;
    object.insert(key.to_owned(), value);
    Ok(())
}

/// The fields of a struct in the log.
pub(crate) fn fields_of(kind: &Value) -> Vec<Value> {
    kind.get("fields").and_then(Value::as_array).cloned().unwrap_or_default()
}

/// The highest number of a column in a schema of the log.
pub(crate) fn greatest_id(schema: &Value) -> i64 {
    let of_entry = |(key, value): (&String, &Value)| match value.as_i64() {
        Some(id) if key == COLUMN_ID => id,
        _ => greatest_id(value),
    };
    match schema {
        Value::Object(entries) => entries.iter().map(of_entry).max().unwrap_or(0),
        Value::Array(items) => items.iter().map(greatest_id).max().unwrap_or(0),
        _ => 0,
    }
}

/// The list of columns with statistics, as far as they are there; `None` when none is.
fn without_gone(list: &str, fields: &Fields) -> Option<String> {
    let is_there = |part: &&str| column_names(part).all(|name| physical_path(fields, fields, name).is_some());
    let kept: Vec<&str> = list.split(',').filter(is_there).map(str::trim).collect();
    (!kept.is_empty()).then(|| kept.join(","))
}

/// Makes the fields of a schema in the log.
struct Maker {
    /// The last number that a column has got; `None` in a table whose columns have none.
    last_id: Option<i64>,
    may_widen: bool,
}

impl Maker {
    /// The fields `wanted`. Of those that are `there`, with these `types`, each stays as it is.
    fn fields(&mut self, there: &[Value], types: &Fields, wanted: &Fields) -> Result<Vec<Value>> {
        let mut made = Vec::with_capacity(wanted.len());
        for field in wanted {
            let is_it = |known: &&Value| known.get("name").and_then(Value::as_str) == Some(field.name().as_str());
            let known = types.find(field.name()).zip(there.iter().find(is_it));
            made.push(match known {
                Some(((_, known), written)) => self.changed(written, known.data_type(), field)?,
                None => self.new_field(field)?,
            });
        }
        Ok(made)
    }

    /// The field `wanted`, of which the log has an older one of another type or of the same.
    fn changed(&mut self, written: &Value, kind: &DataType, wanted: &Field) -> Result<Value> {
        if self.may_widen && is_widening(kind, wanted.data_type()) {
            return widened(written, wanted);
        }
        let mut changed = written.clone();
        if self.evolve(changed.get_mut("type"), kind, wanted.data_type())? {
            Ok(changed)
        } else {
            self.new_field(wanted)
        }
    }

    /// Makes `wanted` of a type in the log; false when files with the older one cannot be read so.
    fn evolve(&mut self, written: Option<&mut Value>, kind: &DataType, wanted: &DataType) -> Result<bool> {
        let Some(written) = written else { return Ok(false) };
        match (kind, wanted) {
            (kind, wanted) if kind == wanted => {}
            _ if [kind, wanted].contains(&&variant_type()) => return Ok(false),
            (DataType::Struct(types), DataType::Struct(inside)) => {
                let fields = self.fields(&fields_of(written), types, inside)?;
                set(written, "fields", Value::Array(fields))?;
            }
            (DataType::List(item), DataType::List(wanted)) => {
                set(written, "containsNull", json!(wanted.is_nullable()))?;
                return self.evolve(written.get_mut("elementType"), item.data_type(), wanted.data_type());
            }
            (DataType::Map(entries, _), DataType::Map(wanted, _)) => {
                let (DataType::Struct(sides), DataType::Struct(wanted)) = (entries.data_type(), wanted.data_type())
                else {
                    return Ok(false);
                };
                set(written, "valueContainsNull", json!(wanted.last().is_some_and(|value| value.is_nullable())))?;
                for (key, (side, wanted)) in ["keyType", "valueType"].into_iter().zip(sides.iter().zip(wanted)) {
                    if !self.evolve(written.get_mut(key), side.data_type(), wanted.data_type())? {
                        return Ok(false);
                    }
                }
            }
            // Parquet stores all three alike.
            (DataType::Int8, DataType::Int16) => *written = json!("short"),
            (DataType::Int8 | DataType::Int16, DataType::Int32) => *written = json!("integer"),
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn new_field(&mut self, field: &Field) -> Result<Value> {
        let mut written = log_field(field)?;
        self.number(&mut written);
        Ok(written)
    }

    /// Gives a new field, and all inside it, numbers and names in files, where the table has such.
    fn number(&mut self, field: &mut Value) {
        let Some(last_id) = &mut self.last_id else { return };
        *last_id += 1;
        let id = *last_id;
        if let Some(metadata) = field.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.insert(COLUMN_ID.to_owned(), json!(id));
            metadata.insert(PHYSICAL_NAME.to_owned(), json!(format!("col-{}", uuid::Uuid::new_v4())));
        }
        if let Some(kind) = field.get_mut("type") {
            self.number_inside(kind);
        }
    }

    fn number_inside(&mut self, kind: &mut Value) {
        for field in kind.get_mut("fields").and_then(Value::as_array_mut).into_iter().flatten() {
            self.number(field);
        }
        for key in ["elementType", "keyType", "valueType"] {
            if let Some(inner) = kind.get_mut(key) {
                self.number_inside(inner);
            }
        }
    }
}

/// The field with the wider type of `wanted`. The log says which one it had, and files may still have.
fn widened(written: &Value, wanted: &Field) -> Result<Value> {
    let kind = log_field(wanted)?.get("type").cloned().unwrap_or_default();
    let mut changed = written.clone();
    record_change(&mut changed, written.get("type").unwrap_or(&Value::Null), &kind, "");
    set(&mut changed, "type", kind)?;
    Ok(changed)
}

/// Gives the fields of a schema in the log the [`COLUMN_METADATA`] of `columns`, where these have some.
pub(crate) fn annotate(schema: &mut Value, columns: &Schema) {
    let fields = schema.get_mut("fields").and_then(Value::as_array_mut);
    for (field, column) in fields.into_iter().flatten().zip(columns.fields()) {
        let given = column.metadata().get(COLUMN_METADATA);
        let Some(given) = given.and_then(|json| serde_json::from_str::<Map<String, Value>>(json).ok()) else {
            continue;
        };
        if let Some(stored) = field.get_mut("metadata").and_then(Value::as_object_mut) {
            stored.remove(COLUMN_METADATA);
        }
        field_metadata::unpack(field, given, &is_reserved);
    }
}

/// Whether a key decides how a column is read or written, so that no program may copy it from another table.
pub(crate) fn is_reserved(key: &str) -> bool {
    ["delta.", "parquet.", "PARQUET:", "lake.", "__"].iter().any(|prefix| key.starts_with(prefix))
        || matches!(key, "CURRENT_DEFAULT" | "EXISTS_DEFAULT")
}

#[cfg(test)]
mod tests;
