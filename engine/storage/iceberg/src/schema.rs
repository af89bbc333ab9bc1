//! The columns of an Iceberg table, each with its field id. Pure.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

/// The columns of a table at some of its snapshots.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename = "struct", rename_all = "kebab-case")]
pub struct Schema {
    #[serde(default)]
    pub schema_id: i32,
    pub fields: Vec<Field>,
}

/// A column, or a field of a struct.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Field {
    pub id: i32,
    pub name: String,
    pub required: bool,
    #[serde(rename = "type")]
    pub data_type: Type,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doc: Option<String>,
    /// What files without it have. It belongs to version 3, and PyIceberg writes it into earlier ones, too.
    #[serde(default, rename = "initial-default", skip_serializing_if = "Option::is_none")]
    pub initial_default: Option<serde_json::Value>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Type {
    Primitive(Primitive),
    Nested(Box<Nested>),
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "lowercase", rename_all_fields = "kebab-case")]
pub enum Nested {
    Struct { fields: Vec<Field> },
    List { element_id: i32, element: Type, element_required: bool },
    Map { key_id: i32, key: Type, value_id: i32, value: Type, value_required: bool },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum Primitive {
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Decimal(u8, i8),
    Date,
    Timestamp,
    Timestamptz,
    String,
    Binary,
    /// One that Delta Lake does not have, by its name.
    Other(String),
}

const NAMED: [(&str, Primitive); 10] = [
    ("boolean", Primitive::Boolean),
    ("int", Primitive::Int),
    ("long", Primitive::Long),
    ("float", Primitive::Float),
    ("double", Primitive::Double),
    ("date", Primitive::Date),
    ("timestamp", Primitive::Timestamp),
    ("timestamptz", Primitive::Timestamptz),
    ("string", Primitive::String),
    ("binary", Primitive::Binary),
];

impl From<String> for Primitive {
    fn from(name: String) -> Self {
        let decimal = || {
            let (precision, scale) = name.strip_prefix("decimal(")?.strip_suffix(')')?.split_once(',')?;
            Some(Self::Decimal(precision.trim().parse().ok()?, scale.trim().parse().ok()?))
        };
        let named = NAMED.into_iter().find(|(known, _)| *known == name).map(|(_, primitive)| primitive);
        named.or_else(decimal).unwrap_or(Self::Other(name))
    }
}

impl From<Primitive> for String {
    fn from(primitive: Primitive) -> Self {
        primitive.to_string()
    }
}

impl fmt::Display for Primitive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Decimal(precision, scale) => write!(f, "decimal({precision}, {scale})"),
            Self::Other(name) => f.write_str(name),
            _ => f.write_str(NAMED.iter().find(|(_, known)| known == self).map_or("", |(name, _)| name)),
        }
    }
}

impl Type {
    pub const fn as_primitive(&self) -> Option<&Primitive> {
        match self {
            Self::Primitive(primitive) => Some(primitive),
            Self::Nested(_) => None,
        }
    }

    /// Empty for anything but a struct.
    pub fn struct_fields(&self) -> &[Field] {
        match self {
            Self::Nested(nested) => match nested.as_ref() {
                Nested::Struct { fields } => fields,
                Nested::List { .. } | Nested::Map { .. } => &[],
            },
            Self::Primitive(_) => &[],
        }
    }
}

impl Schema {
    /// A column, or a field of structs that are in no list and no map.
    pub fn field(&self, id: i32) -> Option<&Field> {
        find(&self.fields, id)
    }
}

fn find(fields: &[Field], id: i32) -> Option<&Field> {
    fields.iter().find_map(|field| if field.id == id { Some(field) } else { find(field.data_type.struct_fields(), id) })
}

/// The names that a field has in files without field ids.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct MappedField {
    #[serde(default)]
    pub field_id: Option<i32>,
    pub names: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<MappedField>,
}

/// The names of a name mapping by field id.
pub type FileNames = BTreeMap<i32, Vec<String>>;

/// Flattens a name mapping.
pub fn file_names(mapping: Vec<MappedField>) -> FileNames {
    let (mut names, mut open) = (FileNames::new(), mapping);
    while let Some(field) = open.pop() {
        names.extend(field.field_id.map(|id| (id, field.names)));
        open.extend(field.fields);
    }
    names
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_schema_is_written_as_it_was_read() {
        let inner = json!({"type": "struct", "fields": [{"id": 4, "name": "x", "required": true, "type": "uuid"}]});
        let list = json!({"type": "list", "element-id": 3, "element": "decimal(9, 2)", "element-required": false});
        let written = json!({"type": "struct", "schema-id": 2, "fields": [
            {"id": 1, "name": "a", "required": false, "type": list},
            {"id": 2, "name": "b", "required": false, "type": inner, "doc": "text"},
        ]});
        let schema: Schema = serde_json::from_value(written.clone()).unwrap();
        assert_eq!(serde_json::to_value(&schema).unwrap(), written);
        assert_eq!(schema.field(4).unwrap().data_type, Type::Primitive(Primitive::Other("uuid".to_owned())));
        assert_eq!(Primitive::from("decimal(38,0)".to_owned()), Primitive::Decimal(38, 0));
    }
}
