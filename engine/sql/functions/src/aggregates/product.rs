//! All values multiplied. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray, Int64Array};
use arrow::datatypes::DataType;
use datafusion::common::cast::as_int64_array;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::{Accumulator, AggregateUDF, EmitTo, GroupsAccumulator};
use lake_kernels::group_lists::selection;

use super::aggregate::{Aggregate, gives};
use super::fixed_states::{FixedState, FixedStates};
use crate::arguments::{Kind, takes};

/// `product(x)`, as a double.
pub(super) fn product() -> Arc<AggregateUDF> {
    let (state, result) = (|_: &[DataType]| vec![DataType::Float64; 2], |product: &Product| product.0);
    Aggregate::new("product", takes(1, &[Kind::Double]), gives(DataType::Float64), state, move |_| {
        Ok(FixedStates::<Product, 2>::one_group(result))
    })
    .with_groups(move |_| Ok(Some(FixedStates::<Product, 2>::groups(result))))
    .build()
}

/// For the pandas API. It wraps around, as in NumPy.
pub(super) fn integer_product() -> Arc<AggregateUDF> {
    let state = |_: &[DataType]| vec![DataType::Int64];
    Aggregate::new("pandas_product", takes(1, &[Kind::Long]), gives(DataType::Int64), state, |_| {
        Ok(Box::new(IntegerProducts(vec![None])))
    })
    .with_groups(|_| Ok(Some(Box::new(IntegerProducts(Vec::new())))))
    .build()
}

/// Nothing until there is a value.
#[derive(Debug, Clone, Copy, Default)]
struct Product(Option<f64>);

impl FixedState<2> for Product {
    fn add(&mut self, value: f64, _: f64) {
        self.0 = Some(self.0.unwrap_or(1.0) * value);
    }

    fn merge(&mut self, other: &Self) {
        other.0.into_iter().for_each(|value| self.add(value, value));
    }

    fn to_parts(self) -> [f64; 2] {
        self.0.map_or([0.0, 0.0], |product| [1.0, product])
    }

    fn from_parts([is_set, product]: [f64; 2]) -> Self {
        Self((is_set != 0.0).then_some(product))
    }
}

/// As an [`Accumulator`], it has one group.
#[derive(Debug)]
struct IntegerProducts(Vec<Option<i64>>);

impl IntegerProducts {
    fn multiply(&mut self, factors: &Int64Array, groups: impl Iterator<Item = usize>) {
        for (factor, group) in factors.iter().zip(groups) {
            if let Some((factor, product)) = factor.zip(self.0.get_mut(group)) {
                *product = Some(product.unwrap_or(1).wrapping_mul(factor));
            }
        }
    }
}

/// NULL in the rows that the filter leaves out.
fn factors(values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Int64Array> {
    let [factors] = values else { return internal_err!("it takes one integer") };
    Ok(Int64Array::try_new(as_int64_array(factors)?.values().clone(), selection(filter, Some(factors)))?)
}

impl GroupsAccumulator for IntegerProducts {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        self.0.resize(count, None);
        self.multiply(&factors(values, filter)?, groups.iter().copied());
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        GroupsAccumulator::update_batch(self, states, groups, None, count)
    }

    fn state(&mut self, emitted: EmitTo) -> Result<Vec<ArrayRef>> {
        Ok(vec![GroupsAccumulator::evaluate(self, emitted)?])
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        Ok(vec![Arc::new(factors(values, filter)?)])
    }

    fn evaluate(&mut self, emitted: EmitTo) -> Result<ArrayRef> {
        Ok(Arc::new(Int64Array::from(emitted.take_needed(&mut self.0))))
    }

    fn size(&self) -> usize {
        self.0.capacity() * size_of::<Option<i64>>()
    }
}

impl Accumulator for IntegerProducts {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        self.multiply(&factors(values, None)?, std::iter::repeat(0));
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        Accumulator::update_batch(self, states)
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![Accumulator::evaluate(self)?])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        Ok(ScalarValue::Int64(self.0.first().copied().flatten()))
    }

    fn size(&self) -> usize {
        size_of_val(self) + GroupsAccumulator::size(self)
    }
}
