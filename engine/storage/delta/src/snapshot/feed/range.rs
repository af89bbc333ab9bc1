//! The change data feed between two versions, as Delta Lake's `table_changes` gives it. Edge: reads the log.
//!
//! A commit without change files that gives a data file another deletion vector has changed only the rows in which the two
//! vectors differ.

use std::collections::{BTreeMap, BTreeSet};

use deltalake_core::kernel::{DeletionVectorDescriptor, StorageType};
use futures::TryStreamExt;
use lake_engine_base::{EngineError, ErrorCode, Result};
use roaring::RoaringTreemap;
use serde_json::json;

use super::{
    COMMIT_VERSION, DELETE, ENABLED, Feed, INSERT, Obstacle, columns, of_changes, of_remove, property, retyped,
};
use crate::log::entry::Entry;
use crate::log::files::LiveFile;
use crate::log::listing::Log;
use crate::log::{deletion_vectors, stats};
use crate::schema::columns::{Columns, Mapping};
use crate::snapshot::entries::entries;
use crate::snapshot::ledger::log_of;
use crate::snapshot::table::Snapshot;
use crate::snapshot::versions::{Wanted, oldest, opened, version_of};

/// The metrics of a merge. When all are zero, it has only copied rows.
const MERGE_METRICS: [&str; 3] = ["numTargetRowsInserted", "numTargetRowsUpdated", "numTargetRowsDeleted"];

impl Feed {
    /// The changes from `start` to `end`, both included, and the snapshot whose columns they have. A start time means the first
    /// commit at or after it. An end beyond the last commit means that commit.
    ///
    /// # Errors
    /// `invalid-job`: code `change-range` for bounds without a version between them, code `change-feed` when the feed was off or
    /// the columns have changed in the range; `not-found` when entries or files were cleaned up; else the store's class.
    pub async fn between(newest: &Snapshot, start: Wanted, end: Option<Wanted>) -> Result<(Snapshot, Self)> {
        let log = log_of(newest).await?;
        let (first, last) = Box::pin(versions(newest, &log, start, end)).await?;
        let has_older_columns = newest.columns().mapping != Mapping::None && last < newest.version();
        let table = if has_older_columns { opened(newest, last).await? } else { newest.clone() };
        let oldest = if first == table.version() { table.clone() } else { opened(newest, first).await? };
        if !oldest.has_change_feed() {
            return Err(not_recorded(&table, first));
        }
        check_layout(&table, first, oldest.columns(), &json!(oldest.partition_columns()))?;
        let times: BTreeMap<i64, i64> = log.times(0..last + 1).collect();
        let (mut feed, mut removed) = (Self::default(), BTreeSet::new());
        let mut entries = entries(&table, first..=last);
        while let Some((version, entry)) = entries.try_next().await? {
            let entry = entry.ok_or_else(|| cleaned_up(&table, first))?;
            if let Some(metadata) = &entry.metadata {
                if !property(metadata, ENABLED).is_some_and(|value| value.eq_ignore_ascii_case("true")) {
                    return Err(not_recorded(&table, version));
                }
                let partitions = metadata.get("partitionColumns").cloned().unwrap_or_default();
                check_layout(&table, version, &columns(&table, metadata)?, &partitions)?;
            }
            removed.extend(entry.removed());
            feed.until_ms = entry.timestamp_ms.or_else(|| times.get(&version).copied()).unwrap_or_default();
            Box::pin(feed.add_commit(&table, version, &entry)).await?;
        }
        if !feed.find(&table, &removed).await? {
            return Err(cleaned_up(&table, first));
        }
        Ok((table, feed))
    }

    /// The version at which [`Self::between`] begins.
    ///
    /// # Errors
    /// As [`Self::between`].
    pub async fn first_version(newest: &Snapshot, start: Wanted) -> Result<i64> {
        Ok(Box::pin(versions(newest, &log_of(newest).await?, start, None)).await?.0)
    }

    /// The rows of these files as inserts of the snapshot's version, with which a stream of changes begins.
    ///
    /// # Errors
    /// `invalid-job` (code `change-feed`) when the feed is off; the store's class.
    pub async fn from_files(table: &Snapshot, files: Vec<LiveFile>) -> Result<Self> {
        if !table.has_change_feed() {
            return Err(not_recorded(table, table.version()));
        }
        let mut feed = Self::empty(crate::changed_at_ms(table).await?.unwrap_or_default());
        for file in files {
            feed.add_file(file, table.version(), Some(INSERT));
        }
        Ok(feed)
    }

    /// Adds later changes.
    pub fn extend(&mut self, later: Self) {
        self.alike.extend(later.alike);
        self.listed.extend(later.listed);
        self.until_ms = later.until_ms;
    }

    /// Keeps only the changes of these among the [`crate::Appended::feed_files`] of its only commit.
    pub fn retain(&mut self, files: &[LiveFile]) {
        let paths: BTreeSet<&String> = files.iter().map(|file| &file.path).collect();
        self.alike.retain(|file| paths.contains(&file.path));
    }

    /// The files that are read for it.
    pub fn files(&self) -> impl Iterator<Item = &LiveFile> {
        self.alike.iter().chain(&self.listed)
    }

    async fn add_commit(&mut self, table: &Snapshot, version: i64, entry: &Entry) -> Result<()> {
        for file in &entry.changes {
            self.add_file(of_changes(file)?, version, None);
        }
        if !entry.changes.is_empty() || MERGE_METRICS.iter().all(|name| entry.metrics.get(*name) == Some(&0)) {
            return Ok(());
        }
        let mut removed = BTreeMap::new();
        for file in entry.removes.iter().filter(|file| file.data_change) {
            let file = of_remove(file).ok_or_else(|| not_recorded(table, version))?;
            removed.insert(file.path.clone(), file);
        }
        for add in entry.adds.iter().filter(|file| file.data_change) {
            let file = LiveFile::of_add(add)?;
            let Some(older) = removed.remove(&file.path) else {
                self.add_file(file, version, Some(INSERT));
                continue;
            };
            let (before, after) = (deleted_rows(table, &older).await?, deleted_rows(table, &file).await?);
            for (rows, change) in [(&after - &before, DELETE), (&before - &after, INSERT)] {
                if !rows.is_empty() {
                    self.add_file(with_only(&file, &rows)?, version, Some(change));
                }
            }
        }
        for file in removed.into_values() {
            self.add_file(file, version, Some(DELETE));
        }
        Ok(())
    }

    fn add_file(&mut self, file: LiveFile, version: i64, change: Option<&str>) {
        let mut file = self.marked(file, change);
        file.partition_values.insert(COMMIT_VERSION.to_owned(), Some(version.to_string()));
        match change {
            Some(_) => self.alike.push(file),
            None => self.listed.push(file),
        }
    }
}

/// The first and the last version of a range.
async fn versions(table: &Snapshot, log: &Log, start: Wanted, end: Option<Wanted>) -> Result<(i64, i64)> {
    let (newest, now_ms) = (table.version(), chrono::Utc::now().timestamp_millis());
    let first = match start {
        Wanted::Version(version) => version,
        Wanted::At(moment_ms) if moment_ms > now_ms => newest + 1,
        Wanted::At(moment_ms) => match version_of(table, Wanted::At(moment_ms.saturating_sub(1))).await {
            Err(error) if error.kind() == ErrorCode::TableVersion => oldest(table, log),
            before => before? + 1,
        },
        Wanted::Pin(_) => version_of(table, start).await?,
    };
    let last = match end {
        None => newest,
        Some(Wanted::Version(version)) => version.min(newest),
        Some(Wanted::At(moment_ms)) if moment_ms > now_ms => newest,
        Some(end) => version_of(table, end).await?,
    };
    if (0..=last).contains(&first) {
        return Ok((first, last));
    }
    let message = format!(
        "the changes of table '{}' would start at version {first} and end at version {last}: start earlier; the newest version \
         is {newest}",
        table.location()
    );
    Err(EngineError::invalid("change-range", message))
}

/// Refuses a version whose files cannot be read with the columns of `table`.
fn check_layout(table: &Snapshot, version: i64, columns: &Columns, partitions: &serde_json::Value) -> Result<()> {
    let is_kept = |name: &str| table.columns().physical.fields().find(name).is_some();
    let problem = match retyped(table, version, columns) {
        Some(Obstacle::Retyped { column, was, .. }) => format!("column '{column}' of type {was}"),
        _ if *partitions != json!(table.partition_columns()) => "other partition columns".to_owned(),
        _ if !columns.physical.fields().iter().all(|field| is_kept(field.name())) => "a column that is gone".to_owned(),
        _ => return Ok(()),
    };
    let message = format!(
        "table '{}' had {problem} in version {version}: read its changes from a version after the schema has changed",
        table.location()
    );
    Err(EngineError::invalid("change-feed", message))
}

async fn deleted_rows(table: &Snapshot, file: &LiveFile) -> Result<RoaringTreemap> {
    match &file.deletion_vector {
        Some(vector) => deletion_vectors::load(table.stores(), table.location(), vector).await,
        None => Ok(RoaringTreemap::new()),
    }
}

/// The file with an inline deletion vector that hides all but these rows.
fn with_only(file: &LiveFile, rows: &RoaringTreemap) -> Result<LiveFile> {
    let damaged =
        || EngineError::internal(format!("data file '{}' has a deletion vector and no valid row count", file.path));
    let mut hidden = RoaringTreemap::new();
    hidden.insert_range(0..stats::rows(file.stats.as_deref()).ok_or_else(damaged)?);
    hidden -= rows;
    let mut bytes = deletion_vectors::encode(&hidden)?;
    let size_in_bytes = i32::try_from(bytes.len()).map_err(|_| damaged())?;
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    let vector = DeletionVectorDescriptor {
        storage_type: StorageType::Inline,
        path_or_inline_dv: z85::encode(&bytes),
        offset: None,
        size_in_bytes,
        cardinality: i64::try_from(hidden.len()).map_err(|_| damaged())?,
    };
    // Its bounds may be those of the other rows.
    Ok(LiveFile { deletion_vector: Some(vector), stats: None, ..file.clone() })
}

fn not_recorded(table: &Snapshot, version: i64) -> EngineError {
    let message = format!(
        "change data was not recorded for version {version} of table '{}': set the table property {ENABLED} = true, and start at \
         the version that sets it",
        table.location()
    );
    EngineError::invalid("change-feed", message)
}

pub(super) fn cleaned_up(table: &Snapshot, first: i64) -> EngineError {
    let message = format!(
        "changes of table '{}' since version {first} were cleaned up, as VACUUM does: start at a later version",
        table.location()
    );
    EngineError::not_found(ErrorCode::FilesGone, message)
}
