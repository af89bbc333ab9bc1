//! Aggregates that only the pandas API on Spark calls. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray};
use arrow::datatypes::{DataType, Float64Type, Int64Type};
use datafusion::common::{ScalarValue, internal_err, not_impl_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF};

use super::aggregate::{Aggregate, constant, gives};
use crate::arguments::{Kind, cast_type, takes};

pub(super) fn all() -> [Arc<AggregateUDF>; 3] {
    let first = |types: &[DataType]| types.first().cloned().unwrap_or(DataType::Null);
    let product_state = move |types: &[DataType]| vec![first(types), DataType::Boolean];
    let weighted = takes(3, &[Kind::Double, Kind::Double, Kind::Flag]);
    [
        Aggregate::new("pandas_product", takes_factors, move |types| Ok(first(types)), product_state, Product::start),
        Aggregate::new("pandas_ewm", weighted, gives(DataType::Float64), |_| Vec::new(), WeightedMean::start),
        Aggregate::new(
            "pandas_null_index",
            takes(1, &[Kind::Any]),
            gives(DataType::Int32),
            |_| Vec::new(),
            |_| Ok(Box::new(NullIndex(0))),
        ),
    ]
    .map(Aggregate::build)
}

pub(super) fn is_true(arguments: &AccumulatorArgs<'_>, index: usize) -> bool {
    constant(arguments, index) == Some(&ScalarValue::Boolean(Some(true)))
}

fn takes_factors(types: &[DataType]) -> Result<Vec<DataType>> {
    let [factor, _] = types else { return plan_err!("number of arguments: expected 2, found {}", types.len()) };
    let is_integer = cast_type(factor, Kind::Number)?.is_integer();
    Ok(vec![if is_integer { DataType::Int64 } else { DataType::Float64 }, DataType::Boolean])
}

/// `prod()`. Integers wrap around, as in NumPy.
#[derive(Debug)]
struct Product {
    value: ScalarValue,
    has_null: bool,
    skips_nulls: bool,
}

impl Product {
    fn start(arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        let value = ScalarValue::try_new_null(arguments.return_type())?;
        Ok(Box::new(Self { value, has_null: false, skips_nulls: is_true(&arguments, 1) }))
    }

    fn multiply(&mut self, factors: &ArrayRef) -> Result<()> {
        match &mut self.value {
            ScalarValue::Int64(product) => {
                let factors = factors.as_primitive::<Int64Type>().iter().flatten();
                *product = product.iter().copied().chain(factors).reduce(i64::wrapping_mul);
            }
            ScalarValue::Float64(product) => {
                let factors = factors.as_primitive::<Float64Type>().iter().flatten();
                *product = product.iter().copied().chain(factors).reduce(|one, other| one * other);
            }
            other => return internal_err!("a product is no {}", other.data_type()),
        }
        Ok(())
    }
}

impl Accumulator for Product {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        let [factors, _] = values else { return internal_err!("it takes a factor and a flag") };
        self.has_null |= factors.null_count() > 0;
        self.multiply(factors)
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let [products, have_nulls] = states else { return internal_err!("its state is a product and a flag") };
        self.has_null |= have_nulls.as_boolean().true_count() > 0;
        self.multiply(products)
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![self.value.clone(), self.has_null.into()])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        if self.has_null && !self.skips_nulls {
            return ScalarValue::try_new_null(&self.value.data_type());
        }
        Ok(self.value.clone())
    }

    fn size(&self) -> usize {
        size_of_val(self)
    }
}

/// `ewm().mean()`, over a frame that grows: each older row has `decay` times the weight of the next.
#[derive(Debug)]
struct WeightedMean {
    decay: f64,
    skips_nulls: bool,
    sum: f64,
    weight: f64,
}

impl WeightedMean {
    fn start(arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        let Some(ScalarValue::Float64(Some(alpha))) = constant(&arguments, 1) else {
            return plan_err!("the alpha of ewm is a constant");
        };
        Ok(Box::new(Self { decay: 1.0 - alpha, skips_nulls: is_true(&arguments, 2), sum: 0.0, weight: 0.0 }))
    }
}

impl Accumulator for WeightedMean {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        let [values, ..] = values else { return internal_err!("it takes a value") };
        for value in values.as_primitive::<Float64Type>().iter().filter(|value| value.is_some() || !self.skips_nulls) {
            self.sum = self.sum * self.decay + value.unwrap_or(0.0);
            self.weight = self.weight * self.decay + f64::from(value.is_some());
        }
        Ok(())
    }

    fn merge_batch(&mut self, _: &[ArrayRef]) -> Result<()> {
        needs_window()
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        needs_window()
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        Ok(ScalarValue::Float64((self.weight > 0.0).then(|| self.sum / self.weight)))
    }

    fn size(&self) -> usize {
        size_of_val(self)
    }
}

/// For `interpolate()`, over a frame that grows: how many NULLs the frame ends with.
#[derive(Debug)]
struct NullIndex(i32);

impl Accumulator for NullIndex {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        let [values] = values else { return internal_err!("it takes one value") };
        let nulls = values.logical_nulls();
        for row in 0..values.len() {
            self.0 = if nulls.as_ref().is_some_and(|nulls| nulls.is_null(row)) { self.0.saturating_add(1) } else { 0 };
        }
        Ok(())
    }

    fn merge_batch(&mut self, _: &[ArrayRef]) -> Result<()> {
        needs_window()
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        needs_window()
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        Ok(self.0.into())
    }

    fn size(&self) -> usize {
        size_of_val(self)
    }
}

fn needs_window<T>() -> Result<T> {
    not_impl_err!("this function of the pandas API depends on the order of rows: call it over a window")
}
