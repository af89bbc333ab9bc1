//! The value where another one is largest or smallest. Pure.

use std::cmp::Ordering;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, make_comparator};
use arrow::compute::SortOptions;
use arrow::datatypes::DataType;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF};

use super::aggregate::Aggregate;
use crate::arguments::{Kind, takes};

/// `max_by(value, key)`, where `wanted` is how the key that is kept compares with the others.
pub(super) fn by_key(names: &str, wanted: Ordering) -> Arc<AggregateUDF> {
    let start = move |arguments: AccumulatorArgs<'_>| -> Result<Box<dyn Accumulator>> {
        let [value, key] = arguments.expr_fields else { return internal_err!("it takes a value and a key") };
        let value = ScalarValue::try_new_null(value.data_type())?;
        Ok(Box::new(ByKey { wanted, value, key: ScalarValue::try_new_null(key.data_type())? }))
    };
    let first = |types: &[DataType]| Ok(types.first().cloned().unwrap_or(DataType::Null));
    Aggregate::new(names, takes(2, &[Kind::Any, Kind::Any]), first, |types| types.to_vec(), start).build()
}

#[derive(Debug)]
struct ByKey {
    wanted: Ordering,
    value: ScalarValue,
    /// NULL before the first row that has one.
    key: ScalarValue,
}

impl Accumulator for ByKey {
    fn update_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        let [values, keys] = columns else { return internal_err!("it takes a value and a key") };
        let compare = make_comparator(keys, keys, SortOptions::default())?;
        let better = |best: usize, row: usize| if compare(best, row) == self.wanted { best } else { row };
        let Some(best) =
            (0..keys.len()).filter(|row| keys.is_valid(*row) && !keys.data_type().is_null()).reduce(better)
        else {
            return Ok(());
        };
        let key = ScalarValue::try_from_array(keys, best)?;
        // Of equal keys the last one counts.
        if self.key.is_null()
            || make_comparator(&self.key.to_array()?, keys, SortOptions::default())?(0, best) != self.wanted
        {
            // A part of a batch would keep all of it.
            self.value = ScalarValue::try_from_array(values, best)?.compacted();
            self.key = key.compacted();
        }
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        self.update_batch(states)
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![self.value.clone(), self.key.clone()])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        Ok(self.value.clone())
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.value.size() + self.key.size()
    }
}
