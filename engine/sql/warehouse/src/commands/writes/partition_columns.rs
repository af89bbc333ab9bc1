//! Puts the partition columns of a new table last, as Spark does in all formats but Delta. Pure.
//!
//! Programs insert by position, so a Delta table that stands for a Parquet table needs the same order.

use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder};
use lake_engine_base::Result;

/// Reorders the columns of the plan, and `details`, which has an item for each of them or none.
pub(crate) fn move_last<T: Clone>(
    plan: LogicalPlan,
    details: &[T],
    partition_by: &[String],
) -> Result<(LogicalPlan, Vec<T>)> {
    let mut columns: Vec<_> = plan.schema().columns().into_iter().enumerate().collect();
    columns.sort_by_key(|(_, column)| partition_by.iter().position(|name| name.eq_ignore_ascii_case(&column.name)));
    let details = columns.iter().filter_map(|(at, _)| details.get(*at).cloned()).collect();
    let values = columns.into_iter().map(|(_, column)| Expr::Column(column));
    Ok((LogicalPlanBuilder::from(plan).project(values)?.build()?, details))
}
