//! `generate_series`. Pure.

use std::cmp::Ordering;

use super::arithmetic::operator;
use super::shape::check_length;
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::interval::Interval;
use crate::numeric::Numeric;
use crate::types::Type;
use crate::value::Value;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("generate_series(int4, int4, int4 = 1) -> setof int4", integers),
        Function::new("generate_series(int8, int8, int8 = 1) -> setof int8", integers),
        Function::new("generate_series(numeric, numeric, numeric = 1) -> setof numeric", numerics),
        Function::new("generate_series(timestamp, timestamp, interval) -> setof timestamp", |call| {
            timestamps(call, &Type::Timestamp)
        }),
        Function::new("generate_series(timestamptz, timestamptz, interval) -> setof timestamptz", |call| {
            timestamps(call, &Type::TimestampTz)
        }),
    ]
}

fn integers(call: &Call<'_>) -> Result<Value> {
    let (start, stop, step) = (call.int(0)?, call.int(1)?, call.int(2)?);
    let distance = (i128::from(stop) - i128::from(start)) * i128::from(step.signum());
    let steps = distance.checked_div_euclid(i128::from(step).abs()).ok_or_else(zero_step)?;
    let length = usize::try_from((steps + 1).max(0)).unwrap_or(usize::MAX);
    check_length(length)?;
    let series = std::iter::successors(Some(start), |current| current.checked_add(step));
    Ok(Value::Array(series.take(length).map(Value::Int).collect()))
}

fn numerics(call: &Call<'_>) -> Result<Value> {
    for (at, name) in ["start value", "stop value", "step size"].into_iter().enumerate() {
        if call.numeric(at)?.scale().is_none() {
            return Err(Error::invalid_parameter(format!("{name} cannot be NaN or infinity")));
        }
    }
    // Adding up to the limit would take minutes for numbers with thousands of digits.
    if let Ok(steps) = call.numeric(1)?.minus(call.numeric(0)?).and_then(|distance| distance.over(call.numeric(2)?))
        && steps.stand_in() > 0.0
    {
        check_length(steps.to_scaled(0).ok().and_then(|steps| usize::try_from(steps).ok()).unwrap_or(usize::MAX))?;
    }
    add_repeatedly(call, operator("+", [&Type::Numeric, &Type::Numeric])?, &Numeric::from_scaled(0, 0).into())
}

fn timestamps(call: &Call<'_>, of: &Type) -> Result<Value> {
    let plus = operator("+", [of, &Type::Interval])?;
    let micros = |value: &Value| match value {
        Value::Timestamp(micros) | Value::TimestampTz(micros) => i128::from(*micros),
        _ => 0,
    };
    // A series up to infinity is refused before it is computed. No later step is twice as long as the first.
    if let Ok(second) = plus.call(&[call.value(0).clone(), call.value(2).clone()], call.settings) {
        let start = micros(call.value(0));
        let steps = (micros(call.value(1)) - start).checked_div(2 * (micros(&second) - start)).unwrap_or(0);
        let is_endless = steps > 0 && [i64::MIN, i64::MAX].map(i128::from).contains(&micros(call.value(1)));
        if is_endless {
            return Err(Error::new("54000", "a series up to infinity is not supported: give it an end"));
        }
        check_length(usize::try_from(steps.max(0)).unwrap_or(usize::MAX))?;
    }
    add_repeatedly(call, plus, &Interval::default().into())
}

/// Each value is the sum of the last one and the step, so months from January 31 stay on the 28th after February.
fn add_repeatedly(call: &Call<'_>, plus: &Function, zero: &Value) -> Result<Value> {
    let (stop, step) = (call.value(1).sort_key()?, call.value(2));
    let direction = step.sort_key()?.cmp(&zero.sort_key()?);
    if direction == Ordering::Equal {
        return Err(zero_step());
    }
    let (mut series, mut current, mut key_bytes) = (Vec::new(), call.value(0).clone(), 0);
    loop {
        let key = current.sort_key()?;
        if key.cmp(&stop) == direction {
            return Ok(Value::Array(series));
        }
        // A numeric may have thousands of digits, and its key has them too.
        key_bytes += key.len();
        Error::check_size(key_bytes)?;
        check_length(series.len() + 1)?;
        let next = plus.call(&[current.clone(), step.clone()], call.settings)?;
        series.push(std::mem::replace(&mut current, next));
    }
}

fn zero_step() -> Error {
    Error::invalid_parameter("step size cannot equal zero")
}
