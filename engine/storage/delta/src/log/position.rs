//! What an entry of the log takes over from those before it, in tables that want it: instants that only grow, and numbers
//! for rows. Pure.

use lake_engine_base::{EngineError, Result};

use super::entry::{Draft, Entry};
use super::stats;
use crate::schema::metadata::with_properties;
use crate::schema::protocol::TIMESTAMPS_SINCE;

/// How far the log is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Position {
    /// When the last entry was made; `None` in a table whose log does not say.
    pub(crate) timestamp_ms: Option<i64>,
    /// The highest number that a row has, -1 before the first; `None` in a table without row tracking.
    pub(crate) row_id: Option<i64>,
}

impl Position {
    /// Goes on behind `entry`.
    pub(crate) fn follow(&mut self, entry: &Entry) {
        self.timestamp_ms = self.timestamp_ms.map(|last| entry.timestamp_ms.unwrap_or(last).max(last));
        self.row_id = self.row_id.map(|last| entry.highest_row_id.unwrap_or(last).max(last));
    }

    /// The entry as version `version`, the next one from here.
    ///
    /// # Errors
    /// `internal` when a file does not tell its number of rows.
    pub(crate) fn next(&self, draft: &Draft, version: i64, now_ms: i64) -> Result<Draft> {
        let mut entry = draft.clone();
        entry.info.in_commit_timestamp = self.timestamp_ms.map(|last| now_ms.max(last.saturating_add(1)));
        if let (true, Some(metadata)) = (draft.enables_timestamps, &draft.metadata) {
            let [since_version, since_ms] = TIMESTAMPS_SINCE;
            let timestamp = entry.info.in_commit_timestamp.map(|ms| ms.to_string());
            let since = [(since_version, Some(version.to_string())), (since_ms, timestamp)];
            entry.metadata = Some(with_properties(metadata, since)?);
        }
        let Some(last) = self.row_id else { return Ok(entry) };
        let mut highest = last;
        // A file that RESTORE brings back keeps its numbers.
        for add in entry.adds.iter_mut().filter(|add| add.base_row_id.is_none()) {
            add.base_row_id = Some(highest + 1);
            add.default_row_commit_version = Some(version);
            highest += rows(&add.path, add.stats.as_deref())?;
        }
        // Files that are older than row tracking have no numbers yet.
        for file in entry.returns.iter_mut().filter(|file| file.base_row_id.is_none()) {
            file.base_row_id = Some(highest + 1);
            file.default_row_commit_version = Some(version);
            highest += rows(&file.path, file.stats.as_deref())?;
        }
        entry.highest_row_id = (highest > last).then_some(highest);
        Ok(entry)
    }
}

fn rows(path: &str, stats: Option<&str>) -> Result<i64> {
    let counted = stats::rows(stats).and_then(|rows| i64::try_from(rows).ok());
    counted.ok_or_else(|| EngineError::internal(format!("data file '{path}' has no count")))
}

#[cfg(test)]
mod tests {
    use deltalake_core::kernel::Add;

    use super::super::files::LiveFile;
    use super::*;

    fn draft(rows: &[i64]) -> Draft {
        let add = |rows: &i64| Add { stats: Some(format!("{{\"numRecords\":{rows}}}")), ..Add::default() };
        Draft { adds: rows.iter().map(add).collect(), ..Draft::default() }
    }

    #[test]
    fn rows_are_numbered_on_and_instants_grow_also_when_clocks_go_back() {
        let mut position = Position { timestamp_ms: Some(1000), row_id: Some(-1) };
        let first = position.next(&draft(&[3, 2]), 7, 500).unwrap();
        assert_eq!(first.info.in_commit_timestamp, Some(1001));
        let numbered: Vec<_> = first.adds.iter().map(|add| (add.base_row_id, add.default_row_commit_version)).collect();
        assert_eq!(numbered, [(Some(0), Some(7)), (Some(3), Some(7))]);
        assert_eq!(first.highest_row_id, Some(4));
        position.follow(&Entry { timestamp_ms: Some(5000), highest_row_id: Some(9), ..Entry::default() });
        position.follow(&Entry::default());
        let second = position.next(&draft(&[1]), 9, 6000).unwrap();
        assert_eq!((second.info.in_commit_timestamp, second.adds[0].base_row_id), (Some(6000), Some(10)));
    }

    #[test]
    fn a_file_that_stays_with_fewer_rows_keeps_its_numbers_or_gets_its_first() {
        let file = |base_row_id| {
            let stats = Some("{\"numRecords\":3}".to_owned());
            LiveFile { stats, base_row_id, ..LiveFile::default() }.back()
        };
        let returns = vec![file(Some(2)), file(None)];
        let position = Position { timestamp_ms: None, row_id: Some(9) };
        let entry = position.next(&Draft { returns, ..draft(&[1]) }, 3, 0).unwrap();
        let numbered: Vec<_> = entry.returns.iter().map(|file| file.base_row_id).collect();
        assert_eq!((numbered, entry.highest_row_id), (vec![Some(2), Some(11)], Some(13)));
    }

    #[test]
    fn tables_that_do_not_want_it_get_nothing() {
        let mut position = Position::default();
        position.follow(&Entry { timestamp_ms: Some(5000), highest_row_id: Some(9), ..Entry::default() });
        let entry = position.next(&draft(&[1]), 1, 6000).unwrap();
        assert_eq!(
            (entry.info.in_commit_timestamp, entry.adds[0].base_row_id, entry.highest_row_id),
            (None, None, None)
        );
    }
}
