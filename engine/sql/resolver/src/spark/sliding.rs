//! `GROUP BY window(time, '10 minutes', '5 minutes')`: a time is in several windows, so its row comes once for each. Pure.

use std::sync::Arc;

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, internal_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{Aggregate, Expr, LogicalPlan, LogicalPlanBuilder, Projection};
use datafusion::optimizer::AnalyzerRule;
use lake_engine_base::zoned_function::{ZonedFunction, bind_call};
use lake_engine_functions::sliding_windows;

/// The function by its name in plans.
pub const FUNCTION: &str = "spark_window";

/// The column that comes and goes: the window in which a row is counted.
const WINDOW: &str = "__window";

/// Puts the windows of each row in the place of the calls, before types are looked at.
#[derive(Debug)]
pub(super) struct SlidingWindows;

impl AnalyzerRule for SlidingWindows {
    fn analyze(&self, plan: LogicalPlan, _: &ConfigOptions) -> Result<LogicalPlan> {
        let rewritten = plan.transform_up_with_subqueries(|node| {
            let Some(call) = call(&node)? else { return Ok(Transformed::no(node)) };
            let counted = match node {
                LogicalPlan::Aggregate(Aggregate { input, group_expr, aggr_expr, .. }) => {
                    let input = Arc::new(in_windows(input, &call)?);
                    let (groups, totals) = (replaced(group_expr, &call)?, replaced(aggr_expr, &call)?);
                    LogicalPlan::Aggregate(Aggregate::try_new(input, groups, totals)?)
                }
                LogicalPlan::Projection(Projection { input, expr, .. }) => {
                    let input = Arc::new(in_windows(input, &call)?);
                    LogicalPlan::Projection(Projection::try_new(replaced(expr, &call)?, input)?)
                }
                _ => return plan_err!("windows that overlap can be in SELECT and GROUP BY: give them a name there"),
            };
            Ok(Transformed::yes(counted))
        })?;
        Ok(rewritten.data)
    }

    fn name(&self) -> &str {
        "spark_sliding_windows"
    }
}

/// The call of this node that gives several windows for a row.
fn call(node: &LogicalPlan) -> Result<Option<Expr>> {
    let mut calls: Vec<Expr> = Vec::new();
    node.apply_expressions(|expression| {
        expression.apply(|part| {
            if is_sliding(part) && !calls.contains(part) {
                calls.push(part.clone());
            }
            Ok(TreeNodeRecursion::Continue)
        })
    })?;
    if calls.len() > 1 {
        return plan_err!("a query has one window of a length and a slide, not several");
    }
    Ok(calls.pop())
}

/// With a slide as long as the windows each time is in one.
pub(crate) fn is_sliding(expression: &Expr) -> bool {
    let Expr::ScalarFunction(call) = expression else { return false };
    match call.args.as_slice() {
        [_, length, slide, ..] => call.name() == FUNCTION && length != slide,
        _ => false,
    }
}

/// The rows, each as often as it has windows.
fn in_windows(input: Arc<LogicalPlan>, call: &Expr) -> Result<LogicalPlan> {
    let Expr::ScalarFunction(ScalarFunction { func, args }) = call else { return internal_err!("a window is a call") };
    let mut windows = sliding_windows().call(args.clone());
    if let Some(zoned) = func.inner().downcast_ref::<ZonedFunction>() {
        windows = bind_call(windows, zoned.zone()).data;
    }
    let mut columns: Vec<Expr> = input.schema().iter().map(|field| Expr::Column(Column::from(field))).collect();
    columns.push(windows.alias(WINDOW));
    let rows = LogicalPlan::Projection(Projection::try_new(columns, input)?);
    LogicalPlanBuilder::from(rows).unnest_column(Column::from_name(WINDOW))?.build()
}

/// The expressions with that column in the place of the call, under the names that they have.
fn replaced(expressions: Vec<Expr>, call: &Expr) -> Result<Vec<Expr>> {
    let in_window = |expression: Expr| {
        let name = NamePreserver::new_for_projection().save(&expression);
        let found = expression.transform_up(|part| {
            let is_call = part == *call;
            Ok(if is_call { Transformed::yes(Expr::Column(Column::from_name(WINDOW))) } else { Transformed::no(part) })
        })?;
        Ok(name.restore(found.data))
    };
    expressions.into_iter().map(in_window).collect()
}
