//! The files of state, as a commit names them. Pure.

use std::sync::Arc;

use datafusion::catalog::TableProvider;
use serde::{Deserialize, Serialize};
use tokio::sync::OnceCell;

use crate::key_index::KeyIndex;

/// Fewer files are not worth a merge.
const MIN_MERGED: usize = 8;
/// Files below about this size count as alike.
const SMALL_ROWS: u64 = 5_000;

/// What one operator, or one side of a join, remembers.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct StateTable {
    /// What the rows mean, and their types. A query that has changed them cannot go on.
    pub(crate) signature: String,
    pub(crate) segments: Vec<Segment>,
}

/// One file.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Segment {
    pub(crate) file: String,
    pub(crate) rows: u64,
    /// The same rows in this process, once they were needed.
    #[serde(skip)]
    pub(crate) table: Option<Arc<dyn TableProvider>>,
    #[serde(skip)]
    pub(crate) index: Arc<OnceCell<KeyIndex>>,
    /// In microseconds.
    #[serde(skip)]
    pub(crate) first_expiry: Arc<OnceCell<Option<i64>>>,
}

impl StateTable {
    /// The newest files, with up to `max_rows` each, that are merged with so many new rows. None is larger than twice all later ones
    /// together, so a row is written a logarithmic number of times.
    pub(crate) fn merged_with(&self, mut rows: u64, max_rows: u64) -> Vec<usize> {
        let mut merged = Vec::new();
        for (number, segment) in self.segments.iter().enumerate().rev() {
            if segment.rows > max_rows.min(2 * rows.max(SMALL_ROWS)) {
                break;
            }
            rows += segment.rows;
            merged.insert(0, number);
        }
        if merged.len() < MIN_MERGED { Vec::new() } else { merged }
    }

    pub(crate) fn rows(&self) -> u64 {
        self.segments.iter().map(|segment| segment.rows).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_batches_leave_few_files_and_rewrite_each_row_a_few_times() {
        let (mut table, mut written) = (StateTable::default(), 0);
        for _ in 0..5_000 {
            let first = table.merged_with(10_000, u64::MAX).first().copied().unwrap_or(table.segments.len());
            let rows = 10_000 + table.segments.drain(first..).map(|segment| segment.rows).sum::<u64>();
            table.segments.push(Segment { rows, ..Segment::default() });
            written += rows;
            assert!(table.segments.len() < 32);
        }
        assert!(written < 12 * table.rows(), "{written}");
    }
}
