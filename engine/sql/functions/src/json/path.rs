//! Paths such as `$.orders[0].id`, and what they find in texts. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, StringBuilder, StructArray};
use arrow::datatypes::{DataType, Field};
use datafusion::common::{internal_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::{ReturnFieldArgs, ScalarUDF};
use lake_kernels::json::{self, Step};

use crate::arguments::{Kind, takes_many};
use crate::call::Call;
use crate::function::function;
use crate::records::json::standard::{Repairs, write_compact};
use crate::records::json::tape::{self, Value};

/// Spark reads no JSON that nests more deeply, and the scanner recurses once for each step.
const MAX_STEPS: usize = 1_000;

/// The steps of a path. `None` when it is none, or has more than [`MAX_STEPS`].
pub(crate) fn steps(path: &str) -> Option<Vec<Step>> {
    let mut rest = path.trim().strip_prefix('$')?;
    let mut steps = Vec::new();
    while !rest.is_empty() {
        let step;
        if let Some(after) = rest.strip_prefix('.') {
            let length = after.find(['.', '[']).unwrap_or(after.len());
            let (key, after) = after.split_at_checked(length)?;
            step = Some(key).filter(|key| !key.is_empty()).map(|key| Step::Key(key.to_owned()));
            rest = after;
        } else {
            let inside = rest.strip_prefix('[')?;
            if let Some(quoted) = inside.strip_prefix('\'') {
                let (key, after) = quoted.split_once("']")?;
                step = Some(Step::Key(key.to_owned()));
                rest = after;
            } else {
                let (number, after) = inside.split_once(']')?;
                step = if number == "*" { Some(Step::AllItems) } else { number.parse().ok().map(Step::Item) };
                rest = after;
            }
        }
        steps.push(step.filter(|_| steps.len() < MAX_STEPS)?);
    }
    Some(steps)
}

/// What is at the end of a path into a value; nothing for one with `[*]`.
pub(crate) fn part<'a>(value: Value<'a>, steps: &[Step]) -> Option<Value<'a>> {
    steps.iter().try_fold(value, |value, step| match (step, value.token.kind) {
        (Step::Key(key), tape::Kind::Object) => value.children().find(|member| member.name() == key),
        (Step::Item(place), tape::Kind::Array) => value.children().nth(*place),
        _ => None,
    })
}

/// `get_json_object(text, path)`. A path that is none finds nothing.
pub(super) fn get_json_object(call: &Call<'_>) -> Result<ArrayRef> {
    let (texts, paths) = (call.texts(0)?, call.texts(1)?);
    let texts: Vec<Option<&str>> = (0..call.rows).map(|row| texts.get(row)).collect();
    let paths: Vec<Option<&str>> = (0..call.rows).map(|row| paths.get(row)).collect();
    let (mut column, mut start) = (builder(call), 0);
    for run in paths.chunk_by(|one, other| one == other) {
        let path = run.first().copied().flatten().and_then(steps);
        let texts = texts.get(start..start + run.len()).unwrap_or_default();
        let repairs = Repairs::new(texts);
        json::append_paths(texts, &|row| repairs.get(row), &[path], write_compact, std::slice::from_mut(&mut column));
        start += run.len();
    }
    Ok(Arc::new(column.finish()))
}

/// `get_json_objects(text, path, …)`: a struct, never NULL, of what `get_json_object` gives for each constant path.
pub(crate) fn get_json_objects() -> Arc<ScalarUDF> {
    function("get_json_objects", takes_many(&[Kind::Text, Kind::Text], Kind::Text), gives_fields, |call| {
        let DataType::Struct(fields) = call.gives() else { return internal_err!("several paths give a struct") };
        let texts = call.texts(0)?;
        let texts: Vec<Option<&str>> = (0..call.rows).map(|row| texts.get(row)).collect();
        let paths = (1..call.len()).map(|at| Ok(call.texts(at)?.get(0).and_then(steps))).collect::<Result<Vec<_>>>()?;
        let mut columns: Vec<StringBuilder> = paths.iter().map(|_| builder(call)).collect();
        let repairs = Repairs::new(&texts);
        json::append_paths(&texts, &|row| repairs.get(row), &paths, write_compact, &mut columns);
        let columns = columns.iter_mut().map(|column| Arc::new(column.finish()) as ArrayRef).collect();
        Ok(Arc::new(StructArray::try_new(fields.clone(), columns, None)?))
    })
}

/// The field of [`get_json_objects`] for a path, counted from 0.
pub(crate) fn field_name(index: usize) -> String {
    format!("c{index}")
}

fn gives_fields(arguments: &ReturnFieldArgs<'_>) -> Result<DataType> {
    let paths = arguments.scalar_arguments.get(1..).unwrap_or_default();
    if paths.iter().any(Option::is_none) {
        return plan_err!("the paths must be constants; get_json_object also takes a column");
    }
    Ok(DataType::Struct((0..paths.len()).map(|index| Field::new(field_name(index), DataType::Utf8, true)).collect()))
}

fn builder(call: &Call<'_>) -> StringBuilder {
    StringBuilder::with_capacity(call.rows, call.rows.saturating_mul(16))
}
