//! Which chunks are kept, and what scans have read of files. Pure: the time is an argument.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use lake_kernels::blocks::Block;

use super::CacheCounts;

/// A chunk that was used within this time does not leave for another one. So a scan that is larger than the cache keeps
/// finding its first part.
const RECENT: Duration = Duration::from_secs(120);
/// A chunk that was not used for this time leaves.
const IDLE: Duration = Duration::from_secs(600);
/// With more noted reads than this, all are forgotten.
const MOST_READS: usize = 200_000;

/// One column of one row group.
pub type Chunk = Arc<[Block]>;

/// The name of a chunk.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    /// The number under which reads of the file are noted. Two files may share it.
    pub file: u64,
    pub group: usize,
    /// All else that the values depend on: store, path and version of the file, the column, and how it is read.
    pub column: Arc<str>,
}

struct Entry {
    chunk: Chunk,
    bytes: usize,
    used: Instant,
}

#[derive(Default)]
pub(super) struct Shelf {
    entries: BTreeMap<Key, Entry>,
    /// Bytes that were read, by file and by where the reads began.
    reads: BTreeMap<(u64, u64), u64>,
    counts: CacheCounts,
}

impl Shelf {
    pub(super) const fn counts(&self) -> CacheCounts {
        self.counts
    }

    pub(super) fn knows(&self, file: u64) -> bool {
        let first = Key { file, group: 0, column: Arc::from("") };
        self.reads.range((file, 0)..=(file, u64::MAX)).next().is_some()
            || self.entries.range(first..).next().is_some_and(|(key, _)| key.file == file)
    }

    pub(super) fn note(&mut self, file: u64, ranges: &[Range<u64>]) {
        if self.reads.len() > MOST_READS {
            self.reads.clear();
        }
        for range in ranges {
            let bytes = self.reads.entry((file, range.start)).or_default();
            *bytes = bytes.saturating_add(range.end.saturating_sub(range.start));
        }
    }

    pub(super) fn noted(&self, file: u64, part: &Range<u64>) -> u64 {
        self.reads.range(places(file, part)).fold(0, |sum, (_, bytes)| sum.saturating_add(*bytes))
    }

    pub(super) fn forget(&mut self, file: u64, part: &Range<u64>) {
        let found: Vec<(u64, u64)> = self.reads.range(places(file, part)).map(|(place, _)| *place).collect();
        for place in found {
            self.reads.remove(&place);
        }
    }

    pub(super) fn has(&self, key: &Key) -> bool {
        self.entries.contains_key(key)
    }

    pub(super) fn get(&mut self, key: &Key, now: Instant) -> Option<Chunk> {
        let entry = self.entries.get_mut(key)?;
        entry.used = now;
        self.counts.hits += 1;
        Some(entry.chunk.clone())
    }

    /// Whether `bytes` more fit into `most`, if need be without the chunks that were not used recently.
    pub(super) fn has_room(&self, bytes: usize, most: usize, now: Instant) -> bool {
        let Some(for_others) = most.checked_sub(bytes) else { return false };
        let recent = self.entries.values().filter(|entry| now.duration_since(entry.used) < RECENT);
        self.counts.bytes <= for_others || recent.map(|entry| entry.bytes).sum::<usize>() <= for_others
    }

    pub(super) fn put(&mut self, key: Key, chunk: Chunk, most: usize, now: Instant) {
        self.counts.loads += 1;
        let bytes = size_of::<(Key, Entry)>() + key.column.len() + chunk.iter().map(Block::bytes).sum::<usize>();
        if self.has(&key) || !self.has_room(bytes, most, now) {
            return;
        }
        self.shrink_to(most.saturating_sub(bytes));
        self.counts.bytes += bytes;
        self.entries.insert(key, Entry { chunk, bytes, used: now });
    }

    /// Drops the chunks whose last use is longest ago, until the rest has at most so many bytes.
    pub(super) fn shrink_to(&mut self, most: usize) {
        if self.counts.bytes <= most {
            return;
        }
        let mut by_use: Vec<(Instant, Key)> =
            self.entries.iter().map(|(key, entry)| (entry.used, key.clone())).collect();
        by_use.sort_unstable();
        for (_, key) in by_use {
            if self.counts.bytes <= most {
                return;
            }
            self.counts.bytes -= self.entries.remove(&key).map_or(0, |entry| entry.bytes);
        }
    }

    pub(super) fn drop_idle(&mut self, now: Instant) {
        self.entries.retain(|_, entry| now.duration_since(entry.used) < IDLE);
        self.counts.bytes = self.entries.values().map(|entry| entry.bytes).sum();
    }
}

fn places(file: u64, part: &Range<u64>) -> Range<(u64, u64)> {
    (file, part.start)..(file, part.end.max(part.start))
}

#[cfg(test)]
mod tests {
    use arrow::array::{ArrayRef, Int64Array};

    use super::*;

    /// Two chunks fit.
    const MOST: usize = 25_000;

    fn key(group: usize) -> Key {
        Key { file: 7, group, column: Arc::from("n") }
    }

    fn chunk() -> Chunk {
        let numbers: ArrayRef = Arc::new(Int64Array::from(vec![1_i64; 10_000]));
        Arc::from(vec![Block::new(&numbers).unwrap()])
    }

    #[test]
    fn a_newcomer_displaces_only_what_was_not_used_recently_and_idle_chunks_leave() {
        let (mut shelf, start) = (Shelf::default(), Instant::now());
        let kept = |shelf: &Shelf| [0, 1, 2].map(|group| shelf.has(&key(group)));
        for group in 0..3 {
            shelf.put(key(group), chunk(), MOST, start);
        }
        assert_eq!(kept(&shelf), [true, true, false]);
        assert!(shelf.get(&key(0), start + RECENT).is_some());
        shelf.put(key(2), chunk(), MOST, start + RECENT * 3 / 2);
        assert_eq!(kept(&shelf), [true, false, true]);
        shelf.drop_idle(start + RECENT + IDLE);
        assert_eq!(kept(&shelf), [false, false, true]);
        assert!(shelf.knows(7) && !shelf.knows(6));
        shelf.shrink_to(0);
        assert_eq!(shelf.counts(), CacheCounts { bytes: 0, hits: 1, loads: 4 });
    }

    #[test]
    fn reads_add_up_by_file_and_part() {
        let mut shelf = Shelf::default();
        shelf.note(1, &[0..10, 10..30, 100..150]);
        shelf.note(1, &[10..30, 150..151]);
        assert_eq!([shelf.noted(1, &(0..100)), shelf.noted(2, &(0..100)), shelf.noted(1, &(0..0))], [50, 0, 0]);
        shelf.forget(1, &(0..100));
        assert_eq!(shelf.noted(1, &(0..200)), 51);
        assert!(shelf.knows(1) && !shelf.knows(2));
    }
}
