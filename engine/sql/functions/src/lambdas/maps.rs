//! Maps with other keys or values, and those that keep some entries: `map_filter(prices, (key, value) -> value > 0)`. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, NullBufferBuilder, UInt64Array};
use arrow::compute::{interleave, take};
use arrow::datatypes::{DataType, Fields};
use arrow::row::Row;
use datafusion::common::cast::{as_boolean_array, as_map_array};
use datafusion::common::{exec_err, internal_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::HigherOrderUDF;

use super::entries::{Entries, indexes};
use super::function::{LambdaCall, Rules, lambda_function};
use crate::arrays::sides;
use crate::call::range;
use crate::conditions::common_type;
use crate::items::{comparable, map_of};

pub(super) fn transform_keys() -> Arc<HigherOrderUDF> {
    let rules = Rules {
        takes: takes_map,
        parameters: of_entries,
        gives: |maps, results| match (maps, results) {
            ([map], [key]) => with_sides(map, key, sides(map)?.1),
            _ => internal_err!("transform_keys takes a map"),
        },
        compute: |call| {
            let columns = call.array(0)?;
            let columns = as_map_array(&columns)?;
            let entries = Entries::of(columns, columns.value_offsets());
            let [keys, values] = taken([columns.keys(), columns.values()], &entries.places)?;
            let keys = call.apply(1, &[keys, values.clone()], &entries.rows)?;
            check_keys(&keys, &entries.lengths)?;
            map_of(call.gives(), entries.lengths, [keys, values], columns.nulls().cloned())
        },
    };
    lambda_function("transform_keys", rules)
}

pub(super) fn transform_values() -> Arc<HigherOrderUDF> {
    let rules = Rules {
        takes: takes_map,
        parameters: of_entries,
        gives: |maps, results| match (maps, results) {
            ([map], [value]) => with_sides(map, sides(map)?.0, value),
            _ => internal_err!("transform_values takes a map"),
        },
        compute: |call| {
            let columns = call.array(0)?;
            let columns = as_map_array(&columns)?;
            let entries = Entries::of(columns, columns.value_offsets());
            let [keys, values] = taken([columns.keys(), columns.values()], &entries.places)?;
            let values = call.apply(1, &[keys.clone(), values], &entries.rows)?;
            map_of(call.gives(), entries.lengths, [keys, values], columns.nulls().cloned())
        },
    };
    lambda_function("transform_values", rules)
}

pub(super) fn filter() -> Arc<HigherOrderUDF> {
    let rules = Rules {
        takes: takes_map,
        parameters: of_entries,
        gives: |maps, results| match (maps, results) {
            ([map], [DataType::Boolean]) => Ok(map.clone()),
            _ => plan_err!("the lambda function of map_filter gives true or false"),
        },
        compute: |call| {
            let columns = call.array(0)?;
            let columns = as_map_array(&columns)?;
            let entries = Entries::of(columns, columns.value_offsets());
            let sides = [columns.keys(), columns.values()];
            let flags = call.apply(1, &taken(sides, &entries.places)?, &entries.rows)?;
            let (places, lengths) = entries.chosen(as_boolean_array(&flags)?)?;
            map_of(call.gives(), lengths, taken(sides, &places)?, columns.nulls().cloned())
        },
    };
    lambda_function("map_filter", rules)
}

/// `map_zip_with(a, b, (key, x, y) -> …)`. A value is NULL where its map lacks the key.
pub(super) fn zip_with() -> Arc<HigherOrderUDF> {
    let rules = Rules {
        takes: |types| {
            let [left, right] = types else { return plan_err!("it takes two maps and a lambda function of entries") };
            let ((ours, our_value), (theirs, their_value)) = (sides(left)?, sides(right)?);
            if ours == theirs {
                return Ok(types.to_vec());
            }
            let key = common_type(ours, theirs)?;
            Ok(vec![with_sides(left, &key, our_value)?, with_sides(right, &key, their_value)?])
        },
        parameters: |maps| match maps {
            [left, right] => {
                let ((key, ours), (_, theirs)) = (sides(left)?, sides(right)?);
                Ok(vec![vec![key.clone(), ours.clone(), theirs.clone()]])
            }
            _ => internal_err!("map_zip_with takes two maps"),
        },
        gives: |maps, results| match (maps, results) {
            ([map, _], [value]) => with_sides(map, sides(map)?.0, value),
            _ => internal_err!("map_zip_with takes two maps"),
        },
        compute: zipped,
    };
    lambda_function("map_zip_with", rules)
}

fn takes_map(types: &[DataType]) -> Result<Vec<DataType>> {
    match types {
        [map] => sides(map).map(|_| vec![map.clone()]),
        _ => plan_err!("it takes a map and a lambda function of its keys and values"),
    }
}

/// One lambda function, of a key and its value.
fn of_entries(maps: &[DataType]) -> Result<Vec<Vec<DataType>>> {
    let [map] = maps else { return internal_err!("it takes one map") };
    let (key, value) = sides(map)?;
    Ok(vec![vec![key.clone(), value.clone()]])
}

/// The type of a map with another key or value.
pub fn with_sides(map: &DataType, key: &DataType, value: &DataType) -> Result<DataType> {
    if let DataType::Map(entries, is_sorted) = map
        && let DataType::Struct(fields) = entries.data_type()
        && let [key_field, value_field] = &**fields
    {
        let key = key_field.as_ref().clone().with_data_type(key.clone());
        let value = value_field.as_ref().clone().with_data_type(value.clone()).with_nullable(true);
        let entries = entries.as_ref().clone().with_data_type(DataType::Struct(Fields::from(vec![key, value])));
        return Ok(DataType::Map(Arc::new(entries), *is_sorted));
    }
    internal_err!("{map} is no map")
}

fn taken(sides: [&ArrayRef; 2], places: &dyn Array) -> Result<[ArrayRef; 2]> {
    let [keys, values] = sides;
    Ok([take(keys, places, None)?, take(values, places, None)?])
}

/// # Errors
/// When a map has a key that is NULL, or one twice.
fn check_keys(keys: &ArrayRef, lengths: &[usize]) -> Result<()> {
    if keys.null_count() > 0 {
        return exec_err!("the lambda function of transform_keys gives NULL, which is no key");
    }
    let (known, _) = comparable(keys, keys)?;
    let mut known = known.iter();
    for length in lengths {
        let mut sorted: Vec<Row<'_>> = known.by_ref().take(*length).collect();
        sorted.sort_unstable();
        if sorted.windows(2).any(|pair| matches!(pair, [one, other] if one == other)) {
            return exec_err!("the lambda function of transform_keys gives a key twice");
        }
    }
    Ok(())
}

fn zipped(call: &LambdaCall<'_>) -> Result<ArrayRef> {
    let (left, right) = (call.array(0)?, call.array(1)?);
    let (left, right) = (as_map_array(&left)?, as_map_array(&right)?);
    let (left_keys, right_keys) = comparable(left.keys(), right.keys())?;
    let (mut keys, mut lefts, mut rights, mut rows) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    let mut lengths = Vec::with_capacity(call.rows());
    let mut nulls = NullBufferBuilder::new(call.rows());
    for row in 0..call.rows() {
        let are_there = left.is_valid(row) && right.is_valid(row);
        let ranges = range(left.value_offsets(), row).zip(range(right.value_offsets(), row));
        let (ours, theirs) = ranges.filter(|_| are_there).unwrap_or_default();
        let before = keys.len();
        for place in ours.clone() {
            keys.push((0, place));
            lefts.push(Some(place as u64));
            let other = theirs.clone().find(|other| left_keys.row(place) == right_keys.row(*other));
            rights.push(other.map(|other| other as u64));
        }
        for place in theirs.filter(|place| !ours.clone().any(|other| left_keys.row(other) == right_keys.row(*place))) {
            keys.push((1, place));
            lefts.push(None);
            rights.push(Some(place as u64));
        }
        let length = keys.len() - before;
        rows.extend(std::iter::repeat_n(row, length));
        lengths.push(length);
        nulls.append(are_there);
    }
    let keys = interleave(&[left.keys().as_ref(), right.keys().as_ref()], &keys)?;
    let parameters = [
        keys.clone(),
        take(left.values(), &UInt64Array::from(lefts), None)?,
        take(right.values(), &UInt64Array::from(rights), None)?,
    ];
    let values = call.apply(2, &parameters, &indexes(rows))?;
    map_of(call.gives(), lengths, [keys, values], nulls.finish())
}
