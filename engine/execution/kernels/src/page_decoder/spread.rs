//! Moves the values of a page to the rows that are not NULL. Pure.

use arrow::buffer::NullBuffer;

use crate::simd::vectorize;

/// Rows of one byte of a bitmap.
const GROUP: usize = 8;

/// For each byte, which of the group's values each row gets. A NULL has [`GROUP`].
const SOURCES: [[u8; GROUP]; 256] = sources();

/// `rows` begins with a value for each row that is not NULL. Moves them to their rows, and gives the others `filler`.
///
/// It has no branch for a row, because NULL is often scattered.
pub(super) fn spread(rows: &mut [u32], nulls: &NullBuffer, filler: u32) {
    let (bytes, whole) = (nulls.inner().sliced(), rows.len() / GROUP);
    // From the end, so that no value is overwritten before it has moved.
    let mut next = nulls.len() - nulls.null_count();
    for row in (whole * GROUP..rows.len()).rev() {
        next -= usize::from(nulls.is_valid(row));
        rows[row] = if nulls.is_valid(row) { rows[next] } else { filler };
    }
    let mut values = [filler; 2 * GROUP];
    vectorize!(for (group, byte) in bytes[..whole].iter().enumerate().rev() {
        let sources = &SOURCES[usize::from(*byte)];
        next -= byte.count_ones() as usize;
        values[..GROUP].copy_from_slice(&rows[next..next + GROUP]);
        let moved = sources.map(|source| values[usize::from(source) % (2 * GROUP)]);
        rows[group * GROUP..][..GROUP].copy_from_slice(&moved);
    });
}

const fn sources() -> [[u8; GROUP]; 256] {
    let (mut table, mut at) = ([[8; GROUP]; 256], 0);
    while at < 256 * GROUP {
        let (byte, row) = (at / GROUP, at % GROUP);
        if (byte >> row) & 1 == 1 {
            table[byte][row] = (byte & ((1 << row) - 1)).count_ones().to_le_bytes()[0];
        }
        at += 1;
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_value_reaches_its_row_for_every_byte_and_length() {
        let bits: NullBuffer = (0..256 * GROUP).map(|at| ((at / GROUP) >> (at % GROUP)) & 1 == 1).collect();
        for (offset, length) in [(0, bits.len()), (3, 2_000), (2_037, 11), (2_040, 7), (0, 9), (5, 0)] {
            let nulls = bits.slice(offset, length);
            let mut rows: Vec<u32> = (1..).take(length).collect();
            let mut values = 1..;
            let expected: Vec<u32> =
                nulls.iter().map(|is_valid| if is_valid { values.next().unwrap() } else { 0 }).collect();
            spread(&mut rows, &nulls, 0);
            assert_eq!(rows, expected, "{length} rows from {offset}");
        }
    }
}
