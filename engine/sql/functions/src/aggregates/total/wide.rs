//! Sums of decimals with so many digits that 128 bits may overflow. Pure.
//!
//! DataFusion's sum wraps around, and may come back into the range of its type. These have its state, in which an overflow stays.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, BooleanArray, Decimal128Array};
use arrow::buffer::NullBuffer;
use arrow::datatypes::{DataType, Decimal128Type, i256};
use datafusion::common::cast::as_decimal128_array;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::{Accumulator, EmitTo, GroupsAccumulator};

/// The state after an overflow. It has 39 digits, so that no result has room for it.
const OVERFLOW: i128 = i128::MIN;

/// Whether a sum of this type lacks the ten spare digits that others get.
pub fn is_wide_decimal(kind: &DataType) -> bool {
    matches!(kind, DataType::Decimal128(29.., _))
}

/// One group, or the frame of a window.
#[derive(Debug)]
pub(super) struct WideSum {
    kind: DataType,
    sum: i256,
    count: usize,
    has_overflowed: bool,
}

impl WideSum {
    pub(super) fn new(kind: DataType) -> Self {
        Self { kind, sum: i256::ZERO, count: 0, has_overflowed: false }
    }
}

impl Accumulator for WideSum {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        let values = decimals(values)?;
        self.sum = self.sum.wrapping_add(exact_sum(values));
        self.count += values.len() - values.null_count();
        Ok(())
    }

    fn retract_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        let values = decimals(values)?;
        self.sum = self.sum.wrapping_sub(exact_sum(values));
        self.count -= values.len() - values.null_count();
        Ok(())
    }

    fn supports_retract_batch(&self) -> bool {
        true
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        self.has_overflowed |= decimals(states)?.iter().any(|state| state == Some(OVERFLOW));
        self.update_batch(states)
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![self.evaluate()?])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let sum = self.sum.to_i128().filter(|_| !self.has_overflowed).unwrap_or(OVERFLOW);
        ScalarValue::new_primitive::<Decimal128Type>((self.count > 0).then_some(sum), &self.kind)
    }

    fn size(&self) -> usize {
        size_of_val(self)
    }
}

/// Many groups.
pub(super) struct WideSums {
    kind: DataType,
    sums: Vec<i128>,
    have_values: Vec<bool>,
}

impl WideSums {
    pub(super) fn new(kind: DataType) -> Self {
        Self { kind, sums: Vec::new(), have_values: Vec::new() }
    }
}

impl GroupsAccumulator for WideSums {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        self.sums.resize(count, 0);
        self.have_values.resize(count, false);
        let values = filtered(decimals(values)?, filter);
        for (value, group) in values.iter().zip(groups) {
            if let (Some(value), Some(sum), Some(has_value)) =
                (value, self.sums.get_mut(*group), self.have_values.get_mut(*group))
            {
                let is_exact = *sum != OVERFLOW && value != OVERFLOW;
                *sum = (*sum).checked_add(value).filter(|_| is_exact).unwrap_or(OVERFLOW);
                *has_value = true;
            }
        }
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        self.update_batch(states, groups, None, count)
    }

    fn state(&mut self, emitted: EmitTo) -> Result<Vec<ArrayRef>> {
        Ok(vec![self.evaluate(emitted)?])
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        let states: ArrayRef = Arc::new(filtered(decimals(values)?, filter).with_data_type(self.kind.clone()));
        Ok(vec![states])
    }

    fn evaluate(&mut self, emitted: EmitTo) -> Result<ArrayRef> {
        let nulls = NullBuffer::from(emitted.take_needed(&mut self.have_values));
        let sums = Decimal128Array::new(emitted.take_needed(&mut self.sums).into(), Some(nulls));
        Ok(Arc::new(sums.with_data_type(self.kind.clone())))
    }

    fn size(&self) -> usize {
        self.sums.capacity() * size_of::<i128>() + self.have_values.capacity()
    }
}

fn decimals(columns: &[ArrayRef]) -> Result<&Decimal128Array> {
    let [values] = columns else { return internal_err!("a sum takes 1 value") };
    as_decimal128_array(values)
}

/// The values with NULL where the filter is not true.
fn filtered(values: &Decimal128Array, filter: Option<&BooleanArray>) -> Decimal128Array {
    let passes =
        filter.and_then(|filter| NullBuffer::union(Some(&NullBuffer::new(filter.values().clone())), filter.nulls()));
    Decimal128Array::new(values.values().clone(), NullBuffer::union(values.nulls(), passes.as_ref()))
}

fn exact_sum(values: &Decimal128Array) -> i256 {
    match values.iter().flatten().try_fold(0_i128, i128::checked_add) {
        Some(sum) => i256::from_i128(sum),
        None => values.iter().flatten().map(i256::from_i128).fold(i256::ZERO, i256::wrapping_add),
    }
}
