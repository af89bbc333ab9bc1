//! The dimensions of arrays, and the functions that measure, cut and join them. Pure.

use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::value::Value;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("||(anyelement[], anyelement[]) -> anyelement[]", concat).with_nulls(),
        Function::new("||(anyelement[], anyelement) -> anyelement[]", append).with_nulls(),
        Function::new("||(anyelement, anyelement[]) -> anyelement[]", prepend).with_nulls(),
        Function::new("array_cat(anyelement[], anyelement[]) -> anyelement[]", concat).with_nulls(),
        // One of the arrays may have a dimension less.
        Function::new("array_cat(anyelement[], anyelement) -> anyelement[]", append).with_nulls(),
        Function::new("array_cat(anyelement, anyelement[]) -> anyelement[]", prepend).with_nulls(),
        Function::new("array_append(anyelement[], anyelement) -> anyelement[]", append).with_nulls(),
        Function::new("array_prepend(anyelement, anyelement[]) -> anyelement[]", prepend).with_nulls(),
        Function::new("array_length(anyelement[], int4) -> int4", |call| Ok(length(call)?.into())),
        Function::new("array_upper(anyelement[], int4) -> int4", |call| Ok(length(call)?.into())),
        Function::new("array_lower(anyelement[], int4) -> int4", |call| Ok(length(call)?.map(|_| 1_i64).into())),
        Function::new("array_ndims(anyelement[]) -> int4", |call| {
            Ok(i64::try_from(dimensions(call.array(0)?).len()).ok().filter(|count| *count > 0).into())
        }),
        Function::new("array_dims(anyelement[]) -> text", |call| {
            let bounds: Vec<String> = dimensions(call.array(0)?).iter().map(|upper| format!("[1:{upper}]")).collect();
            Ok((!bounds.is_empty()).then(|| bounds.concat()).into())
        }),
        Function::new("cardinality(anyelement[]) -> int4", |call| {
            Ok(i64::try_from(flatten(call.array(0)?).len()).ok().into())
        }),
        Function::new("generate_subscripts(anyelement[], int4, bool = false) -> setof int4", |call| {
            let subscripts = (1..=length(call)?.unwrap_or_default()).map(Value::Int);
            Ok(Value::Array(if call.bool(2)? { subscripts.rev().collect() } else { subscripts.collect() }))
        }),
        Function::new("trim_array(anyelement[], int4) -> anyelement[]", trim),
        Function::new("array_fill(anyelement, int4[]) -> anyelement[]", fill).with_nulls(),
        Function::new("array_fill(anyelement, int4[], int4[]) -> anyelement[]", fill).with_nulls(),
        Function::new("_element(anyelement[], int4) -> anyelement", |call| {
            let items = call.array(0)?;
            Ok(offset(call.int(1)?).and_then(|at| items.get(at)).cloned().unwrap_or_default())
        }),
        Function::new("_slice(anyelement[], int4, int4) -> anyelement[]", |call| {
            let (start, end) = (offset(call.int(1)?), usize::try_from(call.int(2)?).ok());
            let items = call.array(0)?.iter().take(end.unwrap_or_default()).skip(start.unwrap_or_default());
            Ok(Value::Array(items.cloned().collect()))
        }),
        Function::new("_flatten(any) -> any", |call| {
            Ok(Value::Array(flatten(call.array(0)?).into_iter().cloned().collect()))
        }),
        Function::new("_check_rectangular(anyelement[]) -> anyelement[]", |call| {
            rectangular(call.array(0)?.to_vec()).map(Value::Array)
        }),
    ]
}

/// The length of each dimension, by the first elements. An empty array has no dimensions.
pub(super) fn dimensions(items: &[Value]) -> Vec<usize> {
    let levels = std::iter::successors(Some(items), |level| match level.first() {
        Some(Value::Array(inner)) => Some(inner.as_slice()),
        _ => None,
    });
    let lengths: Vec<usize> = levels.map(<[Value]>::len).collect();
    if lengths.contains(&0) { Vec::new() } else { lengths }
}

/// Refuses inner arrays of different sizes. An array of empty arrays is empty.
pub(super) fn rectangular(items: Vec<Value>) -> Result<Vec<Value>> {
    if !has_arrays(&items) {
        return Ok(items);
    }
    let lengths = dimensions(&items);
    if items.iter().all(|item| item.is_null() || flatten(std::slice::from_ref(item)).is_empty()) {
        return Ok(Vec::new());
    }
    if !has_dimensions(&items, &lengths) {
        return Err(Error::new("2202E", "multidimensional arrays must have inner arrays with matching dimensions"));
    }
    Ok(items)
}

/// The elements of the last dimension.
pub(super) fn flatten(items: &[Value]) -> Vec<&Value> {
    let mut elements = Vec::with_capacity(items.len());
    for item in items {
        match item {
            Value::Array(inner) => elements.extend(flatten(inner)),
            _ => elements.push(item),
        }
    }
    elements
}

/// Refuses an array of so many values before it is built.
pub(super) fn check_length(length: usize) -> Result<()> {
    const VALUE_BYTES: usize = 32;
    Error::check_size(length.saturating_mul(VALUE_BYTES))
}

fn has_arrays(items: &[Value]) -> bool {
    items.iter().any(|item| matches!(item, Value::Array(_)))
}

fn has_dimensions(items: &[Value], lengths: &[usize]) -> bool {
    let Some((length, inner)) = lengths.split_first() else { return false };
    items.len() == *length
        && items.iter().all(|item| match item {
            Value::Array(items) => has_dimensions(items, inner),
            _ => inner.is_empty(),
        })
}

fn offset(subscript: i64) -> Option<usize> {
    usize::try_from(subscript).ok()?.checked_sub(1)
}

fn length(call: &Call<'_>) -> Result<Option<i64>> {
    let lengths = dimensions(call.array(0)?);
    Ok(offset(call.int(1)?).and_then(|at| i64::try_from(*lengths.get(at)?).ok()))
}

fn concat(call: &Call<'_>) -> Result<Value> {
    if call.arguments.iter().all(Value::is_null) {
        return Ok(Value::Null);
    }
    join(items_or_none(call.value(0)), items_or_none(call.value(1)))
}

fn append(call: &Call<'_>) -> Result<Value> {
    let items = items_or_none(call.value(0));
    join(items, addition(call.value(1), items))
}

fn prepend(call: &Call<'_>) -> Result<Value> {
    let items = items_or_none(call.value(1));
    join(addition(call.value(0), items), items)
}

fn items_or_none(array: &Value) -> &[Value] {
    if let Value::Array(items) = array { items } else { &[] }
}

/// Beside an array of arrays the new element is an array too, and one that is NULL or empty adds nothing.
fn addition<'a>(element: &'a Value, items: &[Value]) -> &'a [Value] {
    if has_arrays(items) && items_or_none(element).is_empty() { &[] } else { std::slice::from_ref(element) }
}

fn join(first: &[Value], second: &[Value]) -> Result<Value> {
    check_length(first.len() + second.len())?;
    rectangular([first, second].concat()).map(Value::Array)
}

fn trim(call: &Call<'_>) -> Result<Value> {
    let items = call.array(0)?;
    let kept = usize::try_from(call.int(1)?).ok().and_then(|count| items.get(..items.len().checked_sub(count)?));
    kept.map(|kept| Value::Array(kept.to_vec()))
        .ok_or_else(|| Error::new("2202E", format!("number of elements to trim must be between 0 and {}", items.len())))
}

fn fill(call: &Call<'_>) -> Result<Value> {
    if call.rest(1).iter().any(|list| list.is_null() || items_or_none(list).iter().any(Value::is_null)) {
        return Err(Error::new("22004", "dimensions and lower bounds cannot be null"));
    }
    let lengths = call.array(1)?;
    if let Value::Array(bounds) = call.value(2) {
        if bounds.len() != lengths.len() {
            return Err(Error::new("2202E", "expected as many lower bounds as dimensions"));
        }
        if bounds.iter().any(|bound| *bound != Value::Int(1)) {
            return Err(Error::unsupported("arrays start at 1: leave out the lower bounds"));
        }
    }
    let length = match lengths {
        _ if lengths.is_empty() || lengths.contains(&Value::Int(0)) => 0,
        [Value::Int(length)] => {
            usize::try_from(*length).map_err(|_| Error::new("54000", "the length of an array cannot be negative"))?
        }
        _ => return Err(Error::unsupported("array_fill makes one dimension: call it once for each")),
    };
    check_length(length)?;
    Error::check_size(length.saturating_mul(call.value(0).to_text(call.settings)?.len()))?;
    Ok(Value::Array(vec![call.value(0).clone(); length]))
}
