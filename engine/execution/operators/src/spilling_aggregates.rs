//! Aggregations that go on whenever memory is refused
//! ([design](../../../../docs/design/query-operators.md#aggregations)). Pure; `spilling_aggregates/` reads and writes.
//!
//! Most functions are DataFusion's. Its operator needs more memory in order to spill, cannot spill without
//! keys, and reads thousands of groups back at once, however large they are.

mod aggregator;
mod batched;
mod buckets;
mod choices;
mod distinct_integers;
mod lists;
mod sorted_lists;
mod table;
#[cfg(test)]
mod tests;
mod wide_states;

use std::sync::Arc;

use datafusion::common::internal_err;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode};
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::{ChildrenPropertiesMode, ExecutionPlan, InputOrderMode, ReplaceChildrenOptions};
use futures::{StreamExt, TryStreamExt, stream};

use self::aggregator::Aggregation;
use crate::spill_files::unlimited;
use crate::spilling::{Batches, Operator, Plan, Resources, SpillingExec};

/// The plan, with aggregations that need memory only for one group at a time. They yield by themselves.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub fn put(plan: Plan) -> Result<Plan> {
    plan.transform_up(|node| Ok(wrap(&node).map_or(Transformed::no(node), Transformed::yes))).data()
}

/// As [`put`], for one node without its input. `None` when it stays as it is.
pub(crate) fn wrap(node: &Plan) -> Option<Plan> {
    SpillingExec::wrap(node, choose)
}

/// Whether the function keeps the states of all groups in arrays. Otherwise it has an accumulator for each group.
pub fn is_vectorized(function: &AggregateFunctionExpr) -> bool {
    function.groups_accumulator_supported() || table::own_accumulator(function).is_ok_and(|own| own.is_some())
}

fn choose(node: &Plan) -> Option<Operator> {
    let plan = node.downcast_ref::<AggregateExec>()?;
    let keeps_order = if *plan.input_order_mode() == InputOrderMode::Linear {
        plan.properties().output_ordering().is_none()
    } else {
        // `0.0` and `-0.0` are two runs, but one group.
        let is_exact = |key: &PhysicalExprRef| {
            key.data_type(&plan.input().schema()).is_ok_and(|kind| !kind.is_floating() && !kind.is_nested())
        };
        plan.group_expr().is_single() && sorted_keys(plan).iter().all(is_exact)
    };
    let can_spill =
        !plan.group_expr().is_true_no_grouping() || plan.aggr_expr().iter().any(|function| is_distinct_count(function));
    let is_usual = plan.limit_options().is_none() && *plan.mode() != AggregateMode::PartialReduce;
    (keeps_order && can_spill && is_usual).then_some(execute as Operator)
}

fn execute(node: &Plan, input: SendableRecordBatchStream, resources: Resources) -> Result<Batches> {
    let Some(plan) = node.downcast_ref::<AggregateExec>() else { return internal_err!("expected an aggregation") };
    let memory = Arc::new(resources.spillable());
    let aggregation = Aggregation { plan: Arc::new(plan.clone()), output: plan.schema(), resources, memory, depth: 0 };
    Ok(stream::once(start(aggregation, input)).try_flatten().boxed())
}

async fn start(aggregation: Aggregation, mut input: SendableRecordBatchStream) -> Result<Batches> {
    while let Some(batch) = input.try_next().await? {
        if batch.num_rows() > 0 {
            return aggregation.run(stream::iter([Ok(batch)]).chain(input).boxed());
        }
    }
    // Without keys there is a group even without rows, which DataFusion's operator makes.
    let nothing: Plan = Arc::new(EmptyExec::new(aggregation.plan.input().schema()));
    let options = ReplaceChildrenOptions::new(ChildrenPropertiesMode::Keep);
    let plan = aggregation.plan.replace_children(vec![nothing], options)?;
    Ok(plan.execute(0, unlimited(aggregation.resources.context.session_config()))?.boxed())
}

/// The keys by which the input is sorted.
fn sorted_keys(plan: &AggregateExec) -> Vec<PhysicalExprRef> {
    let keys = plan.group_expr().input_exprs();
    match plan.input_order_mode() {
        InputOrderMode::Linear => Vec::new(),
        InputOrderMode::PartiallySorted(sorted) => sorted.iter().filter_map(|at| keys.get(*at).cloned()).collect(),
        InputOrderMode::Sorted => keys,
    }
}

/// Its state is one list, and its result the number of different items other than NULL.
fn is_distinct_count(function: &AggregateFunctionExpr) -> bool {
    let name = function.fun().name();
    name == "lake_distinct_count" || (name == "count" && function.is_distinct())
}
