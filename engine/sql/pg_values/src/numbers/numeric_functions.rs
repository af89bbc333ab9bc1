//! Operators and functions of `numeric`. Pure.

use std::cmp::Ordering;
use std::convert::identity;

use super::float_functions::{check_logarithm, check_power, check_root};
use super::integer_functions::lcm;
use super::powers;
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::numeric::Numeric;
use crate::numeric::decimal::{Decimal, MAX_SCALE, MAX_WHOLE_DIGITS, overflow};
use crate::numeric::whole::Whole;
use crate::value::Value;

/// The factorial of the next number has too many digits.
const MAX_FACTORIAL: i64 = 32_177;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("+(numeric, numeric) -> numeric", |call| binary(call, Numeric::plus)),
        Function::new("-(numeric, numeric) -> numeric", |call| binary(call, Numeric::minus)),
        Function::new("*(numeric, numeric) -> numeric", |call| binary(call, Numeric::times)),
        Function::new("/(numeric, numeric) -> numeric", |call| binary(call, Numeric::over)),
        Function::new("%(numeric, numeric) -> numeric", |call| binary(call, remainder)),
        Function::new("mod(numeric, numeric) -> numeric", |call| binary(call, remainder)),
        Function::new("div(numeric, numeric) -> numeric", |call| {
            binary(call, |a, b| a.divide(b, Decimal::whole_quotient))
        }),
        Function::new("^(numeric, numeric) -> numeric", |call| binary(call, power)),
        Function::new("pow(numeric, numeric) -> numeric", |call| binary(call, power)),
        Function::new("power(numeric, numeric) -> numeric", |call| binary(call, power)),
        Function::new("+(numeric) -> numeric", |call| Ok(call.value(0).clone())),
        Function::new("-(numeric) -> numeric", |call| unary(call, Decimal::negated, |x| -x)),
        Function::new("@(numeric) -> numeric", |call| unary(call, Decimal::abs, f64::abs)),
        Function::new("abs(numeric) -> numeric", |call| unary(call, Decimal::abs, f64::abs)),
        Function::new("sign(numeric) -> numeric", |call| {
            unary(call, |x| Decimal::new(x.digits.signum(), 0), f64::signum)
        }),
        Function::new("ceil(numeric) -> numeric", ceiling),
        Function::new("ceiling(numeric) -> numeric", ceiling),
        Function::new("floor(numeric) -> numeric", |call| unary(call, |x| x.integer_towards(Ordering::Less), identity)),
        Function::new("round(numeric) -> numeric", |call| unary(call, |x| x.rounded(0), identity)),
        Function::new("round(numeric, int4) -> numeric", |call| rescale(call, Decimal::rounded)),
        Function::new("trunc(numeric) -> numeric", |call| unary(call, |x| x.truncated(0), identity)),
        Function::new("trunc(numeric, int4) -> numeric", |call| rescale(call, Decimal::truncated)),
        Function::new("gcd(numeric, numeric) -> numeric", |call| of_digits(call, Whole::gcd)),
        Function::new("lcm(numeric, numeric) -> numeric", |call| of_digits(call, lcm)),
        Function::new("factorial(int8) -> numeric", factorial),
        Function::new("sqrt(numeric) -> numeric", |call| {
            check_root(call.numeric(0)?.stand_in())?;
            unary(call, powers::sqrt, identity)
        }),
        Function::new("exp(numeric) -> numeric", |call| call.numeric(0)?.map(powers::exp, f64::exp).map(Value::from)),
        Function::new("ln(numeric) -> numeric", |call| {
            check_logarithm(call.numeric(0)?.stand_in())?;
            unary(call, powers::ln, identity)
        }),
        Function::new("log(numeric) -> numeric", log10),
        Function::new("log10(numeric) -> numeric", log10),
        Function::new("log(numeric, numeric) -> numeric", |call| binary(call, log)),
        Function::new("scale(numeric) -> int4", |call| Ok(call.numeric(0)?.scale().map(i64::from).into())),
        Function::new("min_scale(numeric) -> int4", |call| {
            Ok(call.numeric(0)?.trimmed().scale().map(i64::from).into())
        }),
        Function::new("trim_scale(numeric) -> numeric", |call| Ok(call.numeric(0)?.trimmed().into())),
        Function::new(
            "_variance(count int8, sum numeric, squares numeric, is_sample bool, is_root bool) -> numeric",
            variance,
        ),
    ]
}

fn unary(call: &Call<'_>, finite: impl Fn(&Decimal) -> Decimal, special: fn(f64) -> f64) -> Result<Value> {
    call.numeric(0)?.map(|number| Ok(finite(number)), special).map(Value::from)
}

fn binary(call: &Call<'_>, operation: fn(&Numeric, &Numeric) -> Result<Numeric>) -> Result<Value> {
    operation(call.numeric(0)?, call.numeric(1)?).map(Value::from)
}

fn of_digits(call: &Call<'_>, operation: fn(&Whole, &Whole) -> Whole) -> Result<Value> {
    let finite = |one: &Decimal, other: &Decimal| Ok(one.aligned(other, operation));
    call.numeric(0)?.combine(call.numeric(1)?, finite, |_, _| f64::NAN).map(Value::from)
}

fn ceiling(call: &Call<'_>) -> Result<Value> {
    unary(call, |number| number.integer_towards(Ordering::Greater), identity)
}

fn rescale(call: &Call<'_>, method: fn(&Decimal, i32) -> Decimal) -> Result<Value> {
    let scale = i32::try_from(call.int(1)?).map_err(|_| overflow())?.clamp(-MAX_WHOLE_DIGITS - 1, MAX_SCALE);
    unary(call, |number| method(number, scale), identity)
}

fn remainder(dividend: &Numeric, divisor: &Numeric) -> Result<Numeric> {
    if dividend.finite().is_some() && divisor.stand_in().is_infinite() {
        return Ok(dividend.clone());
    }
    let rest = dividend.divide(divisor, |one, other| Ok(one.aligned(other, Whole::remainder)))?;
    Ok(if rest.finite().is_some() { rest } else { Numeric::NAN })
}

fn power(base: &Numeric, exponent: &Numeric) -> Result<Numeric> {
    // Beside the signs, it matters how the base compares with 1, and whether the exponent is odd, even or neither.
    let size = base.finite().map_or(1.0, |base| 2_f64.powi(base.abs().compare(&Decimal::from(1)) as i32));
    let parity = |whole: Whole| if powers::is_odd(&whole) { 1.0 } else { 2.0 };
    let kind = exponent.finite().and_then(Decimal::to_integer).map_or(0.5, parity);
    let stand_ins = (base.stand_in() * size, exponent.stand_in() * kind);
    check_power(stand_ins.0, stand_ins.1)?;
    match base.finite().zip(exponent.finite()) {
        Some((base, exponent)) => Numeric::new(powers::power(base, exponent)?),
        None => Ok(Numeric::from_stand_in(stand_ins.0.powf(stand_ins.1))),
    }
}

fn log10(call: &Call<'_>) -> Result<Value> {
    log(&Numeric::from(10), call.numeric(0)?).map(Value::from)
}

fn log(base: &Numeric, number: &Numeric) -> Result<Numeric> {
    if *base != Numeric::NAN && *number != Numeric::NAN {
        check_logarithm(base.stand_in().min(number.stand_in()))?;
    }
    base.combine(number, powers::log, |base, number| number / base)
}

fn factorial(call: &Call<'_>) -> Result<Value> {
    let last = match call.int(0)? {
        ..0 => return Err(Error::new("22003", "factorial of a negative number is undefined")),
        last @ 0..=MAX_FACTORIAL => last,
        _ => return Err(overflow()),
    };
    Numeric::new((2..=last).fold(Decimal::from(1), |product, next| product.times(&next.into()))).map(Value::from)
}

/// The variance or the standard deviation of `count` numbers, from their sum and that of their squares.
fn variance(call: &Call<'_>) -> Result<Value> {
    let count = call.int(0)?;
    let freedom = count.saturating_sub(call.bool(3)?.into());
    if freedom <= 0 {
        return Ok(Value::Null);
    }
    let Some((sum, squares)) = call.numeric(1)?.finite().zip(call.numeric(2)?.finite()) else {
        return Ok(Numeric::NAN.into());
    };
    let spread = squares.times(&count.into()).minus(&sum.times(sum));
    if spread.sign().is_le() {
        return Ok(Numeric::from(0).into());
    }
    let variance = spread.over(&Decimal::from(count).times(&freedom.into()))?;
    Numeric::new(if call.bool(4)? { powers::sqrt_at(&variance, variance.scale) } else { variance }).map(Value::from)
}
