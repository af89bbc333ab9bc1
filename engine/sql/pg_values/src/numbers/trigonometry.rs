//! Trigonometric and hyperbolic functions. Those in degrees are exact at 30, 45, 60 and 90. Pure.

use std::f64::consts::{FRAC_PI_4, LN_2};
use std::ops::RangeInclusive;

use super::float_functions::total;
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::value::Value;

const FINITE: RangeInclusive<f64> = f64::MIN..=f64::MAX;
const UNIT: RangeInclusive<f64> = -1.0..=1.0;
/// Beyond it, adding 1 to a square changes nothing.
const LARGE: f64 = 268_435_456.0;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("sin(float8) -> float8", |call| within(call, FINITE, f64::sin)),
        Function::new("cos(float8) -> float8", |call| within(call, FINITE, f64::cos)),
        Function::new("tan(float8) -> float8", |call| within(call, FINITE, f64::tan)),
        Function::new("cot(float8) -> float8", |call| within(call, FINITE, |x| x.tan().recip())),
        Function::new("asin(float8) -> float8", |call| within(call, UNIT, f64::asin)),
        Function::new("acos(float8) -> float8", |call| within(call, UNIT, f64::acos)),
        Function::new("atan(float8) -> float8", |call| total(call, f64::atan)),
        Function::new("atan2(float8, float8) -> float8", |call| Ok(call.float8(0)?.atan2(call.float8(1)?).into())),
        Function::new("sind(float8) -> float8", |call| within(call, FINITE, |x| sine_and_cosine(x).0)),
        Function::new("cosd(float8) -> float8", |call| within(call, FINITE, |x| sine_and_cosine(x).1)),
        Function::new("tand(float8) -> float8", |call| within(call, FINITE, |x| ratio(x, |(sin, cos)| sin / cos))),
        Function::new("cotd(float8) -> float8", |call| within(call, FINITE, |x| ratio(x, |(sin, cos)| cos / sin))),
        Function::new("asind(float8) -> float8", |call| within(call, UNIT, |x| arcsine(x.abs()).copysign(x))),
        Function::new("acosd(float8) -> float8", |call| within(call, UNIT, arccosine)),
        Function::new("atand(float8) -> float8", |call| total(call, |x| x.atan() / FRAC_PI_4 * 45.0)),
        Function::new("atan2d(float8, float8) -> float8", |call| {
            Ok((call.float8(0)?.atan2(call.float8(1)?) / FRAC_PI_4 * 45.0).into())
        }),
        Function::new("sinh(float8) -> float8", |call| total(call, f64::sinh)),
        Function::new("cosh(float8) -> float8", |call| total(call, f64::cosh)),
        Function::new("tanh(float8) -> float8", |call| total(call, f64::tanh)),
        Function::new("asinh(float8) -> float8", |call| total(call, |x| asinh(x.abs()).copysign(x))),
        Function::new("acosh(float8) -> float8", |call| within(call, 1.0..=f64::INFINITY, acosh)),
        Function::new("atanh(float8) -> float8", |call| within(call, UNIT, |x| atanh(x.abs()).copysign(x))),
    ]
}

fn within(call: &Call<'_>, domain: RangeInclusive<f64>, function: fn(f64) -> f64) -> Result<Value> {
    let argument = call.float8(0)?;
    if !argument.is_nan() && !domain.contains(&argument) {
        return Err(Error::new("22003", "input is out of range"));
    }
    total(call, function)
}

fn sine_and_cosine(degrees: f64) -> (f64, f64) {
    let turn = degrees % 360.0;
    let (angle, sine_sign) = if turn < 0.0 { (-turn, -1.0) } else { (turn, 1.0) };
    let (angle, sine_sign) = if angle > 180.0 { (360.0 - angle, -sine_sign) } else { (angle, sine_sign) };
    let (angle, cosine_sign) = if angle > 90.0 { (180.0 - angle, -1.0) } else { (angle, 1.0) };
    let sine_to_30 = |x: f64| x.to_radians().sin() / 30_f64.to_radians().sin() / 2.0;
    let cosine_to_60 = |x: f64| 1.0 - (1.0 - x.to_radians().cos()) / (1.0 - 60_f64.to_radians().cos()) / 2.0;
    let sine = if angle <= 30.0 { sine_to_30(angle) } else { cosine_to_60(90.0 - angle) };
    let cosine = if angle <= 60.0 { cosine_to_60(angle) } else { sine_to_30(90.0 - angle) };
    (sine_sign * sine, cosine_sign * cosine)
}

/// Adding zero removes the sign of a zero.
fn ratio(degrees: f64, divide: fn((f64, f64)) -> f64) -> f64 {
    divide(sine_and_cosine(degrees)) / divide(sine_and_cosine(45.0)) + 0.0
}

fn arcsine(x: f64) -> f64 {
    if x > 0.5 { 90.0 - arccosine(x) } else { x.asin() / 0.5_f64.asin() * 30.0 }
}

fn arccosine(x: f64) -> f64 {
    if x > 0.5 { x.acos() / 0.5_f64.acos() * 60.0 } else { 90.0 - arcsine(x.abs()).copysign(x) }
}

// Rust's own inverse hyperbolic functions differ from C's in the last digit, and overflow early.
fn asinh(x: f64) -> f64 {
    match x {
        _ if x > LARGE => x.ln() + LN_2,
        _ if x > 2.0 => (2.0 * x + 1.0 / ((x * x + 1.0).sqrt() + x)).ln(),
        _ => (x + x * x / (1.0 + (1.0 + x * x).sqrt())).ln_1p(),
    }
}

fn acosh(x: f64) -> f64 {
    let excess = x - 1.0;
    match x {
        _ if x >= LARGE => x.ln() + LN_2,
        _ if x > 2.0 => (2.0 * x - 1.0 / (x + (x * x - 1.0).sqrt())).ln(),
        _ => (excess + (2.0 * excess + excess * excess).sqrt()).ln_1p(),
    }
}

fn atanh(x: f64) -> f64 {
    match x {
        _ if x < LARGE.recip() => x,
        _ if x < 0.5 => 0.5 * (2.0 * x + 2.0 * x * x / (1.0 - x)).ln_1p(),
        _ => 0.5 * (2.0 * x / (1.0 - x)).ln_1p(),
    }
}
