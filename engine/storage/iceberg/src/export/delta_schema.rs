//! The schema of Delta's log as Iceberg's. Pure.

use std::collections::BTreeMap;

use lake_engine_base::Result;
use serde_json::Value;

use crate::field_ids::{FieldIds, PARTS, child_path};
use crate::schema::{Field, MappedField, Nested, Primitive, Type};
use crate::unsupported;

/// The columns of a table, and their names in files.
///
/// # Errors
/// `invalid-job` (code `iceberg`) for a type that Iceberg does not have; as [`FieldIds::resolve`].
pub fn convert_schema(schema: &Value, properties: &BTreeMap<String, String>) -> Result<(Vec<Field>, Vec<MappedField>)> {
    convert_fields(schema, "", &FieldIds::resolve(schema, properties)?)
}

fn convert_fields(data_type: &Value, parent: &str, ids: &FieldIds) -> Result<(Vec<Field>, Vec<MappedField>)> {
    let (mut fields, mut mapping) = (Vec::new(), Vec::new());
    for field in data_type["fields"].as_array().into_iter().flatten() {
        let (name, physical) = (field["name"].as_str().unwrap_or_default(), ids.physical_name(field));
        let converted = convert_child(&field["type"], parent, physical, ids);
        let (id, data_type, names) = converted.map_err(|error| error.within(format!("column '{name}'")))?;
        let doc = field["metadata"]["comment"].as_str().map(str::to_owned);
        fields.push(Field {
            id,
            name: name.to_owned(),
            required: field["nullable"] == false,
            data_type,
            doc,
            initial_default: None,
        });
        mapping.push(names);
    }
    Ok((fields, mapping))
}

fn convert_child(data_type: &Value, parent: &str, name: &str, ids: &FieldIds) -> Result<(i32, Type, MappedField)> {
    let path = child_path(parent, name);
    let part = |(attribute, name): (&str, &str)| convert_child(&data_type[attribute], &path, name, ids);
    let nested = |nested: Nested| Type::Nested(Box::new(nested));
    let [element, key, value] = PARTS;
    let (converted, fields) = match data_type["type"].as_str() {
        Some("struct") => {
            let (fields, mapping) = convert_fields(data_type, &path, ids)?;
            (nested(Nested::Struct { fields }), mapping)
        }
        Some("array") => {
            let (element_id, element, names) = part(element)?;
            (
                nested(Nested::List { element_id, element, element_required: data_type["containsNull"] == false }),
                vec![names],
            )
        }
        Some("map") => {
            let ((key_id, key, key_names), (value_id, value, value_names)) = (part(key)?, part(value)?);
            let value_required = data_type["valueContainsNull"] == false;
            (nested(Nested::Map { key_id, key, value_id, value, value_required }), vec![key_names, value_names])
        }
        _ => (Type::Primitive(primitive(data_type.as_str().unwrap_or_default())?), Vec::new()),
    };
    let id = ids.get(&path);
    Ok((id, converted, MappedField { field_id: Some(id), names: vec![name.to_owned()], fields }))
}

fn primitive(name: &str) -> Result<Primitive> {
    match name {
        "byte" | "short" | "integer" => Ok(Primitive::Int),
        "timestamp" => Ok(Primitive::Timestamptz),
        "timestamp_ntz" => Ok(Primitive::Timestamp),
        _ => match Primitive::from(name.to_owned()) {
            Primitive::Other(name) => Err(unsupported(format!("Iceberg has no type {name}: cast it to another one"))),
            known => Ok(known),
        },
    }
}
