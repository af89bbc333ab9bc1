//! What lies in the folder of a table, and what of it is rubbish. Pure.

use lake_engine_delta::snapshot::state::is_memory;
use lake_engine_delta::transaction::publication::RECORDS;

/// Files that no commit names yet are those of running jobs, however short the retention is.
pub(super) const YOUNG_MS: i64 = 24 * 60 * 60 * 1000;

/// What an object below a table's root is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Object {
    /// A data file or deletion vectors: a version needs it, or none does.
    Data,
    /// A part of the change data feed, which is of use as long as its version is.
    Feed,
    /// Rows that wait for the commit of a step, commits that wait for their run, and records of publications.
    Staged,
    /// What is remembered from run to run: a version names it, or none does.
    Memory,
    /// The log, and whatever else is not ours to remove.
    Other,
}

/// What the object with this path is, relative to the table's root.
pub(super) fn object(path: &str) -> Object {
    let (folders, name) = path.rsplit_once('/').unwrap_or(("", path));
    let is_rows = name.ends_with(".parquet");
    if is_hidden(name) {
        return Object::Other;
    }
    if let Some(ours) = folders.strip_prefix("_lake/") {
        let folder = ours.split('/').next().unwrap_or_default();
        return match folder {
            // Parquet, and what a web server has answered.
            "staged" => Object::Staged,
            _ if folders == RECORDS => Object::Staged,
            _ if is_memory(folder) => Object::Memory,
            _ => Object::Other,
        };
    }
    if is_rows && folders.split('/').next() == Some("_change_data") {
        return Object::Feed;
    }
    let is_vector = name.starts_with("deletion_vector_") && name.ends_with(".bin");
    if (is_rows || is_vector) && !folders.split('/').any(is_hidden) { Object::Data } else { Object::Other }
}

/// Whether readers pass over a file or folder of this name.
pub(super) fn is_hidden(part: &str) -> bool {
    part.starts_with(['.', '_']) && !part.contains('=')
}

/// From when on things are kept, in milliseconds since the epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Ages {
    /// The beginning of the retention.
    pub(super) kept_ms: i64,
    /// What is younger may belong to a job that runs.
    pub(super) young_ms: i64,
}

impl Ages {
    pub(super) fn new(now_ms: i64, retention_ms: i64) -> Self {
        Self { kept_ms: now_ms.saturating_sub(retention_ms), young_ms: now_ms.saturating_sub(YOUNG_MS) }
    }

    /// Whether something is rubbish that was written at this time. `is_needed` says that a version names it, `was_removed` that
    /// a commit has removed it.
    pub(super) fn is_rubbish(&self, object: Object, written_ms: i64, is_needed: bool, was_removed: bool) -> bool {
        let is_old = written_ms < self.kept_ms;
        match object {
            Object::Data => is_old && !is_needed && (was_removed || written_ms < self.young_ms),
            Object::Memory | Object::Feed => is_old && !is_needed && written_ms < self.young_ms,
            Object::Staged => is_old && written_ms < self.young_ms,
            Object::Other => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_files_of_tables_are_looked_at() {
        for (path, expected) in [
            ("part-0.parquet", Object::Data),
            ("day=1/part-0.parquet", Object::Data),
            ("_day=1/.hour=2/part-0.parquet", Object::Data),
            ("aB/part-0.parquet", Object::Data),
            ("deletion_vector_61d16c75.bin", Object::Data),
            ("ab/deletion_vector_61d16c75.bin", Object::Data),
            ("_change_data/day=1/cdc-0.parquet", Object::Feed),
            ("_lake/staged/part-0.parquet", Object::Staged),
            ("_lake/staged/0f-00000.json", Object::Staged),
            ("_lake/publications/0f.json", Object::Staged),
            ("_lake/deleted/part-0.parquet", Object::Memory),
            ("_lake/files.landing/7.json", Object::Memory),
            ("_lake/pending/7.json", Object::Other),
            ("_lake/pins/7f/close.json", Object::Other),
            ("_lake/later/7.json", Object::Other),
            ("_delta_log/00000000000000000000.json", Object::Other),
            ("_delta_log/00000000000000000010.checkpoint.parquet", Object::Other),
            ("_temporary/part-0.parquet", Object::Other),
            ("day=1/_part-0.parquet", Object::Other),
            (".part-0.parquet.crc", Object::Other),
            ("notes.md", Object::Other),
            ("model.bin", Object::Other),
        ] {
            assert_eq!(object(path), expected, "{path}");
        }
    }

    #[test]
    fn nothing_goes_that_is_needed_young_or_within_the_retention() {
        let now = 100 * YOUNG_MS;
        let (week, hour) = (Ages::new(now, 7 * YOUNG_MS), Ages::new(now, YOUNG_MS / 24));
        let (old, this_week, today) = (now - 8 * YOUNG_MS, now - 2 * YOUNG_MS, now - YOUNG_MS / 2);
        for object in [Object::Data, Object::Memory, Object::Feed, Object::Staged] {
            assert!(week.is_rubbish(object, old, false, false), "{object:?}");
            assert!(!week.is_rubbish(object, this_week, false, true), "{object:?}");
            assert!(hour.is_rubbish(object, this_week, false, false), "{object:?}");
            assert!(!hour.is_rubbish(object, today, false, false), "{object:?} of a running job");
        }
        assert!(!week.is_rubbish(Object::Data, old, true, true));
        assert!(!week.is_rubbish(Object::Memory, old, true, false) && !week.is_rubbish(Object::Feed, old, true, false));
        assert!(!week.is_rubbish(Object::Other, old, false, true));
        // What a commit has removed belonged to the table, and to no running job.
        assert!(hour.is_rubbish(Object::Data, today, false, true));
    }
}
