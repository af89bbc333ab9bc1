//! Joins of everything with everything answer a small batch for each row of one side. What follows gets whole ones: a sort
//! merges as many streams as it has batches. Pure.

#![expect(deprecated, reason = "the engine has no other node for it, and plans carry this one")]

use std::sync::Arc;

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::coalesce_batches::CoalesceBatchesExec;
use datafusion::physical_plan::joins::CrossJoinExec;

/// Puts the batches of a cross join together.
#[derive(Debug)]
pub struct WholeBatches;

impl PhysicalOptimizerRule for WholeBatches {
    fn name(&self) -> &'static str {
        "whole_batches"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Arc<dyn ExecutionPlan>, config: &ConfigOptions) -> Result<Arc<dyn ExecutionPlan>> {
        let rows = config.execution.batch_size.get();
        let wrapped = plan.transform_up(|node| {
            if !node.is::<CrossJoinExec>() {
                return Ok(Transformed::no(node));
            }
            let whole: Arc<dyn ExecutionPlan> = Arc::new(CoalesceBatchesExec::new(node, rows));
            Ok(Transformed::yes(whole))
        });
        wrapped.data()
    }
}

/// Whether the node only puts batches together.
pub fn is_one(node: &dyn ExecutionPlan) -> bool {
    node.is::<CoalesceBatchesExec>()
}

#[cfg(test)]
mod tests {
    use datafusion::execution::session_state::SessionStateBuilder;
    use datafusion::prelude::SessionContext;

    use super::*;

    #[tokio::test]
    async fn a_cross_join_answers_few_batches() {
        let builder = SessionStateBuilder::new().with_default_features();
        let state = builder.with_physical_optimizer_rule(Arc::new(WholeBatches)).build();
        let session = SessionContext::new_with_state(state);
        let sql =
            "SELECT a.value + b.value AS n FROM generate_series(1, 1000) AS a CROSS JOIN generate_series(1, 5) AS b";
        let batches = session.sql(sql).await.unwrap().collect().await.unwrap();
        assert_eq!(batches.iter().map(|batch| batch.num_rows()).sum::<usize>(), 5_000);
        assert!(batches.len() < 10, "{} batches", batches.len());
    }
}
