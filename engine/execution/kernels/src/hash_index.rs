//! Finds the left rows of a join by the hash of their keys, in a table that is larger than the caches. Pure.
//!
//! A slot has only half of a hash. Rows with other keys may share it: the caller tests each candidate.

use std::hint::black_box;

use arrow::buffer::NullBuffer;

use crate::join_pairs::Pairs;
use crate::prefetch::{self, CHUNK_ROWS};

/// The most rows of an index.
pub const MAX_ROWS: usize = 1 << 31;
/// 2^64 divided by the golden ratio.
const HASH_FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;
const SLOTS: usize = 8;
/// On average. Then one bucket in twenty is full, and sends searches on to the next one.
const ROWS_PER_BUCKET: usize = SLOTS / 2;

/// A link is the number of a row plus 1, or 0 for none.
#[derive(Debug)]
pub struct HashIndex {
    buckets: Vec<Bucket>,
    /// For each row, the link to the next one of its slot. Empty while no slot has two.
    next: Vec<u32>,
    rows: usize,
    /// The rows from this one on have been added.
    first: usize,
}

/// One line of the cache. Its slots fill from the first one on, and have different tags.
#[derive(Debug, Clone, Copy, Default)]
#[repr(align(64))]
struct Bucket {
    /// The low halves of hashes.
    tags: [u32; SLOTS],
    /// To the first row of each.
    links: [u32; SLOTS],
}

impl Bucket {
    /// It compares all slots without a branch.
    #[inline]
    fn link(&self, tag: u32) -> u32 {
        self.tags.iter().zip(&self.links).fold(0, |found, (own, link)| found | (link * u32::from(*own == tag)))
    }
}

#[expect(clippy::cast_possible_truncation, reason = "a tag is a part of a hash, and there are at most MAX_ROWS")]
impl HashIndex {
    /// It has room for so many rows, at most [`MAX_ROWS`].
    pub fn new(rows: usize) -> Self {
        Self { buckets: vec![Bucket::default(); rows / ROWS_PER_BUCKET + 1], next: Vec::new(), rows, first: rows }
    }

    /// Adds the rows before those that it has, except for the ones that are NULL in `nulls`.
    pub fn prepend(&mut self, hashes: &[u64], nulls: Option<&NullBuffer>) {
        self.first -= hashes.len();
        for (number, chunk) in hashes.chunks(CHUNK_ROWS).enumerate().rev() {
            self.prefetch(chunk);
            for (at, hash) in chunk.iter().enumerate().rev() {
                let row = number * CHUNK_ROWS + at;
                if nulls.is_none_or(|nulls| nulls.is_valid(row)) {
                    self.insert(*hash, self.first + row);
                }
            }
        }
    }

    /// Starts a search for right rows with these hashes.
    pub fn search(&self, hashes: &[u64]) -> Search {
        let mut links = Vec::with_capacity(hashes.len());
        for chunk in hashes.chunks(CHUNK_ROWS) {
            self.prefetch(chunk);
            links.extend(chunk.iter().map(|hash| self.find(*hash).1));
        }
        if !self.next.is_empty() {
            prefetch::load(&self.next, links.iter().map(|link| link.saturating_sub(1) as usize));
        }
        Search::new(links)
    }

    /// What [`Search::advance`] needs.
    pub fn next_rows(&self) -> &[u32] {
        &self.next
    }

    #[inline]
    fn insert(&mut self, hash: u64, row: usize) {
        let (at, earlier) = self.find(hash);
        let bucket = &mut self.buckets[at];
        let slot = match earlier {
            0 => bucket.links.iter().map(|link| usize::from(*link != 0)).sum(),
            _ => bucket.links.iter().position(|link| *link == earlier).unwrap_or(0),
        };
        (bucket.tags[slot], bucket.links[slot]) = (hash as u32, row as u32 + 1);
        if earlier != 0 {
            if self.next.is_empty() {
                self.next = vec![0; self.rows];
            }
            self.next[row] = earlier;
        }
    }

    /// The bucket that has the hash or room for it, and its link there.
    #[inline]
    fn find(&self, hash: u64) -> (usize, u32) {
        let mut at = self.home(hash);
        loop {
            let bucket = &self.buckets[at];
            let link = bucket.link(hash as u32);
            if bucket.links[SLOTS - 1] == 0 || link != 0 {
                return (at, link);
            }
            at = if at + 1 == self.buckets.len() { 0 } else { at + 1 };
        }
    }

    /// As [`prefetch::load`], which would copy whole buckets.
    #[inline]
    fn prefetch(&self, hashes: &[u64]) {
        hashes.iter().for_each(|hash| _ = black_box(self.buckets[self.home(*hash)].tags[0]));
    }

    #[inline]
    fn home(&self, hash: u64) -> usize {
        ((u128::from(hash.wrapping_mul(HASH_FACTOR)) * self.buckets.len() as u128) >> 64) as usize
    }
}

/// Goes through the rows of one right batch.
#[derive(Debug)]
pub struct Search {
    /// For each row, the link to its next candidate.
    links: Vec<u32>,
    /// The first row that is not finished.
    row: u32,
}

impl Search {
    pub(crate) fn new(links: Vec<u32>) -> Self {
        Self { links, row: 0 }
    }

    /// The next candidates, for each row in the order of the left ones; `None` after the last row. With the finished rows that have
    /// none, they are at most `max_pairs`. `next_rows` are those of the index that has started the search.
    pub fn advance(&mut self, next_rows: &[u32], max_pairs: usize) -> Option<Pairs> {
        let (start, room) = (self.row, max_pairs.max(1));
        if start as usize == self.links.len() {
            return None;
        }
        let (mut left, mut right, mut count, mut row) = (vec![0; room], vec![0; room], 0, start);
        for _ in 0..room {
            let Some(link) = self.links.get_mut(row as usize) else { break };
            // No branch asks whether the row has a candidate, which a processor could not predict.
            (left[count], right[count]) = (link.wrapping_sub(1), row);
            count += usize::from(*link != 0);
            *link = next_rows.get(link.wrapping_sub(1) as usize).copied().unwrap_or(0);
            if *link == 0 {
                row += 1;
            }
        }
        self.row = row;
        left.truncate(count);
        right.truncate(count);
        Some(Pairs { left: left.into(), right: right.into(), finished: start..row })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_search_goes_on_behind_full_buckets_and_around_the_end() {
        let mut index = HashIndex::new(30);
        let last = index.buckets.len() - 1;
        let crowded: Vec<u64> = (1..).filter(|hash| index.home(*hash) == last).take(31).collect();
        index.prepend(&crowded[..30], None);
        assert_eq!(index.search(&crowded).links, (1..=30).chain([0]).collect::<Vec<u32>>());
    }

    #[test]
    fn the_candidates_are_the_rows_with_that_hash_in_their_order() {
        // Among the hashes are 0, which looks like a free slot, and for the last modulus none occurs twice.
        for (modulus, max_pairs) in [(1, 7), (5, 1), (900, 64), (10_000, 8192)] {
            let hash = |number: u64| (number * 7 % modulus).wrapping_mul(0x2545_f491_4f6c_dd1d);
            let (left, right): (Vec<u64>, Vec<u64>) = ((0..1500).map(hash).collect(), (1400..1600).map(hash).collect());
            let nulls = NullBuffer::from_iter((0..1500).map(|row| row % 11 != 3));
            let mut index = HashIndex::new(left.len());
            index.prepend(&left[200..], Some(&nulls.slice(200, 1300)));
            index.prepend(&left[..200], Some(&nulls.slice(0, 200)));
            let (mut search, mut found, mut finished) = (index.search(&right), Vec::new(), Vec::new());
            while let Some(pairs) = search.advance(index.next_rows(), max_pairs) {
                assert!(pairs.left.len() <= max_pairs);
                found.extend(pairs.right.values().iter().copied().zip(pairs.left.values().iter().copied()));
                finished.extend(pairs.finished);
            }
            let all = (0..200_u32).flat_map(|right| (0..1500_u32).map(move |left| (right, left)));
            let expected = all.filter(|(r, l)| right[*r as usize] == left[*l as usize] && nulls.is_valid(*l as usize));
            assert_eq!(found, expected.collect::<Vec<_>>(), "{modulus}");
            assert_eq!(finished, (0..200).collect::<Vec<u32>>());
        }
    }
}
