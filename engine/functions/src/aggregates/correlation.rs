//! `corr(y, x)`, added up as Spark does, so that a perfect correlation is 1. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, Float64Array};
use arrow::datatypes::DataType;
use datafusion::common::cast::as_float64_array;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF};

use super::aggregate::{Aggregate, gives};
use super::fixed_states::{FixedState, FixedStates};
use crate::arguments::{Kind, takes};

pub(super) fn correlation() -> Arc<AggregateUDF> {
    let start = |_: AccumulatorArgs<'_>| -> Result<Box<dyn Accumulator>> { Ok(Box::new(Pairs::default())) };
    let state = |_: &[DataType]| vec![DataType::Float64; 6];
    Aggregate::new("corr", takes(2, &[Kind::Double, Kind::Double]), gives(DataType::Float64), state, start)
        .with_groups(|_| Ok(Some(FixedStates::<Pairs, 6>::groups(Pairs::correlation))))
        .build()
}

/// How many pairs there are, their means, and the sums of the products of the distances from these.
#[derive(Debug, Clone, Copy, Default)]
struct Pairs {
    count: f64,
    mean_x: f64,
    mean_y: f64,
    /// Of both distances.
    both: f64,
    square_x: f64,
    square_y: f64,
}

impl Pairs {
    /// Takes back what [`Self::add`] has done.
    fn remove(&mut self, x: f64, y: f64) {
        let count = self.count - 1.0;
        if count <= 0.0 {
            *self = Self::default();
            return;
        }
        let (to_x, to_y) = (x - self.mean_x, y - self.mean_y);
        self.mean_x -= to_x / count;
        self.mean_y -= to_y / count;
        self.both -= (x - self.mean_x) * to_y;
        self.square_x -= (x - self.mean_x) * to_x;
        self.square_y -= (y - self.mean_y) * to_y;
        self.count = count;
    }

    /// Where one side is always the same, nothing is correlated.
    fn correlation(&self) -> Option<f64> {
        let spread = (self.square_x * self.square_y).sqrt();
        (self.count > 1.0 && spread != 0.0).then(|| self.both / spread)
    }

    /// Pairs of which one side is NULL do not count.
    fn each(&mut self, columns: &[ArrayRef], change: fn(&mut Self, f64, f64)) -> Result<()> {
        let [x, y] = columns else { return internal_err!("corr takes two numbers") };
        for pair in as_float64_array(x)?.iter().zip(as_float64_array(y)?.iter()) {
            if let (Some(x), Some(y)) = pair {
                change(self, x, y);
            }
        }
        Ok(())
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

/// For one group, whose rows can leave a moving frame.
impl Accumulator for Pairs {
    fn update_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        self.each(columns, Self::add)
    }

    fn retract_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        self.each(columns, Self::remove)
    }

    fn supports_retract_batch(&self) -> bool {
        true
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let parts = states.iter().map(|part| as_float64_array(part)).collect::<Result<Vec<&Float64Array>>>()?;
        let Ok(parts) = <[&Float64Array; 6]>::try_from(parts) else { return internal_err!("its state is six numbers") };
        (0..parts[0].len()).for_each(|row| self.merge(&Self::from_parts(parts.map(|part| part.value(row)))));
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(self.to_parts().map(ScalarValue::from).into())
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        Ok(ScalarValue::Float64(self.correlation()))
    }

    fn size(&self) -> usize {
        size_of_val(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pairs_that_are_put_together_or_taken_back_count_as_the_others_alone() {
        let of = |numbers: &[(f64, f64)]| {
            let mut pairs = Pairs::default();
            numbers.iter().for_each(|(x, y)| pairs.add(*x, *y));
            pairs
        };
        let numbers = [(1.0, 2.0), (2.0, 1.0), (4.0, 5.0), (3.0, 9.0), (8.0, 7.0)];
        let ScalarValue::Float64(Some(expected)) = of(&numbers).evaluate().unwrap() else { panic!("no number") };
        let mut merged = of(&numbers[..2]);
        merged.merge(&of(&numbers[2..]));
        let mut taken = of(&[&[(100.0, -7.0)][..], &numbers].concat());
        taken.remove(100.0, -7.0);
        for mut pairs in [merged, taken] {
            let ScalarValue::Float64(Some(found)) = pairs.evaluate().unwrap() else { panic!("no number") };
            assert!((found - expected).abs() < 1e-9, "{found} is not {expected}");
        }
    }
}
