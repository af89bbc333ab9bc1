//! Measures of how values lie around their mean. Pure.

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

pub(super) fn moment(names: &str, measure: fn(&Moments) -> f64) -> Arc<AggregateUDF> {
    let start = move |_: AccumulatorArgs<'_>| -> Result<Box<dyn Accumulator>> {
        Ok(Box::new(Measure { moments: Moments::default(), measure }))
    };
    let state = |_: &[DataType]| vec![DataType::Float64; 5];
    Aggregate::new(names, takes(1, &[Kind::Double]), gives(DataType::Float64), state, start).build()
}

pub(super) fn skewness(moments: &Moments) -> f64 {
    moments.count.sqrt() * moments.third / moments.second.powf(1.5)
}

pub(super) fn kurtosis(moments: &Moments) -> f64 {
    moments.count * moments.fourth / (moments.second * moments.second) - 3.0
}

/// Count, mean, and the sums of the second to fourth powers of the distances from the mean.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Moments {
    count: f64,
    mean: f64,
    second: f64,
    third: f64,
    fourth: f64,
}

impl Moments {
    fn of(value: f64) -> Self {
        Self { count: 1.0, mean: value, ..Self::default() }
    }

    /// Those of both together (Pébay 2008, equations 2.1 to 2.5).
    fn with(&self, other: &Self) -> Self {
        if self.count == 0.0 || other.count == 0.0 {
            return if self.count == 0.0 { *other } else { *self };
        }
        let (a, b) = (self.count, other.count);
        let count = a + b;
        let distance = other.mean - self.mean;
        let part = distance / count;
        let second = self.second + other.second + distance * part * a * b;
        let third = self.third
            + other.third
            + distance * part * part * a * b * (a - b)
            + 3.0 * part * (a * other.second - b * self.second);
        let fourth = self.fourth
            + other.fourth
            + distance * part * part * part * a * b * (a * a - a * b + b * b)
            + 6.0 * part * part * (a * a * other.second + b * b * self.second)
            + 4.0 * part * (a * other.third - b * self.third);
        Self { count, mean: self.mean + part * b, second, third, fourth }
    }
}

#[derive(Debug)]
struct Measure {
    moments: Moments,
    measure: fn(&Moments) -> f64,
}

impl Accumulator for Measure {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        let [values] = values else { return internal_err!("it takes one value") };
        let values = as_float64_array(values)?.iter().flatten();
        self.moments = values.fold(self.moments, |moments, value| moments.with(&Moments::of(value)));
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let [count, mean, second, third, fourth] = states else { return internal_err!("moments are five numbers") };
        let (count, mean) = (as_float64_array(count)?, as_float64_array(mean)?);
        let (second, third, fourth) = (as_float64_array(second)?, as_float64_array(third)?, as_float64_array(fourth)?);
        for row in 0..count.len() {
            let other = Moments {
                count: count.value(row),
                mean: mean.value(row),
                second: second.value(row),
                third: third.value(row),
                fourth: fourth.value(row),
            };
            self.moments = self.moments.with(&other);
        }
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        let Moments { count, mean, second, third, fourth } = self.moments;
        Ok([count, mean, second, third, fourth].into_iter().map(|part| ScalarValue::Float64(Some(part))).collect())
    }

    /// Values that are all the same have no measure.
    fn evaluate(&mut self) -> Result<ScalarValue> {
        let measured = (self.moments.second > 0.0).then(|| (self.measure)(&self.moments));
        Ok(ScalarValue::Float64(measured))
    }

    fn size(&self) -> usize {
        size_of_val(self)
    }
}
