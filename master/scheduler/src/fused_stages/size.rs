//! How much the scans below a node read, through all stages. No condition counts, so no guess makes a size smaller. Pure.

use ballista_core::execution_plans::UnresolvedShuffleExec;
use datafusion::physical_plan::ExecutionPlanProperties;
use datafusion::physical_plan::statistics::{StatisticsArgs, StatisticsContext};

use super::{Plan, Query, body};

/// Rows that tasks may scan in the place of a stage, all copies together.
const MOST_ROWS: usize = 160_000;
/// Their bytes may be one of so many parts of the scan that is worth a core.
const PARTS_OF_A_CORE: u64 = 4;
/// Of a row, where a scan does not know its bytes.
const ROW_BYTES: usize = 32;

/// Scans that know their rows and have no other effect. Those of sources estimate, wait for servers, or count bad rows.
const SCANS: [&str; 4] = ["DataSourceExec", "DeltaFilesScanExec", "EmptyExec", "PlaceholderRowExec"];
/// Operators whose work follows from the rows that they get. A join of everything with everything is not among them.
const OPERATORS: [&str; 13] = [
    "AggregateExec",
    "BoundedWindowAggExec",
    "CoalescePartitionsExec",
    "CooperativeExec",
    "FilterExec",
    "GlobalLimitExec",
    "HashJoinExec",
    "LocalLimitExec",
    "ProjectionExec",
    "SortExec",
    "SortExec(TopK)",
    "SortPreservingMergeExec",
    "UnionExec",
];

/// Of several scans together.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Size {
    rows: usize,
    bytes: usize,
}

impl Size {
    /// Whether reading it so many times costs less than a stage.
    pub(super) fn is_small(self, copies: usize, bytes_per_core: u64) -> bool {
        let bytes = u64::try_from(self.bytes.saturating_mul(copies)).unwrap_or(u64::MAX);
        self.rows.saturating_mul(copies) <= MOST_ROWS && bytes <= bytes_per_core / PARTS_OF_A_CORE
    }
}

/// None when something below the node is not known, or is read by other stages, too.
pub(super) fn of(node: &Plan, query: &Query<'_>) -> Option<Size> {
    if let Some(read) = node.downcast_ref::<UnresolvedShuffleExec>() {
        return of(&body(query.own_input(read)?).ok()?, query);
    }
    // DataFusion refuses to gather no partitions.
    if node.output_partitioning().partition_count() == 0 {
        return None;
    }
    if SCANS.contains(&node.name()) {
        let statistics = StatisticsContext::new().compute(node.as_ref(), &StatisticsArgs::new()).ok()?;
        let rows = *statistics.num_rows.get_value()?;
        let bytes = statistics.total_byte_size.get_value().copied().unwrap_or(rows.saturating_mul(ROW_BYTES));
        return Some(Size { rows, bytes });
    }
    if !OPERATORS.contains(&node.name()) {
        return None;
    }
    node.children().into_iter().try_fold(Size::default(), |sum, child| {
        let size = of(child, query)?;
        Some(Size { rows: sum.rows.saturating_add(size.rows), bytes: sum.bytes.saturating_add(size.bytes) })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_and_bytes_of_all_copies_count() {
        let rows = [
            // rows, bytes, copies, expected
            (0, 0, 8, true),
            (MOST_ROWS, 250, 1, true),
            (MOST_ROWS + 1, 0, 1, false),
            (MOST_ROWS, 0, 2, false),
            (1, 251, 1, false),
            (1, 126, 2, false),
            (usize::MAX, usize::MAX, 2, false),
        ];
        for (rows, bytes, copies, expected) in rows {
            assert_eq!(Size { rows, bytes }.is_small(copies, 1_000), expected, "{rows} {bytes} {copies}");
        }
    }
}
