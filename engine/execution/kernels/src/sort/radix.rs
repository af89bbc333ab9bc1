//! Sorts integers by a short key in their highest bits, as two digits. Pure.
//!
//! The first digit divides them into buckets that fit the cache. With a third digit, or with few entries, comparing is as fast.

use std::mem;
use std::ops::Range;

/// More buckets would be written on more pages than the processor keeps addresses of.
const DIGIT_BITS: u32 = 11;
pub(super) const MAX_KEY_BITS: u32 = 2 * DIGIT_BITS;
pub(super) const MIN_ENTRIES: usize = 1 << 18;

/// The `count` entries of all batches, sorted stably by their highest `key_bits`. They are asked for twice, so that only a
/// bucket is copied.
pub(super) fn sort(count: usize, key_bits: u32, batches: impl Iterator<Item = Vec<u64>> + Clone) -> Vec<u64> {
    let second_bits = if key_bits > DIGIT_BITS { key_bits.div_ceil(2) } else { 0 };
    let (lowest, middle) = (u64::BITS - key_bits, u64::BITS - key_bits + second_bits);
    let mut first = Digit::new(middle..u64::BITS);
    batches.clone().for_each(|batch| first.count(&batch));
    first.start_buckets();
    let mut entries = vec![0; count];
    batches.for_each(|batch| first.scatter(&batch, &mut entries));
    let (mut start, mut scratch) = (0, Vec::new());
    for end in first.places {
        let bucket = &mut entries[mem::replace(&mut start, end)..end];
        if second_bits > 0 && !bucket.is_sorted() {
            bucket.clone_into(&mut scratch);
            let mut second = Digit::new(lowest..middle);
            second.count(&scratch);
            second.start_buckets();
            second.scatter(&scratch, bucket);
        }
    }
    entries
}

struct Digit {
    shift: u32,
    /// For each value, first its count, and then the place of its next entry.
    places: Vec<usize>,
}

impl Digit {
    fn new(bits: Range<u32>) -> Self {
        Self { shift: bits.start % u64::BITS, places: vec![0; 1 << bits.len()] }
    }

    fn count(&mut self, entries: &[u64]) {
        entries.iter().for_each(|entry| *self.place(*entry) += 1);
    }

    fn start_buckets(&mut self) {
        let mut start = 0;
        for count in &mut self.places {
            start += mem::replace(count, start);
        }
    }

    fn scatter(&mut self, entries: &[u64], target: &mut [u64]) {
        for entry in entries {
            let place = self.place(*entry);
            target[*place] = *entry;
            *place += 1;
        }
    }

    #[expect(clippy::cast_possible_truncation, reason = "a digit has few bits")]
    fn place(&mut self, entry: u64) -> &mut usize {
        let value = (entry >> self.shift) as usize & (self.places.len() - 1);
        &mut self.places[value]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_rise_for_keys_of_any_width_and_distribution() {
        let distributions: [fn(u64) -> u64; 4] = [
            |row| row.wrapping_mul(0x9E37_79B9_7F4A_7C15),
            |row| row.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> (row % 20),
            |row| row << 50,
            |row| !(row << 50),
        ];
        for (count, key) in [0, 1, 9_000].into_iter().flat_map(|count| distributions.map(|key| (count, key))) {
            for key_bits in [0, 1, 4, 11, 12, 21, MAX_KEY_BITS] {
                let mut entries: Vec<u64> = (0..count).map(|row| (key(row) & !(u64::MAX >> key_bits)) | row).collect();
                let sorted = sort(entries.len(), key_bits, entries.chunks(1_000).map(<[u64]>::to_vec));
                entries.sort_unstable();
                assert!(sorted == entries, "{count} entries of {key_bits} bits");
            }
        }
    }
}
