//! `vector_sum` and `vector_avg`: vectors of many rows, number by number. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, Float32Array};
use arrow::datatypes::DataType;
use datafusion::common::cast::{as_float32_array, as_float64_array, as_int64_array, as_list_array};
use datafusion::common::utils::SingleRowListArrayBuilder;
use datafusion::common::{ScalarValue, exec_err, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF};

use super::aggregate::{Aggregate, gives, list};
use crate::arguments::{Kind, takes};
use crate::call::range;
use crate::vectors::{narrow, vector, vector_type};

pub(super) fn all() -> [Arc<AggregateUDF>; 2] {
    [total("vector_sum", |_| 1.0), total("vector_avg", |count| count as f64)]
}

/// `divisor` is what the sums are divided by, given how many vectors there are.
fn total(names: &str, divisor: fn(i64) -> f64) -> Arc<AggregateUDF> {
    let state = |_: &[DataType]| vec![DataType::Int64, DataType::new_list(DataType::Float64, true)];
    let start = move |_: AccumulatorArgs<'_>| -> Result<Box<dyn Accumulator>> {
        Ok(Box::new(Total { count: 0, sums: Vec::new(), divisor }))
    };
    Aggregate::new(names, takes(1, &[Kind::Vector]), gives(vector_type()), state, start).build()
}

#[derive(Debug)]
struct Total {
    /// Of vectors.
    count: i64,
    sums: Vec<f64>,
    divisor: fn(i64) -> f64,
}

impl Total {
    fn add(&mut self, count: i64, numbers: impl ExactSizeIterator<Item = f64>) -> Result<()> {
        if self.count == 0 {
            self.sums = vec![0.0; numbers.len()];
        }
        if self.sums.len() != numbers.len() {
            return exec_err!("two vectors have {} and {} numbers, not as many", self.sums.len(), numbers.len());
        }
        self.sums.iter_mut().zip(numbers).for_each(|(sum, number)| *sum += number);
        self.count += count;
        Ok(())
    }
}

impl Accumulator for Total {
    fn update_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        let [vectors] = columns else { return internal_err!("it takes one vector") };
        let lists = as_list_array(vectors)?;
        let numbers = as_float32_array(lists.values())?;
        for row in (0..vectors.len()).filter(|row| vectors.is_valid(*row)) {
            if let Some(vector) = range(lists.value_offsets(), row).and_then(|range| vector(numbers, range)) {
                self.add(1, vector.iter().map(|number| f64::from(*number)))?;
            }
        }
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let [counts, sums] = states else { return internal_err!("its state is a count and sums") };
        for (count, sums) in as_int64_array(counts)?.iter().zip(as_list_array(sums)?.iter()) {
            if let (Some(count @ 1..), Some(sums)) = (count, sums) {
                self.add(count, as_float64_array(&sums)?.values().iter().copied())?;
            }
        }
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![ScalarValue::from(self.count), list(self.sums.iter().copied(), &DataType::Float64)])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        if self.count == 0 {
            return ScalarValue::try_new_null(&vector_type());
        }
        let by = (self.divisor)(self.count);
        let numbers: Float32Array = self.sums.iter().map(|sum| Some(narrow(sum / by))).collect();
        Ok(SingleRowListArrayBuilder::new(Arc::new(numbers)).build_list_scalar())
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.sums.capacity() * size_of::<f64>()
    }
}
