//! How a plan names the rows of the last level of a recursive CTE. Pure.
//!
//! The node and its scans share this name. It also carries the limit of levels, for which the node has no field.

use datafusion::logical_expr::LogicalPlan;
use lake_engine_unnest::plan_contains;

/// `number` distinguishes the recursions of one query.
pub(crate) fn work_table_name(cte: &str, number: usize, max_level: Option<u32>) -> String {
    max_level.map_or_else(|| format!("{cte}#{number}"), |level| format!("{cte}#{number} to level {level}"))
}

/// The `MAX RECURSION LEVEL` in the name of a recursive node.
pub fn max_level(name: &str) -> Option<u64> {
    name.rsplit_once(' ')?.1.parse().ok()
}

pub(crate) fn reads_work_table(plan: &LogicalPlan, name: &str) -> bool {
    plan_contains(plan, &mut |node| matches!(node, LogicalPlan::TableScan(scan) if scan.table_name.table() == name))
}
