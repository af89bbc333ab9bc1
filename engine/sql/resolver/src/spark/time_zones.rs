//! Gives a part of a plan another time zone than its session has. Pure.

use std::sync::{Arc, LazyLock};

use datafusion::common::DFSchema;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::{Expr, LogicalPlan};
use datafusion::optimizer::AnalyzerRule as _;
use datafusion::optimizer::analyzer::function_rewrite::ApplyFunctionRewrites;
use lake_engine_base::moment::Moment;
use lake_engine_base::zoned_function::{bind_call, with_time_zone};
use lake_engine_functions::string_casts::Texts;

use super::casts::{Casts, Conversions};
use super::known::Known;

static FUNCTIONS: LazyLock<Known> = LazyLock::new(|| Known::new(&lake_engine_functions::all().scalar));

/// The plan with `zone` for all calls that have none yet. Its casts become calls now, because a cast cannot have a zone.
pub(crate) fn bind_time_zone(plan: LogicalPlan, zone: &Arc<str>, session: &SessionState) -> Result<LogicalPlan> {
    let (mut plan, options) = (plan, with_time_zone(session.config_options(), zone));
    // A pass does not look into the nodes that it makes.
    let passes: [Vec<Arc<dyn FunctionRewrite + Send + Sync>>; 3] = [
        vec![Arc::new(Casts { functions: FUNCTIONS.clone() }), Arc::new(Texts)],
        // In UTC too: the session would take a cast that is left for one in its own zone.
        vec![Arc::new(Texts), Arc::new(Conversions { functions: FUNCTIONS.clone(), is_utc: false })],
        vec![Arc::new(BindZone { zone: Arc::clone(zone), now: session.config().get_extension::<Moment>() })],
    ];
    for rewrites in passes {
        plan = ApplyFunctionRewrites::new(rewrites).analyze(plan, &options)?;
    }
    Ok(plan)
}

#[derive(Debug)]
struct BindZone {
    zone: Arc<str>,
    now: Option<Arc<Moment>>,
}

impl FunctionRewrite for BindZone {
    fn name(&self) -> &str {
        "bind_time_zone"
    }

    fn rewrite(&self, expression: Expr, schema: &DFSchema, options: &ConfigOptions) -> Result<Transformed<Expr>> {
        match (&expression, &self.now) {
            (Expr::ScalarFunction(call), Some(now)) if call.name() == "current_date" => {
                now.rewrite(expression, schema, options)
            }
            _ => Ok(bind_call(expression, &self.zone)),
        }
    }
}
