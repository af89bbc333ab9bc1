//! What expressions contain, and when two of them mean the same. Pure.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::mem::{discriminant, take};

use datafusion::common::Column;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::logical_expr::expr::{Exists, InSubquery, SetComparison};
use datafusion::logical_expr::utils::split_binary_owned;
use datafusion::logical_expr::{BinaryExpr, Expr, Operator, Subquery, binary_expr};
use lake_engine_functions::BY_SEED;
use lake_syntax::{self as ast, ExprId, NodeId, Tree};

/// The nodes of expressions in the order of the text, without those of subqueries and those below a node that `is_leaf`.
pub(super) fn local_nodes(tree: &Tree, roots: &[ExprId], is_leaf: &dyn Fn(&ast::Expr) -> bool) -> Vec<ExprId> {
    let (mut found, mut stack) = (Vec::new(), roots.iter().rev().copied().map(NodeId::from).collect::<Vec<_>>());
    while let Some(node) = stack.pop() {
        let NodeId::Expr(id) = node else { continue };
        found.push(id);
        if !is_leaf(&tree[id]) {
            stack.extend(tree.children(node).into_iter().rev());
        }
    }
    found
}

/// Whether a node outside of subqueries is such a one.
pub(super) fn contains(expr: &Expr, is_wanted: fn(&Expr) -> bool) -> bool {
    expr.exists(|node| Ok(is_wanted(node))).unwrap_or_default()
}

/// The columns that an expression reads, also from within its subqueries.
pub(super) fn references(expr: &Expr) -> Vec<Column> {
    let mut found = Vec::new();
    let _ = expr.apply(|node| {
        found.extend(node.try_as_col().cloned());
        for reference in subquery(node).into_iter().flat_map(|subquery| &subquery.outer_ref_columns) {
            if let Expr::OuterReferenceColumn(_, column) = reference {
                found.push(column.clone());
            }
        }
        Ok(TreeNodeRecursion::Continue)
    });
    found
}

pub(super) fn subquery(node: &Expr) -> Option<&Subquery> {
    match node {
        Expr::ScalarSubquery(subquery)
        | Expr::Exists(Exists { subquery, .. })
        | Expr::InSubquery(InSubquery { subquery, .. })
        | Expr::SetComparison(SetComparison { subquery, .. }) => Some(subquery),
        _ => None,
    }
}

/// Whether it is an aggregate of the query that it stands in.
pub(super) fn is_aggregate(node: &Expr) -> bool {
    matches!(node, Expr::AggregateFunction(_)) && !is_outer_aggregate(node)
}

/// An aggregate of nothing but outer references belongs to the query that has these columns.
pub(super) fn is_outer_aggregate(node: &Expr) -> bool {
    matches!(node, Expr::AggregateFunction(_)) && node.contains_outer() && references(node).is_empty()
}

/// Whether it is a window function to users. `rand(7)` and `monotonically_increasing_id()` are such only in plans.
pub(super) fn is_window(node: &Expr) -> bool {
    let Expr::WindowFunction(call) = node else { return false };
    let has_keys = !call.params.order_by.is_empty() || !call.params.partition_by.is_empty();
    !call.fun.name().ends_with(BY_SEED) && (has_keys || call.fun.name() != "row_number")
}

pub(super) fn is_unnest(node: &Expr) -> bool {
    matches!(node, Expr::Unnest(_))
}

pub(super) fn is_constant(expr: &Expr) -> bool {
    !contains(expr, |node| {
        matches!(node, Expr::Column(_) | Expr::WindowFunction(_) | Expr::AggregateFunction(_))
            || node.is_volatile_node()
            || subquery(node).is_some()
    })
}

pub(super) fn fingerprint(expr: &Expr) -> u64 {
    let mut hasher = DefaultHasher::new();
    expr.hash(&mut hasher);
    hasher.finish()
}

/// Whether both are the same but for the order of commutative operands.
pub(super) fn semantic_eq(one: &Expr, other: &Expr) -> bool {
    one == other
        || (discriminant(one) == discriminant(other)
            && !matches!(one, Expr::Column(_) | Expr::Literal(..))
            && one.column_refs_counts() == other.column_refs_counts()
            && canonical(one) == canonical(other))
}

/// A form to compare, not to evaluate.
fn canonical(expr: &Expr) -> Expr {
    use Operator::{And, BitwiseAnd, BitwiseOr, BitwiseXor, Multiply, Or, Plus};
    let ordered = expr.clone().transform_up(|node| {
        Ok(Transformed::yes(match node {
            Expr::BinaryExpr(BinaryExpr {
                op: op @ (And | Or | Plus | Multiply | BitwiseAnd | BitwiseOr | BitwiseXor),
                ..
            }) => {
                let mut operands = split_binary_owned(node, op);
                operands.sort_by_cached_key(fingerprint);
                operands.into_iter().reduce(|left, right| binary_expr(left, op, right)).unwrap_or_default()
            }
            Expr::BinaryExpr(BinaryExpr { left, op, right }) => match op.swap() {
                Some(swapped) if fingerprint(&left) > fingerprint(&right) => binary_expr(*right, swapped, *left),
                _ => binary_expr(*left, op, *right),
            },
            Expr::ScalarFunction(mut call) if matches!(call.name(), "lake_add" | "lake_multiply") => {
                for operand in take(&mut call.args) {
                    match operand {
                        Expr::ScalarFunction(inner) if inner.func == call.func => call.args.extend(inner.args),
                        other => call.args.push(other),
                    }
                }
                call.args.sort_by_cached_key(fingerprint);
                Expr::ScalarFunction(call)
            }
            other => other,
        }))
    });
    ordered.map_or_else(|_| expr.clone(), |ordered| ordered.data)
}
