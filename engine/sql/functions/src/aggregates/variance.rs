//! The state of a variance, by Welford's method. Pure.

use super::fixed_states::FixedState;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Variance {
    count: f64,
    mean: f64,
    /// The sum of the squared distances from the mean.
    squares: f64,
}

impl Variance {
    pub(super) fn sample(&self) -> Option<f64> {
        (self.count > 1.0).then_some(self.squares / (self.count - 1.0))
    }

    pub(super) fn population(&self) -> Option<f64> {
        (self.count > 0.0).then_some(self.squares / self.count)
    }
}

impl FixedState<3> for Variance {
    fn add(&mut self, value: f64, _: f64) {
        self.count += 1.0;
        let distance = value - self.mean;
        self.mean += distance / self.count;
        self.squares += distance * (value - self.mean);
    }

    /// Equal means stay exactly as they are, so the variance of a constant is 0 with any number of partitions.
    fn merge(&mut self, other: &Self) {
        if self.count == 0.0 || other.count == 0.0 {
            *self = if self.count == 0.0 { *other } else { *self };
            return;
        }
        let (count, distance) = (self.count + other.count, other.mean - self.mean);
        let step = distance / count;
        let squares = self.squares + other.squares + distance * step * self.count * other.count;
        *self = Self { count, mean: self.mean + step * other.count, squares };
    }

    fn to_parts(self) -> [f64; 3] {
        [self.count, self.mean, self.squares]
    }

    fn from_parts([count, mean, squares]: [f64; 3]) -> Self {
        Self { count, mean, squares }
    }
}
