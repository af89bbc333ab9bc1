//! Functions of JSON in texts. Pure.

use std::sync::Arc;

use arrow::array::{ListBuilder, StringBuilder};
use arrow::datatypes::{DataType, Int32Type};
use datafusion::common::{ScalarValue, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::{ReturnFieldArgs, ScalarUDF};
use serde_json::Value;
use serde_json::value::RawValue;

use self::lenient::{BARE_NAMES, LEADING_ZEROS, Syntax};
use super::arguments::{Kind, takes};
use super::ddl;
use super::formats::Options;
use super::function::{function, gives};
use super::renamed::renamed;

mod lenient;
pub(super) mod path;
pub(super) mod read;
pub(super) mod schema;
pub(super) mod shared_paths;
#[cfg(test)]
mod tests;
mod tuple;
pub(super) mod write;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let text = || gives(DataType::Utf8);
    vec![
        function("get_json_object", takes(2, &[Kind::Text, Kind::Text]), text(), path::get_json_object),
        path::get_json_objects(),
        function("from_json", takes_schema, gives_schema, read::from_json),
        function("to_json", takes(1, &[Kind::Any, Kind::Any]), text(), write::to_json),
        renamed("json_tuple", &tuple::json_tuple()),
        function("schema_of_json", takes(1, &[Kind::Text, Kind::Any]), text(), |call| {
            let options = Options::of(call, 1, &[BARE_NAMES, LEADING_ZEROS, "prefersDecimal", "primitivesAsString"])?;
            let texts = call.texts(0)?;
            call.write_texts(|row, text| {
                let schema = texts.get(row).and_then(|json| schema_of(json, &options));
                Ok(schema.map(|schema| text.push_str(&schema)))
            })
        }),
        function("json_array_length", takes(1, &[Kind::Text]), gives(DataType::Int32), |call| {
            let texts = call.texts(0)?;
            let length = |row| match lenient::parse(texts.get(row)?, Syntax::default()) {
                Ok(Value::Array(items)) => i32::try_from(items.len()).ok(),
                _ => None,
            };
            Ok(call.find::<Int32Type>(length))
        }),
        function(
            "json_object_keys",
            takes(1, &[Kind::Text]),
            gives(DataType::new_list(DataType::Utf8, true)),
            |call| {
                let texts = call.texts(0)?;
                let mut keys = ListBuilder::new(StringBuilder::new());
                for row in 0..call.rows {
                    let json =
                        texts.get(row).and_then(|json| lenient::parse::<Box<RawValue>>(json, Syntax::default()).ok());
                    let members =
                        json.as_ref().and_then(|json| serde_json::from_str::<read::Members<'_>>(json.get()).ok());
                    for (key, _) in members.iter().flat_map(|members| &members.0) {
                        keys.values().append_value(key);
                    }
                    keys.append(members.is_some());
                }
                Ok(Arc::new(keys.finish()))
            },
        ),
    ]
}

fn schema_of(json: &str, options: &Options) -> Option<String> {
    let json = lenient::parse::<Box<RawValue>>(json, Syntax::new(options)).ok()?;
    // Only this limits the depth.
    serde_json::from_str::<Value>(json.get()).ok()?;
    Some(ddl::write(&schema::settled(schema::infer(&json, options))))
}

/// The schema stays as it is written: the type of the answer hangs on it.
pub(super) fn takes_schema(types: &[DataType]) -> Result<Vec<DataType>> {
    match types {
        [text, schema] | [text, schema, _] if schema.is_string() => {
            let text = if text.is_string() { text.clone() } else { DataType::Utf8 };
            Ok([text, schema.clone()].into_iter().chain(types.iter().skip(2).cloned()).collect())
        }
        _ => plan_err!("it takes a string and the schema of what is in it"),
    }
}

pub(super) fn gives_schema(arguments: &ReturnFieldArgs<'_>) -> Result<DataType> {
    match arguments.scalar_arguments.get(1) {
        Some(Some(
            ScalarValue::Utf8(Some(schema))
            | ScalarValue::Utf8View(Some(schema))
            | ScalarValue::LargeUtf8(Some(schema)),
        )) => ddl::read(schema),
        _ => plan_err!("the schema must be a constant; schema_of_json shows that of an example"),
    }
}
