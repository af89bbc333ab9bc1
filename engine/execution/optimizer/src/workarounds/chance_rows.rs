//! Rows that a join repeats stay when a query calls `random()` or a function like it. Pure.
//!
//! Below `DISTINCT`, DataFusion gives each row of a join once. But such a function makes the repeated rows differ.

use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::LogicalPlan;
use datafusion::optimizer::eliminate_join::EliminateJoin;
use datafusion::optimizer::{Optimizer, OptimizerConfig, OptimizerRule};

/// Puts our rule in the place of DataFusion's.
pub fn guard(optimizer: &mut Optimizer) {
    let fewer = EliminateJoin::new();
    if let Some(rule) = optimizer.rules.iter_mut().find(|rule| rule.name() == fewer.name()) {
        *rule = Arc::new(WithoutChance(fewer));
    }
}

#[derive(Debug)]
struct WithoutChance(EliminateJoin);

impl OptimizerRule for WithoutChance {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn rewrite(&self, plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let search = plan.apply_with_subqueries(|node| {
            node.apply_expressions(|expression| {
                Ok(if expression.is_volatile() { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
            })
        })?;
        if search == TreeNodeRecursion::Stop { Ok(Transformed::no(plan)) } else { self.0.rewrite(plan, config) }
    }
}
