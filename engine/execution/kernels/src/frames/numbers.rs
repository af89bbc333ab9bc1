//! Values of a fixed size as their distances from the least one, in as few whole bytes as the largest distance needs. Pure.
//!
//! The packed form is the least value, the distances, and padding of one value. With the padding, each distance is written
//! and read as a whole value, which overlaps the next ones.

use arrow::buffer::Buffer;

use crate::simd::vectorize;

/// Expands to `$body` for the integer type of `$size` bytes.
macro_rules! by_size {
    ($size:expr, $body:ident) => {
        match $size {
            1 => $body!(i8),
            2 => $body!(i16),
            4 => $body!(i32),
            8 => $body!(i64),
            _ => $body!(i128),
        }
    };
}

/// The bytes of each distance, and the packed form. `size` is 1, 2, 4, 8 or 16.
pub(super) fn pack(values: &[u8], size: usize) -> (usize, Vec<u8>) {
    macro_rules! pack {
        ($integer:ty) => {{
            const SIZE: usize = size_of::<$integer>();
            let values = values.as_chunks::<SIZE>().0;
            let (least, most) =
                vectorize!(values.iter().fold((<$integer>::MAX, <$integer>::MIN), |(least, most), value| {
                    let value = <$integer>::from_ne_bytes(*value);
                    (least.min(value), most.max(value))
                }));
            let width = SIZE - most.wrapping_sub(least).leading_zeros() as usize / 8;
            let mut packed = vec![0_u8; values.len() * width + 2 * SIZE];
            packed[..SIZE].copy_from_slice(&least.to_le_bytes());
            for (row, value) in values.iter().enumerate() {
                let distance = <$integer>::from_ne_bytes(*value).wrapping_sub(least);
                let start = SIZE + row * width;
                packed[start..start + SIZE].copy_from_slice(&distance.to_le_bytes());
            }
            (width, packed)
        }};
    }
    by_size!(size, pack)
}

/// `None` unless `packed` has `rows` distances of `width` bytes.
pub(super) fn unpack(packed: &[u8], size: usize, width: usize, rows: usize) -> Option<Buffer> {
    if width > size || packed.len() != rows.checked_mul(width)?.checked_add(2 * size)? {
        return None;
    }
    macro_rules! unpack {
        ($integer:ty) => {{
            const SIZE: usize = size_of::<$integer>();
            let read = |start: usize| {
                let mut bytes = [0_u8; SIZE];
                bytes.copy_from_slice(&packed[start..start + SIZE]);
                <$integer>::from_le_bytes(bytes)
            };
            let mut mask = [0_u8; SIZE];
            mask[..width].fill(u8::MAX);
            let (least, mask) = (read(0), <$integer>::from_le_bytes(mask));
            let mut values: Vec<$integer> = Vec::new();
            values.try_reserve_exact(rows).ok()?;
            values.extend((0..rows).map(|row| least.wrapping_add(read(SIZE + row * width) & mask)));
            Buffer::from_vec(values)
        }};
    }
    Some(by_size!(size, unpack))
}
