//! Correlation, covariance and linear regression, added up as Spark does, so that a perfect correlation is 1. Pure.

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::logical_expr::AggregateUDF;

use super::aggregate::{Aggregate, gives};
use super::fixed_states::{FixedState, FixedStates};
use super::sliding_states::SlidingStates;
use crate::arguments::{Kind, takes};

pub(super) fn correlation() -> Arc<AggregateUDF> {
    let state = |_: &[DataType]| vec![DataType::Float64; 6];
    Aggregate::new("corr", takes(2, &[Kind::Double, Kind::Double]), gives(DataType::Float64), state, |_| {
        Ok(FixedStates::<Pairs, 6>::one_group(Pairs::correlation))
    })
    .with_groups(|_| Ok(Some(FixedStates::<Pairs, 6>::groups(Pairs::correlation))))
    .with_sliding(|| SlidingStates::<Pairs, 6>::accumulator(Pairs::correlation))
    .build()
}

/// How many pairs there are, their means, and the sums of the products of the distances from these.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Pairs {
    count: f64,
    mean_x: f64,
    mean_y: f64,
    /// Of both distances.
    pub(super) both: f64,
    pub(super) square_x: f64,
    pub(super) square_y: f64,
}

impl Pairs {
    /// Where one side is always the same, nothing is correlated.
    pub(super) fn correlation(&self) -> Option<f64> {
        let spread = (self.square_x * self.square_y).sqrt();
        (self.count > 1.0 && spread != 0.0).then(|| self.both / spread)
    }

    pub(super) fn sample_covariance(&self) -> Option<f64> {
        (self.count > 1.0).then_some(self.both / (self.count - 1.0))
    }

    pub(super) fn population_covariance(&self) -> Option<f64> {
        (self.count > 0.0).then_some(self.both / self.count)
    }
}

impl FixedState<6> for Pairs {
    fn add(&mut self, x: f64, y: f64) {
        self.count += 1.0;
        let (from_x, from_y) = (x - self.mean_x, y - self.mean_y);
        self.mean_x += from_x / self.count;
        self.mean_y += from_y / self.count;
        self.both += from_x * (y - self.mean_y);
        self.square_x += from_x * (x - self.mean_x);
        self.square_y += from_y * (y - self.mean_y);
    }

    fn merge(&mut self, other: &Self) {
        if self.count == 0.0 || other.count == 0.0 {
            *self = if self.count == 0.0 { *other } else { *self };
            return;
        }
        let count = self.count + other.count;
        let (x, y) = (other.mean_x - self.mean_x, other.mean_y - self.mean_y);
        let weight = self.count * other.count;
        self.both += other.both + x * (y / count) * weight;
        self.square_x += other.square_x + x * (x / count) * weight;
        self.square_y += other.square_y + y * (y / count) * weight;
        self.mean_x += x / count * other.count;
        self.mean_y += y / count * other.count;
        self.count = count;
    }

    fn to_parts(self) -> [f64; 6] {
        [self.count, self.mean_x, self.mean_y, self.both, self.square_x, self.square_y]
    }

    fn from_parts([count, mean_x, mean_y, both, square_x, square_y]: [f64; 6]) -> Self {
        Self { count, mean_x, mean_y, both, square_x, square_y }
    }
}

/// The functions of a regression take `y` before `x`.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Regression(Pairs);

impl Regression {
    /// `None` without rows.
    pub(super) fn pairs(&self) -> Option<&Pairs> {
        (self.0.count > 0.0).then_some(&self.0)
    }

    pub(super) fn slope(&self) -> Option<f64> {
        let Pairs { count, both, square_x, .. } = self.0;
        (square_x != 0.0).then_some((both / count) / (square_x / count))
    }

    pub(super) fn intercept(&self) -> Option<f64> {
        Some(self.0.mean_y - self.slope()? * self.0.mean_x)
    }

    pub(super) fn r_squared(&self) -> Option<f64> {
        let Pairs { count, both, square_x, square_y, .. } = self.0;
        let [covariance, variance_x, variance_y] = [both, square_x, square_y].map(|sum| sum / count);
        (square_x != 0.0 && square_y != 0.0).then_some(covariance * covariance / (variance_x * variance_y))
    }
}

impl FixedState<6> for Regression {
    fn add(&mut self, y: f64, x: f64) {
        self.0.add(x, y);
    }

    fn merge(&mut self, other: &Self) {
        self.0.merge(&other.0);
    }

    fn to_parts(self) -> [f64; 6] {
        self.0.to_parts()
    }

    fn from_parts(parts: [f64; 6]) -> Self {
        Self(Pairs::from_parts(parts))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merged_pairs_have_the_correlation_of_all_rows() {
        let of = |numbers: &[(f64, f64)]| {
            let mut pairs = Pairs::default();
            numbers.iter().for_each(|(x, y)| pairs.add(*x, *y));
            pairs
        };
        let numbers = [(1.0, 2.0), (2.0, 1.0), (4.0, 5.0), (3.0, 9.0), (8.0, 7.0)];
        let mut merged = of(&numbers[..2]);
        merged.merge(&of(&numbers[2..]));
        let (found, expected) = (merged.correlation().unwrap(), of(&numbers).correlation().unwrap());
        assert!((found - expected).abs() < 1e-9, "{found} is not {expected}");
    }
}
