//! Sums and averages of doubles over a frame that moves. Pure.
//!
//! DataFusion subtracts the values that leave. A NaN or an infinity would then stay in all later rows, and a very large value
//! would leave its rounding error in them. Nothing is subtracted here.

use arrow::array::ArrayRef;
use datafusion::common::cast::as_float64_array;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::Accumulator;

use super::finish::Measure;

/// The values of the frame that are not NULL, in two parts.
#[derive(Debug)]
pub(super) struct Moving {
    measure: Measure,
    /// For each older value, the sum of it and the older values that came after it. The last one leaves first.
    older: Vec<f64>,
    newer: Vec<f64>,
    newer_sum: f64,
}

impl Moving {
    pub(super) fn new(measure: Measure) -> Self {
        Self { measure, older: Vec::new(), newer: Vec::new(), newer_sum: 0.0 }
    }

    fn remove_oldest(&mut self) {
        if self.older.is_empty() {
            let mut sum = 0.0;
            for value in self.newer.drain(..).rev() {
                sum += value;
                self.older.push(sum);
            }
            self.newer_sum = 0.0;
        }
        self.older.pop();
    }
}

impl Accumulator for Moving {
    fn update_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        let [values] = columns else { return internal_err!("a sum takes 1 value") };
        for value in as_float64_array(values)?.iter().flatten() {
            self.newer.push(value);
            self.newer_sum += value;
        }
        Ok(())
    }

    fn retract_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        let [values] = columns else { return internal_err!("a sum takes 1 value") };
        for _ in values.null_count()..values.len() {
            self.remove_oldest();
        }
        Ok(())
    }

    fn supports_retract_batch(&self) -> bool {
        true
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let count = self.older.len() + self.newer.len();
        let sum = self.older.last().map_or(self.newer_sum, |older| older + self.newer_sum);
        let result = if self.measure == Measure::Average { sum / count as f64 } else { sum };
        Ok(ScalarValue::Float64((count > 0).then_some(result)))
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        internal_err!("a frame is computed in one place")
    }

    fn merge_batch(&mut self, _: &[ArrayRef]) -> Result<()> {
        internal_err!("a frame is computed in one place")
    }

    fn size(&self) -> usize {
        size_of_val(self) + (self.older.capacity() + self.newer.capacity()) * size_of::<f64>()
    }
}
