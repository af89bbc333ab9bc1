//! The value that is there most often. Pure.

use std::cmp::Ordering;
use std::collections::HashMap;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef};
use arrow::datatypes::DataType;
use datafusion::common::cast::{as_int64_array, as_list_array};
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF};

use super::aggregate::{Aggregate, list};
use crate::arguments::{Kind, takes};

/// `tie` is how the result compares with other values that are there as often.
pub(super) fn mode(name: &str, tie: Ordering) -> Arc<AggregateUDF> {
    let first = |types: &[DataType]| types.first().cloned().unwrap_or(DataType::Null);
    let state = move |types: &[DataType]| {
        vec![DataType::new_list(first(types), true), DataType::new_list(DataType::Int64, true)]
    };
    let start = move |arguments: AccumulatorArgs<'_>| -> Result<Box<dyn Accumulator>> {
        Ok(Box::new(Mode { counts: HashMap::new(), kind: arguments.return_type().clone(), tie }))
    };
    Aggregate::new(name, takes(1, &[Kind::Any]), move |types| Ok(first(types)), state, start).build()
}

#[derive(Debug)]
struct Mode {
    counts: HashMap<ScalarValue, i64>,
    kind: DataType,
    tie: Ordering,
}

impl Mode {
    fn add(&mut self, value: ScalarValue, count: i64) {
        if !value.is_null() {
            *self.counts.entry(value).or_default() += count;
        }
    }
}

impl Accumulator for Mode {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        let [values] = values else { return internal_err!("it takes one value") };
        for row in 0..values.len() {
            self.add(ScalarValue::try_from_array(values, row)?.compacted(), 1);
        }
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        let (values, counts): (Vec<ScalarValue>, Vec<i64>) = self.counts.drain().unzip();
        Ok(vec![list(values, &self.kind), list(counts, &DataType::Int64)])
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let [values, counts] = states else { return internal_err!("its state is values and counts") };
        for (values, counts) in as_list_array(values)?.iter().zip(as_list_array(counts)?.iter()) {
            let (Some(values), Some(counts)) = (values, counts) else { continue };
            for (row, count) in as_int64_array(&counts)?.iter().enumerate() {
                self.add(ScalarValue::try_from_array(&values, row)?.compacted(), count.unwrap_or_default());
            }
        }
        Ok(())
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let most = self.counts.iter().reduce(|most, other| {
            let is_before = other.0.partial_cmp(most.0) == Some(self.tie);
            if other.1 > most.1 || (other.1 == most.1 && is_before) { other } else { most }
        });
        most.map_or_else(|| ScalarValue::try_new_null(&self.kind), |(value, _)| Ok(value.clone()))
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.counts.keys().map(|value| value.size() + size_of::<i64>()).sum::<usize>()
    }
}
