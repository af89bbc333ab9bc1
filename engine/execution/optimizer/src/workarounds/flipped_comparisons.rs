//! Comparisons that begin with their constant: `k = 1 AND 1 = k`, `k >= 1 AND 1 < k`. Pure.
//!
//! Where DataFusion moves a filter, it merges the comparisons of each column. It takes the first pair for a contradiction, and
//! keeps the weaker one of the second.

use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, Operator, binary_expr};

/// Puts the column first, in this filter and those right below it.
pub(super) fn normalize(plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    match plan {
        LogicalPlan::Filter(_) => {
            plan.map_expressions(column_first)?.transform_data(|plan| plan.map_children(normalize))
        }
        other => Ok(Transformed::no(other)),
    }
}

fn column_first(condition: Expr) -> Result<Transformed<Expr>> {
    use Operator::{Eq, Gt, GtEq, Lt, LtEq};
    condition.transform_up(|node| match node {
        Expr::BinaryExpr(both)
            if matches!((&*both.left, &*both.right), (Expr::Literal(..), Expr::Column(_)))
                && let Some(swapped @ (Eq | Gt | GtEq | Lt | LtEq)) = both.op.swap() =>
        {
            Ok(Transformed::yes(binary_expr(*both.right, swapped, *both.left)))
        }
        other => Ok(Transformed::no(other)),
    })
}
