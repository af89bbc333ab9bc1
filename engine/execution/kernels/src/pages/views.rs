//! Texts as Arrow's views: their bytes, their plain encoding and their bounds. Pure.
//!
//! A view begins with four bytes of length. A short text follows with zeros behind it. A long one is given by its first four
//! bytes, its buffer and its offset.

use std::cmp::Ordering;

use arrow::array::ByteView;
use arrow::buffer::Buffer;

use crate::INLINE_BYTES;

#[inline]
pub(super) fn length(view: u128) -> usize {
    ByteView::from(view).length as usize
}

/// The text of a view that does not hold it.
#[inline]
pub(super) fn long_text(view: u128, buffers: &[Buffer]) -> Option<&[u8]> {
    if length(view) <= INLINE_BYTES {
        return None;
    }
    let ByteView { buffer_index, offset, .. } = ByteView::from(view);
    buffers.get(buffer_index as usize)?.as_slice().get(offset as usize..offset as usize + length(view))
}

/// Appends the text in Parquet's encoding `PLAIN`: its length and its bytes, which is how the view of a short one begins.
#[inline]
pub(super) fn append_plain(view: u128, buffers: &[Buffer], out: &mut Vec<u8>) {
    if let Some(text) = long_text(view, buffers) {
        out.extend_from_slice(&ByteView::from(view).length.to_le_bytes());
        out.extend_from_slice(text);
    } else {
        let end = out.len() + 4 + length(view);
        out.extend_from_slice(&view.to_le_bytes());
        out.truncate(end);
    }
}

/// As `cmp`, whose call takes longer than the few words in which two strings mostly differ.
#[inline]
pub(super) fn compare(one: &[u8], other: &[u8]) -> Ordering {
    let shared = one.len().min(other.len());
    let (one_start, other_start) = (one.get(..shared).unwrap_or(one), other.get(..shared).unwrap_or(other));
    let Some(last) = one_start.last_chunk::<8>().zip(other_start.last_chunk::<8>()) else { return one.cmp(other) };
    let (mine, theirs) =
        one_start.as_chunks::<8>().0.iter().zip(other_start.as_chunks().0).find(|(a, b)| a != b).unwrap_or(last);
    u64::from_be_bytes(*mine).cmp(&u64::from_be_bytes(*theirs)).then(one.len().cmp(&other.len()))
}

/// The least and the greatest of some texts.
#[derive(Debug, Default)]
pub(super) struct TextBounds {
    texts: Option<(Vec<u8>, Vec<u8>)>,
    /// The first four bytes of both as numbers. They show of most texts that these lie in between.
    prefixes: (u32, u32),
}

impl TextBounds {
    #[inline]
    pub(super) fn see(&mut self, view: u128, buffers: &[Buffer]) {
        let prefix = ByteView::from(view).prefix.swap_bytes();
        if prefix <= self.prefixes.0 || prefix >= self.prefixes.1 {
            self.widen(view, prefix, buffers);
        }
    }

    fn widen(&mut self, view: u128, prefix: u32, buffers: &[Buffer]) {
        let inline = view.to_le_bytes();
        let text = long_text(view, buffers).or(inline.get(4..4 + length(view))).unwrap_or_default();
        let Some((least, greatest)) = &mut self.texts else {
            *self = Self { texts: Some((text.to_vec(), text.to_vec())), prefixes: (prefix, prefix) };
            return;
        };
        if prefix >= self.prefixes.1 && compare(text, greatest).is_gt() {
            text.clone_into(greatest);
            self.prefixes.1 = prefix;
        } else if prefix <= self.prefixes.0 && compare(text, least).is_lt() {
            text.clone_into(least);
            self.prefixes.0 = prefix;
        }
    }

    pub(super) fn finish(self) -> Option<(String, String)> {
        let (least, greatest) = self.texts?;
        String::from_utf8(least).ok().zip(String::from_utf8(greatest).ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_compare_as_their_bytes_wherever_they_differ() {
        let with =
            |length: usize, at: usize| Vec::from_iter((0..length).map(|byte| if byte == at { 0xc3 } else { b'a' }));
        let strings: Vec<Vec<u8>> = (0..20).flat_map(|length| (0..=length).map(move |at| with(length, at))).collect();
        for one in &strings {
            assert!(strings.iter().all(|other| compare(one, other) == one.cmp(other)), "{one:?}");
        }
    }
}
