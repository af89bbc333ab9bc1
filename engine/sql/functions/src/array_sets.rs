//! What two arrays have in common, and what only one has. Pure.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use arrow::array::{Array, ArrayRef};
use arrow::datatypes::DataType;
use arrow::row::Row;
use datafusion::common::plan_err;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;

use super::arguments::{Kind, cast_type, takes};
use super::call::Call;
use super::conditions::common_type;
use super::function::{function, gives, gives_type_of};
use super::items::{comparable, lists};

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![
        function("array_intersect", takes_arrays, gives_type_of(0), |call| chosen(call, true)),
        function("array_except", takes_arrays, gives_type_of(0), |call| chosen(call, false)),
        function("arrays_overlap", takes_arrays, gives(DataType::Boolean), overlap),
        function("items_by_keys", takes(3, &[Kind::List, Kind::List, Kind::List]), gives_type_of(0), items_by_keys),
    ]
}

/// Two arrays with items of one type.
fn takes_arrays(types: &[DataType]) -> Result<Vec<DataType>> {
    let [left, right] = types else { return plan_err!("number of arguments: expected 2, found {}", types.len()) };
    let (DataType::List(ours), DataType::List(theirs)) = (cast_type(left, Kind::List)?, cast_type(right, Kind::List)?)
    else {
        return plan_err!("it takes two arrays");
    };
    let array = DataType::new_list(common_type(ours.data_type(), theirs.data_type())?, true);
    Ok(vec![array.clone(), array])
}

/// The items of the first array that the second one has, or has not. Each is there once, in the order of the first array.
fn chosen(call: &Call<'_>, are_shared: bool) -> Result<ArrayRef> {
    let (left, right) = (call.lists(0)?, call.lists(1)?);
    let (ours, theirs) = comparable(left.items(), right.items())?;
    lists(call, left.items(), |row, places| {
        let (Some(items), Some(others)) = (left.range(row), right.range(row)) else { return Ok(false) };
        let others: HashSet<Row<'_>> = others.map(|place| theirs.row(place)).collect();
        let mut seen = HashSet::new();
        places.extend(items.filter(|place| {
            let item = ours.row(*place);
            others.contains(&item) == are_shared && seen.insert(item)
        }));
        Ok(true)
    })
}

/// Of items, their keys and wanted keys: the first item with each wanted key.
fn items_by_keys(call: &Call<'_>) -> Result<ArrayRef> {
    let (items, keys, wanted) = (call.lists(0)?, call.lists(1)?, call.lists(2)?);
    let (ours, theirs) = comparable(keys.items(), wanted.items())?;
    lists(call, items.items(), |row, places| {
        let (Some(items), Some(keys), Some(wanted)) = (items.range(row), keys.range(row), wanted.range(row)) else {
            return Ok(false);
        };
        let first: HashMap<Row<'_>, usize> = keys.map(|place| ours.row(place)).zip(items).rev().collect();
        places.extend(wanted.filter_map(|place| first.get(&theirs.row(place)).copied()));
        Ok(true)
    })
}

/// Whether both have an item that is not NULL. Where there is none, a NULL on either side may be one.
fn overlap(call: &Call<'_>) -> Result<ArrayRef> {
    let (left, right) = (call.lists(0)?, call.lists(1)?);
    let (ours, theirs) = comparable(left.items(), right.items())?;
    Ok(call.check(|row| {
        let (mut items, mut others) = (left.range(row)?, right.range(row)?);
        let known = items.clone().filter(|place| left.items().is_valid(*place)).map(|place| ours.row(place));
        let known: HashSet<Row<'_>> = known.collect();
        if others.clone().any(|place| right.items().is_valid(place) && known.contains(&theirs.row(place))) {
            return Some(true);
        }
        let is_open = !items.is_empty()
            && !others.is_empty()
            && (items.any(|place| left.items().is_null(place)) || others.any(|place| right.items().is_null(place)));
        if is_open { None } else { Some(false) }
    }))
}
