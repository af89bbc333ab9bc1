//! The number of each key. Pure.

use arrow::array::{Array, ArrayRef, AsArray, StringViewArray};
use arrow::datatypes::DataType;
use arrow::error::ArrowError;

use super::lanes::{self, LANES, Lane};
use super::packing::Packing;
use super::texts::Texts;
use crate::prefetch::{self, CHUNK_ROWS};
use crate::views::without_views;

/// So the number of a group fits into a slot.
const MOST_GROUPS: usize = 1 << 29;
/// Keys are indexes of an array while it has at most so many slots for each group and each row of the batch.
const DIRECT_SLOTS: usize = 32;
/// Such an array has keys of so many bits at most.
const DIRECT_BITS: u32 = 26;
/// All lists of texts but the longest may have so many together. With several long lists, one search for the whole row is less work.
const OTHER_TEXTS: usize = 1 << 12;
/// `2^64` divided by the golden ratio.
pub(super) const SPREAD: u64 = 0x9E37_79B9_7F4A_7C15;

/// Numbers keys from 0 on, in the order in which they first come. NULL is a key like any other.
#[derive(Debug)]
pub struct Groups {
    kinds: Vec<DataType>,
    /// For each column, its list of texts from the first long one on.
    texts: Vec<Option<Texts>>,
    packing: Packing,
    /// The keys by their numbers.
    keys: Vec<u64>,
    /// The number of a group plus one, or 0. There are none, or a power of two.
    slots: Vec<u32>,
    /// Whether a key is the index of its slot. Otherwise the search for it begins at its hash.
    is_direct: bool,
    /// Of the `Utf8` strings of all groups. Unlike views, such a column has a copy for each group that repeats a string.
    string_bytes: usize,
}

impl Groups {
    /// For keys with columns of these types.
    pub fn new(kinds: Vec<DataType>) -> Self {
        let packing = Packing::around(&vec![Lane::new(); kinds.len() * LANES]);
        let texts = kinds.iter().map(|_| None).collect();
        Self { kinds, texts, packing, keys: Vec::new(), slots: Vec::new(), is_direct: false, string_bytes: 0 }
    }

    /// How many groups there are.
    pub fn count(&self) -> usize {
        self.keys.len() / self.packing.width
    }

    /// How many bits a key takes.
    pub fn bits(&self) -> u32 {
        self.packing.bits
    }

    /// The memory that it holds, and the strings that [`Self::into_columns`] will copy.
    pub fn bytes(&self) -> usize {
        let texts: usize = self.texts.iter().flatten().map(Texts::bytes).sum();
        texts + self.string_bytes + self.keys.capacity() * size_of::<u64>() + self.slots.capacity() * size_of::<u32>()
    }

    /// The group of each row. `None`, and the groups stay as they are, for other types, for too many groups, and for too many
    /// different texts in columns that have one of more than 12 bytes.
    pub fn number(&mut self, columns: &[ArrayRef]) -> Option<Vec<usize>> {
        let rows = columns.first()?.len();
        let room = self.count() + rows;
        if room > MOST_GROUPS || !columns.iter().map(|column| column.data_type()).eq(&self.kinds) {
            return None;
        }
        let mut split = Vec::with_capacity(columns.len() * LANES);
        for (index, column) in columns.iter().enumerate() {
            split.extend(self.split(index, column.as_ref())?);
        }
        let keys = match self.packing.pack(&split, rows) {
            Some(keys) => keys,
            None => self.widen(&split, rows)?,
        };
        if self.slots.is_empty() || (!self.is_direct && self.slots.len() < room * 2) {
            self.make_room(room);
        }
        let known = self.count();
        let numbers = self.find(&keys);
        if self.count() > known {
            self.string_bytes += new_string_bytes(columns, &numbers, known);
        }
        Some(numbers)
    }

    /// The keys by their numbers.
    ///
    /// # Errors
    /// For a type that is no key.
    pub fn into_columns(self) -> Result<Vec<ArrayRef>, ArrowError> {
        let rows = self.count();
        drop(self.slots);
        let split = self.packing.unpack(&self.keys);
        let mut columns = Vec::with_capacity(self.kinds.len());
        for ((kind, texts), own) in self.kinds.iter().zip(self.texts).zip(split.chunks(LANES)) {
            let stored = if *kind == DataType::Utf8 { &DataType::Utf8View } else { kind };
            let column = match texts {
                Some(texts) => texts.join(own, rows)?,
                None => lanes::join(stored, own, rows)?,
            };
            columns.push(if stored == kind { column } else { without_views(column.as_string_view())? });
        }
        Ok(columns)
    }

    /// The lanes of the column at `index`.
    fn split(&mut self, index: usize, column: &dyn Array) -> Option<[Lane; LANES]> {
        if self.texts[index].is_none()
            && let Some(found) = lanes::split(column)
        {
            return Some(found);
        }
        if let Some(strings) = column.as_string_opt::<i32>() {
            return self.split(index, &StringViewArray::from(strings));
        }
        column.as_string_view_opt()?;
        if self.texts[index].is_none() {
            self.list_texts(index)?;
        }
        let found = self.texts[index].as_mut()?.split(column)?;
        let counts = self.texts.iter().flatten().map(Texts::count);
        let others = counts.clone().sum::<usize>() - counts.max()?;
        (others <= OTHER_TEXTS).then_some(found)
    }

    /// Gives the column at `index` a list. The known keys get numbers in the place of its texts.
    fn list_texts(&mut self, index: usize) -> Option<()> {
        let (rows, mut known, mut texts) = (self.count(), self.packing.unpack(&self.keys), Texts::new());
        let own = known.chunks_mut(LANES).nth(index)?;
        let column = lanes::join(&DataType::Utf8View, own, rows).ok()?;
        own.swap_with_slice(&mut texts.split(column.as_ref())?);
        let packing = Packing::around(&known);
        self.keys = packing.pack(&known, rows)?;
        self.packing = packing;
        self.slots = Vec::new();
        self.texts[index] = Some(texts);
        Some(())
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
        // The old slots go first, so that both are never in memory together.
        self.slots = Vec::new();
        self.slots = vec![0; slots];
        self.keys.reserve((groups * self.packing.width).saturating_sub(self.keys.len()));
        let (width, mut number) = (self.packing.width, 0);
        for keys in self.keys.chunks(CHUNK_ROWS * width) {
            let places = if self.is_direct { direct_places(keys) } else { hashed_places(keys, width, slots) };
            prefetch::load(&self.slots, places.iter().copied());
            for mut at in places {
                while self.slots[at] != 0 {
                    at = (at + 1) & (slots - 1);
                }
                number += 1;
                self.slots[at] = number;
            }
        }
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

/// The bytes of the `Utf8` strings in the first row of each group from the number `known` on.
fn new_string_bytes(columns: &[ArrayRef], numbers: &[usize], known: usize) -> usize {
    let mut bytes = 0;
    for strings in columns.iter().filter_map(|column| column.as_string_opt::<i32>()) {
        let mut next = known;
        for (number, length) in numbers.iter().zip(strings.offsets().lengths()) {
            if *number == next {
                bytes += length;
                next += 1;
            }
        }
    }
    bytes
}

#[expect(clippy::cast_possible_truncation, reason = "DIRECT_BITS is the limit")]
fn direct_places(keys: &[u64]) -> Vec<usize> {
    keys.iter().map(|key| *key as usize).collect()
}

/// Where the search for each key begins among so many slots.
#[expect(clippy::cast_possible_truncation, reason = "hashes are cut on purpose")]
#[inline(always)]
fn hashed_places(keys: &[u64], width: usize, slots: usize) -> Vec<usize> {
    let shift = u64::BITS - slots.trailing_zeros();
    let mix = |hash: u64, word: &u64| {
        let product = u128::from(hash ^ *word) * u128::from(SPREAD);
        (product as u64) ^ ((product >> 64) as u64)
    };
    keys.chunks_exact(width).map(|key| (key.iter().fold(SPREAD, mix).wrapping_mul(SPREAD) >> shift) as usize).collect()
}

#[expect(clippy::cast_possible_truncation, reason = "MOST_GROUPS is the limit")]
fn find_directly(slots: &mut [u32], known: &mut Vec<u64>, keys: &[u64]) -> Vec<usize> {
    let mut numbers = direct_places(keys);
    for numbers in numbers.chunks_mut(CHUNK_ROWS) {
        prefetch::load(slots, numbers.iter().copied());
        for number in numbers {
            let slot = &mut slots[*number];
            if *slot == 0 {
                known.push(*number as u64);
                *slot = known.len() as u32;
            }
            *number = *slot as usize - 1;
        }
    }
    numbers
}

/// At most half of the slots are taken, so each search ends.
#[expect(clippy::cast_possible_truncation, reason = "MOST_GROUPS is the limit")]
#[inline(always)]
fn find_by_hash(slots: &mut [u32], known: &mut Vec<u64>, keys: &[u64], width: usize) -> Vec<usize> {
    let (last, mut numbers) = (slots.len() - 1, hashed_places(keys, width, slots.len()));
    for (numbers, keys) in numbers.chunks_mut(CHUNK_ROWS).zip(keys.chunks(CHUNK_ROWS * width)) {
        prefetch::load(slots, numbers.iter().copied());
        prefetch::load(known, numbers.iter().map(|at| (slots[*at] as usize).saturating_sub(1) * width));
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
    }
    numbers
}
