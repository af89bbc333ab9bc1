//! Floating-point numbers from and to text, integers and each other. Pure.

use std::fmt::LowerExp;
use std::str::FromStr;

use crate::error::{Error, Result};
use crate::numeric::Numeric;
use crate::numeric::syntax::{Digits, split_sign, trim};
use crate::numeric::whole::Whole;
use crate::types::Type;

pub(super) trait Float: Copy + PartialEq + LowerExp + FromStr + Into<f64> {
    const TYPE: Type;
    /// The decimal digits that always survive it.
    const DIGITS: usize;
    /// From here on not every integer is one.
    const SPARSE: f64;
}

impl Float for f32 {
    const TYPE: Type = Type::Float4;
    const DIGITS: usize = 6;
    const SPARSE: f64 = 16_777_216.0;
}

impl Float for f64 {
    const TYPE: Type = Type::Float8;
    const DIGITS: usize = 15;
    const SPARSE: f64 = 9_007_199_254_740_992.0;
}

pub(super) fn parse<F: Float>(text: &str) -> Result<F> {
    let written = trim(text);
    let value: F = written.parse().map_err(|_| Error::invalid_input(&F::TYPE, text))?;
    let wide: f64 = value.into();
    if (wide.is_infinite() || wide == 0.0) && Digits::read(written).is_some_and(|(digits, _)| !digits.is_zero()) {
        return Err(Error::new("22003", format!("\"{text}\" is out of range for type {}", F::TYPE)));
    }
    Ok(value)
}

/// With the fewest digits that mean the number.
pub(super) fn write<F: Float>(value: F, out: &mut String) {
    let wide: f64 = value.into();
    if !wide.is_finite() {
        return out.push_str(&Numeric::from_stand_in(wide).to_string());
    }
    let scientific = shortest(value);
    let Some((digits, _)) = Digits::read(&scientific) else { return };
    let places = usize::try_from(digits.exponent.unsigned_abs()).unwrap_or_default();
    if digits.exponent < -4 || (digits.exponent > 0 && places >= F::DIGITS) {
        return out.push_str(&with_long_exponent(&scientific));
    }
    out.extend(digits.is_negative.then_some('-'));
    let zeros = |count: usize| std::iter::repeat_n("0", count);
    if digits.exponent < 0 {
        return out.extend(["0."].into_iter().chain(zeros(places - 1)).chain([digits.whole, digits.fraction]));
    }
    let (whole, fraction) = digits.fraction.split_at(places.min(digits.fraction.len()));
    out.extend([digits.whole, whole].into_iter().chain(zeros(places - whole.len())));
    if !fraction.is_empty() {
        out.extend([".", fraction]);
    }
}

/// Turns Rust's `1.5e7` into C's `1.5e+07`.
pub(super) fn with_long_exponent(scientific: &str) -> String {
    let (mantissa, exponent) = scientific.split_once('e').unwrap_or((scientific, "0"));
    let (is_negative, exponent) = split_sign(exponent);
    format!("{mantissa}e{}{exponent:0>2}", if is_negative { '-' } else { '+' })
}

/// With the digits that its type guarantees.
pub(super) fn to_numeric<F: Float>(value: F) -> Result<Numeric> {
    Ok(Numeric::parse(&format!("{value:.*e}", F::DIGITS - 1))?.trimmed())
}

/// A half is rounded to the even neighbour.
#[expect(clippy::cast_possible_truncation, reason = "the range is checked")]
pub(super) fn to_integer(value: f64) -> Option<i64> {
    let (rounded, least) = (value.round_ties_even(), i64::MIN as f64);
    (least..-least).contains(&rounded).then_some(rounded as i64)
}

#[expect(clippy::cast_possible_truncation, reason = "rounding is the purpose, and the range is checked")]
pub(super) fn narrow(value: f64) -> Result<f32> {
    let narrow = value as f32;
    check_range(narrow.into(), value.is_infinite(), value == 0.0).map(|_| narrow)
}

/// Refuses an infinity or a zero that only stands for a result beyond the range.
pub(super) fn check_range(result: f64, may_be_infinite: bool, may_be_zero: bool) -> Result<f64> {
    if result.is_infinite() && !may_be_infinite {
        return Err(Error::new("22003", "value out of range: overflow"));
    }
    if result == 0.0 && !may_be_zero {
        return Err(Error::new("22003", "value out of range: underflow"));
    }
    Ok(result)
}

/// Unlike Rust, PostgreSQL takes the even one of two equally near texts, and none that lies halfway to the next float.
fn shortest<F: Float>(value: F) -> String {
    let own = format!("{value:e}");
    let length = Digits::read(&own).map_or(0, |(digits, _)| digits.fraction.len());
    let is_sparse = value.into().abs() >= F::SPARSE;
    if length < F::DIGITS && !is_sparse {
        return own;
    }
    let means_it = |text: &str| text.parse::<F>().is_ok_and(|read| read == value);
    let is_inside = |text: &String| {
        means_it(text) && (!is_sparse || neighbours(text).is_some_and(|both| both.iter().all(|near| means_it(near))))
    };
    let nearest = |length: usize| format!("{value:.length$e}");
    [nearest(length), own.clone()].into_iter().chain((length + 1..17).map(nearest)).find(is_inside).unwrap_or(own)
}

/// The numbers a tenth below and above an integer.
fn neighbours(scientific: &str) -> Option<[String; 2]> {
    let tenths = Numeric::parse(scientific).ok()?.finite()?.digits_at(1);
    Some([&tenths - &Whole::ONE, &tenths + &Whole::ONE].map(|near| format!("{near}e-1")))
}
