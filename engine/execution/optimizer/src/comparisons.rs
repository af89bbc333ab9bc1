//! Which operators and conditions are comparisons. Pure.

use datafusion::common::tree_node::TreeNode;
use datafusion::logical_expr::Operator;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::{
    BinaryExpr, Column, InListExpr, IsNotNullExpr, IsNullExpr, Literal, NotExpr,
};

/// `=`, `<>`, `<`, `<=`, `>` and `>=`.
pub const fn is_comparison(operator: Operator) -> bool {
    matches!(operator, Operator::Eq | Operator::NotEq | Operator::Lt | Operator::LtEq | Operator::Gt | Operator::GtEq)
}

/// Also those that take NULL for a value.
pub const fn compares(operator: Operator) -> bool {
    is_comparison(operator) || matches!(operator, Operator::IsDistinctFrom | Operator::IsNotDistinctFrom)
}

/// Whether a part of the condition is something else than a comparison of columns and constants, so that it might fail.
pub fn does_more_than_compare(condition: &PhysicalExprRef) -> bool {
    let is_plain = |part: &PhysicalExprRef| match part.downcast_ref::<BinaryExpr>().map(BinaryExpr::op) {
        Some(Operator::And | Operator::Or | Operator::Eq | Operator::NotEq) => true,
        Some(Operator::Lt | Operator::LtEq | Operator::Gt | Operator::GtEq) => true,
        Some(_) => false,
        None => {
            let is_test = part.is::<InListExpr>() || part.is::<IsNullExpr>() || part.is::<IsNotNullExpr>();
            is_test || part.is::<NotExpr>() || part.is::<Column>() || part.is::<Literal>()
        }
    };
    condition.exists(|part| Ok(!is_plain(part))).unwrap_or(true)
}
