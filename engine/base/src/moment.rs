//! One moment for a whole run: what `now()` and its like give. Pure.
//!
//! DataFusion takes the time of each planning. Then the steps of a run, and a driver that is launched again, would
//! each have another `current_date`, and a run over midnight would write two of them.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use datafusion::common::DFSchema;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::simplify::{ExprSimplifyResult, SimplifyContext};
use datafusion::logical_expr::{Expr, LogicalPlan};
use datafusion::prelude::SessionContext;

/// By name; their aliases are `current_timestamp` and `today`.
const FUNCTIONS: [&str; 3] = ["now", "current_date", "current_time"];
/// Those that give another value at each moment. A date stays the same for a day.
const OF_THE_TIME: [&str; 2] = ["now", "current_time"];

/// Puts the value at one moment in place of each call, in queries and in conditions, before anything is planned.
#[derive(Debug)]
pub struct Moment(pub DateTime<Utc>);

impl Moment {
    /// Makes it the moment of the conditions and defaults that are planned in `context`, whose own is that of its start.
    pub fn set_for_expressions(self, context: &SessionContext) {
        context.state_ref().write().config_mut().set_extension(Arc::new(self));
    }
}

impl FunctionRewrite for Moment {
    fn name(&self) -> &str {
        "moment"
    }

    fn rewrite(&self, expression: Expr, _: &DFSchema, config: &ConfigOptions) -> Result<Transformed<Expr>> {
        let ScalarFunction { func, args } = match expression {
            Expr::ScalarFunction(call) if FUNCTIONS.contains(&call.func.name()) => call,
            other => return Ok(Transformed::no(other)),
        };
        let context = SimplifyContext::builder()
            .with_config_options(Arc::new(config.clone()))
            .with_query_execution_start_time(Some(self.0))
            .build();
        Ok(match func.simplify(args, &context)? {
            ExprSimplifyResult::Simplified(value) => Transformed::yes(value),
            ExprSimplifyResult::Original(args) => Transformed::no(Expr::ScalarFunction(ScalarFunction { func, args })),
        })
    }
}

/// Whether a plan asks for the time, so that it gets another value in each statement. Known before [`Moment`] is at work.
///
/// # Errors
/// Never in practice: it only looks.
pub fn asks_for_time(plan: &LogicalPlan) -> Result<bool> {
    let mut asks = false;
    plan.apply_with_subqueries(|node| {
        node.apply_expressions(|expression| {
            expression.apply(|part| {
                asks |= matches!(part, Expr::ScalarFunction(call) if OF_THE_TIME.contains(&call.func.name()));
                Ok(TreeNodeRecursion::Continue)
            })
        })
    })?;
    Ok(asks)
}
