//! DataFusion's choice of sides, except for cross joins of a few rows. Pure.
//!
//! Swapping those saves nothing. As they are written, a grid such as days by shops comes in the order that it has in Spark.

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::TreeNode;
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::join_selection::JoinSelection;
use datafusion::physical_plan::joins::CrossJoinExec;

use super::Plan;
use super::estimate::rows_of_scan;

/// Of each scan and each product.
const MAX_ROWS: f64 = 8_192.0;

#[derive(Debug)]
pub(super) struct SmallProducts(pub(super) JoinSelection);

impl PhysicalOptimizerRule for SmallProducts {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Plan, config: &ConfigOptions) -> Result<Plan> {
        let needs_choice = |node: &Plan| match node.children().len() {
            1 => false,
            2.. if !node.is::<CrossJoinExec>() => true,
            _ => rows_of_scan(node).is_none_or(|rows| rows > MAX_ROWS),
        };
        if plan.exists(|node| Ok(node.is::<CrossJoinExec>()))? && !plan.exists(|node| Ok(needs_choice(node)))? {
            return Ok(plan);
        }
        self.0.optimize(plan, config)
    }
}
