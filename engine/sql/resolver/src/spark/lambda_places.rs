//! Parameters of lambda functions have places after the columns of a row. The optimizer moves a projection onto a wider
//! input and leaves these places as they were, among the columns; this rule gives them their own again. Pure.

use std::sync::Arc;

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::{LambdaExpr, LambdaVariable};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::projection::ProjectionExec;

#[derive(Debug)]
pub(super) struct LambdaPlaces;

impl PhysicalOptimizerRule for LambdaPlaces {
    fn name(&self) -> &'static str {
        "spark_lambda_places"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Arc<dyn ExecutionPlan>, _: &ConfigOptions) -> Result<Arc<dyn ExecutionPlan>> {
        let placed = plan.transform_up(|node| {
            let projection = node.downcast_ref::<ProjectionExec>().map(placed).transpose()?.flatten();
            Ok(projection.map_or_else(|| Transformed::no(node), Transformed::yes))
        });
        placed.data()
    }
}

/// The projection with parameters in their places; `None` when it has no lambda function.
fn placed(projection: &ProjectionExec) -> Result<Option<Arc<dyn ExecutionPlan>>> {
    let width = projection.input().schema().fields().len();
    let mut items = projection.expr().to_vec();
    let mut has_lambda = false;
    for item in &mut items {
        if item.expr.exists(|part| Ok(part.is::<LambdaExpr>()))? {
            item.expr = with_places(&item.expr, width, &[])?;
            has_lambda = true;
        }
    }
    if !has_lambda {
        return Ok(None);
    }
    let schema = projection.schema();
    let placed = ProjectionExec::try_new_with_schema_metadata(items, projection.input().clone(), schema.as_ref())?;
    Ok(Some(Arc::new(placed)))
}

/// `known` has the places of the parameters around the expression, and `next` is the first one that is free.
fn with_places(
    expression: &Arc<dyn PhysicalExpr>,
    next: usize,
    known: &[(String, usize)],
) -> Result<Arc<dyn PhysicalExpr>> {
    if let Some(variable) = expression.downcast_ref::<LambdaVariable>() {
        let place = known.iter().rev().find(|(name, _)| name == variable.name()).map(|(_, place)| *place);
        let place = place.unwrap_or_else(|| variable.index());
        return Ok(Arc::new(LambdaVariable::new(place, variable.field().clone())));
    }
    let mut known = known.to_vec();
    let mut free = next;
    if let Some(lambda) = expression.downcast_ref::<LambdaExpr>() {
        known.extend(lambda.params().iter().cloned().zip(next..));
        free += lambda.params().len();
    }
    let children = expression.children().into_iter().map(|child| with_places(child, free, &known));
    let children = children.collect::<Result<Vec<_>>>()?;
    if children.is_empty() {
        return Ok(expression.clone());
    }
    expression.clone().with_new_children(children)
}
