//! Decodes values of a fixed width in Parquet's encoding `PLAIN`, of data pages and dictionaries. Pure.

use std::sync::Arc;

use arrow::array::{ArrayData, ArrayRef, BooleanArray, BooleanBufferBuilder, make_array};
use arrow::buffer::Buffer;
use arrow::datatypes::{ArrowNativeType, DataType};
use arrow::error::Result;

use super::truncated;
use crate::simd::vectorize;

/// The Julian day of 1970-01-01.
const EPOCH_DAY: i64 = 2_440_588;
const DAY_MICROS: i64 = 86_400_000_000;

/// The physical types whose values have a fixed width.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FixedType {
    /// One bit each.
    Boolean,
    /// `INT32` and `FLOAT`.
    Bits32,
    /// `INT64` and `DOUBLE`.
    Bits64,
    /// Nanoseconds of a day, and its Julian number. They are read as microseconds.
    Int96,
    /// Decimals of 1 to 16 bytes, the highest first.
    Bytes(usize),
}

/// The values of a page that have not been read yet. NULL is not among them.
pub struct PlainDecoder {
    bytes: Buffer,
    /// In bits for booleans, and otherwise in bytes.
    position: usize,
    physical: FixedType,
    data_type: DataType,
}

impl PlainDecoder {
    /// `data_type` is what the file's schema says that the values mean.
    pub fn new(bytes: Buffer, physical: FixedType, data_type: DataType) -> Self {
        Self { bytes, position: 0, physical, data_type }
    }

    pub(super) fn read(&mut self, count: usize) -> Result<ArrayRef> {
        let start = self.position;
        self.skip(count)?;
        let bytes = self.bytes.get(start..self.position).unwrap_or_default();
        let values = match (self.physical, &self.data_type) {
            (FixedType::Boolean, _) => {
                // A slice would keep the whole page in the cache of columns.
                let mut bits = BooleanBufferBuilder::new(count);
                bits.append_packed_range(start..self.position, &self.bytes);
                return Ok(Arc::new(BooleanArray::new(bits.finish(), None)));
            }
            (FixedType::Bits32, DataType::Int8) => convert(bytes, |[low, _, _, _]| i8::from_le_bytes([low])),
            (FixedType::Bits32, DataType::Int16) => convert(bytes, |[low, high, _, _]| i16::from_le_bytes([low, high])),
            (FixedType::Bits32, DataType::Decimal128(..)) => {
                convert(bytes, |value| i128::from(i32::from_le_bytes(value)))
            }
            (FixedType::Bits32, _) => convert(bytes, i32::from_le_bytes),
            (FixedType::Bits64, DataType::Decimal128(..)) => {
                convert(bytes, |value| i128::from(i64::from_le_bytes(value)))
            }
            (FixedType::Bits64, _) => convert(bytes, i64::from_le_bytes),
            (FixedType::Int96, _) => convert(bytes, int96_micros),
            (FixedType::Bytes(width), _) => big_endian(bytes, width.max(1)),
        };
        Ok(make_array(ArrayData::try_new(self.data_type.clone(), count, None, 0, vec![values], Vec::new())?))
    }

    pub(super) fn skip(&mut self, count: usize) -> Result<()> {
        let bytes = self.bytes.len();
        let (width, end) = match self.physical {
            FixedType::Boolean => (1, bytes * 8),
            FixedType::Bits32 => (4, bytes),
            FixedType::Bits64 => (8, bytes),
            FixedType::Int96 => (12, bytes),
            FixedType::Bytes(width) => (width, bytes),
        };
        self.position = self.position.saturating_add(count.saturating_mul(width));
        if self.position > end { Err(truncated()) } else { Ok(()) }
    }
}

fn convert<const WIDTH: usize, T: ArrowNativeType>(bytes: &[u8], value: impl Fn([u8; WIDTH]) -> T) -> Buffer {
    vectorize!(bytes.as_chunks().0.iter().map(|bytes| value(*bytes)).collect::<Vec<T>>()).into()
}

fn int96_micros([nanos @ .., a, b, c, d]: [u8; 12]) -> i64 {
    let days = i64::from(i32::from_le_bytes([a, b, c, d])) - EPOCH_DAY;
    days.wrapping_mul(DAY_MICROS).wrapping_add(i64::from_le_bytes(nanos) / 1_000)
}

fn big_endian(bytes: &[u8], width: usize) -> Buffer {
    const WIDEST: usize = size_of::<i128>();
    // Each value is loaded with the bytes that follow it, and the shift extends its sign.
    let (padded, shift) = ([bytes, &[0; WIDEST - 1]].concat(), 8 * WIDEST.saturating_sub(width));
    let value = |window: &[u8]| window.first_chunk().map_or(0, |bytes| i128::from_be_bytes(*bytes) >> shift);
    padded.windows(WIDEST).step_by(width).map(value).collect::<Vec<i128>>().into()
}
