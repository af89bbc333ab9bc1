//! What has become of the files of a table, for people and scripts. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use lake_engine_delta::{LiveFile, Snapshot, Written};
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
    /// What the metrics of Delta Lake are computed from.
    #[serde(skip)]
    pub sizes: FileSizes,
}

/// The files of an OPTIMIZE, one by one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FileSizes {
    /// Bytes of each new file.
    pub added: Vec<u64>,
    /// Bytes of each file that was replaced.
    pub removed: Vec<u64>,
    /// The number of files that the condition selects.
    pub considered: u64,
    /// The number of groups of files that were written together.
    pub bins: u64,
    /// The partitions that they are in.
    pub partitions: BTreeSet<BTreeMap<String, Option<String>>>,
    /// Rows of each deletion vector that is gone.
    pub deleted_rows: Vec<u64>,
}

/// The `operationMetrics` of one commit, but for those of the removed files.
pub(super) fn commit_metrics(written: &Written) -> BTreeMap<String, String> {
    let mut sizes: Vec<u64> = written.adds.iter().map(|add| add.size.unsigned_abs()).collect();
    sizes.sort_unstable();
    let quartile = |number: usize| sizes.get(sizes.len() * number / 4).or(sizes.last()).copied().unwrap_or_default();
    let metrics = [
        ("numOutputRows", written.output_rows),
        ("numAddedFiles", sizes.len() as u64),
        ("numAddedBytes", written.output_bytes),
        ("minFileSize", quartile(0)),
        ("p25FileSize", quartile(1)),
        ("p50FileSize", quartile(2)),
        ("p75FileSize", quartile(3)),
        ("maxFileSize", quartile(4)),
    ];
    metrics.into_iter().map(|(name, number)| (name.to_owned(), number.to_string())).collect()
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
        self.sizes.bins += bins.len() as u64;
        self.sizes.partitions.extend(bins.iter().filter_map(|bin| Some(bin.first()?.partition_values.clone())));
        self.sizes.removed.extend(bins.iter().flatten().map(|file| file.size));
        self.sizes.deleted_rows.extend(bins.iter().flatten().map(LiveFile::deleted_rows).filter(|rows| *rows > 0));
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
