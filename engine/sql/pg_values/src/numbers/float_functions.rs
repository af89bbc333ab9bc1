//! Operators and functions of floating-point numbers, which refuse to overflow or underflow. Pure.

use std::f64::consts::PI;

use super::float_text::{check_range, narrow};
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::value::Value;

macro_rules! arithmetic {
    ($($symbol:literal: $operation:ident),*) => {vec![$(
        // Rounding twice changes nothing here, since a `float8` has more than twice the bits.
        Function::new(concat!($symbol, "(float4, float4) -> float4"), |call| {
            narrow($operation(operand(call, 0)?, operand(call, 1)?)?).map(Value::Float4)
        }),
        Function::new(concat!($symbol, "(float4, float8) -> float8"), |call| binary(call, $operation)),
        Function::new(concat!($symbol, "(float8, float4) -> float8"), |call| binary(call, $operation)),
        Function::new(concat!($symbol, "(float8, float8) -> float8"), |call| binary(call, $operation)),
    )*]};
}

pub(super) fn functions() -> Vec<Function> {
    let mut functions = arithmetic!("+": add, "-": subtract, "*": multiply, "/": divide);
    functions.extend([
        Function::new("+(float4) -> float4", |call| Ok(call.value(0).clone())),
        Function::new("+(float8) -> float8", |call| Ok(call.value(0).clone())),
        Function::new("-(float4) -> float4", |call| Ok(Value::Float4(-call.float4(0)?))),
        Function::new("-(float8) -> float8", |call| total(call, |x| -x)),
        Function::new("@(float4) -> float4", |call| Ok(call.float4(0)?.abs().into())),
        Function::new("@(float8) -> float8", |call| total(call, f64::abs)),
        Function::new("abs(float4) -> float4", |call| Ok(call.float4(0)?.abs().into())),
        Function::new("abs(float8) -> float8", |call| total(call, f64::abs)),
        Function::new("sign(float8) -> float8", |call| total(call, |x| if x.abs() > 0.0 { x.signum() } else { 0.0 })),
        Function::new("ceil(float8) -> float8", |call| total(call, f64::ceil)),
        Function::new("ceiling(float8) -> float8", |call| total(call, f64::ceil)),
        Function::new("floor(float8) -> float8", |call| total(call, f64::floor)),
        Function::new("round(float8) -> float8", |call| total(call, f64::round_ties_even)),
        Function::new("trunc(float8) -> float8", |call| total(call, f64::trunc)),
        Function::new("^(float8, float8) -> float8", |call| binary(call, power)),
        Function::new("pow(float8, float8) -> float8", |call| binary(call, power)),
        Function::new("power(float8, float8) -> float8", |call| binary(call, power)),
        Function::new("|/(float8) -> float8", sqrt),
        Function::new("sqrt(float8) -> float8", sqrt),
        Function::new("||/(float8) -> float8", |call| total(call, f64::cbrt)),
        Function::new("cbrt(float8) -> float8", |call| total(call, f64::cbrt)),
        Function::new("exp(float8) -> float8", exp),
        Function::new("ln(float8) -> float8", |call| logarithm(call, f64::ln)),
        Function::new("log(float8) -> float8", |call| logarithm(call, f64::log10)),
        Function::new("log10(float8) -> float8", |call| logarithm(call, f64::log10)),
        Function::new("pi() -> float8", |_| Ok(PI.into())),
        Function::new("degrees(float8) -> float8", |call| divide(call.float8(0)?, PI / 180.0).map(Value::Float8)),
        Function::new("radians(float8) -> float8", |call| multiply(call.float8(0)?, PI / 180.0).map(Value::Float8)),
    ]);
    functions
}

/// Applies a function that has a result for each argument.
pub(super) fn total(call: &Call<'_>, function: fn(f64) -> f64) -> Result<Value> {
    Ok(function(call.float8(0)?).into())
}

pub(super) fn check_root(number: f64) -> Result<()> {
    if number < 0.0 { Err(Error::new("2201F", "cannot take square root of a negative number")) } else { Ok(()) }
}

pub(super) fn check_logarithm(number: f64) -> Result<()> {
    if number <= 0.0 {
        let what = if number == 0.0 { "zero" } else { "a negative number" };
        return Err(Error::new("2201E", format!("cannot take logarithm of {what}")));
    }
    Ok(())
}

pub(super) fn check_power(base: f64, exponent: f64) -> Result<()> {
    if base == 0.0 && exponent < 0.0 {
        return Err(Error::new("2201F", "zero raised to a negative power is undefined"));
    }
    if base < 0.0 && exponent.floor() < exponent {
        return Err(Error::new("2201F", "a negative number raised to a non-integer power yields a complex result"));
    }
    Ok(())
}

fn operand(call: &Call<'_>, at: usize) -> Result<f64> {
    if let Value::Float4(value) = call.value(at) { Ok((*value).into()) } else { call.float8(at) }
}

fn binary(call: &Call<'_>, operation: fn(f64, f64) -> Result<f64>) -> Result<Value> {
    operation(operand(call, 0)?, operand(call, 1)?).map(Value::Float8)
}

fn add(one: f64, other: f64) -> Result<f64> {
    check_range(one + other, one.is_infinite() || other.is_infinite(), true)
}

fn subtract(one: f64, other: f64) -> Result<f64> {
    add(one, -other)
}

fn multiply(one: f64, other: f64) -> Result<f64> {
    check_range(one * other, one.is_infinite() || other.is_infinite(), one == 0.0 || other == 0.0)
}

fn divide(dividend: f64, divisor: f64) -> Result<f64> {
    if divisor == 0.0 && !dividend.is_nan() {
        return Err(Error::division_by_zero());
    }
    check_range(dividend / divisor, dividend.is_infinite(), dividend == 0.0 || divisor.is_infinite())
}

fn power(base: f64, exponent: f64) -> Result<f64> {
    check_power(base, exponent)?;
    let is_limit = base.is_infinite() || exponent.is_infinite();
    check_range(base.powf(exponent), is_limit, is_limit || base == 0.0)
}

fn sqrt(call: &Call<'_>) -> Result<Value> {
    check_root(call.float8(0)?)?;
    total(call, f64::sqrt)
}

fn exp(call: &Call<'_>) -> Result<Value> {
    let number = call.float8(0)?;
    check_range(number.exp(), number.is_infinite(), number.is_infinite()).map(Value::Float8)
}

fn logarithm(call: &Call<'_>, function: fn(f64) -> f64) -> Result<Value> {
    check_logarithm(call.float8(0)?)?;
    total(call, function)
}
