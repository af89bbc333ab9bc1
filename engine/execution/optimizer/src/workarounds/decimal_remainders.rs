//! The fraction of a decimal: `price % 1`. Pure.
//!
//! DataFusion simplifies it to 0 where the decimal cannot be NULL. So it is the result of a call while DataFusion does that.

use datafusion::common::DFSchema;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, ExprSchemable, Operator};

use super::value_lists::opaque;

/// `value_lists::show` takes it back.
pub(super) fn hide(expression: Expr, schema: &DFSchema) -> Result<Transformed<Expr>> {
    let is_decimal = |value: &Expr| value.get_type(schema).is_ok_and(|data_type| data_type.is_decimal());
    expression.transform_up(|node| match node {
        Expr::BinaryExpr(both) if both.op == Operator::Modulo && is_decimal(&both.left) => {
            Ok(Transformed::yes(opaque(*both.left) % *both.right))
        }
        other => Ok(Transformed::no(other)),
    })
}
