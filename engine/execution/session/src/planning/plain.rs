//! The rules of the plain mode, in which a query runs as it is written. Pure.
//!
//! What stays makes a plan runnable, mends a fault of DataFusion, finds the keys of joins, or leaves out unused columns, which a
//! reader may have no right to.

use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::execution::session_state::{SessionState, SessionStateBuilder};
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::simplify::{ExprSimplifyResult, SimplifyContext};
use datafusion::logical_expr::utils::merge_schema;
use datafusion::logical_expr::{Expr, LogicalPlan};
use datafusion::optimizer::simplify_expressions::ExprSimplifier;
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};

/// By the names that `EXPLAIN VERBOSE` shows.
const OPTIONAL_RULES: &str = "optimize_unions unions_to_filter eliminate_join eliminate_filter eliminate_limit \
    propagate_empty_relation filter_null_join_keys eliminate_outer_join push_down_limit push_down_filter \
    single_distinct_aggregation_to_group_by eliminate_group_by_constant common_sub_expression_eliminate \
    text_decimals short_decimals shared_calls aggregate_statistics not_in join_order hinted_joins \
    LimitedDistinctAggregation conditions WindowTopN CombinePartialFinalAggregate ProjectionPushdown LimitAggregation \
    LimitPushPastWindows HashJoinBuffering LimitPushdown TopKRepartition PushdownSort dynamic_filters early_keys used_fields";

pub(super) fn without_optional_rules(state: SessionState) -> SessionState {
    let is_required = |name: &str| !OPTIONAL_RULES.split_whitespace().any(|optional| optional == name);
    let mut logical = state.optimizers().to_vec();
    logical.retain(|rule| is_required(rule.name()));
    for rule in logical.iter_mut().filter(|rule| rule.name() == "simplify_expressions") {
        *rule = Arc::new(ExpandCalls);
    }
    let mut physical = state.physical_optimizers().to_vec();
    physical.retain(|rule| is_required(rule.name()));
    SessionStateBuilder::from(state).with_optimizer_rules(logical).with_physical_optimizer_rules(physical).build()
}

/// What a plan needs of the simplifier: functions such as `coalesce` exist only as rewrites, and some take only literals.
#[derive(Debug)]
struct ExpandCalls;

impl OptimizerRule for ExpandCalls {
    fn name(&self) -> &str {
        "expand_calls"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::BottomUp)
    }

    fn rewrite(&self, plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let context = SimplifyContext::builder()
            .with_schema(Arc::new(merge_schema(&plan.inputs())))
            .with_config_options(config.options())
            .with_query_execution_start_time(config.query_execution_start_time())
            .build();
        let (simplifier, names) = (ExprSimplifier::new(context.clone()), NamePreserver::new(&plan));
        let fold = |part: Expr| match part.any_column_refs() || part.contains_outer() {
            true => Ok(Transformed::no(part)),
            // A constant that fails may stand in a branch that no row takes.
            false => {
                Ok(Transformed::new(simplifier.simplify(part.clone()).unwrap_or(part), true, TreeNodeRecursion::Jump))
            }
        };
        plan.map_expressions(|expr| {
            // A grouping set has no name of its own, and its members are columns.
            if matches!(expr, Expr::GroupingSet(_)) {
                return Ok(Transformed::no(expr));
            }
            let name = names.save(&expr);
            Ok(expr.transform_down_up(fold, |part| expand(part, &context))?.update_data(|expr| name.restore(expr)))
        })
    }
}

fn expand(part: Expr, context: &SimplifyContext) -> Result<Transformed<Expr>> {
    Ok(Transformed::yes(match part {
        Expr::ScalarFunction(call) => match call.func.simplify(call.args, context)? {
            ExprSimplifyResult::Simplified(expanded) => expanded,
            ExprSimplifyResult::Original(arguments) => call.func.call(arguments),
        },
        Expr::AggregateFunction(call) if let Some(expand) = call.func.simplify() => expand(call, context)?,
        other => return Ok(Transformed::no(other)),
    }))
}
