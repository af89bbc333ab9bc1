//! Finds structs that must have one type, and whose fields are in different orders. Pure.
//!
//! DataFusion pairs these fields by name, and Spark refuses the query.

use std::cell::LazyCell;

use arrow::datatypes::DataType;
use datafusion::common::DFSchema;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::utils::merge_schema;
use datafusion::logical_expr::{Expr, ExprSchemable, LogicalPlan};

/// Functions that give their arguments, or the items of these, one type. So do all whose names begin with `array_`.
const UNIFYING: [&str; 11] =
    ["array", "arrays_overlap", "case", "coalesce", "concat", "greatest", "if", "least", "map_concat", "nvl", "nvl2"];

/// Whether a plan has such structs, before its types are coerced.
///
/// # Errors
/// None that a query can cause.
pub fn has_reordered_structs(plan: &LogicalPlan) -> Result<bool> {
    let walk = plan.apply_with_subqueries(|node| {
        let schema = LazyCell::new(|| merge_schema(&node.inputs()));
        let is_found = match node {
            // Only INTERSECT and EXCEPT have keys this early.
            LogicalPlan::Join(join) => join.on.iter().any(|(left, right)| {
                let kinds = left.get_type(join.left.schema()).ok().zip(right.get_type(join.right.schema()).ok());
                kinds.is_some_and(|(left, right)| is_reordered(&left, &right))
            }),
            LogicalPlan::Values(rows) => rows
                .values
                .iter()
                .flatten()
                .any(|value| matches!(value, Expr::Cast(cast) if differ([value, cast.expr.as_ref()], &schema))),
            _ => false,
        };
        node.apply_expressions(|value| {
            let is_found = is_found
                || value.exists(|part| Ok(unified_arguments(part).is_some_and(|values| differ(values, &schema))))?;
            Ok(if is_found { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
        })
    })?;
    Ok(walk == TreeNodeRecursion::Stop)
}

fn unified_arguments(value: &Expr) -> Option<&[Expr]> {
    let Expr::ScalarFunction(call) = value else { return None };
    let name = call.name().trim_start_matches("spark_");
    (UNIFYING.contains(&name) || name.starts_with("array_")).then_some(call.args.as_slice())
}

fn differ<'a>(values: impl IntoIterator<Item = &'a Expr>, schema: &DFSchema) -> bool {
    let mut kinds = values.into_iter().filter_map(|value| value.get_type(schema).ok()).filter(DataType::is_nested);
    kinds.next().is_some_and(|first| kinds.any(|kind| is_reordered(&first, &kind)))
}

pub(super) fn is_reordered(one: &DataType, other: &DataType) -> bool {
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
