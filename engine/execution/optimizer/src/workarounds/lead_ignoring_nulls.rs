//! `lead(x, n) IGNORE NULLS`, and `lag` with a negative offset. Pure.
//!
//! Row by row, DataFusion gives the default in place of a NULL at the offset 0. It is right about a whole partition.

use std::ops::Range;

use arrow::array::ArrayRef;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::PartitionEvaluator;

/// Waits for the end of a partition, and has `inner` compute all of its rows at once.
#[derive(Debug)]
pub(super) struct WholePartition {
    inner: Box<dyn PartitionEvaluator>,
    results: Option<ArrayRef>,
}

impl WholePartition {
    pub(super) fn new(inner: Box<dyn PartitionEvaluator>) -> Self {
        Self { inner, results: None }
    }
}

impl PartitionEvaluator for WholePartition {
    /// A row whose range reaches the last row so far is not evaluated until its partition has ended.
    fn get_range(&self, row: usize, rows: usize) -> Result<Range<usize>> {
        Ok(row..rows)
    }

    fn evaluate(&mut self, values: &[ArrayRef], range: &Range<usize>) -> Result<ScalarValue> {
        let results = match self.results.take() {
            Some(results) => results,
            None => self.inner.evaluate_all(values, range.end)?,
        };
        ScalarValue::try_from_array(&**self.results.insert(results), range.start)
    }

    fn evaluate_all(&mut self, values: &[ArrayRef], rows: usize) -> Result<ArrayRef> {
        self.inner.evaluate_all(values, rows)
    }

    /// The other operator for windows would hold all partitions of a task at once.
    fn supports_bounded_execution(&self) -> bool {
        true
    }
}
