//! A Python function in a filter gets only the rows that the other conditions have kept, as in Spark. Pure.
//!
//! Programs guard a function that way, and DataFusion computes all conditions of a filter for all rows of a batch:
//!
//! ```text
//! FilterExec: s IS NOT NULL AND is_digit(s)  ─►  FilterExec: is_digit(s)
//!                                                  FilterExec: s IS NOT NULL
//! ```

use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::config::ConfigOptions;
use datafusion::error::Result;
use datafusion::physical_expr::{PhysicalExprRef, ScalarFunctionExpr, conjunction, split_conjunction};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::filter::{FilterExec, FilterExecBuilder};
use lake_engine_operators::python::Called;

/// It must follow the rules that merge filters.
#[derive(Debug)]
pub(crate) struct PythonFilters;

impl PhysicalOptimizerRule for PythonFilters {
    fn name(&self) -> &'static str {
        "python_filters"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Arc<dyn ExecutionPlan>, _: &ConfigOptions) -> Result<Arc<dyn ExecutionPlan>> {
        plan.transform_up(split_filter).data()
    }
}

fn split_filter(node: Arc<dyn ExecutionPlan>) -> Result<Transformed<Arc<dyn ExecutionPlan>>> {
    let Some(filter) = node.downcast_ref::<FilterExec>() else { return Ok(Transformed::no(node)) };
    let (in_python, others): (Vec<_>, Vec<_>) =
        split_conjunction(filter.predicate()).into_iter().cloned().partition(has_python_call);
    if in_python.is_empty() || others.is_empty() {
        return Ok(Transformed::no(node));
    }
    let guard = FilterExecBuilder::new(conjunction(others), Arc::clone(filter.input()));
    let guard = Arc::new(guard.with_batch_size(filter.batch_size()).build()?);
    let filter = FilterExecBuilder::from(filter).with_predicate(conjunction(in_python)).with_input(guard).build()?;
    Ok(Transformed::yes(Arc::new(filter)))
}

fn has_python_call(condition: &PhysicalExprRef) -> bool {
    let is_call = |part: &PhysicalExprRef| Ok(ScalarFunctionExpr::try_downcast_func::<Called>(part.as_ref()).is_some());
    condition.exists(is_call).unwrap_or(true)
}
