//! Drops rows that cannot be among the first few of their group. Pure.

use arrow::array::ArrayRef;
use arrow::buffer::BooleanBuffer;
use arrow::error::ArrowError;
use arrow::row::{RowConverter, SortField};

use crate::prefetch::{self, CHUNK_ROWS};

pub(crate) const PREFIX_BYTES: usize = size_of::<u128>();

/// A row is dropped when `limit` earlier rows of its group sort strictly before it. Only the first bytes of keys are compared,
/// which may keep more rows than needed.
#[derive(Debug)]
pub struct TopRows {
    converter: RowConverter,
    limit: usize,
    /// For each group a heap of `limit` keys, the greatest first.
    heaps: Vec<u128>,
}

impl TopRows {
    /// No rows yet. There must be at least one key.
    ///
    /// # Errors
    /// When Arrow's row format does not have one of the types.
    pub fn new(order: Vec<SortField>, limit: usize) -> Result<Self, ArrowError> {
        Ok(Self { converter: RowConverter::new(order)?, limit: limit.max(1), heaps: Vec::new() })
    }

    /// The memory that it takes for so many groups.
    pub fn bytes(&self, groups: usize) -> usize {
        groups.saturating_mul(self.limit).saturating_mul(2 * size_of::<u128>())
    }

    /// Which rows stay. `groups` has the group of each, below `count`.
    ///
    /// # Errors
    /// When the columns are not those given to [`Self::new`].
    pub fn select(&mut self, order: &[ArrayRef], groups: &[usize], count: usize) -> Result<BooleanBuffer, ArrowError> {
        let keys = self.converter.convert_columns(order)?;
        let keys: Vec<u128> = keys.iter().map(|key| prefix(key.data())).collect();
        self.heaps.resize(count * self.limit, u128::MAX);
        Ok(BooleanBuffer::collect_bool(keys.len(), |row| {
            if row.is_multiple_of(CHUNK_ROWS) {
                prefetch::load(&self.heaps, groups[row..].iter().take(CHUNK_ROWS).map(|group| group * self.limit));
            }
            let heap = &mut self.heaps[groups[row] * self.limit..][..self.limit];
            let stays = keys[row] <= heap[0];
            if stays {
                replace_greatest(heap, keys[row]);
            }
            stays
        }))
    }
}

/// The first bytes of a key in Arrow's row format, padded with zeros. They sort as the keys do, or tie.
#[inline]
pub(crate) fn prefix(key: &[u8]) -> u128 {
    if let Some(bytes) = key.first_chunk::<PREFIX_BYTES>() {
        return u128::from_be_bytes(*bytes);
    }
    // Two words that overlap, because a copy of unknown length is a call.
    if let Some((first, last)) = key.first_chunk::<8>().zip(key.last_chunk::<8>()) {
        let last = u128::from(u64::from_be_bytes(*last)) << (8 * (PREFIX_BYTES - key.len()));
        return u128::from(u64::from_be_bytes(*first)) << 64 | last;
    }
    key.iter().zip((0..PREFIX_BYTES).rev()).fold(0, |word, (byte, at)| word | u128::from(*byte) << (8 * at))
}

fn replace_greatest(heap: &mut [u128], key: u128) {
    let mut at = 0;
    while let Some(child) = (2 * at + 1..heap.len().min(2 * at + 3)).max_by_key(|child| heap[*child]) {
        if heap[child] <= key {
            break;
        }
        heap[at] = heap[child];
        at = child;
    }
    heap[at] = key;
}
