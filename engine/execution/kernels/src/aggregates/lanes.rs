//! Columns of keys as integers, and back. Pure.
//!
//! A column has three lanes: the low part of its values, their high part, and 1 for NULL. Two rows have the same key
//! when they are equal in all lanes.

#![expect(clippy::cast_possible_truncation, reason = "values are cut into parts, and put together again")]

use arrow::array::{Array, ArrayData, ArrayRef, AsArray, Decimal128Array, make_array};
use arrow::buffer::{BooleanBuffer, Buffer, NullBuffer, ScalarBuffer};
use arrow::datatypes::{ArrowNativeType, DataType};
use arrow::error::ArrowError;

use crate::simd::vectorize;
use crate::{INLINE_BYTES, short_strings};

/// A number for each row. An empty lane stands for zeros.
pub(super) type Lane = Vec<i64>;

/// The lanes of a column.
pub(super) const LANES: usize = 3;

/// Whether columns of this type can be keys.
pub fn is_key_type(kind: &DataType) -> bool {
    kind.is_integer()
        || matches!(kind, DataType::Date32 | DataType::Timestamp(..) | DataType::Decimal128(..))
        || matches!(kind, DataType::Utf8 | DataType::Utf8View)
}

/// `None` for a long text, and for a type that is no key.
pub(super) fn split(column: &dyn Array) -> Option<[Lane; LANES]> {
    let data = match column.as_string_opt::<i32>() {
        // Views of strings would be checked for UTF-8 again, and numbers of the same width are not.
        Some(strings) => {
            let views = ScalarBuffer::from(Buffer::from_vec(short_strings::views(strings)?));
            Decimal128Array::new(views, strings.nulls().cloned()).into_data()
        }
        None => column.to_data(),
    };
    let is_text = matches!(column.data_type(), DataType::Utf8 | DataType::Utf8View);
    let (mut low, mut high) = match data.data_type().primitive_width() {
        _ if !is_key_type(data.data_type()) => return None,
        // The low lane has the length in four bits, and seven bytes above it.
        _ if is_text => (
            lane(&data, |view: u128| {
                ((((view >> 32) as i64) & ((1 << 56) - 1)) << 4) | i64::from((view as u32).min(15))
            }),
            rare_lane(&data, |view: u128| (view >> 88) as i64),
        ),
        Some(1) => (lane(&data, |value: i8| i64::from(value)), Lane::new()),
        Some(2) => (lane(&data, |value: i16| i64::from(value)), Lane::new()),
        Some(4) => (lane(&data, |value: i32| i64::from(value)), Lane::new()),
        Some(8) => (lane(&data, |value: i64| value), Lane::new()),
        // The low lane has a sign, so the high one is zero for small negative numbers, too.
        Some(16) => (
            lane(&data, |value: i128| value as i64),
            rare_lane(&data, |value: i128| (value.wrapping_sub(i128::from(value as i64)) >> 64) as i64),
        ),
        _ => return None,
    };
    let mut missing = Lane::new();
    if let Some(nulls) = data.nulls().filter(|nulls| nulls.null_count() > 0) {
        missing.resize(data.len(), 0);
        let are_null = !nulls.inner();
        for row in are_null.set_indices() {
            (low[row], missing[row]) = (0, 1);
            if let Some(part) = high.get_mut(row) {
                *part = 0;
            }
        }
    }
    // The sign is set when a text is too long.
    let is_long = is_text && low.iter().fold(0_i64, |found, part| found | (INLINE_BYTES as i64 - (part & 15))) < 0;
    (!is_long).then_some([low, high, missing])
}

/// The column that has these lanes.
pub(super) fn join(kind: &DataType, lanes: &[Lane], rows: usize) -> Result<ArrayRef, ArrowError> {
    let [low, high, missing] = lanes else {
        return Err(ArrowError::ComputeError(format!("expected {LANES} lanes of a key, found {}", lanes.len())));
    };
    let at = |lane: &Lane, row: usize| lane.get(row).copied().unwrap_or(0);
    let values = match kind.primitive_width() {
        Some(1) => buffer(rows, |row| at(low, row) as i8),
        Some(2) => buffer(rows, |row| at(low, row) as i16),
        Some(4) => buffer(rows, |row| at(low, row) as i32),
        Some(8) => buffer(rows, |row| at(low, row)),
        Some(_) => buffer(rows, |row| (i128::from(at(high, row)) << 64).wrapping_add(i128::from(at(low, row)))),
        None => buffer(rows, |row| {
            let (low, high) = (u128::from(at(low, row).cast_unsigned()), u128::from(at(high, row).cast_unsigned()));
            (high << 88) | ((low >> 4) << 32) | (low & 15)
        }),
    };
    let nulls = (!missing.is_empty()).then(|| BooleanBuffer::collect_bool(rows, |row| at(missing, row) == 0));
    let data = ArrayData::builder(kind.clone()).len(rows).add_buffer(values).nulls(nulls.map(NullBuffer::new));
    Ok(make_array(data.build()?))
}

fn lane<T: ArrowNativeType>(data: &ArrayData, part: impl Fn(T) -> i64) -> Lane {
    let values = &data.buffer::<T>(0)[..data.len()];
    vectorize!(values.iter().map(|value| part(*value)).collect())
}

/// A lane that has only zeros in most batches.
fn rare_lane<T: ArrowNativeType>(data: &ArrayData, part: impl Fn(T) -> i64) -> Lane {
    let values = &data.buffer::<T>(0)[..data.len()];
    let bits = vectorize!(values.iter().fold(0_i64, |bits, value| bits | part(*value)));
    if bits == 0 { Lane::new() } else { lane(data, part) }
}

fn buffer<T: ArrowNativeType>(rows: usize, value: impl Fn(usize) -> T) -> Buffer {
    Buffer::from_vec((0..rows).map(value).collect::<Vec<T>>())
}
