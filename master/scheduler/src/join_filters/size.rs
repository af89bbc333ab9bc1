//! How many rows a node may give: what the scans below it have, and the conditions on the way. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use ballista_core::execution_plans::UnresolvedShuffleExec;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::statistics::{StatisticsArgs, StatisticsContext};
use lake_engine_base::origins::is_scan;

use super::Stages;

/// Of so many rows one fulfils a condition, as DataFusion has it where it knows nothing.
const ROWS_PER_MATCH: u64 = 5;

/// An estimate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Size {
    /// Of the largest scan.
    rows: u64,
    conditions: u32,
}

impl Size {
    /// Whether fewer rows are expected than the scan has.
    pub(super) const fn has_condition(self) -> bool {
        self.conditions > 0
    }

    /// Joins mostly look something up for the rows of their larger side, so a condition on either side counts.
    const fn expected(self) -> u64 {
        match ROWS_PER_MATCH.checked_pow(self.conditions) {
            Some(rows) => self.rows / rows,
            None => 0,
        }
    }
}

/// Of the stages of which something is known.
pub(super) fn of_stages(stages: &Stages) -> BTreeMap<usize, Size> {
    let mut sizes = BTreeMap::new();
    // What a stage reads has smaller numbers.
    for (number, stage) in stages {
        if let Some(size) = of(stage, &sizes) {
            sizes.insert(*number, size);
        }
    }
    sizes
}

/// None when a scan below the node does not know its rows.
pub(super) fn of(node: &Arc<dyn ExecutionPlan>, stages: &BTreeMap<usize, Size>) -> Option<Size> {
    if let Some(read) = node.downcast_ref::<UnresolvedShuffleExec>() {
        return stages.get(&read.stage_id).copied();
    }
    if is_scan(node) {
        let statistics = StatisticsContext::new().compute(node.as_ref(), &StatisticsArgs::new()).ok()?;
        let rows = u64::try_from(*statistics.num_rows.get_value()?).ok()?;
        return Some(Size { rows, conditions: 0 });
    }
    let mut size = Size { rows: 0, conditions: u32::from(node.is::<FilterExec>()) };
    for child in node.children() {
        let child = of(child, stages)?;
        size = Size { rows: size.rows.max(child.rows), conditions: size.conditions.saturating_add(child.conditions) };
    }
    Some(size)
}

/// Up to how many keys a filter of `rows` in so many tasks is worth its price, which is that each task reads all keys. None
/// when it is not worth waiting for the keys: without a condition all of them are there, and nothing would be left out.
pub(super) fn most_keys(keys: Size, rows: Size, tasks: usize) -> Option<u64> {
    let is_promising = keys.conditions > 0 && keys.expected() < rows.expected();
    is_promising.then(|| rows.expected() / u64::try_from(tasks.max(1)).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_waits_for_few_keys_that_a_condition_has_chosen() {
        let size = |rows, conditions| Size { rows, conditions };
        let rows = [
            // keys, rows, tasks, expected
            (size(1_000, 1), size(8_000, 0), 4, Some(2_000)),
            (size(1_000, 0), size(8_000, 0), 4, None),
            (size(40_000, 1), size(8_000, 0), 4, None),
            (size(40_000, 2), size(8_000, 0), 4, Some(2_000)),
            (size(1_000, 1), size(8_000, 1), 4, Some(400)),
            (size(0, 1), size(0, 0), 4, None),
            (size(u64::MAX, 99), size(8_000, 0), 0, Some(8_000)),
        ];
        for (keys, rows, tasks, expected) in rows {
            assert_eq!(most_keys(keys, rows, tasks), expected, "{keys:?} {rows:?} {tasks}");
        }
    }
}
