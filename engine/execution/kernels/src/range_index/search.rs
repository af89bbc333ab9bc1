//! The pairs of one batch of right rows, a bounded number at a time. Pure.

use std::ops::Range;

use super::{Points, RangeIndex};
use crate::join_pairs::Pairs;

/// The entries that so many searches have read are still in the cache when their candidates are asked for.
const ROWS_AT_ONCE: usize = 256;

/// Goes through the right rows.
#[derive(Debug)]
pub struct Search {
    points: Points,
    /// The first row that is not finished.
    row: u32,
    /// For each row of the last [`ROWS_AT_ONCE`] that were searched.
    passing: Vec<Range<usize>>,
    /// Those of `row` when some are `given` already.
    candidates: Vec<u32>,
    given: usize,
}

impl Search {
    /// The candidates of a row come in the order of the left rows.
    pub fn new(points: Points) -> Self {
        Self { points, row: 0, passing: Vec::new(), candidates: Vec::new(), given: 0 }
    }

    /// The next candidates; `None` after the last row. With the finished rows that have none, they are at most `max_pairs`.
    pub fn advance(&mut self, index: &RangeIndex, max_pairs: usize) -> Option<Pairs> {
        let (start, rows, mut room) = (self.row, self.points.hashes.len(), max_pairs.max(1));
        if start as usize == rows {
            return None;
        }
        let (mut left, mut right) = (Vec::with_capacity(room), Vec::with_capacity(room));
        while room > 0 && (self.row as usize) < rows {
            if self.given == 0 {
                self.find(index);
            }
            let rest = &self.candidates[self.given..];
            let count = rest.len().min(room);
            left.extend_from_slice(&rest[..count]);
            right.resize(left.len(), self.row);
            room -= count.max(1);
            if count == rest.len() {
                self.row += 1;
                self.given = 0;
            } else {
                self.given += count;
            }
        }
        Some(Pairs { left: left.into(), right: right.into(), finished: start..self.row })
    }

    fn find(&mut self, index: &RangeIndex) {
        let (Points { hashes, firsts, seconds }, row) = (&self.points, self.row as usize);
        if row.is_multiple_of(ROWS_AT_ONCE) {
            let rows = row..hashes.len().min(row + ROWS_AT_ONCE);
            self.passing = index.passing(&hashes[rows.clone()], &firsts[rows]);
        }
        self.candidates.clear();
        index.find(self.passing[row % ROWS_AT_ONCE].clone(), seconds[row], &mut self.candidates);
        self.candidates.sort_unstable();
    }
}
