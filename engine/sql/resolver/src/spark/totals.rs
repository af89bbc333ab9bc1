//! `sum` of integers and wide decimals, `avg` of decimals, and both of doubles over a frame that moves, where DataFusion's give another answer
//! than Spark 4. Pure.
//!
//! An average is replaced where types are known first. A sum stays DataFusion's until queries are optimized: a rule of that
//! makes groups of what is counted once each (`count(DISTINCT a), sum(b)`), and knows no other sum.

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::DFSchema;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::expr::WindowFunctionParams;
use datafusion::logical_expr::expr_rewriter::{FunctionRewrite, NamePreserver};
use datafusion::logical_expr::{AggregateUDF, Expr, ExprSchemable, LogicalPlan, WindowFunctionDefinition, cast};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};
use lake_engine_base::dialect::EvalMode;
use lake_engine_functions::{checked_sum, is_wide_decimal, rounded_average};

/// The functions; every process that decodes plans must know them.
pub(super) fn all() -> Vec<Arc<AggregateUDF>> {
    vec![checked_sum(), rounded_average()]
}

/// Puts Spark's average in the place of DataFusion's, by the type of what is counted.
#[derive(Debug)]
pub(super) struct Averages;

impl FunctionRewrite for Averages {
    fn name(&self) -> &str {
        "spark_averages"
    }

    fn rewrite(&self, expression: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        if let Expr::AggregateFunction(mut call) = expression {
            if call.func.name() == "avg"
                && let [value] = call.params.args.as_mut_slice()
                && value.get_type(schema).is_ok_and(|kind| kind == DataType::Null)
            {
                *value = cast(std::mem::take(value), DataType::Float64);
                return Ok(Transformed::yes(Expr::AggregateFunction(call)));
            }
            return Ok(replaced(Expr::AggregateFunction(call), schema, average));
        }
        Ok(replaced(expression, schema, average))
    }
}

/// Puts the sum that fails when it is too large in the place of DataFusion's, which wraps around as it should without ANSI mode.
#[derive(Debug)]
pub(crate) struct Sums(pub(crate) EvalMode);

impl OptimizerRule for Sums {
    fn name(&self) -> &str {
        "spark_sums"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::TopDown)
    }

    fn rewrite(&self, plan: LogicalPlan, _: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let find: Find = match self.0 {
            EvalMode::Ansi => sum,
            EvalMode::Legacy => |_, _, _| None,
        };
        replace_calls(plan, find)
    }
}

/// The plan with the sums of ANSI mode, for a session without it.
pub(crate) fn with_checked_sums(plan: LogicalPlan) -> Result<LogicalPlan> {
    Ok(plan.transform_up_with_subqueries(|node| replace_calls(node, sum))?.data)
}

fn replace_calls(plan: LogicalPlan, find: Find) -> Result<Transformed<LogicalPlan>> {
    let schema = match &plan {
        LogicalPlan::Aggregate(aggregate) => aggregate.input.schema().clone(),
        LogicalPlan::Window(window) => window.input.schema().clone(),
        _ => return Ok(Transformed::no(plan)),
    };
    let names = NamePreserver::new(&plan);
    plan.map_expressions(|expression| {
        let name = names.save(&expression);
        let rewritten = expression.transform_up(|node| Ok(replaced(node, &schema, find)))?;
        Ok(rewritten.update_data(|expression| name.restore(expression)))
    })
}

/// The function for a call of another one with these arguments; `None` where that one is right.
type Find = fn(&AggregateUDF, &[Expr], &DFSchema) -> Option<Arc<AggregateUDF>>;

fn replaced(expression: Expr, schema: &DFSchema, find: Find) -> Transformed<Expr> {
    match expression {
        Expr::AggregateFunction(mut call) => {
            let Some(found) = find(&call.func, &call.params.args, schema) else {
                return Transformed::no(Expr::AggregateFunction(call));
            };
            call.func = found;
            Transformed::yes(Expr::AggregateFunction(call))
        }
        Expr::WindowFunction(mut call) => {
            let found = match &call.fun {
                WindowFunctionDefinition::AggregateUDF(function) => {
                    find(function, &call.params.args, schema).or_else(|| moving(function, &call.params, schema))
                }
                WindowFunctionDefinition::WindowUDF(_) => None,
            };
            let Some(found) = found else { return Transformed::no(Expr::WindowFunction(call)) };
            call.fun = WindowFunctionDefinition::AggregateUDF(found);
            Transformed::yes(Expr::WindowFunction(call))
        }
        other => Transformed::no(other),
    }
}

fn average(function: &AggregateUDF, arguments: &[Expr], schema: &DFSchema) -> Option<Arc<AggregateUDF>> {
    let is_decimal = |kind: DataType| matches!(kind, DataType::Decimal128(..));
    (function.name() == "avg" && is_decimal(arguments.first()?.get_type(schema).ok()?)).then(rounded_average)
}

fn sum(function: &AggregateUDF, arguments: &[Expr], schema: &DFSchema) -> Option<Arc<AggregateUDF>> {
    let may_wrap = |kind: DataType| kind.is_signed_integer() || is_wide_decimal(&kind);
    (function.name() == "sum" && may_wrap(arguments.first()?.get_type(schema).ok()?)).then(checked_sum)
}

fn moving(function: &AggregateUDF, call: &WindowFunctionParams, schema: &DFSchema) -> Option<Arc<AggregateUDF>> {
    if call.window_frame.is_ever_expanding() || call.args.first()?.get_type(schema).ok()? != DataType::Float64 {
        return None;
    }
    match function.name() {
        "sum" => Some(checked_sum()),
        "avg" => Some(rounded_average()),
        _ => None,
    }
}
