//! What has become of the files of a table, for people and scripts. Pure.

use std::fmt;

use lake_engine_delta::{LiveFile, Snapshot};
use lake_proto::quantity::{bytes, counted};
use serde::Serialize;

use super::clusters::{ClusterBy, size};

/// What has become of a table's files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Optimized {
    /// The table's root.
    pub location: String,
    /// Whether everything is as it was.
    pub dry_run: bool,
    /// The columns that the new files are clustered by; none when files were only merged.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub clustered_by: Vec<String>,
    /// Files that were merged or clustered.
    pub files_removed: u64,
    /// Files that have their rows now.
    pub files_added: u64,
    /// Bytes of the former.
    pub bytes_removed: u64,
    /// Bytes of the latter; in a dry run unknown.
    pub bytes_added: Option<u64>,
    /// The newest version that it has made; null when there was nothing to do.
    pub version: Option<i64>,
    /// Files that were left as they are, because others wrote the table meanwhile.
    pub files_left: u64,
}

impl Optimized {
    /// Of a table of which nothing is done yet.
    pub(super) fn new(table: &Snapshot, dry_run: bool, by: Option<&ClusterBy>) -> Self {
        let clustered_by = by.map(|by| by.names.clone()).unwrap_or_default();
        Self { location: table.location().to_string(), dry_run, clustered_by, ..Self::default() }
    }

    /// Adds the files of these bins to those that go.
    pub(super) fn count_removed(&mut self, bins: &[Vec<LiveFile>]) {
        self.files_removed += bins.iter().map(|bin| bin.len() as u64).sum::<u64>();
        self.bytes_removed += bins.iter().map(|bin| size(bin)).sum::<u64>();
    }
}

impl fmt::Display for Optimized {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (verb, past) = if self.clustered_by.is_empty() { ("merge", "merged") } else { ("cluster", "clustered") };
        let before = format!("{} with {}", counted(self.files_removed, "file"), bytes(self.bytes_removed));
        match (self.files_removed, self.dry_run, self.bytes_added) {
            (0, _, _) => writeln!(f, "no files to {verb}")?,
            (_, true, _) | (_, _, None) => writeln!(f, "would {verb} {before} into {}", self.files_added)?,
            (_, false, Some(added)) => writeln!(f, "{past} {before} into {} with {}", self.files_added, bytes(added))?,
        }
        if self.files_left > 0 {
            writeln!(f, "{} stay as they are, because others wrote the table", counted(self.files_left, "file"))?;
        }
        Ok(())
    }
}
