//! `bit_xor` over a frame that moves. DataFusion gives 0 when all values have left it. Pure.

use arrow::array::ArrayRef;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::Accumulator;

/// Gives NULL for a frame without values.
#[derive(Debug)]
pub(super) struct SlidingXor {
    pub(super) inner: Box<dyn Accumulator>,
    pub(super) values: usize,
}

impl Accumulator for SlidingXor {
    fn update_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        self.values += count_values(columns);
        self.inner.update_batch(columns)
    }

    fn retract_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        self.values -= count_values(columns);
        self.inner.retract_batch(columns)
    }

    fn supports_retract_batch(&self) -> bool {
        self.inner.supports_retract_batch()
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let value = self.inner.evaluate()?;
        if self.values == 0 { ScalarValue::try_new_null(&value.data_type()) } else { Ok(value) }
    }

    fn size(&self) -> usize {
        self.inner.size()
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![self.evaluate()?])
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        self.update_batch(states)
    }
}

fn count_values(columns: &[ArrayRef]) -> usize {
    columns.first().map_or(0, |column| column.len() - column.logical_null_count())
}
