//! Small plans over plans. Columns keep the names that the resolver has given them, which no two share. Pure.

use std::sync::Arc;

use datafusion::common::{Column, JoinConstraint, JoinType, NullEquality};
use datafusion::error::Result;
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::{Expr, Filter, Join, LogicalPlan, Projection, Union, Window, lit};
use datafusion::scalar::ScalarValue;

pub(super) fn project(plan: LogicalPlan, values: impl IntoIterator<Item = Expr>) -> Result<LogicalPlan> {
    Projection::try_new(values.into_iter().collect(), Arc::new(plan)).map(LogicalPlan::Projection)
}

pub(super) fn select(plan: LogicalPlan, columns: &[Column]) -> Result<LogicalPlan> {
    project(plan, columns.iter().cloned().map(Expr::Column))
}

/// Its columns, and these behind them.
pub(super) fn extend(plan: LogicalPlan, values: impl IntoIterator<Item = Expr>) -> Result<LogicalPlan> {
    let columns = plan.schema().columns();
    project(plan, columns.into_iter().map(Expr::Column).chain(values))
}

/// Its first columns under these names.
pub(crate) fn rename(plan: LogicalPlan, names: &[Column]) -> Result<LogicalPlan> {
    let columns = plan.schema().columns();
    project(plan, columns.into_iter().zip(names).map(|(column, name)| named(Expr::Column(column), name)))
}

pub(super) fn named(value: Expr, name: &Column) -> Expr {
    if value.try_as_col() == Some(name) { value } else { value.alias_qualified(name.relation.clone(), &name.name) }
}

pub(super) fn filter(plan: LogicalPlan, condition: Expr) -> Result<LogicalPlan> {
    Filter::try_new(condition, Arc::new(plan)).map(LogicalPlan::Filter)
}

/// By position, with the names of the first.
pub(super) fn union(first: LogicalPlan, others: impl IntoIterator<Item = LogicalPlan>) -> Result<LogicalPlan> {
    let (names, others) = (first.schema().columns(), Vec::from_iter(others));
    if others.is_empty() {
        return Ok(first);
    }
    let inputs = [first].into_iter().chain(others).map(|plan| rename(plan, &numbered("c", names.len())).map(Arc::new));
    rename(LogicalPlan::Union(Union::try_new_with_loose_types(inputs.collect::<Result<_>>()?)?), &names)
}

/// NULL equals NULL in the `keys`, as it does in groups.
pub(super) fn join(
    [left, right]: [LogicalPlan; 2],
    kind: JoinType,
    keys: [&[Column]; 2],
    condition: Option<Expr>,
) -> Result<LogicalPlan> {
    let pairs =
        keys[0].iter().zip(keys[1]).map(|(one, other)| (Expr::Column(one.clone()), Expr::Column(other.clone())));
    let on: Vec<_> = pairs.collect();
    let nulls = if on.is_empty() { NullEquality::NullEqualsNothing } else { NullEquality::NullEqualsNull };
    let condition = condition.or_else(|| on.is_empty().then(|| lit(true)));
    Join::try_new(Arc::new(left), Arc::new(right), on, condition, kind, JoinConstraint::On, nulls, false)
        .map(LogicalPlan::Join)
}

/// The rows with their numbers, in the order in which they come.
pub(super) fn number_rows(plan: LogicalPlan, name: &str) -> Result<LogicalPlan> {
    window(plan, row_number().alias(name))
}

pub(super) fn window(plan: LogicalPlan, call: Expr) -> Result<LogicalPlan> {
    Window::try_new(vec![call], Arc::new(plan)).map(LogicalPlan::Window)
}

pub(super) fn numbered(prefix: &str, count: usize) -> Vec<Column> {
    (0..count).map(|index| Column::new_unqualified(format!("{prefix}{index}"))).collect()
}

/// A time in microseconds, or one that never comes.
pub(super) fn or_never(time: Option<&Expr>) -> Expr {
    time.cloned().unwrap_or_else(|| lit(ScalarValue::Int64(None)))
}
