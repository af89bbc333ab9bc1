//! Variance and standard deviation over a frame that moves. Nothing is subtracted when a value leaves. Pure.

use arrow::array::ArrayRef;
use datafusion::common::cast::as_float64_array;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::Accumulator;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Spread {
    Variance,
    SampleVariance,
    Deviation,
    SampleDeviation,
}

/// The values of the frame that are not NULL, in two parts.
#[derive(Debug)]
pub(super) struct MovingSpread {
    spread: Spread,
    /// For each older value, the moments of it and the older values that came after it. The last one leaves first.
    older: Vec<Moments>,
    newer: Vec<f64>,
    of_newer: Moments,
}

impl MovingSpread {
    pub(super) fn new(spread: Spread) -> Self {
        Self { spread, older: Vec::new(), newer: Vec::new(), of_newer: Moments::default() }
    }

    fn remove_oldest(&mut self) {
        if self.older.is_empty() {
            let mut moments = Moments::default();
            for value in self.newer.drain(..).rev() {
                moments = moments.and(Moments::of(value));
                self.older.push(moments);
            }
            self.of_newer = Moments::default();
        }
        self.older.pop();
    }
}

impl Accumulator for MovingSpread {
    fn update_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        let [values] = columns else { return internal_err!("a variance takes 1 value") };
        for value in as_float64_array(values)?.iter().flatten() {
            self.newer.push(value);
            self.of_newer = self.of_newer.and(Moments::of(value));
        }
        Ok(())
    }

    fn retract_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        let [values] = columns else { return internal_err!("a variance takes 1 value") };
        for _ in values.null_count()..values.len() {
            self.remove_oldest();
        }
        Ok(())
    }

    fn supports_retract_batch(&self) -> bool {
        true
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let all = self.older.last().copied().unwrap_or_default().and(self.of_newer);
        let is_sample = matches!(self.spread, Spread::SampleVariance | Spread::SampleDeviation);
        let divisor = if is_sample { all.count - 1.0 } else { all.count };
        let variance = (divisor > 0.0).then_some(all.squares / divisor);
        let is_root = matches!(self.spread, Spread::Deviation | Spread::SampleDeviation);
        Ok(ScalarValue::Float64(if is_root { variance.map(f64::sqrt) } else { variance }))
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        internal_err!("a frame is computed in one place")
    }

    fn merge_batch(&mut self, _: &[ArrayRef]) -> Result<()> {
        internal_err!("a frame is computed in one place")
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.older.capacity() * size_of::<Moments>() + self.newer.capacity() * size_of::<f64>()
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct Moments {
    count: f64,
    mean: f64,
    /// The sum of the squared distances from the mean.
    squares: f64,
}

impl Moments {
    fn of(value: f64) -> Self {
        Self { count: 1.0, mean: value, squares: if value.is_finite() { 0.0 } else { f64::NAN } }
    }

    fn and(self, other: Self) -> Self {
        if self.count < 1.0 {
            return other;
        }
        if other.count < 1.0 {
            return self;
        }
        let (count, distance) = (self.count + other.count, other.mean - self.mean);
        let step = distance * other.count / count;
        Self { count, mean: self.mean + step, squares: self.squares + other.squares + distance * step * self.count }
    }
}
