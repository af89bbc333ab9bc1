//! Finds the table or the files that a node of a plan reads. Pure.

use std::sync::Arc;

use datafusion::catalog::TableProvider;
use datafusion::physical_plan::ExecutionPlan;
use lake_engine_delta::{DeltaFilesScanExec, DeltaTableProvider};
use lake_engine_files::FilesScanExec;
use lake_engine_files::spark::FileTable;
use lake_engine_mysql::MysqlScanExec;
use lake_engine_postgres::PostgresScanExec;
use url::Url;

/// What a node reads, if it is a scan of a table or of files.
pub fn scan_location(node: &Arc<dyn ExecutionPlan>) -> Option<&Url> {
    let table = node.downcast_ref::<DeltaFilesScanExec>().map(DeltaFilesScanExec::location);
    table.or_else(|| node.downcast_ref::<FilesScanExec>().map(FilesScanExec::location))
}

/// As [`scan_location`], for a table of a logical plan.
pub(crate) fn table_location(table: &dyn TableProvider) -> Option<&Url> {
    let delta = table.downcast_ref::<DeltaTableProvider>().map(DeltaTableProvider::location);
    delta.or_else(|| table.downcast_ref::<FileTable>().map(FileTable::base))
}

/// Whether a node reads a database.
pub fn is_database_scan(node: &Arc<dyn ExecutionPlan>) -> bool {
    node.is::<PostgresScanExec>() || node.is::<MysqlScanExec>()
}
