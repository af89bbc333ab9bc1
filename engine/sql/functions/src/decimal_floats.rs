//! The float that is nearest to a decimal, as Spark casts it. Pure.
//!
//! Arrow rounds the digits to a double, and rounds again when it divides them: `315.275` with 18 places is `315.27500000000003`.

use std::str::FromStr;
use std::sync::Arc;

use arrow::array::{ArrayRef, Decimal128Array};
use arrow::datatypes::{DataType, Float32Type, Float64Type};

/// A double holds so many digits exactly, so Arrow's only rounding is that of the division.
const MAX_EXACT_PRECISION: u8 = 15;
/// Five to this power is below 2^63, so a quotient of 128 bits by it has more bits than a double.
const MAX_DIVIDED_SCALE: u32 = 27;

/// Whether Arrow's cast can miss the nearest float.
pub(crate) fn needs_exact_cast(from: &DataType, to: &DataType) -> bool {
    match (from, to) {
        (DataType::Decimal128(precision, scale), DataType::Float64) => *precision > MAX_EXACT_PRECISION && *scale > 0,
        (DataType::Decimal128(precision, scale), DataType::Float32) => *precision > MAX_EXACT_PRECISION && *scale >= 0,
        _ => false,
    }
}

/// For the types of [`needs_exact_cast`].
pub(crate) fn to_floats(decimals: &Decimal128Array, to: &DataType) -> ArrayRef {
    let divisor = Divisor::new(u32::from(decimals.scale().unsigned_abs()));
    if *to == DataType::Float32 {
        return Arc::new(decimals.unary::<_, Float32Type>(|unscaled| divisor.float(unscaled)));
    }
    Arc::new(decimals.unary::<_, Float64Type>(|unscaled| divisor.double(unscaled)))
}

/// Ten to the power of a scale.
struct Divisor {
    scale: u32,
    /// Its odd factor; `None` beyond [`MAX_DIVIDED_SCALE`].
    fives: Option<u128>,
}

impl Divisor {
    fn new(scale: u32) -> Self {
        Self { scale, fives: (scale <= MAX_DIVIDED_SCALE).then(|| 5_u128.pow(scale)) }
    }

    fn double(&self, unscaled: i128) -> f64 {
        self.divide(unscaled).map_or_else(|| self.parse(unscaled), |(bits, factor)| bits as f64 * factor)
    }

    #[expect(clippy::cast_possible_truncation, reason = "the product has the digits of a float")]
    fn float(&self, unscaled: i128) -> f32 {
        let round = |(bits, factor): (u64, f64)| (f64::from(bits as f32) * factor) as f32;
        self.divide(unscaled).map_or_else(|| self.parse(unscaled), round)
    }

    /// The leading 64 bits of the quotient, and the signed power of two that they count. The last bit is set if any is lost, so
    /// they round as the exact quotient does.
    fn divide(&self, unscaled: i128) -> Option<(u64, f64)> {
        let fives = self.fives?;
        if unscaled == 0 {
            return Some((0, 1.0));
        }
        let raised_by = unscaled.unsigned_abs().leading_zeros();
        let dividend = unscaled.unsigned_abs() << raised_by;
        let quotient = dividend / fives;
        let lost_bits = quotient.bit_width() - u64::BITS;
        let is_inexact = quotient * fives != dividend || quotient.trailing_zeros() < lost_bits;
        let bits = u64::try_from(quotient >> lost_bits).ok()? | u64::from(is_inexact);
        let factor = f64::from_bits(u64::from(1023 + lost_bits - raised_by - self.scale) << 52);
        Some((bits, if unscaled < 0 { -factor } else { factor }))
    }

    fn parse<T: FromStr + Default>(&self, unscaled: i128) -> T {
        format!("{unscaled}e-{}", self.scale).parse().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn assert_as_parsed(unscaled: i128, scale: u32) {
        let (divisor, literal) = (Divisor::new(scale), format!("{unscaled}e-{scale}"));
        assert_eq!(divisor.double(unscaled).to_bits(), literal.parse::<f64>().unwrap().to_bits(), "{literal}");
        assert_eq!(divisor.float(unscaled).to_bits(), literal.parse::<f32>().unwrap().to_bits(), "{literal}");
    }

    #[test]
    fn ties_and_their_neighbours_round_as_literals_do() {
        for tie in [0, (1 << 24) + 1, (1 << 24) + 3, (1 << 53) + 1, (1 << 53) + 3] {
            for scale in 0..=22 {
                (-1..=1).for_each(|step| assert_as_parsed(tie * 10_i128.pow(scale) + step, scale));
            }
        }
        (0..=38).for_each(|scale| assert_as_parsed(i128::MIN, scale));
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 5000, rng_seed: RngSeed::Fixed(38), ..ProptestConfig::default() })]

        #[test]
        fn a_decimal_becomes_the_float_of_its_literal(bits: i128, shift in 0..128_u32, scale in 0..=38_u32) {
            assert_as_parsed(bits >> shift, scale);
        }
    }
}
