//! Has the tables of a query ready to give estimates. Edge: reads their live files.
//!
//! Rules of the optimizer cannot wait for a log. The scans would read the same files right after them.

use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::datasource::source_as_provider;
use datafusion::logical_expr::LogicalPlan;
use futures::FutureExt;

use super::{DeltaTableProvider, Snapshot};
use crate::Result;

/// After this, the Delta tables of a query that reads several tables answer `TableProvider::statistics`.
///
/// # Errors
/// As [`Snapshot::live_files`].
pub(crate) async fn prepare_estimates(query: &LogicalPlan) -> Result<()> {
    for table in joined_tables(query)? {
        table.live_files().boxed().await?;
    }
    Ok(())
}

fn joined_tables(query: &LogicalPlan) -> Result<Vec<Snapshot>> {
    let (mut scans, mut tables) = (0_usize, Vec::new());
    query.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node {
            scans += 1;
            if let Ok(rows) = source_as_provider(&scan.source) {
                tables.extend(rows.downcast_ref::<DeltaTableProvider>().and_then(DeltaTableProvider::table).cloned());
            }
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(if scans > 1 { tables } else { Vec::new() })
}
