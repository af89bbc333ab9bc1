//! `array_sort(items, (left, right) -> …)`: items in the order that a lambda function says. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, Int64Array};
use arrow::compute::{cast, take};
use arrow::datatypes::DataType;
use datafusion::common::cast::{as_int64_array, as_list_array, as_uint64_array};
use datafusion::common::{exec_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::HigherOrderUDF;

use super::arrays::{item, takes_array};
use super::entries::{Entries, indexes};
use super::function::{LambdaCall, Rules, lambda_function};
use crate::items::list_of;

/// The lambda function gives a number below 0 where the left item comes first, and one above 0 where the right one does.
pub(super) fn sort() -> Arc<HigherOrderUDF> {
    let rules = Rules {
        takes: takes_array,
        parameters: |arrays| {
            let items: Vec<DataType> = arrays.iter().map(item).collect::<Result<_>>()?;
            Ok(vec![items.iter().chain(&items).cloned().collect()])
        },
        gives: |arrays, results| match (arrays, results) {
            ([array], [result]) if result.is_integer() => Ok(array.clone()),
            _ => plan_err!("the lambda function of array_sort gives -1, 0 or 1"),
        },
        compute,
    };
    lambda_function("array_sort_by", rules)
}

/// Two items that are compared, by their places among the items of all rows.
struct Pair {
    left: usize,
    right: usize,
    row: usize,
}

/// Batcher's odd-even merge sort: it compares the same places whatever is there, so that the arrays of all rows take each
/// step together.
fn compute(call: &LambdaCall<'_>) -> Result<ArrayRef> {
    let arrays = call.array(0)?;
    let arrays = as_list_array(&arrays)?;
    let entries = Entries::of(arrays, arrays.value_offsets());
    let mut places: Vec<usize> =
        as_uint64_array(&entries.places)?.values().iter().filter_map(|place| usize::try_from(*place).ok()).collect();
    let longest = entries.lengths.iter().copied().max().unwrap_or_default();
    let mut merged = 1;
    while merged < longest {
        let mut distance = merged;
        while distance > 0 {
            let pairs = pairs(&entries.lengths, merged, distance);
            let order = compared(call, arrays.values(), &places, &pairs)?;
            for (Pair { left, right, .. }, order) in pairs.iter().zip(order.values().iter()) {
                // Equal items keep their order.
                if *order < 0 || (*order == 0 && places.get(*left) > places.get(*right)) {
                    places.swap(*left, *right);
                }
            }
            distance /= 2;
        }
        merged *= 2;
    }
    list_of(call.gives(), entries.lengths, take(arrays.values(), &indexes(places), None)?, arrays.nulls().cloned())
}

/// What one step compares where parts of `merged` items are in order.
fn pairs(lengths: &[usize], merged: usize, distance: usize) -> Vec<Pair> {
    let (mut pairs, mut start) = (Vec::new(), 0);
    for (row, length) in lengths.iter().enumerate() {
        let end = length.saturating_sub(distance);
        for first in (distance % merged..end).step_by(2 * distance) {
            for left in first..end.min(first + distance) {
                if left / (2 * merged) == (left + distance) / (2 * merged) {
                    pairs.push(Pair { left: start + left, right: start + left + distance, row });
                }
            }
        }
        start += length;
    }
    pairs
}

/// As in Java, the question is whether the later item is less.
fn compared(call: &LambdaCall<'_>, items: &ArrayRef, places: &[usize], pairs: &[Pair]) -> Result<Int64Array> {
    let side = |side: fn(&Pair) -> usize| {
        let places = indexes(pairs.iter().filter_map(|pair| places.get(side(pair)).copied()));
        take(items, &places, None)
    };
    let parameters = [side(|pair| pair.right)?, side(|pair| pair.left)?];
    let order = cast(&call.apply(1, &parameters, &indexes(pairs.iter().map(|pair| pair.row)))?, &DataType::Int64)?;
    if order.null_count() > 0 {
        return exec_err!("the lambda function of array_sort gives NULL for some items");
    }
    Ok(as_int64_array(&order)?.clone())
}
