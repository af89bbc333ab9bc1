//! `numeric`: its text form, its limits, and arithmetic with NaN and the infinities. Pure.

pub(crate) mod decimal;
pub(crate) mod syntax;
pub(crate) mod whole;

use std::cmp::Ordering;
use std::fmt;

use self::decimal::{Decimal, MAX_SCALE, MAX_WHOLE_DIGITS, overflow};
use self::syntax::{Digits, trim};
use self::whole::Whole;
use crate::error::{Error, Result};
use crate::types::Type;

/// A decimal number of any precision that knows its scale. `Display` is the text form, and `==` tells `1.0` from `1.00`.
#[derive(Debug, Clone, PartialEq)]
pub struct Numeric(Kind);

#[derive(Debug, Clone, PartialEq)]
enum Kind {
    Finite(Decimal),
    Infinite { is_negative: bool },
    NaN,
}

impl Numeric {
    pub const NAN: Self = Self(Kind::NaN);

    /// `unscaled` times ten to the power of minus `scale`.
    pub fn from_scaled(unscaled: i128, scale: u32) -> Self {
        Self(Kind::Finite(Decimal::new(Whole::Small(unscaled), i32::try_from(scale).unwrap_or(MAX_SCALE))))
    }

    pub fn infinity(is_negative: bool) -> Self {
        Self(Kind::Infinite { is_negative })
    }

    pub fn parse(text: &str) -> Result<Self> {
        let written = trim(text);
        if let Some((digits, "")) = Digits::read(written) {
            return Self::from_digits(&digits);
        }
        match written.to_ascii_lowercase().as_str() {
            "nan" => Ok(Self::NAN),
            "infinity" | "+infinity" | "inf" | "+inf" => Ok(Self::infinity(false)),
            "-infinity" | "-inf" => Ok(Self::infinity(true)),
            _ => Err(Error::invalid_input(&Type::Numeric, text)),
        }
    }

    /// The digits at this scale, rounded. An error for NaN, an infinity, and more than 38 digits.
    pub fn to_scaled(&self, scale: u32) -> Result<i128> {
        let rounded =
            self.finite().zip(i32::try_from(scale).ok()).map(|(own, scale)| own.rounded(scale.min(MAX_SCALE)));
        let digits =
            rounded.and_then(|own| own.digits.small()).filter(|digits| digits.unsigned_abs() < 10_u128.pow(38));
        digits.ok_or_else(|| {
            Error::new(
                "22003",
                format!("numeric field overflow: expected a finite number of 38 digits with scale {scale}"),
            )
        })
    }

    /// The digits after the point that it is shown with; `None` for NaN and the infinities.
    pub fn scale(&self) -> Option<u32> {
        self.finite().map(|own| own.scale.unsigned_abs())
    }

    /// Without zeros at the end of its fraction.
    #[must_use]
    pub fn trimmed(&self) -> Self {
        self.finite().map_or_else(|| self.clone(), |own| Self(Kind::Finite(own.trimmed())))
    }

    /// As a `numeric(precision, scale)`.
    pub fn fit(&self, precision: i32, scale: i32) -> Result<Self> {
        let room = precision.saturating_sub(scale);
        let expected = match &self.0 {
            Kind::NaN => return Ok(Self::NAN),
            Kind::Infinite { .. } => "cannot hold an infinite value".to_owned(),
            Kind::Finite(own) => {
                let rounded = own.rounded(scale.clamp(-MAX_WHOLE_DIGITS, MAX_SCALE));
                if rounded.sign().is_eq() || rounded.exponent() < room {
                    return Self::new(rounded);
                }
                format!("must round to an absolute value less than 10^{room}")
            }
        };
        let message = format!("numeric field overflow: a field with precision {precision}, scale {scale} {expected}");
        Err(Error::new("22003", message))
    }

    pub fn plus(&self, other: &Self) -> Result<Self> {
        self.combine(other, |one, other| Ok(one.plus(other)), |one, other| one + other)
    }

    pub fn minus(&self, other: &Self) -> Result<Self> {
        self.combine(other, |one, other| Ok(one.minus(other)), |one, other| one - other)
    }

    pub fn times(&self, other: &Self) -> Result<Self> {
        self.combine(other, |one, other| Ok(one.times(other)), |one, other| one * other)
    }

    pub fn over(&self, divisor: &Self) -> Result<Self> {
        self.divide(divisor, Decimal::over)
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        let large = self.finite().filter(|own| own.digits.small().is_none());
        large.map_or(0, |own| own.digits.least_length().unsigned_abs() as usize / 2)
    }

    /// Appends bytes that compare as numbers do. None is the beginning of another.
    pub(crate) fn write_key(&self, key: &mut Vec<u8>) {
        let own = match &self.0 {
            Kind::Infinite { is_negative: true } => return key.push(0),
            Kind::Finite(own) if own.sign().is_eq() => return key.push(2),
            Kind::Infinite { is_negative: false } => return key.push(4),
            Kind::NaN => return key.push(5),
            Kind::Finite(own) => own,
        };
        let (class, mask) = if own.sign().is_lt() { (1, u8::MAX) } else { (3, 0) };
        let (exponent, digits) = ((own.exponent() ^ i32::MIN).to_be_bytes(), own.digits.abs().to_string());
        key.push(class);
        key.extend(exponent.into_iter().chain(digits.trim_end_matches('0').bytes()).chain([0]).map(|byte| byte ^ mask));
    }

    /// Rounds what has too many digits after the point, and refuses too many before it.
    pub(crate) fn new(number: Decimal) -> Result<Self> {
        let number = if number.scale > MAX_SCALE { number.rounded(MAX_SCALE) } else { number };
        if number.digits.least_length() >= MAX_WHOLE_DIGITS && number.exponent() >= MAX_WHOLE_DIGITS {
            return Err(overflow());
        }
        Ok(Self(Kind::Finite(number)))
    }

    pub(crate) fn from_digits(written: &Digits<'_>) -> Result<Self> {
        let count = |digits: &str| i32::try_from(digits.len()).map_err(|_| overflow());
        let scale = count(written.fraction)?.saturating_sub(written.exponent);
        let high = written.whole.trim_start_matches('0');
        let low = if high.is_empty() { written.fraction.trim_start_matches('0') } else { written.fraction };
        let length = count(high)?.saturating_add(count(low)?);
        if scale > MAX_SCALE || written.exponent >= i32::MAX / 2 {
            return Err(overflow());
        }
        if length == 0 {
            return Self::new(Decimal::new(Whole::ZERO, scale.max(0)));
        }
        if length.saturating_sub(scale) > MAX_WHOLE_DIGITS {
            return Err(overflow());
        }
        let digits = Whole::from_digits(high, low).ok_or_else(overflow)?;
        Self::new(Decimal::new(if written.is_negative { -&digits } else { digits }, scale))
    }

    pub(crate) fn finite(&self) -> Option<&Decimal> {
        if let Kind::Finite(own) = &self.0 { Some(own) } else { None }
    }

    /// A float that behaves as it does beside NaN or an infinity: -1, 0 or 1 for a finite number.
    pub(crate) fn stand_in(&self) -> f64 {
        match &self.0 {
            Kind::Finite(own) => f64::from(own.sign() as i8),
            Kind::Infinite { is_negative: true } => f64::NEG_INFINITY,
            Kind::Infinite { is_negative: false } => f64::INFINITY,
            Kind::NaN => f64::NAN,
        }
    }

    pub(crate) fn from_stand_in(value: f64) -> Self {
        match value.partial_cmp(&0.0) {
            None => Self::NAN,
            Some(sign) if value.is_infinite() => Self::infinity(sign == Ordering::Less),
            Some(sign) => Self::from_scaled(sign as i128, 0),
        }
    }

    /// `special` gets the stand-in of what is not finite.
    pub(crate) fn map(&self, finite: impl Fn(&Decimal) -> Result<Decimal>, special: fn(f64) -> f64) -> Result<Self> {
        match self.finite() {
            Some(own) => Self::new(finite(own)?),
            None => Ok(Self::from_stand_in(special(self.stand_in()))),
        }
    }

    /// `special` gets the stand-ins unless both are finite.
    pub(crate) fn combine(
        &self,
        other: &Self,
        finite: impl Fn(&Decimal, &Decimal) -> Result<Decimal>,
        special: fn(f64, f64) -> f64,
    ) -> Result<Self> {
        match self.finite().zip(other.finite()) {
            Some((one, other)) => Self::new(finite(one, other)?),
            None => Ok(Self::from_stand_in(special(self.stand_in(), other.stand_in()))),
        }
    }

    pub(crate) fn divide(&self, divisor: &Self, finite: fn(&Decimal, &Decimal) -> Result<Decimal>) -> Result<Self> {
        if divisor.stand_in() == 0.0 && *self != Self::NAN {
            return Err(Error::division_by_zero());
        }
        self.combine(divisor, finite, |one, other| one / other)
    }
}

impl From<i64> for Numeric {
    fn from(value: i64) -> Self {
        Self::from_scaled(value.into(), 0)
    }
}

impl fmt::Display for Numeric {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Kind::Finite(own) => own.fmt(formatter),
            Kind::Infinite { is_negative: true } => formatter.write_str("-Infinity"),
            Kind::Infinite { is_negative: false } => formatter.write_str("Infinity"),
            Kind::NaN => formatter.write_str("NaN"),
        }
    }
}
