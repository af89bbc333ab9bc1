//! Keeps a subplan from computing values that may fail, and that no reader sees. Pure.
//!
//! One reader wants `10 / k` where `k <> 0`, and another the remaining rows without that column. The subplan has all rows, so the
//! division moves to its top, and there into a CASE with the conditions of the readers that want it.

use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Column, DFSchema, JoinType};
use datafusion::datasource::provider_as_source;
use datafusion::error::Result;
use datafusion::logical_expr::utils::{conjunction, disjunction};
use datafusion::logical_expr::{Case, Expr, LogicalPlan, Projection, TableScan, ident, lit};
use lake_engine_operators::python::Called;
use lake_engine_sql::spark::may_fail;

use super::demand::{Demand, is_comparison};
use super::subplan::{column_name, renamed, scanned};
use crate::planning::view::PlannedView;

/// Begins the names of the columns that carry the arguments of a lifted value.
const ARGUMENT: &str = "__argument_";
/// Values that build on each other could double with each projection.
const MAX_NODES: usize = 256;

/// A plan with further columns, from which its fallible ones can be computed again. The optimizer drops those that nobody reads.
pub(super) struct LiftedPlan {
    pub(super) plan: LogicalPlan,
    pub(super) values: BTreeMap<Column, Expr>,
}

/// The plan with NULL in the place of fallible values that none of `demands` asks for.
pub(super) fn guard_columns(plan: &LogicalPlan, demands: &[Demand]) -> Result<LogicalPlan> {
    if demands.len() < 2 || demands.iter().all(|demand| demand.filters.is_empty()) {
        return Ok(plan.clone());
    }
    if let (Some(view), LogicalPlan::TableScan(scan)) =
        (scanned::<PlannedView>(plan).filter(|view| !view.is_barrier()), plan)
    {
        // The view may have another language.
        let mut demands = demands.to_vec();
        demands.iter_mut().for_each(|demand| demand.filters.retain(is_comparison));
        let source =
            provider_as_source(Arc::new(PlannedView { plan: guard_columns(&view.plan, &demands)?, ..view.clone() }));
        return Ok(LogicalPlan::TableScan(TableScan { source, ..scan.clone() }));
    }
    let columns = plan.schema().columns().into_iter().enumerate();
    let numbered =
        project(columns.map(|(at, column)| Expr::Column(column).alias(column_name(at))).collect(), plan.clone())?;
    let LiftedPlan { plan: rows, values } = lift(&numbered, &mut 0)?;
    let is_guard = |filter: &&Expr| filter.column_refs().iter().all(|column| !values.contains_key(column));
    let guarded = |at: usize| {
        let value = values.get(&Column::from_name(column_name(at)))?;
        let readers = demands.iter().filter(|demand| demand.columns.contains(&at));
        let each = readers.map(|demand| conjunction(demand.filters.iter().filter(is_guard).cloned()));
        let branch = (Box::new(disjunction(each.collect::<Option<Vec<_>>>()?)?), Box::new(value.clone()));
        // With an operand, the simplifier does not make an AND of it.
        Some(Expr::Case(Case::new(Some(Box::new(lit(true))), vec![branch], None)).alias(column_name(at)))
    };
    let items: Vec<Option<Expr>> = (0..plan.schema().fields().len()).map(guarded).collect();
    if items.iter().all(Option::is_none) {
        return Ok(plan.clone());
    }
    let items = items.into_iter().enumerate().map(|(at, item)| item.unwrap_or_else(|| ident(column_name(at))));
    renamed(project(items.collect(), rows)?, plan.schema())
}

/// Whether a reader's condition may be computed a second time, for all rows.
pub(super) fn can_guard(filter: &Expr, schema: &DFSchema) -> bool {
    is_movable(filter) && !filter.is_volatile() && !may_fail(filter, schema)
}

/// `arguments` counts the columns that were added.
pub(super) fn lift(plan: &LogicalPlan, arguments: &mut usize) -> Result<LiftedPlan> {
    let unchanged = LiftedPlan { plan: plan.clone(), values: BTreeMap::new() };
    let lifted_inputs = match plan {
        LogicalPlan::Projection(projection) => return Ok(lift_projection(projection, arguments)?.unwrap_or(unchanged)),
        LogicalPlan::Join(join) if join.join_type == JoinType::Inner => 2,
        LogicalPlan::Join(join)
            if matches!(join.join_type, JoinType::Left | JoinType::LeftSemi | JoinType::LeftAnti) =>
        {
            1
        }
        LogicalPlan::Filter(_)
        | LogicalPlan::Limit(_)
        | LogicalPlan::Sort(_)
        | LogicalPlan::SubqueryAlias(_)
        | LogicalPlan::Window(_) => 1,
        _ => return Ok(unchanged),
    };
    let (mut values, mut inputs) = (BTreeMap::new(), 0..lifted_inputs);
    let wider = plan.clone().map_children(|input| {
        if inputs.next().is_none() {
            return Ok(Transformed::no(input));
        }
        let lifted = lift(&input, arguments)?;
        values.extend(lifted.values);
        Ok(Transformed::yes(lifted.plan))
    })?;
    // What this node reads is computed anyway.
    for expression in plan.expressions() {
        let read = expression.column_refs();
        values.retain(|column, _| !read.contains(column));
    }
    if let LogicalPlan::SubqueryAlias(alias) = plan {
        let names = alias.input.schema().columns().into_iter().zip(alias.schema.columns());
        values = names.filter_map(|(inner, outer)| Some((outer, values.remove(&inner)?))).collect();
    }
    Ok(if values.is_empty() { unchanged } else { LiftedPlan { plan: wider.data.recompute_schema()?, values } })
}

fn lift_projection(projection: &Projection, arguments: &mut usize) -> Result<Option<LiftedPlan>> {
    let LiftedPlan { plan: input, values: mut below } = lift(&projection.input, arguments)?;
    // Two calls of a Python function could differ.
    let uses = |column: &Column| {
        projection.expr.iter().filter_map(|item| item.column_refs_counts().get(column).copied()).sum::<usize>()
    };
    below.retain(|column, value| !value.is_volatile() || uses(column) == 1);
    let (mut items, mut values) = (projection.expr.clone(), BTreeMap::new());
    items.extend(
        input.schema().columns().into_iter().filter(|column| column.name.starts_with(ARGUMENT)).map(Expr::Column),
    );
    for (item, output) in projection.expr.iter().zip(projection.schema.columns()) {
        let is_fallible = item.is_volatile()
            || may_fail(item, input.schema())
            || item.column_refs().iter().any(|column| below.contains_key(column));
        if !is_fallible || !is_movable(item) {
            continue;
        }
        let value = item.clone().unalias().transform_up(|part| match &part {
            Expr::Column(column) => Ok(Transformed::yes(below.get(column).cloned().unwrap_or_else(|| {
                *arguments += 1;
                let name = format!("{ARGUMENT}{arguments}");
                items.push(part.clone().alias(&name));
                ident(name)
            }))),
            _ => Ok(Transformed::no(part)),
        })?;
        if is_movable(&value.data) {
            values.insert(output, value.data);
        }
    }
    if values.is_empty() {
        return Ok(None);
    }
    Ok(Some(LiftedPlan { plan: project(items, input)?, values }))
}

/// Whether the value is small, and depends only on its row.
fn is_movable(value: &Expr) -> bool {
    let mut nodes = 0;
    let is_fixed = value.exists(|part| {
        nodes += 1;
        let is_bound =
            matches!(part, Expr::HigherOrderFunction(_) | Expr::ScalarSubquery(_) | Expr::OuterReferenceColumn(..));
        Ok(nodes > MAX_NODES || is_bound || is_random_or_join(part))
    });
    is_fixed.is_ok_and(|is_fixed| !is_fixed)
}

/// Whether a part of a value is nondeterministic, or a subquery that becomes a join.
pub(super) fn is_random_or_join(part: &Expr) -> bool {
    match part {
        Expr::ScalarFunction(call) if call.func.inner().is::<Called>() => Called::is_nondeterministic(&call.func),
        Expr::Exists(_) | Expr::InSubquery(_) | Expr::SetComparison(_) => true,
        other => other.is_volatile_node(),
    }
}

pub(super) fn project(items: Vec<Expr>, input: LogicalPlan) -> Result<LogicalPlan> {
    Projection::try_new(items, Arc::new(input)).map(LogicalPlan::Projection)
}
