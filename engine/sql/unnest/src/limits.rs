//! How many rows a subquery has, and its LIMIT as a window. Pure.

use std::sync::Arc;

use datafusion::common::{ScalarValue, not_impl_err};
use datafusion::error::Result;
use datafusion::functions_aggregate::expr_fn::first_value;
use datafusion::logical_expr::{Distinct, Expr, Filter, Limit, LogicalPlan, Projection, Sort, SortExpr, lit};

use super::builders::{NameGenerator, aggregate, filter, named_as, project, with_input};
use super::references::outer_references;

pub(super) fn has_exactly_one_row(plan: &LogicalPlan) -> bool {
    match plan {
        LogicalPlan::Projection(projection) => has_exactly_one_row(&projection.input),
        LogicalPlan::Aggregate(aggregate) => aggregate.group_expr.is_empty(),
        LogicalPlan::EmptyRelation(empty) => empty.produce_one_row && empty.schema.fields().is_empty(),
        _ => false,
    }
}

/// Whether the plan starts with one row, and then only computes from it or drops it.
pub(super) fn is_single_row(plan: &LogicalPlan) -> bool {
    match plan {
        LogicalPlan::Projection(Projection { input, .. })
        | LogicalPlan::Filter(Filter { input, .. })
        | LogicalPlan::Sort(Sort { input, fetch: None, .. })
        | LogicalPlan::Distinct(Distinct::All(input)) => is_single_row(input),
        LogicalPlan::Limit(limit) => keeps_first_row(limit) && is_single_row(&limit.input),
        _ => has_exactly_one_row(plan),
    }
}

/// The plan without the last steps that do not decide whether it has rows.
pub(super) fn for_existence(plan: &LogicalPlan) -> &LogicalPlan {
    match plan {
        LogicalPlan::Projection(Projection { input, .. })
        | LogicalPlan::Sort(Sort { input, fetch: None, .. })
        | LogicalPlan::Distinct(Distinct::All(input)) => for_existence(input),
        LogicalPlan::Limit(limit) if keeps_first_row(limit) => for_existence(&limit.input),
        _ => plan,
    }
}

/// The same rows by a condition on `row_number()`, which can be partitioned. They have further columns.
pub(super) fn limit_as_window(limit: &Limit, names: &NameGenerator) -> Result<LogicalPlan> {
    let (rows, order) = with_sort_keys(&limit.input, names)?;
    let rows = limit_partitions(rows, Vec::new(), order.clone(), limit, names)?;
    // `collect_list` and its like take the order from the plan below them.
    Ok(if bounds(limit)?.1 == Some(1) { rows } else { sorted(rows, order) })
}

/// Applies the bounds of `limit` to the rows of each key.
pub(super) fn limit_partitions(
    mut rows: LogicalPlan,
    keys: Vec<Expr>,
    order: Vec<SortExpr>,
    limit: &Limit,
    names: &NameGenerator,
) -> Result<LogicalPlan> {
    let (skip, fetch) = bounds(limit)?;
    let number = names.append_row_number(&mut rows, keys, order)?;
    let upper = fetch.map(|fetch| number.clone().lt_eq(lit(skip.saturating_add(fetch))));
    filter(rows, upper.into_iter().chain((skip > 0).then(|| number.gt(lit(skip)))))
}

/// A correlated scalar subquery with `LIMIT 1` as an aggregate, which needs no sort and can be joined to any outer rows.
pub(super) fn first_as_aggregate(plan: &LogicalPlan, names: &NameGenerator) -> Result<Option<LogicalPlan>> {
    let LogicalPlan::Projection(Projection { input, expr, .. }) = plan else { return Ok(None) };
    let (LogicalPlan::Limit(limit), Some(value @ Expr::Column(_))) =
        (input.as_ref(), expr.first().cloned().map(Expr::unalias))
    else {
        return Ok(None);
    };
    if !matches!(bounds(limit), Ok((0, Some(1)))) || outer_references(plan).is_empty() {
        return Ok(None);
    }
    let ((rows, order), mut calls) = (with_sort_keys(&limit.input, names)?, Vec::new());
    let first = names.push(&mut calls, first_value(value, order));
    project(aggregate(rows, Vec::new(), calls)?, named_as(vec![first], plan.schema())).map(Some)
}

fn keeps_first_row(limit: &Limit) -> bool {
    matches!(bounds(limit), Ok((0, None | Some(1..))))
}

fn sorted(rows: LogicalPlan, order: Vec<SortExpr>) -> LogicalPlan {
    if order.is_empty() { rows } else { LogicalPlan::Sort(Sort { expr: order, input: Arc::new(rows), fetch: None }) }
}

fn bounds(limit: &Limit) -> Result<(u64, Option<u64>)> {
    let count = |bound: Option<&Expr>| match bound {
        None => Ok(None),
        Some(Expr::Literal(ScalarValue::Int64(count), _)) => Ok(count.and_then(|count| u64::try_from(count).ok())),
        Some(_) => not_impl_err!("LIMIT and OFFSET must be constants in a subquery that uses the query around it"),
    };
    Ok((count(limit.skip.as_deref())?.unwrap_or(0), count(limit.fetch.as_deref())?))
}

/// The order of the rows, and the plan with the columns that this order reads. That plan need not be sorted.
pub(super) fn with_sort_keys(plan: &LogicalPlan, names: &NameGenerator) -> Result<(LogicalPlan, Vec<SortExpr>)> {
    match plan {
        LogicalPlan::Sort(Sort { input, expr, fetch: None }) => Ok((input.as_ref().clone(), expr.clone())),
        LogicalPlan::Projection(projection) => {
            let (input, order) = with_sort_keys(&projection.input, names)?;
            let mut items = projection.expr.clone();
            let order = order.iter().map(|key| key.with_expr(names.push(&mut items, key.expr.clone()))).collect();
            Ok((project(input, items)?, order))
        }
        LogicalPlan::Limit(limit) => {
            let (input, order) = with_sort_keys(&limit.input, names)?;
            Ok((with_input(plan.clone(), &sorted(input, order.clone()))?, order))
        }
        LogicalPlan::Filter(Filter { input, .. }) => {
            let (input, order) = with_sort_keys(input, names)?;
            Ok((with_input(plan.clone(), &input)?, order))
        }
        _ => Ok((plan.clone(), Vec::new())),
    }
}
