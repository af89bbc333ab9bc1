//! Joins that go on when their left side does not fit into memory. Pure; `spilling_joins/` reads and writes.
//!
//! This node collects that side itself. When it fits, DataFusion's hash, nested-loop or cross join gets it. Otherwise both sides
//! are divided into files by their keys, and each pair of files is joined by itself. What keys cannot divide is joined block by block.
//!
//! A large side, and one whose condition has inequalities, get an index of ours instead: see `indexed_join`.
//!
//! The node is put in where a plan runs. It never travels, so masters and the codec do not know it.

mod blocks;
mod buckets;
mod condition;
mod indexed_join;
mod joining;
mod kept;
mod key_filters;
mod method;
mod repeated_keys;
mod spilled;
mod table;
#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::Arc;

use arrow::array::RecordBatch;
use datafusion::common::JoinType;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_plan::joins::{CrossJoinExec, HashJoinExec, NestedLoopJoinExec, PartitionMode};
use datafusion::physical_plan::metrics::{ExecutionPlanMetricsSet, MetricsSet};
use datafusion::physical_plan::{
    ChildrenPropertiesMode, DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, PlanProperties,
    ReplaceChildrenOptions,
};
use futures::stream::BoxStream;
use parking_lot::Mutex;

use self::condition::{Join, marks_left};
pub use self::joining::BroadcastTable;
use self::joining::Joining;
use self::key_filters::KeyFilters;

type Plan = Arc<dyn ExecutionPlan>;
type Batches = BoxStream<'static, Result<RecordBatch>>;

/// The name of the node above a view that hides rows. The keys of a join pass it only to a scan right below it.
pub const SECURITY_BARRIER: &str = "SecurityBarrierExec";

/// Above this estimate per partition, a hash join sorts and merges instead, unless it [`spills_cheaply`].
pub const MAX_BUILD_BYTES: usize = 1 << 30;

/// The plan, with joins that spill.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub fn put(plan: Plan) -> Result<Plan> {
    // From the top, because the keys of a join pass only joins that are still DataFusion's.
    let changed = plan.transform_down(|node| {
        if node.is::<HashJoinExec>() || node.is::<NestedLoopJoinExec>() || node.is::<CrossJoinExec>() {
            let (node, key_filters) = KeyFilters::push_down(node)?;
            return SpillingJoinExec::wrap(node, key_filters, None).map(Transformed::yes);
        }
        Ok(Transformed::no(node))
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
pub fn share(plan: Plan, table_of: &mut TableOf<'_>) -> Result<Plan> {
    let changed = plan.transform_up(|node| {
        let join = node.downcast_ref::<SpillingJoinExec>().map(|ours| Arc::clone(&ours.join));
        let Some(join) = join.filter(|join| join.hash().is_some()) else { return Ok(Transformed::no(node)) };
        match table_of(&join.left).filter(|_| !marks_left(join.kind) && !join.is_partitioned()) {
            Some(table) => SpillingJoinExec::wrap(Arc::clone(&join.node), join.key_filters.clone(), Some(table))
                .map(Transformed::yes),
            None => Ok(Transformed::no(node)),
        }
    });
    changed.data()
}

/// Whether dividing both sides once is all that it costs the join to spill.
pub fn spills_cheaply(join: &HashJoinExec) -> bool {
    let is_shared = *join.partition_mode() != PartitionMode::Partitioned
        && join.right().output_partitioning().partition_count() > 1;
    !is_shared && !keeps_order(join) && !passes_order(join)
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
struct SpillingJoinExec {
    join: Arc<Join>,
    table: Option<Arc<BroadcastTable>>,
    /// The left side that partitions share, and how many of them have not started. It is freed with the last of their streams.
    shared: Mutex<Option<(Arc<Joining>, usize)>>,
    metrics: ExecutionPlanMetricsSet,
}

impl SpillingJoinExec {
    fn wrap(node: Plan, key_filters: KeyFilters, table: Option<Arc<BroadcastTable>>) -> Result<Plan> {
        let join = Arc::new(Join { key_filters, ..Join::new(node)? });
        Ok(Arc::new(Self { join, table, shared: Mutex::new(None), metrics: ExecutionPlanMetricsSet::new() }))
    }

    fn joining(&self, partition: usize, context: &Arc<TaskContext>) -> Result<Arc<Joining>> {
        let start = |left| Joining::start(&self.join, left, self.table.clone(), context, &self.metrics);
        if self.join.is_partitioned() {
            return start(partition);
        }
        let mut shared = self.shared.lock();
        let (joining, waiting) = match shared.take() {
            Some(started) => started,
            None => (start(0)?, self.join.probe_partitions()),
        };
        *shared = (waiting > 1).then(|| (Arc::clone(&joining), waiting - 1));
        Ok(joining)
    }
}

impl fmt::Debug for SpillingJoinExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.join.node, f)
    }
}

impl DisplayAs for SpillingJoinExec {
    fn fmt_as(&self, kind: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.join.node.fmt_as(kind, f)
    }
}

impl ExecutionPlan for SpillingJoinExec {
    /// That of the join: masters find the figures of an operator by it.
    fn name(&self) -> &str {
        self.join.node.name()
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        self.join.node.properties()
    }

    fn children(&self) -> Vec<&Plan> {
        self.join.node.children()
    }

    fn apply_expressions(
        &self,
        visit: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        self.join.node.apply_expressions(visit)
    }

    fn replace_children(self: Arc<Self>, children: Vec<Plan>, options: ReplaceChildrenOptions) -> Result<Plan> {
        Self::wrap(
            Arc::clone(&self.join.node).replace_children(children, options)?,
            self.join.key_filters.clone(),
            self.table.clone(),
        )
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Plan>) -> Result<Plan> {
        self.replace_children(children, ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute))
    }

    /// A recursive query runs its plan again and again.
    fn reset_state(self: Arc<Self>) -> Result<Plan> {
        Self::wrap(Arc::clone(&self.join.node).reset_state()?, self.join.key_filters.clone(), self.table.clone())
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let joining = self.joining(partition, &context)?;
        Ok(joining.rows(partition, self.join.right.execute(partition, context)?))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}
