//! The digits that Java prints for a floating-point number up to its version 18. Pure.
//!
//! They identify the number, but are not always the fewest that do. Spark 3 runs only on these versions, and hashes of rows that it
//! has stored depend on each digit. The method is that of Steele and White (1990), with the deviations that the comments name.

use std::num::Wrapping;
use std::ops::{Add, Div, Mul, Sub};

use num_bigint::BigInt;

/// A positive number `significand * 2^exponent`, whose neighbours differ by 1 in the significand.
#[derive(Debug, Clone, Copy)]
pub(super) struct Binary {
    pub(super) significand: u64,
    pub(super) exponent: i32,
}

/// `digits * 10^exponent`
#[derive(Debug, Clone, Copy)]
pub(super) struct Decimal {
    pub(super) digits: u64,
    pub(super) exponent: i32,
}

/// `factor * 5^fives * 2^twos`
#[derive(Clone, Copy)]
struct Product {
    factor: u64,
    fives: u32,
    twos: u32,
}

impl Binary {
    /// The digits may end with zeros.
    pub(super) fn to_decimal(self) -> Decimal {
        let zeros = self.significand.trailing_zeros();
        let (odd, odd_exponent) = (self.significand >> zeros, self.exponent + zeros.cast_signed());
        let magnitude = self.significand.ilog2().cast_signed() + self.exponent;
        if odd_exponent >= 0 && magnitude < 63 {
            return whole_number(odd << odd_exponent, self.exponent);
        }
        let power = estimate_log10(self.significand, magnitude);
        // Above a power of two the margin is as narrow as below it.
        let margin_exponent = self.exponent - 1 - i32::from(odd == 1);
        let (up, down) = ((-power).max(0), power.max(0));
        let twos = [odd_exponent + up, down, margin_exponent + up];
        let least = twos.into_iter().min().unwrap_or(0);
        let product =
            |factor, fives: i32, twos: i32| Product { factor, fives: fives.unsigned_abs(), twos: twos.abs_diff(least) };
        let parts = [product(odd, up, twos[0]), product(1, down, twos[1]), product(1, up, twos[2])];
        let tenfold = Product { fives: parts[1].fives + 1, twos: parts[1].twos + 1, ..parts[1] };
        let bits = parts[0].bits().max(tenfold.bits() - 1);
        match bits {
            ..32 => generate::<Wrapping<i32>>(parts, power),
            32..64 => generate::<Wrapping<i64>>(parts, power),
            64..120 => generate::<i128>(parts, power),
            _ => generate::<BigInt>(parts, power),
        }
    }
}

impl Decimal {
    /// Without zeros at the end.
    pub(super) const fn trim(mut self) -> Self {
        while self.digits >= 10 && self.digits.is_multiple_of(10) {
            self = Self { digits: self.digits / 10, exponent: self.exponent + 1 };
        }
        self
    }
}

impl Product {
    /// At least as many as it has.
    fn bits(self) -> u32 {
        let power = 5_u64.checked_pow(self.fives).filter(|_| self.fives < 27);
        self.factor.ilog2() + 1 + self.twos + power.map_or(3 * self.fives, |power| power.next_power_of_two().ilog2())
    }

    fn value(self) -> i128 {
        (i128::from(self.factor) * 5_i128.pow(self.fives)) << self.twos
    }
}

/// Java computes in the narrowest integers that hold the parts, even though their sums may overflow.
trait Integer: Ord {
    /// Whether an upper bound that is exactly a shorter number counts as that number.
    const INCLUDES_BOUND: bool;

    fn from_product(product: Product) -> Self;

    fn to_digit(&self) -> u64;
}

macro_rules! integer {
    ($kind:ty, $includes_bound:literal, $product:ident => $from:expr, $own:ident => $to:expr) => {
        impl Integer for $kind {
            const INCLUDES_BOUND: bool = $includes_bound;

            fn from_product($product: Product) -> Self {
                $from
            }

            fn to_digit(&$own) -> u64 {
                u64::try_from($to).unwrap_or(0)
            }
        }
    };
}

integer!(Wrapping<i32>, false, part => Self(part.value().try_into().unwrap_or(0)), self => self.0);
integer!(Wrapping<i64>, false, part => Self(part.value().try_into().unwrap_or(0)), self => self.0);
integer!(i128, true, part => part.value(), self => *self);
integer!(BigInt, true, part => (Self::from(part.factor) * Self::from(5).pow(part.fives)) << part.twos, self => self);

/// All its digits but those that are far below the distance of `2^spacing` to its neighbours.
fn whole_number(number: u64, spacing: i32) -> Decimal {
    let dropped = u32::try_from(spacing - 2).map_or(0, |twos| (1_u64 << twos).ilog10());
    let unit = 10_u64.pow(dropped);
    Decimal { digits: (number + unit / 2) / unit, exponent: dropped.cast_signed() }
}

/// By the tangent at 1.5, so it may be one too high.
#[expect(clippy::cast_possible_truncation, clippy::cast_precision_loss, reason = "53 bits, and a small result")]
#[expect(clippy::approx_constant, reason = "the digits depend on where the estimate fails")]
fn estimate_log10(significand: u64, magnitude: i32) -> i32 {
    let fraction = significand as f64 / (1_u64 << significand.ilog2()) as f64;
    ((fraction - 1.5) * 0.289_529_654 + 0.176_091_259 + f64::from(magnitude) * 0.301_029_995_663_981).floor() as i32
}

/// The digits of `rest / scale * 10^power`, until they are within `margin / scale` of the quotient. These are the `parts`.
fn generate<T: Integer>(parts: [Product; 3], power: i32) -> Decimal
where
    for<'a> &'a T: Add<Output = T> + Sub<Output = T> + Mul<Output = T> + Div<Output = T>,
{
    let [mut rest, scale, mut margin] = parts.map(T::from_product);
    let [zero, ten] = &[0, 10].map(|factor| T::from_product(Product { factor, fives: 0, twos: 0 }));
    let (limit, mut digits) = (&scale * ten, 0);
    for exponent in (i32::MIN..=power).rev() {
        let digit = &rest / &scale;
        (rest, margin) = (&(&rest - &(&digit * &scale)) * ten, &margin * ten);
        digits = 10 * digits + digit.to_digit();
        let has_overflowed = margin <= *zero && exponent < power;
        let may_round_down = has_overflowed || rest < margin;
        let bound = &rest + &margin;
        let may_round_up = has_overflowed || bound > limit || (T::INCLUDES_BOUND && bound == limit);
        // A number with an exponent gets a second digit.
        let first_power = power - i32::from(digits == 0 && !may_round_up);
        if (may_round_down || may_round_up) && (exponent < power || (-3..8).contains(&first_power)) {
            let beyond_half = &(&rest + &rest) - &limit;
            let is_nearer_up = beyond_half > *zero || (beyond_half == *zero && digits % 2 == 1);
            return Decimal { digits: digits + u64::from(may_round_up && (!may_round_down || is_nearer_up)), exponent };
        }
    }
    Decimal { digits, exponent: power }
}
