//! The pairs of one batch of right rows, a bounded number at a time. Pure.

use std::ops::Range;

use arrow::array::{BooleanArray, UInt32Array, UInt32Builder};
use arrow::buffer::BooleanBuffer;

use super::{Points, RangeIndex};

/// The entries that so many searches have read are still in the cache when their candidates are asked for.
const ROWS_AT_ONCE: usize = 256;

/// Numbers of left and right rows, in the order of the right ones.
#[derive(Debug, Clone)]
pub struct Pairs {
    /// NULL only after [`Search::with_unmatched`].
    pub left: UInt32Array,
    /// As long as `left`.
    pub right: UInt32Array,
    /// The right rows that get no more pairs later, and were not among these before.
    pub finished: Range<u32>,
}

impl Pairs {
    /// Those whose bit is set.
    #[must_use]
    pub fn filter(self, is_kept: &BooleanBuffer) -> Self {
        if is_kept.count_set_bits() == self.left.len() {
            return self;
        }
        let kept = |rows: &UInt32Array| UInt32Array::from_iter_values(is_kept.set_indices().map(|at| rows.value(at)));
        Self { left: kept(&self.left), right: kept(&self.right), finished: self.finished }
    }
}

/// Goes through the right rows, and notes which of them have a match.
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
    has_match: Vec<bool>,
}

impl Search {
    /// The candidates of a row come in the order of the left rows.
    pub fn new(points: Points) -> Self {
        let has_match = vec![false; points.hashes.len()];
        Self { points, row: 0, passing: Vec::new(), candidates: Vec::new(), given: 0, has_match }
    }

    /// The next candidates; `None` after the last row. With the finished rows that have none, they are at most `max_pairs`.
    pub fn advance(&mut self, index: &RangeIndex, max_pairs: usize) -> Option<Pairs> {
        let (start, rows, mut room) = (self.row, self.has_match.len(), max_pairs.max(1));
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

    /// Notes that these candidates have passed the join's condition.
    pub fn mark(&mut self, matches: &Pairs) {
        for row in matches.right.values() {
            self.has_match[*row as usize] = true;
        }
    }

    /// For each of these right rows, whether it was marked.
    pub fn marks(&self, rows: &Range<u32>) -> BooleanArray {
        BooleanArray::from(self.has_match[rows.start as usize..rows.end as usize].to_vec())
    }

    /// Those of these right rows that were marked.
    pub fn matched(&self, rows: Range<u32>) -> UInt32Array {
        UInt32Array::from_iter_values(rows.filter(|row| self.has_match[*row as usize]))
    }

    /// Those of these right rows that were not marked.
    pub fn unmatched(&self, rows: Range<u32>) -> UInt32Array {
        UInt32Array::from_iter_values(rows.filter(|row| !self.has_match[*row as usize]))
    }

    /// The marked pairs, and in its place each finished row that has no match, with NULL for the left row.
    pub fn with_unmatched(&self, matches: Pairs) -> Pairs {
        let unmatched = self.unmatched(matches.finished.clone());
        if unmatched.is_empty() {
            return matches;
        }
        let rows = matches.left.len() + unmatched.len();
        let (mut left, mut right) = (UInt32Builder::with_capacity(rows), Vec::with_capacity(rows));
        let mut unmatched = unmatched.values().iter().copied().peekable();
        for (&left_row, &right_row) in matches.left.values().iter().zip(matches.right.values().iter()) {
            while let Some(row) = unmatched.next_if(|row| *row < right_row) {
                left.append_null();
                right.push(row);
            }
            left.append_value(left_row);
            right.push(right_row);
        }
        left.append_nulls(rows - right.len());
        right.extend(unmatched);
        Pairs { left: left.finish(), right: right.into(), finished: matches.finished }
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
