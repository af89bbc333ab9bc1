//! `count_if(condition)`. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray, Int64Array};
use arrow::compute::sum;
use arrow::datatypes::DataType;
use datafusion::common::cast::{as_boolean_array, as_int64_array};
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF, EmitTo, GroupsAccumulator};
use lake_kernels::group_lists::selection;

use super::aggregate::{Aggregate, gives};
use crate::arguments::{Kind, takes};

pub(super) fn count_if() -> Arc<AggregateUDF> {
    let start = |_: AccumulatorArgs<'_>| -> Result<Box<dyn Accumulator>> { Ok(Box::new(CountIf(0))) };
    Aggregate::new("count_if", takes(1, &[Kind::Flag]), gives(DataType::Int64), |_| vec![DataType::Int64], start)
        .with_empty(|_| Ok(ScalarValue::Int64(Some(0))))
        .with_groups(|_| Ok(Some(Box::new(Counts(Vec::new())))))
        .build()
}

#[derive(Debug)]
struct CountIf(i64);

impl Accumulator for CountIf {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        self.0 += count_true(values)?;
        Ok(())
    }

    fn retract_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        self.0 -= count_true(values)?;
        Ok(())
    }

    fn supports_retract_batch(&self) -> bool {
        true
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![self.evaluate()?])
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        for counts in states {
            self.0 += sum(as_int64_array(counts)?).unwrap_or_default();
        }
        Ok(())
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        Ok(ScalarValue::Int64(Some(self.0)))
    }

    fn size(&self) -> usize {
        size_of_val(self)
    }
}

fn count_true(values: &[ArrayRef]) -> Result<i64> {
    let Some(values) = values.first() else { return internal_err!("count_if has no values") };
    Ok(as_boolean_array(values)?.true_count() as i64)
}

/// One for each group.
struct Counts(Vec<i64>);

impl GroupsAccumulator for Counts {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        self.merge_batch(&self.convert_to_state(values, filter)?, groups, count)
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        let [counts] = states else { return internal_err!("its state is one count") };
        self.0.resize(count, 0);
        for (more, group) in as_int64_array(counts)?.values().iter().zip(groups) {
            if let Some(count) = self.0.get_mut(*group) {
                *count += more;
            }
        }
        Ok(())
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        let [conditions] = values else { return internal_err!("count_if takes one condition") };
        let holds = as_boolean_array(conditions)?.values();
        let counted = selection(filter, Some(conditions)).map_or_else(|| holds.clone(), |rows| rows.inner() & holds);
        Ok(vec![Arc::new(Int64Array::from_iter_values(counted.iter().map(i64::from)))])
    }

    fn state(&mut self, emitted: EmitTo) -> Result<Vec<ArrayRef>> {
        Ok(vec![self.evaluate(emitted)?])
    }

    fn evaluate(&mut self, emitted: EmitTo) -> Result<ArrayRef> {
        Ok(Arc::new(Int64Array::from(emitted.take_needed(&mut self.0))))
    }

    fn size(&self) -> usize {
        self.0.capacity() * size_of::<i64>()
    }
}
