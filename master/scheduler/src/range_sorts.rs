//! A query that ends with a large sort gets a task for each range of its keys, in the place of one that merges all rows. Pure.
//!
//! ```text
//! rows ─► sample ─► bounds ─► route ─► sort, and answer or write
//!   └───────────────────────────┘
//! ```
//!
//! A driver reads the answers in the order of their tasks, which is that of the ranges.

use std::collections::BTreeMap;
use std::sync::Arc;

use ballista_core::JobId;
use ballista_core::execution_plans::sort_shuffle::SortShuffleConfig;
use ballista_core::execution_plans::{ShuffleWriterExec, SortShuffleWriterExec, UnresolvedShuffleExec};
use ballista_core::extension::SessionConfigExt;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::utils::collect_columns;
use datafusion::physical_expr::{LexOrdering, PhysicalExprRef};
use datafusion::physical_plan::coop::CooperativeExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::sorts::sort_preserving_merge::SortPreservingMergeExec;
use datafusion::physical_plan::union::UnionExec;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties, Partitioning, replace_children_if_necessary};
use datafusion::prelude::SessionConfig;
use lake_engine_base::volatile::calls_volatile;
use lake_engine_delta::{DeltaFilesScanExec, DeltaWriteExec};
use lake_engine_session::operators::{ROUTE_COLUMN, RangeExec, RangeStep};
use lake_engine_session::planning::row_bytes;

use crate::fused_stages::has_one_reader;
use crate::join_filters::Stages;

/// A sort gets a task for each so many bytes, if these are more tasks than were planned.
const MAX_RANGE_BYTES: u64 = 512 << 20;
/// The bytes are an estimate, and may be far too many.
const MAX_TIMES_PLANNED: u64 = 16;

type Plan = Arc<dyn ExecutionPlan>;

/// Replaces the last stage, if it merges sorted rows. The sample decides how many of the tasks get rows: one for each
/// `bytes_per_range`. To be done after stages are shared and fused.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub(crate) fn put(
    stages: &mut Stages,
    job: &JobId,
    config: &SessionConfig,
    sort_bytes: u64,
    bytes_per_range: u64,
) -> Result<()> {
    let Some(FinalSort { last, answer, keys, input, input_writer }) = FinalSort::find(stages) else { return Ok(()) };
    let Some(sorted) = only_input(&input_writer) else { return Ok(()) };
    let mut rows = without_sort(sorted)?;
    let planned = rows.output_partitioning().partition_count() as u64;
    let ranges = (sort_bytes / MAX_RANGE_BYTES).clamp(planned, planned * MAX_TIMES_PLANNED);
    let Ok(ranges @ 2..) = u32::try_from(ranges) else { return Ok(()) };
    let shuffle = |stage: usize, rows: Plan, keys: Vec<PhysicalExprRef>| -> Result<(Plan, Plan)> {
        let settings = config.ballista_config();
        let files = SortShuffleConfig::new(true, settings.shuffle_sort_based_batch_size())
            .with_memory_limit_per_task_bytes(settings.shuffle_sort_based_memory_limit_per_task_bytes());
        // The read states no hash, so that no task is given the range of another.
        let read = UnresolvedShuffleExec::new(stage, rows.schema(), Partitioning::UnknownPartitioning(ranges as usize));
        let hashed = Partitioning::Hash(keys, ranges as usize);
        let writer: Plan =
            Arc::new(SortShuffleWriterExec::try_new(job.clone(), stage, rows, String::new(), hashed, files)?);
        Ok((writer, Arc::new(read) as Plan))
    };
    if is_table_scan(&rows) {
        stages.remove(&input);
    } else {
        // A stage that writes by a hash may have any number of tasks, so its skewed partitions are still split.
        let columns = keys.iter().flat_map(|key| collect_columns(&key.expr));
        let columns: BTreeMap<usize, Column> = columns.map(|column| (column.index(), column)).collect();
        let columns = columns.into_values().map(|column| Arc::new(column) as PhysicalExprRef).collect();
        let (writer, read) = shuffle(input, rows, columns)?;
        stages.insert(input, writer);
        rows = read;
    }
    let mut add_stage = |number: usize, plan: &Plan| -> Result<()> {
        let writer = ShuffleWriterExec::try_new(job.clone(), number, Arc::clone(plan), String::new())?;
        stages.insert(number, Arc::new(writer));
        Ok(())
    };
    let sample: Plan = Arc::new(RangeExec::try_new(RangeStep::Sample, keys.to_vec(), vec![Arc::clone(&rows)])?);
    add_stage(last, &sample)?;
    let step = RangeStep::Bounds { ranges, min_rows: bytes_per_range / row_bytes(&rows) as u64 };
    let bounds: Plan = Arc::new(RangeExec::try_new(step, Vec::new(), vec![broadcast(last, &sample)])?);
    add_stage(last + 1, &bounds)?;
    let inputs = vec![broadcast(last + 1, &bounds), Arc::clone(&rows)];
    let routed: Plan = Arc::new(RangeExec::try_new(RangeStep::Route { ranges }, keys.to_vec(), inputs)?);
    let route: PhysicalExprRef = Arc::new(Column::new(ROUTE_COLUMN, rows.schema().fields().len()));
    let (writer, read) = shuffle(last + 2, routed, vec![route])?;
    add_stage(last + 3, &replace_merge(answer, &sort(keys, with_columns_of(&rows, read)?))?)?;
    stages.insert(last + 2, writer);
    Ok(())
}

/// The uncut plan. Where it merges sorted rows only to shuffle them by the partitions of a table, the writing tasks sort instead.
///
/// # Errors
/// As [`put`].
pub(crate) fn sort_in_writers(plan: Plan) -> Result<Plan> {
    let shuffle = only_input(&plan).filter(|input| plan.is::<DeltaWriteExec>() && input.is::<RepartitionExec>());
    let (Some(merge), Some(shuffle)) = (shuffle.as_ref().and_then(only_input), shuffle) else { return Ok(plan) };
    let Some(merge) = merge.downcast_ref::<SortPreservingMergeExec>().filter(|merge| merge.fetch().is_none()) else {
        return Ok(plan);
    };
    let rows = without_sort(Arc::clone(merge.input()))?;
    let shuffled = RepartitionExec::try_new(rows, shuffle.output_partitioning().clone())?;
    replace_children_if_necessary(plan, vec![sort(merge.expr().clone(), Arc::new(shuffled))])
}

/// A last stage that merges the rows of one other stage, and treats each of them by itself.
struct FinalSort {
    last: usize,
    /// Its plan without the writer.
    answer: Plan,
    keys: LexOrdering,
    input: usize,
    input_writer: Plan,
}

impl FinalSort {
    fn find(stages: &Stages) -> Option<Self> {
        let (last, writer) = stages.last_key_value()?;
        let answer = only_input(writer)?;
        let mut node = Arc::clone(&answer);
        while node.is::<DeltaWriteExec>() || is_projection(&node) {
            node = only_input(&node)?;
        }
        let merge = node.downcast_ref::<SortPreservingMergeExec>().filter(|merge| merge.fetch().is_none())?;
        let input = merge.input().downcast_ref::<UnresolvedShuffleExec>()?.stage_id;
        let input_writer =
            stages.get(&input).filter(|writer| has_one_reader(stages, input) && writer.is::<ShuffleWriterExec>())?;
        let (keys, input_writer) = (merge.expr().clone(), Arc::clone(input_writer));
        (!calls_volatile(&node)).then_some(Self { last: *last, answer, keys, input, input_writer })
    }
}

fn replace_merge(answer: Plan, range: &Plan) -> Result<Plan> {
    let replaced = answer.transform_up(|node| match node.is::<SortPreservingMergeExec>() {
        true => Ok(Transformed::yes(Arc::clone(range))),
        false => Ok(Transformed::no(node)),
    });
    replaced.data()
}

/// The same rows in the same partitions, in any order.
fn without_sort(node: Plan) -> Result<Plan> {
    if let Some(sort) = node.downcast_ref::<SortExec>().filter(|sort| sort.fetch().is_none()) {
        return Ok(Arc::clone(sort.input()));
    }
    if !is_projection(&node) && !node.is::<UnionExec>() {
        return Ok(node);
    }
    let inputs = node.children().into_iter().cloned().map(without_sort).collect::<Result<Vec<Plan>>>()?;
    replace_children_if_necessary(node, inputs)
}

/// Whether it costs less to compute the rows twice than to write them and fetch them twice.
fn is_table_scan(node: &Plan) -> bool {
    node.is::<DeltaFilesScanExec>() || (is_projection(node) && node.children().into_iter().all(is_table_scan))
}

/// A nondeterministic function may number the rows that it sees.
fn is_projection(node: &Plan) -> bool {
    node.is::<CooperativeExec>() || (node.is::<ProjectionExec>() && !calls_volatile(node))
}

fn with_columns_of(rows: &Plan, routed: Plan) -> Result<Plan> {
    let mut columns: Vec<(PhysicalExprRef, String)> = Vec::new();
    for (position, field) in rows.schema().fields().iter().enumerate() {
        columns.push((Arc::new(Column::new(field.name(), position)), field.name().clone()));
    }
    Ok(Arc::new(ProjectionExec::try_new(columns, routed)?))
}

fn sort(keys: LexOrdering, rows: Plan) -> Plan {
    Arc::new(SortExec::new(keys, rows).with_preserve_partitioning(true))
}

fn broadcast(stage: usize, rows: &Plan) -> Plan {
    Arc::new(UnresolvedShuffleExec::new_broadcast(stage, rows.schema(), rows.output_partitioning().partition_count()))
}

fn only_input(node: &Plan) -> Option<Plan> {
    match node.children().as_slice() {
        [input] => Some(Arc::clone(input)),
        _ => None,
    }
}
