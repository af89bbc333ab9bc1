//! `count(DISTINCT integer)` of many groups. Pure.

use std::mem;
use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray};
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::common::cast::{as_int64_array, as_list_array};
use datafusion::common::internal_err;
use datafusion::common::utils::take_function_args;
use datafusion::error::Result;
use datafusion::logical_expr::{EmitTo, GroupsAccumulator};
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use lake_kernels::group_lists::{flatten, lists, selection, singletons};
use lake_kernels::integer_sets::IntegerSets;

/// Its state is that of DataFusion's function: a list of the values.
pub(super) struct DistinctIntegers {
    sets: IntegerSets,
    item: DataType,
    groups: usize,
}

impl DistinctIntegers {
    /// `None` for other functions.
    pub(super) fn try_new(function: &AggregateFunctionExpr) -> Result<Option<Self>> {
        if function.fun().name() != "count" || !function.is_distinct() || !function.groups_accumulator_supported() {
            return Ok(None);
        }
        Ok(match function.state_fields()?.first().map(|state| state.data_type()) {
            Some(DataType::List(item)) if item.data_type().is_signed_integer() => {
                Some(Self { sets: IntegerSets::default(), item: item.data_type().clone(), groups: 0 })
            }
            _ => None,
        })
    }

    fn add(&mut self, values: &ArrayRef, groups: &[usize], filter: Option<&BooleanArray>) -> Result<()> {
        let (integers, selected) = (cast(values, &DataType::Int64)?, selection(filter, Some(values)));
        Ok(self.sets.add(as_int64_array(&integers)?.values(), groups, selected.as_ref())?)
    }

    fn take(&mut self, emit_to: EmitTo) -> Result<(IntegerSets, usize)> {
        if emit_to != EmitTo::All {
            return internal_err!("distinct integers are emitted all at once");
        }
        Ok((mem::take(&mut self.sets), mem::take(&mut self.groups)))
    }
}

impl GroupsAccumulator for DistinctIntegers {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        let [values] = take_function_args("count", values)?;
        self.groups = count;
        self.add(values, groups, filter)
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        let [states] = take_function_args("count", states)?;
        let (values, groups) = flatten(as_list_array(states)?, groups)?;
        self.groups = count;
        self.add(&values, &groups, None)
    }

    fn state(&mut self, emit_to: EmitTo) -> Result<Vec<ArrayRef>> {
        let (sets, count) = self.take(emit_to)?;
        let (offsets, values) = sets.by_group(count)?;
        Ok(vec![Arc::new(lists(offsets, cast(&values, &self.item)?)?)])
    }

    fn evaluate(&mut self, emit_to: EmitTo) -> Result<ArrayRef> {
        let (sets, count) = self.take(emit_to)?;
        Ok(Arc::new(sets.sizes(count)))
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        let [values] = take_function_args("count", values)?;
        Ok(vec![Arc::new(singletons(values, selection(filter, Some(values)).as_ref())?)])
    }

    fn size(&self) -> usize {
        self.sets.bytes()
    }
}
