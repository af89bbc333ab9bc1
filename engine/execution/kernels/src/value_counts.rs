//! The distinct values of many groups in one table, and how often each is there. Pure.
//!
//! Values are bytes, mostly in Arrow's row format. Each is stored once, whatever groups have it.

use std::hash::BuildHasher;
use std::mem;

use arrow::array::{Array, LargeBinaryArray};
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::datatypes::ArrowNativeType;
use arrow::error::ArrowError;
use arrow::row::Rows;
use hashbrown::hash_table::Entry;
use hashbrown::{DefaultHashBuilder, HashTable};

use crate::group_lists::{group_offsets, total};
use crate::pair_table::{PairTable, Slot};

/// The pairs of a group and a value so far.
#[derive(Debug, Default)]
pub struct ValueCounts {
    hasher: DefaultHashBuilder,
    /// A part of the hash of each value, and its number.
    values: HashTable<(u32, u32)>,
    bytes: Vec<u8>,
    /// Where each value ends in `bytes`.
    ends: Vec<usize>,
    pairs: PairTable<Pair>,
    /// The bytes of each value, once for each group that has it.
    pair_bytes: usize,
}

#[derive(Debug, Clone, Copy, Default)]
struct Pair {
    group: u32,
    value: u32,
    /// Above zero.
    count: i64,
}

impl Slot for Pair {
    fn is_vacant(&self) -> bool {
        self.count == 0
    }

    fn key(&self) -> (u32, u64) {
        (self.group, self.value.into())
    }
}

/// Values group by group, in the order in which any group had them first.
#[derive(Debug)]
pub struct GroupedCounts {
    /// Where the values of each group begin.
    pub offsets: OffsetBuffer<i32>,
    pub values: LargeBinaryArray,
    /// One for each value.
    pub counts: Vec<i64>,
}

impl ValueCounts {
    /// Counts each row in its group: once, or as `counts` says. Rows that are NULL in `selection` are left out. Answers with the
    /// rows whose value is new in their group.
    ///
    /// # Errors
    /// For more than 2³² values or groups.
    pub fn add_rows(
        &mut self,
        rows: &Rows,
        groups: &[usize],
        selection: Option<&NullBuffer>,
        counts: Option<&[i64]>,
    ) -> Result<Vec<usize>, ArrowError> {
        self.add(|row| rows.row(row).data(), groups, selection, counts)
    }

    /// Counts each value but NULL once in its group.
    ///
    /// # Errors
    /// As [`Self::add_rows`].
    pub fn add_bytes(&mut self, values: &LargeBinaryArray, groups: &[usize]) -> Result<(), ArrowError> {
        self.add(|row| values.value(row), groups, values.nulls(), None).map(drop)
    }

    /// The number of distinct values, added over all groups.
    pub fn pairs(&self) -> usize {
        self.pairs.len()
    }

    /// The memory that it takes.
    pub fn bytes(&self) -> usize {
        let tables = self.values.allocation_size() + self.pairs.bytes();
        tables + self.bytes.capacity() + self.ends.capacity() * size_of::<usize>()
    }

    /// The memory that the values of [`Self::by_group`] would take.
    pub fn grouped_bytes(&self) -> usize {
        self.pair_bytes
    }

    /// The number of distinct values in each of the first `count` groups.
    pub fn sizes(&self, count: usize) -> Vec<i64> {
        let mut sizes = vec![0; count];
        self.pairs.iter().map(|pair| pair.group as usize).filter(|at| *at < count).for_each(|at| sizes[at] += 1);
        sizes
    }

    /// The values of the first `count` groups.
    ///
    /// # Errors
    /// When they are too many for an array of lists.
    pub fn by_group(&self, count: usize) -> Result<GroupedCounts, ArrowError> {
        let (offsets, mut next) = group_offsets(self.pairs.iter().map(|pair| pair.group as usize), count)?;
        let mut pairs = vec![Pair::default(); total(&offsets)];
        for pair in self.pairs.iter() {
            if let Some(at) = next.get_mut(pair.group as usize) {
                (pairs[*at], *at) = (*pair, *at + 1);
            }
        }
        // The order of a hash table differs from run to run.
        for group in offsets.windows(2) {
            pairs[group[0].as_usize()..group[1].as_usize()].sort_unstable_by_key(|pair| pair.value);
        }
        let value = |pair: &Pair| value(&self.bytes, &self.ends, pair.value);
        let ends = OffsetBuffer::<i64>::from_lengths(pairs.iter().map(|pair| value(pair).len()));
        let mut bytes = Vec::with_capacity(ends[ends.len() - 1].as_usize());
        pairs.iter().for_each(|pair| bytes.extend_from_slice(value(pair)));
        let values = LargeBinaryArray::try_new(ends, bytes.into(), None)?;
        Ok(GroupedCounts { offsets, values, counts: pairs.iter().map(|pair| pair.count).collect() })
    }

    /// Forgets the first `count` groups. The others move up.
    ///
    /// # Errors
    /// As [`Self::add_rows`].
    pub fn remove_first(&mut self, count: usize) -> Result<(), ArrowError> {
        let old = mem::take(self);
        let mut rest: Vec<&Pair> = old.pairs.iter().filter(|pair| pair.group as usize >= count).collect();
        rest.sort_unstable_by_key(|pair| pair.value);
        let (groups, counts): (Vec<usize>, Vec<i64>) =
            rest.iter().map(|pair| (pair.group as usize - count, pair.count)).unzip();
        self.add(|row| value(&old.bytes, &old.ends, rest[row].value), &groups, None, Some(&counts)).map(drop)
    }

    fn add<'a>(
        &mut self,
        value: impl Fn(usize) -> &'a [u8],
        groups: &[usize],
        selection: Option<&NullBuffer>,
        counts: Option<&[i64]>,
    ) -> Result<Vec<usize>, ArrowError> {
        // Two loops, so that each can wait for several places of its table at once.
        let (mut rows, mut pairs) = (Vec::with_capacity(groups.len()), Vec::with_capacity(groups.len()));
        for row in (0..groups.len()).filter(|row| selection.is_none_or(|selection| selection.is_valid(*row))) {
            let count = counts.map_or(1, |counts| counts[row]);
            if count > 0 {
                pairs.push(Pair { group: narrow(groups[row])?, value: self.intern(value(row))?, count });
                rows.push(row);
            }
        }
        let mut new = Vec::new();
        self.pairs.add(&pairs, |at, known| match known {
            Some(known) => known.count += pairs[at].count,
            None => new.push(rows[at]),
        });
        self.pair_bytes += new.iter().map(|row| value(*row).len()).sum::<usize>();
        Ok(new)
    }

    fn intern(&mut self, bytes: &[u8]) -> Result<u32, ArrowError> {
        let tag = u32::try_from(self.hasher.hash_one(bytes) >> 32).unwrap_or_default();
        // The table takes its places from the low bits, and compares the high ones.
        let hash = |tag: u32| u64::from(tag).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let is_same = |known: &(u32, u32)| known.0 == tag && value(&self.bytes, &self.ends, known.1) == bytes;
        match self.values.entry(hash(tag), is_same, |known| hash(known.0)) {
            Entry::Occupied(known) => Ok(known.get().1),
            Entry::Vacant(place) => {
                let number = narrow(self.ends.len())?;
                place.insert((tag, number));
                self.bytes.extend_from_slice(bytes);
                self.ends.push(self.bytes.len());
                Ok(number)
            }
        }
    }
}

fn value<'a>(bytes: &'a [u8], ends: &[usize], number: u32) -> &'a [u8] {
    let number = number as usize;
    &bytes[number.checked_sub(1).map_or(0, |before| ends[before])..ends[number]]
}

fn narrow(number: usize) -> Result<u32, ArrowError> {
    u32::try_from(number).map_err(|_| ArrowError::OffsetOverflowError(number))
}
