//! Makes one partition of several, in their order. Edge.
//!
//! ```text
//! CoalescePartitionsExec  ─►  OrderedCoalesceExec
//!   UnionExec                   UnionExec
//! ```

use std::fmt;
use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::limit::GlobalLimitExec;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties, SendableRecordBatchStream,
};
use lake_engine_base::plan_methods;
use lake_engine_base::wire_node::only_input;

use super::execute_in_order;

const NAME: &str = "OrderedCoalesceExec";

type Plan = Arc<dyn ExecutionPlan>;

/// A union has several partitions even in a [`super::serial`] plan. This has the nodes above it get them in order.
pub fn coalesce_in_order(plan: Plan) -> Result<Plan> {
    let replace = |node: Plan| {
        let Some(coalesce) = node.downcast_ref::<CoalescePartitionsExec>() else { return Ok(Transformed::no(node)) };
        let mut ordered: Plan =
            Arc::new(OrderedCoalesceExec { input: coalesce.input().clone(), properties: node.properties().clone() });
        if node.fetch().is_some() {
            ordered = Arc::new(GlobalLimitExec::new(ordered, 0, node.fetch()));
        }
        Ok(Transformed::yes(ordered))
    };
    Ok(plan.transform_up(replace)?.data)
}

#[derive(Debug)]
struct OrderedCoalesceExec {
    input: Plan,
    /// Those of the replaced node. Sorts above it leave out the keys that it knows to be constant, and windows check that.
    properties: Arc<PlanProperties>,
}

impl DisplayAs for OrderedCoalesceExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(NAME)
    }
}

impl ExecutionPlan for OrderedCoalesceExec {
    plan_methods!(no_expressions);

    fn name(&self) -> &'static str {
        NAME
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Plan> {
        vec![&self.input]
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Plan>) -> Result<Plan> {
        Ok(Arc::new(Self { input: only_input(NAME, &children)?, properties: self.properties.clone() }))
    }

    fn execute(&self, _: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        execute_in_order(self.input.clone(), context)
    }
}
