//! `min` and `max` of floating-point numbers by groups. NaN is greater than every number, as in Spark and PostgreSQL. Pure.
//!
//! DataFusion forgets what came before a NaN, so its answer depends on the order of rows. And it begins with the greatest finite
//! number, which is then the least of a group that has only infinity.

use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray, Float64Array};
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::common::cast::as_float64_array;
use datafusion::common::internal_err;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::functions_aggregate::min_max::{max_udaf, min_udaf};
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::utils::AggregateOrderSensitivity;
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, EmitTo, Expr, ExprSchemable, GroupsAccumulator, LogicalPlan,
    Signature, Volatility,
};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};

/// The functions; every process that decodes plans must know them.
pub fn functions() -> [Arc<AggregateUDF>; 2] {
    [End::Least, End::Greatest].map(function)
}

fn function(end: End) -> Arc<AggregateUDF> {
    Arc::new(AggregateUDF::from(Extreme { end, signature: Signature::any(1, Volatility::Immutable) }))
}

/// Puts these functions in the place of DataFusion's.
#[derive(Debug)]
pub struct FloatExtremes;

impl OptimizerRule for FloatExtremes {
    fn name(&self) -> &str {
        "float_extremes"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::TopDown)
    }

    fn rewrite(&self, plan: LogicalPlan, _: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let schema = match &plan {
            LogicalPlan::Aggregate(aggregate) if !aggregate.group_expr.is_empty() => aggregate.input.schema().clone(),
            _ => return Ok(Transformed::no(plan)),
        };
        let is_float = |value: &Expr| value.get_type(schema.as_ref()).is_ok_and(|kind| kind.is_floating());
        let names = NamePreserver::new(&plan);
        plan.map_expressions(|expression| {
            let name = names.save(&expression);
            let rewritten = expression.transform_up(|node| {
                let Expr::AggregateFunction(mut call) = node else { return Ok(Transformed::no(node)) };
                let end = match call.func.name() {
                    "min" => Some(End::Least),
                    "max" => Some(End::Greatest),
                    _ => None,
                };
                let Some(end) = end.filter(|_| call.params.args.first().is_some_and(is_float)) else {
                    return Ok(Transformed::no(Expr::AggregateFunction(call)));
                };
                call.func = function(end);
                call.params.order_by.clear();
                Ok(Transformed::yes(Expr::AggregateFunction(call)))
            })?;
            Ok(rewritten.update_data(|expression| name.restore(expression)))
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum End {
    Least,
    Greatest,
}

impl End {
    fn of(self, known: f64, new: f64) -> f64 {
        let is_better = match self {
            Self::Least => new < known || known.is_nan(),
            Self::Greatest => new > known || new.is_nan(),
        };
        if is_better { new } else { known }
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Extreme {
    end: End,
    signature: Signature,
}

impl AggregateUDFImpl for Extreme {
    fn name(&self) -> &str {
        match self.end {
            End::Least => "lake_float_min",
            End::Greatest => "lake_float_max",
        }
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        Ok(types.first().cloned().unwrap_or(DataType::Float64))
    }

    fn accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        match self.end {
            End::Least => min_udaf().accumulator(arguments),
            End::Greatest => max_udaf().accumulator(arguments),
        }
    }

    fn groups_accumulator_supported(&self, _: AccumulatorArgs<'_>) -> bool {
        true
    }

    fn create_groups_accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn GroupsAccumulator>> {
        Ok(Box::new(Groups { end: self.end, gives: arguments.return_type().clone(), found: Vec::new() }))
    }

    fn order_sensitivity(&self) -> AggregateOrderSensitivity {
        AggregateOrderSensitivity::Insensitive
    }
}

struct Groups {
    end: End,
    /// A double holds each number of a narrower type exactly.
    gives: DataType,
    found: Vec<Option<f64>>,
}

/// The values as doubles, with NULL in rows that the filter leaves out.
fn doubles(columns: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Float64Array> {
    let [values] = columns else { return internal_err!("min and max take 1 value") };
    let values = cast(values, &DataType::Float64)?;
    let values = as_float64_array(&values)?;
    Ok(match filter {
        Some(filter) => values.iter().zip(filter).map(|(value, kept)| value.filter(|_| kept == Some(true))).collect(),
        None => values.clone(),
    })
}

impl GroupsAccumulator for Groups {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        self.found.resize(count, None);
        let (end, values) = (self.end, doubles(values, filter)?);
        for (value, group) in values.iter().zip(groups) {
            if let (Some(new), Some(found)) = (value, self.found.get_mut(*group)) {
                *found = Some(found.map_or(new, |known| end.of(known, new)));
            }
        }
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        self.update_batch(states, groups, None, count)
    }

    fn evaluate(&mut self, emitted: EmitTo) -> Result<ArrayRef> {
        Ok(cast(&Float64Array::from(emitted.take_needed(&mut self.found)), &self.gives)?)
    }

    fn state(&mut self, emitted: EmitTo) -> Result<Vec<ArrayRef>> {
        Ok(vec![self.evaluate(emitted)?])
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        Ok(vec![cast(&doubles(values, filter)?, &self.gives)?])
    }

    fn size(&self) -> usize {
        self.found.capacity() * size_of::<Option<f64>>()
    }
}
