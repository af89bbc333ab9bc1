//! Functions of maps. `map_keys`, `map_values` and `map_entries` are DataFusion's. Pure.

use std::sync::Arc;

use arrow::array::Array;
use arrow::compute::concat;
use arrow::datatypes::DataType;
use datafusion::common::cast::as_map_array;
use datafusion::common::config::MapKeyDedupPolicy;
use datafusion::common::{exec_err, plan_err};
use datafusion::error::Result;
use datafusion::functions_nested::make_array::make_array_udf;
use datafusion::functions_nested::map::map_udf;
use datafusion::logical_expr::{Expr, ReturnFieldArgs, ScalarUDF};
use datafusion_spark::function::map;

use super::arrays::sides;
use super::call::range;
use super::conditions::common_type;
use super::function::{argument_type, function, gives, gives_type_of, rewritten};
use super::items::{comparable, maps};
use super::renamed::renamed;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![
        renamed("map_from_arrays", &map::map_from_arrays()),
        renamed("map_from_entries", &map::map_from_entries()),
        renamed("str_to_map", &map::str_to_map()),
        rewritten("map create_map", takes_pairs, gives_map, |arguments| {
            let (keys, values): (Vec<_>, Vec<_>) =
                arguments.into_iter().enumerate().partition(|(at, _)| at.is_multiple_of(2));
            let array =
                |items: Vec<(usize, Expr)>| make_array_udf().call(items.into_iter().map(|(_, item)| item).collect());
            Ok(map_udf().call(vec![array(keys), array(values)]))
        }),
        function("map_contains_key", takes_key, gives(DataType::Boolean), |call| {
            let (columns, wanted) = (call.array(0)?, call.array(1)?);
            let columns = as_map_array(&columns)?;
            let (keys, wanted_keys) = comparable(columns.keys(), &wanted)?;
            Ok(call.check(|row| {
                let range =
                    range(columns.value_offsets(), row).filter(|_| columns.is_valid(row) && wanted.is_valid(row));
                range.map(|mut range| range.any(|place| keys.row(place) == wanted_keys.row(row)))
            }))
        }),
        function("map_concat", takes_maps, gives_type_of(0), |call| {
            let columns = (0..call.len()).map(|at| call.array(at)).collect::<Result<Vec<_>>>()?;
            let columns = columns.iter().map(|column| as_map_array(column)).collect::<Result<Vec<_>>>()?;
            let keys: Vec<&dyn Array> = columns.iter().map(|column| column.keys().as_ref()).collect();
            let values: Vec<&dyn Array> = columns.iter().map(|column| column.values().as_ref()).collect();
            let (keys, values) = (concat(&keys)?, concat(&values)?);
            let (known, _) = comparable(&keys, &keys)?;
            let last_wins = call.options().spark.map_key_dedup_policy == MapKeyDedupPolicy::LastWin;
            maps(call, &keys, &values, |row, places| {
                let (mut start, first) = (0, places.len());
                for column in &columns {
                    let range = range(column.value_offsets(), row).filter(|_| column.is_valid(row));
                    let Some(range) = range else { return Ok(false) };
                    for place in range.map(|place| start + place) {
                        match places.iter_mut().skip(first).find(|other| known.row(**other) == known.row(place)) {
                            Some(other) if last_wins => *other = place,
                            Some(_) => return exec_err!("map_concat has a key twice"),
                            None => places.push(place),
                        }
                    }
                    start += column.keys().len();
                }
                Ok(true)
            })
        }),
    ]
}

/// Keys and values by turns, each of one type.
fn takes_pairs(types: &[DataType]) -> Result<Vec<DataType>> {
    if types.is_empty() || !types.len().is_multiple_of(2) {
        return plan_err!("it takes keys and values by turns, not {} arguments", types.len());
    }
    let side = |first: usize| {
        let mut kinds = types.iter().skip(first).step_by(2);
        let first = kinds.next().cloned().unwrap_or(DataType::Null);
        kinds.try_fold(first, |common, kind| common_type(&common, kind))
    };
    let (key, value) = (side(0)?, side(1)?);
    Ok((0..types.len()).map(|at| if at.is_multiple_of(2) { key.clone() } else { value.clone() }).collect())
}

fn gives_map(arguments: &ReturnFieldArgs<'_>) -> Result<DataType> {
    let list = |at| argument_type(arguments, at).map(|kind| DataType::new_list(kind.clone(), true));
    map_udf().return_type(&[list(0)?, list(1)?])
}

fn takes_key(types: &[DataType]) -> Result<Vec<DataType>> {
    let [map, _] = types else { return plan_err!("number of arguments: expected 2, found {}", types.len()) };
    Ok(vec![map.clone(), sides(map)?.0.clone()])
}

/// Maps of the type of the first one.
fn takes_maps(types: &[DataType]) -> Result<Vec<DataType>> {
    let Some(first) = types.first() else { return plan_err!("it takes maps") };
    sides(first)?;
    Ok(vec![first.clone(); types.len()])
}
