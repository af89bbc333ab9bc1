//! The choice for each exchange between files and memory. Pure.
//!
//! A stage that is not worth a launch and files becomes part of the task that reads it. Its exchange is then an operator of
//! that task, as in a query that is not cut. The stage machine sees fewer stages and nothing else.
//!
//! To be done after join filters and shared stages. A stage with several readers stays, so no filter loses its keys.
//!
//! Traps: a task runs only its slice of the leaves, except below a node that gathers partitions, so all that is fused stands
//! below such a node. The two sides of a join must be divided alike, so a stage is fused with all stages below it or not at all.

mod size;

use std::collections::BTreeSet;
use std::sync::Arc;

use ballista_core::execution_plans::{SortShuffleWriterExec, UnresolvedShuffleExec};
use datafusion::arrow::datatypes::DataType;
use datafusion::common::internal_err;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode};
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::joins::HashJoinExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::sorts::sort_preserving_merge::SortPreservingMergeExec;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties, replace_children_if_necessary};
use lake_engine_session::repeatable::is_repeatable;

use crate::join_filters::Stages;

/// Up to so many tasks each compute a small side for themselves. Each of them opens its files.
const MOST_COPIES: usize = 8;
/// Up to so many tasks that finish an aggregate become one. This is the factor by which that work can get slower.
const MOST_FINISHING: usize = 2;

type Plan = Arc<dyn ExecutionPlan>;

/// The stages that remain. `bytes_per_core` is the scan that is worth one core.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub(crate) fn fuse(stages: &Stages, bytes_per_core: u64) -> Result<Stages> {
    let query = Query { stages, reads: stages.values().flat_map(reads).collect(), bytes_per_core };
    let mut needed: BTreeSet<usize> = stages.keys().next_back().copied().into_iter().collect();
    let mut remaining = Stages::new();
    // What a stage reads has smaller numbers.
    for (number, writer) in stages.iter().rev() {
        if !needed.contains(number) {
            continue;
        }
        let body = body(writer)?;
        let fused = if query.is_small_chain(*number, writer, &body) {
            gathered(query.with_all_inputs(body)?)
        } else {
            query.with_small_inputs(body)?
        };
        needed.extend(reads(&fused).iter().map(|read| read.stage_id));
        remaining.insert(*number, replace_children_if_necessary(Arc::clone(writer), vec![fused])?);
    }
    Ok(remaining)
}

/// The stages as they were cut.
struct Query<'a> {
    stages: &'a Stages,
    reads: Vec<UnresolvedShuffleExec>,
    bytes_per_core: u64,
}

impl Query<'_> {
    /// The writer of what is read, unless it has further readers.
    fn own_input(&self, read: &UnresolvedShuffleExec) -> Option<&Plan> {
        let readers = self.reads.iter().filter(|other| other.stage_id == read.stage_id).count();
        self.stages.get(&read.stage_id).filter(|_| readers == 1)
    }

    /// Whether the node and all stages below it are little work, even when they run so many times.
    fn is_small(&self, node: &Plan, copies: usize) -> bool {
        size::of(node, self).is_some_and(|size| size.is_small(copies, self.bytes_per_core))
    }

    /// Whether one task can do the stage and all stages below it, without a change for its readers.
    fn is_small_chain(&self, number: usize, writer: &Plan, body: &Plan) -> bool {
        let readers: Vec<&UnresolvedShuffleExec> = self.reads.iter().filter(|read| read.stage_id == number).collect();
        // Other readers have a partition for each task of the stage.
        let takes_any_tasks = writer.is::<SortShuffleWriterExec>() || readers.iter().all(|read| read.broadcast);
        !readers.is_empty() && takes_any_tasks && !reads(body).is_empty() && self.is_small(body, 1)
    }

    /// The plan of a stage with the inputs that its tasks read whole, where these are better computed than read.
    fn with_small_inputs(&self, body: Plan) -> Result<Plan> {
        let tasks = body.output_partitioning().partition_count();
        let changed = body.transform_up(|node| {
            if let Some(read) = node.downcast_ref::<UnresolvedShuffleExec>().filter(|read| read.broadcast) {
                return Ok(self.computed(read, tasks)?.map_or_else(|| Transformed::no(node), Transformed::yes));
            }
            // Tasks that merge the same files see rows with equal keys in one order. Copies of a sort need not.
            let gathers = node.is::<CoalescePartitionsExec>() || (tasks == 1 && node.is::<SortPreservingMergeExec>());
            let read = node.children().pop().and_then(|input| input.downcast_ref::<UnresolvedShuffleExec>());
            let Some(read) = read.filter(|_| gathers) else { return Ok(Transformed::no(node)) };
            let Some(input) = self.computed(read, tasks)? else { return Ok(Transformed::no(node)) };
            replace_children_if_necessary(node, vec![input]).map(Transformed::yes)
        })?;
        Ok(changed.data)
    }

    /// What each of so many tasks runs in the place of a read. None when the stage that is read stays.
    fn computed(&self, read: &UnresolvedShuffleExec, tasks: usize) -> Result<Option<Plan>> {
        let Some(writer) = self.own_input(read) else { return Ok(None) };
        let body = body(writer)?;
        if tasks <= MOST_COPIES && self.is_small(&body, tasks) {
            let plan = exchanged(read, writer, self.with_all_inputs(body)?)?;
            // All tasks must get the same rows. A worker gives the scans of a task with a divided join no keys to look for.
            let may_be_copied = is_repeatable(&plan) && !has_divided_join(&plan);
            return Ok((tasks == 1 || may_be_copied).then_some(plan));
        }
        if tasks == 1 && body.output_partitioning().partition_count() <= MOST_FINISHING && only_finishes_groups(&body) {
            return exchanged(read, writer, body).map(Some);
        }
        Ok(None)
    }

    /// The plan with the stages below it in the place of its reads.
    fn with_all_inputs(&self, plan: Plan) -> Result<Plan> {
        let changed = plan.transform_up(|node| {
            let Some(read) = node.downcast_ref::<UnresolvedShuffleExec>() else { return Ok(Transformed::no(node)) };
            let Some(writer) = self.own_input(read) else {
                return internal_err!("a stage that has other readers is to be fused");
            };
            exchanged(read, writer, self.with_all_inputs(body(writer)?)?).map(Transformed::yes)
        })?;
        Ok(changed.data)
    }
}

/// The rows in the partitions that the read would have.
fn exchanged(read: &UnresolvedShuffleExec, writer: &Plan, rows: Plan) -> Result<Plan> {
    if read.broadcast {
        return Ok(gathered(rows));
    }
    match writer.downcast_ref::<SortShuffleWriterExec>() {
        Some(writer) => Ok(Arc::new(RepartitionExec::try_new(rows, writer.shuffle_output_partitioning().clone())?)),
        None => Ok(rows),
    }
}

/// Also over one partition, because there may be more of them further down.
fn gathered(rows: Plan) -> Plan {
    Arc::new(CoalescePartitionsExec::new(rows))
}

/// Whether the plan combines small states of groups and hands on all groups. A task that gathers them has work for each group
/// anyway, and more groups than expected spill.
fn only_finishes_groups(node: &Plan) -> bool {
    if node.fetch().is_some() {
        return false;
    }
    let Some(aggregate) = node.downcast_ref::<AggregateExec>() else {
        let keeps_rows = node.is::<ProjectionExec>() || node.is::<SortExec>();
        return keeps_rows && node.children().into_iter().all(only_finishes_groups);
    };
    let grows = |kind: &DataType| kind.is_nested() || matches!(kind, DataType::Binary | DataType::LargeBinary);
    matches!(aggregate.mode(), AggregateMode::FinalPartitioned)
        && aggregate.input().is::<UnresolvedShuffleExec>()
        && !aggregate.input().schema().fields().iter().any(|field| grows(field.data_type()))
}

fn has_divided_join(node: &Plan) -> bool {
    (node.is::<HashJoinExec>() && node.output_partitioning().partition_count() > 1)
        || node.children().into_iter().any(has_divided_join)
}

/// What the plan reads of other stages.
pub(crate) fn reads(node: &Plan) -> Vec<UnresolvedShuffleExec> {
    match node.downcast_ref::<UnresolvedShuffleExec>() {
        Some(read) => vec![read.clone()],
        None => node.children().into_iter().flat_map(reads).collect(),
    }
}

pub(crate) fn has_one_reader(stages: &Stages, stage: usize) -> bool {
    stages.values().flat_map(reads).filter(|read| read.stage_id == stage).count() == 1
}

/// The plan of a stage without its writer.
pub(crate) fn body(writer: &Plan) -> Result<Plan> {
    match writer.children().as_slice() {
        [body] => Ok(Arc::clone(body)),
        _ => internal_err!("a stage has no shuffle writer with one input at its root"),
    }
}
