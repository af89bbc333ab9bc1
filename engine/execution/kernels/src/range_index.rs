//! Finds the left rows of a join that may pass two inequalities with a right row, without looking at the others. Pure.
//!
//! Each row is a point: the hash of its keys, and two [`ranks`]. A left row is a candidate for a right row when their hashes are
//! equal and neither of its ranks is greater. So `low <= t AND t < high` is the point `(low, -high)` on one side and `(t, -t)` on
//! the other, and it does not matter which side has the ranges. Hashes and ranks lose detail: the caller tests each candidate.

pub mod ranks;
mod search;
#[cfg(test)]
mod tests;

use std::hint::select_unpredictable;
use std::ops::Range;

use arrow::buffer::NullBuffer;
use hashbrown::HashTable;

pub use self::search::Search;

/// What an index and the points that it is made from take for a row, when keys have several rows each.
pub const ROW_BYTES: usize = 64;
/// So many values of one level have one minimum on the next.
const FAN_OUT: usize = 16;
/// [`KeyCount`] keeps about so many keys at most.
const SAMPLED_KEYS: usize = 8192;

/// Fewer than 2³² rows. All lists have the same length.
#[derive(Debug, Clone, Default)]
pub struct Points {
    /// Of the keys; all the same where there are none.
    pub hashes: Vec<u64>,
    /// The ranks by which the index is sorted.
    pub firsts: Vec<i64>,
    /// The other ranks; all the same where there is one inequality.
    pub seconds: Vec<i64>,
}

/// The left rows, by hash and first rank.
#[derive(Debug)]
pub struct RangeIndex {
    groups: HashTable<Group>,
    entries: Vec<Entry>,
    /// The least second rank of each [`FAN_OUT`] entries, then of each [`FAN_OUT`] of those, and so on. Without them, one long
    /// range would make each search read all short ones behind it.
    minima: Vec<Vec<i64>>,
}

/// Where the entries of one hash are.
#[derive(Debug)]
struct Group {
    hash: u64,
    start: u32,
    end: u32,
}

#[derive(Debug, Clone, Copy, Default)]
struct Entry {
    first: i64,
    second: i64,
    /// The least second rank of its group up to here.
    least: i64,
    row: u32,
}

impl RangeIndex {
    /// It leaves out the rows that are NULL in `nulls`.
    pub fn new(points: &Points, nulls: Option<&NullBuffer>) -> Self {
        let rows = || (0_u32..).zip(&points.hashes).filter(move |(row, _)| is_valid(nulls, *row as usize));
        let mut groups: HashTable<Group> = HashTable::new();
        for (_, &hash) in rows() {
            let group = groups.entry(hash, |group| group.hash == hash, |group| group.hash);
            group.or_insert(Group { hash, start: 0, end: 0 }).get_mut().end += 1;
        }
        let mut count = 0;
        for group in groups.iter_mut() {
            (group.start, group.end, count) = (count, count, count + group.end);
        }
        let mut entries = vec![Entry::default(); count as usize];
        for (row, &hash) in rows() {
            if let Some(group) = groups.find_mut(hash, |group| group.hash == hash) {
                let (first, second) = (points.firsts[row as usize], points.seconds[row as usize]);
                entries[group.end as usize] = Entry { first, second, least: second, row };
                group.end += 1;
            }
        }
        for group in groups.iter() {
            sort(&mut entries[group.start as usize..group.end as usize]);
        }
        Self { groups, minima: minima(&entries), entries }
    }

    /// For each right row, the entries with its hash whose first rank is not greater.
    ///
    /// All binary searches take their steps together, so that the processor waits for many entries at once.
    fn passing(&self, hashes: &[u64], firsts: &[i64]) -> Vec<Range<usize>> {
        let group = |hash: &u64| self.groups.find(*hash, |group| group.hash == *hash);
        let groups = hashes.iter().map(|hash| group(hash).map_or(0..0, |own| own.start as usize..own.end as usize));
        let groups: Vec<Range<usize>> = groups.collect();
        let passes = |position: usize, first: i64| self.entries.get(position).is_some_and(|own| own.first <= first);
        let mut searches: Vec<(usize, usize)> = groups.iter().map(|group| (group.start, group.len())).collect();
        let longest = groups.iter().map(ExactSizeIterator::len).max().unwrap_or(0);
        for _ in 0..longest.next_power_of_two().trailing_zeros() {
            for ((start, length), first) in searches.iter_mut().zip(firsts) {
                let half = *length / 2;
                *start = select_unpredictable(passes(*start + half, *first), *start + half, *start);
                *length -= half;
            }
        }
        let ends =
            searches.iter().zip(firsts).map(|((at, length), first)| at + length * usize::from(passes(*at, *first)));
        groups.iter().zip(ends).map(|(group, end)| group.start..end).collect()
    }

    /// Appends the candidates of one right row, which are among its [`Self::passing`] entries.
    fn find(&self, passing: Range<usize>, second: i64, found: &mut Vec<u32>) {
        let (start, passing) = (passing.start, &self.entries[passing]);
        let skipped = match passing {
            // Ranges that do not overlap need no second search.
            [.., before, _] if before.least > second => passing.len() - 1,
            _ => passing.partition_point(|entry| entry.least > second),
        };
        let (mut position, end) = (start + skipped, start + passing.len());
        while position < end {
            let entry = &self.entries[position];
            if entry.second <= second {
                found.push(entry.row);
                position += 1;
            } else {
                position += self.failing_run(position, second);
            }
        }
    }

    /// How many entries from this one on are known to have a greater second rank, as this one has.
    fn failing_run(&self, position: usize, second: i64) -> usize {
        let (mut block, mut entries) = (position, 1);
        for level in &self.minima {
            if !block.is_multiple_of(FAN_OUT) || level[block / FAN_OUT] <= second {
                break;
            }
            block /= FAN_OUT;
            entries *= FAN_OUT;
        }
        entries
    }
}

/// Estimates how many rows a key has, from the keys whose hashes have certain bits clear.
#[derive(Debug)]
pub struct KeyCount {
    /// One of so many keys is kept. It is a power of two.
    parts: usize,
    sample: HashTable<u64>,
    rows: usize,
}

impl KeyCount {
    /// For so many rows in all.
    pub fn new(rows: usize) -> Self {
        Self { parts: (rows / SAMPLED_KEYS).next_power_of_two(), sample: HashTable::new(), rows: 0 }
    }

    /// Counts the rows that are not NULL in `nulls`.
    pub fn add(&mut self, hashes: &[u64], nulls: Option<&NullBuffer>) {
        // The table takes the lowest and the highest bits.
        let mask = (self.parts as u64 - 1) << 24;
        self.rows += hashes.len() - nulls.map_or(0, NullBuffer::null_count);
        for (row, &hash) in hashes.iter().enumerate() {
            if hash & mask == 0 && is_valid(nulls, row) {
                self.sample.entry(hash, |known| *known == hash, |known| *known).or_insert(hash);
            }
        }
    }

    /// The mean, rounded down.
    pub fn rows_per_key(&self) -> usize {
        self.rows / (self.sample.len() * self.parts).max(1)
    }
}

fn is_valid(nulls: Option<&NullBuffer>, row: usize) -> bool {
    nulls.is_none_or(|nulls| nulls.is_valid(row))
}

fn sort(group: &mut [Entry]) {
    group.sort_unstable_by_key(|entry| entry.first);
    let mut least = i64::MAX;
    for entry in group {
        least = least.min(entry.second);
        entry.least = least;
    }
}

fn minima(entries: &[Entry]) -> Vec<Vec<i64>> {
    let of_entries = |block: &[Entry]| block.iter().map(|entry| entry.second).fold(i64::MAX, i64::min);
    let mut levels: Vec<Vec<i64>> = vec![entries.chunks(FAN_OUT).map(of_entries).collect()];
    while let Some(level) = levels.last().filter(|level| level.len() > FAN_OUT) {
        let next = level.chunks(FAN_OUT).map(|block| block.iter().copied().fold(i64::MAX, i64::min)).collect();
        levels.push(next);
    }
    levels
}
