//! `zip_with`, and `transform` and `filter` with the number of each item. Without it they are DataFusion's. Pure.

use std::ops::Range;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, Int32Array, NullBufferBuilder, UInt64Array};
use arrow::compute::take;
use arrow::datatypes::DataType;
use datafusion::common::cast::{as_boolean_array, as_list_array};
use datafusion::common::{internal_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::HigherOrderUDF;

use super::entries::{Entries, indexes};
use super::function::{LambdaCall, Rules, lambda_function};
use crate::arguments::{Kind, cast_type};
use crate::call::range;
use crate::items::list_of;

/// `zip_with(a, b, (x, y) -> x + y)`. Items that the shorter array lacks are NULL.
pub(super) fn zip_with() -> Arc<HigherOrderUDF> {
    let rules = Rules {
        takes: |types| match types {
            [left, right] => Ok(vec![cast_type(left, Kind::List)?, cast_type(right, Kind::List)?]),
            _ => plan_err!("it takes two arrays and a lambda function of their items"),
        },
        parameters: |arrays| Ok(vec![arrays.iter().map(item).collect::<Result<_>>()?]),
        gives: gives_results,
        compute: zipped,
    };
    lambda_function("zip_with", rules)
}

/// `transform(items, (item, number) -> …)`. Numbers begin with 0.
pub(super) fn transform() -> Arc<HigherOrderUDF> {
    let rules = Rules {
        takes: takes_array,
        parameters: numbered,
        gives: gives_results,
        compute: |call| {
            let arrays = call.array(0)?;
            let arrays = as_list_array(&arrays)?;
            let entries = Entries::of(arrays, arrays.value_offsets());
            let items = call.apply(1, &with_numbers(arrays.values(), &entries)?, &entries.rows)?;
            list_of(call.gives(), entries.lengths, items, arrays.nulls().cloned())
        },
    };
    lambda_function("transform_numbered", rules)
}

/// `filter(items, (item, number) -> …)`.
pub(super) fn filter() -> Arc<HigherOrderUDF> {
    let rules = Rules {
        takes: takes_array,
        parameters: numbered,
        gives: |arrays, results| match (arrays, results) {
            ([array], [DataType::Boolean]) => Ok(array.clone()),
            _ => plan_err!("the lambda function of filter gives true or false"),
        },
        compute: |call| {
            let arrays = call.array(0)?;
            let arrays = as_list_array(&arrays)?;
            let entries = Entries::of(arrays, arrays.value_offsets());
            let flags = call.apply(1, &with_numbers(arrays.values(), &entries)?, &entries.rows)?;
            let (places, lengths) = entries.chosen(as_boolean_array(&flags)?)?;
            list_of(call.gives(), lengths, take(arrays.values(), &places, None)?, arrays.nulls().cloned())
        },
    };
    lambda_function("filter_numbered", rules)
}

pub(super) fn takes_array(types: &[DataType]) -> Result<Vec<DataType>> {
    match types {
        [array] => Ok(vec![cast_type(array, Kind::List)?]),
        _ => plan_err!("it takes an array and a lambda function of its items"),
    }
}

pub(super) fn item(array: &DataType) -> Result<DataType> {
    match array {
        DataType::List(item) => Ok(item.data_type().clone()),
        other => internal_err!("{other} is no array"),
    }
}

fn numbered(arrays: &[DataType]) -> Result<Vec<Vec<DataType>>> {
    let items: Vec<DataType> = arrays.iter().map(item).collect::<Result<_>>()?;
    Ok(vec![items.into_iter().chain([DataType::Int32]).collect()])
}

/// An array of what the lambda function gives.
fn gives_results(_: &[DataType], results: &[DataType]) -> Result<DataType> {
    match results {
        [result] => Ok(DataType::new_list(result.clone(), true)),
        _ => internal_err!("it takes one lambda function"),
    }
}

/// The items, and the number that each one has in its array.
fn with_numbers(items: &ArrayRef, entries: &Entries) -> Result<[ArrayRef; 2]> {
    let numbers = entries.lengths.iter().flat_map(|length| (0..*length).map(|number| i32::try_from(number).ok()));
    Ok([take(items, &entries.places, None)?, Arc::new(numbers.collect::<Int32Array>())])
}

fn zipped(call: &LambdaCall<'_>) -> Result<ArrayRef> {
    let (left, right) = (call.array(0)?, call.array(1)?);
    let (left, right) = (as_list_array(&left)?, as_list_array(&right)?);
    let (mut lefts, mut rights, mut rows) = (Vec::new(), Vec::new(), Vec::new());
    let mut lengths = Vec::with_capacity(call.rows());
    let mut nulls = NullBufferBuilder::new(call.rows());
    for row in 0..call.rows() {
        let are_there = left.is_valid(row) && right.is_valid(row);
        let ranges = range(left.value_offsets(), row).zip(range(right.value_offsets(), row));
        let (ours, theirs) = ranges.filter(|_| are_there).unwrap_or_default();
        let length = ours.len().max(theirs.len());
        for number in 0..length {
            lefts.push(place(&ours, number));
            rights.push(place(&theirs, number));
            rows.push(row);
        }
        lengths.push(length);
        nulls.append(are_there);
    }
    let parameters = [
        take(left.values(), &UInt64Array::from(lefts), None)?,
        take(right.values(), &UInt64Array::from(rights), None)?,
    ];
    list_of(call.gives(), lengths, call.apply(2, &parameters, &indexes(rows))?, nulls.finish())
}

/// Where an item of a row is, if the row has so many.
fn place(range: &Range<usize>, number: usize) -> Option<u64> {
    range.clone().nth(number).map(|place| place as u64)
}
