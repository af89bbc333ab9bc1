//! The number of each key. Pure.

use arrow::array::ArrayRef;
use arrow::datatypes::DataType;
use arrow::error::ArrowError;

use super::lanes::{self, LANES, Lane};
use super::packing::Packing;

/// So the number of a group fits into a slot.
const MOST_GROUPS: usize = 1 << 29;
/// Keys are indexes of an array while it has at most so many slots for each group and each row of the batch.
const DIRECT_SLOTS: usize = 32;
/// Such an array has keys of so many bits at most.
const DIRECT_BITS: u32 = 26;
/// `2^64` divided by the golden ratio.
const SPREAD: u64 = 0x9E37_79B9_7F4A_7C15;

/// Numbers keys from 0 on, in the order in which they first come. NULL is a key like any other.
#[derive(Debug)]
pub struct Groups {
    kinds: Vec<DataType>,
    packing: Packing,
    /// The keys by their numbers.
    keys: Vec<u64>,
    /// The number of a group plus one, or 0. There are none, or a power of two.
    slots: Vec<u32>,
    /// Whether a key is the index of its slot. Otherwise the search for it begins at its hash.
    is_direct: bool,
}

impl Groups {
    /// For keys with columns of these types.
    pub fn new(kinds: Vec<DataType>) -> Self {
        let packing = Packing::around(&vec![Lane::new(); kinds.len() * LANES]);
        Self { kinds, packing, keys: Vec::new(), slots: Vec::new(), is_direct: false }
    }

    /// How many groups there are.
    pub fn count(&self) -> usize {
        self.keys.len() / self.packing.width
    }

    /// How many bits a key takes.
    pub fn bits(&self) -> u32 {
        self.packing.bits
    }

    /// The memory that it holds.
    pub fn bytes(&self) -> usize {
        self.keys.capacity() * size_of::<u64>() + self.slots.capacity() * size_of::<u32>()
    }

    /// The group of each row. `None`, and nothing changes, for other types, for a text of more than 12 bytes, and for too
    /// many groups.
    pub fn number(&mut self, columns: &[ArrayRef]) -> Option<Vec<usize>> {
        let rows = columns.first()?.len();
        let room = self.count() + rows;
        if room > MOST_GROUPS || !columns.iter().map(|column| column.data_type()).eq(&self.kinds) {
            return None;
        }
        let mut split = Vec::with_capacity(columns.len() * LANES);
        for column in columns {
            split.extend(lanes::split(column.as_ref())?);
        }
        let keys = match self.packing.pack(&split, rows) {
            Some(keys) => keys,
            None => self.widen(&split, rows)?,
        };
        if self.slots.is_empty() || (!self.is_direct && self.slots.len() < room * 2) {
            self.make_room(room);
        }
        Some(self.find(&keys))
    }

    /// The keys by their numbers.
    ///
    /// # Errors
    /// For a type that is no key.
    pub fn into_columns(self) -> Result<Vec<ArrayRef>, ArrowError> {
        let rows = self.count();
        drop(self.slots);
        let split = self.packing.unpack(&self.keys);
        self.kinds.iter().zip(split.chunks(LANES)).map(|(kind, own)| lanes::join(kind, own, rows)).collect()
    }

    /// Packs the known keys again, so that those of the lanes fit, too. It answers with these.
    fn widen(&mut self, split: &[Lane], rows: usize) -> Option<Vec<u64>> {
        let wider = if self.keys.is_empty() { Packing::around(split) } else { self.packing.widened(split) };
        let keys = wider.pack(split, rows)?;
        self.keys = wider.pack(&self.packing.unpack(&self.keys), self.count())?;
        self.packing = wider;
        self.slots = Vec::new();
        Some(keys)
    }

    fn make_room(&mut self, groups: usize) {
        let bits = self.packing.bits;
        self.is_direct = bits <= DIRECT_BITS && (1_usize << bits) <= groups.saturating_mul(DIRECT_SLOTS);
        let slots = if self.is_direct { 1_usize << bits } else { (groups.max(1) * 4).next_power_of_two() };
        self.slots = vec![0; slots];
        let known = std::mem::take(&mut self.keys);
        self.keys.reserve(groups * self.packing.width);
        self.find(&known);
    }

    fn find(&mut self, keys: &[u64]) -> Vec<usize> {
        let (slots, known) = (self.slots.as_mut_slice(), &mut self.keys);
        // The common widths are constants, for which the loops over words go away.
        match self.packing.width {
            _ if self.is_direct => find_directly(slots, known, keys),
            1 => find_by_hash(slots, known, keys, 1),
            2 => find_by_hash(slots, known, keys, 2),
            width => find_by_hash(slots, known, keys, width),
        }
    }
}

/// How many of the numbers are less than `limit`.
pub fn count_below(numbers: &[usize], limit: usize) -> usize {
    numbers.iter().filter(|number| **number < limit).count()
}

#[expect(clippy::cast_possible_truncation, reason = "DIRECT_BITS and MOST_GROUPS are the limits")]
fn find_directly(slots: &mut [u32], known: &mut Vec<u64>, keys: &[u64]) -> Vec<usize> {
    let mut numbers = vec![0; keys.len()];
    for (number, key) in numbers.iter_mut().zip(keys) {
        let slot = &mut slots[*key as usize];
        if *slot == 0 {
            known.push(*key);
            *slot = known.len() as u32;
        }
        *number = *slot as usize - 1;
    }
    numbers
}

/// At most half of the slots are taken, so each search ends.
#[expect(clippy::cast_possible_truncation, reason = "hashes are cut on purpose, and MOST_GROUPS is the limit")]
#[inline(always)]
fn find_by_hash(slots: &mut [u32], known: &mut Vec<u64>, keys: &[u64], width: usize) -> Vec<usize> {
    let (last, shift) = (slots.len() - 1, u64::BITS - slots.len().trailing_zeros());
    let mix = |hash: u64, word: &u64| {
        let product = u128::from(hash ^ *word) * u128::from(SPREAD);
        (product as u64) ^ ((product >> 64) as u64)
    };
    // All hashes come first, so that the processor can wait for several slots at once.
    let start = |key: &[u64]| (key.iter().fold(SPREAD, mix).wrapping_mul(SPREAD) >> shift) as usize;
    let mut numbers: Vec<usize> = keys.chunks_exact(width).map(start).collect();
    for (number, key) in numbers.iter_mut().zip(keys.chunks_exact(width)) {
        let mut at = *number;
        *number = loop {
            let Some(group) = (slots[at] as usize).checked_sub(1) else {
                let new = known.len() / width;
                known.extend_from_slice(key);
                slots[at] = new as u32 + 1;
                break new;
            };
            if known[group * width..][..width].iter().zip(key).all(|(one, other)| one == other) {
                break group;
            }
            at = (at + 1) & last;
        };
    }
    numbers
}
