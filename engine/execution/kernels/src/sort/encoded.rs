//! Sorts by keys of any type. Pure.
//!
//! Keys are in Arrow's row format. Eleven of their bytes and the position of the row make one integer, and these integers are
//! sorted. Bytes that are equal in all rows are left out, so most keys fit. Rows that still tie are sorted by their next bytes.
//! No key in that format is the beginning of another, so padding with zeros does not change the order.

use arrow::array::ArrayRef;
use arrow::compute::SortOptions;
use arrow::error::ArrowError;
use arrow::row::{RowConverter, Rows, SortField};

use super::positions::{MAX_ROW_BITS, POSITION_BITS, SortedRows, locate};

const POSITION_MASK: u128 = (1 << POSITION_BITS) - 1;
const CHUNK_BYTES: usize = 11;
/// Bytes that all rows share are looked for among so many.
const HEAD_BYTES: usize = 64;
/// So many tied rows are compared directly.
const MAX_SHORT_RUN: usize = 16;

/// The keys of the rows so far.
#[derive(Debug)]
pub(super) struct EncodedKeys {
    options: Vec<SortOptions>,
    /// Made for the types of the first batch.
    converter: Option<RowConverter>,
    batches: Vec<Rows>,
    /// The first bytes of the first key, as far as all keys reach.
    head: Vec<u8>,
    /// Not zero where some key differs from `head`.
    differences: [u8; HEAD_BYTES],
    longest: usize,
    rows: usize,
    key_bytes: usize,
}

impl EncodedKeys {
    pub(super) fn new(options: Vec<SortOptions>) -> Self {
        let (head, differences) = (Vec::new(), [0; HEAD_BYTES]);
        Self { options, converter: None, batches: Vec::new(), head, differences, longest: 0, rows: 0, key_bytes: 0 }
    }

    pub(super) fn add(&mut self, keys: &[ArrayRef]) -> Result<(), ArrowError> {
        let field =
            |(key, options): (&ArrayRef, &SortOptions)| SortField::new_with_options(key.data_type().clone(), *options);
        let converter = match &mut self.converter {
            Some(converter) => converter,
            unset => unset.insert(RowConverter::new(keys.iter().zip(&self.options).map(field).collect())?),
        };
        let rows = converter.convert_columns(keys)?;
        if let Some(first) = rows.iter().next().filter(|_| self.rows == 0) {
            self.head = first.data().iter().take(HEAD_BYTES).copied().collect();
        }
        for row in &rows {
            let key = row.data();
            self.head.truncate(key.len());
            self.longest = self.longest.max(key.len());
            for ((difference, first), byte) in self.differences.iter_mut().zip(&self.head).zip(key) {
                *difference |= first ^ byte;
            }
        }
        self.rows += rows.num_rows();
        self.key_bytes += rows.size();
        self.batches.push(rows);
        Ok(())
    }

    pub(super) fn bytes(&self) -> usize {
        self.key_bytes + self.rows * size_of::<u128>()
    }

    pub(super) fn sort(self) -> SortedRows {
        let varying = (0..self.longest).filter(|at| *at >= self.head.len() || self.differences[*at] != 0);
        let varying: Vec<usize> = varying.take(CHUNK_BYTES + 1).collect();
        let mut entries = Vec::with_capacity(self.rows);
        for (batch, rows) in self.batches.iter().enumerate() {
            entries.extend(rows.iter().enumerate().map(|(row, key)| {
                let mut chunk = [0; size_of::<u128>()];
                for (byte, at) in chunk[..CHUNK_BYTES].iter_mut().zip(&varying) {
                    *byte = key.data().get(*at).copied().unwrap_or(0);
                }
                u128::from_be_bytes(chunk) | (batch as u128) << MAX_ROW_BITS | row as u128
            }));
        }
        entries.sort_unstable();
        if let Some(depth) = varying.get(CHUNK_BYTES) {
            self.break_ties(&mut entries, *depth);
        }
        drop(self);
        SortedRows::new(entries.iter().map(|entry| position(*entry)).collect(), MAX_ROW_BITS)
    }

    /// `entries` are sorted by the bytes before `depth`.
    fn break_ties(&self, entries: &mut [u128], depth: usize) {
        let mut unfinished = vec![(0..entries.len(), depth)];
        while let Some((range, depth)) = unfinished.pop() {
            let mut end = range.start;
            for run in entries[range].chunk_by_mut(|one, other| (one ^ other) <= POSITION_MASK) {
                end += run.len();
                if run.len() <= MAX_SHORT_RUN {
                    run.sort_by(|one, other| self.suffix(*one, depth).cmp(self.suffix(*other, depth)));
                } else if self.sort_by_chunk(run, depth) {
                    unfinished.push((end - run.len()..end, depth + CHUNK_BYTES));
                }
            }
        }
    }

    /// Sorts by the bytes from `depth` on that fit an entry, and says whether a key has more.
    fn sort_by_chunk(&self, run: &mut [u128], depth: usize) -> bool {
        let mut has_more = false;
        for entry in run.iter_mut() {
            let (suffix, mut chunk) = (self.suffix(*entry, depth), [0; size_of::<u128>()]);
            let length = suffix.len().min(CHUNK_BYTES);
            chunk[..length].copy_from_slice(&suffix[..length]);
            has_more |= suffix.len() > CHUNK_BYTES;
            *entry = u128::from_be_bytes(chunk) | (*entry & POSITION_MASK);
        }
        run.sort_unstable();
        has_more
    }

    fn suffix(&self, entry: u128, depth: usize) -> &[u8] {
        let (batch, row) = locate(position(entry), MAX_ROW_BITS);
        self.batches[batch].row(row).data().get(depth..).unwrap_or_default()
    }
}

fn position(entry: u128) -> u64 {
    u64::try_from(entry & POSITION_MASK).unwrap_or_default()
}
