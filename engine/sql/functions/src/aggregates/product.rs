//! `product(x)`: all values multiplied, as a double. Pure.

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::logical_expr::AggregateUDF;

use super::aggregate::{Aggregate, gives};
use super::fixed_states::{FixedState, FixedStates};
use crate::arguments::{Kind, takes};

pub(super) fn product() -> Arc<AggregateUDF> {
    let (state, result) = (|_: &[DataType]| vec![DataType::Float64; 2], |product: &Product| product.0);
    Aggregate::new("product", takes(1, &[Kind::Double]), gives(DataType::Float64), state, move |_| {
        Ok(FixedStates::<Product, 2>::one_group(result))
    })
    .with_groups(move |_| Ok(Some(FixedStates::<Product, 2>::groups(result))))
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
