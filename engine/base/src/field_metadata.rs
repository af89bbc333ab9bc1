//! The metadata that programs give to a column and to the fields of its structs, such as comments. Pure.
//!
//! Arrow counts the metadata of nested fields as a part of the type, so plans would find a mismatch. All of it therefore travels as
//! one JSON object, the [`COLUMN_METADATA`](crate::dialect::COLUMN_METADATA) of the column:
//!
//! ```text
//! {"comment": "an address", "__FIELDS": {"zip": {"comment": "five digits"}}}
//! ```

use serde_json::{Map, Value};

/// By their names, the same for the fields of a struct. That may be within arrays and the values of maps.
const FIELDS: &str = "__FIELDS";

/// The metadata of one field.
pub type Metadata = Map<String, Value>;

/// Gathers the metadata of a field in Spark's JSON, without the keys that `is_reserved` names.
pub fn pack(field: &Value, is_reserved: &dyn Fn(&str) -> bool) -> Metadata {
    let mut own = field.get("metadata").and_then(Value::as_object).cloned().unwrap_or_default();
    own.retain(|key, _| !is_reserved(key));
    let mut kind = &field["type"];
    while let Some(inner) = kind.get("elementType").or_else(|| kind.get("valueType")) {
        kind = inner;
    }
    let pack_child = |child: &Value| {
        let metadata = Some(pack(child, is_reserved)).filter(|metadata| !metadata.is_empty())?;
        Some((child["name"].as_str()?.to_owned(), Value::Object(metadata)))
    };
    let children: Metadata = kind["fields"].as_array().into_iter().flatten().filter_map(pack_child).collect();
    with_children(own, children)
}

/// Packs a field's own metadata with that of the fields within it.
pub fn with_children(mut own: Metadata, children: Metadata) -> Metadata {
    if !children.is_empty() {
        own.insert(FIELDS.to_owned(), Value::Object(children));
    }
    own
}

/// The packed JSON of a column that gets `new` metadata. As in Spark, the fields within it keep theirs.
pub fn replace_own(old: Option<&str>, new: &str) -> String {
    let parse = |json: &str| serde_json::from_str::<Metadata>(json).ok();
    match old.filter(|old| old.contains(FIELDS)).and_then(parse).zip(parse(new)) {
        Some((mut old, new)) if !new.contains_key(FIELDS) => {
            Value::Object(with_children(new, take_children(&mut old))).to_string()
        }
        _ => new.to_owned(),
    }
}

/// Replaces the metadata of a field in Spark's JSON, and of those within it that `packed` has. The keys that `is_reserved` names
/// stay as they are.
pub fn unpack(field: &mut Value, mut packed: Metadata, is_reserved: &dyn Fn(&str) -> bool) {
    let mut children = take_children(&mut packed);
    if let Some(stored) = field.get_mut("metadata").and_then(Value::as_object_mut) {
        stored.retain(|key, _| is_reserved(key));
        stored.extend(packed.into_iter().filter(|(key, _)| !is_reserved(key)));
    }
    let Some(mut kind) = field.get_mut("type") else { return };
    while let Some(key) = ["elementType", "valueType"].into_iter().find(|key| kind.get(key).is_some()) {
        kind = &mut kind[key];
    }
    for child in kind.get_mut("fields").and_then(Value::as_array_mut).into_iter().flatten() {
        let packed = take_child(&mut children, child["name"].as_str().unwrap_or_default());
        if !packed.is_empty() {
            unpack(child, packed, is_reserved);
        }
    }
}

/// Leaves the field's own metadata, and returns that of the fields within it.
pub fn take_children(packed: &mut Metadata) -> Metadata {
    take_child(packed, FIELDS)
}

/// The packed metadata of the field with this name.
pub fn take_child(children: &mut Metadata, name: &str) -> Metadata {
    if let Some(Value::Object(metadata)) = children.remove(name) { metadata } else { Metadata::new() }
}
