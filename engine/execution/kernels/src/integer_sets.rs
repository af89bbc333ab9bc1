//! The distinct integers of many groups in one table. Pure.

use arrow::array::Int64Array;
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::error::ArrowError;

use crate::group_lists::{group_offsets, total};
use crate::pair_table::{PairTable, Slot};

/// The pairs of a group and an integer so far.
#[derive(Debug, Default)]
pub struct IntegerSets(PairTable<Member>);

#[derive(Debug, Clone, Copy, Default)]
struct Member {
    value: i64,
    group: u32,
    is_taken: bool,
}

impl Slot for Member {
    fn is_vacant(&self) -> bool {
        !self.is_taken
    }

    fn key(&self) -> (u32, u64) {
        (self.group, self.value.cast_unsigned())
    }
}

impl IntegerSets {
    /// Adds each value to its group, but for the rows that are NULL in `selection`.
    ///
    /// # Errors
    /// For more than 2³² groups.
    pub fn add(&mut self, values: &[i64], groups: &[usize], selection: Option<&NullBuffer>) -> Result<(), ArrowError> {
        let mut members = Vec::with_capacity(values.len());
        for (row, (&value, &group)) in values.iter().zip(groups).enumerate() {
            if selection.is_none_or(|selection| selection.is_valid(row)) {
                let group = u32::try_from(group).map_err(|_| ArrowError::OffsetOverflowError(group))?;
                members.push(Member { value, group, is_taken: true });
            }
        }
        self.0.add(&members, |_, _| {});
        Ok(())
    }

    /// The memory that it takes.
    pub fn bytes(&self) -> usize {
        self.0.bytes()
    }

    /// The number of values in each of all `count` groups.
    pub fn sizes(&self, count: usize) -> Int64Array {
        let mut sizes = vec![0; count];
        self.0.iter().for_each(|member| sizes[member.group as usize] += 1);
        sizes.into()
    }

    /// Where the values of each of all `count` groups begin, and these values in any order.
    ///
    /// # Errors
    /// When they are too many for an array of lists.
    pub fn by_group(&self, count: usize) -> Result<(OffsetBuffer<i32>, Int64Array), ArrowError> {
        let (offsets, mut next) = group_offsets(self.0.iter().map(|member| member.group as usize), count)?;
        let mut values = vec![0; total(&offsets)];
        for member in self.0.iter() {
            let at = &mut next[member.group as usize];
            (values[*at], *at) = (member.value, *at + 1);
        }
        Ok((offsets, values.into()))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn groups_have_the_values_of_plain_sets(
            rows in prop::collection::vec((0..5_usize, prop_oneof![-300..300_i64, any::<i64>()], any::<bool>()), 0..3000),
            batch_rows in 1..1500_usize,
        ) {
            let (mut sets, mut expected) = (IntegerSets::default(), vec![BTreeSet::new(); 5]);
            for batch in rows.chunks(batch_rows) {
                let (groups, values): (Vec<usize>, Vec<i64>) = batch.iter().map(|(group, value, _)| (*group, *value)).unzip();
                sets.add(&values, &groups, Some(&batch.iter().map(|row| row.2).collect())).unwrap();
            }
            for (group, value, _) in rows.iter().filter(|row| row.2) {
                expected[*group].insert(*value);
            }
            let ((offsets, values), sizes) = (sets.by_group(5).unwrap(), sets.sizes(5));
            let mut values = values.values().iter().copied();
            for (group, length) in offsets.lengths().enumerate() {
                prop_assert_eq!((length, usize::try_from(sizes.value(group))), (expected[group].len(), Ok(length)));
                prop_assert_eq!(&values.by_ref().take(length).collect::<BTreeSet<i64>>(), &expected[group]);
            }
        }
    }
}
