//! Conditions that must stay above an aggregate or a window, in the SQL of both versions. Pure.
//!
//! DataFusion moves a condition down when all its columns are keys, and so also one without columns. But an aggregate without
//! keys has a row also where the condition leaves none. And chance would choose among the rows of a group, not among groups.
//! A nondeterministic key would be computed a second time for the condition.

use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNode as _};
use datafusion::error::Result;
use datafusion::logical_expr::utils::{conjunction, split_conjunction};
use datafusion::logical_expr::{Expr, Filter, LogicalPlan};
use datafusion::optimizer::push_down_filter::PushDownFilter;
use datafusion::optimizer::{ApplyOrder, Optimizer, OptimizerConfig, OptimizerRule};
use lake_engine_base::ml_vector::FUNCTION_PREFIX;

use super::flipped_comparisons;

/// Replaces the rule that moves conditions down by one that leaves these where they are.
pub fn guard(optimizer: &mut Optimizer) {
    let moving = PushDownFilter::new();
    for rule in optimizer.rules.iter_mut().filter(|rule| rule.name() == moving.name()) {
        *rule = Arc::new(LateConditions(Arc::clone(rule)));
    }
}

#[derive(Debug)]
struct LateConditions(Arc<dyn OptimizerRule + Send + Sync>);

impl OptimizerRule for LateConditions {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        self.0.apply_order()
    }

    fn rewrite(&self, plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        // DataFusion takes filters that follow each other in one step. The lowest comes first.
        let (mut conditions, mut rows) = (Vec::<&Expr>::new(), &plan);
        while let LogicalPlan::Filter(filter) = rows {
            conditions = [split_conjunction(&filter.predicate), conditions].concat();
            rows = filter.input.as_ref();
        }
        let (late, early): (Vec<&Expr>, Vec<&Expr>) = conditions.into_iter().partition(|part| is_late(part, rows));
        let Some(late) = conjunction(late.into_iter().cloned()) else {
            return flipped_comparisons::normalize(plan)?.transform_data(|plan| self.0.rewrite(plan, config));
        };
        let Some(early) = conjunction(early.into_iter().cloned()) else { return Ok(Transformed::no(plan)) };
        // The lower filter is the next node that this rule gets.
        let lower = LogicalPlan::Filter(Filter::try_new(early, Arc::new(rows.clone()))?);
        Ok(Transformed::yes(LogicalPlan::Filter(Filter::try_new(late, Arc::new(lower))?)))
    }
}

/// Whether the condition gives other rows when it comes before the node that makes `rows`.
fn is_late(condition: &Expr, rows: &LogicalPlan) -> bool {
    match rows {
        LogicalPlan::Aggregate(aggregate) => {
            let has_total = aggregate.group_expr.iter().all(|key| matches!(key, Expr::GroupingSet(_)));
            let reads_volatile_key = condition.column_refs().into_iter().any(|column| {
                let key = aggregate.schema.maybe_index_of_column(column).and_then(|at| aggregate.group_expr.get(at));
                key.is_some_and(Expr::is_volatile)
            });
            condition.is_volatile() || reads_volatile_key || (has_total && !condition.any_column_refs())
        }
        LogicalPlan::Window(_) | LogicalPlan::Unnest(_) | LogicalPlan::Join(_) => condition.is_volatile(),
        // Further down, the model would also get the rows that `dropna()` has left out, and fail at them.
        LogicalPlan::Projection(projection) => condition.column_refs().into_iter().any(|column| {
            let source = projection.schema.maybe_index_of_column(column).and_then(|at| projection.expr.get(at));
            source.is_some_and(calls_model)
        }),
        _ => false,
    }
}

fn calls_model(value: &Expr) -> bool {
    let is_call = |part: &Expr| matches!(part, Expr::ScalarFunction(call) if call.name().starts_with(FUNCTION_PREFIX));
    value.exists(|part| Ok(is_call(part))).unwrap_or(true)
}
