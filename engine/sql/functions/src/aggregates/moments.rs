//! Measures of how values lie around their mean. Pure.

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::logical_expr::AggregateUDF;

use super::aggregate::{Aggregate, gives};
use super::fixed_states::{FixedState, FixedStates};
use crate::arguments::{Kind, takes};

/// Values that are all the same have no `measure`.
pub(super) fn moment(names: &str, measure: fn(&Moments) -> Option<f64>) -> Arc<AggregateUDF> {
    let state = |_: &[DataType]| vec![DataType::Float64; 5];
    Aggregate::new(names, takes(1, &[Kind::Double]), gives(DataType::Float64), state, move |_| {
        Ok(FixedStates::<Moments, 5>::one_group(measure))
    })
    .with_groups(move |_| Ok(Some(FixedStates::<Moments, 5>::groups(measure))))
    .build()
}

pub(super) fn skewness(moments: &Moments) -> Option<f64> {
    (moments.second != 0.0).then(|| moments.count.sqrt() * moments.third / moments.second.powf(1.5))
}

pub(super) fn kurtosis(moments: &Moments) -> Option<f64> {
    (moments.second != 0.0).then(|| moments.count * moments.fourth / (moments.second * moments.second) - 3.0)
}

/// Below this, pandas takes a sum for a rounding error.
const PANDAS_EPSILON: f64 = 1e-14;

/// The unbiased measure of the pandas API.
pub(super) fn pandas_skew(moments: &Moments) -> Option<f64> {
    let count = moments.count;
    let biased = skewness(moments).filter(|_| moments.second.abs() >= PANDAS_EPSILON).unwrap_or(0.0);
    (count >= 3.0).then(|| biased * (count * (count - 1.0)).sqrt() / (count - 2.0))
}

/// The unbiased measure of the pandas API.
pub(super) fn pandas_kurt(moments: &Moments) -> Option<f64> {
    let count = moments.count;
    let unbiased = |biased: f64| ((count + 1.0) * biased + 6.0) * (count - 1.0) / ((count - 2.0) * (count - 3.0));
    (count >= 4.0).then(|| kurtosis(moments).filter(|_| moments.second.abs() >= PANDAS_EPSILON).map_or(0.0, unbiased))
}

/// Count, mean, and the sums of the second to fourth powers of the distances from the mean.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Moments {
    count: f64,
    mean: f64,
    second: f64,
    third: f64,
    fourth: f64,
}

impl Moments {
    fn of(value: f64) -> Self {
        let distance = if value.is_finite() { 0.0 } else { f64::NAN };
        Self { count: 1.0, mean: value, second: distance, third: distance, fourth: distance }
    }

    /// Those of both together (Pébay 2008, equations 2.1 to 2.5).
    fn with(&self, other: &Self) -> Self {
        if self.count == 0.0 || other.count == 0.0 {
            return if self.count == 0.0 { *other } else { *self };
        }
        let (a, b) = (self.count, other.count);
        let count = a + b;
        let distance = other.mean - self.mean;
        let part = distance / count;
        let second = self.second + other.second + distance * part * a * b;
        let third = self.third
            + other.third
            + distance * part * part * a * b * (a - b)
            + 3.0 * part * (a * other.second - b * self.second);
        let fourth = self.fourth
            + other.fourth
            + distance * part * part * part * a * b * (a * a - a * b + b * b)
            + 6.0 * part * part * (a * a * other.second + b * b * self.second)
            + 4.0 * part * (a * other.third - b * self.third);
        Self { count, mean: self.mean + part * b, second, third, fourth }
    }
}

impl FixedState<5> for Moments {
    fn add(&mut self, value: f64, _: f64) {
        self.merge(&Self::of(value));
    }

    fn merge(&mut self, other: &Self) {
        *self = self.with(other);
    }

    fn to_parts(self) -> [f64; 5] {
        [self.count, self.mean, self.second, self.third, self.fourth]
    }

    fn from_parts([count, mean, second, third, fourth]: [f64; 5]) -> Self {
        Self { count, mean, second, third, fourth }
    }
}
