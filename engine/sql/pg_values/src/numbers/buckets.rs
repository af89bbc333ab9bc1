//! `width_bucket`: the bar of a histogram that a value belongs to. Pure.

use std::cmp::Ordering;

use super::float_text::to_integer;
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::numeric::Numeric;
use crate::types::Type;
use crate::value::Value;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("width_bucket(float8, float8, float8, int4) -> int4", of_float),
        Function::new("width_bucket(numeric, numeric, numeric, int4) -> int4", of_numeric),
        Function::new("width_bucket(anyelement, anyelement[]) -> int4", among_thresholds),
    ]
}

fn of_float(call: &Call<'_>) -> Result<Value> {
    let (value, first, last, count) = (call.float8(0)?, call.float8(1)?, call.float8(2)?, call.int(3)?);
    let signs = [value - first, value - last, last - first].map(|distance| distance.partial_cmp(&0.0));
    bucket(signs, first.is_finite() && last.is_finite(), count, || {
        Ok(to_integer((count as f64 * (value - first) / (last - first) + 1.0).floor()))
    })
}

fn of_numeric(call: &Call<'_>) -> Result<Value> {
    let (value, first, last, count) = (call.numeric(0)?, call.numeric(1)?, call.numeric(2)?, call.int(3)?);
    let (offset, width) = (value.minus(first)?, last.minus(first)?);
    let signs = [&offset, &value.minus(last)?, &width].map(|distance| distance.stand_in().partial_cmp(&0.0));
    bucket(signs, width.finite().is_some(), count, || {
        let before = offset.times(&Numeric::from(count))?.over(&width)?;
        Ok(before.finite().and_then(|before| before.digits_at(0).small()).and_then(|at| i64::try_from(at + 1).ok()))
    })
}

/// `signs` compare the value with the first and the last bound, and the last bound with the first.
fn bucket(
    signs: [Option<Ordering>; 3],
    has_finite_bounds: bool,
    count: i64,
    inside: impl Fn() -> Result<Option<i64>>,
) -> Result<Value> {
    let invalid = |message| Err(Error::new("2201G", message));
    let bucket = match signs {
        _ if count <= 0 => return invalid("count must be greater than zero"),
        _ if !has_finite_bounds => return invalid("lower and upper bounds must be finite"),
        [.., Some(Ordering::Equal)] => return invalid("lower bound cannot equal upper bound"),
        [Some(first), _, Some(direction)] if first == direction.reverse() => Some(0),
        [Some(_), Some(last), Some(direction)] if last != direction.reverse() => count.checked_add(1),
        [Some(_), Some(_), Some(_)] => inside()?,
        _ => return invalid("operand, lower bound, and upper bound cannot be NaN"),
    };
    bucket.map(Value::Int).ok_or_else(|| Error::out_of_range(&Type::Int4))
}

fn among_thresholds(call: &Call<'_>) -> Result<Value> {
    let (key, thresholds) = (call.value(0).sort_key()?, call.array(1)?);
    if thresholds.iter().any(Value::is_null) {
        return Err(Error::new("22004", "thresholds array must not contain NULLs"));
    }
    let (mut low, mut high) = (0_usize, thresholds.len());
    while let Some(threshold) = thresholds.get(low.midpoint(high)).filter(|_| low < high) {
        let middle = low.midpoint(high);
        (low, high) = if key < threshold.sort_key()? { (low, middle) } else { (middle + 1, high) };
    }
    Ok(i64::try_from(low).ok().into())
}
