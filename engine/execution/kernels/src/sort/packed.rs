//! Sorts by keys that are numbers, or strings with few different values. Pure.
//!
//! The lanes of all keys side by side are one long number. Its first bits and the position of the row make one integer, and
//! these integers are sorted. Rows that still tie are sorted by the next bits.

use std::ops::Range;

use arrow::array::ArrayRef;
use arrow::compute::SortOptions;
use arrow::error::ArrowError;

use super::ordinals::{KeyColumn, Lane, bits_for};
use super::positions::{SortedRows, locate};
use super::radix;
use crate::simd::vectorize;

/// While it sorts: an entry, the next bits of the key, and whether the row ties with the one before.
const ROW_BYTES: usize = 2 * size_of::<u64>() + size_of::<bool>();

/// The keys of the rows so far.
#[derive(Debug)]
pub(super) struct PackedKeys {
    columns: Vec<KeyColumn>,
    /// The first row of each batch, and the count of all rows.
    offsets: Vec<usize>,
}

impl PackedKeys {
    pub(super) fn new(options: &[SortOptions]) -> Self {
        Self { columns: options.iter().copied().map(KeyColumn::new).collect(), offsets: vec![0] }
    }

    /// `None` for keys that cannot be packed. It is of no use then.
    pub(super) fn add(&mut self, keys: &[ArrayRef]) -> Option<()> {
        self.columns.iter_mut().zip(keys).try_for_each(|(column, values)| column.add(values))?;
        self.offsets.push(self.rows() + keys.first()?.len());
        Some(())
    }

    pub(super) fn bytes(&self) -> usize {
        self.rows() * ROW_BYTES + self.columns.iter().map(KeyColumn::bytes).sum::<usize>()
    }

    pub(super) fn sort(self) -> Result<SortedRows, ArrowError> {
        let rows = self.rows();
        let Self { columns, offsets } = self;
        let mut lanes = Vec::new();
        for column in columns {
            lanes.extend(column.into_lanes()?);
        }
        let row_bits = bits_for(offsets.windows(2).map(|batch| batch[1] - batch[0]).max().unwrap_or(0));
        // At least one, so that no shift is by 64.
        let position_bits = (row_bits + bits_for(offsets.len() - 1)).max(1);
        let sort = Sort { lanes, offsets, rows, row_bits, position_bits };
        let mut entries = sort.sorted_entries();
        entries.iter_mut().for_each(|entry| *entry &= sort.position_mask());
        Ok(SortedRows::new(entries, row_bits))
    }

    fn rows(&self) -> usize {
        self.offsets.last().copied().unwrap_or(0)
    }
}

struct Sort {
    lanes: Vec<Lane>,
    offsets: Vec<usize>,
    rows: usize,
    row_bits: u32,
    position_bits: u32,
}

impl Sort {
    fn sorted_entries(&self) -> Vec<u64> {
        let key_bits: u32 = self.lanes.iter().map(|lane| lane.bits).sum();
        if key_bits <= radix::MAX_KEY_BITS.min(self.chunk_bits()) && self.rows >= radix::MIN_ENTRIES {
            return radix::sort(self.rows, key_bits, self.batches(0));
        }
        let mut entries = self.entries(0);
        entries.sort_unstable();
        let mut ties = Vec::new();
        for start in (self.chunk_bits()..key_bits).step_by(self.chunk_bits() as usize) {
            ties.resize(entries.len().saturating_sub(1), true);
            for (tie, pair) in ties.iter_mut().zip(entries.windows(2)) {
                *tie &= pair[0] ^ pair[1] <= self.position_mask();
            }
            if !ties.contains(&true) {
                break;
            }
            self.break_ties(&mut entries, &ties, start);
        }
        entries
    }

    /// `ties[rank]` says whether the bits before `start` are equal in that row and the next one.
    fn break_ties(&self, entries: &mut [u64], ties: &[bool], start: u32) {
        let next = self.entries(start);
        let mut end = 0;
        for run in ties.chunk_by(|one, other| one == other) {
            end += run.len();
            if !run[0] {
                continue;
            }
            let tied = &mut entries[end - run.len()..=end];
            for entry in tied.iter_mut() {
                let (batch, row) = locate(*entry & self.position_mask(), self.row_bits);
                *entry = next[self.offsets[batch] + row];
            }
            tied.sort_unstable();
        }
    }

    /// For each row, the bits of its key from `start` on, above its position.
    fn entries(&self, start: u32) -> Vec<u64> {
        let mut entries = Vec::with_capacity(self.rows);
        self.batches(start).for_each(|batch| entries.extend_from_slice(&batch));
        entries
    }

    /// The same, batch by batch.
    fn batches(&self, start: u32) -> impl Iterator<Item = Vec<u64>> + Clone {
        self.offsets.windows(2).enumerate().map(move |(batch, rows)| {
            let first = (batch as u64) << self.row_bits;
            let mut entries = Vec::from_iter(first..first + (rows[1] - rows[0]) as u64);
            self.add_bits(&mut entries, batch, start..start + self.chunk_bits());
            entries
        })
    }

    /// Bits are counted from the most significant one of the key.
    fn add_bits(&self, entries: &mut [u64], batch: usize, chunk: Range<u32>) {
        let mut lane_end = 0;
        for lane in &self.lanes {
            let from = chunk.start.max(lane_end);
            lane_end += lane.bits;
            let to = chunk.end.min(lane_end);
            if from >= to {
                continue;
            }
            let (dropped, mask) = (lane_end - to, (1_u64 << (to - from)) - 1);
            let (shift, codes) = (self.position_bits + chunk.end - to, lane.codes(batch));
            vectorize!(for (entry, code) in entries.iter_mut().zip(&codes) {
                *entry |= ((code >> dropped) & mask) << shift;
            });
        }
    }

    fn chunk_bits(&self) -> u32 {
        u64::BITS - self.position_bits
    }

    fn position_mask(&self) -> u64 {
        (1 << self.position_bits) - 1
    }
}
