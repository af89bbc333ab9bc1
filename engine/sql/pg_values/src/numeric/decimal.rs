//! Finite decimal numbers with exact arithmetic, and the scale of a quotient. Pure.

use std::cmp::Ordering;
use std::fmt;

use super::whole::Whole;
use crate::error::{Error, Result};

/// The digits that a `numeric` may have before its point.
pub(crate) const MAX_WHOLE_DIGITS: i32 = 131_072;
pub(crate) const MAX_SCALE: i32 = 16_383;
/// Of a result that is not exact.
pub(crate) const MAX_RESULT_SCALE: i32 = 1000;

/// `digits` times ten to the power of minus `scale`, which is not negative. `==` compares representations.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Decimal {
    pub(crate) digits: Whole,
    pub(crate) scale: i32,
}

impl Decimal {
    /// A negative scale becomes zeros.
    pub(crate) fn new(digits: Whole, scale: i32) -> Self {
        if scale < 0 { Self { digits: digits.shifted(-scale), scale: 0 } } else { Self { digits, scale } }
    }

    pub(crate) fn sign(&self) -> Ordering {
        self.digits.sign()
    }

    pub(crate) fn compare(&self, other: &Self) -> Ordering {
        self.minus(other).sign()
    }

    pub(crate) fn abs(&self) -> Self {
        Self::new(self.digits.abs(), self.scale)
    }

    pub(crate) fn negated(&self) -> Self {
        Self::new(-&self.digits, self.scale)
    }

    /// Applies an operation to the digits of both at their larger scale.
    pub(crate) fn aligned(&self, other: &Self, operation: impl Fn(&Whole, &Whole) -> Whole) -> Self {
        let scale = self.scale.max(other.scale);
        Self::new(operation(&self.digits_at(scale), &other.digits_at(scale)), scale)
    }

    pub(crate) fn plus(&self, other: &Self) -> Self {
        self.aligned(other, |one, other| one + other)
    }

    pub(crate) fn minus(&self, other: &Self) -> Self {
        self.aligned(other, |one, other| one - other)
    }

    pub(crate) fn times(&self, other: &Self) -> Self {
        Self::new(&self.digits * &other.digits, self.scale + other.scale)
    }

    /// The quotient with at least 16 digits, and no fewer after the point than an operand.
    pub(crate) fn over(&self, divisor: &Self) -> Result<Self> {
        let ((high, first), (divisor_high, divisor_first)) = (self.first_group(), divisor.first_group());
        let group = high - divisor_high - i32::from(first <= divisor_first);
        self.over_at(divisor, result_scale(group * 4, self.scale.max(divisor.scale)))
    }

    pub(crate) fn over_at(&self, divisor: &Self, scale: i32) -> Result<Self> {
        let shift = scale + divisor.nonzero()?.scale - self.scale;
        let digits = self.digits.shifted(shift.max(0)).rounded_quotient(&divisor.digits.shifted((-shift).max(0)));
        Ok(Self::new(digits, scale))
    }

    /// The quotient without its fraction.
    pub(crate) fn whole_quotient(&self, divisor: &Self) -> Result<Self> {
        Ok(Self::new(self.aligned(divisor.nonzero()?, Whole::quotient).digits, 0))
    }

    pub(crate) fn nonzero(&self) -> Result<&Self> {
        if self.sign().is_eq() { Err(Error::division_by_zero()) } else { Ok(self) }
    }

    /// Cut off, or filled with zeros.
    pub(crate) fn digits_at(&self, scale: i32) -> Whole {
        self.digits.shifted(scale - self.scale)
    }

    pub(crate) fn truncated(&self, scale: i32) -> Self {
        Self::new(self.digits_at(scale), scale)
    }

    /// A half is rounded away from zero.
    pub(crate) fn rounded(&self, scale: i32) -> Self {
        if scale >= self.scale {
            return self.truncated(scale);
        }
        Self::new(self.digits.rounded_quotient(&Whole::power_of_ten(self.scale.abs_diff(scale))), scale)
    }

    /// The next integer in a direction, unless it is one.
    pub(crate) fn integer_towards(&self, direction: Ordering) -> Self {
        let whole = self.truncated(0);
        if self.compare(&whole) == direction { Self::new(&whole.digits + &self.digits.signum(), 0) } else { whole }
    }

    pub(crate) fn to_integer(&self) -> Option<Whole> {
        let whole = self.truncated(0);
        self.compare(&whole).is_eq().then_some(whole.digits)
    }

    pub(crate) fn trimmed(&self) -> Self {
        let (mut digits, mut scale) = (self.digits.clone(), self.scale);
        for step in [1024, 64, 8, 4, 2, 1] {
            while scale >= step {
                let shorter = digits.shifted(-step);
                if shorter.shifted(step) != digits {
                    break;
                }
                (digits, scale) = (shorter, scale - step);
            }
        }
        Self { digits, scale }
    }

    /// The power of ten of its first digit; 0 for zero.
    pub(crate) fn exponent(&self) -> i32 {
        if self.sign().is_eq() { 0 } else { self.digits.length() - self.scale - 1 }
    }

    /// The place and the value of its first group of four digits. PostgreSQL stores such groups, and its scales follow them.
    pub(crate) fn first_group(&self) -> (i32, Whole) {
        let place = self.exponent().div_euclid(4);
        (place, self.digits_at(-4 * place).abs())
    }

    /// Infinite or zero beyond the range of a float.
    pub(crate) fn to_f64(&self) -> f64 {
        format!("{}e-{}", self.digits, self.scale).parse().unwrap_or(f64::NAN)
    }
}

/// The scale that gives 16 digits to a result near ten to the power of `exponent`, and is at least `least`.
pub(crate) fn result_scale(exponent: i32, least: i32) -> i32 {
    (16 - exponent).max(least).clamp(0, MAX_RESULT_SCALE)
}

pub(crate) fn overflow() -> Error {
    Error::new("22003", "value overflows numeric format")
}

impl From<i64> for Decimal {
    fn from(value: i64) -> Self {
        Self::new(Whole::Small(value.into()), 0)
    }
}

impl fmt::Display for Decimal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scale = usize::try_from(self.scale).unwrap_or_default();
        if scale == 0 {
            return write!(formatter, "{}", self.digits);
        }
        let (sign, digits) = (if self.sign().is_lt() { "-" } else { "" }, self.digits.abs().to_string());
        let (whole, fraction) = digits.split_at(digits.len().saturating_sub(scale));
        write!(formatter, "{sign}{whole:0>1}.{fraction:0>scale$}")
    }
}
