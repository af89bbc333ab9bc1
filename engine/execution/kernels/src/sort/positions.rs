//! The batch and the row of a row as one number. Pure.

use std::ops::Range;

/// The lowest bits of a position are the row, and the others the batch.
pub(super) const MAX_ROW_BITS: u32 = 16;
pub(super) const POSITION_BITS: u32 = 40;

/// Rows in their order. Equal ones are in the order in which they were added.
#[derive(Debug)]
pub struct SortedRows {
    positions: Vec<u64>,
    row_bits: u32,
}

impl SortedRows {
    pub(super) fn new(positions: Vec<u64>, row_bits: u32) -> Self {
        Self { positions, row_bits }
    }

    /// The batch and the row of those at these ranks, as `interleave` takes them.
    pub fn positions(&self, ranks: Range<usize>) -> Vec<(usize, usize)> {
        self.positions[ranks].iter().map(|position| locate(*position, self.row_bits)).collect()
    }
}

pub(super) fn locate(position: u64, row_bits: u32) -> (usize, usize) {
    let position = usize::try_from(position).unwrap_or_default();
    (position >> row_bits, position & ((1 << row_bits) - 1))
}
