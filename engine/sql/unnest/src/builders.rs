//! Constructors of plan nodes that leave the names of columns alone. Pure.

use std::cell::Cell;
use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Column, DFSchema, JoinConstraint, JoinType, NullEquality};
use datafusion::error::Result;
use datafusion::functions_window::row_number::row_number_udwf;
use datafusion::logical_expr::expr::WindowFunction;
use datafusion::logical_expr::utils::{conjunction, find_valid_equijoin_key_pair, split_conjunction_owned};
use datafusion::logical_expr::{
    Aggregate, BinaryExpr, EmptyRelation, Expr, Filter, Join, LogicalPlan, Operator, Projection, SortExpr, Union,
    Values, Window, WindowFrame, binary_expr, lit,
};

/// Names the columns that unnesting adds.
#[derive(Debug, Default)]
pub(super) struct NameGenerator(Cell<usize>);

impl NameGenerator {
    pub(super) fn next(&self) -> Column {
        Column::new_unqualified(format!("__subquery_{}", self.0.replace(self.0.get() + 1)))
    }

    /// Adds `value` to the items of a node, and returns its column.
    pub(super) fn push(&self, items: &mut Vec<Expr>, value: Expr) -> Expr {
        let column = self.next();
        items.push(named(value, &column));
        Expr::Column(column)
    }

    /// Adds `value` to the plan, and returns its column.
    pub(super) fn append(&self, plan: &mut LogicalPlan, value: Expr) -> Result<Expr> {
        let mut items = columns(plan);
        let column = self.push(&mut items, value);
        *plan = project(std::mem::take(plan), items)?;
        Ok(column)
    }

    /// Numbers the rows that have the same keys from 1, and returns that column.
    pub(super) fn append_row_number(
        &self,
        plan: &mut LogicalPlan,
        keys: Vec<Expr>,
        order: Vec<SortExpr>,
    ) -> Result<Expr> {
        let mut call = WindowFunction::new(row_number_udwf(), Vec::new());
        call.params.window_frame = WindowFrame::new(Some(true));
        call.params.partition_by = keys;
        call.params.order_by = order;
        let mut calls = Vec::new();
        let number = self.push(&mut calls, Expr::from(call));
        *plan = LogicalPlan::Window(Window::try_new(calls, Arc::new(std::mem::take(plan)))?);
        Ok(number)
    }

    /// Adds the columns of `input` that `users` read to the items of a projection, and lets `users` read these copies.
    pub(super) fn carry(&self, items: &mut Vec<Expr>, input: &DFSchema, users: Vec<Expr>) -> Result<Vec<Expr>> {
        let mut copies = Vec::<(Expr, Expr)>::new();
        let mut copy = |part: &Expr| {
            part.try_as_col().filter(|column| input.has_column(column))?;
            if lookup(&copies, part).is_none() {
                copies.push((part.clone(), self.push(items, part.clone())));
            }
            lookup(&copies, part)
        };
        users.into_iter().map(|user| replace(user, &mut copy)).collect()
    }
}

pub(super) fn lookup(pairs: &[(Expr, Expr)], key: &Expr) -> Option<Expr> {
    pairs.iter().find(|(found, _)| found == key).map(|(_, value)| value.clone())
}

/// Replaces the parts for which `replacement` has a value, from the leaves up.
pub(super) fn replace(expr: Expr, replacement: &mut dyn FnMut(&Expr) -> Option<Expr>) -> Result<Expr> {
    Ok(expr.transform_up(|part| Ok(replacement(&part).map_or(Transformed::no(part), Transformed::yes)))?.data)
}

pub(super) fn columns(plan: &LogicalPlan) -> Vec<Expr> {
    plan.schema().columns().into_iter().map(Expr::Column).collect()
}

pub(super) fn named(value: Expr, column: &Column) -> Expr {
    if value.try_as_col() == Some(column) {
        value
    } else {
        value.alias_qualified(column.relation.clone(), &column.name)
    }
}

/// The values under the names of the columns of `schema`.
pub(super) fn named_as(values: Vec<Expr>, schema: &DFSchema) -> Vec<Expr> {
    values.into_iter().zip(schema.columns()).map(|(value, column)| named(value, &column)).collect()
}

pub(super) fn null_safe_eq(left: Expr, right: Expr) -> Expr {
    binary_expr(left, Operator::IsNotDistinctFrom, right)
}

pub(super) fn one_row() -> LogicalPlan {
    LogicalPlan::EmptyRelation(EmptyRelation { produce_one_row: true, schema: Arc::new(DFSchema::empty()) })
}

pub(super) fn project(input: LogicalPlan, items: Vec<Expr>) -> Result<LogicalPlan> {
    if items == columns(&input) {
        return Ok(input);
    }
    Projection::try_new(items, Arc::new(input)).map(LogicalPlan::Projection)
}

pub(super) fn filter(input: LogicalPlan, conditions: impl IntoIterator<Item = Expr>) -> Result<LogicalPlan> {
    match conjunction(conditions) {
        Some(condition) => Filter::try_new(condition, Arc::new(input)).map(LogicalPlan::Filter),
        None => Ok(input),
    }
}

pub(super) fn aggregate(input: LogicalPlan, keys: Vec<Expr>, calls: Vec<Expr>) -> Result<LogicalPlan> {
    Aggregate::try_new(Arc::new(input), keys, calls).map(LogicalPlan::Aggregate)
}

pub(super) fn union(mut inputs: Vec<LogicalPlan>) -> Result<LogicalPlan> {
    if inputs.len() == 1 {
        return Ok(inputs.swap_remove(0));
    }
    Union::try_new_with_loose_types(inputs.into_iter().map(Arc::new).collect()).map(LogicalPlan::Union)
}

/// The same rows from nodes that have an input, to which something can be joined.
pub(super) fn values_as_union(values: &Values) -> Result<LogicalPlan> {
    let rows = values.values.iter().map(|row| project(one_row(), named_as(row.clone(), &values.schema)));
    union(rows.collect::<Result<_>>()?)
}

/// The node over another input.
pub(super) fn with_input(node: LogicalPlan, input: &LogicalPlan) -> Result<LogicalPlan> {
    node.map_children(|_| Ok(Transformed::yes(input.clone())))?.data.recompute_schema()
}

pub(super) fn join(left: LogicalPlan, right: LogicalPlan, kind: JoinType, on: Vec<Expr>) -> Result<LogicalPlan> {
    let key = |condition: &Expr, wanted: Operator| match condition {
        Expr::BinaryExpr(BinaryExpr { left: one, op, right: other }) if *op == wanted && !condition.is_volatile() => {
            find_valid_equijoin_key_pair(one, other, left.schema(), right.schema()).ok().flatten()
        }
        _ => None,
    };
    let mut on: Vec<Expr> = on.into_iter().flat_map(split_conjunction_owned).collect();
    // A hash join treats NULL alike in all keys. Beside `=`, the null-safe ones would be checked for each pair of rows.
    if on.iter().any(|condition| key(condition, Operator::IsNotDistinctFrom).is_some()) {
        for condition in &mut on {
            if let Some((one, other)) = key(condition, Operator::Eq) {
                *condition = null_safe_eq(one, other.clone()).and(other.is_not_null());
            }
        }
    }
    let on = conjunction(on).or_else(|| (kind != JoinType::Inner).then(|| lit(true)));
    let (left, right) = (Arc::new(left), Arc::new(right));
    Join::try_new(left, right, Vec::new(), on, kind, JoinConstraint::On, NullEquality::NullEqualsNothing, false)
        .map(LogicalPlan::Join)
}

/// The keys and the filter of a join as conditions.
pub(super) fn join_conditions(join: &Join) -> Vec<Expr> {
    let equal = if join.null_equality == NullEquality::NullEqualsNull { null_safe_eq } else { Expr::eq };
    let keys = join.on.iter().map(|(left, right)| equal(left.clone(), right.clone()));
    keys.chain(join.filter.clone().into_iter().flat_map(split_conjunction_owned)).collect()
}

/// The sides and the type of a join, turned around if it keeps the rows of its right side only.
pub(super) fn as_left_join(join: &Join) -> (&LogicalPlan, &LogicalPlan, JoinType) {
    match join.join_type {
        JoinType::Right | JoinType::RightSemi | JoinType::RightAnti | JoinType::RightMark => {
            (join.right.as_ref(), join.left.as_ref(), join.join_type.swap())
        }
        kind => (join.left.as_ref(), join.right.as_ref(), kind),
    }
}
