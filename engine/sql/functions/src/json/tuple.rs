//! `json_tuple`: the function of `datafusion-spark`, but without a tree for each text where the keys are constants. Pure.

use std::fmt::Write as _;
use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, StringArray, StructArray};
use arrow::datatypes::{DataType, FieldRef, Fields};
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
};
use lake_kernels::json::{self, Duplicates, Part, Selection};
use serde_json::Value;

pub(super) fn json_tuple() -> Arc<ScalarUDF> {
    Arc::new(ScalarUDF::from(JsonTuple(datafusion_spark::function::json::json_tuple())))
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct JsonTuple(Arc<ScalarUDF>);

impl ScalarUDFImpl for JsonTuple {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn signature(&self) -> &Signature {
        self.0.signature()
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        self.0.return_type(types)
    }

    fn return_field_from_args(&self, arguments: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        self.0.return_field_from_args(arguments)
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        if let [ColumnarValue::Array(texts), keys @ ..] = arguments.args.as_slice()
            && let Some(texts) = texts.as_string_opt::<i32>()
            && let Some(keys) = keys.iter().map(constant).collect::<Option<Vec<&str>>>()
            && let DataType::Struct(fields) = arguments.return_type()
        {
            return Ok(ColumnarValue::Array(members(texts, &keys, fields)?));
        }
        self.0.invoke_with_args(arguments)
    }
}

/// A struct of the members with these keys, which is NULL for a text that is no object.
fn members(texts: &StringArray, keys: &[&str], fields: &Fields) -> Result<ArrayRef> {
    let mut selection = Selection::new(Duplicates::Last);
    let parts = selection.members(Part::ROOT, keys);
    let mut rows: Vec<Option<&str>> = texts.iter().collect();
    let mut found = json::scan(&rows, &selection, &|_| None);
    // Keys that are columns get a tree, and the answer must be the same for both.
    let mut is_any_refused = false;
    for row in found.unusual_rows() {
        let refused =
            rows.get_mut(*row).and_then(|text| text.take_if(|text| serde_json::from_str::<Value>(text).is_err()));
        is_any_refused |= refused.is_some();
    }
    if is_any_refused {
        found = json::scan(&rows, &selection, &|_| None);
    }
    let columns = parts.iter().map(|part| Arc::new(json::texts(found.values(*part), write_tree)) as ArrayRef).collect();
    Ok(Arc::new(StructArray::try_new(fields.clone(), columns, Some(found.objects(Part::ROOT)))?))
}

/// Writes a value as its tree is written.
fn write_tree(value: &str, text: &mut String) {
    let _ = match serde_json::from_str::<Value>(value) {
        Ok(tree) => write!(text, "{tree}"),
        Err(_) => text.write_str(value),
    };
}

fn constant(argument: &ColumnarValue) -> Option<&str> {
    match argument {
        ColumnarValue::Scalar(value) => value.try_as_str().flatten(),
        ColumnarValue::Array(_) => None,
    }
}
