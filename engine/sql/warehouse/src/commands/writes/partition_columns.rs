//! Puts the partition columns of a new table last, as Spark does in all formats but Delta. Pure.
//!
//! Programs insert by position, so a Delta table that stands for a Parquet table needs the same order.

use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder};
use lake_engine_base::Result;
use lake_engine_delta::schema::definition::{ColumnPosition, TableDefinition};

/// The property of such a table. Its partition columns stay last when others are added.
pub(crate) const PARTITIONS_LAST: &str = "lake.partitionColumnsLast";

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

/// Records whether a new or replaced table is such a one.
pub(crate) fn record_order(definition: &mut TableDefinition, are_last: bool) {
    definition.properties.remove(PARTITIONS_LAST);
    definition.properties.extend(are_last.then(|| (PARTITIONS_LAST.to_owned(), "true".to_owned())));
}

/// Where `ADD COLUMNS` puts a column without `FIRST` or `AFTER`. `None` is the end.
pub(crate) fn default_position(definition: &TableDefinition) -> Result<Option<ColumnPosition>> {
    if !definition.properties.contains_key(PARTITIONS_LAST) {
        return Ok(None);
    }
    let schema = definition.schema()?;
    let last = schema.fields().iter().rfind(|field| !definition.partition_by.contains(field.name()));
    Ok(Some(last.map_or(ColumnPosition::First, |field| ColumnPosition::After(field.name().clone()))))
}
