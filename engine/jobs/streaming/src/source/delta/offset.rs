//! How far a stream has read a table, and how much further a batch may go. Pure.

use lake_engine_delta::LiveFile;
use serde::{Deserialize, Serialize};

/// All before `reservoir_version` was read, and of that version the files up to `index`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Offset {
    pub(super) source_version: i64,
    pub(super) reservoir_id: String,
    pub(super) reservoir_version: i64,
    pub(super) index: i64,
    /// Whether the files are all of that version, by time and path, and not those of its commit.
    pub(super) is_starting_version: bool,
}

impl Offset {
    pub(super) fn files_read(&self) -> usize {
        usize::try_from(self.index.saturating_add(1)).unwrap_or(0)
    }

    /// The newest version of which something was read.
    pub(super) fn last_version(&self) -> i64 {
        self.reservoir_version - i64::from(self.index < 0)
    }

    /// Those `files` of `version` that come after this offset and not after `end`.
    pub(super) fn files_until(&self, end: &Self, version: i64, files: &[LiveFile]) -> Vec<LiveFile> {
        let read = |offset: &Self| (offset.reservoir_version == version).then(|| offset.files_read());
        files.iter().take(read(end).unwrap_or(usize::MAX)).skip(read(self).unwrap_or(0)).cloned().collect()
    }

    /// Behind so many of the `total` files of its version.
    pub(super) fn after(&self, count: usize, total: usize) -> Self {
        if count >= total {
            let reservoir_version = self.reservoir_version + 1;
            return Self { reservoir_version, index: -1, is_starting_version: false, ..self.clone() };
        }
        Self { index: i64::try_from(count).unwrap_or(i64::MAX) - 1, ..self.clone() }
    }
}

/// What a batch may still take. The file that fills it is taken whole.
pub(super) struct ReadBudget {
    pub(super) files: usize,
    pub(super) bytes: u64,
}

impl ReadBudget {
    pub(super) const fn is_used_up(&self) -> bool {
        self.files == 0 || self.bytes == 0
    }

    /// Takes files behind the first `read` ones, and gives how many are read then.
    pub(super) fn take(&mut self, files: &[LiveFile], mut read: usize) -> usize {
        while let Some(file) = files.get(read).filter(|_| !self.is_used_up()) {
            (self.files, self.bytes, read) = (self.files - 1, self.bytes.saturating_sub(file.size), read + 1);
        }
        read
    }
}
