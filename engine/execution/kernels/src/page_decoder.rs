//! Decodes the data pages of a Parquet column that is in no list and no map, some rows at a time. Pure.
//!
//! Indices into a dictionary stay indices, so a condition is answered once for each entry, and only the rows that it keeps are
//! looked up. All errors are `ParquetError`, and mean that the page is damaged.

mod hybrid;
mod levels;
mod plain;
mod spread;

use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray, UInt32Array};
use arrow::buffer::{Buffer, NullBuffer};
use arrow::compute::take;
use arrow::error::{ArrowError, Result};

use self::hybrid::HybridDecoder;
pub use self::levels::LevelDecoder;
pub use self::plain::{FixedType, PlainDecoder};
use self::spread::spread;
use crate::simd::vectorize;

/// The rows of one page that have not been read yet.
pub struct PageDecoder {
    /// `None` in a column without NULL.
    levels: Option<LevelDecoder>,
    values: Values,
}

enum Values {
    Plain(PlainDecoder),
    Decoded(ArrayRef),
    Indices(HybridDecoder),
    Booleans(HybridDecoder),
}

impl PageDecoder {
    /// For the encoding `PLAIN`.
    pub fn plain(levels: Option<LevelDecoder>, values: PlainDecoder) -> Self {
        Self::new(levels, Values::Plain(values))
    }

    /// For a page of which all values that are not NULL are an array already.
    pub fn decoded(levels: Option<LevelDecoder>, values: ArrayRef) -> Self {
        Self::new(levels, Values::Decoded(values))
    }

    /// For `RLE_DICTIONARY`, whose first byte is the width of an index. A page of nothing but NULL may lack it.
    pub fn dictionary(levels: Option<LevelDecoder>, values: &Buffer) -> Self {
        let width = values.first().copied().unwrap_or(0);
        Self::new(levels, Values::Indices(HybridDecoder::new(values.slice(values.len().min(1)), width)))
    }

    /// For booleans in the encoding `RLE`, whose first four bytes are their length.
    pub fn booleans(levels: Option<LevelDecoder>, values: &Buffer) -> Self {
        Self::new(levels, Values::Booleans(HybridDecoder::new(values.slice(values.len().min(4)), 1)))
    }

    fn new(levels: Option<LevelDecoder>, values: Values) -> Self {
        Self { levels, values }
    }

    /// Whether it is read by [`Self::read_indices`], and not by [`Self::read_values`].
    pub fn has_indices(&self) -> bool {
        matches!(self.values, Values::Indices(_))
    }

    /// As [`LevelDecoder::last_levels`].
    pub fn last_levels(&self) -> &[u32] {
        self.levels.as_ref().map_or(&[], LevelDecoder::last_levels)
    }

    /// Passes over so many rows.
    pub fn skip(&mut self, rows: usize) -> Result<()> {
        let (count, _) = self.read_levels(rows)?;
        match &mut self.values {
            Values::Plain(values) => values.skip(count),
            Values::Decoded(values) => split_off(values, count).map(drop),
            Values::Indices(values) | Values::Booleans(values) => values.skip(count),
        }
    }

    /// Fills `indices` with those of the next rows, for a dictionary of so many `entries`. NULL gets the index after the last entry.
    /// Returns whether there is one.
    pub fn read_indices(&mut self, indices: &mut [u32], entries: u32) -> Result<bool> {
        let (count, nulls) = self.read_levels(indices.len())?;
        let (Values::Indices(decoder), Some(present)) = (&mut self.values, indices.get_mut(..count)) else {
            return Err(damaged("has no indices"));
        };
        decoder.read(present)?;
        if count > 0 && vectorize!(present.iter().fold(0, |most, index| most.max(*index))) >= entries {
            return Err(damaged("has an index beyond its dictionary"));
        }
        let Some(nulls) = nulls else { return Ok(false) };
        spread(indices, &nulls, entries);
        Ok(true)
    }

    /// The values of the next rows.
    pub fn read_values(&mut self, rows: usize) -> Result<ArrayRef> {
        let (count, nulls) = self.read_levels(rows)?;
        let present: ArrayRef = match &mut self.values {
            Values::Plain(values) => values.read(count)?,
            Values::Decoded(values) => split_off(values, count)?,
            Values::Booleans(values) => Arc::new(BooleanArray::new(values.read_bits(count)?, None)),
            Values::Indices(_) => return Err(damaged("has only indices")),
        };
        let Some(nulls) = nulls else { return Ok(present) };
        let mut positions: Vec<u32> = (0..u32::try_from(rows).map_err(|_| damaged("has too many rows"))?).collect();
        spread(&mut positions, &nulls, 0);
        take(&present, &UInt32Array::new(positions.into(), Some(nulls)), None)
    }

    /// How many of the next rows have a value, and which, unless all have one.
    fn read_levels(&mut self, rows: usize) -> Result<(usize, Option<NullBuffer>)> {
        let nulls = self.levels.as_mut().map_or(Ok(None), |levels| levels.read(rows))?;
        Ok((rows - nulls.as_ref().map_or(0, NullBuffer::null_count), nulls))
    }
}

/// Removes the first values, and returns them.
fn split_off(values: &mut ArrayRef, count: usize) -> Result<ArrayRef> {
    let rest = values.slice(count.min(values.len()), values.len().checked_sub(count).ok_or_else(truncated)?);
    Ok(std::mem::replace(values, rest).slice(0, count))
}

#[cold]
fn damaged(problem: &str) -> ArrowError {
    ArrowError::ParquetError(format!("a page {problem}"))
}

#[cold]
fn truncated() -> ArrowError {
    damaged("ends before its last value")
}
