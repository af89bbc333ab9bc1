//! Roots, powers and logarithms of decimal numbers, at the scales that PostgreSQL 15 gives them. Pure.

use std::f64::consts::{LN_10, LOG10_E};

use super::float_text::to_integer;
use crate::error::Result;
use crate::numeric::decimal::{Decimal, MAX_RESULT_SCALE, MAX_WHOLE_DIGITS, overflow, result_scale};
use crate::numeric::whole::Whole;

/// Computed beyond the digits that are kept, against the errors of the steps.
const GUARD_DIGITS: i32 = 24;
/// `exp` of this overflows, and of its negative is zero.
const MAX_EXP_ARGUMENT: f64 = 6000.0;

/// Of a number that is not negative.
pub(super) fn sqrt(number: &Decimal) -> Decimal {
    sqrt_at(number, result_scale(number.first_group().0 * 2 + 1, number.scale))
}

pub(super) fn sqrt_at(number: &Decimal, scale: i32) -> Decimal {
    Decimal::new(number.digits_at(2 * (scale + 1)).root(), scale + 1).rounded(scale)
}

pub(super) fn exp(number: &Decimal) -> Result<Decimal> {
    exp_at(number, result_scale(cut(number.to_f64() * LOG10_E), number.scale))
}

/// Of a positive number.
pub(super) fn ln(number: &Decimal) -> Decimal {
    ln_at(number, result_scale(exponent_of_ln(number), number.scale))
}

/// Of positive numbers.
pub(super) fn log(base: &Decimal, number: &Decimal) -> Result<Decimal> {
    let (of_base, of_number) = (exponent_of_ln(base), exponent_of_ln(number));
    let scale = result_scale(of_number - of_base, base.scale.max(number.scale));
    let length = (scale + of_number - of_base).max(0) + GUARD_DIGITS;
    ln_at(number, (length - of_number).max(0)).over_at(&ln_at(base, (length - of_base).max(0)), scale)
}

/// A negative base must have an integer as its exponent, and zero no negative one.
pub(super) fn power(base: &Decimal, exponent: &Decimal) -> Result<Decimal> {
    let integer = exponent.to_integer();
    if let Some(small) = integer.as_ref().and_then(Whole::small).and_then(|small| i32::try_from(small).ok()) {
        return integer_power(base, small, result_scale(0, base.scale));
    }
    if base.sign().is_eq() {
        return Ok(base.truncated(result_scale(0, 0)));
    }
    let (size, of_ln) = (base.abs(), exponent_of_ln(&base.abs()));
    let rough_scale = (8 - of_ln).max(0);
    let estimate = ln_at(&size, rough_scale).times(exponent).rounded(rough_scale).to_f64();
    if estimate.abs() > MAX_EXP_ARGUMENT + 20.0 {
        return if estimate > 0.0 { Err(overflow()) } else { Ok(Decimal::new(Whole::ZERO, MAX_RESULT_SCALE)) };
    }
    let scale = result_scale(cut(estimate * LOG10_E), base.scale.max(exponent.scale));
    let length = (scale + cut(estimate * LOG10_E)).max(0) + GUARD_DIGITS;
    let result = exp_at(&ln_at(&size, (length - of_ln).max(0)).times(exponent), scale)?;
    let is_negative = base.sign().is_lt() && integer.as_ref().is_some_and(is_odd);
    Ok(if is_negative { result.negated() } else { result })
}

pub(super) fn is_odd(number: &Whole) -> bool {
    number.remainder(&Whole::Small(2)).sign().is_ne()
}

fn integer_power(base: &Decimal, exponent: i32, scale: i32) -> Result<Decimal> {
    if exponent == 0 || base.sign().is_eq() {
        return Ok(Decimal::from(i64::from(exponent == 0)).truncated(scale));
    }
    let size = cut(rough_log10(base) * f64::from(exponent));
    if size > MAX_WHOLE_DIGITS {
        return Err(overflow());
    }
    if size + 2 < -scale {
        return Ok(Decimal::new(Whole::ZERO, scale));
    }
    let length = (size + scale).max(0) + GUARD_DIGITS;
    let (mut digits, mut own_scale) = (Whole::ONE, 0);
    for bit in (0..=exponent.unsigned_abs().ilog2()).rev() {
        (digits, own_scale) = (&digits * &digits, own_scale * 2);
        if exponent.unsigned_abs() >> bit & 1 == 1 {
            (digits, own_scale) = (&digits * &base.digits, own_scale + base.scale);
        }
        let excess = (digits.least_length() - length).max(0);
        (digits, own_scale) = (digits.shifted(-excess), own_scale - excess);
    }
    let product = Decimal::new(digits, own_scale);
    if exponent < 0 { Decimal::from(1).over_at(&product, scale) } else { Ok(product.rounded(scale)) }
}

/// Sums the series for a small part of the number, and squares the sum.
fn exp_at(number: &Decimal, scale: i32) -> Result<Decimal> {
    let rough = number.to_f64();
    if rough.abs() >= MAX_EXP_ARGUMENT {
        return if rough > 0.0 { Err(overflow()) } else { Ok(Decimal::new(Whole::ZERO, scale)) };
    }
    let places = (scale + cut(rough * LOG10_E)).max(0) + GUARD_DIGITS;
    let halvings = cut(rough.abs().max(1.0).log2()) + 6;
    let one = Whole::ONE.shifted(places);
    let part = number.abs().digits_at(places).quotient(&Whole::Small(1 << halvings));
    let (mut sum, mut term, mut index) = (one.clone(), part.clone(), 1);
    while term.sign().is_ne() {
        index += 1;
        (sum, term) = (&sum + &term, (&term * &part).quotient(&one).quotient(&Whole::Small(index)));
    }
    let result = Decimal::new((0..halvings).fold(sum, |sum, _| (&sum * &sum).quotient(&one)), places);
    if number.sign().is_lt() { Decimal::from(1).over_at(&result, scale) } else { Ok(result.rounded(scale)) }
}

/// Takes square roots until the number is near 1, and sums the series of `2 atanh((x - 1) / (x + 1))`.
fn ln_at(number: &Decimal, scale: i32) -> Decimal {
    let places = scale + GUARD_DIGITS;
    let one = Whole::ONE.shifted(places);
    if number.exponent() < -1 {
        let inverse = Decimal::new(one.shifted(number.scale).quotient(&number.digits), places);
        return ln_at(&inverse, scale).negated();
    }
    let (mut near, mut factor, tolerance) = (number.digits_at(places), Whole::Small(2), one.shifted(-1));
    while near.sign().is_gt() && (&near - &one).abs() > tolerance {
        (near, factor) = ((&near * &one).root(), &factor + &factor);
    }
    let mut term = (&(&near - &one) * &one).quotient(&(&near + &one));
    let (square, mut sum, mut index) = ((&term * &term).quotient(&one), Whole::ZERO, 1);
    while term.sign().is_ne() {
        (sum, term) = (&sum + &term.quotient(&Whole::Small(index)), (&term * &square).quotient(&one));
        index += 2;
    }
    Decimal::new(&sum * &factor, places).rounded(scale)
}

/// About the power of ten of a number's natural logarithm.
fn exponent_of_ln(number: &Decimal) -> i32 {
    let distance = number.minus(&Decimal::from(1));
    if distance.abs().compare(&Decimal::new(Whole::ONE, 1)).is_le() {
        return distance.exponent();
    }
    cut((rough_log10(number) * LN_10).abs().log10())
}

/// Of the magnitude of a number that is not zero.
fn rough_log10(number: &Decimal) -> f64 {
    let exponent = number.exponent();
    Decimal::new(number.digits_at(17 - exponent).abs(), 17).to_f64().log10() + f64::from(exponent)
}

/// The whole part of an estimate, kept far from overflow.
fn cut(estimate: f64) -> i32 {
    to_integer(estimate.clamp(-1e6, 1e6).trunc()).and_then(|whole| i32::try_from(whole).ok()).unwrap_or_default()
}
