//! Functions of arrays. `array_distinct`, `array_max` and others are DataFusion's. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, ListArray, make_comparator, new_null_array};
use arrow::compute::kernels::length::length;
use arrow::compute::{SortOptions, concat, is_null, nullif};
use arrow::datatypes::{DataType, Int32Type, Int64Type};
use datafusion::common::cast::{as_map_array, as_struct_array};
use datafusion::common::{exec_err, plan_err};
use datafusion::error::Result;
use datafusion::functions_nested::make_array::make_array_udf;
use datafusion::functions_nested::set_ops::array_union_udf;
use datafusion::functions_nested::string::array_to_string_udf;
use datafusion::logical_expr::{ReturnFieldArgs, ScalarUDF};
use datafusion_spark::function::array;

use super::arguments::{Kind, cast_type, takes, takes_many};
use super::call::{Call, OnError, range};
use super::comparison_keys::normalize;
use super::conditions::{common_type, takes_alike};
use super::function::{argument_type, function, gives, gives_type_of};
use super::items::{comparable, lists, values};
use super::renamed::{renamed, renamed_with};
use super::{bytes, texts};

/// The number of the first item.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum First {
    Zero,
    /// Those below count from the end.
    One,
}

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let item = |names, first, missing| function(names, takes_place, gives_item, move |call| item(call, first, missing));
    vec![
        renamed_with("array", takes_items, &make_array_udf()),
        renamed_with("array_contains", takes_item, &array::spark_array_contains()),
        renamed_with("array_union", takes_joined, &array_union_udf()),
        renamed_with("array_join", takes_texts, &array_to_string_udf()),
        renamed("array_repeat", &array::array_repeat()),
        renamed("slice", &array::slice()),
        size("size cardinality array_size"),
        item("element_at", First::One, OnError::Fail),
        item("try_element_at", First::One, OnError::Null),
        item("get", First::Zero, OnError::Null),
        // What `items[0]` and `prices['EUR']` mean.
        item("get_item", First::Zero, OnError::Fail),
        // What `items.price` means where the items are structs.
        function("get_fields", takes(2, &[Kind::List, Kind::Text]), gives_fields, fields),
        function("array_position", takes_item, gives(DataType::Int64), |call| {
            let (arrays, wanted) = (call.lists(0)?, call.array(1)?);
            let (items, wanted_items) = comparable(arrays.items(), &wanted)?;
            let found = |row| {
                let mut range = arrays.range(row).filter(|_| wanted.is_valid(row))?;
                let place = range.position(|place| items.row(place) == wanted_items.row(row));
                i64::try_from(place.map_or(0, |place| place + 1)).ok()
            };
            Ok(call.find::<Int64Type>(found))
        }),
        function("array_remove", takes_item, gives_type_of(0), |call| {
            let (arrays, unwanted) = (call.lists(0)?, call.array(1)?);
            let (items, unwanted_items) = comparable(arrays.items(), &unwanted)?;
            lists(call, arrays.items(), |row, places| {
                let Some(range) = arrays.range(row).filter(|_| unwanted.is_valid(row)) else { return Ok(false) };
                places.extend(range.filter(|place| items.row(*place) != unwanted_items.row(row)));
                Ok(true)
            })
        }),
        // NULL is less than everything, or the last one.
        function("sort_array", takes(1, &[Kind::List, Kind::Flag]), gives_type_of(0), |call| {
            let flags = if call.len() > 1 { Some(call.flags(1)?) } else { None };
            sorted(call, true, |row| flags.as_ref().map_or(Some(true), |flags| flags.get(row)))
        }),
        function("array_sort", takes(1, &[Kind::List]), gives_type_of(0), |call| sorted(call, false, |_| Some(true))),
        function("reverse", takes_reversed, gives_joined, |call| {
            if let DataType::List(_) = call.gives() {
                let arrays = call.lists(0)?;
                return lists(call, arrays.items(), |row, places| {
                    Ok(arrays.range(row).map(|range| places.extend(range.rev())).is_some())
                });
            }
            if *call.gives() == DataType::Binary {
                return bytes::reversed(call);
            }
            let texts = call.texts(0)?;
            call.write_texts(|row, text| Ok(texts.get(row).map(|from| text.extend(from.chars().rev()))))
        }),
        function("concat", takes_joined, gives_joined, |call| match call.gives() {
            DataType::List(_) => join(call),
            DataType::Binary => bytes::join(call),
            _ => texts::join(call),
        }),
    ]
}

/// The number of items of an array or a map.
fn size(names: &str) -> Arc<ScalarUDF> {
    function(names, takes(1, &[Kind::Any]), gives(DataType::Int32), |call| {
        let values = call.array(0)?;
        match values.data_type() {
            DataType::Map(..) => Ok(length(&ListArray::from(as_map_array(&values)?.clone()))?),
            DataType::List(_) => Ok(length(&values)?),
            DataType::Null => Ok(new_null_array(call.gives(), call.rows)),
            other => exec_err!("size takes an array or a map, not {other}"),
        }
    })
}

/// Values of one type.
fn takes_items(types: &[DataType]) -> Result<Vec<DataType>> {
    if types.is_empty() {
        return Ok(Vec::new());
    }
    if types.iter().any(DataType::is_nested) {
        return make_array_udf().coerce_types(types);
    }
    takes_alike(types)
}

/// An array of texts, what stands between them, and what stands for NULL.
fn takes_texts(types: &[DataType]) -> Result<Vec<DataType>> {
    let mut wanted = takes(2, &[Kind::List, Kind::Text, Kind::Text])(types)?;
    if let Some(DataType::List(item)) = wanted.first_mut() {
        *item = Arc::new(item.as_ref().clone().with_data_type(cast_type(item.data_type(), Kind::Text)?));
    }
    Ok(wanted)
}

/// An array and the number of an item, or a map and a key.
fn takes_place(types: &[DataType]) -> Result<Vec<DataType>> {
    match types {
        [map @ DataType::Map(..), _] => Ok(vec![map.clone(), sides(map)?.0.clone()]),
        [array, place] => Ok(vec![cast_type(array, Kind::List)?, cast_type(place, Kind::Int)?]),
        _ => plan_err!("number of arguments: expected 2, found {}", types.len()),
    }
}

fn gives_item(arguments: &ReturnFieldArgs<'_>) -> Result<DataType> {
    match argument_type(arguments, 0)? {
        DataType::List(item) => Ok(item.data_type().clone()),
        map => Ok(sides(map)?.1.clone()),
    }
}

fn gives_fields(arguments: &ReturnFieldArgs<'_>) -> Result<DataType> {
    let array = argument_type(arguments, 0)?;
    let name = arguments.scalar_arguments.get(1).copied().flatten().and_then(|name| name.try_as_str().flatten());
    if let (DataType::List(item), Some(name)) = (array, name)
        && let DataType::Struct(fields) = item.data_type()
        && let Some((_, field)) = fields.find(name)
    {
        return Ok(DataType::new_list(field.data_type().clone(), true));
    }
    plan_err!("the items of {array} have no such field")
}

/// A field of each item; an item that is NULL has none.
fn fields(call: &Call<'_>) -> Result<ArrayRef> {
    let (arrays, names) = (call.lists(0)?, call.texts(1)?);
    let items = as_struct_array(arrays.items())?;
    let Some(column) = names.get(0).and_then(|name| items.column_by_name(name)) else {
        return exec_err!("the items of an array have no such field");
    };
    let column = nullif(column, &is_null(items)?)?;
    lists(call, &column, |row, places| Ok(arrays.range(row).map(|range| places.extend(range)).is_some()))
}

/// The types of keys and values.
pub fn sides(map: &DataType) -> Result<(&DataType, &DataType)> {
    if let DataType::Map(entries, _) = map
        && let DataType::Struct(fields) = entries.data_type()
        && let [key, value] = &**fields
    {
        return Ok((key.data_type(), value.data_type()));
    }
    plan_err!("it takes a map, not {map}")
}

fn item(call: &Call<'_>, first: First, missing: OnError) -> Result<ArrayRef> {
    let collections = call.array(0)?;
    if let DataType::Map(..) = collections.data_type() {
        let (maps, wanted) = (as_map_array(&collections)?, call.array(1)?);
        let (keys, wanted_keys) = comparable(maps.keys(), &wanted)?;
        return values(call, maps.values(), |row| {
            let range = range(maps.value_offsets(), row).filter(|_| maps.is_valid(row) && wanted.is_valid(row));
            Ok(range.and_then(|mut range| range.find(|place| keys.row(*place) == wanted_keys.row(row))))
        });
    }
    let (arrays, numbers) = (call.lists(0)?, call.numbers::<Int32Type>(1)?);
    values(call, arrays.items(), |row| {
        let (Some(range), Some(number)) = (arrays.range(row), numbers.get(row)) else { return Ok(None) };
        let place = usize::try_from(number).ok();
        let place = match first {
            First::Zero => place,
            First::One if number == 0 => return exec_err!("the items of an array are counted from 1, not 0"),
            First::One if number > 0 => place.map(|place| place - 1),
            First::One => range.len().checked_sub(usize::try_from(number.unsigned_abs()).unwrap_or(usize::MAX)),
        };
        match place.filter(|place| *place < range.len()) {
            Some(place) => Ok(Some(range.start + place)),
            None if missing == OnError::Null => Ok(None),
            None => {
                let lenient = if first == First::One { "try_element_at" } else { "get" };
                exec_err!("an array of {} items has no item {number}; {lenient} gives NULL", range.len())
            }
        }
    })
}

/// An array and what may be one of its items.
fn takes_item(types: &[DataType]) -> Result<Vec<DataType>> {
    let [array, item] = types else { return plan_err!("number of arguments: expected 2, found {}", types.len()) };
    let DataType::List(field) = cast_type(array, Kind::List)? else { return plan_err!("it takes an array") };
    let common = common_type(field.data_type(), item)?;
    let field = field.as_ref().clone().with_data_type(common.clone());
    Ok(vec![DataType::List(Arc::new(field)), common])
}

/// Items in order; `is_ascending` says in which one for each row.
fn sorted(call: &Call<'_>, nulls_first: bool, is_ascending: impl Fn(usize) -> Option<bool>) -> Result<ArrayRef> {
    let arrays = call.lists(0)?;
    // Inside an item, NULL is always the least.
    let keys = normalize(arrays.items())?;
    let by_value = make_comparator(&keys, &keys, SortOptions::default())?;
    let is_last = |place: usize| !nulls_first && arrays.items().is_null(place);
    let compare = |left, right| is_last(left).cmp(&is_last(right)).then_with(|| by_value(left, right));
    lists(call, arrays.items(), |row, places| {
        let (Some(range), Some(is_ascending)) = (arrays.range(row), is_ascending(row)) else { return Ok(false) };
        let mut items: Vec<usize> = range.collect();
        items.sort_by(|left, right| if is_ascending { compare(*left, *right) } else { compare(*right, *left) });
        places.extend(items);
        Ok(true)
    })
}

fn takes_reversed(types: &[DataType]) -> Result<Vec<DataType>> {
    takes(1, &[Kind::Any])(types).and_then(|types| takes_joined(&types))
}

/// Arrays of one type, or binary values, or else texts.
fn takes_joined(types: &[DataType]) -> Result<Vec<DataType>> {
    if !types.is_empty() && types.iter().all(DataType::is_binary) {
        return Ok(vec![DataType::Binary; types.len()]);
    }
    let mut arrays = types.iter().filter(|kind| matches!(kind, DataType::List(_)));
    let Some(first) = arrays.next() else { return takes_many(&[], Kind::Text)(types) };
    let common = arrays.try_fold(first.clone(), |common, kind| common_type(&common, kind))?;
    Ok(vec![common; types.len()])
}

fn gives_joined(arguments: &ReturnFieldArgs<'_>) -> Result<DataType> {
    match arguments.arg_fields.first().map(|field| field.data_type()) {
        Some(kind @ (DataType::List(_) | DataType::Binary)) => Ok(kind.clone()),
        _ => Ok(DataType::Utf8),
    }
}

/// The items of all arguments, one array after the other.
fn join(call: &Call<'_>) -> Result<ArrayRef> {
    let columns = (0..call.len()).map(|at| call.lists(at)).collect::<Result<Vec<_>>>()?;
    let items: Vec<&dyn Array> = columns.iter().map(|column| column.items().as_ref()).collect();
    lists(call, &concat(&items)?, |row, places| {
        let mut start = 0;
        for column in &columns {
            let Some(range) = column.range(row) else { return Ok(false) };
            places.extend(range.map(|place| start + place));
            start += column.items().len();
        }
        Ok(true)
    })
}
