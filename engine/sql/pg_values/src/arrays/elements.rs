//! Functions that search, replace and print the elements of arrays. Pure.

use std::collections::BTreeSet;

use super::shape::flatten;
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::value::Value;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("@>(anyelement[], anyelement[]) -> bool", |call| contains(call.array(0)?, call.array(1)?)),
        Function::new("<@(anyelement[], anyelement[]) -> bool", |call| contains(call.array(1)?, call.array(0)?)),
        Function::new("&&(anyelement[], anyelement[]) -> bool", |call| {
            Ok((!keys(call.array(0)?)?.is_disjoint(&keys(call.array(1)?)?)).into())
        }),
        Function::new("array_position(anyelement[], anyelement, int4 = 1) -> int4", position).with_nulls(),
        Function::new("array_positions(anyelement[], anyelement) -> int4[]", |call| {
            Ok(positions(call)?.map(|found| found.into_iter().map(Value::Int).collect::<Vec<_>>()).into())
        })
        .with_nulls(),
        Function::new("array_remove(anyelement[], anyelement) -> anyelement[]", |call| replace(call, None))
            .with_nulls(),
        Function::new("array_replace(anyelement[], anyelement, anyelement) -> anyelement[]", |call| {
            replace(call, Some(call.value(2)))
        })
        .with_nulls(),
        Function::new("array_to_string(anyelement[], text) -> text", to_string),
        Function::new("array_to_string(anyelement[], text, text) -> text", to_string).with_nulls(),
    ]
}

/// NULL is contained in no array.
fn contains(whole: &[Value], part: &[Value]) -> Result<Value> {
    Ok((!flatten(part).into_iter().any(Value::is_null) && keys(part)?.is_subset(&keys(whole)?)).into())
}

fn keys(items: &[Value]) -> Result<BTreeSet<Vec<u8>>> {
    flatten(items).into_iter().filter(|element| !element.is_null()).map(Value::sort_key).collect()
}

fn position(call: &Call<'_>) -> Result<Value> {
    let Some(found) = positions(call)? else { return Ok(Value::Null) };
    let start = call.int(2).map_err(|_| Error::new("22004", "initial position must not be null"))?;
    Ok(found.into_iter().find(|at| *at >= start).into())
}

/// Here NULL equals NULL.
fn positions(call: &Call<'_>) -> Result<Option<Vec<i64>>> {
    let Value::Array(items) = call.value(0) else { return Ok(None) };
    let (sought, mut found) = (call.value(1).sort_key()?, Vec::new());
    for (at, item) in (1..).zip(items) {
        if item.sort_key()? == sought {
            found.push(at);
        }
    }
    Ok(Some(found))
}

fn replace(call: &Call<'_>, new: Option<&Value>) -> Result<Value> {
    let Value::Array(items) = call.value(0) else { return Ok(Value::Null) };
    let sought = call.value(1).sort_key()?;
    let new_bytes = new.map_or(Ok(0), |new| new.to_text(call.settings).map(|text| text.len()))?;
    let (mut result, mut added_bytes) = (Vec::new(), 0);
    for item in items {
        if item.sort_key()? == sought {
            added_bytes += new_bytes;
            Error::check_size(added_bytes)?;
            result.extend(new.cloned());
        } else {
            result.push(item.clone());
        }
    }
    Ok(Value::Array(result))
}

fn to_string(call: &Call<'_>) -> Result<Value> {
    let (Value::Array(items), Value::Text(delimiter)) = (call.value(0), call.value(1)) else { return Ok(Value::Null) };
    let shown = flatten(items).into_iter().map(|element| if element.is_null() { call.value(2) } else { element });
    let mut out = String::new();
    for (at, element) in shown.filter(|element| !element.is_null()).enumerate() {
        if at > 0 {
            out.push_str(delimiter);
        }
        element.write(call.settings, &mut out)?;
        Error::check_size(out.len())?;
    }
    Ok(out.into())
}
