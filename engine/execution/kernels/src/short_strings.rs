//! Strings of the type `Utf8` that fit into a view, as structs and lists have them. Pure.
//!
//! Arrow copies each by a call of `memcpy`, which branches on its length. Here each is moved as one word of 16 bytes.

use arrow::array::{Array, StringArray};
use arrow::buffer::{NullBuffer, OffsetBuffer};

use crate::INLINE_BYTES;

const WORD_BYTES: usize = size_of::<u128>();

/// The view of each string, also below NULL. `None` when one is too long.
#[expect(clippy::cast_sign_loss, reason = "offsets are not negative")]
pub(crate) fn views(strings: &StringArray) -> Option<Vec<u128>> {
    if strings.offsets().lengths().fold(0, usize::max) > INLINE_BYTES {
        return None;
    }
    let masks: [u128; WORD_BYTES] = std::array::from_fn(|length| (1 << (8 * length)) - 1);
    let bytes = strings.value_data();
    let view = |bounds: &[i32]| {
        let (rest, length) = (&bytes[bounds[0] as usize..], (bounds[1] - bounds[0]) as usize);
        let word = rest.first_chunk().map_or_else(|| padded(rest), |word| u128::from_le_bytes(*word));
        (word & masks[length % WORD_BYTES]) << u32::BITS | length as u128
    };
    Some(strings.value_offsets().windows(2).map(view).collect())
}

/// The entries at these indices. `None` for a dictionary with NULL or a long string. A row that is NULL may have any index.
#[expect(clippy::cast_possible_truncation, clippy::cast_possible_wrap, reason = "the most bytes are checked")]
pub(crate) fn take(dictionary: &StringArray, indices: &[u32], nulls: Option<NullBuffer>) -> Option<StringArray> {
    let most_bytes = indices.len() * INLINE_BYTES;
    if dictionary.null_count() > 0 || dictionary.len() > indices.len() || i32::try_from(most_bytes).is_err() {
        return None;
    }
    let views = views(dictionary)?;
    let longest = dictionary.offsets().lengths().fold(0, usize::max);
    let (mut bytes, mut offsets) = (vec![0; indices.len() * longest + WORD_BYTES], vec![0; indices.len() + 1]);
    let mut end = 0;
    for (index, offset) in indices.iter().zip(&mut offsets[1..]) {
        let view = views.get(*index as usize).copied().unwrap_or(0);
        bytes[end..end + WORD_BYTES].copy_from_slice(&(view >> u32::BITS).to_le_bytes());
        end += view as u32 as usize;
        *offset = end as i32;
    }
    bytes.truncate(end);
    StringArray::try_new(OffsetBuffer::new(offsets.into()), bytes.into(), nulls).ok()
}

#[cold]
fn padded(bytes: &[u8]) -> u128 {
    bytes.iter().rfold(0, |word, byte| word << 8 | u128::from(*byte))
}

#[cfg(test)]
mod tests {
    use arrow::array::{AsArray, StringViewArray, UInt32Array};

    use super::*;

    #[test]
    fn views_and_taken_strings_are_those_of_arrow() {
        let strings = StringArray::from(vec!["too long for a view", "", "a", "äöü", "twelve bytes", "\0", "last"]);
        assert_eq!(views(&strings), None);
        let short = strings.slice(1, 6);
        assert_eq!(views(&short).unwrap(), StringViewArray::from(&short).views().to_vec());

        let indices: Vec<u32> = (0..50).map(|row| row * 3 % 7).collect();
        let nulls: NullBuffer = indices.iter().map(|index| *index < 6).collect();
        let expected =
            arrow::compute::take(&short, &UInt32Array::new(indices.clone().into(), Some(nulls.clone())), None);
        assert_eq!(take(&short, &indices, Some(nulls)).unwrap(), *expected.unwrap().as_string::<i32>());
        assert_eq!(take(&strings, &indices, None), None);
    }
}
