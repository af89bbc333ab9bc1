//! Finds the step of a plan in which one task of a worker gets all rows. Pure.

use datafusion::physical_plan::ExecutionPlanProperties;
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::union::UnionExec;
use lake_engine_base::volatile::windows;

use super::{Placer, Plan};

const WINDOW: &str =
    "one task gets all rows of a window without PARTITION BY, of a seed, or of row ids after a shuffle";
const SORTED_WRITE: &str = "one task writes sorted rows, to keep their order";

pub(super) fn query_reason(placer: &Placer, plan: &Plan) -> Option<&'static str> {
    // The sides of a union run in tasks of their own.
    if plan.is::<UnionExec>() {
        return None;
    }
    if windows(plan).is_some() && is_large_task(placer, plan) {
        return Some(WINDOW);
    }
    plan.children().into_iter().find_map(|child| query_reason(placer, child))
}

pub(super) fn write_reason(placer: &Placer, write: &Plan) -> Option<&'static str> {
    let is_sorted = |rows: &Plan| rows.output_ordering().is_some() && is_large_task(placer, rows);
    write.children().into_iter().any(is_sorted).then_some(SORTED_WRITE)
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
