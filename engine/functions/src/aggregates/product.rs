//! `product(x)`: all values multiplied, as a double. Pure.

use std::sync::Arc;

use arrow::array::ArrayRef;
use arrow::datatypes::DataType;
use datafusion::common::cast::as_float64_array;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF};

use super::aggregate::{Aggregate, gives};
use crate::arguments::{Kind, takes};

pub(super) fn product() -> Arc<AggregateUDF> {
    let start = |_: AccumulatorArgs<'_>| -> Result<Box<dyn Accumulator>> { Ok(Box::new(Product(None))) };
    let state = |_: &[DataType]| vec![DataType::Float64];
    Aggregate::new("product", takes(1, &[Kind::Double]), gives(DataType::Float64), state, start).build()
}

/// Nothing until there is a value.
#[derive(Debug)]
struct Product(Option<f64>);

impl Accumulator for Product {
    fn update_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        let [values] = columns else { return internal_err!("it takes one value") };
        for value in as_float64_array(values)?.iter().flatten() {
            self.0 = Some(self.0.unwrap_or(1.0) * value);
        }
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        self.update_batch(states)
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![self.evaluate()?])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        Ok(ScalarValue::Float64(self.0))
    }

    fn size(&self) -> usize {
        size_of_val(self)
    }
}
