//! Intervals, and arithmetic among them. Pure.

use crate::calendar::{DAY, float, out_of_range, whole};
use crate::error::Result;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Interval {
    pub months: i32,
    pub days: i32,
    pub micros: i64,
}

impl Interval {
    /// What intervals are compared by: a month has 30 days, and a day 24 hours.
    pub fn total_micros(self) -> i128 {
        (i128::from(self.months) * 30 + i128::from(self.days)) * 86_400_000_000 + i128::from(self.micros)
    }

    pub(crate) fn from_parts(months: i64, days: i64, micros: i128) -> Result<Self> {
        match (months.try_into(), days.try_into(), micros.try_into()) {
            (Ok(months), Ok(days), Ok(micros)) => Ok(Self { months, days, micros }),
            _ => Err(out_of_range("interval")),
        }
    }

    pub(crate) fn parts(self) -> (i64, i64, i128) {
        (self.months.into(), self.days.into(), self.micros.into())
    }

    pub(crate) fn plus(self, other: Self) -> Result<Self> {
        let (own, other) = (self.parts(), other.parts());
        Self::from_parts(own.0 + other.0, own.1 + other.1, own.2 + other.2)
    }

    pub(crate) fn minus(self, other: Self) -> Result<Self> {
        let (own, other) = (self.parts(), other.parts());
        Self::from_parts(own.0 - other.0, own.1 - other.1, own.2 - other.2)
    }

    pub(crate) fn negated(self) -> Result<Self> {
        Self::default().minus(self)
    }

    /// Multiplies or divides each part. The fraction of a month becomes days, and that of a day becomes time.
    pub(crate) fn scaled(self, scale: impl Fn(f64) -> f64) -> Result<Self> {
        let integer = |value: f64| whole(value).ok_or_else(|| out_of_range("interval"));
        // Rounding to millionths keeps a third of a month from being 9 days and 24 hours.
        let rounded = |value: f64| (value * 1e6).round_ties_even() / 1e6;
        let (months, days) = (scale(self.months.into()), scale(self.days.into()));
        let large = Self::from_parts(integer(months)?, integer(days)?, 0)?;
        let more_days = rounded(months.fract() * 30.0);
        let seconds = rounded((days.fract() + more_days - more_days.trunc()) * 86_400.0);
        let carried = (seconds / 86_400.0).trunc();
        let micros = (scale(float(self.micros)) + (seconds - carried * 86_400.0) * 1e6).round_ties_even();
        large.plus(Self::from_parts(0, integer(more_days.trunc() + carried)?, integer(micros)?.into())?)
    }

    /// With 24 hours as a day.
    pub(crate) fn justify_hours(self) -> Result<Self> {
        let (days, micros) = carry(self.days.into(), self.micros, DAY);
        Self::from_parts(self.months.into(), days, micros.into())
    }

    /// With 30 days as a month.
    pub(crate) fn justify_days(self) -> Result<Self> {
        let (months, days) = carry(self.months.into(), self.days.into(), 30);
        Self::from_parts(months, days, self.micros.into())
    }

    /// With both, and with one sign for all parts.
    pub(crate) fn justify(self) -> Result<Self> {
        let (days, micros) = carry(i64::from(self.months) * 30 + i64::from(self.days), self.micros, DAY);
        Self::from_parts(days / 30, days % 30, micros.into())
    }
}

/// Moves whole units from the small part to the large one, and gives both the same sign.
fn carry(large: i64, small: i64, unit: i64) -> (i64, i64) {
    let (large, small) = (large + small / unit, small % unit);
    let borrowed = if large.signum() == -small.signum() { large.signum() } else { 0 };
    (large - borrowed, small + borrowed * unit)
}
