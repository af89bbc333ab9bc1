//! Finds aggregates, window functions and generators that no SELECT has planned, as in ON. Pure.

use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan};
use lake_syntax::PlanId;

use super::inspect::contains;
use crate::resolver::state::Resolver;

impl Resolver<'_> {
    pub(in crate::resolver) fn check_calls_are_planned(&self, at: PlanId, plan: &LogicalPlan) -> Result<()> {
        plan.apply_with_subqueries(|operator| match operator {
            LogicalPlan::Aggregate(_) | LogicalPlan::Window(_) => Ok(TreeNodeRecursion::Continue),
            _ => operator.apply_expressions(|expr| {
                let message = if contains(expr, |node| matches!(node, Expr::AggregateFunction(_))) {
                    "an aggregate can stand only in SELECT, HAVING and ORDER BY of the query that groups its columns"
                } else if contains(expr, |node| matches!(node, Expr::WindowFunction(_) | Expr::Unnest(_))) {
                    "a window function, a function with a seed or a generator cannot stand here: make a column of it first"
                } else {
                    return Ok(TreeNodeRecursion::Continue);
                };
                Err(self.error(at, "UNSUPPORTED_EXPR_FOR_OPERATOR", message))
            }),
        })?;
        Ok(())
    }
}
