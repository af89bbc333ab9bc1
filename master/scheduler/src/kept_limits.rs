//! The `LIMIT` of a join's side stays when the query is cut. Pure.
//!
//! DataFusion puts it into the node that gathers the side's partitions. Ballista's planner takes that node away from a side
//! that it broadcasts, and the join would get so many rows of each partition.

use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::joins::HashJoinExec;
use datafusion::physical_plan::limit::GlobalLimitExec;
use datafusion::physical_plan::{ExecutionPlan, replace_children_if_necessary};

type Plan = Arc<dyn ExecutionPlan>;

/// The uncut plan, with a node of its own for each such limit. The planner may broadcast either side.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub(crate) fn keep(plan: Plan) -> Result<Plan> {
    let kept = plan.transform_up(|node| {
        if !node.is::<HashJoinExec>() || node.children().into_iter().all(|side| limit(side).is_none()) {
            return Ok(Transformed::no(node));
        }
        let sides: Vec<Plan> = node.children().into_iter().map(limited).collect();
        replace_children_if_necessary(node, sides).map(Transformed::yes)
    })?;
    Ok(kept.data)
}

fn limited(side: &Plan) -> Plan {
    match limit(side) {
        Some(rows) => Arc::new(GlobalLimitExec::new(Arc::clone(side), 0, Some(rows))),
        None => Arc::clone(side),
    }
}

fn limit(side: &Plan) -> Option<usize> {
    side.fetch().filter(|_| side.is::<CoalescePartitionsExec>())
}
