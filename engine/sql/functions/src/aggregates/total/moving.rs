//! Sums and averages of doubles over a frame that moves. DataFusion subtracts the values that leave. Pure.

use datafusion::logical_expr::Accumulator;

use super::finish::Measure;
use crate::aggregates::fixed_states::FixedState;
use crate::aggregates::sliding_states::SlidingStates;

pub(super) fn accumulator(measure: Measure) -> Box<dyn Accumulator> {
    if measure == Measure::Average {
        SlidingStates::<Sum, 2>::accumulator(|state| (state.count > 0.0).then_some(state.sum / state.count))
    } else {
        SlidingStates::<Sum, 2>::accumulator(|state| (state.count > 0.0).then_some(state.sum))
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct Sum {
    count: f64,
    sum: f64,
}

impl FixedState<2> for Sum {
    fn add(&mut self, value: f64, _: f64) {
        self.merge(&Self { count: 1.0, sum: value });
    }

    fn merge(&mut self, other: &Self) {
        self.count += other.count;
        self.sum += other.sum;
    }

    fn to_parts(self) -> [f64; 2] {
        [self.count, self.sum]
    }

    fn from_parts([count, sum]: [f64; 2]) -> Self {
        Self { count, sum }
    }
}
