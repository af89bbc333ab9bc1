//! What differs between two versions of a table. Edge: reads the log.

use std::collections::HashSet;

use futures::TryStreamExt;
use lake_engine_base::{EngineError, ErrorCode, Result};

use super::entries::entries;
use super::table::Snapshot;
use crate::log::files::{FileKey, LiveFile};

/// The first versions after `version`, `most` of them, that have given the table other rows, columns or properties.
///
/// # Errors
/// The store's class; `not-found` (code `table-version`) when the log does not reach back that far.
pub async fn written_since(table: &Snapshot, version: i64, most: usize) -> Result<Vec<i64>> {
    let mut entries = entries(table, version.saturating_add(1)..=table.version());
    let mut written = Vec::new();
    while written.len() < most
        && let Some((version, entry)) = entries.try_next().await?
    {
        let entry = entry.ok_or_else(|| no_entry(table, version))?;
        if entry.changes_rows() || entry.metadata.is_some() {
            written.push(version);
        }
    }
    Ok(written)
}

fn no_entry(table: &Snapshot, version: i64) -> EngineError {
    let message = format!("the log of table '{}' does not have version {version} any more", table.location());
    EngineError::not_found(ErrorCode::TableVersion, message)
}

/// The files that only the older version has, and those that only the table has now.
///
/// # Errors
/// The store's class.
pub async fn difference(table: &Snapshot, before: &Snapshot) -> Result<(Vec<LiveFile>, Vec<LiveFile>)> {
    let (mut now, mut adds, mut removes) = (HashSet::<FileKey>::new(), Vec::new(), Vec::new());
    let note = |file: &LiveFile| {
        now.insert(file.key());
        Ok(())
    };
    table.each_file(note).await?;
    let compare = |file: &LiveFile| {
        if !now.remove(&file.key()) {
            adds.push(file.clone());
        }
        Ok(())
    };
    before.each_file(compare).await?;
    let take = |file: &LiveFile| {
        if now.contains(&file.key()) {
            removes.push(file.clone());
        }
        Ok(())
    };
    table.each_file(take).await?;
    Ok((adds, removes))
}

/// Whether the transaction itself says what was read, as `lake/<job>/<table>/from/<name>/<id>` does, or how late its events were.
/// A job may be called `from`, too.
pub(crate) fn is_cursor(id: &str) -> bool {
    id.starts_with("lake/") && matches!(id.split('/').nth(3), Some("from" | "watermark" | "newest"))
}
