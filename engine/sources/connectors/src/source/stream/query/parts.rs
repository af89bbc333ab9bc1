//! Parts of queries that are put together anew: what is above an aggregation or a join, and the table below it. Pure.

use std::sync::Arc;

use arrow::datatypes::FieldRef;
use datafusion::catalog::TableProvider;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, ScalarValue, TableReference};
use datafusion::datasource::provider_as_source;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, Projection, TableScan, lit};

/// The first node of a query that does not look at each row alone.
pub(super) fn lowest(query: &LogicalPlan) -> Option<&LogicalPlan> {
    match query {
        _ if has_subquery(query) => None,
        LogicalPlan::Sort(sort) if sort.fetch.is_some() => None,
        LogicalPlan::Projection(_) | LogicalPlan::Filter(_) | LogicalPlan::SubqueryAlias(_) | LogicalPlan::Sort(_) => {
            lowest(query.inputs().first().copied()?)
        }
        other => Some(other),
    }
}

/// What the query does with the rows of its [`lowest`] node, done with other rows that have its columns.
pub(super) fn above(query: &LogicalPlan, rows: &LogicalPlan) -> Result<LogicalPlan> {
    match query.inputs().first() {
        Some(input) if !matches!(query, LogicalPlan::Aggregate(_) | LogicalPlan::Join(_)) => {
            query.with_new_exprs(query.expressions(), vec![above(input, rows)?])
        }
        _ => Ok(rows.clone()),
    }
}

/// The table that rows come from when each is looked at alone. With a join they would change together with another table.
pub(super) fn scan_of(rows: &LogicalPlan) -> Option<&TableScan> {
    match lowest(rows)? {
        LogicalPlan::TableScan(scan) => Some(scan),
        LogicalPlan::Unnest(unnest) => scan_of(&unnest.input),
        _ => None,
    }
}

fn has_subquery(plan: &LogicalPlan) -> bool {
    let mut is_found = false;
    let walked = plan.apply_subqueries(|_| {
        is_found = true;
        Ok(TreeNodeRecursion::Stop)
    });
    is_found || walked.is_err()
}

/// The same with other rows in the place of its table.
pub(super) fn with_table(
    rows: &LogicalPlan,
    mut other: impl FnMut(&TableScan) -> Result<LogicalPlan>,
) -> Result<LogicalPlan> {
    let read = |node: LogicalPlan| -> Result<Transformed<LogicalPlan>> {
        Ok(match node {
            LogicalPlan::TableScan(scan) => Transformed::yes(other(&scan)?),
            node => Transformed::no(node),
        })
    };
    Ok(rows.clone().transform_up(read)?.data)
}

/// The rows of `table` that fulfil `conditions`, with the columns of `scan`. Those that the table lacks, or that are among
/// `unknown`, are NULL.
pub(super) fn in_place_of(
    scan: &TableScan,
    table: &Arc<dyn TableProvider>,
    unknown: &[&str],
    conditions: Vec<Expr>,
) -> Result<LogicalPlan> {
    let own = table.schema();
    let is_own = |name: &str| !unknown.contains(&name) && own.field_with_name(name).is_ok();
    let value = |(relation, field): (Option<&TableReference>, &FieldRef)| -> Result<Expr> {
        let name = field.name();
        // An own column has no alias: where DataFusion moves expressions below one, it adds the column a second time.
        if is_own(name) {
            return Ok(Expr::Column(Column::new(Some(scan.table_name.clone()), name)));
        }
        Ok(lit(ScalarValue::try_from(field.data_type())?).alias_qualified(relation.cloned(), name.clone()))
    };
    let columns = scan.projected_schema.iter().map(value).collect::<Result<Vec<_>>>()?;
    let mut rows = LogicalPlanBuilder::scan(scan.table_name.clone(), provider_as_source(table.clone()), None)?;
    for condition in conditions {
        rows = rows.filter(condition)?;
    }
    Ok(LogicalPlan::Projection(Projection::try_new(columns, Arc::new(rows.build()?))?))
}
