//! Whether the answer of a stage stays the same when its tasks read other parts of its inputs. Pure.
//!
//! Several partitions may be read as one where all inputs are partitioned by hashes: rows with equal keys still meet. One
//! input may also be divided among tasks that each read all of the other inputs. Then every operator above it must treat each
//! of its rows by itself. What is not known here permits neither.

use std::sync::Arc;

use ballista_core::execution_plans::UnresolvedShuffleExec;
use datafusion::common::JoinType;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode};
use datafusion::physical_plan::buffer::BufferExec;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::coop::CooperativeExec;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode, SortMergeJoinExec};
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::unnest::UnnestExec;
use datafusion::physical_plan::windows::{BoundedWindowAggExec, WindowAggExec};
use datafusion::physical_plan::{ExecutionPlan, Partitioning};
use lake_engine_delta::DeltaWriteExec;
use lake_engine_session::operators::WindowGroupLimitExec;
use lake_scheduler_core::StageId;

use crate::fused_stages::reads;
use crate::stage_plan::StagePlan;

/// Operators of write modes that decide about each key by its sorted rows.
const KEYED_WRITES: [&str; 2] = ["MergeExec", "HistoryExec"];

/// An input of which each task reads a partition.
pub(super) struct Side {
    pub(super) stage: StageId,
    /// Whether several tasks may each read some files of one partition.
    pub(super) is_divisible: bool,
}

/// Those of `stage`. `None` when each task must read its own partition.
pub(super) fn of(stage: &StagePlan) -> Option<Vec<Side>> {
    let mut sides = Vec::new();
    let above = Above { is_row_by_row: true, has_join: false, needs_keys: false, may_need_order: true };
    find(stage, stage.plan.children().first().copied()?, above, &mut sides)?;
    // An input that is read twice gets the same files both times.
    let inputs: Vec<StageId> = sides.iter().map(|side| side.stage).collect();
    for side in &mut sides {
        side.is_divisible &= inputs.iter().filter(|input| **input == side.stage).count() == 1;
    }
    Some(sides)
}

/// What is known of the operators between a node and the root of its stage.
#[derive(Clone, Copy)]
struct Above {
    /// None of them needs all rows of a key.
    is_row_by_row: bool,
    /// Without a join, rows were brought together for their own sake, such as for the files of a partitioned table.
    has_join: bool,
    /// One of them is the reason for the shuffle. Otherwise it is the number of partitions, as in `repartition(n).write`.
    needs_keys: bool,
    may_need_order: bool,
}

fn find(stage: &StagePlan, node: &Arc<dyn ExecutionPlan>, above: Above, found: &mut Vec<Side>) -> Option<()> {
    if let Some(read) = node.downcast_ref::<UnresolvedShuffleExec>() {
        let input = StageId(u32::try_from(read.stage_id).ok()?);
        let is_hashed = matches!(node.properties().partitioning, Partitioning::Hash(..));
        // The rows of a single map task keep their order through a shuffle, and the plan may rely on it.
        let may_be_sorted = above.may_need_order && stage.inputs.get(&input)?.tasks == 1;
        let is_explicit = !above.needs_keys && !above.has_join;
        if read.broadcast
            || !is_hashed
            || is_explicit
            || may_be_sorted
            || read.output_partition_count != stage.tasks() as usize
        {
            return None;
        }
        found.push(Side { stage: input, is_divisible: above.is_row_by_row && above.has_join });
        return Some(());
    }
    if let Some(join) = node.downcast_ref::<HashJoinExec>() {
        return find_in_join(stage, join, above, found);
    }
    let is_row_by_row = is_row_by_row(node)? && above.is_row_by_row;
    let is_partitioned_write = node.downcast_ref::<DeltaWriteExec>().is_some_and(DeltaWriteExec::is_partitioned);
    let needs_keys = above.needs_keys || !is_row_by_row || is_partitioned_write;
    let may_need_order =
        node.required_input_ordering().iter().any(Option::is_some) || (above.may_need_order && !node.is::<SortExec>());
    let above = Above { is_row_by_row, needs_keys, may_need_order, ..above };
    node.children().into_iter().try_for_each(|child| find(stage, child, above, found))
}

fn find_in_join(stage: &StagePlan, join: &HashJoinExec, above: Above, found: &mut Vec<Side>) -> Option<()> {
    // With `NOT IN`, one NULL decides about all rows.
    if join.null_aware {
        return None;
    }
    // A side may be divided unless the join asks whether a row of the other side has any match.
    let (divides_left, divides_right) = match join.join_type() {
        JoinType::Inner => (true, true),
        JoinType::Left | JoinType::LeftSemi | JoinType::LeftAnti | JoinType::LeftMark => (true, false),
        JoinType::Right | JoinType::RightSemi | JoinType::RightAnti | JoinType::RightMark => (false, true),
        JoinType::Full => (false, false),
    };
    if *join.partition_mode() == PartitionMode::Partitioned {
        let left = Above {
            is_row_by_row: above.is_row_by_row && divides_left,
            has_join: true,
            may_need_order: false,
            ..above
        };
        find(stage, join.left(), left, found)?;
    } else if !(divides_right && is_broadcast(join.left())) {
        return None;
    }
    let right = Above { is_row_by_row: above.is_row_by_row && divides_right, has_join: true, ..above };
    find(stage, join.right(), right, found)
}

/// Of an operator that is no hash join: whether rows with equal keys may be in different tasks. `None` when it is not known.
pub(super) fn is_row_by_row(node: &Arc<dyn ExecutionPlan>) -> Option<bool> {
    if let Some(aggregate) = node.downcast_ref::<AggregateExec>() {
        return match aggregate.mode() {
            AggregateMode::Partial => Some(true),
            AggregateMode::FinalPartitioned | AggregateMode::SinglePartitioned => Some(false),
            _ => None,
        };
    }
    if let Some(sort) = node.downcast_ref::<SortExec>() {
        return sort.preserve_partitioning().then_some(true);
    }
    let is_window = node.is::<WindowAggExec>() || node.is::<BoundedWindowAggExec>();
    if is_window || node.is::<SortMergeJoinExec>() || KEYED_WRITES.contains(&node.name()) {
        return Some(false);
    }
    let is_plain = node.is::<FilterExec>() || node.is::<ProjectionExec>() || node.is::<UnnestExec>();
    let is_plain = is_plain || node.is::<WindowGroupLimitExec>();
    (is_plain || node.is::<CooperativeExec>() || node.is::<BufferExec>() || node.is::<DeltaWriteExec>()).then_some(true)
}

/// Whether the side is all that another stage has written, or a small stage that is fused into each task. A join filter takes
/// some columns of what was written.
fn is_broadcast(side: &Arc<dyn ExecutionPlan>) -> bool {
    if side.is::<CoalescePartitionsExec>() {
        return reads(side).is_empty();
    }
    let read = side.downcast_ref::<ProjectionExec>().map_or(side, ProjectionExec::input);
    read.downcast_ref::<UnresolvedShuffleExec>().is_some_and(|read| read.broadcast)
}
