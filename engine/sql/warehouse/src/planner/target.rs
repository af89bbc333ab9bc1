//! Opens the Delta table that a statement names, and refuses whatever else has that name. Edge.

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::Snapshot;
use lake_job::TableName;

use super::transaction::Sight;
use crate::statement::diagnostics;
use crate::warehouse::Warehouse;
use lake_engine_tables::catalog::FileStorage;

/// The table that a statement writes, as its client sees it.
///
/// # Errors
/// `not-found` when there is none, with what was probably meant; `invalid-job` (code `sql-unsupported`) for a view.
pub(crate) async fn open(warehouse: &Warehouse, sight: &Sight, name: &TableName) -> Result<Snapshot> {
    if let Some(found) = sight.target(&warehouse.tables, name).await? {
        return Ok(found);
    }
    if FileStorage::find(&sight.objects, name).is_some() {
        let message = format!("{name} is a table of plain files, and this takes a Delta table: copy its rows into one");
        return Err(EngineError::invalid(ErrorCode::SqlUnsupported, message));
    }
    if sight.objects.views.contains_key(name) {
        return Err(is_view(name));
    }
    let entries = warehouse.entries().await?;
    Err(EngineError::not_found(ErrorCode::Table, diagnostics::no_table(&name.to_string(), &entries)))
}

/// The error of a statement that would write a view.
pub(crate) fn is_view(name: &TableName) -> EngineError {
    EngineError::invalid(ErrorCode::SqlUnsupported, format!("{name} is a view: rows go into the tables that it reads"))
}
