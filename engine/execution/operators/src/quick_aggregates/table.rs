//! Groups, and the states of their functions. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray, RecordBatch};
use arrow::datatypes::{DataType, SchemaRef};
use datafusion::common::cast::as_boolean_array;
use datafusion::error::Result;
use datafusion::logical_expr::{EmitTo, GroupsAccumulator};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode, aggregate_expressions};
use lake_kernels::aggregates::{Groups, Total, Totals};

use super::min_max::create_accumulator;
use crate::spilling::evaluate;

/// With so few groups, a batch is counted and summed by itself, and the functions get only its totals.
const FEW_GROUPS: usize = 256;

pub(super) struct Table {
    keys: Vec<PhysicalExprRef>,
    groups: Groups,
    functions: Vec<Function>,
    /// Whether its input has states, and not values.
    merges: bool,
    rows: usize,
}

struct Function {
    accumulator: Box<dyn GroupsAccumulator>,
    arguments: Vec<PhysicalExprRef>,
    filter: Option<PhysicalExprRef>,
    total: Option<Total>,
}

impl Table {
    pub(super) fn new(aggregate: &AggregateExec) -> Result<Self> {
        let (keys, columns) = (aggregate.group_expr().input_exprs(), aggregate.input().schema());
        let kinds = keys.iter().map(|key| key.data_type(&columns)).collect::<Result<Vec<_>>>()?;
        let merges = matches!(aggregate.mode(), AggregateMode::Final | AggregateMode::FinalPartitioned);
        let arguments = aggregate_expressions(aggregate.aggr_expr(), aggregate.mode(), keys.len())?;
        let mut functions = Vec::new();
        for ((function, arguments), filter) in aggregate.aggr_expr().iter().zip(arguments).zip(aggregate.filter_expr())
        {
            let filter = filter.clone().filter(|_| !merges);
            let total = if merges || filter.is_some() { None } else { total_of(function)? };
            functions.push(Function { accumulator: create_accumulator(function)?, arguments, filter, total });
        }
        Ok(Self { keys, groups: Groups::new(kinds), functions, merges, rows: 0 })
    }

    pub(super) fn groups(&self) -> &Groups {
        &self.groups
    }

    /// How many rows were added.
    pub(super) fn rows(&self) -> usize {
        self.rows
    }

    pub(super) fn bytes(&self) -> usize {
        self.groups.bytes() + self.functions.iter().map(|function| function.accumulator.size()).sum::<usize>()
    }

    /// Adds the rows, and answers with the group of each. `None`, and nothing changes, when it cannot hold their keys.
    pub(super) fn add(&mut self, batch: &RecordBatch) -> Result<Option<Vec<usize>>> {
        let Some(numbers) = self.groups.number(&evaluate(&self.keys, batch)?) else { return Ok(None) };
        let count = self.groups.count();
        let few: Option<Vec<usize>> = (count <= FEW_GROUPS).then(|| (0..count).collect());
        let mut totals = Totals::new(&numbers, count);
        for function in &mut self.functions {
            let values = evaluate(&function.arguments, batch)?;
            if self.merges {
                function.accumulator.merge_batch(&values, &numbers, count)?;
            } else if let (Some(all), Some(total), [column]) = (&few, &function.total, values.as_slice())
                && let Some(state) = totals.state(total, column)
            {
                function.accumulator.merge_batch(&state, all, count)?;
            } else {
                let filter = function.filtered(batch)?;
                function.accumulator.update_batch(&values, &numbers, filter.as_ref(), count)?;
            }
        }
        self.rows += batch.num_rows();
        Ok(Some(numbers))
    }

    /// Each row of values as a group of its own, with its states.
    pub(super) fn passed(&self, batch: &RecordBatch, schema: &SchemaRef) -> Result<RecordBatch> {
        let mut columns = evaluate(&self.keys, batch)?;
        for function in &self.functions {
            let (values, filter) = (evaluate(&function.arguments, batch)?, function.filtered(batch)?);
            columns.extend(function.accumulator.convert_to_state(&values, filter.as_ref())?);
        }
        Ok(RecordBatch::try_new(Arc::clone(schema), columns)?)
    }

    /// The keys and the states.
    pub(super) fn into_states(self, schema: SchemaRef) -> Result<RecordBatch> {
        self.into_batch(schema, |accumulator| accumulator.state(EmitTo::All))
    }

    /// The keys and the results.
    pub(super) fn into_results(self, schema: SchemaRef) -> Result<RecordBatch> {
        self.into_batch(schema, |accumulator| Ok(vec![accumulator.evaluate(EmitTo::All)?]))
    }

    fn into_batch(
        self,
        schema: SchemaRef,
        emit: impl Fn(&mut Box<dyn GroupsAccumulator>) -> Result<Vec<ArrayRef>>,
    ) -> Result<RecordBatch> {
        if self.groups.count() == 0 {
            return Ok(RecordBatch::new_empty(schema));
        }
        let mut columns = self.groups.into_columns()?;
        for mut function in self.functions {
            columns.extend(emit(&mut function.accumulator)?);
        }
        Ok(RecordBatch::try_new(schema, columns)?)
    }
}

impl Function {
    fn filtered(&self, batch: &RecordBatch) -> Result<Option<BooleanArray>> {
        let Some(filter) = &self.filter else { return Ok(None) };
        let passes = filter.evaluate(batch)?.into_array(batch.num_rows())?;
        Ok(Some(as_boolean_array(&passes)?.clone()))
    }
}

/// Spark's sums and averages have DataFusion's states. They notice an overflow only in their results.
fn total_of(function: &AggregateFunctionExpr) -> Result<Option<Total>> {
    let fields = function.state_fields()?;
    let kinds: Vec<&DataType> = fields.iter().map(|field| field.data_type()).collect();
    let name = function.fun().name().trim_start_matches("spark_").trim_start_matches("try_");
    Ok(match (name, kinds.as_slice()) {
        ("count", [DataType::Int64]) => Some(Total::Count),
        ("sum", [DataType::Int64 | DataType::Decimal128(..)]) => Some(Total::Sum(kinds[0].clone())),
        ("avg", [DataType::UInt64, DataType::Decimal128(..)]) => Some(Total::Average(kinds[1].clone())),
        _ => None,
    })
}
