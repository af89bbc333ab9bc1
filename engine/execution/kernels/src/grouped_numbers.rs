//! All numbers of many groups in one array, which is divided by group once. Pure.

use std::mem;

use arrow::array::{Array, Float64Array};
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::datatypes::ArrowNativeType;
use arrow::error::ArrowError;

use crate::group_lists::{group_offsets, total};

/// The numbers so far, each with its group.
#[derive(Debug, Default)]
pub struct GroupedNumbers {
    numbers: Vec<f64>,
    groups: Vec<u32>,
}

impl GroupedNumbers {
    /// `groups` has the group of each value. NULL and what is NULL in `selection` are left out.
    ///
    /// # Errors
    /// For more than 2³² groups.
    pub fn add(
        &mut self,
        values: &Float64Array,
        groups: &[usize],
        selection: Option<&NullBuffer>,
    ) -> Result<(), ArrowError> {
        let nulls = NullBuffer::union(values.nulls(), selection);
        for (row, (number, group)) in values.values().iter().zip(groups).enumerate() {
            if nulls.as_ref().is_none_or(|nulls| nulls.is_valid(row)) {
                self.groups.push(u32::try_from(*group).map_err(|_| ArrowError::OffsetOverflowError(*group))?);
                self.numbers.push(*number);
            }
        }
        Ok(())
    }

    /// The memory that it takes.
    pub fn bytes(&self) -> usize {
        self.numbers.capacity() * size_of::<f64>() + self.groups.capacity() * size_of::<u32>()
    }

    /// Takes out the numbers of the first `count` groups, group by group in the order in which they came. The other groups move up.
    ///
    /// # Errors
    /// When they are too many for an array of lists.
    pub fn take(&mut self, count: usize) -> Result<(OffsetBuffer<i32>, Vec<f64>), ArrowError> {
        let (offsets, mut next) = group_offsets(self.groups.iter().map(|group| *group as usize), count)?;
        let Self { numbers, groups } = mem::take(self);
        if groups.is_sorted() && total(&offsets) == numbers.len() {
            return Ok((offsets, numbers));
        }
        let (mut taken, moved) = (vec![0.0; total(&offsets)], u32::try_from(count).unwrap_or(u32::MAX));
        for (group, number) in groups.into_iter().zip(numbers) {
            if let Some(at) = next.get_mut(group as usize) {
                (taken[*at], *at) = (number, *at + 1);
            } else {
                self.groups.push(group - moved);
                self.numbers.push(number);
            }
        }
        Ok((offsets, taken))
    }
}

/// Sorts the numbers of each group.
pub fn sort_groups(offsets: &OffsetBuffer<i32>, numbers: &mut [f64]) {
    for group in offsets.windows(2) {
        numbers[group[0].as_usize()..group[1].as_usize()].sort_unstable_by(f64::total_cmp);
    }
}
