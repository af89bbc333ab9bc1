//! The integer keys of one side of a join, as a bitmap in which a scan looks up those of the other side. Pure.

use arrow::array::{Array, ArrayRef, AsArray};
use arrow::buffer::BooleanBuffer;
use arrow::datatypes::{DataType, Date32Type, Int32Type, Int64Type};

use crate::simd::{bounds, vectorize};

/// Keys within so many values get a bit for each value, however few they are. That takes at most 1 MiB.
const MAX_SPARSE_BITS: u64 = 1 << 23;
/// The false-positive rate of a hashed set is at most one in so many.
const BITS_PER_KEY: u64 = 32;
/// 2^64 divided by the golden ratio.
const HASH_FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;

/// `$body` with `$name` as the values of an array, also those below NULL; `None` for a type without a set.
macro_rules! with_values {
    ($array:expr, $name:ident => $body:expr) => {
        match $array.data_type() {
            DataType::Int64 => {
                $array.as_primitive_opt::<Int64Type>().map(|array| &array.values()[..]).map(|$name| $body)
            }
            DataType::Int32 => {
                $array.as_primitive_opt::<Int32Type>().map(|array| &array.values()[..]).map(|$name| $body)
            }
            _ => $array.as_primitive_opt::<Date32Type>().map(|array| &array.values()[..]).map(|$name| $body),
        }
    };
}

/// It has all of its keys, and may seem to have others.
#[derive(Debug)]
pub struct KeySet {
    /// The last word is zero, and stands for all bits beyond the others.
    words: Vec<u64>,
    least: i64,
    /// 1 and 0 when keys are not hashed.
    factor: u64,
    shift: u32,
}

impl KeySet {
    /// Whether keys of this type have a set.
    pub fn supports(data_type: &DataType) -> bool {
        matches!(data_type, DataType::Int32 | DataType::Int64 | DataType::Date32)
    }

    /// `None` when the keys are of another type.
    pub fn new(keys: &[ArrayRef]) -> Option<Self> {
        let mut ends: Vec<i64> = Vec::new();
        for array in keys {
            with_values!(array, values => add_bounds(values, &mut ends))?;
        }
        let (least, most) = bounds(&ends).unwrap_or_default();
        let hashed_bits = (keys.iter().map(|array| array.len() as u64).sum::<u64>() * BITS_PER_KEY).next_power_of_two();
        let (bits, factor, shift) = match most.abs_diff(least) {
            span if span < hashed_bits.max(MAX_SPARSE_BITS) => (span + 1, 1, 0),
            _ => (hashed_bits, HASH_FACTOR, u64::BITS - hashed_bits.ilog2()),
        };
        let mut set = Self { words: vec![0; usize::try_from(bits.div_ceil(64) + 1).ok()?], least, factor, shift };
        for array in keys {
            with_values!(array, values => set.insert(values))?;
        }
        Some(set)
    }

    /// The memory that it holds.
    pub fn bytes(&self) -> usize {
        size_of_val(self.words.as_slice())
    }

    /// False for each row that is NULL or certainly no key.
    pub fn may_contain(&self, array: &dyn Array) -> BooleanBuffer {
        let found = with_values!(array, values => self.find(values));
        let found = found.unwrap_or_else(|| BooleanBuffer::new_set(array.len()));
        array.nulls().map(|nulls| &found & nulls.inner()).unwrap_or(found)
    }

    fn insert<T: Copy + Into<i64>>(&mut self, values: &[T]) {
        for value in values {
            let (word, bit) = self.locate((*value).into());
            if let Some(word) = self.words.get_mut(word) {
                *word |= 1 << bit;
            }
        }
    }

    fn find<T: Copy + Into<i64>>(&self, values: &[T]) -> BooleanBuffer {
        let mut found = vec![0_u64; values.len().div_ceil(64)];
        let last = self.words.len().saturating_sub(1);
        vectorize!(for (found, values) in found.iter_mut().zip(values.chunks(64)) {
            let mut bits = 0_u64;
            for value in values.iter().rev() {
                let (word, bit) = self.locate((*value).into());
                bits = (bits << 1) | ((self.words.get(word.min(last)).unwrap_or(&0) >> bit) & 1);
            }
            *found = bits.to_le();
        });
        BooleanBuffer::new(found.into(), 0, values.len())
    }

    #[inline(always)]
    fn locate(&self, key: i64) -> (usize, u64) {
        let bit = key.wrapping_sub(self.least).cast_unsigned().wrapping_mul(self.factor) >> self.shift;
        (usize::try_from(bit / 64).unwrap_or(usize::MAX), bit % 64)
    }
}

fn add_bounds<T: Copy + Ord + Into<i64>>(values: &[T], ends: &mut Vec<i64>) {
    ends.extend(bounds(values).into_iter().flat_map(|(least, most)| [least.into(), most.into()]));
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::Int64Array;

    use super::*;

    #[test]
    fn all_keys_are_found_and_few_others() {
        for (first, step, most_others) in
            [(-500, 3, 0), (i64::MAX - 2_999, 3, 0), (i64::MIN, 9_007_199_254_740_881, 100)]
        {
            let numbers = |shift: i64| Int64Array::from_iter_values((0..1_000).map(|n| first + n * step + shift));
            let keys: ArrayRef = Arc::new(numbers(0));
            let set = KeySet::new(&[keys.slice(0, 70), keys.slice(70, 0), keys.slice(70, 930)]).unwrap();
            assert_eq!(set.may_contain(&keys).count_set_bits(), 1_000);
            assert!(set.may_contain(&numbers(1)).count_set_bits() <= most_others);
            assert_eq!(set.may_contain(&Int64Array::new_null(3)).count_set_bits(), 0);
        }
        let extremes = Int64Array::from(vec![i64::MIN, 0, i64::MAX]);
        assert_eq!(KeySet::new(&[]).unwrap().may_contain(&extremes).count_set_bits(), 0);
        assert_eq!(KeySet::new(&[Arc::new(extremes.clone())]).unwrap().may_contain(&extremes).count_set_bits(), 3);
    }
}
