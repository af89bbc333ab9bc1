//! Sorts the rows of many batches at once, without merging. Pure.
//!
//! Numbers, and strings with few different values, are `packed` into as few bits as they need. From the first batch with other
//! keys on, all are `encoded` in Arrow's row format. Both give the same order.

mod encoded;
mod ordinals;
mod packed;
mod positions;
mod radix;
#[cfg(test)]
mod tests;

use arrow::array::{ArrayRef, AsArray};
use arrow::compute::SortOptions;
use arrow::datatypes::DataType;
use arrow::error::ArrowError;

use self::encoded::EncodedKeys;
use self::packed::PackedKeys;
pub use self::positions::SortedRows;
use self::positions::{MAX_ROW_BITS, POSITION_BITS};

/// The most rows of one batch.
pub const MAX_BATCH_ROWS: usize = 1 << MAX_ROW_BITS;

const MAX_BATCHES: usize = 1 << (POSITION_BITS - MAX_ROW_BITS);

/// The keys of the rows so far.
#[derive(Debug)]
pub struct SortKeys {
    options: Vec<SortOptions>,
    form: Form,
    batches: usize,
}

#[derive(Debug)]
enum Form {
    /// With the keys as they came, and the bytes of those that are computed or may have to be encoded.
    Packed {
        keys: PackedKeys,
        batches: Vec<Vec<ArrayRef>>,
        key_bytes: usize,
    },
    Encoded(EncodedKeys),
}

impl SortKeys {
    /// No rows yet. There must be at least one key.
    pub fn new(options: Vec<SortOptions>) -> Self {
        let form = Form::Packed { keys: PackedKeys::new(&options), batches: Vec::new(), key_bytes: 0 };
        Self { options, form, batches: 0 }
    }

    /// Adds the keys of one batch. `held` are arrays that the caller keeps and counts itself.
    ///
    /// # Errors
    /// For too many rows or batches, and for other types than before.
    pub fn add(&mut self, columns: &[ArrayRef], held: &[ArrayRef]) -> Result<(), ArrowError> {
        if columns.iter().any(|column| column.len() > MAX_BATCH_ROWS) || self.batches == MAX_BATCHES {
            return Err(ArrowError::InvalidArgumentError("a sort has too many rows in memory".to_owned()));
        }
        self.batches += 1;
        let (keys, batches, key_bytes) = match &mut self.form {
            Form::Encoded(keys) => return keys.add(columns),
            Form::Packed { keys, batches, key_bytes } => (keys, batches, key_bytes),
        };
        let has_same_types =
            |first: &Vec<ArrayRef>| first.iter().zip(columns).all(|(one, other)| one.data_type() == other.data_type());
        let is_packed = batches.first().is_none_or(has_same_types) && keys.add(columns).is_some();
        batches.push(columns.to_vec());
        if is_packed {
            // A change of form copies all keys so far in one step, when it is too late to spill them.
            let held: &[ArrayRef] = if columns.iter().any(may_outgrow_packing) { &[] } else { held };
            let counted = columns.iter().filter(|column| !held.iter().any(|own| ArrayRef::ptr_eq(own, column)));
            *key_bytes += counted.map(slice_bytes).sum::<usize>();
            return Ok(());
        }
        let mut encoded = EncodedKeys::new(self.options.clone());
        batches.drain(..).try_for_each(|columns| encoded.add(&columns))?;
        self.form = Form::Encoded(encoded);
        Ok(())
    }

    /// The memory that it takes while it sorts, or about what it would take if the next batch could not be packed.
    pub fn bytes(&self) -> usize {
        match &self.form {
            Form::Packed { keys, key_bytes, .. } => keys.bytes() + key_bytes,
            Form::Encoded(keys) => keys.bytes(),
        }
    }

    /// Sorts.
    ///
    /// # Errors
    /// Those of Arrow when it sorts strings.
    pub fn sort(self) -> Result<SortedRows, ArrowError> {
        match self.form {
            Form::Packed { keys, .. } => keys.sort(),
            Form::Encoded(keys) => Ok(keys.sort()),
        }
    }
}

/// Strings may become too many to rank, and decimals too large for 64 bits.
fn may_outgrow_packing(column: &ArrayRef) -> bool {
    matches!(column.data_type(), DataType::Utf8 | DataType::Utf8View | DataType::Decimal128(19.., _))
}

/// A slice has the buffers of its whole array, which must not be counted once for each slice.
fn slice_bytes(column: &ArrayRef) -> usize {
    let strings = column.as_string_view_opt().map_or(0, |strings| strings.total_buffer_bytes_used());
    column.to_data().get_slice_memory_size().unwrap_or(0) + strings
}
