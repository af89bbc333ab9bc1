//! Scans of files whose pieces may be spread over more tasks than were planned. Pure.
//!
//! That is so where every operator above the scan treats each row by itself. A scan of one partition stays, because a plan may
//! rely on its order, or on one task seeing all of its rows.

use std::ops::Range;
use std::sync::Arc;

use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::joins::{HashJoinExec, NestedLoopJoinExec, PartitionMode};
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::union::UnionExec;
use datafusion::physical_plan::{ExecutionPlan, replace_children_if_necessary};
use lake_engine_base::origins::is_scan;
use lake_engine_base::{EngineError, Result, worklist};
use lake_engine_session::operators::RangeExec;
use lake_scheduler_core::SizeLimits;

use super::sides::is_row_by_row;
use crate::stage_plan::partitions;
use crate::uncuttable::gives_out_left_rows;

/// A task scans so many times the bytes that it would read of a shuffle, as by the defaults of Spark.
pub(super) const FILE_FACTOR: u64 = 2;

type Plan = Arc<dyn ExecutionPlan>;

/// One such scan.
pub(super) struct Scan {
    /// Its tasks in the plan, and at most.
    pub(super) planned: u32,
    pub(super) most: u32,
    /// Its work, in bytes of a shuffle.
    pub(super) bytes: u64,
}

/// Those of a stage's plan without the writer; `None` when it has none. A stage that shuffles by keys is expected to write
/// `shuffled_bytes`, which its tasks hold in memory.
pub(super) fn find(body: &Plan, shuffled_bytes: Option<u64>, limits: SizeLimits) -> Option<Vec<Scan>> {
    let mut scans = Vec::new();
    collect(body, limits, &mut scans);
    if let ([scan], Some(bytes)) = (scans.as_mut_slice(), shuffled_bytes.filter(|_| !may_shrink(body))) {
        scan.bytes = scan.bytes.max(bytes);
    }
    scans.iter().any(|scan| scan.most > scan.planned).then_some(scans)
}

/// The plan of a stage in which the scans of [`find`] have `counts` partitions, which makes `tasks` in all.
///
/// # Errors
/// `internal` when it has another number, so that pieces would not be read.
pub(super) fn repack(writer: &Plan, counts: &[u32], tasks: u32) -> Result<Plan> {
    let body = writer.children().pop().map(|body| with_counts(body, &mut counts.iter().copied())).transpose()?;
    match body.filter(|body| partitions(body) == tasks as usize) {
        Some(body) => Ok(replace_children_if_necessary(Arc::clone(writer), vec![body])?),
        None => Err(EngineError::internal(format!("the scans of a stage do not divide into {tasks} tasks"))),
    }
}

fn collect(node: &Plan, limits: SizeLimits, found: &mut Vec<Scan>) {
    if let Some(pieces) = movable_pieces(node) {
        let bytes = pieces.iter().map(|piece| piece.1).fold(0, u64::saturating_add);
        let worthwhile = (bytes / limits.min_task_bytes.max(1)).min(pieces.len() as u64);
        let planned = u32::try_from(partitions(node)).unwrap_or(u32::MAX);
        let most = u32::try_from(worthwhile).unwrap_or(u32::MAX).max(planned);
        found.push(Scan { planned, most, bytes: bytes / FILE_FACTOR });
    }
    for child in node.children().get(free_inputs(node)).unwrap_or_default() {
        collect(child, limits, found);
    }
}

fn with_counts(node: &Plan, counts: &mut dyn Iterator<Item = u32>) -> Result<Plan> {
    if let Some(pieces) = movable_pieces(node) {
        return match counts.next().filter(|count| *count as usize != partitions(node)) {
            Some(count) => worklist::repack(pieces, count as usize),
            None => Ok(Arc::clone(node)),
        };
    }
    let mut children: Vec<Plan> = node.children().into_iter().cloned().collect();
    for child in children.get_mut(free_inputs(node)).unwrap_or_default() {
        *child = with_counts(child, counts)?;
    }
    Ok(replace_children_if_necessary(Arc::clone(node), children)?)
}

fn movable_pieces(node: &Plan) -> Option<Vec<(&str, u64)>> {
    worklist::sized_pieces(node).filter(|_| partitions(node) > 1)
}

/// The inputs whose rows may be in any partitions. Under a limit, more tasks would only read more.
fn free_inputs(node: &Plan) -> Range<usize> {
    if node.fetch().is_some() && !node.is::<SortExec>() {
        return 0..0;
    }
    if let Some(join) = node.downcast_ref::<HashJoinExec>() {
        let shares_left = *join.partition_mode() == PartitionMode::CollectLeft && !join.null_aware;
        return if shares_left && !gives_out_left_rows(*join.join_type()) { 1..2 } else { 0..0 };
    }
    if let Some(join) = node.downcast_ref::<NestedLoopJoinExec>() {
        return if gives_out_left_rows(*join.join_type()) { 0..0 } else { 1..2 };
    }
    let is_free =
        is_scan(node) || node.is::<RangeExec>() || node.is::<UnionExec>() || is_row_by_row(node) == Some(true);
    if is_free { 0..node.children().len() } else { 0..0 }
}

/// Whether it may give far fewer rows than any estimate says.
fn may_shrink(node: &Plan) -> bool {
    node.is::<AggregateExec>() || node.children().len() > 1 || node.children().into_iter().any(may_shrink)
}
