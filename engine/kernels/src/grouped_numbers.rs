//! All numbers of many groups in one array, which is divided by group once. Pure.

use arrow::array::{Array, Float64Array};
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::datatypes::ArrowNativeType;
use arrow::error::ArrowError;

use crate::group_lists::{group_offsets, total};

/// The numbers so far, each with its group.
#[derive(Debug, Default)]
pub struct GroupedNumbers(Vec<(usize, f64)>);

impl GroupedNumbers {
    /// `groups` has the group of each value. NULL and what is NULL in `selection` are left out.
    pub fn add(&mut self, values: &Float64Array, groups: &[usize], selection: Option<&NullBuffer>) {
        match NullBuffer::union(values.nulls(), selection) {
            Some(nulls) => self.0.extend(nulls.valid_indices().map(|row| (groups[row], values.value(row)))),
            None => self.0.extend(groups.iter().copied().zip(values.values().iter().copied())),
        }
    }

    /// The memory that it takes.
    pub fn bytes(&self) -> usize {
        self.0.capacity() * size_of::<(usize, f64)>()
    }

    /// Takes out the numbers of the first `count` groups, group by group in the order in which they came. The other groups move up.
    ///
    /// # Errors
    /// When they are too many for an array of lists.
    pub fn take(&mut self, count: usize) -> Result<(OffsetBuffer<i32>, Vec<f64>), ArrowError> {
        let (offsets, mut next) = group_offsets(self.0.iter().map(|(group, _)| *group), count)?;
        let (mut numbers, mut rest) = (vec![0.0; total(&offsets)], Vec::new());
        for (group, number) in self.0.drain(..) {
            match next.get_mut(group) {
                Some(at) => (numbers[*at], *at) = (number, *at + 1),
                None => rest.push((group - count, number)),
            }
        }
        self.0 = rest;
        Ok((offsets, numbers))
    }
}

/// Sorts the numbers of each group.
pub fn sort_groups(offsets: &OffsetBuffer<i32>, numbers: &mut [f64]) {
    for group in offsets.windows(2) {
        numbers[group[0].as_usize()..group[1].as_usize()].sort_unstable_by(f64::total_cmp);
    }
}
