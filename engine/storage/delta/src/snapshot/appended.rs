//! The files that each commit has added, for a reader whose position counts them. Edge: reads the log.

use std::ops::RangeInclusive;

use futures::TryStreamExt as _;
use lake_engine_base::{EngineError, ErrorCode, Result};

use super::entries;
use super::table::Snapshot;
use crate::log::entry::Entry;
use crate::log::files::LiveFile;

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
}

impl Appended {
    pub(super) fn new(version: i64, entry: &Entry) -> Result<Self> {
        let files = entry.adds.iter().filter(|add| add.data_change).map(LiveFile::of_add).collect::<Result<_>>()?;
        let removes_rows = entry.removes.iter().any(|file| file.data_change);
        Ok(Self { version, files, removes_rows, has_metadata: entry.metadata.is_some() })
    }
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
