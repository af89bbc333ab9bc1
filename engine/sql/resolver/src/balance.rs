//! Chains of AND and OR as trees of logarithmic depth. Pure.

use datafusion::logical_expr::{Expr, Operator, binary_expr, lit};

/// Longer chains of AND or OR become balanced trees.
const MAX_CHAIN: usize = 32;

/// The AND or OR of the operands, in their order.
pub(crate) fn balanced(mut operands: Vec<Expr>, op: Operator) -> Expr {
    if operands.len() > MAX_CHAIN {
        let second = operands.split_off(operands.len() / 2);
        return binary_expr(balanced(operands, op), op, balanced(second, op));
    }
    operands.into_iter().reduce(|left, right| binary_expr(left, op, right)).unwrap_or_else(|| lit(op == Operator::And))
}
