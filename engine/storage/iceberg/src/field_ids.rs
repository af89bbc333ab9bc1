//! The field ids of a Delta table's columns. Pure. Source: "Iceberg Compatibility V2" in Delta's protocol.
//!
//! With column mapping they are in the metadata of the fields. Many readers of Delta Lake refuse such a table, so one that has not
//! asked for it keeps them in a property.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, Schema};
use lake_engine_base::{EngineError, Result};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::unsupported;

/// The property of a table without column mapping.
pub const FIELD_IDS: &str = "lake.iceberg.fieldIds";
/// Where Arrow's reader and writer of Parquet keep the id of a field.
pub const PARQUET_ID: &str = "PARQUET:field_id";
const ID: &str = "delta.columnMapping.id";
const PHYSICAL_NAME: &str = "delta.columnMapping.physicalName";
const LAST_ID: &str = "delta.columnMapping.maxColumnId";
/// In the metadata of a field: the ids of the elements, keys and values inside it, by paths that begin with its physical name.
const NESTED_IDS: &str = "delta.columnMapping.nested.ids";
/// What Delta's schema and paths call the parts of lists and maps.
pub(crate) const PARTS: [(&str, &str); 3] = [("elementType", "element"), ("keyType", "key"), ("valueType", "value")];

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldIds {
    /// The highest one that was ever given out.
    last: i32,
    /// By [`child_path`] of physical names.
    ids: BTreeMap<String, i32>,
    /// Whether the table has column mapping.
    #[serde(skip)]
    is_mapped: bool,
    /// Whether the table lacked some, because another program has added a column.
    #[serde(skip)]
    has_new: bool,
}

impl FieldIds {
    /// Those of a table with this schema of Delta's log. Fields without one get the next numbers.
    ///
    /// # Errors
    /// `invalid-job` (code `iceberg`) when another program has switched column mapping on, with other ids than files have.
    pub fn resolve(schema: &Value, properties: &BTreeMap<String, String>) -> Result<Self> {
        let resolved = Self::number(&mut schema.clone(), properties, &Self::stored(properties)?);
        if resolved.is_mapped && properties.contains_key(FIELD_IDS) {
            let declared = Self::number(&mut schema.clone(), properties, &Self::default());
            if declared.ids != resolved.ids {
                return Err(unsupported(
                    "another program has given the columns other ids than the files have: write the rows into a new table",
                ));
            }
        }
        Ok(resolved)
    }

    /// Gives ids to the fields without one, and stores all. Ids in the property come before those of a new column mapping.
    ///
    /// # Errors
    /// `invalid-job` (code `delta-property`) when the property does not parse.
    pub fn assign(schema: &mut Value, properties: &mut BTreeMap<String, String>) -> Result<()> {
        let assigned = Self::number(schema, properties, &Self::stored(properties)?);
        properties.remove(FIELD_IDS);
        let (key, value) =
            if assigned.is_mapped { (LAST_ID, json!(assigned.last)) } else { (FIELD_IDS, json!(assigned)) };
        properties.insert(key.to_owned(), value.to_string());
        Ok(())
    }

    /// The highest id in the property, above which a new column mapping must count.
    pub fn last_stored(properties: &BTreeMap<String, String>) -> i64 {
        Self::stored(properties).map_or(0, |stored| stored.last.into())
    }

    /// The property of an `older` version that is restored, so that it gives out no id again that the `newest` has had.
    pub fn restored(older: &BTreeMap<String, String>, newest: &BTreeMap<String, String>) -> Option<String> {
        let (older, newest) = (Self::stored(older).ok()?, Self::stored(newest).ok()?);
        (older.last > 0 && older.last < newest.last).then(|| json!(Self { last: newest.last, ..older }).to_string())
    }

    /// The columns of data files, with an id on every field.
    ///
    /// # Errors
    /// `invalid-job` (code `iceberg`) while the table has not stored all ids: they could change under the files.
    pub fn annotate(&self, physical: &Schema) -> Result<Schema> {
        if self.has_new {
            return Err(unsupported(
                "another program has added a column without a field id: give it one by ALTER TABLE … SET TBLPROPERTIES \
                 ('delta.universalFormat.enabledFormats' = 'iceberg')",
            ));
        }
        Ok(Schema::new(physical.fields().iter().map(|field| self.with_id(field, "", field.name())).collect::<Vec<_>>()))
    }

    pub(crate) fn get(&self, path: &str) -> i32 {
        self.ids.get(path).copied().unwrap_or_default()
    }

    pub(crate) fn physical_name<'a>(&self, field: &'a Value) -> &'a str {
        let mapped = field["metadata"][PHYSICAL_NAME].as_str().filter(|_| self.is_mapped);
        mapped.or(field["name"].as_str()).unwrap_or_default()
    }

    fn with_id(&self, field: &Field, parent: &str, name: &str) -> FieldRef {
        let path = child_path(parent, name);
        let data_type = match field.data_type() {
            DataType::Struct(fields) => {
                DataType::Struct(fields.iter().map(|field| self.with_id(field, &path, field.name())).collect())
            }
            DataType::List(element) => DataType::List(self.with_id(element, &path, "element")),
            DataType::Map(entries, is_sorted) => match entries.data_type() {
                DataType::Struct(pair) => {
                    let pair = pair.iter().zip(["key", "value"]).map(|(field, name)| self.with_id(field, &path, name));
                    let entries = entries.as_ref().clone().with_data_type(DataType::Struct(pair.collect()));
                    DataType::Map(Arc::new(entries), *is_sorted)
                }
                other => other.clone(),
            },
            other => other.clone(),
        };
        let mut field = field.clone().with_data_type(data_type);
        field.metadata_mut().insert(PARQUET_ID.to_owned(), self.get(&path).to_string());
        Arc::new(field)
    }

    fn stored(properties: &BTreeMap<String, String>) -> Result<Self> {
        let parsed = properties.get(FIELD_IDS).map_or(Ok(Self::default()), |json| serde_json::from_str(json));
        parsed.map_err(|error| EngineError::invalid("delta-property", format!("'{FIELD_IDS}': {error}")))
    }

    /// With column mapping, the ids are also written into the schema.
    fn number(schema: &mut Value, properties: &BTreeMap<String, String>, stored: &Self) -> Self {
        let mode = properties.get("delta.columnMapping.mode");
        let is_mapped = mode.is_some_and(|mode| !mode.eq_ignore_ascii_case("none"));
        let last = properties.get(LAST_ID).and_then(|last| last.parse().ok()).unwrap_or(0).max(stored.last);
        let mut numbered = Self { last, is_mapped, ..Self::default() };
        numbered.number_fields(schema, "", stored);
        numbered
    }

    fn number_fields(&mut self, data_type: &mut Value, parent: &str, stored: &Self) {
        for field in data_type.get_mut("fields").and_then(Value::as_array_mut).into_iter().flatten() {
            let (name, metadata) = (self.physical_name(field).to_owned(), field["metadata"].clone());
            let path = child_path(parent, &name);
            let id = self.take(&path, &metadata[ID], stored);
            let mut parts = Parts { declared: &metadata[NESTED_IDS], found: Map::new() };
            if let Some(inner) = field.get_mut("type") {
                self.number_parts(inner, (&path, &name), &mut parts, stored);
            }
            if let Some(metadata) = field.get_mut("metadata").and_then(Value::as_object_mut).filter(|_| self.is_mapped)
            {
                metadata.insert(ID.to_owned(), json!(id));
                metadata.remove(NESTED_IDS);
                metadata.extend((!parts.found.is_empty()).then(|| (NESTED_IDS.to_owned(), Value::Object(parts.found))));
            }
        }
    }

    /// `key` is the path as [`NESTED_IDS`] has it.
    fn number_parts(&mut self, data_type: &mut Value, (path, key): (&str, &str), parts: &mut Parts<'_>, stored: &Self) {
        self.number_fields(data_type, path, stored);
        for (attribute, part) in PARTS {
            let Some(inner) = data_type.get_mut(attribute) else { continue };
            let (path, key) = (child_path(path, part), format!("{key}.{part}"));
            let id = self.take(&path, &parts.declared[&key], stored);
            parts.found.insert(key.clone(), json!(id));
            self.number_parts(inner, (&path, &key), parts, stored);
        }
    }

    fn take(&mut self, path: &str, declared: &Value, stored: &Self) -> i32 {
        let declared = declared.as_i64().and_then(|id| i32::try_from(id).ok()).filter(|_| self.is_mapped);
        let known = stored.ids.get(path).copied().or(declared);
        self.has_new |= known.is_none();
        let id = known.unwrap_or(self.last + 1);
        self.last = self.last.max(id);
        self.ids.insert(path.to_owned(), id);
        id
    }
}

/// The ids of the lists and maps in one field.
struct Parts<'a> {
    declared: &'a Value,
    found: Map<String, Value>,
}

/// Names between dots. A dot in a name is escaped.
pub(crate) fn child_path(parent: &str, name: &str) -> String {
    let name = name.replace('\\', "\\\\").replace('.', "\\.");
    if parent.is_empty() { name } else { format!("{parent}.{name}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn schema(names: &[&str]) -> Value {
        let list = json!({"type": "array", "elementType": "long", "containsNull": true});
        let fields: Vec<Value> = names.iter().map(|name| json!({"name": name, "type": list, "metadata": {}})).collect();
        json!({"type": "struct", "fields": fields})
    }

    #[test]
    fn ids_outlast_other_columns_and_a_new_column_mapping() {
        let mut properties = BTreeMap::new();
        FieldIds::assign(&mut schema(&["a", "b"]), &mut properties).unwrap();
        FieldIds::assign(&mut schema(&["b"]), &mut properties).unwrap();
        let mut later = schema(&["a", "b"]);
        assert!(FieldIds::resolve(&later, &properties).unwrap().annotate(&Schema::empty()).is_err());
        properties.insert("delta.columnMapping.mode".to_owned(), "name".to_owned());
        FieldIds::assign(&mut later, &mut properties).unwrap();
        assert_eq!(later["fields"][0]["metadata"], json!({ID: 5, NESTED_IDS: {"a.element": 6}}));
        assert_eq!(later["fields"][1]["metadata"], json!({ID: 3, NESTED_IDS: {"b.element": 4}}));
        assert_eq!((properties.get(FIELD_IDS), properties[LAST_ID].as_str()), (None, "6"));
    }

    #[test]
    fn a_column_mapping_of_another_program_with_other_ids_is_refused() {
        let (mut properties, mut mapped) = (BTreeMap::new(), schema(&["a"]));
        FieldIds::assign(&mut mapped, &mut properties).unwrap();
        properties.insert("delta.columnMapping.mode".to_owned(), "name".to_owned());
        mapped["fields"][0]["metadata"][ID] = json!(2);
        assert_eq!(FieldIds::resolve(&mapped, &properties).unwrap_err().code(), "iceberg");
    }
}
