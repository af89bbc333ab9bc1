//! The different values of a column chunk, numbered as they come. Pure.

use arrow::buffer::Buffer;

use super::views::{append_plain, long_text};

const FIRST_SLOTS: usize = 256;
/// With so many slots for each value, a search mostly ends at its first slot.
const SLOTS_PER_VALUE: usize = 4;
/// Odd numbers whose bits have no pattern.
const MIXERS: [u64; 2] = [0x9e37_79b9_7f4a_7c15, 0xd6e8_feb8_6659_fd93];

#[derive(Debug)]
pub(super) struct Dictionary {
    /// One more than the index of a value, or 0. Their count is a power of two.
    slots: Vec<u32>,
    /// Of each value: the number, the view of a short text, or the length and a hash of a long text.
    keys: Vec<u128>,
    /// Where each value begins in `page`.
    starts: Vec<usize>,
    /// Whether the open data page has each value.
    pub(super) seen: Vec<bool>,
    /// The values in the encoding `PLAIN`.
    pub(super) page: Vec<u8>,
}

impl Dictionary {
    pub(super) fn new() -> Self {
        Self { slots: vec![0; FIRST_SLOTS], keys: Vec::new(), starts: Vec::new(), seen: Vec::new(), page: Vec::new() }
    }

    pub(super) fn values(&self) -> usize {
        self.keys.len()
    }

    /// The index of a number that is stored in `bytes` bytes.
    #[inline]
    pub(super) fn number(&mut self, value: i64, bytes: usize) -> u32 {
        let key = u128::from(value.cast_unsigned());
        self.find(key, |_| true)
            .unwrap_or_else(|| self.add(key, |page| page.extend(value.to_le_bytes().into_iter().take(bytes))))
    }

    /// The index of a text.
    #[inline]
    pub(super) fn text(&mut self, view: u128, buffers: &[Buffer]) -> u32 {
        let (key, found) = match long_text(view, buffers) {
            None => (view, self.find(view, |_| true)),
            Some(text) => {
                let key = (view & u128::from(u64::MAX)) | (u128::from(hash_of_text(text)) << 64);
                let stored = |start: &usize| self.page.get(start + 4..start + 4 + text.len());
                (key, self.find(key, |index| self.starts.get(index).and_then(stored) == Some(text)))
            }
        };
        found.unwrap_or_else(|| self.add(key, |page| append_plain(view, buffers, page)))
    }

    #[inline]
    fn find(&self, key: u128, is_same: impl Fn(usize) -> bool) -> Option<u32> {
        let mut slot = hash(key);
        loop {
            let index = self.slots.get(slot & (self.slots.len() - 1))?.checked_sub(1)?;
            if self.keys.get(index as usize) == Some(&key) && is_same(index as usize) {
                return Some(index);
            }
            slot = slot.wrapping_add(1);
        }
    }

    #[expect(clippy::cast_possible_truncation, reason = "a dictionary is closed at about 1 MiB")]
    #[inline(never)]
    fn add(&mut self, key: u128, write: impl FnOnce(&mut Vec<u8>)) -> u32 {
        if self.keys.len() * SLOTS_PER_VALUE >= self.slots.len() {
            self.slots = vec![0; self.slots.len() * 2];
            for (index, key) in (0..).zip(&self.keys) {
                place(&mut self.slots, *key, index);
            }
        }
        let index = self.keys.len() as u32;
        place(&mut self.slots, key, index);
        self.keys.push(key);
        self.starts.push(self.page.len());
        self.seen.push(false);
        write(&mut self.page);
        index
    }
}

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
