//! What the files of a table's log are good for: which versions can still be read, and which files no version needs. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use object_store::ObjectMeta;
use object_store::path::Path;

/// A file of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogFile {
    /// Below the table's root.
    pub path: Path,
    pub version: i64,
    pub kind: Kind,
    /// When it was written, in milliseconds since the epoch.
    pub modified_ms: i64,
}

/// What is in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A commit.
    Entry,
    /// All that a version has, in one of so many files.
    Checkpoint { part: u32, parts: u32 },
    /// The commits up to this one.
    Compacted { last: i64 },
    /// Sums of another file or of a version.
    Checksum,
}

impl LogFile {
    /// The file that was listed; `None` when it goes with no version, as `_last_checkpoint`.
    pub fn of(listed: ObjectMeta) -> Option<Self> {
        let (version, kind) = kind_of(&listed.location)?;
        Some(Self { version, kind, modified_ms: listed.last_modified.timestamp_millis(), path: listed.location })
    }
}

/// The version that a file of the log goes with, and what is in it, by its path below the table's root.
pub(crate) fn kind_of(path: &Path) -> Option<(i64, Kind)> {
    // Further files of checkpoints are in a folder of their own, and some writers call them like checkpoints.
    let path: &str = path.as_ref();
    kind(path.strip_prefix("_delta_log/").filter(|name| !name.contains('/'))?)
}

fn kind(name: &str) -> Option<(i64, Kind)> {
    // Hadoop writes `.NAME.crc` beside each file on a local disk.
    if let Some(other) = name.strip_prefix('.').and_then(|name| name.strip_suffix(".crc")) {
        return kind(other).map(|(version, _)| (version, Kind::Checksum));
    }
    let (version, rest) = name.split_once('.')?;
    let version = number(version)?;
    let rest: Vec<&str> = rest.split('.').collect();
    let kind = match rest.as_slice() {
        ["json"] => Kind::Entry,
        ["crc"] => Kind::Checksum,
        // With a UUID: a checkpoint of version 2, which names further files.
        ["checkpoint", "parquet"] | ["checkpoint", _, "parquet" | "json"] => Kind::Checkpoint { part: 1, parts: 1 },
        ["checkpoint", part, parts, "parquet"] => {
            Kind::Checkpoint { part: part.parse().ok()?, parts: parts.parse().ok()? }
        }
        [last, "compacted", "json"] => Kind::Compacted { last: number(last)? },
        _ => return None,
    };
    Some((version, kind))
}

fn number(text: &str) -> Option<i64> {
    let is_version = text.len() == 20 && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_version)
}

/// What the files of a log can give.
#[derive(Debug, Default)]
pub struct Log {
    files: Vec<LogFile>,
    /// When each commit was written.
    entries: BTreeMap<i64, i64>,
    /// Versions with a checkpoint that has all its files.
    checkpoints: BTreeSet<i64>,
}

impl Log {
    pub fn new(files: Vec<LogFile>) -> Self {
        let (mut entries, mut parts) = (BTreeMap::new(), BTreeMap::<_, BTreeSet<u32>>::new());
        for file in &files {
            match file.kind {
                Kind::Entry => _ = entries.insert(file.version, file.modified_ms),
                Kind::Checkpoint { part, parts: of } => _ = parts.entry((file.version, of)).or_default().insert(part),
                Kind::Compacted { .. } | Kind::Checksum => {}
            }
        }
        let is_whole = |((_, of), found): &(&(i64, u32), &BTreeSet<u32>)| found.len() as u64 == u64::from(*of);
        let checkpoints = parts.iter().filter(is_whole).map(|((version, _), _)| *version).collect();
        Self { files, entries, checkpoints }
    }

    /// When the commit of this version was written, in milliseconds since the epoch; `None` when it is not there.
    pub fn written_ms(&self, version: i64) -> Option<i64> {
        self.entries.get(&version).copied()
    }

    /// The oldest version that can be read; all later ones can be, too.
    pub fn oldest(&self) -> Option<i64> {
        let last = self.checkpoints.last().copied();
        // Without an entry of the newest version, its checkpoint is all that there is.
        let newest = self.entries.last_key_value().filter(|(newest, _)| last <= Some(**newest));
        let Some((newest, _)) = newest else { return last };
        // Entries are of use as far as they follow each other.
        let followed = self.entries.keys().rev().zip((0..=*newest).rev()).take_while(|(entry, next)| **entry == *next);
        let first = followed.last().map_or(*newest, |(entry, _)| *entry);
        if first == 0 { Some(0) } else { self.checkpoints.range(first - 1..).next().copied() }
    }

    /// Those of these versions whose commits are there, each with the time of its commit in milliseconds since the epoch: that
    /// of its file, and later than the one before it, as Spark has it.
    pub fn times(&self, versions: Range<i64>) -> impl Iterator<Item = (i64, i64)> {
        let mut last_ms = i64::MIN;
        self.entries.range(versions).map(move |(version, written_ms)| {
            last_ms = last_ms.saturating_add(1).max(*written_ms);
            (*version, last_ms)
        })
    }

    /// The version that the table had at this moment; `None` when all commits that are there are later.
    pub fn version_at(&self, moment_ms: i64) -> Option<i64> {
        let until = self.times(0..i64::MAX).take_while(|(_, committed_ms)| *committed_ms <= moment_ms);
        until.last().map(|(version, _)| version)
    }

    /// The files that no version needs which the table has had since this moment, or since the `pinned` one: all before the
    /// last checkpoint from which each of them can be read. The oldest come first.
    pub(crate) fn expired(&self, moment_ms: i64, pinned: Option<i64>) -> Vec<&LogFile> {
        let Some(oldest) = self.version_at(moment_ms) else { return Vec::new() };
        let oldest = pinned.map_or(oldest, |pinned| pinned.min(oldest));
        let Some(kept) = self.checkpoints.range(..=oldest).next_back() else { return Vec::new() };
        let is_expired = |file: &&LogFile| match file.kind {
            Kind::Compacted { last } => last < *kept,
            Kind::Entry | Kind::Checkpoint { .. } | Kind::Checksum => file.version < *kept,
        };
        let mut expired: Vec<&LogFile> = self.files.iter().filter(is_expired).collect();
        expired.sort_by(|one, other| (one.version, &one.path).cmp(&(other.version, &other.path)));
        expired
    }

    /// The paths of the first checkpoint behind this version that has all its files.
    pub(crate) fn checkpoint_after(&self, version: i64) -> Vec<Path> {
        let next = self.checkpoints.range(version.saturating_add(1)..).next().copied();
        self.checkpoint_files().filter(|file| Some(file.version) == next).map(|file| file.path.clone()).collect()
    }

    /// The files of all checkpoints.
    pub(crate) fn checkpoint_files(&self) -> impl Iterator<Item = &LogFile> {
        self.files.iter().filter(|file| matches!(file.kind, Kind::Checkpoint { .. }))
    }
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;

    use super::*;

    const UUID: &str = "80a083e8-7026-4e79-81be-64bd76c43a11";

    fn name(version: i64, rest: &str) -> String {
        format!("_delta_log/{version:020}.{rest}")
    }

    fn file(name: &str) -> Option<LogFile> {
        let location = Path::from(name);
        LogFile::of(ObjectMeta { location, last_modified: DateTime::default(), size: 0, e_tag: None, version: None })
    }

    /// Files that were written at the times of their versions.
    fn log(names: &[String]) -> Log {
        let written = |name: &String| {
            let file = file(name).unwrap();
            LogFile { modified_ms: file.version * 10, ..file }
        };
        Log::new(names.iter().map(written).collect())
    }

    fn entries(versions: std::ops::Range<i64>) -> Vec<String> {
        versions.map(|version| name(version, "json")).collect()
    }

    #[test]
    fn files_are_known_by_their_names() {
        let checkpoint = |part, parts| Kind::Checkpoint { part, parts };
        let compacted = format!("{:020}.compacted.json", 9);
        for (name, expected) in [
            (name(3, "json"), Some(Kind::Entry)),
            (name(3, "crc"), Some(Kind::Checksum)),
            (name(3, "checkpoint.parquet"), Some(checkpoint(1, 1))),
            (name(3, "checkpoint.0000000002.0000000007.parquet"), Some(checkpoint(2, 7))),
            (name(3, &format!("checkpoint.{UUID}.json")), Some(checkpoint(1, 1))),
            (name(3, &format!("checkpoint.{UUID}.parquet")), Some(checkpoint(1, 1))),
            (name(3, &compacted), Some(Kind::Compacted { last: 9 })),
            (format!("_delta_log/.{:020}.json.crc", 3), Some(Kind::Checksum)),
            ("_delta_log/_last_checkpoint".to_owned(), None),
            (format!("_delta_log/_sidecars/{UUID}.parquet"), None),
            (format!("_delta_log/_sidecars/{:020}.checkpoint.{UUID}.parquet", 3), None),
            ("_delta_log/3.json".to_owned(), None),
            ("_delta_log/0000000000000000000x.json".to_owned(), None),
            ("_delta_log/00000000000000000003".to_owned(), None),
        ] {
            let found = file(&name);
            assert_eq!(found.as_ref().map(|file| file.kind), expected, "{name}");
            assert!(found.is_none_or(|file| file.version == 3), "{name}");
        }
    }

    #[test]
    fn versions_can_be_read_from_the_first_entry_or_from_a_whole_checkpoint_on() {
        let checkpoint = |version| vec![name(version, "checkpoint.parquet")];
        let half = vec![name(6, "checkpoint.0000000001.0000000002.parquet")];
        for (names, expected) in [
            (entries(0..5), Some(0)),
            ([entries(5..9), checkpoint(4)].concat(), Some(4)),
            ([entries(5..9), checkpoint(5)].concat(), Some(5)),
            ([entries(5..9), checkpoint(3), checkpoint(7)].concat(), Some(7)),
            ([entries(0..3), entries(5..9), half.clone(), checkpoint(7)].concat(), Some(7)),
            ([entries(5..9), half].concat(), None),
            (checkpoint(7), Some(7)),
            ([entries(0..1), checkpoint(5)].concat(), Some(5)),
            (Vec::new(), None),
        ] {
            assert_eq!(log(&names).oldest(), expected, "{names:?}");
        }
    }

    #[test]
    fn what_the_table_was_is_found_by_the_time_of_its_commits() {
        let log = log(&entries(3..7));
        for (moment, expected) in [(29, None), (30, Some(3)), (45, Some(4)), (60, Some(6)), (99, Some(6))] {
            assert_eq!(log.version_at(moment), expected, "{moment}");
        }
    }

    #[test]
    fn each_commit_is_later_than_the_one_before_it_whatever_its_file_says() {
        let written = [(0, 100), (1, 90), (2, 90), (3, 500)];
        let file = |(version, modified_ms)| LogFile { modified_ms, ..file(&name(version, "json")).unwrap() };
        let log = Log::new(Vec::from(written.map(file)));
        assert_eq!(log.times(0..4).collect::<Vec<_>>(), [(0, 100), (1, 101), (2, 102), (3, 500)]);
    }

    #[test]
    fn nothing_expires_beyond_the_checkpoint_that_the_oldest_kept_version_needs() {
        let others = vec![
            name(2, "checkpoint.parquet"),
            name(2, "crc"),
            name(4, "checkpoint.0000000001.0000000002.parquet"),
            name(4, "checkpoint.0000000002.0000000002.parquet"),
            name(6, &format!("checkpoint.{UUID}.json")),
            name(1, &format!("{:020}.compacted.json", 3)),
            name(3, &format!("{:020}.compacted.json", 5)),
        ];
        let log = log(&[entries(0..9), others].concat());
        for (moment, first_kept) in [(9, 0), (25, 2), (39, 2), (40, 4), (59, 4), (60, 6), (999, 6)] {
            let expired = log.expired(moment, None);
            let is_needed = |file: &LogFile| match file.kind {
                Kind::Compacted { last } => last >= first_kept,
                _ => file.version >= first_kept,
            };
            let kept: Vec<&LogFile> = log.files.iter().filter(|file| is_needed(file)).collect();
            assert_eq!(expired.len() + kept.len(), log.files.len(), "{moment}");
            assert!(expired.iter().all(|file| !is_needed(file)), "{moment}");
            let left = Log::new(kept.into_iter().cloned().collect());
            assert_eq!(left.oldest(), Some(first_kept), "{moment}");
        }
    }
}
