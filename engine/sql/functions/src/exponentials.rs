//! `exp`, `cosh` and `ln` to the last digit as in Spark, on any host. Pure.
//!
//! Java's `StrictMath` prescribes the method: the argument is reduced by multiples of ln 2, and a polynomial
//! approximates the rest. The system's library rounds some results the other way, `exp(1)` among them.

use std::f64::consts::{LN_2, LOG2_E};

/// ln 2 in two parts. Multiples of the first are exact.
const LN_2_PARTS: [u64; 2] = [0x3fe6_2e42_fee0_0000, 0x3dea_39ef_3579_3c76];
const COEFFICIENTS: [u64; 5] =
    [0x3fc5_5555_5555_553e, 0xbf66_c16c_16be_bd93, 0x3f11_566a_af25_de2c, 0xbebb_bd41_c5d2_6bf1, 0x3e66_3769_72be_a4d0];
/// Of the series in `s` squared for the logarithm of `(1 + s) / (1 - s)`.
const ODD_POWERS: [u64; 4] =
    [0x3fe5_5555_5555_5593, 0x3fd2_4924_9422_9359, 0x3fc7_4664_96cb_03de, 0x3fc2_f112_df3e_5244];
const EVEN_POWERS: [u64; 3] = [0x3fd9_9999_9997_fa04, 0x3fcc_71c5_1d8e_78af, 0x3fc3_9a09_d078_c69f];
/// Beyond it a result is close to the limits of a double.
const MAX_ARGUMENT: f64 = 708.0;

pub(super) fn exp(value: f64) -> f64 {
    if value.is_nan() || value.abs() > MAX_ARGUMENT {
        return value.exp();
    }
    let doublings = (value * LOG2_E).round();
    let [coarse, fine] = LN_2_PARTS.map(|part| doublings * f64::from_bits(part));
    let rest = (value - coarse) - fine;
    let series = COEFFICIENTS.iter().rev().fold(0.0, |sum: f64, bits| (rest * rest) * (f64::from_bits(*bits) + sum));
    let correction = rest * (rest - series) / (2.0 - (rest - series));
    (1.0 - ((fine - correction) - (value - coarse))) * doublings.exp2()
}

pub(super) fn ln(value: f64) -> f64 {
    if !value.is_normal() || value < 0.0 {
        return value.ln();
    }
    // The value is 1 + rest, which is within a factor of √2 around 1, times a power of 2.
    let (exponent, fraction) = (value.to_bits() >> 52, value.to_bits() & ((1 << 52) - 1));
    let leading = fraction >> 32;
    let bias: u64 = if leading < 0x6_a09c { 1023 } else { 1022 };
    let rest = f64::from_bits((bias << 52) | fraction) - 1.0;
    let [coarse, fine] = LN_2_PARTS.map(|part| (exponent as f64 - bias as f64) * f64::from_bits(part));
    let ratio = rest / (2.0 + rest);
    let (square, half_square) = (ratio * ratio, 0.5 * rest * rest);
    let sum =
        |terms: &[u64]| terms.iter().rev().fold(0.0, |sum: f64, bits| f64::from_bits(*bits) + square * square * sum);
    let series = square * sum(&ODD_POWERS) + square * square * sum(&EVEN_POWERS);
    let correction = match leading {
        0 | 0xf_fffe.. => rest * rest * (0.5 - (1.0 / 3.0) * rest) - fine,
        0x6_147a..=0x6_b851 => half_square - (ratio * (half_square + series) + fine),
        _ => ratio * (rest - series) - fine,
    };
    coarse - (correction - rest)
}

pub(super) fn cosh(value: f64) -> f64 {
    if !(LN_2 / 2.0..MAX_ARGUMENT).contains(&value.abs()) {
        return value.cosh();
    }
    let power = exp(value.abs());
    0.5 * power + 0.5 / power
}
