//! Filters that the scan below them applies in their place. Pure.
//!
//! Such a scan gives only matching rows, and placeholders for the columns that nothing but the filter reads. The filter stays in the
//! plan, because masters find the figures of operators by its shape, and nodes above rely on the constants that it promises.

use std::any::Any;
use std::fmt;
use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::{Column, lit};
use datafusion::physical_expr::utils::collect_columns;
use datafusion::physical_plan::filter::{FilterExec, FilterExecBuilder};
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan};
use lake_engine_base::plan_methods;
use lake_engine_base::wire_node::only_input;

use super::DeltaFilesScanExec;
use super::conditions::{ExactFilter, cannot_fail};

type Plan = Arc<dyn ExecutionPlan>;

/// The plan with such filters. For the process that runs it, since they do not travel.
///
/// # Errors
/// Those of nodes that are rebuilt over other inputs.
pub fn put(plan: Plan) -> Result<Plan> {
    plan.transform_up(|node| Ok(move_into_scan(&node)?.map_or(Transformed::no(node), Transformed::yes))).data()
}

/// Whether the node is a filter that its scan applies.
pub(super) fn is_applied(node: &Plan) -> bool {
    (node.as_ref() as &dyn Any).is::<AppliedFilterExec>()
}

fn move_into_scan(node: &Plan) -> Result<Option<Plan>> {
    let Some(filter) = node.downcast_ref::<FilterExec>().filter(|_| node.downcast_delegate().is_none()) else {
        return Ok(None);
    };
    let Some(scan) = filter.input().downcast_ref::<DeltaFilesScanExec>() else { return Ok(None) };
    let (layout, predicate) = (scan.layout(), filter.predicate());
    let is_flat = |position: usize| layout.stored_field(position).is_some_and(|field| !field.data_type().is_nested());
    let is_stored = collect_columns(predicate).iter().all(|column| is_flat(column.index()));
    if !is_stored || !layout.has_blocks() || scan.fetch().is_some() || !cannot_fail(predicate, &layout.output) {
        return Ok(None);
    }
    let rename = |part: PhysicalExprRef| {
        let position = part.downcast_ref::<Column>().map(Column::index);
        let renamed = position.and_then(|at| Some(Column::new(layout.stored_field(at)?.name(), at)));
        Ok(renamed.map_or(Transformed::no(part), |column| Transformed::yes(Arc::new(column) as _)))
    };
    let exact =
        ExactFilter { predicate: predicate.clone().transform(rename)?.data, output: filter.projection().clone() };
    AppliedFilterExec::wrap(filter, Arc::new(scan.with_exact_filter(exact))).map(Some)
}

/// It has the text and the properties of `filter`.
#[derive(Debug)]
struct AppliedFilterExec {
    /// It must never run: it would test the placeholders.
    filter: FilterExec,
    /// The same without its predicate.
    running: FilterExec,
}

impl AppliedFilterExec {
    fn wrap(filter: &FilterExec, scan: Plan) -> Result<Plan> {
        let filter = FilterExecBuilder::from(filter).with_input(scan).build()?;
        let running = FilterExecBuilder::from(&filter).with_predicate(lit(true)).build()?;
        Ok(Arc::new(Self { filter, running }))
    }
}

impl DisplayAs for AppliedFilterExec {
    fn fmt_as(&self, kind: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.filter.fmt_as(kind, f)
    }
}

impl ExecutionPlan for AppliedFilterExec {
    plan_methods!(filter: name, properties, children, fetch, apply_expressions);
    plan_methods!(running: metrics);

    fn downcast_delegate(&self) -> Option<&dyn ExecutionPlan> {
        Some(&self.running)
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Plan>) -> Result<Plan> {
        Self::wrap(&self.filter, only_input("a filter", &children)?)
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        self.running.execute(partition, context)
    }
}
