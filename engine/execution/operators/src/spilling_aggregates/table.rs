//! Groups with keys of any type, and the states of their functions. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray, RecordBatch, new_null_array};
use arrow::datatypes::SchemaRef;
use datafusion::common::cast::as_boolean_array;
use datafusion::error::Result;
use datafusion::logical_expr::{EmitTo, GroupsAccumulator};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use datafusion::physical_plan::InputOrderMode;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode, aggregate_expressions, evaluate_group_by};

use super::batched::BatchedAdapter;
use super::choices::ChoiceAccumulator;
use super::distinct_integers::DistinctIntegers;
use super::lists::ListAccumulator;
use super::sorted_lists::SortedLists;
use crate::group_keys::Keys;
use crate::spilling::evaluate;

/// Those of strings are the largest.
const MAX_SLOT_BYTES: usize = 33;

pub(super) struct Table {
    plan: Arc<AggregateExec>,
    /// `None` for an aggregation without keys.
    keys: Option<Keys>,
    pub(super) functions: Vec<Function>,
    /// How many were added.
    pub(super) rows: usize,
}

pub(super) struct Function {
    pub(super) call: Arc<AggregateFunctionExpr>,
    pub(super) arguments: Vec<PhysicalExprRef>,
    filter: Option<PhysicalExprRef>,
    accumulator: Box<dyn GroupsAccumulator>,
}

impl Table {
    pub(super) fn new(plan: &Arc<AggregateExec>) -> Result<Self> {
        let schema = plan.group_expr().group_schema(&plan.input().schema())?;
        let key_count = schema.fields().len();
        let keys = (key_count > 0).then(|| Keys::general(schema, plan.input_order_mode())).transpose()?;
        let arguments = aggregate_expressions(plan.aggr_expr(), plan.mode(), key_count)?;
        let mut functions = Vec::with_capacity(arguments.len());
        for ((call, arguments), filter) in plan.aggr_expr().iter().zip(arguments).zip(plan.filter_expr()) {
            let accumulator = create_accumulator(plan, call)?;
            functions.push(Function { call: Arc::clone(call), arguments, filter: filter.clone(), accumulator });
        }
        Ok(Self { plan: Arc::clone(plan), keys, functions, rows: 0 })
    }

    /// As [`Self::new`], for as long as memory has not been short.
    pub(super) fn with_packed_keys(plan: &Arc<AggregateExec>) -> Result<Self> {
        let mut table = Self::new(plan)?;
        if table.keys.is_some() && *plan.input_order_mode() == InputOrderMode::Linear {
            table.keys = Keys::packed(plan.group_expr().group_schema(&plan.input().schema())?).or(table.keys);
        }
        Ok(table)
    }

    pub(super) fn groups(&self) -> usize {
        self.keys.as_ref().map_or(1, Keys::count)
    }

    pub(super) fn key_bytes(&self) -> usize {
        self.keys.as_ref().map_or(0, Keys::bytes)
    }

    /// What the hash table would allocate at once, beside its old slots, if all of so many rows had new keys.
    pub(super) fn growth_bytes(&self, rows: usize) -> usize {
        // It doubles when 7/8 of its slots are taken.
        let slots = |groups: usize| (groups * 8).div_ceil(7).next_power_of_two();
        let next = slots(self.groups() + rows * self.plan.group_expr().groups().len());
        if next > slots(self.groups()) { (next * MAX_SLOT_BYTES).min(2 * self.key_bytes()) } else { 0 }
    }

    pub(super) fn state_bytes(&self) -> usize {
        self.functions.iter().map(|function| function.accumulator.size()).sum()
    }

    pub(super) fn add(&mut self, batch: &RecordBatch) -> Result<()> {
        if batch.num_rows() == 0 {
            return Ok(());
        }
        let merges = merges(&self.plan);
        let mut inputs = Vec::with_capacity(self.functions.len());
        for function in &self.functions {
            inputs.push(if merges { (evaluate(&function.arguments, batch)?, None) } else { function.inputs(batch)? });
        }
        let sets =
            if self.keys.is_some() { evaluate_group_by(self.plan.group_expr(), batch)? } else { vec![Vec::new()] };
        for keys in sets {
            let numbers = self.intern(&keys, batch.num_rows())?;
            let groups = self.groups();
            for (function, (values, filter)) in self.functions.iter_mut().zip(&inputs) {
                if merges {
                    function.accumulator.merge_batch(values, &numbers, groups)?;
                } else {
                    function.accumulator.update_batch(values, &numbers, filter.as_ref(), groups)?;
                }
            }
        }
        self.rows += batch.num_rows();
        Ok(())
    }

    /// The group of each row.
    pub(super) fn intern(&mut self, keys: &[ArrayRef], rows: usize) -> Result<Vec<usize>> {
        self.keys.as_mut().map_or_else(|| Ok(vec![0; rows]), |known| known.intern(keys))
    }

    /// Each row of values as a group of its own, with its states.
    pub(super) fn convert_to_states(&self, batch: &RecordBatch, schema: SchemaRef) -> Result<RecordBatch> {
        let mut columns = evaluate(&self.plan.group_expr().input_exprs(), batch)?;
        for function in &self.functions {
            let (values, filter) = function.inputs(batch)?;
            columns.extend(function.accumulator.convert_to_state(&values, filter.as_ref())?);
        }
        Ok(RecordBatch::try_new(schema, columns)?)
    }

    /// The keys and the states.
    pub(super) fn into_states(mut self) -> Result<Vec<ArrayRef>> {
        let mut columns = self.take_keys()?;
        for mut function in self.functions {
            columns.extend(function.accumulator.state(EmitTo::All)?);
        }
        Ok(columns)
    }

    /// The keys and the results.
    pub(super) fn into_results(mut self) -> Result<Vec<ArrayRef>> {
        let mut columns = self.take_keys()?;
        for mut function in self.functions {
            columns.push(function.accumulator.evaluate(EmitTo::All)?);
        }
        Ok(columns)
    }

    fn take_keys(&mut self) -> Result<Vec<ArrayRef>> {
        self.keys.take().map_or(Ok(Vec::new()), Keys::into_columns)
    }
}

impl Function {
    /// The state of one group whose only row a filter has left out. Merging it changes nothing.
    pub(super) fn into_empty_state(mut self, plan: &AggregateExec) -> Result<Vec<ArrayRef>> {
        let input = if merges(plan) { plan.input_schema() } else { plan.input().schema() };
        let mut nulls = Vec::new();
        for argument in aggregate_expressions(&[self.call], &AggregateMode::Partial, 0)?.concat() {
            nulls.push(new_null_array(&argument.data_type(&input)?, 1));
        }
        self.accumulator.update_batch(&nulls, &[0], Some(&BooleanArray::from(vec![false])), 1)?;
        self.accumulator.state(EmitTo::All)
    }

    /// The arguments and the filter. An argument may fail for the rows that the filter leaves out.
    fn inputs(&self, batch: &RecordBatch) -> Result<(Vec<ArrayRef>, Option<BooleanArray>)> {
        let Some(filter) = &self.filter else { return Ok((evaluate(&self.arguments, batch)?, None)) };
        let passes = filter.evaluate(batch)?.into_array(batch.num_rows())?;
        let passes = as_boolean_array(&passes)?;
        let mut values = Vec::with_capacity(self.arguments.len());
        for argument in &self.arguments {
            let is_leaf = argument.children().is_empty();
            let value = if is_leaf { argument.evaluate(batch)? } else { argument.evaluate_selection(batch, passes)? };
            values.push(value.into_array(batch.num_rows())?);
        }
        Ok((values, Some(passes.clone())))
    }
}

/// Whether its input has states, and not values.
fn merges(plan: &AggregateExec) -> bool {
    matches!(plan.mode(), AggregateMode::Final | AggregateMode::FinalPartitioned)
}

/// Ours for the function, if there is one. It emits only all groups at once.
pub(super) fn own_accumulator(call: &AggregateFunctionExpr) -> Result<Option<Box<dyn GroupsAccumulator>>> {
    if let Some(lists) = ListAccumulator::try_new(call)? {
        return Ok(Some(Box::new(lists)));
    }
    if let Some(lists) = SortedLists::try_new(call)? {
        return Ok(Some(Box::new(lists)));
    }
    Ok(ChoiceAccumulator::try_new(call)?.map(|choices| Box::new(choices) as _))
}

fn create_accumulator(plan: &AggregateExec, call: &Arc<AggregateFunctionExpr>) -> Result<Box<dyn GroupsAccumulator>> {
    if let Some(own) = own_accumulator(call)? {
        return Ok(own);
    }
    // For one group the plain accumulators are faster.
    if call.groups_accumulator_supported() && !plan.group_expr().is_true_no_grouping() {
        return match DistinctIntegers::try_new(call)? {
            Some(own) => Ok(Box::new(own)),
            None => call.create_groups_accumulator(),
        };
    }
    Ok(Box::new(BatchedAdapter::new(Arc::clone(call))?))
}
