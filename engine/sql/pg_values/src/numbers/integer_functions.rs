//! Operators and functions of integers. They compute with 64 bits, and their caller checks narrower results. Pure.

use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::numeric::whole::Whole;
use crate::types::Type;
use crate::value::Value;

macro_rules! of_each_width {
    ($($type:literal: $bits:literal),*) => {vec![$(
        Function::new(concat!("+(", $type, ", ", $type, ") -> ", $type), |call| checked(call, i64::checked_add)),
        Function::new(concat!("-(", $type, ", ", $type, ") -> ", $type), |call| checked(call, i64::checked_sub)),
        Function::new(concat!("*(", $type, ", ", $type, ") -> ", $type), |call| checked(call, i64::checked_mul)),
        Function::new(concat!("/(", $type, ", ", $type, ") -> ", $type), |call| divide(call, i64::checked_div)),
        Function::new(concat!("%(", $type, ", ", $type, ") -> ", $type), remainder),
        Function::new(concat!("mod(", $type, ", ", $type, ") -> ", $type), remainder),
        Function::new(concat!("&(", $type, ", ", $type, ") -> ", $type), |call| checked(call, |a, b| Some(a & b))),
        Function::new(concat!("|(", $type, ", ", $type, ") -> ", $type), |call| checked(call, |a, b| Some(a | b))),
        Function::new(concat!("#(", $type, ", ", $type, ") -> ", $type), |call| checked(call, |a, b| Some(a ^ b))),
        Function::new(concat!("<<(", $type, ", int4) -> ", $type), |call| shift_left(call, $bits)),
        Function::new(concat!(">>(", $type, ", int4) -> ", $type), |call| shift_right(call, $bits)),
        Function::new(concat!("+(", $type, ") -> ", $type), |call| Ok(call.value(0).clone())),
        Function::new(concat!("-(", $type, ") -> ", $type), |call| in_range(call.int(0)?.checked_neg())),
        Function::new(concat!("~(", $type, ") -> ", $type), |call| Ok(Value::Int(!call.int(0)?))),
        Function::new(concat!("@(", $type, ") -> ", $type), |call| in_range(call.int(0)?.checked_abs())),
        Function::new(concat!("abs(", $type, ") -> ", $type), |call| in_range(call.int(0)?.checked_abs())),
    )*]};
}

pub(super) fn functions() -> Vec<Function> {
    let mut functions = of_each_width!("int2": 16, "int4": 32, "int8": 64);
    functions.extend([
        Function::new("gcd(int4, int4) -> int4", |call| exact(call, Whole::gcd)),
        Function::new("gcd(int8, int8) -> int8", |call| exact(call, Whole::gcd)),
        Function::new("lcm(int4, int4) -> int4", |call| exact(call, lcm)),
        Function::new("lcm(int8, int8) -> int8", |call| exact(call, lcm)),
        Function::new("to_hex(int4) -> text", |call| Ok(format!("{:x}", call.int(0)? & 0xffff_ffff).into())),
        Function::new("to_hex(int8) -> text", |call| Ok(format!("{:x}", call.int(0)?).into())),
    ]);
    functions
}

pub(super) fn lcm(one: &Whole, other: &Whole) -> Whole {
    (&one.quotient(&one.gcd(other)) * other).abs()
}

fn in_range(result: Option<i64>) -> Result<Value> {
    result.map(Value::Int).ok_or_else(|| Error::out_of_range(&Type::Int8))
}

fn checked(call: &Call<'_>, operation: fn(i64, i64) -> Option<i64>) -> Result<Value> {
    in_range(operation(call.int(0)?, call.int(1)?))
}

fn exact(call: &Call<'_>, operation: fn(&Whole, &Whole) -> Whole) -> Result<Value> {
    let result = operation(&Whole::Small(call.int(0)?.into()), &Whole::Small(call.int(1)?.into()));
    in_range(result.small().and_then(|result| result.try_into().ok()))
}

fn divide(call: &Call<'_>, operation: fn(i64, i64) -> Option<i64>) -> Result<Value> {
    if call.int(1)? == 0 { Err(Error::division_by_zero()) } else { checked(call, operation) }
}

fn remainder(call: &Call<'_>) -> Result<Value> {
    divide(call, |dividend, divisor| Some(dividend.wrapping_rem(divisor)))
}

/// Bits that leave the type are lost.
fn shift_left(call: &Call<'_>, bits: i64) -> Result<Value> {
    let unused = 64 - bits;
    Ok(Value::Int((call.int(0)? << distance(call, bits)? << unused) >> unused))
}

fn shift_right(call: &Call<'_>, bits: i64) -> Result<Value> {
    Ok(Value::Int(call.int(0)? >> distance(call, bits)?))
}

/// It wraps around as in the processors that PostgreSQL runs on, which shift at least 32 bits.
fn distance(call: &Call<'_>, bits: i64) -> Result<i64> {
    Ok(call.int(1)?.rem_euclid(bits.max(32)))
}
