//! Whether the answer of a stage stays the same when its tasks read other parts of its inputs. Pure.
//!
//! Several partitions may be read as one where all inputs are partitioned by hashes: rows with equal keys still meet. One
//! input may also be divided among tasks that each read all of the other inputs. Then every operator above it must treat each
//! of its rows by itself. What is not known here permits neither.

use std::collections::BTreeMap;
use std::sync::Arc;

use ballista_core::execution_plans::{SortShuffleWriterExec, UnresolvedShuffleExec};
use datafusion::common::JoinType;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode};
use datafusion::physical_plan::buffer::BufferExec;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::coop::CooperativeExec;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::sorts::sort_preserving_merge::SortPreservingMergeExec;
use datafusion::physical_plan::unnest::UnnestExec;
use datafusion::physical_plan::windows::{BoundedWindowAggExec, WindowAggExec};
use datafusion::physical_plan::{ExecutionPlan, Partitioning};
use lake_engine_delta::DeltaWriteExec;
use lake_scheduler_core::StageId;

use crate::fused_stages::reads;
use crate::plan::{Shape, StagePlan};

/// An input of which each task reads a partition.
pub(super) struct Side {
    pub(super) stage: StageId,
    /// Whether several tasks may each read some files of one partition.
    pub(super) is_divisible: bool,
}

/// Those of `stage`, one of `stages`. `None` when each task must read its own partition.
pub(super) fn of(stage: &StagePlan, stages: &BTreeMap<StageId, Arc<StagePlan>>) -> Option<Vec<Side>> {
    if stage.tasks() < 2 {
        return None;
    }
    // Without a hash, the number of a task is that of the partition that it writes.
    let is_free = stage.shape == Shape::Result
        || stage.plan.is::<SortShuffleWriterExec>()
        || stages.values().all(|reader| reads_all_or_nothing(&reader.plan, stage.id.0 as usize));
    if !is_free {
        return None;
    }
    let mut sides = Vec::new();
    let above = Above { is_row_by_row: true, has_join: false, may_need_order: true };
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
    may_need_order: bool,
}

fn find(stage: &StagePlan, node: &Arc<dyn ExecutionPlan>, above: Above, found: &mut Vec<Side>) -> Option<()> {
    if let Some(read) = node.downcast_ref::<UnresolvedShuffleExec>() {
        let input = StageId(u32::try_from(read.stage_id).ok()?);
        let is_hashed = matches!(node.properties().partitioning, Partitioning::Hash(..));
        // The rows of a single map task keep their order through a shuffle, and the plan may rely on it.
        let may_be_sorted = above.may_need_order && stage.inputs.get(&input)?.tasks == 1;
        if read.broadcast || !is_hashed || may_be_sorted || read.output_partition_count != stage.tasks() as usize {
            return None;
        }
        found.push(Side { stage: input, is_divisible: above.is_row_by_row && above.has_join });
        return Some(());
    }
    if let Some(join) = node.downcast_ref::<HashJoinExec>() {
        return find_in_join(stage, join, above, found);
    }
    let is_row_by_row = is_row_by_row(node)? && above.is_row_by_row;
    find(stage, node.children().first().copied()?, Above { is_row_by_row, ..above }, found)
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
        let left = Above { is_row_by_row: above.is_row_by_row && divides_left, has_join: true, may_need_order: false };
        find(stage, join.left(), left, found)?;
    } else if !(divides_right && is_broadcast(join.left())) {
        return None;
    }
    let right = Above { is_row_by_row: above.is_row_by_row && divides_right, has_join: true, ..above };
    find(stage, join.right(), right, found)
}

/// Of an operator with one input: whether rows with equal keys may be in different tasks. `None` when it is not known.
fn is_row_by_row(node: &Arc<dyn ExecutionPlan>) -> Option<bool> {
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
    if node.is::<WindowAggExec>() || node.is::<BoundedWindowAggExec>() {
        return Some(false);
    }
    let is_plain = node.is::<FilterExec>() || node.is::<ProjectionExec>() || node.is::<UnnestExec>();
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

/// Whether the plan reads the partitions of the stage only all together.
fn reads_all_or_nothing(node: &Arc<dyn ExecutionPlan>, stage: usize) -> bool {
    let gathers = node.is::<CoalescePartitionsExec>() || node.is::<SortPreservingMergeExec>();
    node.children().into_iter().all(|child| match child.downcast_ref::<UnresolvedShuffleExec>() {
        Some(read) => read.stage_id != stage || read.broadcast || gathers,
        None => reads_all_or_nothing(child, stage),
    })
}
