//! The domain of a dependent join: the distinct values of the outer columns that a subquery reads. Pure.
//!
//! It is computed from a second copy of the outer plan. A value that only the first copy has would lose its matches, whereas
//! further values do no harm. So the copy leaves out every step that may give other rows the second time. If such a
//! step makes a column of the domain, both copies share their rows.

use std::cell::OnceCell;

use datafusion::common::{Column, DFSchema, JoinType, not_impl_err};
use datafusion::error::Result;
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{Distinct, Expr, LogicalPlan};

use super::builders::{NameGenerator, aggregate, as_left_join, columns, filter, join, join_conditions, named, project};
use super::references::{has_subquery, outer_references};
use crate::determinism::is_deterministic;
use crate::shared_rows::{SharedId, as_shared};

const SUFFIX: &str = "_domain";

/// A plan with one new column for each of `wanted`. If it sets `shared`, the first copy of `outer` needs that mark, too.
pub(super) fn domain(
    outer: &LogicalPlan,
    shared: &OnceCell<SharedId>,
    wanted: &[Column],
    names: &NameGenerator,
) -> Result<LogicalPlan> {
    let rows = match superset(outer, wanted) {
        Some(rows) => rows,
        None if outer_references(outer).is_empty() => shared.get_or_init(SharedId::allocate).mark(outer.clone()),
        None => {
            return not_impl_err!(
                "this subquery needs the correlated query around it twice, and reads a column of it that may differ each \
                 time, such as rand(), row_number() or a sum of doubles: write those rows to a table first"
            );
        }
    };
    let key = |column: &Column| Expr::Column(column.clone()).alias(names.next().name + SUFFIX);
    let rows = project(rows, wanted.iter().map(key).collect())?;
    let keys = columns(&rows);
    aggregate(rows, keys, Vec::new())
}

/// Whether the node is a domain. What it reads is read elsewhere in the plan, too, and it adds no rows to the result.
pub fn is_domain(node: &LogicalPlan) -> bool {
    let is_key = |item: &Expr| matches!(item, Expr::Alias(alias) if alias.name.starts_with("__") && alias.name.ends_with(SUFFIX));
    let LogicalPlan::Aggregate(distinct) = node else { return false };
    matches!(distinct.input.as_ref(), LogicalPlan::Projection(keys) if !keys.expr.is_empty() && keys.expr.iter().all(is_key))
}

/// A deterministic plan that has all combinations of values which `plan` can have in the columns `wanted`.
fn superset(plan: &LogicalPlan, wanted: &[Column]) -> Option<LogicalPlan> {
    if !wanted.iter().all(|column| plan.schema().has_column(column)) {
        return None;
    }
    if let LogicalPlan::Join(cross) = plan
        && cross.join_type == JoinType::Inner
        && join_conditions(cross).is_empty()
        && let Some(side) = superset(&cross.left, wanted).or_else(|| superset(&cross.right, wanted))
    {
        return Some(side);
    }
    if as_shared(plan).is_some() || is_deterministic(plan) {
        return Some(plan.clone());
    }
    match plan {
        LogicalPlan::Projection(node) => computed(&node.input, &node.expr, &node.schema, wanted),
        LogicalPlan::Aggregate(node) if !matches!(node.group_expr.as_slice(), [Expr::GroupingSet(_)]) => {
            computed(&node.input, &node.group_expr, &node.schema, wanted)
        }
        LogicalPlan::SubqueryAlias(node) => computed(&node.input, &columns(&node.input), &node.schema, wanted),
        LogicalPlan::TableScan(scan) if scan.projection.is_none() => {
            let view = scan.source.get_logical_plan()?;
            computed(&view, &columns(&view), plan.schema(), wanted)
        }
        LogicalPlan::Filter(node) => {
            let conditions: Vec<Expr> =
                split_conjunction(&node.predicate).into_iter().filter(|part| is_plain(part)).cloned().collect();
            match superset(&node.input, &with_columns_of(wanted, &conditions)) {
                Some(rows) => filter(rows, conditions).ok(),
                None => superset(&node.input, wanted),
            }
        }
        LogicalPlan::Join(node) if node.join_type == JoinType::Inner => {
            let conditions: Vec<Expr> = join_conditions(node).into_iter().filter(is_plain).collect();
            let (left, right): (Vec<Column>, Vec<Column>) = with_columns_of(wanted, &conditions)
                .into_iter()
                .partition(|column| node.left.schema().has_column(column));
            match superset(&node.left, &left).zip(superset(&node.right, &right)) {
                Some((left, right)) => join(left, right, JoinType::Inner, conditions).ok(),
                None => superset(&node.left, wanted).or_else(|| superset(&node.right, wanted)),
            }
        }
        LogicalPlan::Join(node) if node.join_type != JoinType::Full => superset(as_left_join(node).0, wanted),
        LogicalPlan::Limit(_)
        | LogicalPlan::Sort(_)
        | LogicalPlan::Window(_)
        | LogicalPlan::Repartition(_)
        | LogicalPlan::Distinct(Distinct::All(_)) => superset(plan.inputs().first()?, wanted),
        _ => None,
    }
}

/// The same for a node whose first columns in `schema` are `items`.
fn computed(input: &LogicalPlan, items: &[Expr], schema: &DFSchema, wanted: &[Column]) -> Option<LogicalPlan> {
    let item = |column: &Column| {
        let item = items.get(schema.maybe_index_of_column(column)?).filter(|item| is_plain(item))?;
        Some(named(item.clone().unalias(), column))
    };
    let items = wanted.iter().map(item).collect::<Option<Vec<Expr>>>()?;
    project(superset(input, &with_columns_of(&[], &items))?, items).ok()
}

fn is_plain(expr: &Expr) -> bool {
    !expr.is_volatile() && !has_subquery(expr)
}

fn with_columns_of(wanted: &[Column], exprs: &[Expr]) -> Vec<Column> {
    let mut all: Vec<Column> = exprs.iter().flat_map(Expr::column_refs).chain(wanted).cloned().collect();
    all.sort();
    all.dedup();
    all
}
