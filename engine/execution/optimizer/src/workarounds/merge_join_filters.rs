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

use std::sync::Arc;

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::TreeNode;
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::projection_pushdown::ProjectionPushdown;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::joins::SortMergeJoinExec;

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
        self.0.optimize(plan, config)
    }
}
