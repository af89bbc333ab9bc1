//! The files of the log that a snapshot was made of, as they were when it was opened. Pure.

use delta_kernel::FileMeta;

use super::Snapshot;

impl Snapshot {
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
