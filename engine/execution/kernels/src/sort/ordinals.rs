//! One key of a sort as unsigned numbers of few bits that are in the order of its values. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayData, ArrayRef, AsArray, UInt32Array};
use arrow::compute::{SortOptions, sort_to_indices};
use arrow::datatypes::{ArrowNativeType, DataType, UInt32Type};
use arrow::error::ArrowError;

use crate::aggregates::Groups;
use crate::simd::{bounds, vectorize};

/// With more different strings, ranking them is about as much work as sorting their rows.
const MAX_RANKED_STRINGS: usize = 1 << 16;
const SIGN: u64 = 1 << 63;

/// The values of one key, batch by batch.
#[derive(Debug)]
pub(super) struct KeyColumn {
    options: SortOptions,
    /// Of strings: their numbers in `strings`.
    batches: Vec<ArrayRef>,
    strings: Option<Groups>,
    range: Option<OrdinalRange>,
    has_nulls: bool,
    number_bytes: usize,
}

#[derive(Debug, Clone, Copy)]
struct OrdinalRange {
    least: u64,
    most: u64,
    first: u64,
    /// The bits in which some ordinal differs from the first one.
    differences: u64,
}

/// A part of the whole key: a number of `bits` bits for each row.
pub(super) struct Lane {
    pub(super) bits: u32,
    batches: Vec<ArrayRef>,
    form: Form,
}

enum Form {
    Nulls {
        are_first: bool,
    },
    /// For the number of each string.
    Ranks(Vec<u64>),
    Distances {
        from: u64,
        shift: u32,
    },
}

impl KeyColumn {
    pub(super) fn new(options: SortOptions) -> Self {
        Self { options, batches: Vec::new(), strings: None, range: None, has_nulls: false, number_bytes: 0 }
    }

    /// `None` for values without such numbers. The column is of no use then.
    pub(super) fn add(&mut self, values: &ArrayRef) -> Option<()> {
        if matches!(values.data_type(), DataType::Utf8 | DataType::Utf8View) {
            return self.add_strings(values);
        }
        let ordinals = ordinals(values.as_ref())?;
        if let Some((least, most)) = bounds(&ordinals) {
            let range = self.range.get_or_insert(OrdinalRange { least, most, first: least, differences: 0 });
            let first = range.first;
            range.differences |= vectorize!(ordinals.iter().fold(0, |bits, ordinal| bits | (ordinal ^ first)));
            (range.least, range.most) = (range.least.min(least), range.most.max(most));
        }
        self.has_nulls |= values.null_count() > 0;
        self.batches.push(Arc::clone(values));
        Some(())
    }

    /// What it holds beside the arrays that it was given.
    pub(super) fn bytes(&self) -> usize {
        self.number_bytes + self.strings.as_ref().map_or(0, Groups::bytes)
    }

    /// The more significant one comes first.
    pub(super) fn into_lanes(self) -> Result<Vec<Lane>, ArrowError> {
        let Self { options, batches, strings, range, has_nulls, .. } = self;
        if let Some(strings) = strings {
            let ranks = ranks(strings, options)?;
            return Ok(vec![Lane { bits: bits_for(ranks.len()), batches, form: Form::Ranks(ranks) }]);
        }
        let mut lanes = Vec::new();
        if has_nulls {
            lanes.push(Lane {
                bits: 1,
                batches: batches.clone(),
                form: Form::Nulls { are_first: options.nulls_first },
            });
        }
        if let Some(OrdinalRange { least, most, differences, .. }) = range.filter(|range| range.differences != 0) {
            let (from, shift) = (if options.descending { most } else { least }, differences.trailing_zeros());
            let bits = u64::BITS - ((most - least) >> shift).leading_zeros();
            lanes.push(Lane { bits, batches, form: Form::Distances { from, shift } });
        }
        Ok(lanes)
    }

    #[expect(clippy::cast_possible_truncation, reason = "MAX_RANKED_STRINGS is the limit")]
    fn add_strings(&mut self, values: &ArrayRef) -> Option<()> {
        let strings = self.strings.get_or_insert_with(|| Groups::new(vec![values.data_type().clone()]));
        let numbers = strings.number(std::slice::from_ref(values)).filter(|_| strings.count() <= MAX_RANKED_STRINGS)?;
        self.number_bytes += numbers.len() * size_of::<u32>();
        self.batches.push(Arc::new(UInt32Array::from_iter_values(numbers.iter().map(|number| *number as u32))));
        Some(())
    }
}

impl Lane {
    /// The number of each row of a batch.
    pub(super) fn codes(&self, batch: usize) -> Vec<u64> {
        let values = self.batches[batch].as_ref();
        match &self.form {
            Form::Nulls { are_first } => {
                let mut codes = vec![u64::from(*are_first); values.len()];
                for_each_null(values, |row| codes[row] ^= 1);
                codes
            }
            Form::Ranks(ranks) => {
                values.as_primitive::<UInt32Type>().values().iter().map(|number| ranks[*number as usize]).collect()
            }
            Form::Distances { from, shift } => {
                let (mut codes, from, shift) = (ordinals(values).unwrap_or_default(), *from, *shift);
                vectorize!(codes.iter_mut().for_each(|code| *code = code.abs_diff(from) >> shift));
                for_each_null(values, |row| codes[row] = 0);
                codes
            }
        }
    }
}

/// The bits that the numbers below `count` take.
pub(super) fn bits_for(count: usize) -> u32 {
    usize::BITS - count.saturating_sub(1).leading_zeros()
}

/// NULL has a rank like any string.
fn ranks(strings: Groups, options: SortOptions) -> Result<Vec<u64>, ArrowError> {
    let mut ranks = vec![0; strings.count()];
    for column in strings.into_columns()? {
        for (rank, number) in (0..).zip(sort_to_indices(&column, Some(options), None)?.values()) {
            ranks[*number as usize] = rank;
        }
    }
    Ok(ranks)
}

fn for_each_null(values: &dyn Array, action: impl FnMut(usize)) {
    if let Some(nulls) = values.nulls().filter(|nulls| nulls.null_count() > 0) {
        (!nulls.inner()).set_indices().for_each(action);
    }
}

/// In the order that Arrow's row format gives the values, so -0.0 is below 0.0. A NULL has any ordinal.
fn ordinals(values: &dyn Array) -> Option<Vec<u64>> {
    use DataType as T;
    let data = values.to_data();
    let signed = |value: i64| value.cast_unsigned() ^ SIGN;
    let float = |bits: i64| bits.cast_unsigned() ^ ((bits >> 63).cast_unsigned() | SIGN);
    Some(match values.data_type() {
        T::Boolean => values.as_boolean().values().iter().map(u64::from).collect(),
        T::Int8 => map(&data, |value: i8| signed(value.into())),
        T::Int16 => map(&data, |value: i16| signed(value.into())),
        T::Int32 | T::Date32 => map(&data, |value: i32| signed(value.into())),
        T::Int64 | T::Timestamp(..) => map(&data, signed),
        T::UInt64 => map(&data, |value: u64| value),
        T::Float32 => map(&data, |bits: i32| float(i64::from(bits) << 32) >> 32),
        T::Float64 => map(&data, float),
        T::Decimal128(..) => {
            let wide = &data.buffer::<i128>(0)[..data.len()];
            wide.iter().map(|value| i64::try_from(*value).ok().map(signed)).collect::<Option<_>>()?
        }
        _ => return None,
    })
}

fn map<T: ArrowNativeType>(data: &ArrayData, ordinal: impl Fn(T) -> u64) -> Vec<u64> {
    let values = &data.buffer::<T>(0)[..data.len()];
    vectorize!(values.iter().map(|value| ordinal(*value)).collect())
}
