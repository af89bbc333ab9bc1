//! Which binary operators are comparisons. Pure.

use datafusion::logical_expr::Operator;

/// `=`, `<>`, `<`, `<=`, `>` and `>=`.
pub const fn is_comparison(operator: Operator) -> bool {
    matches!(operator, Operator::Eq | Operator::NotEq | Operator::Lt | Operator::LtEq | Operator::Gt | Operator::GtEq)
}

/// Also those that take NULL for a value.
pub const fn compares(operator: Operator) -> bool {
    is_comparison(operator) || matches!(operator, Operator::IsDistinctFrom | Operator::IsNotDistinctFrom)
}
