//! One row for each group: the first, the last, or the one with the least or greatest key. Pure.

use std::cmp::Ordering;
use std::mem;

use arrow::array::{Array, ArrayRef, BooleanArray, UInt64Array, new_null_array};
use arrow::buffer::{BooleanBuffer, NullBuffer};
use arrow::compute::{interleave, take};
use arrow::datatypes::DataType;
use arrow::error::ArrowError;
use arrow::row::{RowConverter, Rows, SortField};

use crate::prefetch;
use crate::top_rows::{PREFIX_BYTES, prefix};
use crate::views::copy_strings;

/// Beaten rows are dropped when they may take more than this, and more than the others.
const MIN_GARBAGE_BYTES: usize = 16 << 10;

/// Which row of a group is kept. The key is the last column, and of equal keys the last one wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Choice {
    First,
    Last,
    Least,
    Greatest,
}

/// The best rows so far. They are copied, so no batch is kept.
#[derive(Debug)]
pub struct BestRows {
    choice: Choice,
    types: Vec<DataType>,
    converter: Option<RowConverter>,
    /// The chunk and the row of each group. The first chunk is one row of NULL, for groups without a row.
    slots: Vec<(usize, usize)>,
    /// The first bytes of each group's key, which decide most comparisons.
    prefixes: Vec<u128>,
    chunks: Vec<Chunk>,
    chunk_bytes: usize,
    /// What `chunk_bytes` was when no row was beaten.
    compact_bytes: usize,
}

#[derive(Debug)]
struct Chunk {
    columns: Vec<ArrayRef>,
    /// Made when a key first ties with the prefix of one of them.
    keys: Option<Rows>,
}

impl BestRows {
    /// No rows yet.
    ///
    /// # Errors
    /// When Arrow's row format does not have the type of the key.
    pub fn new(choice: Choice, types: Vec<DataType>) -> Result<Self, ArrowError> {
        let key = types.last().filter(|_| matches!(choice, Choice::Least | Choice::Greatest));
        let converter = key.map(|key| RowConverter::new(vec![SortField::new(key.clone())])).transpose()?;
        let nulls = Chunk { columns: types.iter().map(|kind| new_null_array(kind, 1)).collect(), keys: None };
        let (slots, prefixes, chunks) = (Vec::new(), Vec::new(), vec![nulls]);
        Ok(Self { choice, types, converter, slots, prefixes, chunks, chunk_bytes: 0, compact_bytes: 0 })
    }

    /// Those of the columns.
    pub fn types(&self) -> &[DataType] {
        &self.types
    }

    /// `groups` has the group of each row, below `count`. Rows that are NULL in `selection` are left out.
    ///
    /// # Errors
    /// When the columns do not have the types given to [`Self::new`].
    pub fn add(
        &mut self,
        columns: &[ArrayRef],
        groups: &[usize],
        selection: Option<&NullBuffer>,
        count: usize,
    ) -> Result<(), ArrowError> {
        self.slots.resize(count, (0, 0));
        let (keys, this, mut changed) = (self.encode(columns)?, self.chunks.len(), Vec::new());
        self.prefixes.resize(if keys.is_some() { count } else { 0 }, 0);
        let contenders = self.contenders(keys.as_ref(), groups, selection);
        prefetch::load(&self.slots, contenders.iter().map(|row| groups[*row]));
        for row in contenders {
            let group = groups[row];
            let wins = match &keys {
                Some(keys) => self.take_lead(keys, row, group)?,
                None => self.choice == Choice::Last || self.slots[group].0 == 0,
            };
            if wins && mem::replace(&mut self.slots[group], (this, row)).0 != this {
                changed.push(group);
            }
        }
        if changed.is_empty() {
            return Ok(());
        }
        let rows = changed.iter().enumerate().map(|(at, group)| mem::replace(&mut self.slots[*group].1, at) as u64);
        let rows = UInt64Array::from_iter_values(rows);
        self.push(columns.iter().map(|column| take(column, &rows, None)).collect::<Result<_, _>>()?)?;
        if self.chunk_bytes > 2 * self.compact_bytes + size_of_val(self.slots.as_slice()) + MIN_GARBAGE_BYTES {
            self.compact()?;
        }
        Ok(())
    }

    /// The memory that it takes.
    pub fn bytes(&self) -> usize {
        self.chunk_bytes + self.slots.capacity() * size_of::<(usize, usize)>() + self.prefixes.capacity() * PREFIX_BYTES
    }

    /// The columns of each group's row, and whether it has one. Without, they are NULL.
    ///
    /// # Errors
    /// When the values are too large for one array.
    pub fn rows(&self) -> Result<(Vec<ArrayRef>, BooleanArray), ArrowError> {
        let column = |at: usize| {
            let parts: Vec<&dyn Array> = self.chunks.iter().map(|chunk| chunk.columns[at].as_ref()).collect();
            interleave(&parts, &self.slots)
        };
        let has_row: Vec<bool> = self.slots.iter().map(|(chunk, _)| *chunk > 0).collect();
        Ok(((0..self.types.len()).map(column).collect::<Result<_, _>>()?, has_row.into()))
    }

    /// The rows that the best ones before this batch do not beat. No branch depends on a group, so many are loaded at once.
    fn contenders(&self, keys: Option<&Rows>, groups: &[usize], selection: Option<&NullBuffer>) -> Vec<usize> {
        let mut contends = match keys {
            Some(keys) => {
                let starts: Vec<u128> = keys.iter().map(|key| self.rank(key.data())).collect();
                BooleanBuffer::collect_bool(groups.len(), |row| starts[row] >= self.prefixes[groups[row]])
            }
            None if self.choice == Choice::Last => BooleanBuffer::new_set(groups.len()),
            None => BooleanBuffer::collect_bool(groups.len(), |row| self.slots[groups[row]].0 == 0),
        };
        if let Some(selection) = selection {
            contends = &contends & selection.inner();
        }
        contends.set_indices().collect()
    }

    /// The prefix of a key, such that the greater one wins.
    #[inline]
    fn rank(&self, key: &[u8]) -> u128 {
        if self.choice == Choice::Least { !prefix(key) } else { prefix(key) }
    }

    /// Whether the row beats the best one of its group. Then the group has its prefix.
    #[inline]
    fn take_lead(&mut self, keys: &Rows, row: usize, group: usize) -> Result<bool, ArrowError> {
        let key = keys.row(row).data();
        let start = self.rank(key);
        // A group without a row has the least of all prefixes, and loses a tie.
        let order = match start.cmp(&self.prefixes[group]) {
            Ordering::Equal if key.len() > PREFIX_BYTES && self.slots[group].0 > 0 => {
                let order = self.compare_whole(keys, row, group)?;
                if self.choice == Choice::Least { order.reverse() } else { order }
            }
            order => order,
        };
        if order.is_ge() {
            self.prefixes[group] = start;
        }
        Ok(order.is_ge())
    }

    fn compare_whole(&mut self, keys: &Rows, row: usize, group: usize) -> Result<Ordering, ArrowError> {
        let (chunk, best) = self.slots[group];
        if self.chunks.get(chunk).is_some_and(|chunk| chunk.keys.is_none()) {
            let encoded = self.encode(&self.chunks[chunk].columns)?;
            self.chunk_bytes += encoded.as_ref().map_or(0, Rows::size);
            self.chunks[chunk].keys = encoded;
        }
        let best_keys = self.chunks.get(chunk).and_then(|chunk| chunk.keys.as_ref()).unwrap_or(keys);
        Ok(keys.row(row).cmp(&best_keys.row(best)))
    }

    fn compact(&mut self) -> Result<(), ArrowError> {
        let (columns, _) = self.rows()?;
        self.chunks.truncate(1);
        self.chunk_bytes = 0;
        self.push(columns)?;
        self.compact_bytes = self.chunk_bytes;
        for (group, slot) in self.slots.iter_mut().enumerate().filter(|(_, slot)| slot.0 > 0) {
            *slot = (1, group);
        }
        Ok(())
    }

    fn push(&mut self, columns: Vec<ArrayRef>) -> Result<(), ArrowError> {
        let columns: Vec<ArrayRef> = columns.iter().map(copy_strings).collect::<Result<_, _>>()?;
        self.chunk_bytes += columns.iter().map(|column| column.get_array_memory_size()).sum::<usize>();
        self.chunks.push(Chunk { columns, keys: None });
        Ok(())
    }

    fn encode(&self, columns: &[ArrayRef]) -> Result<Option<Rows>, ArrowError> {
        let key = &columns[columns.len().saturating_sub(1)..];
        self.converter.as_ref().map(|converter| converter.convert_columns(key)).transpose()
    }
}
