//! `aggregate(items, 0, (sum, item) -> sum + item, sum -> sum / 2)`: one value of all items of an array. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, UInt64Array, new_null_array};
use arrow::compute::{cast, interleave, take};
use arrow::datatypes::DataType;
use datafusion::common::cast::as_list_array;
use datafusion::common::{internal_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::HigherOrderUDF;
use lake_engine_base::sql_type::sql_type;

use super::entries::indexes;
use super::function::{LambdaCall, Rules, lambda_function};
use crate::arguments::{Kind, cast_type};
use crate::call::range;

pub(super) fn reduce() -> Arc<HigherOrderUDF> {
    lambda_function("aggregate reduce", Rules { takes, parameters, gives, compute })
}

/// An array, and the value that it starts with.
fn takes(types: &[DataType]) -> Result<Vec<DataType>> {
    match types {
        [array, start] => Ok(vec![cast_type(array, Kind::List)?, start.clone()]),
        _ => plan_err!("it takes an array, a start value and a lambda function of both"),
    }
}

/// The first lambda function takes the value so far and an item, the second one the last value.
fn parameters(values: &[DataType]) -> Result<Vec<Vec<DataType>>> {
    match values {
        [DataType::List(item), start] => Ok(vec![vec![start.clone(), item.data_type().clone()], vec![start.clone()]]),
        _ => internal_err!("aggregate takes an array and a value"),
    }
}

fn gives(values: &[DataType], results: &[DataType]) -> Result<DataType> {
    let ([_, start], [merged, ..]) = (values, results) else { return internal_err!("aggregate takes an array") };
    let (start_type, merged_type) = (sql_type(start), sql_type(merged));
    if start_type != merged_type {
        return plan_err!(
            "aggregate starts with the type {start_type}, and its lambda function gives {merged_type}: write both with \
             one type, as in aggregate(items, CAST(0 AS DOUBLE), (sum, item) -> CAST(sum + item AS DOUBLE))"
        );
    }
    Ok(results.get(1).unwrap_or(start).clone())
}

/// The first items of all rows are taken together, then the second ones, until no row has more.
fn compute(call: &LambdaCall<'_>) -> Result<ArrayRef> {
    let (arrays, start) = (call.array(0)?, call.array(1)?);
    let arrays = as_list_array(&arrays)?;
    let rows: Vec<usize> = (0..arrays.len()).filter(|row| arrays.is_valid(*row)).collect();
    if rows.is_empty() {
        return Ok(new_null_array(call.gives(), arrays.len()));
    }
    let mut values = take(&start, &indexes(rows.iter().copied()), None)?;
    // Rows that still have items, by their place in `rows`.
    let mut live: Vec<usize> = (0..rows.len()).collect();
    // Where the last value of each row is: which column of values, and the place in it.
    let mut last = vec![(0, 0); rows.len()];
    let mut columns: Vec<ArrayRef> = Vec::new();
    for number in 0.. {
        let (mut next, mut owners, mut places, mut items) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        for (place, at) in live.iter().enumerate() {
            let row = rows.get(*at).copied().unwrap_or_default();
            if let Some(item) = range(arrays.value_offsets(), row).and_then(|mut range| range.nth(number)) {
                next.push(*at);
                owners.push(row);
                places.push(place);
                items.push(item);
            } else if let Some(last) = last.get_mut(*at) {
                *last = (columns.len(), place);
            }
        }
        if next.len() < live.len() {
            columns.push(values.clone());
        }
        if next.is_empty() {
            break;
        }
        let parameters = [take(&values, &indexes(places), None)?, take(arrays.values(), &indexes(items), None)?];
        values = like(call.apply(2, &parameters, &indexes(owners))?, start.data_type())?;
        live = next;
    }
    let columns: Vec<&dyn Array> = columns.iter().map(AsRef::as_ref).collect();
    let mut found = interleave(&columns, &last)?;
    if call.has(3) {
        found = call.apply(3, &[found], &indexes(rows))?;
    }
    // Rows without an array are NULL.
    let mut count = 0_u64..;
    let places: UInt64Array =
        (0..arrays.len()).map(|row| if arrays.is_valid(row) { count.next() } else { None }).collect();
    Ok(take(&found, &places, None)?)
}

/// Texts have several forms.
fn like(values: ArrayRef, kind: &DataType) -> Result<ArrayRef> {
    if values.data_type() == kind { Ok(values) } else { Ok(cast(&values, kind)?) }
}
