//! The first row of each key, found without sorting. Pure.

use std::hash::BuildHasher;

use arrow::array::{ArrayRef, BooleanArray, BooleanBufferBuilder, make_comparator};
use arrow::buffer::BooleanBuffer;
use arrow::compute::SortOptions;
use arrow::compute::kernels::cmp::distinct;
use arrow::error::ArrowError;
use arrow::row::{RowConverter, Rows, SortField};
use hashbrown::hash_table::Entry;
use hashbrown::{DefaultHashBuilder, HashTable};

/// Which rows come first among those with the same key. NULL is a key like any other. The earliest of equal rows wins.
#[derive(Debug)]
pub struct FirstRows {
    keys: Encoded,
    /// None when all rows of a key are equal.
    order: Option<Encoded>,
    hasher: DefaultHashBuilder,
    /// The hash of each key, and the number of its first row.
    table: HashTable<(u64, usize)>,
    is_first: BooleanBufferBuilder,
}

/// Columns as bytes that compare as their values do.
#[derive(Debug)]
struct Encoded {
    converter: RowConverter,
    rows: Rows,
}

impl Encoded {
    fn new(fields: Vec<SortField>) -> Result<Self, ArrowError> {
        let converter = RowConverter::new(fields)?;
        Ok(Self { rows: converter.empty_rows(0, 0), converter })
    }

    fn add(&mut self, columns: &[ArrayRef]) -> Result<(), ArrowError> {
        self.converter.append(&mut self.rows, columns)
    }
}

impl FirstRows {
    /// No rows yet. There must be at least one key.
    ///
    /// # Errors
    /// When Arrow's row format does not have one of the types.
    pub fn new(keys: Vec<SortField>, order: Vec<SortField>) -> Result<Self, ArrowError> {
        Ok(Self {
            keys: Encoded::new(keys)?,
            order: if order.is_empty() { None } else { Some(Encoded::new(order)?) },
            hasher: DefaultHashBuilder::default(),
            table: HashTable::new(),
            is_first: BooleanBufferBuilder::new(0),
        })
    }

    /// Adds rows behind the earlier ones. All columns have the same length.
    ///
    /// # Errors
    /// When the columns are not those given to [`Self::new`].
    pub fn add(&mut self, keys: &[ArrayRef], order: &[ArrayRef]) -> Result<(), ArrowError> {
        let start = self.keys.rows.num_rows();
        self.keys.add(keys)?;
        if let Some(encoded) = &mut self.order {
            encoded.add(order)?;
        }
        let (keys, order) = (&self.keys.rows, self.order.as_ref().map(|encoded| &encoded.rows));
        // In a loop of its own, so that the next one can wait for several places of the table at once.
        let hashes: Vec<u64> = (start..keys.num_rows()).map(|row| self.hasher.hash_one(keys.row(row).data())).collect();
        self.is_first.append_n(hashes.len(), true);
        for (row, hash) in (start..).zip(hashes) {
            let is_same = |known: &(u64, usize)| known.0 == hash && keys.row(known.1) == keys.row(row);
            match self.table.entry(hash, is_same, |known| known.0) {
                Entry::Vacant(place) => {
                    place.insert((hash, row));
                }
                Entry::Occupied(mut place) => {
                    let first = &mut place.get_mut().1;
                    let wins = order.is_some_and(|order| order.row(row) < order.row(*first));
                    let loser = if wins { std::mem::replace(first, row) } else { row };
                    self.is_first.set_bit(loser, false);
                }
            }
        }
        Ok(())
    }

    /// The memory that it takes.
    pub fn bytes(&self) -> usize {
        let order = self.order.as_ref().map_or(0, |encoded| encoded.rows.size());
        self.keys.rows.size() + order + self.table.allocation_size() + self.is_first.capacity() / 8
    }

    /// For each row that was added, whether it is the first of its key.
    pub fn finish(mut self) -> BooleanBuffer {
        self.is_first.finish()
    }
}

/// Where a new key starts. `before` is the key of the row before them.
///
/// # Errors
/// For keys that Arrow cannot compare.
pub fn run_starts(keys: &[ArrayRef], before: Option<&[ArrayRef]>, rows: usize) -> Result<BooleanArray, ArrowError> {
    if rows == 0 {
        return Ok(BooleanArray::from(Vec::<bool>::new()));
    }
    let mut is_new = before.is_none();
    for (key, before) in keys.iter().zip(before.unwrap_or_default()) {
        is_new |= make_comparator(key.as_ref(), before.as_ref(), SortOptions::default())?(0, 0).is_ne();
    }
    let mut differs = BooleanBuffer::new_unset(rows - 1);
    for key in keys {
        differs = &differs | distinct(&key.slice(0, rows - 1), &key.slice(1, rows - 1))?.values();
    }
    let mut mask = BooleanBufferBuilder::new(rows);
    mask.append(is_new);
    mask.append_buffer(&differs);
    Ok(BooleanArray::new(mask.finish(), None))
}
