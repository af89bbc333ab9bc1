//! Loads places of a large table before they are searched. Pure.
//!
//! A search branches on what it finds, so the processor waits for one cache miss after the other. A loop of nothing but loads waits
//! for dozens at once. Safe code has no instruction for a prefetch.

use std::hint::black_box;
use std::ops::Range;

use arrow::array::{ByteView, StringViewArray};

use crate::INLINE_BYTES;

/// The lines of so many searches stay in the first two levels of the cache.
pub(crate) const CHUNK_ROWS: usize = 512;
/// A smaller table is in the cache anyway.
const MIN_BYTES: usize = 64 << 10;

/// Loads these places, if the table is large.
#[inline]
pub(crate) fn load<T: Copy>(table: &[T], places: impl Iterator<Item = usize>) {
    if size_of_val(table) >= MIN_BYTES {
        places.filter_map(|place| table.get(place)).for_each(|value| _ = black_box(*value));
    }
}

/// Loads the first byte of each long string of these rows. After a join they lie anywhere.
#[inline]
pub(crate) fn load_strings(column: &StringViewArray, rows: Range<usize>) {
    let buffers = column.data_buffers();
    if buffers.iter().map(|buffer| buffer.len()).sum::<usize>() < MIN_BYTES {
        return;
    }
    for view in column.views()[rows].iter().map(|view| ByteView::from(*view)) {
        let buffer = buffers.get(view.buffer_index as usize).filter(|_| view.length as usize > INLINE_BYTES);
        black_box(buffer.and_then(|bytes| bytes.get(view.offset as usize)).copied());
    }
}
