//! Values as whole numbers that never contradict their order: where `a <= b`, the rank of `a` is not greater. Pure.
//!
//! Different values may have one rank. Floats are in IEEE 754's total order with one zero, and strings in that of their bytes.

use arrow::array::{Array, ArrayRef, AsArray, new_empty_array};
use arrow::buffer::BooleanBuffer;
use arrow::compute::cast;
use arrow::datatypes::{ArrowNativeType, DataType};

/// Whether [`ranks`] takes values of this type.
pub fn has_ranks(data_type: &DataType) -> bool {
    ranks(&new_empty_array(data_type), &[]).is_some()
}

/// A rank for each row, and any number for NULL. `None` for a type that has no ranks.
///
/// A string is ranked by the eight bytes behind `prefix`. Ranks can be compared only when they have the same type and prefix.
pub fn ranks(values: &ArrayRef, prefix: &[u8]) -> Option<Vec<i64>> {
    use DataType::{Date32, Date64, Decimal32, Decimal64, Duration, Int32, Int64, Time32, Time64, Timestamp};
    Some(match values.data_type() {
        DataType::Int8 => mapped::<i8>(values, i64::from),
        DataType::Int16 => mapped::<i16>(values, i64::from),
        Int32 | Date32 | Time32(_) | Decimal32(..) => mapped::<i32>(values, i64::from),
        Int64 | Date64 | Time64(_) | Decimal64(..) | Timestamp(..) | Duration(_) => mapped::<i64>(values, |rank| rank),
        DataType::UInt8 => mapped::<u8>(values, i64::from),
        DataType::UInt16 => mapped::<u16>(values, i64::from),
        DataType::UInt32 => mapped::<u32>(values, i64::from),
        DataType::UInt64 => mapped::<u64>(values, unsigned_rank),
        DataType::Float32 => mapped::<f32>(values, |value| float_rank(u64::from(value.to_bits()) << 32)),
        DataType::Float64 => mapped::<f64>(values, |value| float_rank(value.to_bits())),
        DataType::Decimal128(..) => mapped::<i128>(values, |value| float_rank((value as f64).to_bits())),
        _ => {
            let strings = as_bytes(values)?;
            strings.as_binary_view().iter().map(|string| string_rank(string.unwrap_or_default(), prefix)).collect()
        }
    })
}

/// The bytes with which all strings begin; none for other values.
pub fn common_prefix(values: &ArrayRef) -> Vec<u8> {
    let Some(strings) = as_bytes(values) else { return Vec::new() };
    let prefix = strings.as_binary_view().iter().flatten().reduce(|prefix, string| {
        let shared = prefix.iter().zip(string).take_while(|(one, other)| one == other).count();
        &prefix[..shared]
    });
    prefix.unwrap_or_default().to_vec()
}

/// Turns the order around.
pub fn reverse(ranks: &mut [i64]) {
    for rank in ranks {
        *rank = !*rank;
    }
}

/// Gives `rank` to the rows whose bit is set.
pub fn fill(ranks: &mut [i64], rows: &BooleanBuffer, rank: i64) {
    for row in rows.set_indices() {
        ranks[row] = rank;
    }
}

fn mapped<T: ArrowNativeType>(values: &ArrayRef, rank: impl Fn(T) -> i64) -> Vec<i64> {
    values.to_data().buffer::<T>(0)[..values.len()].iter().copied().map(rank).collect()
}

fn as_bytes(values: &ArrayRef) -> Option<ArrayRef> {
    use DataType::{Binary, BinaryView, LargeBinary, LargeUtf8, Utf8, Utf8View};
    let is_string = matches!(values.data_type(), Utf8 | LargeUtf8 | Utf8View | Binary | LargeBinary | BinaryView);
    if is_string { cast(values, &BinaryView).ok() } else { None }
}

fn unsigned_rank(value: u64) -> i64 {
    value.cast_signed() ^ i64::MIN
}

fn float_rank(bits: u64) -> i64 {
    let magnitude = bits.cast_signed() & i64::MAX;
    if bits.cast_signed() < 0 { -magnitude } else { magnitude }
}

fn string_rank(string: &[u8], prefix: &[u8]) -> i64 {
    let Some(rest) = string.strip_prefix(prefix) else { return if string < prefix { i64::MIN } else { i64::MAX } };
    let mut bytes = [0; 8];
    let length = rest.len().min(bytes.len());
    bytes[..length].copy_from_slice(&rest[..length]);
    unsigned_rank(u64::from_be_bytes(bytes))
}
