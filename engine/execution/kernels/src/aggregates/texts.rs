//! The different texts of a column of keys, each with a number. Pure.
//!
//! The number is the only lane of such a column. It is 0 for NULL.

#![expect(clippy::cast_possible_truncation, reason = "views and hashes are cut into parts")]

use std::hash::BuildHasher;

use arrow::array::{Array, ArrayRef, AsArray, Int64Array, StringViewArray};
use arrow::buffer::{BooleanBuffer, Buffer, NullBuffer};
use arrow::compute::take;
use arrow::error::ArrowError;
use hashbrown::{DefaultHashBuilder, HashTable};

use super::groups::SPREAD;
use super::lanes::{LANES, Lane};
use crate::INLINE_BYTES;
use crate::prefetch::{self, CHUNK_ROWS};

/// A list of more texts does not stay in the cache, and its numbers save nothing.
pub(super) const MOST_TEXTS: usize = 1 << 16;
/// So many bytes may its long texts have together.
const MOST_BYTES: usize = 1 << 24;
/// The numbers of `2^RECENT_BITS` views of a batch are remembered.
const RECENT_BITS: u32 = 10;

/// Numbers texts from 1 on, in the order in which they first come.
#[derive(Debug)]
pub(super) struct Texts {
    hasher: DefaultHashBuilder,
    /// The hash and the number of each text.
    numbers: HashTable<(u64, usize)>,
    /// The texts by their numbers. Long ones point into `long`.
    views: Vec<u128>,
    long: Vec<u8>,
}

impl Texts {
    pub(super) fn new() -> Self {
        Self { hasher: DefaultHashBuilder::default(), numbers: HashTable::new(), views: vec![0], long: Vec::new() }
    }

    pub(super) fn count(&self) -> usize {
        self.numbers.len()
    }

    pub(super) fn bytes(&self) -> usize {
        self.numbers.allocation_size() + self.views.capacity() * size_of::<u128>() + self.long.capacity()
    }

    /// `None` for another type than `Utf8View`, and when the list is full. Numbers that were given stay as they are.
    pub(super) fn split(&mut self, column: &dyn Array) -> Option<[Lane; LANES]> {
        let column = column.as_string_view_opt()?;
        // Within a batch, equal views are equal texts. Joins and dictionary pages repeat views, and their bytes are read once.
        let mut recent = vec![(0_u128, 0_i64); 1 << RECENT_BITS];
        let mut numbers = vec![0_i64; column.len()];
        for (row, (number, view)) in numbers.iter_mut().zip(column.views().iter().copied()).enumerate() {
            if row.is_multiple_of(CHUNK_ROWS) {
                prefetch::load_strings(column, row..column.len().min(row + CHUNK_ROWS));
            }
            if column.is_null(row) {
                continue;
            }
            let folded = (view as u64).wrapping_mul(SPREAD) ^ ((view >> 64) as u64);
            let seen = &mut recent[(folded.wrapping_mul(SPREAD) >> (u64::BITS - RECENT_BITS)) as usize];
            if seen.0 != view || seen.1 == 0 {
                *seen = (view, self.number(view, column.value(row).as_bytes())? as i64);
            }
            *number = seen.1;
        }
        Some([numbers, Lane::new(), Lane::new()])
    }

    /// The column that has these lanes.
    pub(super) fn join(self, lanes: &[Lane], rows: usize) -> Result<ArrayRef, ArrowError> {
        let mut numbers = lanes.first().cloned().unwrap_or_default();
        numbers.resize(rows, 0);
        let nulls = NullBuffer::new(BooleanBuffer::collect_bool(self.views.len(), |number| number > 0));
        let texts = StringViewArray::try_new(self.views.into(), vec![Buffer::from_vec(self.long)], Some(nulls))?;
        take(&texts, &Int64Array::from(numbers), None)
    }

    fn number(&mut self, view: u128, text: &[u8]) -> Option<usize> {
        let is_inline = text.len() <= INLINE_BYTES;
        let hash = if is_inline { self.hasher.hash_one(view) } else { self.hasher.hash_one(text) };
        // The low half of a view has the length and the first four bytes. The highest quarter says where a long text begins.
        let is_same = |entry: &(u64, usize)| {
            let own = self.views[entry.1];
            if is_inline {
                return own == view;
            }
            (own as u64) == (view as u64) && self.long[(own >> 96) as usize..].starts_with(text)
        };
        if let Some(entry) = self.numbers.find(hash, is_same) {
            return Some(entry.1);
        }
        if self.count() >= MOST_TEXTS || self.long.len() + text.len() > MOST_BYTES {
            return None;
        }
        let number = self.views.len();
        if is_inline {
            self.views.push(view);
        } else {
            self.views.push(u128::from(view as u64) | ((self.long.len() as u128) << 96));
            self.long.extend_from_slice(text);
        }
        self.numbers.insert_unique(hash, (hash, number), |entry| entry.0);
        Some(number)
    }
}
