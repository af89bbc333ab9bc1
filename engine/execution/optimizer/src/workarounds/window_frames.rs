//! Aggregates over frames that grow or move, and partitions by floating-point numbers. Pure.
//!
//! DataFusion takes the results of a running `min`, `max` or `count` for sorted, also where they begin with NULL or the frame
//! moves, and leaves out an `ORDER BY`. And it puts `0.0` and `-0.0` into two partitions.

use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::functions_aggregate::bit_and_or_xor::bit_xor_udaf;
use datafusion::functions_aggregate::count::count_udaf;
use datafusion::functions_aggregate::min_max::{max_udaf, min_udaf};
use datafusion::logical_expr::expr::{Sort, WindowFunction};
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, Expr, ExprSchemable, LogicalPlan, Operator, ReversedUDAF, Signature,
    Volatility, Window, WindowFunctionDefinition, lit,
};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};

use super::sliding_xor::SlidingXor;

/// The functions; every process that decodes plans must know them.
pub fn functions() -> [Arc<AggregateUDF>; 4] {
    [min_udaf(), max_udaf(), count_udaf(), bit_xor_udaf()].map(|inner| {
        let (name, signature) = (name_in_plans(inner.name()), Signature::any(1, Volatility::Immutable));
        Arc::new(AggregateUDF::from(Framed { name, signature, inner }))
    })
}

fn name_in_plans(name: &str) -> String {
    format!("lake_framed_{name}")
}

/// Puts these functions in the place of DataFusion's, and adds zero to floating-point keys of partitions.
#[derive(Debug)]
pub struct WindowFrames;

impl OptimizerRule for WindowFrames {
    fn name(&self) -> &str {
        "window_frames"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::BottomUp)
    }

    fn rewrite(&self, plan: LogicalPlan, _: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let schema = match &plan {
            LogicalPlan::Window(window) => Arc::clone(window.input.schema()),
            _ => return Ok(Transformed::no(plan)),
        };
        let names = NamePreserver::new(&plan);
        let mut has_new_keys = false;
        let changed = plan.map_expressions(|expression| {
            let name = names.save(&expression);
            let rewritten = expression.transform_up(|node| {
                let Expr::WindowFunction(mut call) = node else { return Ok(Transformed::no(node)) };
                let (is_replaced, is_added) = (replace_function(&mut call), add_zero(&mut call, &schema)?);
                has_new_keys |= is_added;
                Ok(Transformed::new_transformed(Expr::WindowFunction(call), is_replaced || is_added))
            })?;
            Ok(rewritten.update_data(|expression| name.restore(expression)))
        })?;
        if has_new_keys { changed.map_data(split_by_keys) } else { Ok(changed) }
    }
}

/// Whether the call got one of [`functions`].
fn replace_function(call: &mut WindowFunction) -> bool {
    let WindowFunction { fun: WindowFunctionDefinition::AggregateUDF(function), params } = call else { return false };
    let frame = &params.window_frame;
    let is_extreme = matches!(function.name(), "min" | "max");
    let is_right = frame.start_bound.is_unbounded() && (frame.end_bound.is_unbounded() || !is_extreme);
    if is_right || params.args.len() != 1 || (params.distinct && !is_extreme) {
        return false;
    }
    let name = name_in_plans(function.name());
    let Some(found) = functions().into_iter().find(|known| known.name() == name) else { return false };
    *function = found;
    true
}

/// Whether a key was changed.
fn add_zero(call: &mut WindowFunction, schema: &DFSchema) -> Result<bool> {
    call.params.partition_by.iter_mut().try_fold(false, |is_added, key| Ok(is_added | normalize_zero(key, schema)?))
}

/// Adds `0.0` to a floating-point value, which makes `0.0` of `-0.0`. Returns whether that was still to be done.
pub(super) fn normalize_zero(value: &mut Expr, schema: &DFSchema) -> Result<bool> {
    let Some(kind) = value.get_type(schema).ok().filter(DataType::is_floating) else { return Ok(false) };
    let zero = lit(ScalarValue::new_zero(&kind)?);
    if matches!(&*value, Expr::BinaryExpr(sum) if sum.op == Operator::Plus && *sum.right == zero) {
        return Ok(false);
    }
    *value = std::mem::take(value) + zero;
    Ok(true)
}

/// The calls of one node share one order of the rows. `PARTITION BY x` and `ORDER BY x` no longer have the same.
fn split_by_keys(plan: LogicalPlan) -> Result<LogicalPlan> {
    let LogicalPlan::Window(window) = plan else { return Ok(plan) };
    let mut plan = Arc::unwrap_or_clone(window.input);
    for calls in window.window_expr.chunk_by(|one, other| keys(one) == keys(other)) {
        plan = LogicalPlan::Window(Window::try_new(calls.to_vec(), Arc::new(plan))?);
    }
    Ok(plan)
}

fn keys(call: &Expr) -> Option<(&[Expr], &[Sort])> {
    match call {
        Expr::Alias(alias) => keys(&alias.expr),
        Expr::WindowFunction(call) => Some((call.params.partition_by.as_slice(), call.params.order_by.as_slice())),
        _ => None,
    }
}

/// An aggregate of DataFusion that promises no order of its results.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Framed {
    name: String,
    signature: Signature,
    inner: Arc<AggregateUDF>,
}

impl AggregateUDFImpl for Framed {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        self.inner.return_type(types)
    }

    fn return_field(&self, fields: &[FieldRef]) -> Result<FieldRef> {
        self.inner.return_field(fields)
    }

    fn is_nullable(&self) -> bool {
        self.inner.is_nullable()
    }

    fn default_value(&self, kind: &DataType) -> Result<ScalarValue> {
        self.inner.default_value(kind)
    }

    fn accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        self.inner.accumulator(arguments)
    }

    fn create_sliding_accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        let inner = self.inner.create_sliding_accumulator(arguments)?;
        Ok(if self.inner.name() == "bit_xor" { Box::new(SlidingXor { inner, values: 0 }) } else { inner })
    }

    fn reverse_expr(&self) -> ReversedUDAF {
        ReversedUDAF::Identical
    }
}
