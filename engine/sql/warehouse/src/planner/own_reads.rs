//! Whether a statement reads the table that it writes. Then it is no blind append, and commits of others conflict with it. Pure.

use std::sync::Arc;

use datafusion::catalog::TableProvider;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::datasource::source_as_provider;
use datafusion::logical_expr::LogicalPlan;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::{DeltaTableProvider, Snapshot};
use lake_proto::ErrorClass;

use super::view::PlannedView;
use crate::warehouse::cached_rows::CachedTable;

/// Whether `plan` reads the current rows of `target`, also through views, caches and subqueries.
///
/// # Errors
/// `conflict` when it was planned over an earlier version: the commit is only checked against those after `target`.
pub(crate) fn reads_target(plan: &LogicalPlan, target: &Snapshot) -> Result<bool> {
    let mut providers: Vec<Arc<dyn TableProvider>> = Vec::new();
    plan.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node {
            providers.extend(source_as_provider(&scan.source).ok());
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    let mut is_read = false;
    for provider in providers {
        if let Some(view) = provider.downcast_ref::<PlannedView>() {
            is_read |= reads_target(&view.plan, target)?;
        } else if let Some(cached) = provider.downcast_ref::<CachedTable>() {
            is_read |= cached.pending_query().map_or(Ok(false), |query| reads_target(&query.plan, target))?;
            is_read |= cached.tables.contains(target.location().as_str());
        } else if let Some(table) = provider.downcast_ref::<DeltaTableProvider>()
            && table.location() == target.location()
            && !table.snapshot().is_some_and(Snapshot::is_time_travel)
        {
            if table.snapshot().is_some_and(|read| read.version() < target.version()) {
                let message =
                    format!("table '{}' was written while this statement was planned: run it again", target.location());
                return Err(EngineError::new(ErrorClass::Conflict, ErrorCode::DeltaConflict, message));
            }
            is_read = true;
        }
    }
    Ok(is_read)
}
