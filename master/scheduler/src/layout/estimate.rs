//! How many bytes a stage may write, before anything has run. Pure.
//!
//! It errs on the large side: partitions that turn out small are coalesced, while most large ones cannot be split.

use std::collections::BTreeMap;
use std::sync::Arc;

use ballista_core::execution_plans::UnresolvedShuffleExec;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::statistics::{StatisticsArgs, StatisticsContext};
use datafusion::physical_plan::union::UnionExec;
use lake_engine_base::origins::is_scan;
use lake_scheduler_core::StageId;

use crate::stage_plan::StagePlan;

/// Of a value whose type has no fixed width.
const STRING_BYTES: usize = 24;

/// Of each of the stages, which come after their inputs. A scan of unknown size counts nothing.
pub(super) fn output_bytes(stages: &[StagePlan]) -> BTreeMap<StageId, u64> {
    let (mut known, mut bytes) = (BTreeMap::new(), BTreeMap::new());
    for stage in stages {
        let Some(body) = stage.plan.children().pop() else { continue };
        let count = rows(body, &known);
        known.insert(stage.id.0 as usize, count);
        bytes.insert(stage.id, count.saturating_mul(row_bytes(body)) as u64);
    }
    bytes
}

fn rows(node: &Arc<dyn ExecutionPlan>, stages: &BTreeMap<usize, usize>) -> usize {
    if let Some(read) = node.downcast_ref::<UnresolvedShuffleExec>() {
        return stages.get(&read.stage_id).copied().unwrap_or(0);
    }
    if is_scan(node) {
        let Ok(statistics) = StatisticsContext::new().compute(node.as_ref(), &StatisticsArgs::new()) else { return 0 };
        let by_bytes = statistics.total_byte_size.get_value().map(|bytes| bytes / row_bytes(node));
        return statistics.num_rows.get_value().copied().or(by_bytes).unwrap_or(0);
    }
    let inputs = node.children().into_iter().map(|child| rows(child, stages));
    // A join mostly looks something up for the rows of its larger side.
    let given = if node.is::<UnionExec>() { inputs.fold(0, usize::saturating_add) } else { inputs.max().unwrap_or(0) };
    let kept = if node.is::<FilterExec>() || node.is::<AggregateExec>() { given / 2 } else { given };
    kept.min(node.fetch().unwrap_or(usize::MAX))
}

fn row_bytes(node: &Arc<dyn ExecutionPlan>) -> usize {
    let schema = node.schema();
    let widths = schema.fields().iter().map(|field| field.data_type().primitive_width().unwrap_or(STRING_BYTES));
    widths.sum::<usize>().max(1)
}
