//! A node that physical rules do not know, so they move no filter or projection through it. Pure.
//!
//! Never here: where barriers go.

use std::fmt;
use std::sync::Arc;

use datafusion::common::Statistics;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::{ChildStats, DisplayAs, DisplayFormatType, ExecutionPlan, StatisticsArgs};
use lake_engine_base::plan_methods;
use lake_engine_base::wire_node::only_input;

type Plan = Arc<dyn ExecutionPlan>;

/// What a barrier stops. It has no encoding, so the code that inserts one must remove it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BarrierKind {
    /// Filters and projections.
    Expressions,
    /// Sorts, too.
    Sorts,
}

impl BarrierKind {
    /// A barrier that has the rows of `input` in their order.
    pub fn insert_above(self, input: Plan) -> Plan {
        Arc::new(BarrierExec { input, kind: self })
    }

    /// The plan without the barriers of this kind.
    ///
    /// # Errors
    /// Those of nodes that get other inputs.
    pub fn remove_from(self, plan: Plan) -> Result<Plan> {
        let opened = plan.transform_up(|node| match node.downcast_ref::<BarrierExec>() {
            Some(barrier) if barrier.kind == self => Ok(Transformed::yes(Arc::clone(&barrier.input))),
            _ => Ok(Transformed::no(node)),
        });
        opened.data()
    }
}

#[derive(Debug)]
struct BarrierExec {
    input: Plan,
    kind: BarrierKind,
}

impl DisplayAs for BarrierExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl ExecutionPlan for BarrierExec {
    plan_methods!(input: properties);
    plan_methods!(no_expressions);

    fn name(&self) -> &'static str {
        "BarrierExec"
    }

    fn children(&self) -> Vec<&Plan> {
        vec![&self.input]
    }

    /// Sorts move below any node that says so.
    fn maintains_input_order(&self) -> Vec<bool> {
        vec![self.kind != BarrierKind::Sorts]
    }

    fn benefits_from_input_partitioning(&self) -> Vec<bool> {
        vec![false]
    }

    fn child_stats_requests(&self, partition: Option<usize>) -> Vec<ChildStats> {
        vec![ChildStats::At(partition)]
    }

    fn statistics_from_inputs(&self, inputs: &[Arc<Statistics>], _: &StatisticsArgs) -> Result<Arc<Statistics>> {
        Ok(inputs.first().cloned().unwrap_or_else(|| Arc::new(Statistics::new_unknown(&self.input.schema()))))
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Plan>) -> Result<Plan> {
        Ok(Arc::new(Self { input: only_input(self.name(), &children)?, kind: self.kind }))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        self.input.execute(partition, context)
    }
}
