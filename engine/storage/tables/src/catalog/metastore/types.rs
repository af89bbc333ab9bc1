//! Types as Hive spells them, such as `map<string,array<int>>`, and in the JSON of Spark. Pure.

use lake_engine_base::{EngineError, Result};
use lake_engine_metastore::Column;
use serde_json::{Value, json};

use super::CODE;

/// In Hive and in JSON, where the two differ.
const NAMES: [(&str, &str); 4] = [("tinyint", "byte"), ("smallint", "short"), ("int", "integer"), ("bigint", "long")];
const MAX_DEPTH: usize = 64;

pub(super) fn schema_json(columns: &[&Column]) -> Result<Value> {
    let field = |column: &&Column| {
        let unknown = || {
            EngineError::invalid(
                CODE,
                format!("the type {} is not read; read its folder by its path", column.data_type),
            )
        };
        Ok(field_json(&column.name, &to_json(&column.data_type, 0).ok_or_else(unknown)?))
    };
    Ok(json!({"type": "struct", "fields": columns.iter().map(field).collect::<Result<Vec<_>>>()?}))
}

pub(super) fn hive_columns(schema: &Value) -> Vec<Column> {
    let column =
        |field: &Value| Column { name: text(&field["name"]).to_lowercase(), data_type: to_hive(&field["type"]) };
    fields(schema).map(column).collect()
}

/// Whether a schema has just these columns, in any order and case.
pub(super) fn has_names(schema: &Value, columns: &[&Column]) -> bool {
    let own = hive_columns(&without_lengths(schema.clone()));
    let spelled = |column: &Column| to_json(&column.data_type, 0).map(|json| to_hive(&json).to_lowercase());
    let has = |column: &&Column| {
        own.iter().any(|own| own.name == column.name && Some(own.data_type.to_lowercase()) == spelled(column))
    };
    own.len() == columns.len() && columns.iter().all(has)
}

/// The schema with strings in the place of `char(n)` and `varchar(n)`.
pub(super) fn without_lengths(json: Value) -> Value {
    match json {
        Value::Object(members) => {
            let convert = |(key, value): (String, Value)| match value {
                Value::String(name) if key != "name" && has_length(&name) => (key, json!("string")),
                other => (key, without_lengths(other)),
            };
            members.into_iter().map(convert).collect()
        }
        Value::Array(items) => items.into_iter().map(without_lengths).collect(),
        other => other,
    }
}

fn to_json(hive: &str, depth: usize) -> Option<Value> {
    let hive = hive.trim();
    let Some((kind, inner)) = hive.strip_suffix('>').and_then(|rest| rest.split_once('<')) else {
        let name = hive.to_lowercase().replace(' ', "");
        return Some(match NAMES.iter().find(|(own, _)| *own == name) {
            Some((_, name)) => json!(name),
            None if has_length(&name) => json!("string"),
            None if name == "decimal" => json!("decimal(10,0)"),
            None => json!(name),
        });
    };
    let nested = |hive: &str| to_json(hive, depth + 1);
    match (kind.to_lowercase().as_str(), split(inner).as_slice()) {
        _ if depth > MAX_DEPTH => None,
        ("array", [element]) => Some(json!({"type": "array", "elementType": nested(element)?, "containsNull": true})),
        ("map", [key, value]) => Some(
            json!({"type": "map", "keyType": nested(key)?, "valueType": nested(value)?, "valueContainsNull": true}),
        ),
        ("struct", members) => {
            let field = |member: &&str| {
                member.split_once(':').and_then(|(name, kind)| Some(field_json(name.trim(), &nested(kind)?)))
            };
            Some(json!({"type": "struct", "fields": members.iter().map(field).collect::<Option<Vec<_>>>()?}))
        }
        _ => None,
    }
}

fn to_hive(json: &Value) -> String {
    match (json.as_str(), text(&json["type"])) {
        // Hive has one kind of timestamp.
        (Some("timestamp_ntz"), _) => "timestamp".to_owned(),
        (Some(name), _) => NAMES.iter().find(|(_, own)| *own == name).map_or(name, |(hive, _)| hive).to_owned(),
        (None, "array") => format!("array<{}>", to_hive(&json["elementType"])),
        (None, "map") => format!("map<{},{}>", to_hive(&json["keyType"]), to_hive(&json["valueType"])),
        (None, _) => {
            let members: Vec<String> =
                fields(json).map(|field| format!("{}:{}", text(&field["name"]), to_hive(&field["type"]))).collect();
            format!("struct<{}>", members.join(","))
        }
    }
}

/// At the commas outside brackets.
fn split(list: &str) -> Vec<&str> {
    let mut depth = 0_i64;
    let is_separator = |character: char| {
        depth += i64::from(matches!(character, '<' | '(')) - i64::from(matches!(character, '>' | ')'));
        character == ',' && depth == 0
    };
    list.split(is_separator).collect()
}

fn field_json(name: &str, data_type: &Value) -> Value {
    json!({"name": name, "type": data_type, "nullable": true, "metadata": {}})
}

fn fields(schema: &Value) -> impl Iterator<Item = &Value> {
    schema["fields"].as_array().into_iter().flatten()
}

fn text(json: &Value) -> &str {
    json.as_str().unwrap_or_default()
}

fn has_length(name: &str) -> bool {
    name.starts_with("char(") || name.starts_with("varchar(")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_type_is_spelled_the_same_after_its_way_through_json() {
        for hive in ["bigint", "decimal(9,2)", "map<string,array<struct<a:int,B:map<int,decimal(3,1)>>>>"] {
            assert_eq!(to_hive(&to_json(hive, 0).unwrap()), hive);
        }
        assert_eq!(to_json("array<varchar(3)>", 0).unwrap()["elementType"], "string");
        for hive in [
            "uniontype<int,string>",
            "map<int>",
            "struct<a>",
            &format!("{}int{}", "array<".repeat(999), ">".repeat(999)),
        ] {
            assert_eq!(to_json(hive, 0), None);
        }
    }
}
