//! The files of the log that a snapshot was made of, as they were when it was opened. Pure.

use delta_kernel::FileMeta;

use super::{LogSnapshot, Snapshot};
use crate::log::entry::PREPARE_BYTES;

/// What the listing of a log says about publications, without a read of any entry.
#[derive(Clone, Copy, Default)]
pub(super) struct Outline {
    has_prepare_size: bool,
    checkpoint_written_ms: Option<i64>,
}

impl Outline {
    pub(super) fn new(kernel: &LogSnapshot) -> Self {
        let Ok(scan) = kernel.scan_builder().build() else { return Self::default() };
        let listed = &scan.snapshot().log_segment().listed;
        Self {
            has_prepare_size: listed.ascending_commit_files.iter().any(|entry| entry.location.size == PREPARE_BYTES),
            checkpoint_written_ms: listed.checkpoint_parts.iter().map(|part| part.location.last_modified).max(),
        }
    }
}

impl Snapshot {
    /// Whether an entry behind its checkpoint may have prepared a publication.
    pub(crate) fn may_be_prepared(&self) -> bool {
        self.inner.outline.has_prepare_size
    }

    /// Whether it may have a publication that ended after this time. A checkpoint hides those before it.
    pub(crate) fn may_be_published_since(&self, timestamp_ms: i64) -> bool {
        self.may_be_prepared() || self.inner.outline.checkpoint_written_ms.is_some_and(|ms| ms >= timestamp_ms)
    }

    /// The entry that it ends with; `None` when the log had only a checkpoint of its version.
    pub(crate) fn last_entry(&self) -> Option<FileMeta> {
        let scan = self.inner.kernel.scan_builder().build().ok()?;
        let segment = scan.snapshot().log_segment();
        let entry = segment.listed.latest_commit_file.as_ref()?;
        (entry.version == segment.end_version).then(|| entry.location.clone())
    }

    /// The version of the checkpoint that it begins with, and the number of actions in that: mostly files, live and removed ones.
    /// `None` without a checkpoint, and when `_last_checkpoint` describes another one.
    pub(crate) fn last_checkpoint(&self) -> Option<(i64, i64)> {
        let scan = self.inner.kernel.scan_builder().build().ok()?;
        // The kernel keeps the size to itself.
        let hint = serde_json::to_value(scan.snapshot().log_segment().checkpoint_hint()?).ok()?;
        Some((hint.get("version")?.as_i64()?, hint.get("size")?.as_i64()?))
    }
}
