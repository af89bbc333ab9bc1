//! Finds subqueries and outer references. Pure.

use std::sync::Arc;

use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::common::{DFSchema, Spans};
use datafusion::error::Result;
use datafusion::logical_expr::expr::{Exists, InSubquery, SetComparison};
use datafusion::logical_expr::{Expr, LogicalPlan, Subquery};

use super::builders::replace;

/// A plan as a subquery. Its outer references include those with which its own subqueries reach beyond it.
pub fn subquery(plan: LogicalPlan) -> Subquery {
    Subquery { outer_ref_columns: outer_references(&plan), subquery: Arc::new(plan), spans: Spans::new() }
}

/// The references to columns that are not in the plan, each once.
pub fn outer_references(plan: &LogicalPlan) -> Vec<Expr> {
    let (mut found, mut nodes) = (Vec::new(), vec![plan]);
    while let Some(node) = nodes.pop() {
        let mut inputs = node.inputs();
        let (mut own, mut nested) = (Vec::new(), Vec::new());
        if let LogicalPlan::Join(join) = node
            && let LogicalPlan::Subquery(lateral) = join.right.as_ref()
        {
            nested = outer_references(&lateral.subquery);
            inputs.pop();
        }
        node_contains(node, &mut |part| {
            own.extend(matches!(part, Expr::OuterReferenceColumn(..)).then(|| part.clone()));
            nested.extend(as_subquery(part).into_iter().flat_map(|inner| outer_references(&inner.subquery)));
            false
        });
        nested.retain(|reference| !node.inputs().iter().any(|input| refers_to(reference, input.schema())));
        for reference in own.into_iter().chain(nested) {
            if !found.iter().any(|known| is_same_reference(known, &reference)) {
                found.push(reference);
            }
        }
        nodes.extend(inputs.into_iter().filter(|input| !matches!(input, LogicalPlan::SubqueryAlias(_))));
    }
    found
}

/// Two references to one column may differ in its nullability.
pub(super) fn is_same_reference(one: &Expr, other: &Expr) -> bool {
    matches!((one, other), (Expr::OuterReferenceColumn(_, one), Expr::OuterReferenceColumn(_, other)) if one == other)
}

/// Whether the expression has an outer reference to a column of `outer`.
pub(super) fn refers_to(expr: &Expr, outer: &DFSchema) -> bool {
    contains(expr, &mut |part| matches!(part, Expr::OuterReferenceColumn(_, column) if outer.has_column(column)))
}

/// The expression for a node that has the columns of `outer` in its input.
pub(super) fn localize(expr: Expr, outer: &DFSchema) -> Result<Expr> {
    replace(expr, &mut |part| match part {
        Expr::OuterReferenceColumn(_, column) if outer.has_column(column) => Some(Expr::Column(column.clone())),
        _ => None,
    })
}

pub(super) fn reads_only(expr: &Expr, schema: &DFSchema) -> bool {
    expr.column_refs().into_iter().all(|column| schema.has_column(column))
}

pub(super) fn as_subquery(expr: &Expr) -> Option<&Subquery> {
    match expr {
        Expr::ScalarSubquery(subquery)
        | Expr::Exists(Exists { subquery, .. })
        | Expr::InSubquery(InSubquery { subquery, .. })
        | Expr::SetComparison(SetComparison { subquery, .. }) => Some(subquery),
        _ => None,
    }
}

pub(super) fn has_subquery(expr: &Expr) -> bool {
    contains(expr, &mut |part| as_subquery(part).is_some())
}

/// Whether `wanted` is a part of the expression, or of the plans of its subqueries.
pub fn mentions(expr: &Expr, wanted: &Expr) -> bool {
    let is_in_node = |node: &LogicalPlan| Ok(node.expressions().iter().any(|expr| mentions(expr, wanted)));
    contains(expr, &mut |part| {
        part == wanted || as_subquery(part).is_some_and(|inner| inner.subquery.exists(is_in_node).unwrap_or(true))
    })
}

pub(super) fn contains(expr: &Expr, is_wanted: &mut dyn FnMut(&Expr) -> bool) -> bool {
    expr.exists(|part| Ok(is_wanted(part))).unwrap_or(true)
}

/// Searches the expressions of one node, without its inputs and the plans of its subqueries.
pub fn node_contains(node: &LogicalPlan, is_wanted: &mut dyn FnMut(&Expr) -> bool) -> bool {
    let search = node.apply_expressions(|expr| {
        Ok(if contains(expr, is_wanted) { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
    });
    !matches!(search, Ok(TreeNodeRecursion::Continue))
}

/// Searches the nodes of a plan and of its subqueries.
pub fn plan_contains(plan: &LogicalPlan, is_wanted: &mut dyn FnMut(&LogicalPlan) -> bool) -> bool {
    let search = plan.apply_with_subqueries(|node| {
        Ok(if is_wanted(node) { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
    });
    !matches!(search, Ok(TreeNodeRecursion::Continue))
}
