//! Columns that DataFusion takes for constants behind a filter, and leaves out of every order. Pure.
//!
//! It solves `x + 1024.0 = 1025.5` for a float `x` as if nothing were rounded. And it solves `k <= 0` by the
//! bounds of the table, which a plan on the cluster no longer has, so a window there refuses its input. It does not look into calls.
//!
//! ```text
//! FilterExec: k <= 0   ──►   FilterExec: lake_varying(k <= 0)
//! ```

use std::sync::Arc;

use arrow::datatypes::Schema;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_expr::expressions::BinaryExpr;
use datafusion::physical_expr::intervals::utils::check_support;
use datafusion::physical_expr::utils::collect_columns;
use datafusion::physical_expr::{PhysicalExprRef, conjunction, split_conjunction};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::filter::{FilterExec, FilterExecBuilder};
use datafusion::physical_plan::sorts::sort::SortExec;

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
        // A scan cannot apply a call in the place of its filter, so true constants stay known where no order rests on them.
        let has_order = plan
            .exists(|node| Ok(node.is::<SortExec>() || node.required_input_ordering().iter().any(Option::is_some)))?;
        let hidden = plan.transform_up(|node| {
            let Some(filter) = node.downcast_ref::<FilterExec>() else { return Ok(Transformed::no(node)) };
            let bounded = if has_order { constant_by_bounds(filter)? } else { Vec::new() };
            Ok(hide_conditions(filter, &bounded, config)?.map_or(Transformed::no(node), Transformed::yes))
        });
        hidden.data()
    }
}

fn hide_conditions(filter: &FilterExec, bounded: &[PhysicalExprRef], config: &ConfigOptions) -> Result<Option<Plan>> {
    let (schema, mut is_changed) = (filter.input().schema(), false);
    let mut conditions: Vec<PhysicalExprRef> = split_conjunction(filter.predicate()).into_iter().cloned().collect();
    for condition in &mut conditions {
        if check_support(condition, &schema)
            && condition.exists(|part| Ok(bounded.contains(part) || rounds(part, &schema)?))?
        {
            *condition = varying(Arc::clone(condition), condition.return_field(&schema)?, config);
            is_changed = true;
        }
    }
    if !is_changed {
        return Ok(None);
    }
    Ok(Some(Arc::new(FilterExecBuilder::from(filter).with_predicate(conjunction(conditions)).build()?)))
}

/// The columns of the condition that are constant only by the statistics of the input.
fn constant_by_bounds(filter: &FilterExec) -> Result<Vec<PhysicalExprRef>> {
    let (predicate, input) = (filter.predicate(), filter.input());
    if filter.properties().eq_properties.constants().is_empty() || !check_support(predicate, &input.schema()) {
        return Ok(Vec::new());
    }
    let over = |input: Plan| FilterExec::try_new(Arc::clone(predicate), input);
    let with_bounds = over(Arc::clone(input))?;
    let without_bounds = over(Arc::new(EmptyExec::new(input.schema())))?;
    let is_constant = |plan: &dyn ExecutionPlan, column: &PhysicalExprRef| {
        plan.properties().eq_properties.is_expr_constant(column).is_some()
    };
    let columns = collect_columns(predicate).into_iter().map(|column| Arc::new(column) as PhysicalExprRef);
    Ok(columns
        .filter(|column| {
            is_constant(&with_bounds, column)
                && !is_constant(&without_bounds, column)
                && !is_constant(input.as_ref(), column)
        })
        .collect())
}

/// Whether different inputs may give one result.
fn rounds(part: &PhysicalExprRef, schema: &Schema) -> Result<bool> {
    Ok(part.is::<BinaryExpr>() && part.data_type(schema)?.is_floating())
}
