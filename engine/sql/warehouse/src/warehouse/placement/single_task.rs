//! Finds the step of a plan in which one task of a worker gets all rows. Pure.

use datafusion::common::tree_node::TreeNode;
use datafusion::physical_plan::ExecutionPlanProperties;
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::sorts::sort_preserving_merge::SortPreservingMergeExec;
use lake_engine_base::sink::is_sink;
use lake_engine_base::volatile::windows;
use lake_engine_operators::python::PythonMapExec;
use lake_engine_session::effects::calls_python;
use lake_engine_session::planning::is_union_of_runs;

use super::{Placer, Plan};

const WINDOW: &str =
    "one task gets all rows of a window without PARTITION BY, of a seed, or of row ids after a shuffle";
const SORTED_WRITE: &str = "one task writes sorted rows, to keep their order";
const SORTED_SHUFFLE: &str = "one task merges sorted rows before they are divided: keep the columns of the sort";
const ONE_PARTITION: &str = "one task gets all rows of a function or a write: repartition by columns that it \
                             gets, in the place of a sort, coalesce(1) or repartitionByRange";
const ONE_CALLER: &str = "one task calls a Python function for all rows: write a file that cannot be divided into a \
                          table first, and sort after the function";

pub(super) fn query_reason(placer: &Placer, plan: &Plan) -> Option<&'static str> {
    if is_union_of_runs(plan) {
        return None;
    }
    if windows(plan).is_some() && is_large_task(placer, plan) {
        return Some(WINDOW);
    }
    let below = plan.children().into_iter().find_map(|child| query_reason(placer, child));
    let own = match plan.downcast_ref::<RepartitionExec>() {
        Some(shuffle) => is_merge(shuffle.input()).then_some(SORTED_SHUFFLE),
        None => plan.is::<PythonMapExec>().then_some(ONE_PARTITION),
    };
    below
        .or_else(|| own.filter(|_| reads_merged_rows(placer, plan)))
        .or_else(|| is_large_python_call(placer, plan).then_some(ONE_CALLER))
}

pub(super) fn write_reason(placer: &Placer, write: &Plan) -> Option<&'static str> {
    let is_sorted = |rows: &Plan| rows.output_ordering().is_some() && is_large_task(placer, rows);
    if write.children().into_iter().any(is_sorted) {
        return Some(SORTED_WRITE);
    }
    (is_sink(write) && reads_merged_rows(placer, write)).then_some(ONE_PARTITION)
}

fn is_merge(plan: &Plan) -> bool {
    plan.downcast_ref::<ProjectionExec>()
        .map_or(plan.is::<SortPreservingMergeExec>(), |projection| is_merge(projection.input()))
}

/// A scan that cannot be divided, as that of one compressed file, does not count.
fn reads_merged_rows(placer: &Placer, plan: &Plan) -> bool {
    let is_divided = |node: &Plan| Ok(node.output_partitioning().partition_count() > 1);
    plan.children().into_iter().any(|rows| is_large_task(placer, rows) && rows.exists(is_divided).unwrap_or(false))
}

fn is_large_python_call(placer: &Placer, plan: &Plan) -> bool {
    plan.output_partitioning().partition_count() == 1
        && placer.is_reported(unreduced_bytes(placer, plan))
        && calls_python(plan)
        && !plan.children().into_iter().any(calls_python)
}

fn is_large_task(placer: &Placer, plan: &Plan) -> bool {
    plan.output_partitioning().partition_count() == 1 && placer.is_large(unreduced_bytes(placer, plan))
}

/// How many groups an aggregate has is not known beforehand, and most have few.
fn unreduced_bytes(placer: &Placer, plan: &Plan) -> u64 {
    if plan.is::<AggregateExec>() || plan.fetch().is_some() {
        return 0;
    }
    let below = || plan.children().into_iter().map(|child| unreduced_bytes(placer, child)).fold(0, u64::saturating_add);
    placer.scan_bytes(plan).unwrap_or_else(below)
}
