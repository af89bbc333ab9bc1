//! The pairs that an index of a join finds for one batch of right rows, and which of these rows have a match. Pure.

use std::ops::Range;

use arrow::array::{BooleanArray, UInt32Array, UInt32Builder};
use arrow::buffer::BooleanBuffer;

/// Numbers of left and right rows, in the order of the right ones.
#[derive(Debug, Clone)]
pub struct Pairs {
    /// NULL only after [`RightMarks::with_unmatched`].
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

/// Which rows of a right batch have a match.
#[derive(Debug)]
pub struct RightMarks {
    has_match: Vec<bool>,
}

impl RightMarks {
    /// None of so many rows is marked.
    pub fn new(rows: usize) -> Self {
        Self { has_match: vec![false; rows] }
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
}
