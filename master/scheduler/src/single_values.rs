//! What could come out differently is computed by one stage, however many tasks read it. Pure.
//!
//! That concerns subplans with several readers, and the side of a join without keys, which each task would compute for itself.

use std::collections::BTreeMap;
use std::sync::Arc;

use ballista_core::execution_plans::{ShuffleWriter, UnresolvedShuffleExec};
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::joins::{CrossJoinExec, NestedLoopJoinExec};
use datafusion::physical_plan::{ExecutionPlan, Partitioning, replace_children_if_necessary};
use lake_engine_session::repeatable::is_repeatable;
use lake_engine_session::subplan_exec::{SharedId, SubplanExec};

use crate::stage_plan::partitions;

type Plan = Arc<dyn ExecutionPlan>;

/// Cuts a plan into stages, and returns the last one.
pub(crate) type Cut<'a> = dyn FnMut(Plan) -> Result<Arc<dyn ShuffleWriter>> + 'a;

pub(crate) fn has_shared_subplan(plan: &Plan) -> bool {
    plan.downcast_ref::<SubplanExec>().is_some_and(|subplan| subplan.shared_id().is_some())
        || plan.children().into_iter().any(has_shared_subplan)
}

/// The plan without subplans. Each one with several readers is cut once, and gets an entry in `reads`.
///
/// # Errors
/// Those of `cut`, and of nodes that are rebuilt over other inputs.
pub(crate) fn cut_subplans(
    plan: Plan,
    reads: &mut BTreeMap<SharedId, UnresolvedShuffleExec>,
    cut: &mut Cut<'_>,
) -> Result<Plan> {
    let replaced = plan.transform_up(|node| {
        let Some(subplan) = node.downcast_ref::<SubplanExec>() else { return Ok(Transformed::no(node)) };
        let input = Arc::clone(subplan.input());
        let Some(id) = subplan.shared_id() else { return Ok(Transformed::yes(input)) };
        let read = match reads.get(&id) {
            Some(read) => read.clone(),
            None => {
                let writer = cut(input)?;
                let tasks = writer.children().into_iter().map(partitions).sum();
                UnresolvedShuffleExec::new(writer.stage_id(), node.schema(), Partitioning::UnknownPartitioning(tasks))
            }
        };
        reads.insert(id, read.clone());
        Ok(Transformed::yes(Arc::new(read) as Plan))
    });
    replaced.data()
}

/// The plan with an exchange above each nondeterministic side that all tasks of a cross or nested-loop join read whole.
///
/// # Errors
/// Those of nodes that are rebuilt over other inputs.
pub(crate) fn exchange_join_sides(plan: Plan) -> Result<Plan> {
    let changed = plan.transform_up(|node| {
        let has_no_keys = node.is::<CrossJoinExec>() || node.is::<NestedLoopJoinExec>();
        let is_exchange = |side: &Plan| side.is::<CoalescePartitionsExec>() && side.fetch().is_none();
        let sides: Vec<Plan> = match node.children().as_slice() {
            [left, right] if has_no_keys && partitions(right) > 1 && !is_exchange(left) && !is_repeatable(left) => {
                vec![Arc::new(CoalescePartitionsExec::new(Arc::clone(left))), Arc::clone(right)]
            }
            _ => return Ok(Transformed::no(node)),
        };
        replace_children_if_necessary(node, sides).map(Transformed::yes)
    });
    changed.data()
}
