//! Which columns of a query are columns of tables or views, unchanged. PostgreSQL's drivers ask the catalogue about these. Pure.

use datafusion::common::tree_node::TreeNode as _;
use datafusion::datasource::source_as_provider;
use datafusion::logical_expr::LogicalPlan;
use lake_engine_delta::DeltaTableProvider;
use lake_engine_delta::scan::column_origin::column_origin;

use crate::planner::view::{Planned, PlannedView};

/// A column of a table or view.
#[derive(Debug, Clone)]
pub struct ColumnOrigin {
    /// `schema.table`, where the schema may be `public`.
    pub relation: String,
    /// From 0.
    pub position: usize,
}

/// For each column of the query.
pub(crate) fn origins(Planned { context, plan, .. }: &Planned) -> Vec<Option<ColumnOrigin>> {
    // The column of a union has the values of several.
    if plan.exists(|node| Ok(matches!(node, LogicalPlan::Union(_)))).unwrap_or(true) {
        return Vec::new();
    }
    let default_schema = context.state_ref().read().config_options().catalog.default_schema.clone();
    let origin = |index: usize| {
        let (LogicalPlan::TableScan(scan), column) = column_origin(plan, index)? else { return None };
        source_as_provider(&scan.source)
            .ok()
            .filter(|rows| rows.is::<DeltaTableProvider>() || rows.is::<PlannedView>())?;
        let relation = format!("{}.{}", scan.table_name.schema().unwrap_or(&default_schema), scan.table_name.table());
        Some(ColumnOrigin { relation, position: scan.source.schema().index_of(column).ok()? })
    };
    (0..plan.schema().fields().len()).map(origin).collect()
}
