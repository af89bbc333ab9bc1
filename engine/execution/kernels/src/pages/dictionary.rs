//! The different values of a column chunk, numbered as they come. Pure.

use arrow::buffer::Buffer;

use super::views::{TextBounds, append_plain, compare, long_text};
use crate::prefetch;

const FIRST_SLOTS: usize = 64;
/// With so many slots for each value, a search mostly ends at its first slot.
const SLOTS_PER_VALUE: usize = 3;
/// Odd numbers whose bits have no pattern.
const MIXERS: [u64; 2] = [0x9e37_79b9_7f4a_7c15, 0xd6e8_feb8_6659_fd93];

/// It has either numbers or strings.
#[derive(Debug, Default)]
pub(super) struct Dictionary {
    numbers: Table<u64>,
    /// The view of a short string, or the length, the first bytes and a hash of a long one.
    strings: Table<u128>,
    /// Where each string begins in `page`.
    starts: Vec<usize>,
    /// Whether the open data page has each string.
    pub(super) seen: Vec<bool>,
    /// The values in the encoding `PLAIN`.
    pub(super) page: Vec<u8>,
}

impl Dictionary {
    pub(super) fn values(&self) -> usize {
        self.numbers.keys.len() + self.strings.keys.len()
    }

    /// Appends the index of each number. They are stored in `bytes` bytes.
    pub(super) fn add_numbers(&mut self, values: &[i64], bytes: usize, indices: &mut Vec<u32>) {
        // The tables of a file with many columns do not stay in the cache from one batch to the next.
        self.numbers.prefetch(values.iter().map(|value| value.cast_unsigned()));
        indices.extend(values.iter().map(|value| {
            self.numbers.find(value.cast_unsigned(), |_| true).unwrap_or_else(|| {
                self.page.extend(value.to_le_bytes().into_iter().take(bytes));
                self.numbers.add(value.cast_unsigned())
            })
        }));
    }

    /// Appends the index of each string. `bounds` sees those that are new to the open page.
    pub(super) fn add_strings(
        &mut self,
        views: &[u128],
        buffers: &[Buffer],
        indices: &mut Vec<u32>,
        bounds: &mut TextBounds,
    ) {
        let key = |view: &u128| {
            long_text(*view, buffers)
                .map_or(*view, |text| (view & u128::from(u64::MAX)) | (u128::from(hash_of_text(text)) << 64))
        };
        let hashed: Vec<u128> = if buffers.is_empty() { Vec::new() } else { views.iter().map(key).collect() };
        let keys = if buffers.is_empty() { views } else { &hashed };
        self.strings.prefetch(keys.iter().copied());
        indices.extend(views.iter().zip(keys).map(|(view, key)| {
            let is_same = |index: usize| {
                let Some(text) = long_text(*view, buffers) else { return true };
                let stored = self.starts.get(index).and_then(|start| self.page.get(start + 4..start + 4 + text.len()));
                stored.is_some_and(|stored| compare(stored, text).is_eq())
            };
            let index = self.strings.find(*key, is_same).unwrap_or_else(|| {
                self.starts.push(self.page.len());
                self.seen.push(false);
                append_plain(*view, buffers, &mut self.page);
                self.strings.add(*key)
            });
            if let Some(seen) = self.seen.get_mut(index as usize).filter(|seen| !**seen) {
                *seen = true;
                bounds.see(*view, buffers);
            }
            index
        }));
    }
}

/// Numbers keys from 0 on.
#[derive(Debug, Default)]
struct Table<K> {
    /// One more than the index of a key, or 0. There are none, or a power of two.
    slots: Vec<u32>,
    keys: Vec<K>,
}

impl<K: Copy + Eq + Into<u128>> Table<K> {
    #[inline]
    fn prefetch(&self, keys: impl Iterator<Item = K> + Clone) {
        let places = keys.map(|key| hash(key.into()) & self.slots.len().wrapping_sub(1));
        prefetch::load(&self.slots, places.clone());
        prefetch::load(
            &self.keys,
            places.filter_map(|at| self.slots.get(at)).map(|slot| slot.saturating_sub(1) as usize),
        );
    }

    #[inline]
    fn find(&self, key: K, is_same: impl Fn(usize) -> bool) -> Option<u32> {
        let mut slot = hash(key.into());
        loop {
            let index = self.slots.get(slot & self.slots.len().wrapping_sub(1))?.checked_sub(1)?;
            if self.keys.get(index as usize) == Some(&key) && is_same(index as usize) {
                return Some(index);
            }
            slot = slot.wrapping_add(1);
        }
    }

    #[expect(clippy::cast_possible_truncation, reason = "a dictionary is closed at about 1 MiB")]
    #[inline(never)]
    fn add(&mut self, key: K) -> u32 {
        if self.keys.len() * SLOTS_PER_VALUE >= self.slots.len() {
            self.slots = vec![0; FIRST_SLOTS.max(self.slots.len() * 2)];
            for (index, key) in (0..).zip(&self.keys) {
                place(&mut self.slots, (*key).into(), index);
            }
        }
        let index = self.keys.len() as u32;
        place(&mut self.slots, key.into(), index);
        self.keys.push(key);
        index
    }
}

#[inline]
fn place(slots: &mut [u32], key: u128, index: u32) {
    let (mut at, mask) = (hash(key), slots.len() - 1);
    while let Some(slot) = slots.get_mut(at & mask) {
        if *slot == 0 {
            *slot = index + 1;
            return;
        }
        at = at.wrapping_add(1);
    }
}

#[expect(clippy::cast_possible_truncation, reason = "any part of a hash will do")]
#[inline]
fn hash(key: u128) -> usize {
    let [first, second] = MIXERS;
    (mix(key as u64 ^ first, (key >> 64) as u64 ^ second).wrapping_mul(first) >> 32) as usize
}

/// The text has at least eight bytes.
#[inline]
fn hash_of_text(text: &[u8]) -> u64 {
    let [first, second] = MIXERS;
    let (words, _) = text.as_chunks::<8>();
    words.iter().chain(text.last_chunk::<8>()).fold(first, |hash, word| mix(hash ^ u64::from_le_bytes(*word), second))
}

#[expect(clippy::cast_possible_truncation, reason = "both halves are used")]
#[inline]
fn mix(left: u64, right: u64) -> u64 {
    let product = u128::from(left) * u128::from(right);
    product as u64 ^ (product >> 64) as u64
}
