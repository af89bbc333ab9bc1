//! The items of arrays and the entries of maps as single columns. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, BooleanArray, UInt64Array};
use arrow::compute::filter;
use datafusion::error::Result;

use crate::call::range;

/// All items of a column of arrays or maps. Rows that are NULL have none.
pub(super) struct Entries {
    /// Where each one is in its column.
    pub(super) places: ArrayRef,
    /// The row that each one belongs to.
    pub(super) rows: UInt64Array,
    /// How many each row has.
    pub(super) lengths: Vec<usize>,
}

impl Entries {
    /// `offsets` are those of the column.
    pub(super) fn of(column: &dyn Array, offsets: &[i32]) -> Self {
        let (mut places, mut rows) = (Vec::new(), Vec::new());
        let mut lengths = Vec::with_capacity(column.len());
        for row in 0..column.len() {
            let range = range(offsets, row).filter(|_| column.is_valid(row)).unwrap_or_default();
            lengths.push(range.len());
            rows.extend(range.clone().map(|_| row));
            places.extend(range);
        }
        Self { places: Arc::new(indexes(places)), rows: indexes(rows), lengths }
    }

    /// The places of those that are wanted, and how many each row has of them.
    pub(super) fn chosen(&self, is_wanted: &BooleanArray) -> Result<(ArrayRef, Vec<usize>)> {
        let mut flags = is_wanted.iter();
        let count = |length: &usize| flags.by_ref().take(*length).filter(|flag| *flag == Some(true)).count();
        let lengths = self.lengths.iter().map(count).collect();
        Ok((filter(&self.places, is_wanted)?, lengths))
    }
}

pub(super) fn indexes(places: impl IntoIterator<Item = usize>) -> UInt64Array {
    places.into_iter().map(|place| place as u64).collect()
}
