//! Hash joins that go on when their smaller side does not fit into memory. Pure; `spilling_joins/` reads and writes.
//!
//! DataFusion's join fails then. This node collects that side itself. When it fits, DataFusion's join gets it. Otherwise both
//! sides are divided into files by their keys, and each pair of files is joined in the same way.
//!
//! The node is put in where a plan runs. It never travels, so masters and the codec do not know it.

mod broadcast;
mod buckets;
mod joining;
mod kept;
mod side;
#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::Arc;

use datafusion::common::JoinType;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::metrics::{ExecutionPlanMetricsSet, MetricsSet};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, PlanProperties};
use futures::{TryStreamExt, stream};

pub use self::broadcast::BroadcastTable;
use self::joining::Joining;
pub(crate) use self::joining::holding;
use self::kept::Kept;
pub(crate) use self::side::Side;
use crate::yielding;

/// Above this estimate per partition, a hash join that cannot spill sorts and merges instead.
pub const MAX_BUILD_BYTES: usize = 1 << 30;

/// The plan, with joins that spill where they can.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub fn put(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    let changed = plan.transform_up(|node| match node.downcast_ref::<HashJoinExec>() {
        Some(join) if can_spill(join) => Ok(Transformed::yes(SpillingJoinExec::of(join.builder().build()?, None))),
        Some(join) => {
            let sides = vec![Kept::of(Arc::clone(join.left())), Arc::clone(join.right())];
            Ok(Transformed::yes(yielding::wrap(join.builder().with_new_children(sides)?.build_exec()?)?))
        }
        None => Ok(Transformed::no(node)),
    });
    changed.data()
}

/// Gives the table for the left side of a join, if other tasks have the same side.
pub type TableOf<'a> = dyn FnMut(&Arc<dyn ExecutionPlan>) -> Option<Arc<BroadcastTable>> + 'a;

/// The plan of a task after [`put`], whose joins share their hash tables with other tasks. `table_of` is asked once for each
/// hash join, in the same order for all tasks of a stage.
///
/// # Errors
/// As [`put`].
pub fn share(plan: Arc<dyn ExecutionPlan>, table_of: &mut TableOf<'_>) -> Result<Arc<dyn ExecutionPlan>> {
    let changed = plan.transform_up(|node| {
        let ours = node.downcast_ref::<SpillingJoinExec>().map(|ours| ours.join.as_ref());
        let Some(join) = ours.or_else(|| node.downcast_ref::<HashJoinExec>()) else { return Ok(Transformed::no(node)) };
        // The other kinds mark rows of the table.
        let only_reads = matches!(
            join.join_type(),
            JoinType::Inner | JoinType::Right | JoinType::RightSemi | JoinType::RightAnti | JoinType::RightMark
        );
        match table_of(join.left()).filter(|_| only_reads && *join.partition_mode() == PartitionMode::CollectLeft) {
            Some(table) => Ok(Transformed::yes(SpillingJoinExec::of(join.builder().build()?, Some(table)))),
            None => Ok(Transformed::no(node)),
        }
    });
    changed.data()
}

/// Whether the join gives the same answer for each part of its keys by itself, and in any order.
pub fn can_spill(join: &HashJoinExec) -> bool {
    let is_shared = *join.partition_mode() != PartitionMode::Partitioned
        && join.right().output_partitioning().partition_count() > 1;
    let is_ordered = keeps_order(join) || passes_order(join) || join.properties().output_ordering().is_some();
    // With `NOT IN`, one NULL decides about all rows.
    !is_shared && !is_ordered && !join.null_aware && join.fetch().is_none()
}

/// Whether the plan may rely on the order of the right side. It may also when the join does not give out the sorted columns.
pub fn passes_order(join: &HashJoinExec) -> bool {
    join.maintains_input_order().contains(&true) && join.right().output_ordering().is_some()
}

/// Whether the join only filters its right side, whose rows stay in their order. Join filters are such joins.
pub fn keeps_order(join: &HashJoinExec) -> bool {
    *join.join_type() == JoinType::RightSemi && *join.partition_mode() != PartitionMode::Partitioned
}

/// Stands in the place of a join, and has its inputs.
#[derive(Debug)]
struct SpillingJoinExec {
    /// It never runs itself.
    join: Arc<HashJoinExec>,
    table: Option<Arc<BroadcastTable>>,
    metrics: ExecutionPlanMetricsSet,
}

impl SpillingJoinExec {
    fn of(join: HashJoinExec, table: Option<Arc<BroadcastTable>>) -> Arc<dyn ExecutionPlan> {
        Arc::new(Self { join: Arc::new(join), table, metrics: ExecutionPlanMetricsSet::new() })
    }
}

impl DisplayAs for SpillingJoinExec {
    fn fmt_as(&self, kind: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.join.fmt_as(kind, f)
    }
}

impl ExecutionPlan for SpillingJoinExec {
    /// That of the join: masters find the figures of an operator by it.
    fn name(&self) -> &'static str {
        "HashJoinExec"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        self.join.properties()
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        self.join.children()
    }

    fn apply_expressions(
        &self,
        visit: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        self.join.apply_expressions(visit)
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Self::of(self.join.builder().with_new_children(children)?.build()?, self.table.clone()))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let joining = Joining::new(Arc::clone(&self.join), partition, Arc::clone(&context), self.metrics.clone());
        let Some(table) = self.table.clone() else {
            let left = self.join.left().execute(partition, Arc::clone(&context))?;
            return Ok(joining.rows(left, self.join.right().execute(partition, context)?));
        };
        let rows = Box::pin(table.join(joining, self.join.right().execute(partition, context)?));
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), stream::once(rows).try_flatten())))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}
