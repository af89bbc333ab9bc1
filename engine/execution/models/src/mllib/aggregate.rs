//! `lake_ml_aggregate(statistic, weight, label, features)`: what an estimator needs to know of all rows, as bytes. Pure.

use std::sync::Arc;

use arrow::array::ArrayRef;
use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::ScalarValue;
use datafusion::common::cast::as_large_binary_array;
use datafusion::error::Result;
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::utils::AggregateOrderSensitivity;
use datafusion::logical_expr::{Accumulator, AggregateUDF, AggregateUDFImpl, Signature, Volatility};
use datafusion::physical_expr::expressions::Literal;
use serde::Deserialize;

use super::random_forest::ForestParams;
use super::vector::{Vector, coerce, vectors};
use super::{MAX_NUMBERS, malformed_call, parse_spec, spec_bytes, too_large};
use crate::examples::refused;

/// Every process that decodes plans must know it.
pub fn aggregate_function() -> Arc<AggregateUDF> {
    Arc::new(AggregateUDF::from(StatisticUdf { signature: Signature::any(4, Volatility::Immutable) }))
}

/// Numbers are given as little-endian doubles. `labels` and `features` are the sizes of both arguments.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Statistic {
    /// `[features x 3]`: weight, mean and sum of squared deviations, of the values that are not zero.
    Moments { features: u32 },
    /// `[labels x (features + 1)]`: the weighted sum of outer products. The last feature is 1.
    Products { labels: u16, features: u32 },
    /// The trees, as JSON. The state is `[rows x (2 + features)]`, with the weight and the label first.
    Forest(ForestParams),
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct StatisticUdf {
    signature: Signature,
}

impl AggregateUDFImpl for StatisticUdf {
    fn name(&self) -> &str {
        "lake_ml_aggregate"
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(DataType::Binary)
    }

    fn accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        let spec = arguments.exprs.first().and_then(|spec| spec.downcast_ref::<Literal>());
        let statistic: Statistic = parse_spec(spec_bytes(spec.ok_or_else(malformed_call)?.value())?)?;
        let count = match &statistic {
            Statistic::Moments { features } => 3 * *features as usize,
            Statistic::Products { labels, features } => usize::from(*labels) * (*features as usize + 1),
            Statistic::Forest(_) => 0,
        };
        if count > MAX_NUMBERS {
            return Err(too_large(format!("the model needs more than {MAX_NUMBERS} sums: use fewer features")).into());
        }
        Ok(Box::new(StatisticAccumulator { statistic, numbers: vec![0.0; count] }))
    }

    fn state_fields(&self, arguments: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        Ok(vec![Arc::new(Field::new(format!("{}[numbers]", arguments.name), DataType::LargeBinary, true))])
    }

    fn order_sensitivity(&self) -> AggregateOrderSensitivity {
        AggregateOrderSensitivity::Insensitive
    }
}

#[derive(Debug)]
struct StatisticAccumulator {
    statistic: Statistic,
    numbers: Vec<f64>,
}

impl StatisticAccumulator {
    /// No index can miss: the sizes of the vectors are those that the state was made for.
    fn add(&mut self, weight: f64, label: Vector<'_>, row: Vector<'_>) -> Result<()> {
        match &self.statistic {
            Statistic::Moments { features } => {
                let (moments, _) = self.numbers.as_chunks_mut::<3>();
                for (index, value) in row.with_size(*features as usize)?.entries().filter(|entry| entry.1 != 0.0) {
                    merge_moments(&mut moments[index], [weight, value, 0.0]);
                }
            }
            Statistic::Products { labels, features } => {
                let row = row.with_size(*features as usize)?;
                for (line, factor) in label.with_size(usize::from(*labels))?.entries() {
                    let sums = &mut self.numbers[line * (row.size + 1)..];
                    for (index, value) in row.entries().chain([(row.size, 1.0)]) {
                        sums[index] += weight * factor * value;
                    }
                }
            }
            Statistic::Forest(params) => {
                self.numbers.extend([weight, label.get(0)]);
                self.numbers.extend(row.with_size(params.features as usize)?.items());
                params.check_size(self.numbers.len())?;
            }
        }
        Ok(())
    }

    fn bytes(&self) -> Vec<u8> {
        self.numbers.iter().flat_map(|number| number.to_le_bytes()).collect()
    }
}

impl Accumulator for StatisticAccumulator {
    fn update_batch(&mut self, arguments: &[ArrayRef]) -> Result<()> {
        let [_, weights, labels, features] = arguments else { return Err(malformed_call().into()) };
        let (weights, labels, features) = (coerce(weights)?, coerce(labels)?, coerce(features)?);
        for row in vectors(&weights)?.into_iter().zip(vectors(&labels)?).zip(vectors(&features)?) {
            let ((Some(weight), Some(label)), Some(row)) = row else {
                return Err(refused("features, a label or a weight are NULL: drop such rows, or fill them in").into());
            };
            self.add(weight.get(0), label, row)?;
        }
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![ScalarValue::LargeBinary(Some(self.bytes()))])
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        for bytes in as_large_binary_array(states.first().ok_or_else(malformed_call)?)?.iter().flatten() {
            let others = bytes.as_chunks::<8>().0.iter().map(|number| f64::from_le_bytes(*number));
            match &self.statistic {
                Statistic::Moments { .. } => {
                    let others: Vec<f64> = others.collect();
                    for (own, other) in self.numbers.as_chunks_mut::<3>().0.iter_mut().zip(others.as_chunks::<3>().0) {
                        merge_moments(own, *other);
                    }
                }
                Statistic::Products { .. } => {
                    self.numbers.iter_mut().zip(others).for_each(|(sum, other)| *sum += other)
                }
                Statistic::Forest(params) => {
                    params.check_size(self.numbers.len() + others.len())?;
                    self.numbers.extend(others);
                }
            }
        }
        Ok(())
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        Ok(ScalarValue::Binary(Some(match &self.statistic {
            Statistic::Forest(params) => params.fit(&self.numbers)?,
            Statistic::Moments { .. } | Statistic::Products { .. } => self.bytes(),
        })))
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.numbers.capacity() * size_of::<f64>()
    }
}

/// Chan's update, which leaves a constant column with no deviation at all.
fn merge_moments(own: &mut [f64; 3], [weight, mean, squares]: [f64; 3]) {
    if weight > 0.0 {
        let (share, distance) = (weight / (own[0] + weight), mean - own[1]);
        *own = [own[0] + weight, own[1] + distance * share, own[2] + squares + own[0] * share * distance * distance];
    }
}
