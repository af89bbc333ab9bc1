//! The bounds of doubles, as integers that are in the order of their values. Pure.

use crate::simd::vectorize;

const INFINITY: i64 = f64::INFINITY.to_bits().cast_signed();

/// The least and the greatest ordinal of the doubles with these bits. Parquet leaves NaN out.
pub(super) fn ordinal_bounds(bits: &[i64]) -> Option<(i64, i64)> {
    let (least, greatest) = vectorize!(bits.iter().fold((i64::MAX, i64::MIN), |(least, greatest), bits| {
        let (is_nan, ordinal) = (bits & i64::MAX > INFINITY, flip(*bits));
        (least.min(if is_nan { i64::MAX } else { ordinal }), greatest.max(if is_nan { i64::MIN } else { ordinal }))
    }));
    (least <= greatest).then_some((least, greatest))
}

/// The doubles of two ordinals. Parquet wants a bound of zero to include both zeros.
pub fn double_bounds(least: i64, greatest: i64) -> (f64, f64) {
    let [least, greatest] = [least, greatest].map(|ordinal| f64::from_bits(flip(ordinal).cast_unsigned()));
    (if least == 0.0 { -0.0 } else { least }, if greatest == 0.0 { 0.0 } else { greatest })
}

/// From bits to ordinal, and back.
#[inline]
fn flip(bits: i64) -> i64 {
    bits ^ ((bits >> 63) & i64::MAX)
}
