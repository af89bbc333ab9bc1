//! `IN (SELECT … HAVING …)` before the joins of its query: it leaves few rows, and DataFusion joins all of them first. Pure.

use std::sync::Arc;

use datafusion::common::JoinType;
use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, Join, LogicalPlan, Projection};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};
use lake_engine_base::switches::Switches;

/// Moves such a semi join below inner joins, to the side that has its columns.
#[derive(Debug)]
pub struct EarlySemiJoins;

impl OptimizerRule for EarlySemiJoins {
    fn name(&self) -> &str {
        "early_semi_joins"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::TopDown)
    }

    fn rewrite(&self, plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let LogicalPlan::Join(join) = &plan else { return Ok(Transformed::no(plan)) };
        let is_semi = join.join_type == JoinType::LeftSemi && join.filter.is_none();
        // Other subqueries may leave nearly all rows, and are better looked at when joins have left few.
        if !is_semi || !is_having(&join.right) || !Switches::of(&config.options()).early_semi_joins {
            return Ok(Transformed::no(plan));
        }
        match lowered(&join.left, join)? {
            Some(lowered) => Ok(Transformed::yes(lowered)),
            None => Ok(Transformed::no(plan)),
        }
    }
}

fn is_having(plan: &LogicalPlan) -> bool {
    match plan {
        LogicalPlan::SubqueryAlias(alias) => is_having(&alias.input),
        LogicalPlan::Projection(projection) => is_having(&projection.input),
        LogicalPlan::Filter(filter) => is_grouped(&filter.input),
        _ => false,
    }
}

fn is_grouped(plan: &LogicalPlan) -> bool {
    match plan {
        LogicalPlan::Projection(projection) => is_grouped(&projection.input),
        LogicalPlan::Aggregate(aggregate) => !aggregate.group_expr.is_empty(),
        _ => false,
    }
}

/// The plan with the semi join somewhere below it; none when there is no inner join that it could pass.
fn lowered(plan: &LogicalPlan, semi: &Join) -> Result<Option<LogicalPlan>> {
    match plan {
        LogicalPlan::Projection(projection) => {
            // What depends on chance may count the rows that it sees.
            let is_volatile = projection.expr.iter().any(Expr::is_volatile);
            if is_volatile || !semi.on.iter().all(|(key, _)| projection.expr.contains(key)) {
                return Ok(None);
            }
            let Some(input) = lowered(&projection.input, semi)? else { return Ok(None) };
            let (columns, schema) = (projection.expr.clone(), Arc::clone(&projection.schema));
            Ok(Some(LogicalPlan::Projection(Projection::try_new_with_schema(columns, Arc::new(input), schema)?)))
        }
        LogicalPlan::Join(join)
            if join.join_type == JoinType::Inner && !join.filter.as_ref().is_some_and(Expr::is_volatile) =>
        {
            let mut join = join.clone();
            let side = match (has_keys(&join.left, semi), has_keys(&join.right, semi)) {
                (true, false) => &mut join.left,
                (false, true) => &mut join.right,
                _ => return Ok(None),
            };
            let filtered = match lowered(side, semi)? {
                Some(lowered) => lowered,
                None => over(side, semi)?,
            };
            *side = Arc::new(filtered);
            Ok(Some(LogicalPlan::Join(join)))
        }
        _ => Ok(None),
    }
}

/// Whether all that the semi join compares are columns of the plan.
fn has_keys(plan: &LogicalPlan, semi: &Join) -> bool {
    semi.on.iter().all(|(key, _)| matches!(key, Expr::Column(column) if plan.schema().has_column(column)))
}

fn over(plan: &Arc<LogicalPlan>, semi: &Join) -> Result<LogicalPlan> {
    let (rows, keys, on) = (Arc::clone(plan), Arc::clone(&semi.right), semi.on.clone());
    let (kind, constraint, nulls) = (JoinType::LeftSemi, semi.join_constraint, semi.null_equality);
    Ok(LogicalPlan::Join(Join::try_new(rows, keys, on, None, kind, constraint, nulls, semi.null_aware)?))
}
