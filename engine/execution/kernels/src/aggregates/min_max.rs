//! The least or greatest string of each group. Pure.
//!
//! A group has a sort key: the first 15 bytes of its string, and then a byte for the length. So most rows cost one comparison of
//! integers, and only longer strings are copied.

#![expect(clippy::cast_possible_truncation, reason = "views and keys are cut into parts")]

use std::cmp::Ordering;

use arrow::array::{Array, BinaryViewBuilder, StringViewArray};
use arrow::error::ArrowError;

use crate::INLINE_BYTES;
use crate::prefetch::{self, CHUNK_ROWS};

const KEY_BYTES: usize = 16;
/// The last byte of a key is the length plus 1, or this for strings that the key does not hold whole.
const TRUNCATED: u8 = KEY_BYTES as u8 + 1;
/// Below every key, and below every inverted one.
const NO_VALUE: u128 = 0;

/// The state of `min` or `max` over strings, which are ordered by their bytes.
#[derive(Debug)]
pub struct StringMinMax {
    /// All ones for `min`, so that the greater key always wins.
    inversion: u128,
    keys: Vec<u128>,
    /// The strings of the groups whose keys are truncated. Other entries are stale or missing.
    long: Vec<Vec<u8>>,
    long_bytes: usize,
}

impl StringMinMax {
    /// For `min`.
    pub fn min() -> Self {
        Self { inversion: u128::MAX, ..Self::max() }
    }

    /// For `max`.
    pub fn max() -> Self {
        Self { inversion: 0, keys: Vec::new(), long: Vec::new(), long_bytes: 0 }
    }

    /// The memory that it holds.
    pub fn bytes(&self) -> usize {
        self.keys.capacity() * KEY_BYTES + self.long.capacity() * size_of::<Vec<u8>>() + self.long_bytes
    }

    /// `groups` has the group of each row, which is less than `group_count`.
    pub fn update(&mut self, values: &StringViewArray, groups: &[usize], group_count: usize) {
        self.keys.resize(group_count, NO_VALUE);
        // A join repeats a value in consecutive rows.
        let mut previous = None;
        for (row, (&view, &group)) in values.views().iter().zip(groups).enumerate() {
            if row.is_multiple_of(CHUNK_ROWS) {
                prefetch::load_strings(values, row..values.len().min(row + CHUNK_ROWS));
            }
            if values.is_null(row) {
                continue;
            }
            let length = view as u32;
            if length as usize <= INLINE_BYTES {
                let key = (view >> u32::BITS).swap_bytes() | u128::from(length + 1);
                self.keys[group] = self.keys[group].max(key ^ self.inversion);
            } else if previous.replace((view, group)) != Some((view, group)) {
                self.update_group(group, values.value(row).as_bytes());
            }
        }
    }

    fn update_group(&mut self, group: usize, value: &[u8]) {
        let key = sort_key(value) ^ self.inversion;
        let order = key.cmp(&self.keys[group]);
        if order.is_lt() {
            return;
        }
        self.keys[group] = key;
        if value.len() < KEY_BYTES {
            return;
        }
        if self.long.len() <= group {
            self.long.resize(self.keys.len(), Vec::new());
        }
        let current = &mut self.long[group];
        let winning = if self.inversion == 0 { Ordering::Greater } else { Ordering::Less };
        if order.is_gt() || value.cmp(current.as_slice()) == winning {
            self.long_bytes -= current.capacity();
            value.clone_into(current);
            self.long_bytes += current.capacity();
        }
    }

    /// Removes the first `count` groups, or all if there are fewer, and returns their strings.
    ///
    /// # Errors
    /// When a value was not UTF-8.
    pub fn emit(&mut self, count: usize) -> Result<StringViewArray, ArrowError> {
        let count = count.min(self.keys.len());
        let mut strings = BinaryViewBuilder::with_capacity(count);
        let mut long = self.long.drain(..count.min(self.long.len()));
        for key in self.keys.drain(..count) {
            let value = long.next().unwrap_or_default();
            self.long_bytes -= value.capacity();
            let [prefix @ .., length] = (key ^ self.inversion).to_be_bytes();
            match length {
                _ if key == NO_VALUE => strings.append_null(),
                TRUNCATED => strings.append_value(value),
                _ => strings.append_value(&prefix[..usize::from(length) - 1]),
            }
        }
        strings.finish().to_string_view()
    }
}

fn sort_key(value: &[u8]) -> u128 {
    if let Some(prefix) = value.first_chunk() {
        return (u128::from_be_bytes(*prefix) & !0xff) | u128::from(TRUNCATED);
    }
    let mut padded = [0; KEY_BYTES];
    padded[..value.len()].copy_from_slice(value);
    u128::from_be_bytes(padded) | (value.len() as u128 + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_triple_of_strings_around_the_key_length_has_the_min_and_max_of_rust() {
        let mut strings = vec![None];
        for length in [0, 3, 11, 12, 14, 15, 16, 30] {
            strings.extend(["", "\0", "a", "é"].map(|end| Some("m".repeat(length) + end)));
        }
        let (count, triples) = (strings.len(), strings.len().pow(3));
        let value = |group: usize, batch: u32| strings[group / count.pow(batch) % count].as_deref();
        let groups: Vec<usize> = (0..triples).collect();
        for (mut state, is_max) in [(StringMinMax::min(), false), (StringMinMax::max(), true)] {
            for batch in 0..3 {
                state.update(&groups.iter().map(|group| value(*group, batch)).collect(), &groups, triples);
            }
            let (first, rest) = (state.emit(100).unwrap(), state.emit(usize::MAX).unwrap());
            assert_eq!((first.len(), rest.len(), state.long_bytes), (100, triples - 100, 0));
            for (group, found) in first.iter().chain(&rest).enumerate() {
                let values = (0..3).filter_map(|batch| value(group, batch));
                assert_eq!(found, if is_max { values.max() } else { values.min() });
            }
        }
    }
}
