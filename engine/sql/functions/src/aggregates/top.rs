//! `approx_top_k(x, k, tracked)`: the values that are there most often, counted in bounded memory. Pure.
//!
//! When there are twice as many values as are tracked, all counts go down by the same number, and those at 0 are
//! forgotten (Misra and Gries). An answer has that number added again: it is never too low.

use std::cmp::Ordering;
use std::collections::HashMap;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, Int64Array, StructArray, new_empty_array};
use arrow::datatypes::{DataType, Field, Fields};
use datafusion::common::cast::{as_int64_array, as_list_array};
use datafusion::common::utils::SingleRowListArrayBuilder;
use datafusion::common::{ScalarValue, internal_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF};

use super::aggregate::{Aggregate, constant, list};
use crate::arguments::{Kind, takes};

const MOST_TRACKED: usize = 1_000_000;

pub(super) fn approx_top_k() -> Arc<AggregateUDF> {
    let first = |types: &[DataType]| types.first().cloned().unwrap_or(DataType::Null);
    let gives = move |types: &[DataType]| -> Result<DataType> {
        Ok(DataType::new_list(DataType::Struct(fields(first(types))), true))
    };
    let state = move |types: &[DataType]| {
        vec![DataType::new_list(first(types), true), DataType::new_list(DataType::Int64, true), DataType::Int64]
    };
    Aggregate::new("approx_top_k", takes(1, &[Kind::Any, Kind::Int, Kind::Int]), gives, state, start).build()
}

fn fields(item: DataType) -> Fields {
    Fields::from(vec![Field::new("item", item, true), Field::new("count", DataType::Int64, true)])
}

fn start(arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
    let number = |at: usize, default: usize| match constant(&arguments, at) {
        Some(ScalarValue::Int32(Some(number))) => usize::try_from(*number).unwrap_or_default(),
        _ if at >= arguments.exprs.len() => default,
        _ => 0,
    };
    let (wanted, tracked) = (number(1, 5), number(2, 10_000));
    if wanted == 0 || wanted > tracked || tracked > MOST_TRACKED {
        return plan_err!("k and the number of tracked values are constants, with 1 <= k <= tracked <= {MOST_TRACKED}");
    }
    let kind = arguments.expr_fields.first().map_or(DataType::Null, |field| field.data_type().clone());
    if kind.is_nested() {
        return plan_err!("approx_top_k takes single values, not {kind}");
    }
    Ok(Box::new(Top { counts: HashMap::new(), forgotten: 0, wanted, tracked, kind }))
}

#[derive(Debug)]
struct Top {
    /// NULL is a value like others.
    counts: HashMap<ScalarValue, i64>,
    /// By how much the counts have gone down.
    forgotten: i64,
    wanted: usize,
    tracked: usize,
    kind: DataType,
}

impl Top {
    fn add(&mut self, values: &ArrayRef, row: usize, count: i64) -> Result<()> {
        *self.counts.entry(ScalarValue::try_from_array(values, row)?.compacted()).or_default() += count;
        if self.counts.len() > 2 * self.tracked {
            let mut counts: Vec<i64> = self.counts.values().copied().collect();
            let middle = *counts.select_nth_unstable(self.tracked).1;
            self.forgotten += middle;
            self.counts.retain(|_, count| {
                *count -= middle;
                *count > 0
            });
        }
        Ok(())
    }
}

impl Accumulator for Top {
    fn update_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        let Some(values) = columns.first() else { return internal_err!("it takes a value") };
        (0..values.len()).try_for_each(|row| self.add(values, row, 1))
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        let (values, counts): (Vec<ScalarValue>, Vec<i64>) = self.counts.drain().unzip();
        Ok(vec![list(values, &self.kind), list(counts, &DataType::Int64), ScalarValue::from(self.forgotten)])
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let [values, counts, forgotten] = states else { return internal_err!("its state has three columns") };
        self.forgotten += as_int64_array(forgotten)?.iter().flatten().sum::<i64>();
        for (values, counts) in as_list_array(values)?.iter().zip(as_list_array(counts)?.iter()) {
            let (Some(values), Some(counts)) = (values, counts) else { continue };
            for (row, count) in as_int64_array(&counts)?.iter().enumerate() {
                self.add(&values, row, count.unwrap_or_default())?;
            }
        }
        Ok(())
    }

    /// Of values that are there as often, the least one comes first.
    fn evaluate(&mut self) -> Result<ScalarValue> {
        let mut top: Vec<(&ScalarValue, &i64)> = self.counts.iter().collect();
        top.sort_by(|one, other| {
            other.1.cmp(one.1).then_with(|| one.0.partial_cmp(other.0).unwrap_or(Ordering::Equal))
        });
        top.truncate(self.wanted);
        let values: Vec<ScalarValue> = top.iter().map(|&(value, _)| value.clone()).collect();
        let values = if values.is_empty() { new_empty_array(&self.kind) } else { ScalarValue::iter_to_array(values)? };
        let counts: Vec<i64> = top.iter().map(|&(_, count)| *count + self.forgotten).collect();
        let counts: ArrayRef = Arc::new(Int64Array::from(counts));
        let top = StructArray::try_new(fields(self.kind.clone()), vec![values, counts], None)?;
        Ok(SingleRowListArrayBuilder::new(Arc::new(top)).build_list_scalar())
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.counts.keys().map(|value| value.size() + size_of::<i64>()).sum::<usize>()
    }
}
