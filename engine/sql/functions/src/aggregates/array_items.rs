//! `collect_union`: the items that the arrays of many rows have, each once. Pure.

use std::sync::Arc;

use arrow::array::ArrayRef;
use arrow::compute::SortOptions;
use arrow::datatypes::DataType;
use datafusion::common::cast::as_list_array;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::functions_aggregate::array_agg::DistinctArrayAggAccumulator;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF};
use datafusion_spark::function::aggregate::collect_set;

use super::aggregate::Aggregate;
use crate::arguments::{Kind, takes};

pub(super) fn collect_union() -> Arc<AggregateUDF> {
    let list = |types: &[DataType]| match types {
        [DataType::List(item), ..] => DataType::new_list(item.data_type().clone(), true),
        _ => DataType::new_list(DataType::Null, true),
    };
    let start = |arguments: AccumulatorArgs<'_>| -> Result<Box<dyn Accumulator>> {
        let DataType::List(item) = arguments.return_type() else { return internal_err!("a union is an array") };
        // NULL is left out, and the items have an order, so that the array is always the same.
        let items = DistinctArrayAggAccumulator::try_new(item.data_type(), Some(SortOptions::default()), true)?;
        Ok(Box::new(Union { items, kind: arguments.return_type().clone() }))
    };
    Aggregate::new(
        "collect_union",
        takes(1, &[Kind::List]),
        move |types| Ok(list(types)),
        move |types| vec![list(types)],
        start,
    )
    .with_empty(|kind| collect_set().default_value(kind))
    .build()
}

#[derive(Debug)]
struct Union {
    items: DistinctArrayAggAccumulator,
    kind: DataType,
}

impl Accumulator for Union {
    fn update_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        let [arrays] = columns else { return internal_err!("it takes one array") };
        as_list_array(arrays)?.iter().flatten().try_for_each(|items| self.items.update_batch(&[items]))
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        self.update_batch(states)
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![self.evaluate()?])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let found = self.items.evaluate()?;
        if found.is_null() { collect_set().default_value(&self.kind) } else { Ok(found) }
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.items.size()
    }
}
