//! `GROUP BY session_window(time, '10 minutes')`: rows that follow each other closely are a group. Pure.
//!
//! For a row the function gives a span: from its time to the end of the gap after it. Where an aggregation groups by it,
//! windows below put the spans together that touch each other.

use std::sync::Arc;

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, ScalarValue, plan_err};
use datafusion::error::Result;
use datafusion::functions::core::expr_fn::{get_field, named_struct};
use datafusion::functions_aggregate::min_max::max_udaf;
use datafusion::logical_expr::expr::WindowFunction;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{
    Aggregate, Expr, ExprFunctionExt, Filter, LogicalPlan, Projection, Window, WindowFrame, WindowFrameBound,
    WindowFrameUnits, lit, when,
};
use datafusion::optimizer::AnalyzerRule;

/// The function by its name in plans.
pub const FUNCTION: &str = "spark_session_window";
/// The columns that come and go: the span of a row, when those before it end, and both ends of its session.
const SPAN: &str = "__span";
const BEFORE: &str = "__span_before";
const START: &str = "__session_start";
const END: &str = "__session_end";

/// Puts sessions in the place of spans, before windows and types are looked at.
#[derive(Debug)]
pub(super) struct Sessions;

impl AnalyzerRule for Sessions {
    fn analyze(&self, plan: LogicalPlan, _: &ConfigOptions) -> Result<LogicalPlan> {
        let rewritten = plan.transform_up_with_subqueries(|node| match node {
            LogicalPlan::Aggregate(aggregate) => by_sessions(aggregate),
            other => Ok(Transformed::no(other)),
        })?;
        Ok(rewritten.data)
    }

    fn name(&self) -> &str {
        "spark_sessions"
    }
}

fn by_sessions(aggregate: Aggregate) -> Result<Transformed<LogicalPlan>> {
    let mut spans = spans(&aggregate.group_expr)?;
    let Some(span) = spans.pop() else { return Ok(Transformed::no(LogicalPlan::Aggregate(aggregate))) };
    if !spans.is_empty() {
        return plan_err!("a query groups by one session_window, not by several");
    }
    let is_key = |group: &&Expr| !group.exists(|node| Ok(*node == span)).unwrap_or_default();
    let keys: Vec<Expr> = aggregate.group_expr.iter().filter(is_key).cloned().map(Expr::unalias).collect();
    let input = with_sessions(aggregate.input, &span, &keys)?;
    let session = named_struct(vec![lit("start"), column(START), lit("end"), column(END)]);
    let in_session = |expression: Expr| {
        let name = NamePreserver::new_for_projection().save(&expression);
        let found = expression.transform_up(|node| {
            Ok(if node == span { Transformed::yes(session.clone()) } else { Transformed::no(node) })
        })?;
        Ok(name.restore(found.data))
    };
    let groups = aggregate.group_expr.into_iter().map(in_session).collect::<Result<Vec<_>>>()?;
    let totals = aggregate.aggr_expr.into_iter().map(in_session).collect::<Result<Vec<_>>>()?;
    Ok(Transformed::yes(LogicalPlan::Aggregate(Aggregate::try_new(Arc::new(input), groups, totals)?)))
}

/// The different calls in what is grouped by.
fn spans(groups: &[Expr]) -> Result<Vec<Expr>> {
    let mut found: Vec<Expr> = Vec::new();
    for group in groups {
        group.apply(|node| {
            if matches!(node, Expr::ScalarFunction(call) if call.name() == FUNCTION) && !found.contains(node) {
                found.push(node.clone());
            }
            Ok(TreeNodeRecursion::Continue)
        })?;
    }
    Ok(found)
}

/// The rows that have a span, with both ends of their sessions. Rows with different keys are in different ones.
fn with_sessions(input: Arc<LogicalPlan>, span: &Expr, keys: &[Expr]) -> Result<LogicalPlan> {
    let mut columns: Vec<Expr> = input.schema().iter().map(|field| Expr::Column(Column::from(field))).collect();
    columns.push(span.clone().alias(SPAN));
    let spans = LogicalPlan::Projection(Projection::try_new(columns, input)?);
    let rows = LogicalPlan::Filter(Filter::try_new(column(SPAN).is_not_null(), Arc::new(spans))?);

    let (start, end) = (get_field(column(SPAN), "start"), get_field(column(SPAN), "end"));
    let by_start = vec![start.clone().sort(true, true)];
    let until_last = WindowFrame::new_bounds(
        WindowFrameUnits::Rows,
        WindowFrameBound::Preceding(ScalarValue::UInt64(None)),
        WindowFrameBound::Preceding(ScalarValue::UInt64(Some(1))),
    );
    let largest = |value: Expr| Expr::from(WindowFunction::new(max_udaf(), vec![value])).partition_by(keys.to_vec());
    let before = largest(end.clone()).order_by(by_start.clone()).window_frame(until_last).build()?;
    let rows = with_window(rows, before.alias(BEFORE))?;
    // The last start that no span reaches. Rows of one time are in one session, in whatever order they come.
    let is_first = column(BEFORE).is_null().or(start.clone().gt(column(BEFORE)));
    let first = largest(when(is_first, start).end()?).order_by(by_start).window_frame(WindowFrame::new(Some(false)));
    let rows = with_window(rows, first.build()?.alias(START))?;
    let in_session = keys.iter().cloned().chain([column(START)]).collect();
    with_window(rows, largest(end).partition_by(in_session).build()?.alias(END))
}

fn with_window(rows: LogicalPlan, call: Expr) -> Result<LogicalPlan> {
    Ok(LogicalPlan::Window(Window::try_new(vec![call], Arc::new(rows))?))
}

fn column(name: &str) -> Expr {
    Expr::Column(Column::from_name(name))
}
