//! The end of a long Delta log on this host, found without reading its folder. Edge.
//!
//! A table is opened by listing its log from the last checkpoint on. A file system has no order, so that takes longer with each
//! commit. Entries have numbers, and can be asked for by name instead. Other forms of checkpoints, checksums and compacted
//! entries are missed so, which are only shortcuts. A gap would be missed, too, so the folder is still read now and then.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures::TryStreamExt;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt, Result};
use parking_lot::Mutex;

/// The folder of a log with fewer versions is read in no time.
const LONG: u64 = 100;
/// The largest tables have fewer entries behind a checkpoint, also while the next one is being written.
const MOST_ENTRIES: u64 = 1000;
/// A folder is read again after this time at the earliest.
const READ_EVERY: Duration = Duration::from_secs(60);
/// Reading it takes one part of the time in so many, because a round waits for it and it takes longer with each commit.
const SHARE: u32 = 5_000;
/// It is read again after this time at the latest.
const READ_WITHIN: Duration = Duration::from_secs(3_600);
const ENTRY: &str = ".json";
const CHECKPOINT: &str = ".checkpoint.parquet";

/// The long logs that were listed, by their folders.
#[derive(Debug, Default)]
pub(super) struct LongLogs(Mutex<BTreeMap<Path, Seen>>);

#[derive(Debug, Clone, Copy)]
struct Seen {
    /// When the folder is read again.
    due_at: Instant,
    /// The last entry that was found.
    newest: u64,
}

/// The version from which on a listing wants the files of a long log; `None` for any other listing.
pub(super) fn first_version(folder: &Path, offset: &Path) -> Option<u64> {
    let first: u64 = offset.filename()?.parse().ok()?;
    let is_log = folder.filename() == Some("_delta_log") && *offset == path(folder, first, "");
    (is_log && first >= LONG).then_some(first)
}

impl LongLogs {
    /// The files of the log in `folder` from version `first` on: at least those that the table is opened by.
    ///
    /// # Errors
    /// Those of listing the folder.
    pub(super) async fn since(&self, files: &LocalFileSystem, folder: &Path, first: u64) -> Result<Vec<ObjectMeta>> {
        let seen = self.0.lock().get(folder).copied();
        if let Some(seen) = seen.filter(|seen| Instant::now() < seen.due_at)
            && let Some(found) = by_names(files, folder, first).await
            && newest(&found) >= seen.newest
        {
            self.0.lock().insert(folder.clone(), Seen { newest: newest(&found), ..seen });
            return Ok(found);
        }
        let started = Instant::now();
        let listed = files.list_with_offset(Some(folder), &path(folder, first, ""));
        let found: Vec<ObjectMeta> = listed.try_collect().await?;
        let due_at = Instant::now() + read_again_after(started.elapsed());
        self.0.lock().insert(folder.clone(), Seen { due_at, newest: newest(&found) });
        Ok(found)
    }
}

/// The time until a folder is read again, when reading it `took` so long.
fn read_again_after(took: Duration) -> Duration {
    took.saturating_mul(SHARE).clamp(READ_EVERY, READ_WITHIN)
}

/// The entries that follow each other from `first` on, with their checkpoints. `None` when that version has no checkpoint in
/// one file, when they are many, or when a file cannot be looked at.
async fn by_names(files: &LocalFileSystem, folder: &Path, first: u64) -> Option<Vec<ObjectMeta>> {
    // The search for an older version begins at any number.
    files.head(&path(folder, first, CHECKPOINT)).await.ok()?;
    let mut found = Vec::new();
    for version in first..first.saturating_add(MOST_ENTRIES) {
        match files.head(&path(folder, version, ENTRY)).await {
            Ok(entry) => found.push(entry),
            Err(object_store::Error::NotFound { .. }) if version > first => {
                // Asked for last: a clean-up that has removed the missing entry has removed this one before.
                found.push(files.head(&path(folder, first, CHECKPOINT)).await.ok()?);
                return Some(found);
            }
            Err(_) => return None,
        }
        if version > first {
            found.extend(files.head(&path(folder, version, CHECKPOINT)).await.ok());
        }
    }
    None
}

/// The version of the last entry among these files.
fn newest(files: &[ObjectMeta]) -> u64 {
    let version = |file: &ObjectMeta| -> Option<u64> { file.location.filename()?.strip_suffix(ENTRY)?.parse().ok() };
    files.iter().filter_map(version).max().unwrap_or(0)
}

fn path(folder: &Path, version: u64, ending: &str) -> Path {
    folder.clone().join(format!("{version:020}{ending}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_listings_of_long_logs_are_taken() {
        let first =
            |folder: &str, name: &str| first_version(&Path::from(folder), &Path::from(format!("{folder}/{name}")));
        assert_eq!(first("t/_delta_log", "00000000000000000120"), Some(120));
        assert_eq!(first("t/_delta_log", "00000000000000000020"), None);
        assert_eq!(first("t/_delta_log", "120"), None);
        assert_eq!(first("t/other", "00000000000000000120"), None);
    }

    #[tokio::test]
    async fn new_entries_are_found_by_their_names_and_a_gap_hides_none() {
        let directory = tempfile::tempdir().unwrap();
        let folder = Path::from_absolute_path(directory.path()).unwrap();
        let (files, logs) = (LocalFileSystem::new(), LongLogs::default());
        let on_disk = |version: u64, ending: &str| directory.path().join(format!("{version:020}{ending}"));
        for (version, ending) in [(99, ENTRY), (100, ENTRY), (100, CHECKPOINT), (100, ".crc"), (101, ENTRY)] {
            std::fs::write(on_disk(version, ending), "x").unwrap();
        }
        let found = logs.since(&files, &folder, 100).await.unwrap();
        assert_eq!((found.len(), newest(&found)), (4, 101));

        std::fs::write(on_disk(102, ENTRY), "x").unwrap();
        let found = logs.since(&files, &folder, 100).await.unwrap();
        assert_eq!((found.len(), newest(&found)), (4, 102), "the checksum is not asked for");

        std::fs::remove_file(on_disk(101, ENTRY)).unwrap();
        let found = logs.since(&files, &folder, 100).await.unwrap();
        assert_eq!((found.len(), newest(&found)), (4, 102), "the folder is read again");
    }

    #[test]
    fn a_folder_that_takes_longer_is_read_less_often() {
        let after = [1, 100, 5_000].map(|millis| read_again_after(Duration::from_millis(millis)).as_secs());
        assert_eq!(after, [60, 500, 3_600]);
    }
}
