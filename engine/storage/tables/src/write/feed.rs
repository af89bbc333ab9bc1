//! The change data feed of a table: a copy of each row that a commit changes, with what becomes of it. Edge.
//!
//! A commit that only brings in files and takes out whole ones needs none, because its files say the same. One that has files
//! of the feed must have all its changes there, since readers then look at nothing else.

use std::sync::Arc;

use datafusion::logical_expr::{Expr, ident, lit};
use datafusion::prelude::DataFrame;
use deltalake_core::kernel::{Add, AddCDCFile};
use lake_engine_base::Result;
use lake_engine_delta::{CHANGE_TYPE, CHANGES, DeltaTableProvider, LiveFile, Replacement, Snapshot};
use lake_engine_session::planning::physical_plan;

use super::{Rows, Writer};

/// The row is new.
pub(super) const INSERT: &str = "insert";
/// The row is gone.
pub(super) const DELETE: &str = "delete";
/// The row as it was before it got other values.
pub(super) const BEFORE: &str = "update_preimage";
/// The same row with its new values.
pub(super) const AFTER: &str = "update_postimage";

/// The columns of the table among those of `rows`, with `change`, which gives one of the texts above.
pub(super) fn changed(writer: &Writer<'_>, rows: DataFrame, change: Expr) -> Result<DataFrame> {
    let names = writer.spec.schema().fields().iter().map(|field| ident(field.name().clone()));
    Ok(rows.select(names.chain([change.alias(CHANGE_TYPE)]).collect::<Vec<_>>())?)
}

/// Writes rows that [`changed`] gives.
///
/// # Errors
/// As [`Writer::write`]; `invalid-job` (code `delta-cdf`) when the table cannot have a feed.
pub(super) async fn write(writer: &Writer<'_>, rows: Rows<'_>) -> Result<Vec<AddCDCFile>> {
    let written = writer.write_as(&writer.spec.of_changes()?, rows).await?;
    let file = |add: Add| AddCDCFile {
        path: format!("{CHANGES}/{}", add.path),
        size: add.size,
        partition_values: add.partition_values,
        data_change: false,
        tags: None,
    };
    Ok(written.adds.into_iter().map(file).collect())
}

/// Writes what a `replace_where` does that writes rows again: those in `new` files come, those that match go. Gives nothing for
/// a table without a feed.
///
/// # Errors
/// As [`write`].
pub(crate) async fn of_replacement(
    table: &Snapshot,
    replacement: &Replacement,
    new: &[Add],
    writer: &Writer<'_>,
) -> Result<Vec<AddCDCFile>> {
    if replacement.rewrite.is_empty() || !table.has_change_feed() {
        return Ok(Vec::new());
    }
    let rows_of = |files: Vec<LiveFile>| -> Result<DataFrame> {
        Ok(writer.session.read_table(Arc::new(DeltaTableProvider::over(table.clone(), files)))?)
    };
    let new: Vec<LiveFile> = new.iter().map(LiveFile::of_add).collect::<Result<_>>()?;
    let mut changes = Vec::new();
    if !new.is_empty() {
        changes.push((rows_of(new)?, INSERT));
    }
    if !replacement.remove.is_empty() {
        changes.push((rows_of(replacement.remove.clone())?, DELETE));
    }
    changes.push((rows_of(replacement.rewrite.clone())?.filter(replacement.predicate.clone())?, DELETE));
    let mut feed = Vec::new();
    for (rows, change) in changes {
        let rows = changed(writer, rows, lit(change))?;
        let plan = physical_plan(writer.session, rows.logical_plan()).await?;
        feed.extend(write(writer, Rows { query: rows.logical_plan(), plan, checks: Vec::new() }).await?);
    }
    Ok(feed)
}
