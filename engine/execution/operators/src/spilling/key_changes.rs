//! Finds where runs of equal keys begin in sorted rows. Pure.

use arrow::array::{Array, ArrayRef, RecordBatch};
use arrow::compute::{concat, partition};
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExprRef;

use super::evaluate;

pub(crate) struct KeyChanges {
    keys: Vec<PhysicalExprRef>,
    /// The keys of the last row so far.
    last: Vec<ArrayRef>,
}

impl KeyChanges {
    pub(crate) fn new(keys: Vec<PhysicalExprRef>) -> Self {
        Self { keys, last: Vec::new() }
    }

    /// The rows of the next batch whose keys differ from those of the row before. The very first row is not among them.
    pub(crate) fn find(&mut self, batch: &RecordBatch) -> Result<Vec<usize>> {
        if self.keys.is_empty() || batch.num_rows() == 0 {
            return Ok(Vec::new());
        }
        let keys = evaluate(&self.keys, batch)?;
        let mut seam = Vec::with_capacity(keys.len());
        for (last, key) in self.last.iter().zip(&keys) {
            seam.push(concat(&[last.as_ref(), key.slice(0, 1).as_ref()])?);
        }
        let continues = seam.is_empty() || partition(&seam)?.len() == 1;
        self.last = keys.iter().map(|key| key.slice(key.len() - 1, 1)).collect();
        Ok(partition(&keys)?.ranges().into_iter().skip(usize::from(continues)).map(|run| run.start).collect())
    }
}
