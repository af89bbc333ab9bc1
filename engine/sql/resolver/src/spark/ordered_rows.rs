//! Functions that depend on the order of rows take that of an ordered subquery, as they do in one partition of Spark. Pure.
//!
//! DataFusion leaves out a sort that nothing asks for. So `first`, `last`, `collect_list`, `row_number` and functions with a seed
//! ask for it. Keys that the subquery does not select are carried up as further columns.

use std::sync::Arc;

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Column, DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::functions_aggregate::array_agg::array_agg_udaf;
use datafusion::logical_expr::expr::{AggregateFunction, NullTreatment, WindowFunction};
use datafusion::logical_expr::{
    Aggregate, Expr, LogicalPlan, Projection, SortExpr, SubqueryAlias, Window, WindowFrame, WindowFrameBound, lit, when,
};
use datafusion::optimizer::AnalyzerRule;
use lake_engine_functions::BY_SEED;

const COLLECT_LIST: &str = "spark_collect_list";

/// Rows, and the keys over their columns that they are sorted by.
type SortedRows = (LogicalPlan, Vec<SortExpr>);

#[derive(Debug)]
pub(crate) struct OrderedRows;

impl AnalyzerRule for OrderedRows {
    fn name(&self) -> &str {
        "spark_ordered_rows"
    }

    fn analyze(&self, plan: LogicalPlan, _: &ConfigOptions) -> Result<LogicalPlan> {
        let rewritten = plan.transform_up_with_subqueries(|plan| {
            let ordered = match &plan {
                LogicalPlan::Aggregate(aggregate) => order_aggregate(aggregate)?,
                LogicalPlan::Window(window) => order_window(window)?,
                _ => None,
            };
            Ok(ordered.map_or(Transformed::no(plan), Transformed::yes))
        })?;
        Ok(rewritten.data)
    }
}

fn order_aggregate(aggregate: &Aggregate) -> Result<Option<LogicalPlan>> {
    if !aggregate.aggr_expr.iter().any(|expression| unordered_aggregate(expression).is_some()) {
        return Ok(None);
    }
    let (input, keys) =
        with_sort_keys(&aggregate.input)?.unwrap_or_else(|| (aggregate.input.as_ref().clone(), Vec::new()));
    let (mut calls, mut output) = (aggregate.aggr_expr.clone(), columns(&aggregate.schema));
    let first_call = output.len() - calls.len();
    let results = output.iter_mut().zip(aggregate.schema.fields()).skip(first_call);
    let mut has_lists = false;
    for (expression, (result, field)) in calls.iter_mut().zip(results) {
        let Some(mut call) = unordered_aggregate(expression) else { continue };
        if call.params.order_by.is_empty() {
            call.params.order_by.clone_from(&keys);
        }
        if call.func.name() == COLLECT_LIST && !call.params.order_by.is_empty() {
            // Only DataFusion's function keeps an order. It gives NULL where Spark gives an empty array.
            let empty: ScalarValue = call.func.default_value(field.data_type())?;
            *result = when(result.clone().is_null(), lit(empty)).otherwise(result.clone())?.alias(field.name());
            call.func = array_agg_udaf();
            call.params.null_treatment = Some(NullTreatment::IgnoreNulls);
            has_lists = true;
        }
        *expression = Expr::AggregateFunction(call).alias(field.name());
    }
    if keys.is_empty() && !has_lists {
        return Ok(None);
    }
    let plan = LogicalPlan::Aggregate(Aggregate::try_new(Arc::new(input), aggregate.group_expr.clone(), calls)?);
    Ok(Some(if has_lists { project(output, plan)? } else { plan }))
}

/// The call, if its result depends on an order that it does not name, or would ignore.
fn unordered_aggregate(expression: &Expr) -> Option<AggregateFunction> {
    let Expr::AggregateFunction(call) = expression.clone().unalias() else { return None };
    let lacks_order = matches!(call.func.name(), "array_agg" | "first_value" | "last_value" | "string_agg")
        && call.params.order_by.is_empty();
    ((lacks_order || call.func.name() == COLLECT_LIST) && !call.params.distinct).then_some(call)
}

/// All functions of a node share their keys, so all of them get the order, or none.
fn order_window(window: &Window) -> Result<Option<LogicalPlan>> {
    let calls: Option<Vec<WindowFunction>> = window.window_expr.iter().map(unordered_window).collect();
    let Some(calls) = calls else { return Ok(None) };
    let Some((input, keys)) = with_sort_keys(&window.input)? else { return Ok(None) };
    let fields = window.schema.fields().iter().skip(window.input.schema().fields().len());
    let mut ordered = Vec::with_capacity(calls.len());
    for (mut call, field) in calls.into_iter().zip(fields) {
        let own = std::mem::replace(&mut call.params.order_by, keys.clone());
        let breaks_ties = |key: &SortExpr| {
            !call.params.partition_by.contains(&key.expr) && keys.iter().all(|other| other.expr != key.expr)
        };
        let further: Vec<SortExpr> = own.into_iter().filter(breaks_ties).collect();
        call.params.order_by.extend(further);
        call.params.window_frame = WindowFrame::new(Some(true));
        ordered.push(Expr::from(call).alias(field.name()));
    }
    let plan = LogicalPlan::Window(Window::try_new(ordered, Arc::new(input))?);
    project(columns(&window.schema), plan).map(Some)
}

/// The call, if it numbers the rows of a partition as they come. A function with a seed reads no frame; by one that starts at the
/// current row it says that its keys only break ties.
fn unordered_window(expression: &Expr) -> Option<WindowFunction> {
    let Expr::WindowFunction(call) = expression.clone().unalias() else { return None };
    let has_no_order = call.params.order_by.iter().all(|key| call.params.partition_by.contains(&key.expr));
    let is_unordered = if call.fun.name().ends_with(BY_SEED) {
        has_no_order || call.params.window_frame.start_bound == WindowFrameBound::CurrentRow
    } else {
        has_no_order && call.fun.name() == "row_number"
    };
    is_unordered.then_some(*call)
}

/// `None` for rows without an order. The columns of `rows` keep their places.
pub fn with_sort_keys(rows: &LogicalPlan) -> Result<Option<SortedRows>> {
    let input = match rows {
        LogicalPlan::Sort(sort) => {
            return select_keys(columns(rows.schema()), (rows.clone(), sort.expr.clone())).map(Some);
        }
        LogicalPlan::Filter(filter) => &filter.input,
        LogicalPlan::Limit(limit) => &limit.input,
        LogicalPlan::SubqueryAlias(alias) => &alias.input,
        LogicalPlan::Projection(projection) => &projection.input,
        LogicalPlan::Window(window) if window.window_expr.iter().all(keeps_order) => &window.input,
        _ => return Ok(None),
    };
    let Some((input, keys)) = with_sort_keys(input)? else { return Ok(None) };
    Ok(match rows {
        LogicalPlan::Projection(projection) => Some(select_keys(projection.expr.clone(), (input, keys))?),
        LogicalPlan::SubqueryAlias(alias) => {
            let below = columns(input.schema());
            let plan = LogicalPlan::SubqueryAlias(SubqueryAlias::try_new(Arc::new(input), alias.alias.clone())?);
            let renamed = |key: &SortExpr| {
                let place = below.iter().position(|column| *column == key.expr)?;
                Some(key.with_expr(column_at(&plan, place)))
            };
            let keys: Option<Vec<SortExpr>> = keys.iter().map(renamed).collect();
            keys.map(|keys| (plan, keys))
        }
        LogicalPlan::Window(window) => {
            let plan = LogicalPlan::Window(Window::try_new(window.window_expr.clone(), Arc::new(input))?);
            Some(select_keys(columns(&window.schema), (plan, keys))?)
        }
        _ => Some((rows.clone().map_children(|_| Ok(Transformed::yes(input.clone())))?.data, keys)),
    })
}

/// Whether it is no window function in Spark, so that it leaves the rows as they are.
fn keeps_order(expression: &Expr) -> bool {
    matches!(expression.clone().unalias(), Expr::WindowFunction(call) if call.fun.name().ends_with(BY_SEED))
}

/// Selects `items`, and behind them each key that is not among them.
fn select_keys(mut items: Vec<Expr>, (input, keys): SortedRows) -> Result<SortedRows> {
    let mut places = Vec::with_capacity(keys.len());
    for key in &keys {
        let place = items.iter().position(|item| item.clone().unalias() == key.expr).unwrap_or(items.len());
        if place == items.len() {
            items.push(key.expr.clone().alias(format!("__sort_key_{place}")));
        }
        places.push(place);
    }
    let plan = project(items, input)?;
    let keys = keys.iter().zip(places).map(|(key, place)| key.with_expr(column_at(&plan, place))).collect();
    Ok((plan, keys))
}

fn column_at(plan: &LogicalPlan, place: usize) -> Expr {
    Expr::Column(Column::from(plan.schema().qualified_field(place)))
}

fn columns(schema: &DFSchema) -> Vec<Expr> {
    schema.columns().into_iter().map(Expr::Column).collect()
}

fn project(items: Vec<Expr>, input: LogicalPlan) -> Result<LogicalPlan> {
    Projection::try_new(items, Arc::new(input)).map(LogicalPlan::Projection)
}
