//! Whether anything has arrived in local folders, without a look at each of their files. Edge: reads directories.
//!
//! The names in a folder are read much faster than the sizes and times of its files. The folder's time alone would not do: archives
//! set it back, and some mounts have none. A file that is written again in place is not noticed by this.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::path::Path;
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};

/// More folders are not remembered.
const MOST_FOLDERS: usize = 10_000;
/// Two changes within the tick of a file system's clock leave the same time.
const TICK: Duration = Duration::from_millis(50);
/// Of file systems that know whole seconds only.
const COARSE_TICK: Duration = Duration::from_secs(2);

/// The [`fingerprint`] of each folder below a place.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Folders(BTreeMap<String, u64>);

impl Folders {
    /// Of `root` and all below it; `None` when their times would not tell that something has arrived. Files must be listed
    /// after this, so that none is missed in between.
    pub(super) fn of(root: &Path) -> Option<Self> {
        let now = SystemTime::now();
        let mut found = BTreeMap::new();
        let mut open = vec![root.to_owned()];
        while let Some(folder) = open.pop() {
            let changed = changed(&folder)?;
            let tick = if changed.is_multiple_of(1_000_000_000) { COARSE_TICK } else { TICK };
            let settled = SystemTime::UNIX_EPOCH.checked_add(Duration::from_nanos(changed))?.checked_add(tick)?;
            if settled > now || found.len() == MOST_FOLDERS {
                return None;
            }
            // Before its folders are looked for, so that none is in the fingerprint and not among them.
            found.insert(folder.to_str()?.to_owned(), fingerprint(&folder)?);
            for entry in std::fs::read_dir(&folder).ok()? {
                let entry = entry.ok()?;
                let kind = entry.file_type().ok()?;
                // What it leads to has a time of its own.
                if kind.is_symlink() {
                    return None;
                }
                if kind.is_dir() {
                    open.push(entry.path());
                }
            }
        }
        Some(Self(found))
    }

    /// Whether nothing has arrived in them since.
    pub(super) fn are_unchanged(&self) -> bool {
        !self.0.is_empty() && self.0.iter().all(|(folder, then)| fingerprint(Path::new(folder)) == Some(*then))
    }
}

/// Of a folder's time and the names in it, in any order. Another hash in a later release costs one look at all files.
fn fingerprint(folder: &Path) -> Option<u64> {
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    let mut sum = changed(folder)?;
    for entry in std::fs::read_dir(folder).ok()? {
        sum = sum.wrapping_add(hasher.hash_one(entry.ok()?.file_name()));
    }
    Some(sum)
}

/// Nanoseconds since 1970; `None` for what is no folder.
fn changed(folder: &Path) -> Option<u64> {
    let found = std::fs::metadata(folder).ok().filter(std::fs::Metadata::is_dir)?;
    let since = found.modified().ok()?.duration_since(SystemTime::UNIX_EPOCH).ok()?;
    u64::try_from(since.as_nanos()).ok()
}

#[cfg(test)]
mod tests {
    use std::fs::File;

    use super::*;

    /// Makes the folder one that was changed long ago.
    fn settle(folder: &Path) {
        let long_ago = SystemTime::now() - Duration::from_secs(3_600);
        File::open(folder).unwrap().set_modified(long_ago).unwrap();
    }

    #[test]
    fn a_new_file_anywhere_below_is_noticed_and_one_that_was_there_is_not() {
        let root = tempfile::tempdir().unwrap();
        let below = root.path().join("day=1/empty");
        std::fs::create_dir_all(&below).unwrap();
        std::fs::write(root.path().join("day=1/a.csv"), "a").unwrap();
        for folder in [root.path(), &root.path().join("day=1"), &below] {
            settle(folder);
        }
        let folders = Folders::of(root.path()).unwrap();
        assert_eq!(folders.0.len(), 3);
        std::fs::write(root.path().join("day=1/a.csv"), "longer").unwrap();
        assert!(folders.are_unchanged());
        std::fs::write(below.join("b.csv"), "b").unwrap();
        assert!(!folders.are_unchanged());
    }

    #[test]
    fn folders_whose_times_say_nothing_are_not_remembered() {
        let root = tempfile::tempdir().unwrap();
        File::open(root.path()).unwrap().set_modified(SystemTime::now() + COARSE_TICK * 100).unwrap();
        assert_eq!(Folders::of(root.path()), None, "something may arrive within the same tick");
        settle(root.path());
        assert!(Folders::of(root.path()).is_some());
        std::os::unix::fs::symlink("/", root.path().join("link")).unwrap();
        settle(root.path());
        assert_eq!(Folders::of(root.path()), None);
        assert_eq!(Folders::of(&root.path().join("nowhere")), None);
    }
}
