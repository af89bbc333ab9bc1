//! Joins keep the sides and modes that the driver has chosen. Pure.
//!
//! Ballista's planner judges each join again, and does not look at what is above it. A join that it divides loses the partitions
//! and the order of its right side, one that it swaps loses the order, and a side that it broadcasts loses its `LIMIT`.
//!
//! It has one setting for this: it broadcasts a side below that size, and no other. So the setting is made tiny, and while the
//! query is cut, each shared side states a size below it, and no other side does. For the joins that it divides whatever their
//! size, see [`crate::uncuttable::gathered`].

use std::fmt;
use std::sync::Arc;

use ballista_core::extension::SessionConfigExt;
use datafusion::common::stats::Precision;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Statistics, internal_err};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::statistics::{StatisticsArgs, StatisticsContext};
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, replace_children_if_necessary,
};
use datafusion::prelude::SessionConfig;
use lake_engine_base::plan_methods;

use crate::uncuttable::gives_out_left_rows;

/// What a shared side states. To the planner, 0 would mean that nothing is known.
const STATED_BYTES: usize = 1;

type Plan = Arc<dyn ExecutionPlan>;

/// The plan and the settings to cut it with.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub(crate) fn keep(plan: Plan, config: &SessionConfig) -> Result<(Plan, SessionConfig)> {
    let marked = plan.transform_up(|node| {
        let Some(join) = node.downcast_ref::<HashJoinExec>() else { return Ok(Transformed::no(node)) };
        let sides = if *join.partition_mode() == PartitionMode::Partitioned || is_better_divided(join, config) {
            vec![unshared(join.left()), unshared(join.right())]
        } else if can_keep_shared_side(join) {
            vec![shared(join.left()), Arc::clone(join.right())]
        } else {
            return Ok(Transformed::no(node));
        };
        replace_children_if_necessary(node, sides).map(Transformed::yes)
    })?;
    Ok((marked.data, config.clone().with_ballista_broadcast_join_threshold_bytes(STATED_BYTES + 1)))
}

/// The plan of a stage without what [`keep`] has put in.
///
/// # Errors
/// As [`keep`].
pub(crate) fn open(stage: Plan) -> Result<Plan> {
    let opened = stage.transform_up(|node| match node.downcast_ref::<SideExec>() {
        Some(side) => Ok(Transformed::yes(Arc::clone(&side.0))),
        None => Ok(Transformed::no(node)),
    })?;
    Ok(opened.data)
}

fn shared(side: &Plan) -> Plan {
    // The readers of a broadcast gather its partitions themselves.
    let whole = side.downcast_ref::<CoalescePartitionsExec>().filter(|whole| whole.fetch().is_none());
    let side = Arc::clone(whole.map_or(side, |whole| whole.input()));
    Arc::new(SideExec(side, Precision::Inexact(STATED_BYTES)))
}

/// After many conditions, an estimate can be as small as what a shared side states.
fn unshared(side: &Plan) -> Plan {
    if estimate(side).is_some_and(|estimate| estimate.total_byte_size.get_value() == Some(&STATED_BYTES)) {
        return Arc::new(SideExec(Arc::clone(side), Precision::Absent));
    }
    Arc::clone(side)
}

fn estimate(side: &Plan) -> Option<Arc<Statistics>> {
    StatisticsContext::new().compute(side.as_ref(), &StatisticsArgs::new()).ok()
}

/// A plan for one core shares a side of each join, however large it is, and each task reads all of it. The planner may divide
/// such a join where nothing is lost: one partition without an order stays one.
fn is_better_divided(join: &HashJoinExec, config: &SessionConfig) -> bool {
    let (limits, right) = (&config.options().optimizer, join.right());
    let is_small = |estimate: Arc<Statistics>| match estimate.total_byte_size.get_value() {
        Some(bytes) => *bytes < limits.hash_join_single_partition_threshold,
        None => {
            estimate.num_rows.get_value().is_some_and(|rows| *rows < limits.hash_join_single_partition_threshold_rows)
        }
    };
    let loses_nothing = right.output_partitioning().partition_count() == 1 && right.output_ordering().is_none();
    config.target_partitions() == 1 && !join.null_aware && loses_nothing && !estimate(join.left()).is_some_and(is_small)
}

/// The planner divides the other joins that share a side, whatever its size.
fn can_keep_shared_side(join: &HashJoinExec) -> bool {
    *join.partition_mode() == PartitionMode::CollectLeft && (join.null_aware || !gives_out_left_rows(*join.join_type()))
}

/// A side of a join, and the bytes that it states. It neither runs nor travels.
#[derive(Debug)]
struct SideExec(Plan, Precision<usize>);

impl DisplayAs for SideExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SideExec")
    }
}

impl ExecutionPlan for SideExec {
    plan_methods!(0: properties);
    plan_methods!(no_expressions);

    fn name(&self) -> &'static str {
        "SideExec"
    }

    fn children(&self) -> Vec<&Plan> {
        vec![&self.0]
    }

    fn maintains_input_order(&self) -> Vec<bool> {
        vec![true]
    }

    fn with_new_children(self: Arc<Self>, mut children: Vec<Plan>) -> Result<Plan> {
        let Some(side) = children.pop() else { return internal_err!("a side of a join has lost its input") };
        Ok(Arc::new(Self(side, self.1)))
    }

    fn execute(&self, _: usize, _: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        internal_err!("a side of a join is run before it was opened")
    }

    fn statistics_from_inputs(&self, _: &[Arc<Statistics>], _: &StatisticsArgs) -> Result<Arc<Statistics>> {
        let mut statistics = Statistics::new_unknown(&self.0.schema());
        statistics.total_byte_size = self.1;
        Ok(Arc::new(statistics))
    }
}

#[cfg(test)]
mod tests {
    use ballista_core::JobId;
    use ballista_scheduler::planner::{DefaultDistributedPlanner, DistributedPlanner};
    use datafusion::physical_plan::displayable;
    use datafusion::prelude::SessionContext;
    use lake_engine_session::session::cluster_config;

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
            let (plan, config) = keep(join.create_physical_plan().await.unwrap(), &config).unwrap();
            let stages = DefaultDistributedPlanner::new().plan_query_stages(&JobId::new("q"), plan, config.options());
            let mut shown = String::new();
            for stage in stages.unwrap() {
                shown += &displayable(open(stage).unwrap().as_ref()).indent(false).to_string();
            }
            assert!(shown.contains(mode) && !shown.contains("SideExec"), "{shown}");
        }
    }
}
