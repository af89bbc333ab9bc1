//! A sort-merge join with a condition beside its keys, below a projection that drops or moves columns. Pure.
//!
//! DataFusion moves the projection into the inputs, and the condition goes on reading the columns at their old positions:
//!
//! ```text
//! SortMergeJoinExec: on=[(k, k)], filter=x@1 < y@1
//!   ProjectionExec: [k, id]
//! ```
//!
//! So no projection moves in a plan that has such a join.
//!
//! The same rule computes parts of the condition of a nested-loop join in its inputs, for all rows, although they stand in a CASE
//! for the rows where they do not fail. That step is left out where a CASE reads both inputs.

use std::sync::Arc;

use datafusion::common::JoinSide;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::CaseExpr;
use datafusion::physical_expr::utils::collect_columns;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::projection_pushdown::ProjectionPushdown;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::joins::{NestedLoopJoinExec, SortMergeJoinExec};
use datafusion::physical_plan::projection::remove_unnecessary_projections;

type Plan = Arc<dyn ExecutionPlan>;
type Rule = Arc<dyn PhysicalOptimizerRule + Send + Sync>;

/// Wraps the rules that move projections.
pub fn guard(rules: &mut [Rule]) {
    for rule in rules.iter_mut().filter(|rule| rule.name() == ProjectionPushdown::new().name()) {
        *rule = Arc::new(MergeJoinFilters(Arc::clone(rule)));
    }
}

#[derive(Debug)]
struct MergeJoinFilters(Rule);

impl PhysicalOptimizerRule for MergeJoinFilters {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn schema_check(&self) -> bool {
        self.0.schema_check()
    }

    fn optimize(&self, plan: Plan, config: &ConfigOptions) -> Result<Plan> {
        let has_filter =
            |node: &Plan| node.downcast_ref::<SortMergeJoinExec>().is_some_and(|join| join.filter().is_some());
        if plan.exists(|node| Ok(has_filter(node)))? {
            return Ok(plan);
        }
        if plan.exists(|node| Ok(has_case_over_both_inputs(node)))? {
            return plan.transform_down(remove_unnecessary_projections).data();
        }
        self.0.optimize(plan, config)
    }
}

fn has_case_over_both_inputs(node: &Plan) -> bool {
    let Some(filter) = node.downcast_ref::<NestedLoopJoinExec>().and_then(NestedLoopJoinExec::filter) else {
        return false;
    };
    let reads = |part: &PhysicalExprRef, side: JoinSide| {
        let sides = filter.column_indices();
        collect_columns(part).iter().any(|column| sides.get(column.index()).is_some_and(|found| found.side == side))
    };
    let is_it =
        |part: &PhysicalExprRef| part.is::<CaseExpr>() && reads(part, JoinSide::Left) && reads(part, JoinSide::Right);
    filter.expression().exists(|part| Ok(is_it(part))).unwrap_or(true)
}
