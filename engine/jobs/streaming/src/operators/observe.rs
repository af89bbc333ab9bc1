//! Computes the metrics of `observe` from the rows that have passed it in a batch. Edge.
//!
//! The metrics are a query of their own, whose input must not run again: it may have state, and a source counts what it gives.
//!
//! ```text
//! Aggregate: count(1)               Aggregate: count(1)
//!   Filter: observation('name')       TableScan: the stored rows
//!     the steps of the stream
//! ```

use arrow::array::RecordBatch;
use datafusion::common::tree_node::{Transformed, TreeNode as _, TreeNodeRecursion};
use datafusion::logical_expr::LogicalPlan;
use futures::TryStreamExt as _;
use lake_engine_base::{EngineError, Result};

use super::BatchExecution;
use super::relations::rename;
use crate::plan::{Marker, reads_file_names};

impl BatchExecution<'_> {
    /// The one row of the metrics. Rows of a table that the stream joins are not stored, so these are read again.
    pub(crate) async fn observed_metrics(&self, name: &str, metrics: LogicalPlan) -> Result<RecordBatch> {
        let plan = metrics.transform_down(|node| {
            match self.observed_rows.get(name).filter(|_| Marker::observation(&node) == Some(name)) {
                Some(rows) => {
                    Ok(Transformed::new(rename(rows.clone(), &node.schema().columns())?, true, TreeNodeRecursion::Stop))
                }
                None => Ok(Transformed::no(node)),
            }
        })?;
        let mut batches: Vec<RecordBatch> = self.execute(&plan.data).await?.try_collect().await?;
        batches.retain(|batch| batch.num_rows() > 0);
        batches.pop().filter(|batch| batches.is_empty() && batch.num_rows() == 1).ok_or_else(|| not_aggregated(name))
    }
}

/// Refuses metrics that would give a row for each row, or that need more than the stored columns.
///
/// # Errors
/// `invalid-job` (code `stream-query`).
pub fn check_observed_metrics(name: &str, metrics: &LogicalPlan) -> Result<()> {
    let steps = std::iter::successors(Some(metrics), |step| step.inputs().pop());
    let mut has_aggregate = false;
    for step in steps.take_while(|step| Marker::observation(step).is_none()) {
        has_aggregate |= matches!(step, LogicalPlan::Aggregate(_));
        if reads_file_names(step)? {
            let message =
                format!("the observed metrics '{name}' ask for the file of a row: make it a column before observe()");
            return Err(EngineError::invalid("stream-query", message));
        }
    }
    if has_aggregate { Ok(()) } else { Err(not_aggregated(name)) }
}

fn not_aggregated(name: &str) -> EngineError {
    let message = format!("the observed metrics '{name}' are not one row: write aggregates such as count() or max()");
    EngineError::invalid("stream-query", message)
}
