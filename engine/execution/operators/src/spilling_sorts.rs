//! Sorts that go on whenever memory is refused. Pure; `spilling_sorts/` reads and writes.
//!
//! DataFusion's sort asks for more memory while it spills and while it merges, and fails without. Its top-k and its merge of
//! partitions cannot spill. Here these two work without a limit, on as many rows as this node has reserved. A whole sort is ours.

mod buffer;
mod sorter;
#[cfg(test)]
mod tests;
mod top_rows;

use std::fmt;
use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::LexOrdering;
use datafusion::physical_plan::limit::LimitStream;
use datafusion::physical_plan::metrics::{
    BaselineMetrics, ExecutionPlanMetricsSet, MetricBuilder, MetricsSet, SpillMetrics,
};
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::sorts::sort_preserving_merge::SortPreservingMergeExec;
use datafusion::physical_plan::{
    ChildrenPropertiesMode, DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties,
    ReplaceChildrenOptions,
};
use futures::{FutureExt, TryStreamExt, stream};
use lake_engine_base::plan_methods;

use self::sorter::Sorter;
pub(crate) use self::top_rows::RankLimit;
use crate::side::Side;
use crate::spill_files::{unlimited, with_schema};
use crate::spilling::is_plain;
use crate::yielding::time_sliced;

type Plan = Arc<dyn ExecutionPlan>;

/// A sort with a higher limit may spill. Which of several equal rows it keeps then depends on the free memory.
pub const MAX_TOP_K_ROWS: usize = 10_000;

/// The plan, with sorts that do not fail for memory. They yield by themselves.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub fn put(plan: Plan) -> Result<Plan> {
    let changed = plan.transform_up(|node| {
        let sorts = node.is::<SortExec>() || node.is::<SortPreservingMergeExec>();
        if !sorts || node.downcast_delegate().is_some() {
            return Ok(Transformed::no(node));
        }
        let ours: Plan =
            Arc::new(SpillingSortExec { node, needed: RowDemand::default(), metrics: ExecutionPlanMetricsSet::new() });
        Ok(Transformed::yes(ours))
    });
    changed.data()
}

/// Which rows of a sort the nodes above it keep.
#[derive(Debug, Clone, Default)]
pub(crate) struct RowDemand {
    pub(crate) rank_limit: Option<RankLimit>,
    /// Unless it is empty, only the first of the rows with the same values in these columns, which the sort brings together.
    pub(crate) unique_by: Arc<[usize]>,
}

/// The sort, which may leave out the rows that are not needed. `None` for other nodes.
pub(crate) fn giving_only(node: &Plan, needed: RowDemand) -> Option<Plan> {
    let is_plain_sort = node.is::<SortExec>() && node.fetch().is_none() && node.downcast_delegate().is_none();
    let (node, metrics) = (Arc::clone(node), ExecutionPlanMetricsSet::new());
    is_plain_sort.then(|| Arc::new(SpillingSortExec { node, needed, metrics }) as Plan)
}

/// The rows in this order. Equal rows come in any order.
pub(crate) fn sort(
    rows: SendableRecordBatchStream,
    order: LexOrdering,
    context: Arc<TaskContext>,
    spilled: SpillMetrics,
) -> SendableRecordBatchStream {
    let schema = rows.schema();
    let sorter = Sorter::new(Arc::clone(&schema), order, None, context, &spilled, ExecutionPlanMetricsSet::new());
    time_sliced(with_schema(schema, stream::once(sorter.sort(rows).boxed()).try_flatten()))
}

/// To all that look at the plan it is `node` itself.
#[derive(Debug)]
struct SpillingSortExec {
    node: Plan,
    needed: RowDemand,
    metrics: ExecutionPlanMetricsSet,
}

impl SpillingSortExec {
    fn sort(&self, sort: &SortExec, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let mut rows = sort.input().execute(partition, Arc::clone(&context))?;
        if !sort.input().equivalence_properties().ordering_satisfy(sort.expr().clone())? {
            let needed = if is_plain(&context) { &RowDemand::default() } else { &self.needed };
            if let Some(limit) = &needed.rank_limit {
                let time = MetricBuilder::new(&self.metrics).elapsed_compute(partition);
                rows = limit.filter(rows, &context, time, None)?;
            }
            let (order, spilled) = (sort.expr().clone(), SpillMetrics::new(&self.metrics, partition));
            let mut sorter = Sorter::new(rows.schema(), order, sort.fetch(), context, &spilled, self.metrics.clone());
            sorter.unique_by = Arc::clone(&needed.unique_by);
            let sorted = match sort.fetch() {
                Some(_) => sorter.top_k(Arc::new(sort.clone()), partition, rows).boxed(),
                None => sorter.sort(rows).boxed(),
            };
            rows = with_schema(self.schema(), stream::once(sorted).try_flatten());
        }
        Ok(Box::pin(LimitStream::new(rows, 0, sort.fetch(), BaselineMetrics::new(&self.metrics, partition))))
    }

    /// It holds a few batches of each partition, which the sorts below it have reserved.
    fn merge(&self, partition: usize, context: &Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let mut inputs: Vec<Plan> = Vec::new();
        for input in self.node.children() {
            let partitions = input.output_partitioning().partition_count();
            let side = Side::sorted(input, partitions);
            for number in 0..partitions {
                side.push(input.execute(number, Arc::clone(context))?);
            }
            inputs.push(side);
        }
        let options = ReplaceChildrenOptions::new(ChildrenPropertiesMode::Keep);
        let merge = Arc::clone(&self.node).replace_children(inputs, options)?;
        let rows = merge.execute(partition, unlimited(context.session_config()))?;
        merge.metrics().unwrap_or_default().iter().for_each(|metric| self.metrics.register(Arc::clone(metric)));
        Ok(rows)
    }
}

impl DisplayAs for SpillingSortExec {
    fn fmt_as(&self, kind: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.node.fmt_as(kind, f)
    }
}

impl ExecutionPlan for SpillingSortExec {
    plan_methods!(node: name, properties, children, fetch, apply_expressions);

    fn downcast_delegate(&self) -> Option<&dyn ExecutionPlan> {
        Some(self.node.as_ref())
    }

    /// It shares the metrics, as DataFusion's sort does.
    fn replace_children(self: Arc<Self>, children: Vec<Plan>, options: ReplaceChildrenOptions) -> Result<Plan> {
        let node = Arc::clone(&self.node).replace_children(children, options)?;
        Ok(Arc::new(Self { node, needed: self.needed.clone(), metrics: self.metrics.clone() }))
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Plan>) -> Result<Plan> {
        self.replace_children(children, ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute))
    }

    fn reset_state(self: Arc<Self>) -> Result<Plan> {
        let (node, needed) = (Arc::clone(&self.node).reset_state()?, self.needed.clone());
        Ok(Arc::new(Self { node, needed, metrics: ExecutionPlanMetricsSet::new() }))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let rows = match self.node.downcast_ref::<SortExec>() {
            Some(sort) => self.sort(sort, partition, context)?,
            None => self.merge(partition, &context)?,
        };
        Ok(time_sliced(rows))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}
