//! What the history of a table says of a statement, by Delta Lake's names for operations, parameters and metrics. Pure.

use std::collections::{BTreeMap, BTreeSet};

use deltalake_core::kernel::Add;
use lake_engine_delta::log::stats;
use lake_engine_delta::{LiveFile, Removes};
use lake_engine_tables::write::target::Target;
use lake_engine_tables::write::{UNMATCHED_DELETED, UNMATCHED_UPDATED, Uncommitted};
use serde_json::json;

use crate::statement::write::{Creation, SaveMode, TableWrite};

/// The metric that only Spark's MERGE has, because it takes a query of its own.
pub(crate) const SOURCE_ROWS: &str = "numSourceRows";

/// Names the write of a data frame or an INSERT.
pub(super) fn describe_save(rows: &mut Uncommitted, write: &TableWrite, target: &Target) {
    rows.user_metadata.clone_from(&write.user_metadata);
    if let Some((query, batch)) = write.transaction.clone().filter(|_| write.is_streaming) {
        let mode = if write.mode == SaveMode::Append { "Append" } else { "Complete" };
        rows.change.operation = "STREAMING UPDATE";
        rows.change.parameters = vec![("outputMode", mode.into()), ("queryId", query), ("epochId", batch.to_string())];
        return;
    }
    let is_new = matches!(target, Target::New(_));
    let definition = match (write.mode, write.creation) {
        (SaveMode::Replace, Creation::Never) => Some("REPLACE TABLE AS SELECT"),
        (_, Creation::Never | Creation::AtPath) => None,
        (SaveMode::Overwrite, _) if write.replace_where.is_some() => None,
        (SaveMode::Overwrite | SaveMode::Replace, _) => Some("CREATE OR REPLACE TABLE AS SELECT"),
        _ => is_new.then_some("CREATE TABLE AS SELECT"),
    };
    if let Some(operation) = definition {
        return describe_definition(rows, operation, target);
    }
    if is_new {
        let mode = match write.mode {
            SaveMode::ErrorIfExists => "ErrorIfExists",
            SaveMode::Ignore => "Ignore",
            SaveMode::Append => "Append",
            SaveMode::Overwrite | SaveMode::Replace => "Overwrite",
        };
        rows.change.parameters = vec![("mode", mode.to_owned())];
        rows.change.parameters.extend(write.replace_where.clone().map(|condition| ("predicate", condition)));
    }
}

/// Names a statement that creates or replaces its table.
pub(super) fn describe_definition(rows: &mut Uncommitted, operation: &'static str, target: &Target) {
    let properties = match target {
        Target::Exists(table) => table.properties(),
        Target::New(table) => &table.properties,
    };
    rows.change.operation = operation;
    rows.change.parameters.push(("properties", json!(properties).to_string()));
}

/// The metrics of a commit, besides those of files that every commit gets.
pub(super) fn metrics(rows: &Uncommitted) -> BTreeMap<String, String> {
    let mut metrics = rows.metrics.clone();
    metrics.insert("numOutputRows", rows.written.output_rows);
    let (changes, files) = (rows.changes.unwrap_or_default(), FileCounts::new(rows));
    if rows.changes.is_some() {
        metrics.extend([
            ("numTargetRowsInserted", changes.inserted),
            ("numTargetRowsUpdated", changes.updated),
            ("numTargetRowsDeleted", changes.deleted),
        ]);
    }
    let rewritten = [
        ("numCopiedRows", files.copied_rows),
        ("numAddedFiles", files.added),
        ("numAddedBytes", files.added_bytes),
        ("numAddedChangeFiles", rows.change.feed.len() as u64),
        ("numDeletionVectorsAdded", rows.change.returns.len() as u64),
    ];
    match rows.change.operation {
        "MERGE" => add_merge_metrics(&mut metrics, rows, &files),
        "UPDATE" => metrics.extend(rewritten.into_iter().chain([("numUpdatedRows", changes.updated)])),
        "DELETE" => metrics.extend(rewritten.into_iter().chain([("numDeletedRows", changes.deleted)])),
        "WRITE" if rows.changes.is_none() && matches!(rows.change.removes, Removes::Files(_)) => {
            metrics.extend(rewritten.into_iter().chain(files.lost_rows.map(|lost| ("numDeletedRows", lost))));
        }
        _ => {}
    }
    metrics.into_iter().map(|(name, value)| (name.to_owned(), value.to_string())).collect()
}

fn add_merge_metrics(metrics: &mut BTreeMap<&'static str, u64>, rows: &Uncommitted, files: &FileCounts) {
    let changes = rows.changes.unwrap_or_default();
    let [updated, deleted] = [UNMATCHED_UPDATED, UNMATCHED_DELETED].map(|name| *metrics.entry(name).or_default());
    if metrics.contains_key(SOURCE_ROWS) {
        metrics.insert("numOutputRows", rows.written.output_rows + files.copied_rows);
    }
    metrics.extend([
        ("numTargetRowsMatchedUpdated", changes.updated.saturating_sub(updated)),
        ("numTargetRowsMatchedDeleted", changes.deleted.saturating_sub(deleted)),
        ("numTargetRowsCopied", files.copied_rows),
        ("numTargetFilesAdded", files.added),
        ("numTargetBytesAdded", files.added_bytes),
        ("numTargetFilesRemoved", files.removed),
        ("numTargetBytesRemoved", files.removed_bytes),
        ("numTargetChangeFilesAdded", rows.change.feed.len() as u64),
        ("numTargetDeletionVectorsAdded", rows.change.returns.len() as u64),
    ]);
}

struct FileCounts {
    added: u64,
    added_bytes: u64,
    removed: u64,
    removed_bytes: u64,
    copied_rows: u64,
    /// Rows of removed files that are neither copied nor kept; `None` when a file has no statistics.
    lost_rows: Option<u64>,
}

impl FileCounts {
    fn new(rows: &Uncommitted) -> Self {
        let touched: &[LiveFile] = match &rows.change.removes {
            Removes::Files(files) => files,
            Removes::Nothing | Removes::Everything => &[],
        };
        let kept: BTreeSet<&str> = rows.change.returns.iter().map(|file| file.path.as_str()).collect();
        let removed: Vec<&LiveFile> = touched.iter().filter(|file| !kept.contains(file.path.as_str())).collect();
        let rows_of = |add: &Add| stats::live_rows(&LiveFile::of_add(add).ok()?);
        let copied_rows: u64 = rows.copied.iter().filter_map(rows_of).sum();
        let live = |files: &[LiveFile]| files.iter().map(stats::live_rows).sum::<Option<u64>>();
        Self {
            added: rows.adds().count() as u64,
            added_bytes: rows.adds().map(|add| add.size.unsigned_abs()).sum(),
            removed: removed.len() as u64,
            removed_bytes: removed.iter().map(|file| file.size).sum(),
            copied_rows,
            lost_rows: live(touched)
                .zip(live(&rows.change.returns))
                .map(|(before, kept)| before.saturating_sub(kept + copied_rows)),
        }
    }
}
