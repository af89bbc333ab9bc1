//! `spark.sql.legacy.timeParserPolicy = LEGACY`: marks the patterns of a plan for the functions that read them. Pure.

use std::sync::Arc;

use chrono::NaiveDate;
use datafusion::common::DFSchema;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::{Expr, LogicalPlan, Operator, binary_expr, lit};
use datafusion::optimizer::AnalyzerRule as _;
use datafusion::optimizer::analyzer::function_rewrite::ApplyFunctionRewrites;
use lake_engine_functions::legacy_pattern_prefix;

pub const POLICY: &str = "spark.sql.legacy.timeParserPolicy";
const UNIX_TIMESTAMP: &str = "unix_timestamp";
/// Their second argument is a pattern. The variants that give NULL for an error have these within their names.
const FUNCTIONS: [&str; 5] = ["to_date", "to_timestamp", UNIX_TIMESTAMP, "date_format", "from_unixtime"];

pub fn mark_patterns(plan: LogicalPlan, today: NaiveDate, options: &ConfigOptions) -> Result<LogicalPlan> {
    ApplyFunctionRewrites::new(vec![Arc::new(LegacyPatterns(today))]).analyze(plan, options)
}

#[derive(Debug)]
struct LegacyPatterns(NaiveDate);

impl FunctionRewrite for LegacyPatterns {
    fn name(&self) -> &str {
        "legacy_patterns"
    }

    fn rewrite(&self, expression: Expr, _: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        let mut call = match expression {
            Expr::ScalarFunction(call) if follows_policy(call.func.name()) => call,
            other => return Ok(Transformed::no(other)),
        };
        if call.args.len() == 1 && call.func.name().contains(UNIX_TIMESTAMP) {
            call.args.push(lit("yyyy-MM-dd HH:mm:ss"));
        }
        if let Some(pattern) = call.args.get_mut(1) {
            *pattern = binary_expr(lit(legacy_pattern_prefix(self.0)), Operator::StringConcat, pattern.clone());
        }
        Ok(Transformed::yes(Expr::ScalarFunction(call)))
    }
}

/// Spark has no legacy parser for `TIMESTAMP_NTZ`.
fn follows_policy(name: &str) -> bool {
    name.starts_with("spark_") && !name.contains("_ntz") && FUNCTIONS.iter().any(|function| name.contains(function))
}
