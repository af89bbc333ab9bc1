//! The columns in the key of a record, which Debezium fills with the primary key of its table. Pure.

use serde_json::Value;

/// Of a key in JSON, with or without its schema or the id of one; `None` for any other.
pub(super) fn json_columns(key: &[u8]) -> Option<Vec<String>> {
    let json = match key {
        [0, _, _, _, _, json @ ..] => json,
        _ => key,
    };
    let key: Value = serde_json::from_slice(json).ok()?;
    let row = key.get("schema").and(key.get("payload")).unwrap_or(&key);
    Some(row.as_object()?.keys().cloned().collect())
}

/// Of keys with this schema of Avro.
pub(super) fn avro_columns(schema: &str) -> Option<Vec<String>> {
    let schema: Value = serde_json::from_str(schema).ok()?;
    schema.get("fields")?.as_array()?.iter().map(|field| Some(field.get("name")?.as_str()?.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_found_in_each_form_of_a_key() {
        let id = Some(vec!["id".to_owned()]);
        for key in [r#"{"id":1}"#, r#"{"schema":{},"payload":{"id":1}}"#, "\0\0\0\0\x07{\"id\":1}"] {
            assert_eq!(json_columns(key.as_bytes()), id, "{key}");
        }
        assert_eq!(json_columns(b"1"), None);
        assert_eq!(avro_columns(r#"{"type":"record","fields":[{"name":"id","type":"int"}]}"#), id);
    }
}
