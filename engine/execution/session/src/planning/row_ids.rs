//! Gives the rows that `monotonically_increasing_id()` numbers the same order in each query. Pure.
//!
//! Files count one after the other. A sort and a union keep the order of their inputs, and a join that of its
//! left side. The rows of an aggregate have none, so they are sorted by all columns, also by those that this query does not read.
//! Random values need no such order, so `buckets` numbers shuffled rows for them.

mod buckets;
pub(super) mod parallel;

use std::sync::Arc;

use arrow::row::{RowConverter, SortField};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Column, JoinType};
use datafusion::error::Result;
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::{
    Aggregate, Expr, Join, LogicalPlan, Projection, Sort, SortExpr, TableType, Union, Window, lit,
};
use datafusion::prelude::SessionContext;
use lake_engine_base::dialect::is_spoken;
use lake_engine_base::switches::Switches;
use lake_engine_sql::spark::with_sort_keys;

use super::fallible::{LiftedPlan, lift, project};
use super::sharing::Extractor;
use super::subplan::{Subplan, SubplanKind, renamed, scanned};
use crate::partition_order::serial;
use crate::planning::view::{PlannedView, reads_view};

/// The position of the ids, if the node is the window that the resolver makes of `monotonically_increasing_id()`.
pub(super) fn row_id_column(node: &LogicalPlan) -> Option<usize> {
    let LogicalPlan::Window(window) = node else { return None };
    let position = window.window_expr.iter().position(is_row_id).filter(|_| window_keys(window).is_empty())?;
    // No projection may name this column: the analyzer takes it away when it resolves `grouping(…)`.
    let has_grouping_id = node.schema().has_column_with_unqualified_name(Aggregate::INTERNAL_GROUPING_ID);
    (!has_grouping_id).then(|| window.input.schema().fields().len() + position)
}

pub(super) fn stabilize(extractor: &mut Extractor, window: LogicalPlan, id: usize) -> Result<Transformed<LogicalPlan>> {
    if !is_spoken(&extractor.session.state_ref().read()) {
        return Ok(Transformed::no(window));
    }
    // The analyzer hands the keys of a sort to the window, and the result stays sorted.
    if window.inputs().pop().map(with_sort_keys).transpose()?.flatten().is_some() {
        return break_ties(extractor, window).map(Transformed::yes);
    }
    if let Some(numbered) = with_one_call(extractor, &window, id)? {
        return Ok(Transformed::yes(numbered));
    }
    if let Some(reused) = reuse_ids(&window)? {
        return Ok(Transformed::yes(reused));
    }
    if let Some(numbered) = buckets::number(&extractor.session, &window)? {
        return Ok(Transformed::yes(numbered));
    }
    as_subplan(extractor, window, id).map(Transformed::yes)
}

/// The position of the values, if the node draws them from a seed for the rows of a cache, in their order.
pub(super) fn seeded_column(node: &LogicalPlan) -> Option<usize> {
    let LogicalPlan::Window(window) = node else { return None };
    let is_seeded = |call: &Expr| matches!(call.clone().unalias(), Expr::WindowFunction(call) if call.fun.name().ends_with("_by_seed"));
    let position = window.window_expr.iter().position(is_seeded).filter(|_| window_keys(window).is_empty())?;
    let is_cache = |node: &LogicalPlan| match node {
        LogicalPlan::TableScan(scan) => {
            scan.source.table_type() == TableType::Temporary || scanned::<Subplan>(node).is_some()
        }
        _ => false,
    };
    (has_order(&window.input) && node.exists(|node| Ok(is_cache(node))).ok()?)
        .then(|| window.input.schema().fields().len() + position)
}

/// Whether the node computes row ids and nothing else.
pub(super) fn has_only_ids(node: &LogicalPlan) -> bool {
    row_id_column(node).is_some() && node.expressions().len() == 1
}

fn is_row_id(call: &Expr) -> bool {
    matches!(call.clone().unalias(), Expr::WindowFunction(call)
        if call.fun.name() == "row_number" && call.params.window_frame.end_bound.is_unbounded())
}

/// The columns of the window, if it has several calls, and the ids of one serve for all.
fn with_one_call(extractor: &mut Extractor, window: &LogicalPlan, id: usize) -> Result<Option<LogicalPlan>> {
    let LogicalPlan::Window(Window { input, window_expr: calls, schema }) = window else { return Ok(None) };
    if calls.len() < 2 || !calls.iter().all(is_row_id) {
        return Ok(None);
    }
    let strictest = calls.iter().min_by_key(|call| buckets::allows_gaps(call)).cloned();
    let single = LogicalPlan::Window(Window::try_new(Vec::from_iter(strictest), input.clone())?);
    let rows = stabilize(extractor, single, id)?.data;
    let ids = Expr::from(rows.schema().qualified_field(id));
    let copies = (0..calls.len()).map(|copy| ids.clone().alias(format!("__copy_{copy}")));
    renamed(project(input.schema().iter().map(Expr::from).chain(copies).collect(), rows)?, schema).map(Some)
}

/// The columns of the window, if only projections are between it and the same ids.
fn reuse_ids(window: &LogicalPlan) -> Result<Option<LogicalPlan>> {
    let allows_gaps = window.expressions().iter().all(buckets::allows_gaps);
    let input = window
        .inputs()
        .pop()
        .filter(|_| has_only_ids(window))
        .map(|input| with_ids(input, allows_gaps))
        .transpose()?
        .flatten();
    input.map(|input| renamed(input, window.schema())).transpose()
}

/// The plan with the ids that a subplan below it has, as a further column.
fn with_ids(plan: &LogicalPlan, allows_gaps: bool) -> Result<Option<LogicalPlan>> {
    let LogicalPlan::Projection(projection) = plan else { return Ok(None) };
    let input = match scanned::<Subplan>(&projection.input).map(|subplan| &subplan.kind) {
        Some(SubplanKind::RowIds { ordered, .. }) if has_only_ids(ordered) => Some(projection.input.as_ref().clone()),
        _ if allows_gaps && projection.input.schema().has_column_with_unqualified_name(buckets::ID) => {
            Some(projection.input.as_ref().clone())
        }
        _ => with_ids(&projection.input, allows_gaps)?,
    };
    let Some(input) = input else { return Ok(None) };
    let name = format!("__id_{}", projection.expr.len());
    let id = input.schema().columns().pop().map(|column| Expr::Column(column).alias(name));
    let items = projection.expr.iter().cloned().chain(id).collect();
    Ok(Some(LogicalPlan::Projection(Projection::try_new(items, Arc::new(input))?)))
}

/// The session whose scans have one partition, with their files in a fixed order.
pub(super) fn in_file_order(session: &SessionContext) -> SessionContext {
    let session = serial(session);
    let switches = Switches { ordered_files: true, ..Switches::of(session.copied_config().options()) };
    session.state_ref().write().config_mut().options_mut().extensions.insert(switches);
    session
}

fn as_subplan(extractor: &mut Extractor, window: LogicalPlan, id: usize) -> Result<LogicalPlan> {
    let ordered = Box::new(window.clone().map_children(|input| in_order(extractor, input))?.data);
    extractor.add(SubplanKind::RowIds { ordered, id }, window)
}

/// The same rows, which have a fixed order [`in_file_order`]. Sorts become subplans, and so keep their tasks.
fn in_order(extractor: &mut Extractor, plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    if plan.schema().has_column_with_unqualified_name(Aggregate::INTERNAL_GROUPING_ID) {
        return Ok(Transformed::no(plan));
    }
    let sorted = match &plan {
        _ if !has_order(&plan) => sort_by_values(Vec::new(), &plan)?,
        LogicalPlan::Window(window) if window_keys(window).iter().any(is_varying) => {
            sort_by_values(window_keys(window), &plan)?
        }
        LogicalPlan::Sort(_) => break_ties(extractor, plan)?,
        LogicalPlan::Join(join) => in_left_order(extractor, join)?,
        LogicalPlan::Union(union) => concatenate(extractor, union)?,
        LogicalPlan::TableScan(_) => match scanned::<Subplan>(&plan).map(|subplan| &subplan.kind) {
            // Its only task keeps the order.
            Some(SubplanKind::RowIds { ordered, .. })
                if row_id_column(ordered).is_none() && seeded_column(ordered).is_some() =>
            {
                return Ok(Transformed::no(plan));
            }
            Some(SubplanKind::RowIds { id, .. }) => sort(ascending(&plan).skip(*id).take(1).collect(), plan),
            _ => return extractor.within_view(plan, in_order),
        },
        _ => return plan.map_children(|input| in_order(extractor, input)),
    };
    extractor.add(SubplanKind::Plain, sorted).map(Transformed::yes)
}

/// Whether the node gives its rows in an order that users know.
fn has_order(node: &LogicalPlan) -> bool {
    match node {
        LogicalPlan::Projection(_) | LogicalPlan::Filter(_) | LogicalPlan::SubqueryAlias(_) => {
            node.inputs().into_iter().all(has_order)
        }
        LogicalPlan::TableScan(_) => {
            scanned::<PlannedView>(node).is_none_or(|view| has_order(&view.plan))
                && scanned::<Subplan>(node).is_none_or(|subplan| matches!(subplan.kind, SubplanKind::RowIds { .. }))
        }
        // A product must meet the filter above it before it is sorted.
        LogicalPlan::Join(join) => {
            matches!(join.join_type, JoinType::Inner | JoinType::Left | JoinType::LeftSemi | JoinType::LeftAnti)
                && (!join.on.is_empty() || join.filter.is_some())
                && has_order(&join.left)
        }
        LogicalPlan::EmptyRelation(_)
        | LogicalPlan::Limit(_)
        | LogicalPlan::Sort(_)
        | LogicalPlan::Union(_)
        | LogicalPlan::Unnest(_)
        | LogicalPlan::Values(_)
        | LogicalPlan::Window(_) => true,
        _ => false,
    }
}

/// Makes the uppermost sort of a plan stable.
fn break_ties(extractor: &mut Extractor, plan: LogicalPlan) -> Result<LogicalPlan> {
    let LogicalPlan::Sort(own) = &plan else {
        return Ok(plan.map_children(|input| break_ties(extractor, input).map(Transformed::yes))?.data);
    };
    let input = own.input.as_ref().clone();
    if !has_order(&input) {
        return sort_by_values(own.expr.clone(), &input);
    }
    let input = numbered(extractor, input)?;
    let expr = own.expr.iter().cloned().chain(ascending(&input).last()).collect();
    renamed(LogicalPlan::Sort(Sort { expr, input: Arc::new(input), fetch: own.fetch }), plan.schema())
}

fn in_left_order(extractor: &mut Extractor, join: &Join) -> Result<LogicalPlan> {
    let left = Arc::new(numbered(extractor, join.left.as_ref().clone())?);
    let mut keys: Vec<SortExpr> = ascending(&left).last().into_iter().collect();
    let rows = LogicalPlan::Join(Join { left, ..join.clone() }).recompute_schema()?;
    let LiftedPlan { plan: rows, values } = lift(&rows, &mut 0)?;
    keys.extend(value_keys(&rows, &|column| !values.contains_key(column) && !join.left.schema().has_column(column))?);
    project(join.schema.iter().map(Expr::from).collect(), sort(keys, rows))
}

fn concatenate(extractor: &mut Extractor, union: &Union) -> Result<LogicalPlan> {
    let mut sides = Vec::new();
    for (number, side) in (0_u64..).zip(&union.inputs) {
        let side = numbered(extractor, side.as_ref().clone())?;
        let mut items: Vec<Expr> = side.schema().iter().map(Expr::from).collect();
        items.insert(union.schema.fields().len(), lit(number).alias("__side"));
        sides.push(Arc::new(LogicalPlan::Projection(Projection::try_new(items, Arc::new(side))?)));
    }
    let rows = LogicalPlan::Union(Union::try_new_with_loose_types(sides)?);
    renamed(sort(ascending(&rows).skip(union.schema.fields().len()).collect(), rows), &union.schema)
}

/// The rows with their position as a last column.
fn numbered(extractor: &mut Extractor, rows: LogicalPlan) -> Result<LogicalPlan> {
    let id = rows.schema().fields().len();
    let window = Window::try_new(vec![row_number().alias("__position")], Arc::new(rows))?;
    as_subplan(extractor, LogicalPlan::Window(window), id)
}

/// A column that may fail is represented by its arguments, because the query may not read it.
fn sort_by_values(mut keys: Vec<SortExpr>, rows: &LogicalPlan) -> Result<LogicalPlan> {
    let LiftedPlan { plan, values } = lift(rows, &mut 0)?;
    keys.extend(value_keys(&plan, &|column| !values.contains_key(column))?);
    let sorted = sort(keys, plan);
    if values.is_empty() { Ok(sorted) } else { project(rows.schema().iter().map(Expr::from).collect(), sorted) }
}

/// Floating-point columns come last, because the last bits of a sum differ between queries.
fn value_keys(rows: &LogicalPlan, is_wanted: &dyn Fn(&Column) -> bool) -> Result<Vec<SortExpr>> {
    // A reader with rights to some columns may not sort by the others.
    if reads_view(rows, &|view| !view.denied_columns.is_empty())? {
        return Ok(Vec::new());
    }
    let mut columns: Vec<_> = rows.schema().fields().iter().zip(rows.schema().columns()).collect();
    columns.retain(|(field, column)| {
        is_wanted(column)
            && field.name() != Aggregate::INTERNAL_GROUPING_ID
            && !field.data_type().is_null()
            && RowConverter::supports_fields(&[SortField::new(field.data_type().clone())])
    });
    columns.sort_by_key(|(field, _)| field.data_type().is_floating());
    Ok(columns.into_iter().map(|(_, column)| Expr::Column(column).sort(true, true)).collect())
}

fn sort(expr: Vec<SortExpr>, rows: LogicalPlan) -> LogicalPlan {
    if expr.is_empty() { rows } else { LogicalPlan::Sort(Sort { expr, input: Arc::new(rows), fetch: None }) }
}

fn ascending(rows: &LogicalPlan) -> impl Iterator<Item = SortExpr> {
    rows.schema().iter().map(|column| Expr::from(column).sort(true, true))
}

/// A constant, which programs write because `row_number()` needs an order, leaves the rows as they are.
fn is_varying(key: &SortExpr) -> bool {
    key.expr.any_column_refs() || key.expr.is_volatile()
}

/// All functions of a node share their keys.
fn window_keys(window: &Window) -> Vec<SortExpr> {
    let Some(Expr::WindowFunction(call)) = window.window_expr.first().cloned().map(Expr::unalias) else {
        return Vec::new();
    };
    call.params.partition_by.into_iter().map(|key| key.sort(true, true)).chain(call.params.order_by).collect()
}
