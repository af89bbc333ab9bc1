//! The definition levels of a column that may be a field of structs. Pure.
//!
//! A row's level counts the nullable structs around the column that it has, from the outermost one, and then the value itself.

use std::ops::Range;

use arrow::buffer::NullBuffer;

use super::hybrid;

pub(super) struct Levels<'a> {
    /// The rows without a value, at whatever level.
    pub(super) nulls: Option<NullBuffer>,
    pub(super) max: u8,
    /// One for each level.
    masks: Vec<Option<&'a NullBuffer>>,
}

impl<'a> Levels<'a> {
    /// `None` when a column that is not nullable has NULL where its structs are not NULL.
    pub(super) fn new(own: Option<&'a NullBuffer>, parents: &[Option<&'a NullBuffer>], max: u8) -> Option<Self> {
        let count = |nulls: Option<&NullBuffer>| nulls.map_or(0, NullBuffer::null_count);
        let around = parents.iter().fold(None, |all, nulls| NullBuffer::union(all.as_ref(), *nulls));
        let (nulls, mut masks) = (NullBuffer::union(around.as_ref(), own), parents.to_vec());
        if usize::from(max) > parents.len() {
            masks.push(own);
        } else if count(nulls.as_ref()) > count(around.as_ref()) {
            return None;
        }
        Some(Self { nulls, max, masks })
    }

    /// Appends the level of each of these rows.
    pub(super) fn append(&self, rows: Range<usize>, out: &mut Vec<u32>) {
        let start = out.len();
        out.resize(start + rows.len(), 0);
        let levels = out.get_mut(start..).unwrap_or_default();
        for (outer, mask) in (0_u32..).zip(&self.masks) {
            match mask {
                Some(mask) => {
                    let bits = mask.inner().slice(rows.start, rows.len());
                    levels.iter_mut().zip(&bits).for_each(|(level, bit)| *level += u32::from(bit & (*level == outer)));
                }
                None => levels.iter_mut().for_each(|level| *level += u32::from(*level == outer)),
            }
        }
    }
}

/// The levels of a page behind their length in bytes. Rows behind the last of `levels` have a value.
#[expect(clippy::cast_possible_truncation, reason = "a page has few rows, and a level has at most eight bits")]
pub(super) fn encode(mut levels: Vec<u32>, rows: usize, max: u8) -> Vec<u8> {
    let mut encoded = Vec::new();
    let Some(width) = max.checked_ilog2().map(|highest| highest as u8 + 1) else { return encoded };
    if levels.is_empty() {
        hybrid::run(u32::from(max), rows, width, &mut encoded);
    } else {
        levels.resize(rows, u32::from(max));
        hybrid::encode(&levels, width, &mut encoded);
    }
    (encoded.len() as u32).to_le_bytes().into_iter().chain(encoded).collect()
}
