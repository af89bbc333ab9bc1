//! Joins keep the sides and modes that the driver has chosen. Pure.
//!
//! Ballista's planner judges each join again, by poorer estimates, and has one setting for it: it broadcasts a side below that
//! size, and no other. So the setting is made tiny, and while the query is cut, each shared side states a size below it.

use std::fmt;
use std::sync::Arc;

use ballista_core::extension::SessionConfigExt;
use datafusion::common::stats::Precision;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Statistics, internal_err};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::statistics::StatisticsArgs;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use datafusion::prelude::SessionConfig;
use lake_engine::join_order::is_ordered;

use crate::uncuttable::gives_out_left_rows;

/// What a shared side states. To the planner, 0 would mean that nothing is known.
const STATED_BYTES: usize = 1;

type Plan = Arc<dyn ExecutionPlan>;

/// The plan and the settings to cut it with. They stay as they are unless the driver has ordered the joins.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub(crate) fn keep(plan: Plan, config: &SessionConfig) -> Result<(Plan, SessionConfig)> {
    // Otherwise the driver shares a side of each join, however large it is.
    let is_divided = config.target_partitions() > 1 && config.repartition_joins();
    if is_divided && is_ordered(&plan, config.options())? { marked(plan, config) } else { Ok((plan, config.clone())) }
}

/// The plan of a stage without what [`keep`] has put in.
///
/// # Errors
/// As [`keep`].
pub(crate) fn open(stage: Plan) -> Result<Plan> {
    let opened = stage.transform_up(|node| match node.downcast_ref::<SharedSideExec>() {
        Some(side) => Ok(Transformed::yes(Arc::clone(&side.0))),
        None => Ok(Transformed::no(node)),
    })?;
    Ok(opened.data)
}

fn marked(plan: Plan, config: &SessionConfig) -> Result<(Plan, SessionConfig)> {
    let marked = plan.transform_up(|node| {
        let join = node.downcast_ref::<HashJoinExec>().filter(|join| is_broadcast(join));
        let Some(join) = join else { return Ok(Transformed::no(node)) };
        // The readers of a broadcast gather its partitions themselves.
        let whole = join.left().downcast_ref::<CoalescePartitionsExec>().filter(|whole| whole.fetch().is_none());
        let side: Plan = Arc::new(SharedSideExec(Arc::clone(whole.map_or(join.left(), |whole| whole.input()))));
        Ok(Transformed::yes(join.builder().with_new_children(vec![side, Arc::clone(join.right())])?.build_exec()?))
    })?;
    Ok((marked.data, config.clone().with_ballista_broadcast_join_threshold_bytes(STATED_BYTES + 1)))
}

/// The planner divides the other joins that share a side, whatever its size.
fn is_broadcast(join: &HashJoinExec) -> bool {
    *join.partition_mode() == PartitionMode::CollectLeft && (join.null_aware || !gives_out_left_rows(*join.join_type()))
}

/// Ends up right below the writer of a broadcast. It neither runs nor travels.
#[derive(Debug)]
struct SharedSideExec(Plan);

impl DisplayAs for SharedSideExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SharedSideExec")
    }
}

impl ExecutionPlan for SharedSideExec {
    fn name(&self) -> &'static str {
        "SharedSideExec"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        self.0.properties()
    }

    fn children(&self) -> Vec<&Plan> {
        vec![&self.0]
    }

    fn apply_expressions(
        &self,
        _: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        Ok(TreeNodeRecursion::Continue)
    }

    fn with_new_children(self: Arc<Self>, mut children: Vec<Plan>) -> Result<Plan> {
        let Some(side) = children.pop() else { return internal_err!("a shared side has lost its input") };
        Ok(Arc::new(Self(side)))
    }

    fn execute(&self, _: usize, _: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        internal_err!("a shared side is run before it was opened")
    }

    fn statistics_from_inputs(&self, _: &[Arc<Statistics>], _: &StatisticsArgs) -> Result<Arc<Statistics>> {
        let mut statistics = Statistics::new_unknown(&self.0.schema());
        statistics.total_byte_size = Precision::Inexact(STATED_BYTES);
        Ok(Arc::new(statistics))
    }
}

#[cfg(test)]
mod tests {
    use ballista_core::JobId;
    use ballista_scheduler::planner::{DefaultDistributedPlanner, DistributedPlanner};
    use datafusion::physical_plan::displayable;
    use datafusion::prelude::SessionContext;
    use lake_engine::session::cluster_config;

    use super::*;

    #[tokio::test]
    async fn the_planner_changes_the_mode_of_no_join() {
        for (threshold, mode) in [(0, "mode=Partitioned"), (1 << 20, "mode=CollectLeft")] {
            let mut config = cluster_config(2);
            config.options_mut().optimizer.hash_join_single_partition_threshold = threshold;
            config.options_mut().optimizer.hash_join_single_partition_threshold_rows = threshold;
            let session = SessionContext::new_with_config(config.clone());
            let rows = "CREATE TABLE t AS SELECT value % 5 AS k FROM range(9)";
            session.sql(rows).await.unwrap().collect().await.unwrap();
            let join = session.sql("SELECT a.k FROM t a JOIN t b ON a.k = b.k").await.unwrap();
            let (plan, config) = marked(join.create_physical_plan().await.unwrap(), &config).unwrap();
            let stages = DefaultDistributedPlanner::new().plan_query_stages(&JobId::new("q"), plan, config.options());
            let mut shown = String::new();
            for stage in stages.unwrap() {
                shown += &displayable(open(stage).unwrap().as_ref()).indent(false).to_string();
            }
            assert!(shown.contains(mode) && !shown.contains("SharedSideExec"), "{shown}");
        }
    }
}
