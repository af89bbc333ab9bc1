//! Integers of any size, which allocate nothing while they fit 128 bits. Pure.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;
use std::ops::{Add, Mul, Neg, Sub};

use num_bigint::{BigInt, Sign};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Whole {
    Small(i128),
    /// Never one that is small.
    Big(BigInt),
}

impl Whole {
    pub(crate) const ZERO: Self = Self::Small(0);
    pub(crate) const ONE: Self = Self::Small(1);

    /// Reads the ASCII digits of both texts as one number.
    pub(crate) fn from_digits(high: &str, low: &str) -> Option<Self> {
        let append = |sum: i128, digit: char| sum.checked_mul(10)?.checked_add(digit.to_digit(10)?.into());
        let small = high.chars().chain(low.chars()).try_fold(0, append).map(Self::Small);
        small.or_else(|| [high, low].concat().parse::<BigInt>().ok().map(Self::from))
    }

    pub(crate) fn power_of_ten(exponent: u32) -> Self {
        10_i128.checked_pow(exponent).map_or_else(|| Self::Big(BigInt::from(10).pow(exponent)), Self::Small)
    }

    pub(crate) fn small(&self) -> Option<i128> {
        if let Self::Small(value) = self { Some(*value) } else { None }
    }

    pub(crate) fn big(&self) -> Cow<'_, BigInt> {
        match self {
            Self::Small(value) => Cow::Owned(BigInt::from(*value)),
            Self::Big(value) => Cow::Borrowed(value),
        }
    }

    /// How it compares with zero.
    pub(crate) fn sign(&self) -> Ordering {
        match self {
            Self::Small(value) => value.cmp(&0),
            Self::Big(value) => value.sign().cmp(&Sign::NoSign),
        }
    }

    pub(crate) fn signum(&self) -> Self {
        Self::Small(self.sign() as i128)
    }

    pub(crate) fn abs(&self) -> Self {
        if self.sign().is_lt() { -self } else { self.clone() }
    }

    /// The number of its digits, or one less. Zero has none.
    pub(crate) fn least_length(&self) -> i32 {
        let length = match self {
            Self::Small(value) => value.unsigned_abs().checked_ilog10().map_or(0, |log| u64::from(log) + 1),
            Self::Big(value) => (value.bits() - 1).saturating_mul(301_029_995) / 1_000_000_000 + 1,
        };
        i32::try_from(length).unwrap_or(i32::MAX)
    }

    /// The number of its digits.
    pub(crate) fn length(&self) -> i32 {
        let least = self.least_length();
        let is_longer = self.small().is_none() && self.abs() >= Self::power_of_ten(least.unsigned_abs());
        least.saturating_add(is_longer.into())
    }

    /// Times a power of ten. A negative one cuts digits off.
    pub(crate) fn shifted(&self, digits: i32) -> Self {
        match digits {
            0 => self.clone(),
            1.. => self * &Self::power_of_ten(digits.unsigned_abs()),
            _ => self.quotient(&Self::power_of_ten(digits.unsigned_abs())),
        }
    }

    /// Rounded towards zero. Callers refuse a divisor of zero, which gives zero here.
    pub(crate) fn quotient(&self, divisor: &Self) -> Self {
        if divisor.sign().is_eq() { Self::ZERO } else { self.combine(divisor, i128::checked_div, |a, b| a / b) }
    }

    pub(crate) fn remainder(&self, divisor: &Self) -> Self {
        self - &(&self.quotient(divisor) * divisor)
    }

    /// A half is rounded away from zero.
    pub(crate) fn rounded_quotient(&self, divisor: &Self) -> Self {
        let quotient = self.quotient(divisor);
        let rest = (self - &(&quotient * divisor)).abs();
        if &rest + &rest < divisor.abs() { quotient } else { &quotient + &(&self.signum() * &divisor.signum()) }
    }

    /// The square root of its magnitude, rounded down.
    pub(crate) fn root(&self) -> Self {
        BigInt::from(self.big().magnitude().sqrt()).into()
    }

    pub(crate) fn gcd(&self, other: &Self) -> Self {
        let (mut one, mut other) = (self.abs(), other.abs());
        while other.sign().is_ne() {
            let rest = one.remainder(&other);
            (one, other) = (other, rest);
        }
        one
    }

    fn combine(
        &self,
        other: &Self,
        small: fn(i128, i128) -> Option<i128>,
        big: fn(&BigInt, &BigInt) -> BigInt,
    ) -> Self {
        let result = self.small().zip(other.small()).and_then(|(one, other)| small(one, other));
        result.map_or_else(|| big(&self.big(), &other.big()).into(), Self::Small)
    }
}

impl From<BigInt> for Whole {
    fn from(value: BigInt) -> Self {
        i128::try_from(&value).map_or(Self::Big(value), Self::Small)
    }
}

impl Ord for Whole {
    fn cmp(&self, other: &Self) -> Ordering {
        (self - other).sign()
    }
}

impl PartialOrd for Whole {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Add for &Whole {
    type Output = Whole;
    fn add(self, other: Self) -> Whole {
        self.combine(other, i128::checked_add, |a, b| a + b)
    }
}

impl Sub for &Whole {
    type Output = Whole;
    fn sub(self, other: Self) -> Whole {
        self.combine(other, i128::checked_sub, |a, b| a - b)
    }
}

impl Mul for &Whole {
    type Output = Whole;
    fn mul(self, other: Self) -> Whole {
        self.combine(other, i128::checked_mul, |a, b| a * b)
    }
}

impl Neg for &Whole {
    type Output = Whole;
    fn neg(self) -> Whole {
        &Whole::ZERO - self
    }
}

impl fmt::Display for Whole {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Small(value) => value.fmt(formatter),
            Self::Big(value) => value.fmt(formatter),
        }
    }
}
