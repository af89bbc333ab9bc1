//! Functions of JSON in texts. Pure.

use std::sync::Arc;

use arrow::array::{ListBuilder, StringBuilder};
use arrow::datatypes::{DataType, Int32Type};
use datafusion::common::{ScalarValue, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::{ReturnFieldArgs, ScalarUDF};

use super::arguments::{Kind, takes};
use super::ddl;
use super::function::{function, gives};
use super::records::JsonSyntax;
use super::records::json::tape;

pub(super) mod path;
pub(super) mod read;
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
        tuple::json_tuple(),
        function("schema_of_json", takes(1, &[Kind::Text, Kind::Any]), text(), read::schema_of_json),
        function("json_array_length", takes(1, &[Kind::Text]), gives(DataType::Int32), |call| {
            let texts = call.texts(0)?;
            let length = |row| {
                let mut tape = Vec::new();
                let array = parse_as(tape::Kind::Array, texts.get(row)?, &mut tape)?;
                i32::try_from(array.children().count()).ok()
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
                let mut tape = Vec::new();
                for row in 0..call.rows {
                    let object = texts.get(row).and_then(|json| parse_as(tape::Kind::Object, json, &mut tape));
                    keys.append_option(object.map(|object| object.children().map(|member| Some(member.name()))));
                }
                Ok(Arc::new(keys.finish()))
            },
        ),
    ]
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

fn parse_as<'t, 'a>(kind: tape::Kind, json: &'a str, tape: &'t mut Vec<tape::Token<'a>>) -> Option<tape::Value<'t>> {
    JsonSyntax::WITHOUT_OPTIONS.parse(json, tape).filter(|value| value.token.kind == kind)
}
