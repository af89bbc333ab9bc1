//! Counts and sums of a batch that has few groups. Pure.
//!
//! Sums of 64 bits wrap around as DataFusion's do, so their order does not matter. That is why floating-point numbers are not here.

use std::cell::Cell;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, Decimal128Array, Int64Array, UInt64Array};
use arrow::buffer::NullBuffer;
use arrow::datatypes::{DataType, Decimal128Type, Int64Type};

/// Rows take turns among so many sums of their group. With one, each addition would wait for the one before it.
const TURNS: usize = 4;

/// An aggregate function, by the columns of its state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Total {
    /// How many values there are, as `Int64`.
    Count,
    /// Their sum in this type; NULL without values.
    Sum(DataType),
    /// How many values there are, as `UInt64`, and their sum in this type; both NULL without values.
    Average(DataType),
}

/// The totals of one batch. Rows are counted once, and each column is summed once.
#[derive(Debug)]
pub struct Totals<'a> {
    numbers: &'a [usize],
    groups: usize,
    rows: Option<Vec<i64>>,
    sums: Vec<(ArrayRef, Vec<i128>)>,
}

impl<'a> Totals<'a> {
    /// `numbers` has the group of each row, which is less than `groups`.
    pub fn new(numbers: &'a [usize], groups: usize) -> Self {
        Self { numbers, groups, rows: None, sums: Vec::new() }
    }

    /// The state of the function, with a row for each group. `None` for sums of other types than `Int64` and `Decimal128`,
    /// and for those that overflow 128 bits.
    pub fn state(&mut self, total: &Total, values: &ArrayRef) -> Option<Vec<ArrayRef>> {
        let (Total::Sum(kind) | Total::Average(kind)) = total else {
            let counts: ArrayRef = Arc::new(Int64Array::from(self.counts(values)));
            return Some(vec![counts]);
        };
        let sums = self.sums(values)?;
        let counts = self.counts(values);
        let nulls = Some(NullBuffer::from(counts.iter().map(|count| *count > 0).collect::<Vec<bool>>()));
        let sums: ArrayRef = match kind {
            DataType::Decimal128(..) => {
                Arc::new(Decimal128Array::new(sums.into(), nulls.clone()).with_data_type(kind.clone()))
            }
            DataType::Int64 => Arc::new(Int64Array::new(sums.into_iter().map(wrapped).collect(), nulls.clone())),
            _ => return None,
        };
        if matches!(total, Total::Sum(_)) {
            return Some(vec![sums]);
        }
        let counts: ArrayRef = Arc::new(UInt64Array::new(counts.into_iter().map(i64::cast_unsigned).collect(), nulls));
        Some(vec![counts, sums])
    }

    fn counts(&mut self, values: &ArrayRef) -> Vec<i64> {
        let (numbers, groups) = (self.numbers, self.groups);
        let rows = self.rows.get_or_insert_with(|| in_turns(numbers, numbers, groups, |_| 1_i64, i64::wrapping_add));
        let mut counts = rows.clone();
        for_nulls(values.as_ref(), |row| counts[numbers[row]] -= 1);
        counts
    }

    fn sums(&mut self, values: &ArrayRef) -> Option<Vec<i128>> {
        if let Some((_, sums)) = self.sums.iter().find(|(summed, _)| Arc::ptr_eq(summed, values)) {
            return Some(sums.clone());
        }
        let sums = match values.as_primitive_opt::<Int64Type>() {
            Some(integers) => self.summed::<i64>(integers.values(), values.as_ref()),
            None => self.summed::<i128>(values.as_primitive_opt::<Decimal128Type>()?.values(), values.as_ref()),
        }?;
        self.sums.push((Arc::clone(values), sums.clone()));
        Some(sums)
    }

    /// What lies under NULLs is added, too, and then taken away.
    fn summed<T: Copy + Into<i128>>(&self, values: &[T], column: &dyn Array) -> Option<Vec<i128>> {
        let wide = |value: T| -> i128 { value.into() };
        let has_overflowed = Cell::new(false);
        let checked = |(sum, overflows): (i128, bool)| {
            // Narrower values cannot overflow, and their loop has no check.
            has_overflowed.set(has_overflowed.get() | (overflows && size_of::<T>() == size_of::<i128>()));
            sum
        };
        let add = |sum: i128, value: i128| checked(sum.overflowing_add(value));
        let mut sums = in_turns(values, self.numbers, self.groups, wide, add);
        for_nulls(column, |row| {
            let sum = &mut sums[self.numbers[row]];
            *sum = checked(sum.overflowing_sub(wide(values[row])));
        });
        (!has_overflowed.get()).then_some(sums)
    }
}

fn in_turns<T: Copy, S: Copy + Default>(
    values: &[T],
    numbers: &[usize],
    groups: usize,
    term: impl Fn(T) -> S,
    add: impl Fn(S, S) -> S,
) -> Vec<S> {
    let mut sums = vec![[S::default(); TURNS]; groups];
    let ((values, last_values), (numbers, last_numbers)) = (values.as_chunks::<TURNS>(), numbers.as_chunks::<TURNS>());
    let mut round = |values: &[T], numbers: &[usize]| {
        for (turn, (value, number)) in values.iter().zip(numbers).enumerate() {
            let sum = &mut sums[*number][turn];
            *sum = add(*sum, term(*value));
        }
    };
    for (values, numbers) in values.iter().zip(numbers) {
        round(values.as_slice(), numbers.as_slice());
    }
    round(last_values, last_numbers);
    sums.into_iter().map(|turns| turns.into_iter().fold(S::default(), &add)).collect()
}

fn for_nulls(column: &dyn Array, visit: impl FnMut(usize)) {
    if let Some(nulls) = column.logical_nulls().filter(|nulls| nulls.null_count() > 0) {
        let are_null = !nulls.inner();
        are_null.set_indices().for_each(visit);
    }
}

#[expect(clippy::cast_possible_truncation, reason = "a sum of 64 bits wraps around")]
fn wrapped(sum: i128) -> i64 {
    sum as i64
}
