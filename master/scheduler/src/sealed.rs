//! A join that cannot be cut stays in one task with all that is below it, and the rest of its query is cut. Pure.
//!
//! While Ballista's planner cuts the query, a leaf of one partition stands in the place of such a join. The join had several
//! partitions, so whatever reads it whole does that through an exchange, and the leaf ends up in a stage of one task.
//! [`crate::kept_stages`] hides plans behind the same kind of leaf.

use std::fmt;
use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Statistics, internal_err};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::joins::HashJoinExec;
use datafusion::physical_plan::statistics::{StatisticsArgs, StatisticsContext};
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, Partitioning};
use lake_engine_base::plan_methods;
use lake_engine_session::planning::estimated_scan_bytes;

use crate::uncuttable::is_uncuttable_join;

/// The plan with leaves in the place of the joins that cannot be cut. None when the query is better run as one task, because
/// of its `scan_bytes` fewer than `least_bytes` are outside of these joins, or when it must be.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub(crate) fn seal(
    plan: &Arc<dyn ExecutionPlan>,
    scan_bytes: u64,
    least_bytes: u64,
) -> Result<Option<Arc<dyn ExecutionPlan>>> {
    let mut outside = scan_bytes;
    let sealed = Arc::clone(plan).transform_down(|node| {
        if !is_uncuttable_join(node.as_ref()) || !may_be_gathered(&node) {
            return Ok(Transformed::no(node));
        }
        outside = outside.saturating_sub(estimated_scan_bytes(&node));
        Ok(Transformed::yes(leaf(Arc::new(CoalescePartitionsExec::new(node)))))
    })?;
    let must_be_whole = sealed.data.exists(|node| {
        // Ballista's planner refuses a large `NOT IN`.
        let is_not_in = node.downcast_ref::<HashJoinExec>().is_some_and(|join| join.null_aware);
        Ok(is_not_in || is_uncuttable_join(node.as_ref()))
    })?;
    Ok((outside >= least_bytes && !must_be_whole).then_some(sealed.data))
}

/// Hides a plan until [`open`].
pub(crate) fn leaf(plan: Arc<dyn ExecutionPlan>) -> Arc<dyn ExecutionPlan> {
    // `open` does not look again at the root of what it has opened.
    if plan.is::<SealedExec>() { plan } else { Arc::new(SealedExec(plan)) }
}

/// The plan of a stage with all hidden plans back in their places, also those within others.
///
/// # Errors
/// As [`seal`].
pub(crate) fn open(stage: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    let opened = stage.transform_down(|node| match node.downcast_ref::<SealedExec>() {
        Some(sealed) => Ok(Transformed::yes(Arc::clone(&sealed.0))),
        None => Ok(Transformed::no(node)),
    })?;
    Ok(opened.data)
}

/// Whether the node has several partitions, and nothing above it relies on which rows these have or on their order.
fn may_be_gathered(node: &Arc<dyn ExecutionPlan>) -> bool {
    matches!(node.output_partitioning(), Partitioning::UnknownPartitioning(2..)) && node.output_ordering().is_none()
}

/// Hides a plan from the planner. It neither runs nor travels.
#[derive(Debug)]
struct SealedExec(Arc<dyn ExecutionPlan>);

impl DisplayAs for SealedExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SealedExec")
    }
}

impl ExecutionPlan for SealedExec {
    plan_methods!(0: properties);
    plan_methods!(no_expressions);

    fn name(&self) -> &'static str {
        "SealedExec"
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        Vec::new()
    }

    fn with_new_children(self: Arc<Self>, _: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(self)
    }

    fn execute(&self, _: usize, _: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        internal_err!("a sealed plan is run before it was opened")
    }

    /// The planner decides by them which side of a join all tasks read.
    fn statistics_from_inputs(&self, _: &[Arc<Statistics>], _: &StatisticsArgs) -> Result<Arc<Statistics>> {
        StatisticsContext::new().compute(self.0.as_ref(), &StatisticsArgs::new())
    }
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::Schema;
    use datafusion::physical_plan::empty::EmptyExec;

    use super::*;

    #[test]
    fn leaves_within_leaves_are_opened() {
        let inner = leaf(leaf(Arc::new(EmptyExec::new(Arc::new(Schema::empty())))));
        let opened = open(leaf(Arc::new(CoalescePartitionsExec::new(inner)))).unwrap();
        assert!(opened.is::<CoalescePartitionsExec>() && opened.children()[0].is::<EmptyExec>());
    }
}
