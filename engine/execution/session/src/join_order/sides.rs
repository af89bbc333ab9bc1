//! Which side of a hash join is kept in memory, and whether all tasks share it. Pure.
//!
//! A shared side saves the shuffle of the other one, but is costly to spill.

use std::sync::Arc;

use ballista_core::config::BallistaConfig;
use datafusion::common::config::ConfigOptions;
use datafusion::common::{JoinType, Statistics};
use datafusion::error::Result;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::statistics::{StatisticsArgs, StatisticsContext};
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties};
use lake_engine_operators::spilling_joins::MAX_BUILD_BYTES;

use super::Plan;
use super::estimate::{Estimate, Estimates};
use super::sizes::row_bytes;
use crate::worker_cores::worker_count;

/// Bytes that a hash table takes for a row.
const ENTRY_BYTES: f64 = 32.0;
/// The sides of an inner join change when the kept one is so many times larger.
const INNER_TIMES: f64 = 1.25;
/// Of the other joins, whose two directions differ in more than size.
const OTHER_TIMES: f64 = 4.0;
/// In one process, a side may pass the setting for shared sides so many times, if the other has `TIMES_SMALLER` times its rows.
const TIMES_SETTING: f64 = 32.0;
const TIMES_SMALLER: f64 = 8.0;
/// To send so much is taken to cost less than the further stage of any shuffle.
const STAGE_BYTES: f64 = 8.0 * 1024.0 * 1024.0;
/// What a shared side may take if its conditions leave all rows, against the estimate.
const WORST_BYTES: f64 = 256.0 * 1024.0 * 1024.0;

/// Whether the plan relies on nothing of the join but its rows. A view that is planned already may have others.
pub(super) fn is_changeable(join: &HashJoinExec) -> bool {
    !join.null_aware
        && join.fetch().is_none()
        && join.right().output_ordering().is_none()
        && join.dynamic_expressions_produced().is_empty()
}

/// The join with other sides or another mode. None when the node stays.
pub(super) fn chosen(node: &Plan, estimates: &mut Estimates, config: &ConfigOptions) -> Result<Option<Plan>> {
    let Some(join) = node.downcast_ref::<HashJoinExec>().filter(|join| is_changeable(join)) else { return Ok(None) };
    let (Some(left), Some(right)) = (estimates.of(join.left()), estimates.of(join.right())) else { return Ok(None) };
    let (left, right) = (Side { plan: join.left(), estimate: &left }, Side { plan: join.right(), estimate: &right });
    let kind = *join.join_type();
    let times = match kind {
        JoinType::Inner => INNER_TIMES,
        JoinType::LeftMark | JoinType::RightMark => return Ok(None),
        _ => OTHER_TIMES,
    };
    let is_swapped = kind.supports_swap() && left.weight() > right.weight() * times;
    let (build, probe, kind) = if is_swapped { (right, left, kind.swap()) } else { (left, right, kind) };
    let was_shared = !is_swapped && *join.partition_mode() == PartitionMode::CollectLeft;
    // The other kinds give out rows of the shared side, and could not be cut into tasks.
    let can_share = matches!(kind, JoinType::Inner | JoinType::Right | JoinType::RightSemi | JoinType::RightAnti);
    let is_undivided = config.execution.target_partitions <= 1 || !config.optimizer.repartition_joins;
    let is_wanted = (was_shared && build.bytes() <= WORST_BYTES) || (can_share && build.is_small(&probe, config));
    let is_shared = is_undivided || (is_wanted && build.is_accepted());
    let mode = if is_shared { PartitionMode::CollectLeft } else { PartitionMode::Partitioned };
    if is_swapped {
        return join.swap_inputs(mode).map(Some);
    }
    if mode == *join.partition_mode() {
        return Ok(None);
    }
    join.builder().with_partition_mode(mode).build_exec().map(Some)
}

struct Side<'a> {
    plan: &'a Plan,
    estimate: &'a Estimate,
}

impl Side<'_> {
    fn weight(&self) -> f64 {
        self.estimate.rows * (self.width() + ENTRY_BYTES)
    }

    fn width(&self) -> f64 {
        row_bytes(self.plan) as f64
    }

    fn bytes(&self) -> f64 {
        self.estimate.rows * self.width()
    }

    fn is_small(&self, probe: &Self, config: &ConfigOptions) -> bool {
        let setting = config.optimizer.hash_join_single_partition_threshold as f64;
        let is_smaller = |times: f64| self.estimate.rows * times <= probe.estimate.rows;
        let limit = if is_for_cluster(config) {
            if is_smaller(worker_count(config).max(2) as f64) { setting } else { setting.min(STAGE_BYTES / 2.0) }
        } else if is_smaller(TIMES_SMALLER) {
            setting * TIMES_SETTING
        } else {
            setting
        };
        let stated_rows = || self.stated()?.num_rows.get_value().map(|rows| *rows as f64);
        self.bytes() < limit
            && (self.estimate.whole * self.width() <= WORST_BYTES
                || stated_rows().is_some_and(|rows| rows * self.width() < limit))
    }

    /// Whether `planning` lets the side be shared. It judges by DataFusion's estimate.
    fn is_accepted(&self) -> bool {
        self.stated()
            .is_some_and(|stated| stated.total_byte_size.get_value().is_none_or(|bytes| *bytes <= MAX_BUILD_BYTES))
    }

    fn stated(&self) -> Option<Arc<Statistics>> {
        StatisticsContext::new().compute(self.plan.as_ref(), &StatisticsArgs::new()).ok()
    }
}

/// Whether a copy of the build side for each worker is no more than both sides, which a shuffle sends. Of either, the same share
/// stays on the worker that has made it.
pub(super) fn is_worth_broadcast(build_bytes: f64, probe_bytes: f64, config: &ConfigOptions) -> bool {
    build_bytes * (worker_count(config) as f64) <= (build_bytes + probe_bytes).max(STAGE_BYTES)
}

pub(super) fn is_for_cluster(config: &ConfigOptions) -> bool {
    config.extensions.get::<BallistaConfig>().is_some()
}
