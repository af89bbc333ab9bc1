//! Counts, sums and extremes of frames. Pure.

use std::cmp::Ordering;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, Float64Array, Int64Array, PrimitiveArray, UInt64Array, make_comparator};
use arrow::buffer::NullBuffer;
use arrow::compute::SortOptions;
use arrow::datatypes::{ArrowPrimitiveType, DataType, Decimal128Type, Float64Type, Int64Type, UInt64Type};
use arrow::error::ArrowError;

use super::{Frames, valid_before};

/// Doubles are added anew for each start of a frame, because subtracting would keep rounding errors and NaN. This bounds that work.
const MAX_ADDITIONS_PER_ROW: usize = 256;

impl Frames {
    /// How many rows of each frame are not NULL.
    pub fn count(&self, nulls: Option<&NullBuffer>) -> Int64Array {
        let before = nulls.map(valid_before);
        let count = |frame: &Range<usize>| before.as_ref().map_or(frame.len(), |at| at[frame.end] - at[frame.start]);
        Int64Array::from_iter_values(self.0.iter().map(|frame| count(frame) as i64))
    }

    /// The sum of each frame in the type of the values; NULL for one without values. `None` for other types than longs, doubles
    /// and decimals of 128 bits, when a sum overflows, and for wide moving frames of doubles.
    pub fn sum(&self, values: &dyn Array) -> Option<ArrayRef> {
        match values.data_type() {
            DataType::Int64 => self.sum_exactly::<Int64Type>(values.as_primitive()),
            DataType::UInt64 => self.sum_exactly::<UInt64Type>(values.as_primitive()),
            DataType::Decimal128(..) => self.sum_exactly::<Decimal128Type>(values.as_primitive()),
            DataType::Float64 => self.sum_doubles(values.as_primitive::<Float64Type>()),
            _ => None,
        }
    }

    /// The row of each frame whose value compares with the others as `wanted`; NULL for a frame without values.
    ///
    /// # Errors
    /// For values that cannot be compared.
    pub fn extreme(&self, values: &dyn Array, wanted: Ordering) -> Result<UInt64Array, ArrowError> {
        let (compare, nulls) = (make_comparator(values, values, SortOptions::default())?, values.logical_nulls());
        // The rows that no later one beats, so the best is the first.
        let (mut candidates, mut next) = (VecDeque::new(), 0);
        let best = |frame: &Range<usize>| {
            for row in (next..frame.end).filter(|row| nulls.as_ref().is_none_or(|nulls| nulls.is_valid(*row))) {
                // Rows before the frame are mostly of other partitions, and not worth a comparison.
                while candidates.back().is_some_and(|last| *last < frame.start || compare(*last, row) != wanted) {
                    candidates.pop_back();
                }
                candidates.push_back(row);
            }
            next = frame.end;
            while candidates.front().is_some_and(|first| *first < frame.start) {
                candidates.pop_front();
            }
            candidates.front().map(|row| *row as u64)
        };
        Ok(self.0.iter().map(best).collect())
    }

    fn sum_exactly<T: ArrowPrimitiveType>(&self, values: &PrimitiveArray<T>) -> Option<ArrayRef>
    where
        T::Native: Into<i128> + TryFrom<i128>,
    {
        let (mut before, mut total) = (Vec::with_capacity(values.len() + 1), 0_i128);
        before.push(total);
        for value in values {
            total = total.checked_add(value.map_or(0, Into::into))?;
            before.push(total);
        }
        let mut sums = Vec::with_capacity(self.0.len());
        for frame in &self.0 {
            sums.push(T::Native::try_from(before[frame.end].checked_sub(before[frame.start])?).ok()?);
        }
        let sums = PrimitiveArray::<T>::new(sums.into(), self.without_values(values.nulls()));
        Some(Arc::new(sums.with_data_type(values.data_type().clone())))
    }

    fn sum_doubles(&self, values: &Float64Array) -> Option<ArrayRef> {
        let moved = self.0.windows(2).filter(|pair| pair[0].start != pair[1].start);
        if moved.map(|pair| pair[1].len()).sum::<usize>() > values.len() * MAX_ADDITIONS_PER_ROW {
            return None;
        }
        let terms: Vec<f64> = values.iter().map(Option::unwrap_or_default).collect();
        let (mut sums, mut sum, mut added) = (Vec::with_capacity(self.0.len()), 0.0, 0..0);
        for frame in &self.0 {
            if frame.start != added.start {
                (sum, added) = (0.0, frame.start..frame.start);
            }
            sum = terms[added.end..frame.end].iter().fold(sum, |sum, term| sum + term);
            added.end = frame.end;
            sums.push(sum);
        }
        Some(Arc::new(Float64Array::new(sums.into(), self.without_values(values.nulls()))))
    }

    /// NULL for the frames that have no value.
    fn without_values(&self, nulls: Option<&NullBuffer>) -> Option<NullBuffer> {
        let nulls: NullBuffer = self.count(nulls).values().iter().map(|count| *count > 0).collect();
        (nulls.null_count() > 0).then_some(nulls)
    }
}
