//! Any aggregate over a frame that moves. As in Spark, it is computed anew for each row. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef};
use arrow::compute::concat;
use arrow::datatypes::{FieldRef, Schema};
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::Accumulator;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::physical_expr::PhysicalExpr;

/// Makes an accumulator without rows.
pub(super) type Start = Arc<dyn Fn(AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> + Send + Sync>;

/// An accumulator that lets rows leave.
pub(super) fn sliding(start: Start, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
    let plain = start(arguments.clone())?;
    if plain.supports_retract_batch() {
        return Ok(plain);
    }
    Ok(Box::new(Frame {
        columns: Vec::new(),
        start,
        return_field: arguments.return_field,
        schema: arguments.schema.clone(),
        is_distinct: arguments.is_distinct,
        exprs: arguments.exprs.to_vec(),
        expr_fields: arguments.expr_fields.to_vec(),
    }))
}

struct Frame {
    /// The arguments of the rows that are in it. Without rows there may be no columns.
    columns: Vec<ArrayRef>,
    start: Start,
    return_field: FieldRef,
    schema: Schema,
    is_distinct: bool,
    exprs: Vec<Arc<dyn PhysicalExpr>>,
    expr_fields: Vec<FieldRef>,
}

impl std::fmt::Debug for Frame {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(self.return_field.name())
    }
}

impl Accumulator for Frame {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        for (column, added) in self.columns.iter_mut().zip(values) {
            *column = concat(&[column.as_ref(), added.as_ref()])?;
        }
        if self.columns.is_empty() {
            self.columns = values.to_vec();
        }
        Ok(())
    }

    fn retract_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        for (column, removed) in self.columns.iter_mut().zip(values) {
            let count = removed.len().min(column.len());
            *column = column.slice(count, column.len() - count);
        }
        Ok(())
    }

    fn supports_retract_batch(&self) -> bool {
        true
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let mut accumulator = (self.start)(AccumulatorArgs {
            return_field: self.return_field.clone(),
            schema: &self.schema,
            ignore_nulls: false,
            order_bys: &[],
            is_reversed: false,
            name: self.return_field.name(),
            is_distinct: self.is_distinct,
            exprs: &self.exprs,
            expr_fields: &self.expr_fields,
        })?;
        if !self.columns.is_empty() {
            accumulator.update_batch(&self.columns)?;
        }
        accumulator.evaluate()
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        datafusion::common::internal_err!("a frame is computed in one place")
    }

    fn merge_batch(&mut self, _: &[ArrayRef]) -> Result<()> {
        self.state().map(drop)
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.columns.iter().map(|column| column.get_array_memory_size()).sum::<usize>()
    }
}
