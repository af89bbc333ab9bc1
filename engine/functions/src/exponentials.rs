//! `exp` and `cosh` to the last digit as in Spark, on any host. Pure.
//!
//! Java's `StrictMath` prescribes the method: the argument is reduced by multiples of ln 2, and a polynomial of degree 5
//! approximates the rest. The system's library rounds some results the other way, `exp(1)` among them.

use std::f64::consts::{LN_2, LOG2_E};

/// ln 2 in two parts. Multiples of the first are exact.
const LN_2_PARTS: [u64; 2] = [0x3fe6_2e42_fee0_0000, 0x3dea_39ef_3579_3c76];
const COEFFICIENTS: [u64; 5] =
    [0x3fc5_5555_5555_553e, 0xbf66_c16c_16be_bd93, 0x3f11_566a_af25_de2c, 0xbebb_bd41_c5d2_6bf1, 0x3e66_3769_72be_a4d0];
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

pub(super) fn cosh(value: f64) -> f64 {
    if !(LN_2 / 2.0..MAX_ARGUMENT).contains(&value.abs()) {
        return value.cosh();
    }
    let power = exp(value.abs());
    0.5 * power + 0.5 / power
}
