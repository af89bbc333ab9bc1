//! The state of `regr_avgx` and `regr_avgy`. Pure.

use super::fixed_states::FixedState;

/// The running means of a regression would not do: they become NaN after an infinity.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct PairSums {
    count: f64,
    x: f64,
    y: f64,
}

impl PairSums {
    pub(super) fn mean_x(&self) -> Option<f64> {
        (self.count > 0.0).then_some(self.x / self.count)
    }

    pub(super) fn mean_y(&self) -> Option<f64> {
        (self.count > 0.0).then_some(self.y / self.count)
    }
}

impl FixedState<3> for PairSums {
    fn add(&mut self, y: f64, x: f64) {
        self.merge(&Self { count: 1.0, x, y });
    }

    fn merge(&mut self, other: &Self) {
        self.count += other.count;
        self.x += other.x;
        self.y += other.y;
    }

    fn to_parts(self) -> [f64; 3] {
        [self.count, self.x, self.y]
    }

    fn from_parts([count, x, y]: [f64; 3]) -> Self {
        Self { count, x, y }
    }
}
