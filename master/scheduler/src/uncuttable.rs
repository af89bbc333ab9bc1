//! Plans that are only right when all of their partitions run in one process. Pure.
//!
//! A join that collects its left side keeps, for all partitions of the right side together, which left rows have found a
//! match, and gives out the others once, at the end. Cut into tasks each of them would keep its own record and give out
//! every row that its own slice did not match: `NOT IN` would let excluded rows through, an outer join double them.

mod nested_loops;

use std::sync::Arc;

use datafusion::common::JoinType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::joins::{HashJoinExec, NestedLoopJoinExec, PartitionMode};
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties, Partitioning};

/// Whether tasks that each run some of the plan's partitions could answer other rows than one that runs them all.
pub(crate) fn is_uncuttable(plan: &Arc<dyn ExecutionPlan>) -> bool {
    is_uncuttable_join(plan.as_ref()) || plan.children().into_iter().any(is_uncuttable)
}

/// The plan with such joins as ones of which each task has a part of both sides. `NOT IN` stays as it is: one NULL decides
/// about all rows.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub(crate) fn divided(plan: Arc<dyn ExecutionPlan>, min_tasks: usize) -> Result<Arc<dyn ExecutionPlan>> {
    let divided = plan.transform_up(|node| {
        if !is_uncuttable_join(node.as_ref()) {
            return Ok(Transformed::no(node));
        }
        let hashed = nested_loops::as_hash_join(&node)?.unwrap_or_else(|| Arc::clone(&node));
        let join = hashed.downcast_ref::<HashJoinExec>().filter(|join| !join.null_aware);
        let Some(join) = join else { return Ok(Transformed::no(node)) };
        let tasks = join.right().output_partitioning().partition_count().max(min_tasks);
        let (left_keys, right_keys): (Vec<PhysicalExprRef>, Vec<PhysicalExprRef>) = join.on().iter().cloned().unzip();
        // It was there for the tasks to share.
        let left = join.left().downcast_ref::<CoalescePartitionsExec>().filter(|whole| whole.fetch().is_none());
        let left = left.map_or_else(|| Arc::clone(join.left()), |whole| Arc::clone(whole.input()));
        let left = RepartitionExec::try_new(left, Partitioning::Hash(left_keys, tasks))?;
        let right = RepartitionExec::try_new(Arc::clone(join.right()), Partitioning::Hash(right_keys, tasks))?;
        let builder = join.builder().with_partition_mode(PartitionMode::Partitioned);
        Ok(Transformed::yes(builder.with_new_children(vec![Arc::new(left), Arc::new(right)])?.build_exec()?))
    })?;
    Ok(divided.data)
}

/// The plan with one partition above each such hash join whose right side has only one. That join can be cut, but Ballista's
/// planner divides it among all cores, while what is above it counts on all rows: a `count(*)` would answer once for each core.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub(crate) fn gathered(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    let gathered = plan.transform_up(|node| {
        let gets_divided = node.downcast_ref::<HashJoinExec>().is_some_and(|join| {
            let collects = *join.partition_mode() == PartitionMode::CollectLeft && !join.null_aware;
            collects && gives_out_left_rows(*join.join_type()) && !is_divided(join.right())
        });
        if !gets_divided {
            return Ok(Transformed::no(node));
        }
        // The join's own limit will be one for each partition. It promises no order.
        let limit = node.fetch();
        let whole: Arc<dyn ExecutionPlan> = Arc::new(CoalescePartitionsExec::new(node).with_fetch(limit));
        Ok(Transformed::yes(whole))
    })?;
    Ok(gathered.data)
}

/// Whether the node itself is such a join.
pub(crate) fn is_uncuttable_join(node: &dyn ExecutionPlan) -> bool {
    if let Some(join) = node.downcast_ref::<HashJoinExec>() {
        let collects = !matches!(join.partition_mode(), PartitionMode::Partitioned);
        return collects && gives_out_left_rows(*join.join_type()) && is_divided(join.right());
    }
    if let Some(join) = node.downcast_ref::<NestedLoopJoinExec>() {
        return gives_out_left_rows(*join.join_type()) && is_divided(join.right());
    }
    false
}

/// Whether a join of this kind gives out rows of its left side once it has seen all of the right one.
pub(crate) const fn gives_out_left_rows(join: JoinType) -> bool {
    match join {
        JoinType::Left | JoinType::Full | JoinType::LeftSemi | JoinType::LeftAnti | JoinType::LeftMark => true,
        JoinType::Inner | JoinType::Right | JoinType::RightSemi | JoinType::RightAnti | JoinType::RightMark => false,
    }
}

fn is_divided(side: &Arc<dyn ExecutionPlan>) -> bool {
    side.output_partitioning().partition_count() > 1
}
