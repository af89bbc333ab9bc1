//! `xpath(text, 'a/b/text()')` and its typed variants, with the conversions of XPath 1.0. Pure.

use std::sync::Arc;

use arrow::array::{ArrowPrimitiveType, BooleanArray, ListBuilder, StringBuilder};
use arrow::datatypes::{DataType, Float32Type, Float64Type, Int16Type, Int32Type, Int64Type};
use datafusion::common::plan_err;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;

use self::path::{Aggregate, Path, Target};
use self::select::{Nodes, select};
use super::arguments::{Kind, takes};
use super::call::Call;
use super::function::{function, gives};
use super::last::Last;

mod path;
mod select;

#[expect(clippy::cast_possible_truncation, reason = "Spark narrows as Java does")]
pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![
        function(
            "xpath",
            takes(2, &[Kind::Text, Kind::Text]),
            gives(DataType::new_list(DataType::Utf8, true)),
            |call| {
                let mut evaluate = evaluator(call, to_list)?;
                let mut lists = ListBuilder::new(StringBuilder::new());
                for row in 0..call.rows {
                    lists.append_option(evaluate(row)?.transpose()?);
                }
                Ok(Arc::new(lists.finish()))
            },
        ),
        function("xpath_string", takes(2, &[Kind::Text, Kind::Text]), gives(DataType::Utf8), |call| {
            let mut evaluate = evaluator(call, to_string)?;
            call.write_texts(|row, text| Ok(evaluate(row)?.map(|value| text.push_str(&value))))
        }),
        function("xpath_boolean", takes(2, &[Kind::Text, Kind::Text]), gives(DataType::Boolean), |call| {
            Ok(Arc::new((0..call.rows).map(evaluator(call, to_boolean)?).collect::<Result<BooleanArray>>()?))
        }),
        numeric::<Float64Type>("xpath_double xpath_number", |number| number),
        numeric::<Float32Type>("xpath_float", |number| number as f32),
        numeric::<Int64Type>("xpath_long", |number| number as i64),
        numeric::<Int32Type>("xpath_int", |number| number as i32),
        numeric::<Int16Type>("xpath_short", |number| number as i32 as i16),
    ]
}

fn numeric<T: ArrowPrimitiveType>(names: &str, narrow: fn(f64) -> T::Native) -> Arc<ScalarUDF> {
    function(names, takes(2, &[Kind::Text, Kind::Text]), gives(T::DATA_TYPE), move |call| {
        let mut evaluate = evaluator(call, to_number)?;
        Ok(Arc::new(call.primitives::<T>(|row| Ok(evaluate(row)?.map(narrow)))?))
    })
}

/// Gives the converted nodes of a row. An empty document or path counts as NULL.
fn evaluator<T>(
    call: &Call<'_>,
    convert: impl Fn(&Path, &Nodes) -> T,
) -> Result<impl FnMut(usize) -> Result<Option<T>>> {
    let (documents, paths) = (call.texts(0)?, call.texts(1)?);
    let mut last = Last::new();
    Ok(move |row: usize| match (documents.get(row), paths.get(row)) {
        (Some(document), Some(path)) if !document.is_empty() && !path.is_empty() => {
            let path = last.get(path, Path::parse)?;
            Ok(Some(convert(path, &select(path, document)?)))
        }
        _ => Ok(None),
    })
}

/// An element has NULL as its value.
fn to_list(path: &Path, nodes: &Nodes) -> Result<Vec<Option<String>>> {
    if path.aggregate.is_some() {
        return plan_err!("xpath gives nodes, and a sum or count is a number: call xpath_double");
    }
    Ok(nodes.values().map(|value| (path.target != Target::Element).then(|| value.to_owned())).collect())
}

fn to_string(path: &Path, nodes: &Nodes) -> String {
    match path.aggregate {
        Some(_) => to_number(path, nodes).to_string().replace("inf", "Infinity"),
        None => nodes.values().next().unwrap_or_default().to_owned(),
    }
}

fn to_boolean(path: &Path, nodes: &Nodes) -> bool {
    match path.aggregate {
        Some(_) => to_number(path, nodes).abs() > 0.0,
        None => nodes.values().next().is_some(),
    }
}

fn to_number(path: &Path, nodes: &Nodes) -> f64 {
    let mut numbers = nodes.values().map(parse_number);
    match path.aggregate {
        // `Iterator::sum` starts at -0.0.
        Some(Aggregate::Sum) => numbers.fold(0.0, |sum, number| sum + number),
        Some(Aggregate::Count) => numbers.len() as f64,
        None => numbers.next().unwrap_or(f64::NAN),
    }
}

/// Numbers of XPath 1.0 have no exponent, no plus sign and no infinity.
fn parse_number(text: &str) -> f64 {
    let text = text.trim_ascii();
    let is_plain = text.bytes().all(|byte| byte.is_ascii_digit() || matches!(byte, b'-' | b'.'));
    text.parse().ok().filter(|_| is_plain).unwrap_or(f64::NAN)
}
