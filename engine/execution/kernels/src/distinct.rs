//! About how many different values a column has: a HyperLogLog of 64 registers. Pure.
//!
//! Sketches are stored with tables, so hashes and letters must stay as `docs/operations.md` describes them.

use arrow::array::{Array, AsArray, StringArray, StringViewArray};
use arrow::datatypes::{ArrowPrimitiveType, DataType, Date32Type, Int8Type, Int16Type, Int32Type, Int64Type};

use crate::{INLINE_BYTES, prefetch};

const REGISTERS: usize = 64;
/// A register is written as the letter at its value.
const LETTERS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
/// Texts that are longer on average are hardly keys, and a hash sees too little of them.
const LONG_TEXT_BYTES: usize = 40;
const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;

/// The values that were seen, but for NULL. Its standard error is 13 %.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sketch([u8; REGISTERS]);

impl Default for Sketch {
    fn default() -> Self {
        Self([0; REGISTERS])
    }
}

impl Sketch {
    /// Takes the values of `column`. Takes none and answers `false` unless they are integers, dates or short texts.
    #[must_use]
    pub fn take(&mut self, column: &dyn Array) -> bool {
        match column.data_type() {
            DataType::Int8 => self.take_numbers::<Int8Type>(column),
            DataType::Int16 => self.take_numbers::<Int16Type>(column),
            DataType::Int32 => self.take_numbers::<Int32Type>(column),
            DataType::Int64 => self.take_numbers::<Int64Type>(column),
            DataType::Date32 => self.take_numbers::<Date32Type>(column),
            DataType::Utf8 => return self.take_texts(column.as_string::<i32>()),
            DataType::Utf8View => return self.take_views(column.as_string_view()),
            _ => return false,
        }
        true
    }

    /// Takes the values that `other` has seen.
    pub fn merge(&mut self, other: &Self) {
        for (own, other) in self.0.iter_mut().zip(other.0) {
            *own = other.max(*own);
        }
    }

    /// How many different values it has seen (Flajolet and others, 2007).
    pub fn count(&self) -> f64 {
        let registers = REGISTERS as f64;
        let sum: f64 = self.0.iter().map(|rank| 0.5_f64.powi(i32::from(*rank))).sum();
        let count = 0.709 * registers * registers / sum;
        let empty = self.0.iter().filter(|rank| **rank == 0).count();
        if empty > 0 && count <= 2.5 * registers { registers * (registers / empty as f64).ln() } else { count }
    }

    /// A letter for each register.
    pub fn text(&self) -> String {
        self.0.iter().filter_map(|rank| LETTERS.get(usize::from(*rank)).copied()).map(char::from).collect()
    }

    /// The sketch of a [`Self::text`]; `None` for any other text.
    pub fn parse(text: &str) -> Option<Self> {
        let rank = |letter: u8| u8::try_from(LETTERS.iter().position(|known| *known == letter)?).ok();
        let ranks: Vec<u8> = text.bytes().map(rank).collect::<Option<_>>()?;
        ranks.try_into().ok().map(Self)
    }

    fn take_numbers<T: ArrowPrimitiveType>(&mut self, column: &dyn Array)
    where
        i64: From<T::Native>,
    {
        let values: &[T::Native] = column.as_primitive::<T>().values();
        self.take_rows(column, |row| values.get(row).map_or(0, |value| i64::from(*value).cast_unsigned()));
    }

    fn take_texts(&mut self, column: &StringArray) -> bool {
        let (offsets, bytes) = (column.value_offsets(), column.value_data());
        let offset = |row: usize| offsets.get(row).map_or(0, |offset| offset.cast_unsigned() as usize);
        let is_short = offset(column.len()).saturating_sub(offset(0)) <= column.len() * LONG_TEXT_BYTES;
        if is_short {
            self.take_rows(column, |row| folded(bytes, offset(row), offset(row + 1).saturating_sub(offset(row))));
        }
        is_short
    }

    fn take_views(&mut self, column: &StringViewArray) -> bool {
        let views: &[u128] = column.views();
        let length = |view: u128| usize::try_from(view & 0xffff_ffff).unwrap_or(0);
        let is_short = views.iter().map(|view| length(*view)).sum::<usize>() <= column.len() * LONG_TEXT_BYTES;
        if is_short {
            prefetch::load_strings(column, 0..column.len());
            self.take_rows(column, |row| match views.get(row).copied().unwrap_or(0) {
                view if length(view) <= INLINE_BYTES => folded(&view.to_le_bytes(), 4, length(view)),
                view => folded(column.value(row).as_bytes(), 0, length(view)),
            });
        }
        is_short
    }

    /// `number` gives the value of a row. Runs of equal values are not looked for: that would be a branch that is hard to predict.
    fn take_rows(&mut self, column: &dyn Array, number: impl Fn(usize) -> u64) {
        let take = |row: usize| {
            let hash = mixed(number(row));
            let rank = u8::try_from((hash | 63).leading_zeros() + 1).unwrap_or(0);
            if let Some(register) = self.0.get_mut(usize::from(hash.to_le_bytes()[0] & 63))
                && *register < rank
            {
                *register = rank;
            }
        };
        match column.nulls().filter(|nulls| nulls.null_count() > 0) {
            Some(nulls) => nulls.valid_indices().for_each(take),
            None => (0..column.len()).for_each(take),
        }
    }
}

/// One step of SplitMix64.
#[inline]
fn mixed(number: u64) -> u64 {
    let hash = number.wrapping_add(GOLDEN_RATIO);
    let hash = (hash ^ (hash >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let hash = (hash ^ (hash >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    hash ^ (hash >> 31)
}

/// The text at `start` as a number: from its length, and from its first, middle and last eight bytes.
#[inline]
fn folded(bytes: &[u8], start: usize, length: usize) -> u64 {
    let mask = u64::MAX.checked_shr(64 - 8 * u32::try_from(length.min(8)).unwrap_or(8)).unwrap_or(0);
    let last = length.saturating_sub(8);
    let mut number = length as u64;
    for at in [0, last / 2, last] {
        number = (number ^ (word(bytes, start + at) & mask)).wrapping_mul(GOLDEN_RATIO).rotate_left(32);
    }
    number
}

/// Eight bytes from `start` on, with zeros behind the end.
#[inline]
fn word(bytes: &[u8], start: usize) -> u64 {
    let rest = bytes.get(start..).unwrap_or_default();
    match rest.first_chunk::<8>() {
        Some(word) => u64::from_le_bytes(*word),
        None => rest.iter().rev().fold(0, |word, byte| (word << 8) | u64::from(*byte)),
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::{Date32Array, Float64Array, Int16Array, Int64Array};
    use proptest::prelude::*;

    use super::*;

    fn of(column: &dyn Array) -> Sketch {
        let mut sketch = Sketch::default();
        assert!(sketch.take(column));
        sketch
    }

    #[test]
    fn stored_sketches_keep_their_letters() {
        let numbers = "HEHHGEFIDFHGFEEDHEGGFFDFFGDFDGFCDEFGFJEDHIDEEFIHEEEDEEHDCFFIHFEG";
        assert_eq!(of(&Int64Array::from_iter_values(-500..500)).text(), numbers);
        assert_eq!(of(&Int16Array::from_iter_values(-500..500)).text(), numbers);
        assert_eq!(Sketch::parse(numbers), Some(of(&Date32Array::from_iter_values(-500..500))));
        let texts = StringArray::from_iter_values((0..1000_usize).map(|n| format!("{}{n}", "x".repeat(n % 30))));
        assert_eq!(of(&texts).text(), "GHGDEGGDGFDEEEGEIJFGFEEEEGFEGGEFHCEEGIFHEFEDGFIHEEPEDEGDFFFIEEGL");
        for wrong in ["", "AAA", &"-".repeat(64), &"A".repeat(65)] {
            assert_eq!(Sketch::parse(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn counts_are_near_the_truth() {
        for count in [0_i32, 1, 5, 25, 200, 3_000, 50_000] {
            let numbers = Int64Array::from_iter_values((0..count).chain(0..count).map(i64::from));
            let texts = StringArray::from_iter_values((0..count).map(|n| format!("Customer#{n:09}")));
            for found in [of(&numbers).count(), of(&texts).count()] {
                assert!((found - f64::from(count)).abs() <= 0.3 * f64::from(count), "{found} for {count}");
            }
        }
    }

    #[test]
    fn long_texts_and_other_types_are_refused() {
        let (mut sketch, long) = (Sketch::default(), "x".repeat(41));
        assert!(!sketch.take(&StringArray::from(vec![long.as_str()])));
        assert!(!sketch.take(&StringViewArray::from(vec![long.as_str()])));
        assert!(!sketch.take(&Float64Array::from(vec![1.0])));
        assert_eq!(sketch, Sketch::default());
    }

    proptest! {
        #[test]
        fn slices_views_and_nulls_make_no_difference(
            texts in prop::collection::vec(prop::option::of("[a-c]{0,30}"), 0..40),
            cut in 0..40_usize,
        ) {
            let texts: Vec<Option<&str>> = texts.iter().map(|text| text.as_deref()).collect();
            let mut expected = Sketch::default();
            for text in texts.iter().flatten() {
                expected.merge(&of(&StringArray::from(vec![*text])));
            }
            let (cut, rows) = (cut.min(texts.len()), texts.len());
            let (plain, views) = (StringArray::from(texts.clone()), StringViewArray::from(texts));
            prop_assert_eq!(&of(&views), &expected);
            let mut found = of(&views.slice(0, cut));
            found.merge(&of(&plain.slice(cut, rows - cut)));
            prop_assert_eq!(found, expected);
        }
    }
}
