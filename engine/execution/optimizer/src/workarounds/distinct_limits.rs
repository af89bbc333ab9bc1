//! `DISTINCT` with a `LIMIT`, over rows that a window has sorted. Pure.
//!
//! DataFusion gives the limit to the aggregate before it knows that order. With both, the aggregate fails.

use std::sync::Arc;

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::aggregates::AggregateExec;

type Plan = Arc<dyn ExecutionPlan>;

/// Takes the limit from such an aggregate. It must follow the rules that place sorts.
#[derive(Debug)]
pub struct DistinctLimits;

impl PhysicalOptimizerRule for DistinctLimits {
    fn name(&self) -> &'static str {
        "distinct_limits"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Plan, _: &ConfigOptions) -> Result<Plan> {
        let changed = plan.transform_up(|node| match node.downcast_ref::<AggregateExec>() {
            Some(aggregate)
                if aggregate.limit_options().is_some() && !aggregate.is_unordered_unfiltered_group_by_distinct() =>
            {
                Ok(Transformed::yes(Arc::new(aggregate.with_new_limit_options(None)) as Plan))
            }
            _ => Ok(Transformed::no(node)),
        });
        changed.data()
    }
}
