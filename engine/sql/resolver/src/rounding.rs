//! Fractions that become whole numbers in the SQL of version 1: they are rounded, where Arrow cuts them off. Pure.

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::DFSchema;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::execution::session_state::SessionState;
use datafusion::functions::math::round;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::{Cast, Expr, ExprSchemable, LogicalPlan, TryCast};
use datafusion::optimizer::AnalyzerRule;
use datafusion::optimizer::analyzer::function_rewrite::ApplyFunctionRewrites;
use lake_job::Language;

use crate::spark_sql;

/// The plan with casts that round, halves away from zero; in Spark's SQL it is the same. A repeat changes nothing.
///
/// # Errors
/// Never in practice: what has no type is left alone.
pub fn rounded(plan: LogicalPlan, state: &SessionState) -> Result<LogicalPlan> {
    if spark_sql::language(state) != Language::DataFusion {
        return Ok(plan);
    }
    ApplyFunctionRewrites::new(vec![Arc::new(Rounding)]).analyze(plan, state.config_options())
}

#[derive(Debug)]
struct Rounding;

impl FunctionRewrite for Rounding {
    fn name(&self) -> &'static str {
        "rounding"
    }

    fn rewrite(&self, mut expression: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        if let Expr::Cast(Cast { expr, field }) | Expr::TryCast(TryCast { expr, field }) = &mut expression
            && field.data_type().is_integer()
            && has_fraction(expr, schema)
        {
            **expr = round().call(vec![Expr::clone(expr)]);
            return Ok(Transformed::yes(expression));
        }
        Ok(Transformed::no(expression))
    }
}

fn has_fraction(value: &Expr, schema: &DFSchema) -> bool {
    if matches!(value, Expr::ScalarFunction(call) if call.func.name() == "round" && call.args.len() == 1) {
        return false;
    }
    matches!(value.get_type(schema), Ok(DataType::Float32 | DataType::Float64 | DataType::Decimal128(_, 1..)))
}
