//! Finds the left rows of a join whose keys are short strings. Pure.
//!
//! Such a string lies within its view, with zeros behind it. So equal views are equal keys, and no candidate needs a further test.

use arrow::array::{Array, StringViewArray};
use arrow::buffer::ScalarBuffer;

use crate::hash_index::Search;

/// So few are taken that most searches end at their first one.
const SLOTS_PER_ROW: usize = 4;
/// No half of a short view equals one of them, which would make a product 0.
const HASH_KEYS: [u64; 2] = [0x9e37_79b9_7f4a_7c15, 0xffc4_ceb9_fe1a_85ff];

/// A link is the number of a row plus 1, or 0 for none.
#[derive(Debug)]
pub struct ViewIndex {
    views: ScalarBuffer<u128>,
    /// The links to the first row of each key. Their number is a power of two.
    slots: Vec<u32>,
    /// For each row, the link to the next one of its key.
    next: Vec<u32>,
}

impl ViewIndex {
    /// Whether all strings lie within their views.
    pub fn supports(keys: &StringViewArray) -> bool {
        keys.lengths().all(|length| length as usize <= crate::INLINE_BYTES)
    }

    /// For fewer than 2^32 keys that it [supports](Self::supports). NULL equals nothing.
    #[expect(clippy::cast_possible_truncation, reason = "there are fewer rows")]
    pub fn new(keys: &StringViewArray) -> Self {
        let slots = vec![0; (keys.len() * SLOTS_PER_ROW).next_power_of_two()];
        let mut index = Self { views: keys.views().clone(), slots, next: vec![0; keys.len()] };
        for (row, view) in keys.views().iter().enumerate().rev().filter(|(row, _)| keys.is_valid(*row)) {
            let (slot, later) = index.find(*view);
            (index.slots[slot], index.next[row]) = (row as u32 + 1, later);
        }
        index
    }

    /// Starts a search for right rows with these keys, which may be long.
    pub fn search(&self, keys: &StringViewArray) -> Search {
        let mut links: Vec<u32> = keys.views().iter().map(|view| self.find(*view).1).collect();
        if let Some(nulls) = keys.nulls() {
            (!nulls.inner()).set_indices().for_each(|row| links[row] = 0);
        }
        Search::new(links)
    }

    /// What [`Search::advance`] needs.
    pub fn next_rows(&self) -> &[u32] {
        &self.next
    }

    /// The slot that has the view or room for it, and its link.
    #[inline]
    #[expect(clippy::cast_possible_truncation, reason = "a hash")]
    fn find(&self, view: u128) -> (usize, u32) {
        let product = u128::from(view as u64 ^ HASH_KEYS[0]) * u128::from((view >> 64) as u64 ^ HASH_KEYS[1]);
        let hash = (product as u64 ^ (product >> 64) as u64).wrapping_mul(HASH_KEYS[0]) >> 32;
        let mut slot = hash as usize;
        loop {
            slot &= self.slots.len() - 1;
            let link = self.slots[slot];
            if link == 0 || self.views[link as usize - 1] == view {
                return (slot, link);
            }
            slot += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pairs_are_the_rows_with_equal_strings_in_their_order() {
        let key = |number: usize| (number % 11 != 3).then(|| format!("{:-<1$}", number % 70, number % 5 * 3));
        let left: StringViewArray = (0..900).map(key).chain([Some(String::new())]).collect();
        let others = ["", "0\0", "4------------"].map(|key| Some(key.to_owned()));
        let right: StringViewArray = (2000..2100).map(key).chain(others).collect();
        assert!(ViewIndex::supports(&left) && !ViewIndex::supports(&right));
        let index = ViewIndex::new(&left);
        let (mut search, mut found) = (index.search(&right), Vec::new());
        while let Some(pairs) = search.advance(index.next_rows(), 50) {
            found.extend(pairs.right.values().iter().copied().zip(pairs.left.values().iter().copied()));
        }
        let mut expected = Vec::new();
        for (right_row, key) in (0..).zip(&right).filter(|(_, key)| key.is_some()) {
            expected.extend((0..).zip(&left).filter(|(_, own)| *own == key).map(|(left_row, _)| (right_row, left_row)));
        }
        assert_eq!(found, expected);
    }
}
