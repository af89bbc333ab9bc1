//! `first` and `last` of the rows of an ordered subquery are the first and last ones in that order. Pure.
//!
//! DataFusion leaves an order out that no aggregate asks for. So these ask for it.

use datafusion::common::Column;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{Expr, LogicalPlan, SortExpr};
use datafusion::optimizer::AnalyzerRule;

#[derive(Debug)]
pub(super) struct OrderedRows;

impl AnalyzerRule for OrderedRows {
    fn name(&self) -> &str {
        "spark_ordered_rows"
    }

    fn analyze(&self, plan: LogicalPlan, _: &ConfigOptions) -> Result<LogicalPlan> {
        Ok(plan.transform_up_with_subqueries(with_order)?.data)
    }
}

fn with_order(plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    let LogicalPlan::Aggregate(aggregate) = &plan else { return Ok(Transformed::no(plan)) };
    let Some(keys) = order(&aggregate.input) else { return Ok(Transformed::no(plan)) };
    let names = NamePreserver::new(&plan);
    plan.map_expressions(|expression| {
        let name = names.save(&expression);
        let ordered = expression.transform_up(|node| match node {
            Expr::AggregateFunction(mut call)
                if matches!(call.func.name(), "first_value" | "last_value") && call.params.order_by.is_empty() =>
            {
                call.params.order_by.clone_from(&keys);
                Ok(Transformed::yes(Expr::AggregateFunction(call)))
            }
            other => Ok(Transformed::no(other)),
        })?;
        Ok(ordered.update_data(|expression| name.restore(expression)))
    })
}

/// The order of the rows, if they have one and the columns that it is by.
fn order(rows: &LogicalPlan) -> Option<Vec<SortExpr>> {
    let (input, shown): (&LogicalPlan, Vec<Expr>) = match rows {
        LogicalPlan::Sort(sort) => return Some(sort.expr.clone()),
        LogicalPlan::Filter(filter) => return order(&filter.input),
        LogicalPlan::Limit(limit) => return order(&limit.input),
        LogicalPlan::SubqueryAlias(alias) => (&alias.input, alias.input.schema().iter().map(Expr::from).collect()),
        LogicalPlan::Projection(list) => (&list.input, list.expr.iter().cloned().map(Expr::unalias).collect()),
        _ => return None,
    };
    let above = |key: SortExpr| {
        let place = shown.iter().position(|value| *value == key.expr)?;
        Some(key.with_expr(Expr::Column(Column::from(rows.schema().qualified_field(place)))))
    };
    order(input)?.into_iter().map(above).collect()
}
