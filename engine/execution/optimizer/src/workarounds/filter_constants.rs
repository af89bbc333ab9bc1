//! Conditions on a rounded value: `CAST(price AS INT) = 1`, `id DIV 4 = 1`. Pure.
//!
//! DataFusion solves them for the column as if nothing were rounded, takes the column for a constant, and leaves it out of every
//! order. It does not look into calls.

use std::sync::Arc;

use arrow::datatypes::Schema;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::Operator;
use datafusion::physical_expr::expressions::{BinaryExpr, CastExpr};
use datafusion::physical_expr::intervals::utils::check_support;
use datafusion::physical_expr::{PhysicalExprRef, conjunction, split_conjunction};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::filter::{FilterExec, FilterExecBuilder};

use super::padded_constants::varying;

type Plan = Arc<dyn ExecutionPlan>;

/// Puts such conditions into a call. It must come before the rules that read statistics or leave out sorts.
#[derive(Debug)]
pub struct FilterConstants;

impl PhysicalOptimizerRule for FilterConstants {
    fn name(&self) -> &'static str {
        "filter_constants"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Plan, config: &ConfigOptions) -> Result<Plan> {
        plan.transform_up(|node| hide_rounding(node, config)).data()
    }
}

fn hide_rounding(node: Plan, config: &ConfigOptions) -> Result<Transformed<Plan>> {
    let Some(filter) = node.downcast_ref::<FilterExec>() else { return Ok(Transformed::no(node)) };
    let (schema, mut is_changed) = (filter.input().schema(), false);
    let mut conditions: Vec<PhysicalExprRef> = split_conjunction(filter.predicate()).into_iter().cloned().collect();
    for condition in &mut conditions {
        if check_support(condition, &schema) && condition.exists(|part| rounds(part, &schema))? {
            *condition = varying(Arc::clone(condition), condition.return_field(&schema)?, config);
            is_changed = true;
        }
    }
    if !is_changed {
        return Ok(Transformed::no(node));
    }
    Ok(Transformed::yes(Arc::new(FilterExecBuilder::from(filter).with_predicate(conjunction(conditions)).build()?)))
}

/// Whether different inputs may give one result.
fn rounds(part: &PhysicalExprRef, schema: &Schema) -> Result<bool> {
    if let Some(cast) = part.downcast_ref::<CastExpr>() {
        return Ok(!cast.is_bigger_cast(&cast.expr().data_type(schema)?));
    }
    match part.downcast_ref::<BinaryExpr>() {
        Some(both) => Ok(*both.op() == Operator::Divide || part.data_type(schema)?.is_floating()),
        None => Ok(false),
    }
}
