//! Arrays with an item more, and arrays of arrays: as one, or side by side. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, NullBufferBuilder, StructArray, UInt64Array, new_null_array};
use arrow::compute::{concat, take};
use arrow::datatypes::{DataType, Field, Fields, Int32Type};
use datafusion::common::cast::as_list_array;
use datafusion::common::{exec_err, internal_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::{ReturnFieldArgs, ScalarUDF};

use super::arguments::{Kind, cast_type};
use super::call::{Call, range};
use super::conditions::common_type;
use super::function::{argument_type, function, gives_type_of};
use super::items::{list_of, lists};

/// How many items `array_insert` adds to one array at most.
const MOST_ADDED: usize = 10_000_000;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![
        function("array_append", takes_two, gives_type_of(0), |call| added(call, |length| length)),
        function("array_prepend", takes_two, gives_type_of(0), |call| added(call, |_| 0)),
        function("array_insert", takes_place, gives_type_of(0), insert),
        function("flatten", takes_nested, gives_inner, flatten),
        // `arrays_zip(a, b)` with the names of its fields.
        function("arrays_zip_named", takes_named, gives_structs, zip),
    ]
}

fn takes_two(types: &[DataType]) -> Result<Vec<DataType>> {
    match types {
        [array, item] => takes_item(array, item),
        _ => plan_err!("number of arguments: expected 2, found {}", types.len()),
    }
}

/// An array, and an item of the type that both have.
fn takes_item(array: &DataType, item: &DataType) -> Result<Vec<DataType>> {
    let DataType::List(field) = cast_type(array, Kind::List)? else { return plan_err!("it takes an array") };
    let common = common_type(field.data_type(), item)?;
    Ok(vec![DataType::new_list(common.clone(), true), common])
}

/// The arrays with the second argument before or behind their items: `place` says how many stand before it.
fn added(call: &Call<'_>, place: fn(usize) -> usize) -> Result<ArrayRef> {
    let (arrays, items) = (call.lists(0)?, call.array(1)?);
    let first = arrays.items().len();
    let all = concat(&[arrays.items().as_ref(), items.as_ref()])?;
    lists(call, &all, |row, places| {
        let Some(range) = arrays.range(row) else { return Ok(false) };
        let before = place(range.len());
        places.extend(range.clone().take(before));
        places.push(first + row);
        places.extend(range.skip(before));
        Ok(true)
    })
}

fn takes_place(types: &[DataType]) -> Result<Vec<DataType>> {
    let [array, place, item] = types else {
        return plan_err!("number of arguments: expected 3, found {}", types.len());
    };
    let place = cast_type(place, Kind::Int)?;
    match takes_item(array, item)?.as_slice() {
        [array, item] => Ok(vec![array.clone(), place, item.clone()]),
        _ => plan_err!("it takes an array, a place and an item"),
    }
}

/// The item stands at its place in the new array, which counts from 1 on, or below 0 from the end. What is missing on the
/// way there is NULL.
fn insert(call: &Call<'_>) -> Result<ArrayRef> {
    let (arrays, numbers, items) = (call.lists(0)?, call.numbers::<Int32Type>(1)?, call.array(2)?);
    let first = arrays.items().len();
    let null = new_null_array(items.data_type(), 1);
    let all = concat(&[arrays.items().as_ref(), items.as_ref(), null.as_ref()])?;
    let missing = std::iter::repeat(first + items.len());
    lists(call, &all, |row, places| {
        let (Some(range), Some(number)) = (arrays.range(row), numbers.get(row)) else { return Ok(false) };
        let Some(place) = usize::try_from(number.unsigned_abs()).ok().and_then(|place| place.checked_sub(1)) else {
            return exec_err!("the items of an array are counted from 1, not 0");
        };
        let gap = place.saturating_sub(range.len());
        if gap > MOST_ADDED {
            return exec_err!("array_insert would add {gap} items that are NULL");
        }
        let before = if number > 0 { place.min(range.len()) } else { range.len().saturating_sub(place) };
        places.extend(range.clone().take(before));
        if number > 0 {
            places.extend(missing.clone().take(gap));
            places.push(first + row);
        } else {
            places.push(first + row);
            places.extend(missing.clone().take(gap));
        }
        places.extend(range.skip(before));
        Ok(true)
    })
}

fn takes_nested(types: &[DataType]) -> Result<Vec<DataType>> {
    match types {
        [DataType::List(item)] if matches!(item.data_type(), DataType::List(_)) => Ok(types.to_vec()),
        _ => plan_err!("it takes an array of arrays"),
    }
}

fn gives_inner(arguments: &ReturnFieldArgs<'_>) -> Result<DataType> {
    match argument_type(arguments, 0)? {
        DataType::List(item) => Ok(item.data_type().clone()),
        other => internal_err!("{other} is no array of arrays"),
    }
}

/// The items of all inner arrays; NULL where one of these is.
fn flatten(call: &Call<'_>) -> Result<ArrayRef> {
    let arrays = call.lists(0)?;
    let inner = as_list_array(arrays.items())?;
    lists(call, inner.values(), |row, places| {
        let Some(all) = arrays.range(row) else { return Ok(false) };
        for place in all {
            let items = range(inner.value_offsets(), place).filter(|_| inner.is_valid(place));
            let Some(items) = items else { return Ok(false) };
            places.extend(items);
        }
        Ok(true)
    })
}

/// Names and arrays by turns.
fn takes_named(types: &[DataType]) -> Result<Vec<DataType>> {
    let kind = |(at, kind): (usize, &DataType)| cast_type(kind, if at % 2 == 0 { Kind::Text } else { Kind::List });
    types.iter().enumerate().map(kind).collect()
}

fn gives_structs(arguments: &ReturnFieldArgs<'_>) -> Result<DataType> {
    let mut fields = Vec::new();
    for (name, array) in arguments.scalar_arguments.iter().zip(arguments.arg_fields.iter().skip(1)).step_by(2) {
        let (Some(Some(name)), DataType::List(item)) =
            (name.map(|name| name.try_as_str().flatten()), array.data_type())
        else {
            return plan_err!("it takes names and arrays by turns");
        };
        fields.push(Field::new(name, item.data_type().clone(), true));
    }
    Ok(DataType::new_list(DataType::Struct(Fields::from(fields)), true))
}

/// The first items of all arrays, the second ones, and so on. Where an array has fewer than others, its field is NULL.
fn zip(call: &Call<'_>) -> Result<ArrayRef> {
    let DataType::List(item) = call.gives() else { return internal_err!("{} is no array", call.gives()) };
    let DataType::Struct(fields) = item.data_type() else { return internal_err!("{} is no struct", item.data_type()) };
    let arrays = (0..call.len()).skip(1).step_by(2).map(|at| call.lists(at)).collect::<Result<Vec<_>>>()?;
    let mut places: Vec<Vec<Option<u64>>> = vec![Vec::new(); arrays.len()];
    let mut lengths = Vec::with_capacity(call.rows);
    let mut nulls = NullBufferBuilder::new(call.rows);
    for row in 0..call.rows {
        let ranges: Option<Vec<_>> = arrays.iter().map(|array| array.range(row)).collect();
        nulls.append(ranges.is_some());
        let ranges = ranges.unwrap_or_default();
        let longest = ranges.iter().map(ExactSizeIterator::len).max().unwrap_or_default();
        for (range, places) in ranges.into_iter().zip(&mut places) {
            let missing = longest - range.len();
            places.extend(range.map(|place| Some(place as u64)).chain(std::iter::repeat_n(None, missing)));
        }
        lengths.push(longest);
    }
    let columns =
        arrays.iter().zip(places).map(|(array, places)| take(array.items(), &UInt64Array::from(places), None));
    let columns = columns.collect::<std::result::Result<Vec<_>, _>>()?;
    let structs = StructArray::try_new_with_length(fields.clone(), columns, None, lengths.iter().sum())?;
    list_of(call.gives(), lengths, Arc::new(structs), nulls.finish())
}
