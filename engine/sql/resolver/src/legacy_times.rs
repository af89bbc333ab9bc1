//! `spark.sql.legacy.timeParserPolicy`: marks the patterns of a plan for the functions that read them. Pure.

use std::sync::Arc;

use datafusion::common::DFSchema;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::{Expr, LogicalPlan, Operator, binary_expr, lit};
use datafusion::optimizer::AnalyzerRule as _;
use datafusion::optimizer::analyzer::function_rewrite::ApplyFunctionRewrites;
pub use lake_engine_functions::TimeParserPolicy;
use lake_engine_functions::options_with_policy;

const UNIX_TIMESTAMP: &str = "unix_timestamp";
/// Their second argument is a pattern. The variants that give NULL for an error have these within their names.
const FUNCTIONS: [&str; 5] = ["to_date", "to_timestamp", UNIX_TIMESTAMP, "date_format", "from_unixtime"];

pub fn mark_patterns(plan: LogicalPlan, policy: TimeParserPolicy, options: &ConfigOptions) -> Result<LogicalPlan> {
    ApplyFunctionRewrites::new(vec![Arc::new(LegacyPatterns(policy))]).analyze(plan, options)
}

#[derive(Debug)]
struct LegacyPatterns(TimeParserPolicy);

impl FunctionRewrite for LegacyPatterns {
    fn name(&self) -> &str {
        "legacy_patterns"
    }

    fn rewrite(&self, expression: Expr, _: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        let mut call = match expression {
            Expr::ScalarFunction(call) if follows_policy(call.func.name(), self.0) => call,
            Expr::ScalarFunction(mut call) if let Some(index) = options_index(call.func.name()) => {
                let Some(options) = call.args.get_mut(index) else {
                    return Ok(Transformed::no(Expr::ScalarFunction(call)));
                };
                *options = options_with_policy().call(vec![options.clone(), lit(self.0.prefix())]);
                return Ok(Transformed::yes(Expr::ScalarFunction(call)));
            }
            other => return Ok(Transformed::no(other)),
        };
        if call.args.len() == 1 && call.func.name().contains(UNIX_TIMESTAMP) {
            call.args.push(lit("yyyy-MM-dd HH:mm:ss"));
        }
        if let Some(pattern) = call.args.get_mut(1) {
            *pattern = binary_expr(lit(self.0.prefix()), Operator::StringConcat, pattern.clone());
        }
        Ok(Transformed::yes(Expr::ScalarFunction(call)))
    }
}

/// The argument that has the options of a function of CSV, JSON or XML.
fn options_index(name: &str) -> Option<usize> {
    match name.strip_prefix("spark_")?.rsplit_once('_')? {
        ("from", "csv" | "json" | "xml") => Some(2),
        ("to" | "schema_of", "csv" | "json" | "xml") => Some(1),
        _ => None,
    }
}

/// Spark has no legacy parser for `TIMESTAMP_NTZ`, but compares with one.
fn follows_policy(name: &str, policy: TimeParserPolicy) -> bool {
    let has_parser = policy == TimeParserPolicy::Exception || !name.contains("_ntz");
    name.starts_with("spark_") && has_parser && FUNCTIONS.iter().any(|function| name.contains(function))
}
