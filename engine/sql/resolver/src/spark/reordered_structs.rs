//! Finds structs that must have one type, and whose fields are in different orders. Pure.
//!
//! A cast of DataFusion pairs these fields by name, and Spark refuses the query.

use std::cell::LazyCell;

use arrow::datatypes::DataType;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::utils::merge_schema;
use datafusion::logical_expr::{Expr, ExprSchemable, LogicalPlan};

/// Whether a plan has such structs, before its types are coerced.
///
/// # Errors
/// None that a query can cause.
pub fn has_reordered_structs(plan: &LogicalPlan) -> Result<bool> {
    let walk = plan.apply_with_subqueries(|node| {
        let schema = LazyCell::new(|| merge_schema(&node.inputs()));
        let is_cast_by_name = |part: &Expr| {
            let Expr::Cast(cast) = part else { return false };
            let to = cast.field.data_type();
            to.is_nested()
                && !matches!(cast.expr.as_ref(), Expr::ScalarFunction(call) if call.name() == "spark_fields_by_name")
                && cast.expr.get_type(&*schema).is_ok_and(|from| is_reordered(&from, to))
        };
        node.apply_expressions(|value| {
            let is_found = value.exists(|part| Ok(is_cast_by_name(part)))?;
            Ok(if is_found { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
        })
    })?;
    Ok(walk == TreeNodeRecursion::Stop)
}

pub(crate) fn is_reordered(one: &DataType, other: &DataType) -> bool {
    match (one, other) {
        (DataType::List(item) | DataType::Map(item, _), other)
        | (other, DataType::List(item) | DataType::Map(item, _)) => is_reordered(item.data_type(), other),
        (DataType::Struct(ones), DataType::Struct(others)) => ones.iter().zip(others.iter()).any(|(one, other)| {
            let has_moved = one.name() != other.name() && others.find(one.name()).is_some();
            has_moved || is_reordered(one.data_type(), other.data_type())
        }),
        _ => false,
    }
}
