//! How a plan names the rows of the last level of a recursive CTE. Pure.
//!
//! The node and its scans share this name. It also carries the limit of levels, for which the node has no field.

use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::logical_expr::LogicalPlan;

/// Spark's `spark.sql.cteRecursionLevelLimit`.
const DEFAULT_MAX_LEVEL: u32 = 100;

/// `number` distinguishes the recursions of one query.
pub(crate) fn work_table_name(cte: &str, number: usize, max_level: Option<u32>) -> String {
    format!("{cte}#{number} to level {}", max_level.unwrap_or(DEFAULT_MAX_LEVEL))
}

/// The limit of levels in the name of a recursive node.
pub fn max_level(name: &str) -> u32 {
    name.rsplit_once(' ').and_then(|(_, level)| level.parse().ok()).unwrap_or(DEFAULT_MAX_LEVEL)
}

pub(crate) fn reads_work_table(plan: &LogicalPlan, name: &str) -> bool {
    let search = plan.apply_with_subqueries(|node| {
        let is_found = matches!(node, LogicalPlan::TableScan(scan) if scan.table_name.table() == name);
        Ok(if is_found { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
    });
    matches!(search, Ok(TreeNodeRecursion::Stop))
}
