//! The files that each commit has added, for a reader whose position counts them. Edge: reads the log.

use std::ops::RangeInclusive;

use futures::TryStreamExt as _;
use lake_engine_base::{EngineError, ErrorCode, Result};

use super::entries;
use super::table::Snapshot;
use crate::log::entry::Entry;
use crate::log::files::LiveFile;
use crate::log::paths::encoded;

/// What one commit has done to rows. A compaction does nothing.
#[derive(Debug, Clone)]
pub struct Appended {
    /// The version that it has made.
    pub version: i64,
    /// In the order of its entry.
    pub files: Vec<LiveFile>,
    /// Whether it has changed or deleted rows, so that `files` may have old ones.
    pub removes_rows: bool,
    /// Whether it may have changed the columns.
    pub has_metadata: bool,
    /// The files that it has added and removed, in the order of its entry, by which a stream of the change feed counts. Empty
    /// when its changes are only read at once: it has change files or deletion vectors.
    pub feed_files: Vec<LiveFile>,
}

impl Appended {
    pub(super) fn new(version: i64, entry: &Entry) -> Result<Self> {
        let files = entry.adds.iter().filter(|add| add.data_change).map(LiveFile::of_add).collect::<Result<_>>()?;
        let removes_rows = entry.removes.iter().any(|file| file.data_change);
        Ok(Self { version, files, removes_rows, has_metadata: entry.metadata.is_some(), feed_files: feed_files(entry) })
    }
}

/// Only with their paths and sizes.
fn feed_files(entry: &Entry) -> Vec<LiveFile> {
    let vectors =
        entry.adds.iter().map(|add| &add.deletion_vector).chain(entry.removes.iter().map(|file| &file.deletion_vector));
    if !entry.changes.is_empty() || vectors.flatten().next().is_some() {
        return Vec::new();
    }
    let removes = entry.removes.iter().zip(&entry.adds_before).filter(|(file, _)| file.data_change);
    let adds = entry.adds.iter().enumerate().filter(|(_, add)| add.data_change);
    let mut files: Vec<_> =
        removes.map(|(file, adds_before)| (*adds_before, &file.path, file.size.unwrap_or(0))).collect();
    files.extend(adds.map(|(index, add)| (index, &add.path, add.size)));
    // The sort is stable, so a removal stays before the addition that follows it.
    files.sort_by_key(|(adds_before, _, _)| *adds_before);
    let file = |(_, path, size): (usize, &String, i64)| LiveFile {
        path: encoded(path),
        size: size.unsigned_abs(),
        ..LiveFile::default()
    };
    files.into_iter().map(file).collect()
}

/// The commits of these versions.
///
/// # Errors
/// `not-found` (code `history-gone`) when the log was cleaned up; the store's class.
pub async fn appended(table: &Snapshot, versions: RangeInclusive<i64>) -> Result<Vec<Appended>> {
    let (mut entries, mut commits) = (entries::entries(table, versions), Vec::new());
    while let Some((version, entry)) = entries.try_next().await? {
        let Some(entry) = entry else {
            let message = format!(
                "the log of table '{}' has lost version {version}, which the stream has not read: begin again with a new \
                 checkpointLocation",
                table.location()
            );
            return Err(EngineError::not_found(ErrorCode::HistoryGone, message));
        };
        commits.push(Appended::new(version, &entry)?);
    }
    Ok(commits)
}
