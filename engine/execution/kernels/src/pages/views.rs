//! Texts as Arrow's views: their bytes, their plain encoding and their bounds. Pure.
//!
//! A view begins with four bytes of length. A short text follows with zeros behind it. A long one is given by its first four
//! bytes, its buffer and its offset.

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
            self.compare(view, prefix, buffers);
        }
    }

    fn compare(&mut self, view: u128, prefix: u32, buffers: &[Buffer]) {
        let inline = view.to_le_bytes();
        let text = long_text(view, buffers).or(inline.get(4..4 + length(view))).unwrap_or_default();
        let Some((least, greatest)) = &mut self.texts else {
            *self = Self { texts: Some((text.to_vec(), text.to_vec())), prefixes: (prefix, prefix) };
            return;
        };
        if prefix >= self.prefixes.1 && text > greatest.as_slice() {
            text.clone_into(greatest);
            self.prefixes.1 = prefix;
        } else if prefix <= self.prefixes.0 && text < least.as_slice() {
            text.clone_into(least);
            self.prefixes.0 = prefix;
        }
    }

    pub(super) fn finish(self) -> Option<(String, String)> {
        let (least, greatest) = self.texts?;
        String::from_utf8(least).ok().zip(String::from_utf8(greatest).ok())
    }
}
