//! Compares subqueries, whose columns get new ids each time that they are written. Pure.

use std::collections::HashMap;
use std::mem::discriminant;
use std::sync::Arc;

use datafusion::common::Column;
use datafusion::logical_expr::{Expr, LogicalPlan, Projection};

use super::builders::replace;

/// Whether two plans compute the same columns, apart from their names. It may miss that they do.
pub(crate) fn is_equivalent(one: &LogicalPlan, other: &LogicalPlan) -> bool {
    matches(one, other, &mut HashMap::new())
}

/// `ids` gets the column of `one` for each column of `other`.
fn matches(one: &LogicalPlan, other: &LogicalPlan, ids: &mut HashMap<Column, Column>) -> bool {
    let is_same = one.schema().fields().len() == other.schema().fields().len()
        && match (as_scan(one), as_scan(other)) {
            (Some(LogicalPlan::TableScan(one)), Some(LogicalPlan::TableScan(other))) => {
                Arc::ptr_eq(&one.source, &other.source)
            }
            (Some(one), Some(other)) => one == other,
            _ => has_same_options(one, other) && has_same_parts(one, other, ids),
        };
    if is_same {
        ids.extend(other.schema().columns().into_iter().zip(one.schema().columns()));
    }
    is_same
}

/// The table or view, if the plan at most gives ids to its columns.
fn as_scan(plan: &LogicalPlan) -> Option<&LogicalPlan> {
    match plan {
        LogicalPlan::TableScan(_) | LogicalPlan::SubqueryAlias(_) => Some(plan),
        LogicalPlan::Projection(Projection { input, expr, .. }) => as_scan(input).filter(|_| {
            expr.iter().cloned().map(Expr::unalias).eq(input.schema().columns().into_iter().map(Expr::Column))
        }),
        _ => None,
    }
}

fn has_same_options(one: &LogicalPlan, other: &LogicalPlan) -> bool {
    match (one, other) {
        (LogicalPlan::Join(one), LogicalPlan::Join(other)) => {
            (one.join_type, one.null_equality, one.on.len()) == (other.join_type, other.null_equality, other.on.len())
        }
        (LogicalPlan::Sort(one), LogicalPlan::Sort(other)) => {
            let mut keys = one.expr.iter().zip(&other.expr);
            one.fetch == other.fetch
                && keys.all(|(one, other)| one.asc == other.asc && one.nulls_first == other.nulls_first)
        }
        (LogicalPlan::Limit(one), LogicalPlan::Limit(other)) => one.skip == other.skip,
        (LogicalPlan::EmptyRelation(_), _) => one == other,
        (LogicalPlan::Distinct(_), LogicalPlan::Distinct(_)) => one.expressions().is_empty(),
        (
            LogicalPlan::Projection(_)
            | LogicalPlan::Filter(_)
            | LogicalPlan::Aggregate(_)
            | LogicalPlan::Window(_)
            | LogicalPlan::Union(_)
            | LogicalPlan::Values(_),
            _,
        ) => discriminant(one) == discriminant(other),
        _ => false,
    }
}

fn has_same_parts(one: &LogicalPlan, other: &LogicalPlan, ids: &mut HashMap<Column, Column>) -> bool {
    let (inputs, others) = (one.inputs(), other.inputs());
    if inputs.len() != others.len() || !inputs.into_iter().zip(others).all(|(one, other)| matches(one, other, ids)) {
        return false;
    }
    let mut rename = |part: &Expr| ids.get(part.try_as_col()?).cloned().map(Expr::Column);
    let (exprs, others) = (one.expressions(), other.expressions());
    exprs.len() == others.len()
        && exprs.into_iter().zip(others).all(|(one, other)| {
            !one.is_volatile() && replace(other.unalias(), &mut rename).is_ok_and(|other| other == one.unalias())
        })
}
