//! Where a plan can run, by the functions in Python that it has. Pure.

use std::sync::Arc;

use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::physical_expr::{PhysicalExpr, ScalarFunctionExpr};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::repartition::RepartitionExec;
use lake_engine_base::Result;

use super::{Called, PythonMapExec, Ready};

/// A function is in the plan of each task, with all the values that it refers to.
pub const MOST_BYTES: usize = 4 << 20;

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
    let mut found = plan.downcast_ref::<PythonMapExec>().map_or(Need::Nothing, |node| of_function(&node.function));
    plan.apply_expressions(&mut |expression| {
        found = found.max(of_expression(expression));
        Ok(TreeNodeRecursion::Continue)
    })?;
    // Ballista writes the keys of a shuffle with a codec of its own, which knows functions by name only.
    if found == Need::Python && plan.is::<RepartitionExec>() {
        return Ok(Need::Gateway);
    }
    for child in plan.children() {
        found = found.max(need(child)?);
    }
    Ok(found)
}

fn of_expression(expression: &Arc<dyn PhysicalExpr>) -> Need {
    let call = expression.downcast_ref::<ScalarFunctionExpr>();
    let called = call.and_then(|call| call.fun().inner().downcast_ref::<Called>());
    let own = called.map_or(Need::Nothing, |called| of_function(&called.function));
    expression.children().into_iter().map(of_expression).fold(own, Need::max)
}

fn of_function(function: &Ready) -> Need {
    if function.message.len() > MOST_BYTES { Need::Gateway } else { Need::Python }
}
