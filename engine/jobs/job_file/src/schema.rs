//! The JSON Schema of job.toml, as the reader checks files: `schema.json` has what [`crate::check`] looks at. A test generates
//! that file from [`crate::spec`], and also the schema that is published for editors. Pure.

use std::sync::LazyLock;

use serde_json::Value;

/// The schema that the reader checks a file against: no references, values after substitution.
pub(crate) fn of_file() -> &'static Value {
    // Generating it from the types takes much longer, and each submission begins with it.
    static SCHEMA: LazyLock<Value> =
        LazyLock::new(|| serde_json::from_str(include_str!("schema.json")).unwrap_or_default());
    &SCHEMA
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use schemars::generate::SchemaSettings;
    use serde_json::{Map, json};

    use super::*;
    use crate::spec;

    /// What the reader looks at.
    const CHECKED: [&str; 10] = [
        "additionalProperties",
        "anyOf",
        "const",
        "items",
        "maximum",
        "minimum",
        "oneOf",
        "properties",
        "required",
        "type",
    ];

    fn of_types() -> Value {
        let settings = SchemaSettings::draft2020_12().with(|settings| settings.inline_subschemas = true);
        settings.into_generator().into_root_schema_for::<spec::File>().to_value()
    }

    /// The text of `schema.json`.
    fn checked() -> String {
        let mut schema = of_types();
        leave_out_words(&mut schema);
        schema.sort_all_objects();
        format!("{schema}\n")
    }

    /// Leaves only what is [`CHECKED`].
    fn leave_out_words(schema: &mut Value) {
        match schema {
            Value::Object(object) => {
                object.retain(|keyword, _| CHECKED.contains(&keyword.as_str()));
                for (keyword, value) in object {
                    match value {
                        // These are keys of the file, whatever they are called.
                        Value::Object(keys) if keyword == "properties" => keys.values_mut().for_each(leave_out_words),
                        _ => leave_out_words(value),
                    }
                }
            }
            Value::Array(list) => list.iter_mut().for_each(leave_out_words),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }

    /// The text of `docs/job.schema.json`: with descriptions, and every value that is not text may also be written as
    /// `"${param}"`.
    fn published() -> String {
        let mut schema = of_types();
        allow_params(&mut schema);
        // Independent of whether some crate of the build lets maps keep their order.
        schema.sort_all_objects();
        let mut text = serde_json::to_string_pretty(&schema).unwrap_or_default();
        text.push('\n');
        text
    }

    fn allow_params(schema: &mut Value) {
        match schema {
            Value::Object(object) => {
                for value in object.values_mut() {
                    allow_params(value);
                }
                if is_scalar_that_is_not_text(object) || is_choice_of_words(object) {
                    let mut described = Map::new();
                    for key in ["description", "default"] {
                        described.extend(object.remove_entry(key));
                    }
                    let param = json!({ "type": "string", "pattern": "\\$\\{[A-Za-z_][A-Za-z0-9_]*\\}" });
                    described.insert("anyOf".to_owned(), json!([std::mem::take(object), param]));
                    *object = described;
                }
            }
            Value::Array(list) => list.iter_mut().for_each(allow_params),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }

    fn is_scalar_that_is_not_text(object: &Map<String, Value>) -> bool {
        let names = |kind: &Value| matches!(kind.as_str(), Some("integer" | "number" | "boolean"));
        match object.get("type") {
            Some(Value::Array(kinds)) => kinds.iter().any(names),
            Some(kind) => names(kind),
            None => false,
        }
    }

    fn is_choice_of_words(object: &Map<String, Value>) -> bool {
        let constant = |choice: &Value| choice.get("const").is_some();
        object.get("oneOf").and_then(Value::as_array).is_some_and(|choices| choices.iter().all(constant))
    }

    /// Run with `LAKE_WRITE_SCHEMA=1` to rewrite the files.
    #[test]
    fn both_schemas_are_those_of_the_types() {
        for (file, generated) in [("src/schema.json", checked()), ("../../../docs/job.schema.json", published())] {
            let path = Path::new(".").join(file);
            if std::env::var_os("LAKE_WRITE_SCHEMA").is_some() {
                std::fs::write(&path, &generated).unwrap();
            }
            let written = std::fs::read_to_string(&path).unwrap_or_default();
            assert!(written == generated, "{file} is out of date: LAKE_WRITE_SCHEMA=1 rewrites it");
        }
        assert!(of_file().is_object());
    }
}
