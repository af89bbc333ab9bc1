//! The last steps of aggregates, over an array of the collected rows. Pure.
//!
//! The array of a percentile or a mode is sorted and has no NULL.

use super::arithmetic::operator;
use crate::error::{Error, Result};
use crate::function::{Call, Function, Settings};
use crate::types::Type;
use crate::value::Value;

/// Gives the value at a fraction from 0 to 1.
type Percentile = fn(&[Value], f64, &Settings) -> Result<Value>;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("_percentile_disc(anyelement[], float8) -> anyelement", |call| percentiles(call, discrete)),
        Function::new("_percentile_disc(anyelement[], float8[]) -> anyelement[]", |call| percentiles(call, discrete)),
        Function::new("_percentile_cont(float8[], float8) -> float8", |call| percentiles(call, continuous)),
        Function::new("_percentile_cont(float8[], float8[]) -> float8[]", |call| percentiles(call, continuous)),
        Function::new("_percentile_cont(interval[], float8) -> interval", |call| percentiles(call, continuous)),
        Function::new("_percentile_cont(interval[], float8[]) -> interval[]", |call| percentiles(call, continuous)),
        Function::new("_mode(anyelement[]) -> anyelement", mode),
        Function::new("_string_agg(any) -> text", string_agg),
    ]
}

fn percentiles(call: &Call<'_>, percentile: Percentile) -> Result<Value> {
    let sorted = call.array(0)?;
    let at = |fraction: &Value| match fraction {
        Value::Float8(fraction) if (0.0..=1.0).contains(fraction) => percentile(sorted, *fraction, call.settings),
        Value::Float8(other) => Err(Error::new("22003", format!("percentile value {other} is not between 0 and 1"))),
        _ => Ok(Value::Null),
    };
    match call.value(1) {
        Value::Array(_) if sorted.is_empty() => Ok(Value::Null),
        Value::Array(fractions) => Value::try_array(fractions.iter().map(at)),
        fraction => at(fraction),
    }
}

fn discrete(sorted: &[Value], fraction: f64, _: &Settings) -> Result<Value> {
    Ok(row(sorted, (fraction * sorted.len() as f64).ceil() - 1.0))
}

fn continuous(sorted: &[Value], fraction: f64, settings: &Settings) -> Result<Value> {
    let position = fraction * sorted.len().saturating_sub(1) as f64;
    let share = position.fract();
    match (row(sorted, position.floor()), row(sorted, position.ceil())) {
        (low, _) if share == 0.0 => Ok(low),
        (Value::Float8(low), Value::Float8(high)) => Ok((low + share * (high - low)).into()),
        (low, high) => {
            let apply = |symbol, right: &Type, operands: [Value; 2]| {
                operator(symbol, [&Type::Interval, right])?.call(&operands, settings)
            };
            let distance = apply("-", &Type::Interval, [high, low.clone()])?;
            apply("+", &Type::Interval, [apply("*", &Type::Float8, [distance, share.into()])?, low])
        }
    }
}

/// A negative position is the first row.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a whole number up to the length")]
fn row(sorted: &[Value], position: f64) -> Value {
    sorted.get(position as usize).cloned().unwrap_or_default()
}

/// The first of the most frequent values.
fn mode(call: &Call<'_>) -> Result<Value> {
    let keyed = call.array(0)?.iter().map(|value| Ok((value.sort_key()?, value))).collect::<Result<Vec<_>>>()?;
    let longest = keyed.chunk_by(|one, other| one.0 == other.0).rev().max_by_key(|run| run.len());
    Ok(longest.and_then(<[_]>::first).map_or(Value::Null, |(_, value)| (*value).clone()))
}

/// A row is a value and the delimiter that goes before it.
fn string_agg(call: &Call<'_>) -> Result<Value> {
    let mut joined: Option<String> = None;
    for row in call.array(0)? {
        let Value::Record(fields) = row else { continue };
        let [(_, value), (_, delimiter)] = fields.as_slice() else {
            return Err(Error::new("XX000", "a row of string_agg is no value with a delimiter"));
        };
        if value.is_null() {
            continue;
        }
        if let Some(out) = &mut joined {
            delimiter.write(call.settings, out)?;
        }
        let out = joined.get_or_insert_default();
        value.write(call.settings, out)?;
        Error::check_size(out.len())?;
    }
    Ok(joined.into())
}
