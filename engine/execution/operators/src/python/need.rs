//! Where a plan can run, by the functions in Python that it has. Pure, but for `record_accumulator_updates`.

use std::sync::Arc;

use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::physical_expr::ScalarFunctionExpr;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::repartition::RepartitionExec;
use lake_engine_base::Result;

use super::{Called, Pool, PythonMapExec, Ready};

/// A function is in the plan of each task, with all the values that it refers to.
pub const MOST_BYTES: usize = 32 << 20;
/// Of all calls together, so that the plan fits a message.
const MAX_PLAN_BYTES: usize = 4 * MOST_BYTES;

/// What a plan asks of the place where it runs, from the least to the most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Need {
    /// It has no such functions.
    Nothing,
    /// Workers with a Python can run it.
    Python,
    /// One of its functions cannot travel.
    Gateway,
}

/// Of a plan that is opened.
///
/// # Errors
/// Those of nodes that do not show their expressions.
pub fn need(plan: &Arc<dyn ExecutionPlan>) -> Result<Need> {
    let (mut found, mut all_bytes) = (Need::Nothing, 0);
    for_each_function(plan, &mut |node, function| {
        all_bytes += function.bytes();
        // Ballista writes the keys of a shuffle with a codec of its own, which knows functions by name only.
        let stays = function.bytes() > MOST_BYTES || all_bytes > MAX_PLAN_BYTES || node.is::<RepartitionExec>();
        found = found.max(if stays { Need::Gateway } else { Need::Python });
    })?;
    Ok(found)
}

/// Gives the program of a plan's functions what they have added to its accumulators on workers.
///
/// # Errors
/// Those of the disk.
pub fn record_accumulator_updates(plan: &Arc<dyn ExecutionPlan>, updates: &[u8]) -> Result<()> {
    if updates.is_empty() {
        return Ok(());
    }
    let mut pool = None;
    for_each_function(plan, &mut |_, function| pool.clone_from(&function.pool))?;
    pool.map_or(Ok(()), |pool: Pool| pool.record_accumulator_updates(updates))
}

fn for_each_function(plan: &Arc<dyn ExecutionPlan>, visit: &mut dyn FnMut(&dyn ExecutionPlan, &Ready)) -> Result<()> {
    if let Some(node) = plan.downcast_ref::<PythonMapExec>() {
        visit(plan.as_ref(), &node.function);
    }
    plan.apply_expressions(&mut |expression| {
        expression.apply(|part| {
            let call = part.downcast_ref::<ScalarFunctionExpr>();
            if let Some(called) = call.and_then(|call| call.fun().inner().downcast_ref::<Called>()) {
                visit(plan.as_ref(), &called.function);
            }
            Ok(TreeNodeRecursion::Continue)
        })
    })?;
    plan.children().into_iter().try_for_each(|child| for_each_function(child, visit))
}
