//! Bounds the bytes of batches where operators multiply them: in functions such as `repeat`, in `unnest`, and in cross joins. Edge.
//!
//! DataFusion sizes batches by rows. Here such an operator gets its input in slices, and the filters and exchanges
//! above it do not put the slices together again.

mod expressions;
mod slices;
mod unnest;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::execution_plan::Boundedness;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::unnest::{ListUnnest, UnnestExec};
use datafusion::physical_plan::{
    ChildrenPropertiesMode, DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties, ReplaceChildrenOptions,
};
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::large_values::batch_bytes;
use lake_engine_base::plan_methods;

use self::expressions::LargeExpressions;
use self::slices::sliced;
use crate::coalesce::coalesced;
use crate::yielding::time_sliced;

type Plan = Arc<dyn ExecutionPlan>;

/// The plan with bounded batches. Its shape, names, types and metrics stay as they are.
///
/// # Errors
/// Those of nodes that are rebuilt over other inputs.
pub fn put(plan: Plan) -> Result<Plan> {
    Ok(rewrite(plan)?.0.data)
}

/// Also says whether the node may give rows that an operator has made wide.
fn rewrite(plan: Plan) -> Result<(Transformed<Plan>, bool)> {
    if plan.name().ends_with("ScanExec") {
        return Ok((Transformed::no(plan), false));
    }
    let mut has_wide_input = false;
    let rebuilt = plan.map_children(|input| {
        let (input, is_wide) = rewrite(input)?;
        has_wide_input |= is_wide;
        Ok(input)
    })?;
    let node = &rebuilt.data;
    let passes_batches = node.is::<ProjectionExec>()
        || node.is::<CoalescePartitionsExec>()
        || node.name() == "UnionExec"
        || node.name().ends_with("LimitExec");
    let bounded = bound(node, has_wide_input)?;
    let is_wide = (bounded.is_some() || (has_wide_input && passes_batches))
        && node.schema().fields().iter().any(|field| !field.data_type().is_primitive());
    Ok((bounded.map_or(rebuilt, Transformed::yes), is_wide))
}

/// `None` for a node that needs no bounds.
fn bound(node: &Plan, has_wide_input: bool) -> Result<Option<Plan>> {
    let steps = input_steps(node, has_wide_input)?;
    let uncoalesced = if has_wide_input { without_coalescing(node)? } else { None };
    if steps.is_empty() && uncoalesced.is_none() {
        return Ok(None);
    }
    let step = if uncoalesced.is_some() || is_unordered_exchange(node) { Step::Coalesce } else { Step::Pass };
    let mut running = uncoalesced.unwrap_or_else(|| Arc::clone(node));
    if !steps.is_empty() {
        let inputs = node.children().into_iter().zip(steps).map(|(input, step)| with_step(input, step)).collect();
        running = running.replace_children(inputs, ReplaceChildrenOptions::new(ChildrenPropertiesMode::Keep))?;
    }
    let properties = Arc::clone(node.properties());
    Ok(Some(Arc::new(BoundedExec { node: Arc::clone(node), running, properties, step, has_wide_input })))
}

/// One step for each input, or none at all.
fn input_steps(node: &Plan, has_wide_input: bool) -> Result<Vec<Step>> {
    if let Some(unnest) = node.downcast_ref::<UnnestExec>() {
        return Ok(vec![Step::SliceLists(unnest.list_column_indices().into())]);
    }
    let has_variable_width =
        |input: &&Plan| input.schema().fields().iter().any(|field| !field.data_type().is_primitive());
    if node.name() == "CrossJoinExec" && node.children().iter().any(has_variable_width) {
        let widest = Arc::new(AtomicUsize::new(0));
        return Ok(vec![Step::MeasureBuildSide(Arc::clone(&widest)), Step::SliceProbeSide(widest)]);
    }
    if has_wide_input && is_unordered_exchange(node) {
        return Ok(vec![Step::Unbounded]);
    }
    Ok(LargeExpressions::find(node)?.map(Arc::new).map(Step::SliceArguments).into_iter().collect())
}

fn is_unordered_exchange(node: &Plan) -> bool {
    let exchange = node.downcast_ref::<RepartitionExec>();
    exchange.is_some_and(|exchange| !exchange.preserve_order())
}

/// With a target of one row, these nodes hand on each batch as it is.
#[expect(deprecated, reason = "plans carry this node above cross joins")]
fn without_coalescing(node: &Plan) -> Result<Option<Plan>> {
    use datafusion::physical_plan::coalesce_batches::CoalesceBatchesExec;
    if let Some(filter) = node.downcast_ref::<FilterExec>() {
        return Ok(Some(Arc::new(filter.with_batch_size(1)?)));
    }
    let Some(coalesce) = node.downcast_ref::<CoalesceBatchesExec>() else { return Ok(None) };
    Ok(Some(Arc::new(CoalesceBatchesExec::new(Arc::clone(coalesce.input()), 1).with_fetch(node.fetch()))))
}

fn with_step(input: &Plan, step: Step) -> Plan {
    let mut properties = Arc::clone(input.properties());
    if matches!(step, Step::Unbounded) {
        let unbounded = Boundedness::Unbounded { requires_infinite_memory: false };
        properties = Arc::new(properties.as_ref().clone().with_boundedness(unbounded));
    }
    Arc::new(BoundedExec {
        node: Arc::clone(input),
        running: Arc::clone(input),
        properties,
        step,
        has_wide_input: false,
    })
}

/// What is done to the batches of a node.
#[derive(Clone)]
enum Step {
    Pass,
    /// Nothing, but the node claims to have no end. Only then does an exchange not wait for a full batch.
    Unbounded,
    Coalesce,
    SliceArguments(Arc<LargeExpressions>),
    SliceLists(Arc<[ListUnnest]>),
    /// Notes the bytes of the widest row. A cross join reads its build side first.
    MeasureBuildSide(Arc<AtomicUsize>),
    /// A cross join repeats one row of its build side for each row of such a slice.
    SliceProbeSide(Arc<AtomicUsize>),
}

/// To all that look at the plan it is `node` itself.
struct BoundedExec {
    node: Plan,
    /// The same, over inputs that have steps of their own.
    running: Plan,
    properties: Arc<PlanProperties>,
    step: Step,
    has_wide_input: bool,
}

impl fmt::Debug for BoundedExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.node, f)
    }
}

impl DisplayAs for BoundedExec {
    fn fmt_as(&self, kind: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.node.fmt_as(kind, f)
    }
}

impl ExecutionPlan for BoundedExec {
    plan_methods!(node: name, children, fetch, apply_expressions, child_stats_requests, statistics_from_inputs);
    plan_methods!(running: metrics);

    fn downcast_delegate(&self) -> Option<&dyn ExecutionPlan> {
        Some(self.node.as_ref())
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn replace_children(self: Arc<Self>, children: Vec<Plan>, options: ReplaceChildrenOptions) -> Result<Plan> {
        let node = Arc::clone(&self.node).replace_children(children, options)?;
        Ok(bound(&node, self.has_wide_input)?.unwrap_or(node))
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Plan>) -> Result<Plan> {
        self.replace_children(children, ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute))
    }

    fn reset_state(self: Arc<Self>) -> Result<Plan> {
        let node = Arc::clone(&self.node).reset_state()?;
        Ok(bound(&node, self.has_wide_input)?.unwrap_or(node))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let batch_rows = context.session_config().batch_size();
        let rows = self.running.execute(partition, context)?;
        let schema = rows.schema();
        let batches = match self.step.clone() {
            Step::Pass | Step::Unbounded => return Ok(rows),
            Step::Coalesce => coalesced(rows, batch_rows),
            Step::SliceArguments(expressions) => sliced(rows, move |slice| expressions.bytes(slice)),
            Step::SliceLists(lists) => unnest::sliced_lists(rows, lists),
            Step::MeasureBuildSide(widest) => {
                let measured = rows.inspect_ok(move |batch| {
                    let widths = (0..batch.num_rows()).map(|row| batch_bytes(batch, row..row + 1));
                    widest.fetch_max(widths.max().unwrap_or(0), Ordering::Relaxed);
                });
                measured.boxed()
            }
            Step::SliceProbeSide(widest) => {
                sliced(rows, move |slice| slice.num_rows().saturating_mul(widest.load(Ordering::Relaxed)))
            }
        };
        Ok(time_sliced(Box::pin(RecordBatchStreamAdapter::new(schema, batches))))
    }
}
