//! A sort of rows without columns becomes a limit. Pure.
//!
//! `count(*)` over `ORDER BY random() LIMIT 3` needs no column of the rows, and DataFusion's sort cannot make such a batch.

use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::logical_expr::{LogicalPlan, LogicalPlanBuilder};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};

#[derive(Debug)]
pub struct EmptySorts;

impl OptimizerRule for EmptySorts {
    fn name(&self) -> &str {
        "empty_sorts"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::BottomUp)
    }

    fn rewrite(&self, plan: LogicalPlan, _: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        match plan {
            LogicalPlan::Sort(sort) if sort.input.schema().fields().is_empty() => {
                LogicalPlanBuilder::from(sort.input).limit(0, sort.fetch)?.build().map(Transformed::yes)
            }
            other => Ok(Transformed::no(other)),
        }
    }
}
