//! `min` and `max` of strings by groups. DataFusion's accumulator fills a hash map for each batch. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray};
use arrow::datatypes::DataType;
use datafusion::common::cast::as_string_view_array;
use datafusion::common::utils::take_function_args;
use datafusion::error::Result;
use datafusion::logical_expr::{EmitTo, GroupsAccumulator};
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use lake_kernels::aggregates::StringMinMax;

/// Ours for these two functions, and otherwise the function's own.
pub(super) fn create_accumulator(function: &AggregateFunctionExpr) -> Result<Box<dyn GroupsAccumulator>> {
    let builtin = function.create_groups_accumulator()?;
    let state = match (function.fun().name(), function.field().data_type()) {
        ("min", DataType::Utf8View) => StringMinMax::min(),
        ("max", DataType::Utf8View) => StringMinMax::max(),
        _ => return Ok(builtin),
    };
    Ok(Box::new(StringMinMaxAccumulator { state, builtin }))
}

struct StringMinMaxAccumulator {
    state: StringMinMax,
    /// Only applies filters, and has no groups.
    builtin: Box<dyn GroupsAccumulator>,
}

impl GroupsAccumulator for StringMinMaxAccumulator {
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
        let [values] = take_function_args("min or max", states)?;
        self.state.update(as_string_view_array(values)?, groups, count);
        Ok(())
    }

    fn evaluate(&mut self, emit_to: EmitTo) -> Result<ArrayRef> {
        let count = match emit_to {
            EmitTo::All => usize::MAX,
            EmitTo::First(count) => count,
        };
        Ok(Arc::new(self.state.emit(count)?))
    }

    fn state(&mut self, emit_to: EmitTo) -> Result<Vec<ArrayRef>> {
        Ok(vec![self.evaluate(emit_to)?])
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        self.builtin.convert_to_state(values, filter)
    }

    fn size(&self) -> usize {
        self.state.bytes()
    }
}
