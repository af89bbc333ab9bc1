//! The functions behind comparisons, aggregates and SQL's other forms, for types that Arrow cannot compare or add. Pure.

use std::cmp::Ordering;
use std::sync::LazyLock;

use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::numeric::Numeric;
use crate::strings;
use crate::types::Type;
use crate::value::Value;

/// A sum of numerics is computed in 76 digits, 40 of them after the point.
const MAX_SUM: f64 = 1e36;
const SUM_SCALE: i32 = 40;

static TEXT_OPERATORS: LazyLock<Vec<Function>> = LazyLock::new(|| {
    strings::functions().into_iter().filter(|function| function.signature.id.ends_with("(text, text)")).collect()
});

pub(crate) fn functions() -> Vec<Function> {
    vec![
        Function::new("_sort_key(any) -> bytea", |call| call.value(0).sort_key().map(Value::Bytea)),
        Function::new("_pack(any) -> bytea", pack),
        Function::new("_unpack(bytea) -> text", unpack),
        Function::new("_distinct(anyelement[]) -> anyelement[]", distinct),
        Function::new("_quantified(text, bool, any, any) -> bool", quantified).with_nulls(),
        Function::new("_finite(numeric) -> numeric", |call| {
            Ok(Some(call.numeric(0)?.clone()).filter(|number| number.scale().is_some()).into())
        }),
        Function::new("_sum(exact numeric, scale int4, approximate float8) -> numeric", sum).with_nulls(),
        Function::new("_found(int4, name text, kind text) -> int4", found).with_nulls(),
        Function::new("_pg_expandarray(anyelement[]) -> setof (x anyelement, n int4)", |call| {
            let row = |(item, position): (&Value, i64)| {
                Value::Record(vec![("x".into(), item.clone()), ("n".into(), position.into())])
            };
            Ok(Value::Array(call.array(0)?.iter().zip(1..).map(row).collect()))
        }),
    ]
}

/// The key and, behind it, the text form and its length. So the least of such bytes has the least value.
fn pack(call: &Call<'_>) -> Result<Value> {
    let (mut bytes, text) = (call.value(0).sort_key()?, call.value(0).to_text(call.settings)?);
    bytes.extend(text.as_bytes());
    bytes.extend(text.len().to_be_bytes());
    Ok(Value::Bytea(bytes))
}

fn unpack(call: &Call<'_>) -> Result<Value> {
    let text = call.bytea(0)?.split_last_chunk().and_then(|(rest, length)| {
        str::from_utf8(rest.get(rest.len().checked_sub(usize::from_be_bytes(*length))?..)?).ok()
    });
    text.map(Value::from).ok_or_else(|| Error::invalid_parameter("the bytes are no packed value"))
}

/// Of an array that is sorted.
fn distinct(call: &Call<'_>) -> Result<Value> {
    let (mut kept, mut last) = (Vec::new(), Vec::new());
    for item in call.array(0)? {
        let key = item.sort_key()?;
        if key != last {
            kept.push(item.clone());
            last = key;
        }
    }
    Ok(Value::Array(kept))
}

/// `value op ANY (array)`, or `ALL`. Both have one type.
fn quantified(call: &Call<'_>) -> Result<Value> {
    let (symbol, is_all, value) = (call.text(0)?, call.bool(1)?, call.value(2));
    let Value::Array(items) = call.value(3) else { return Ok(Value::Null) };
    let (key, mut has_null) = (value.sort_key()?, false);
    for item in items {
        if value.is_null() || item.is_null() {
            has_null = true;
            continue;
        }
        let order = key.cmp(&item.sort_key()?);
        let holds = match symbol {
            "=" | "<>" => order.is_eq() == (symbol == "="),
            "<" | ">=" => (order == Ordering::Less) == (symbol == "<"),
            ">" | "<=" => (order == Ordering::Greater) == (symbol == ">"),
            _ => {
                let operator = TEXT_OPERATORS.iter().find(|operator| operator.signature.name == symbol);
                let refusal =
                    || Error::unsupported(format!("{symbol} with ANY or ALL takes ARRAY[…] or a constant array"));
                operator.ok_or_else(refusal)?.call(&[value.clone(), item.clone()], call.settings)? == Value::Bool(true)
            }
        };
        if holds != is_all {
            return Ok(holds.into());
        }
    }
    Ok((!has_null).then_some(is_all).into())
}

/// The sum of doubles has the NaN or infinity, and shows whether the exact one has overflowed.
fn sum(call: &Call<'_>) -> Result<Value> {
    match call.value(2) {
        Value::Float8(total) if total.is_nan() => Numeric::parse("NaN").map(Value::from),
        Value::Float8(total) if total.is_infinite() => Ok(Numeric::infinity(*total < 0.0).into()),
        Value::Float8(total) if total.abs() >= MAX_SUM => Err(Error::out_of_range(&Type::Numeric)),
        Value::Float8(_) => {
            let scale = i32::try_from(call.int(1)?).unwrap_or(SUM_SCALE).min(SUM_SCALE);
            call.numeric(0)?.fit(76, scale).map(Value::from)
        }
        _ => Ok(Value::Null),
    }
}

/// The id of an object that a cast has looked up by its name.
fn found(call: &Call<'_>) -> Result<Value> {
    let (Value::Null, Value::Text(name)) = (call.value(0), call.value(1)) else { return Ok(call.value(0).clone()) };
    if let Ok(id) = name.parse::<i64>() {
        return Ok(id.into());
    }
    let (state, what) = match call.text(2)? {
        _ if name == "-" => return Ok(0.into()),
        "regclass" => ("42P01", "relation"),
        "regnamespace" => ("3F000", "schema"),
        "regproc" => ("42883", "function"),
        kind => ("42704", kind.trim_start_matches("reg")),
    };
    Err(Error::new(state, format!("{what} \"{name}\" does not exist")))
}
