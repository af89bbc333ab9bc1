//! The sum of the sizes of data files. Pure.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use deltalake_core::kernel::Add;
use lake_engine_base::Result;
use lake_proto::quantity::{FILE_SIZE_BOUNDS, file_size_bucket};

use super::files::LiveFile;
use super::stats::live_rows;

/// Different partitions that are counted; beyond it their number is unknown.
const MOST_PARTITIONS: usize = 1_000_000;

/// Live data files of a table, counted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Size {
    pub files: u64,
    pub bytes: u64,
    rows: u64,
    has_files_without_rows: bool,
    by_size: [u64; FILE_SIZE_BOUNDS.len() + 1],
    /// Hashes of partition values: two of them meet so rarely that a number for people may miss one.
    partitions: BTreeSet<u64>,
}

impl Size {
    /// Counts one more file.
    pub fn add(&mut self, file: &LiveFile) {
        self.files += 1;
        self.bytes = self.bytes.saturating_add(file.size);
        if let Some(count) = self.by_size.get_mut(file_size_bucket(file.size)) {
            *count += 1;
        }
        match live_rows(file) {
            Some(rows) => self.rows = self.rows.saturating_add(rows),
            None => self.has_files_without_rows = true,
        }
        if self.partitions.len() <= MOST_PARTITIONS {
            let mut hasher = DefaultHasher::new();
            file.partition_values.hash(&mut hasher);
            self.partitions.insert(hasher.finish());
        }
    }

    /// With these files too.
    pub fn with(mut self, files: &[LiveFile]) -> Self {
        for file in files {
            self.add(file);
        }
        self
    }

    /// Of the files that a commit brings in.
    ///
    /// # Errors
    /// `internal` when the size of one is negative.
    pub fn of_adds<'a>(adds: impl IntoIterator<Item = &'a Add>) -> Result<Self> {
        let mut size = Self::default();
        for add in adds {
            size.add(&LiveFile::of_add(add)?);
        }
        Ok(size)
    }

    /// Rows by the statistics; `None` when a file has none.
    pub fn rows(&self) -> Option<u64> {
        (!self.has_files_without_rows).then_some(self.rows)
    }

    /// How many files there are of each size, by [`FILE_SIZE_BOUNDS`].
    pub fn by_size(&self) -> &[u64] {
        &self.by_size
    }

    /// Different partitions that have files; `None` when they are too many. One where the table has no partition columns.
    pub fn partitions(&self) -> Option<u64> {
        (self.partitions.len() <= MOST_PARTITIONS).then_some(self.partitions.len() as u64)
    }
}
