//! `DISTINCT` in the call of any aggregate. Pure.
//!
//! DataFusion leaves `DISTINCT` to each function, and most of them ignore it. So a call gets a function that collects the
//! distinct arguments and passes them on, unless its own function is known to need none. That also replaces the grouped
//! `count(DISTINCT string)`, which allocates tens of kilobytes for each group and reports few of them to the memory pool.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, ScalarValue, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr::{AggregateFunction, WindowFunction};
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::{
    Accumulator, Aggregate, AggregateUDF, AggregateUDFImpl, Expr, ExprSchemable, GroupsAccumulator, LogicalPlan,
    Signature, WindowFunctionDefinition,
};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};

use self::accumulator::{DistinctRows, OneGroup, state_item};
use self::sorted::{SORTING, SortedDistinct};
use super::summed_sums::SameTypes;
use super::window_frames::normalize_zero;

mod accumulator;
mod sorted;

/// Begins the name of a [`function`] in plans. The result of such a function does not depend on the order of its input.
pub const PREFIX: &str = "lake_distinct_";

/// Aggregates that remove duplicates themselves, by their names in plans.
const HONOUR_DISTINCT: &[&str] = &[
    "array_agg",
    "avg",
    "count",
    "percentile_cont",
    "spark_avg",
    "spark_collect_list",
    "spark_listagg",
    "spark_sum",
    "spark_try_avg",
    "spark_try_sum",
    "string_agg",
    "sum",
];
/// Aggregates for which duplicates make no difference.
const IGNORE_DUPLICATES: &[&str] = &[
    "any_value",
    "approx_distinct",
    "bit_and",
    "bit_or",
    "bool_and",
    "bool_or",
    "first_value",
    "lake_float_max",
    "lake_float_min",
    "lake_framed_max",
    "lake_framed_min",
    "last_value",
    "max",
    "min",
    "spark_approx_count_distinct",
    "spark_collect_set",
    "spark_max_by",
    "spark_min_by",
];

/// `inner` over distinct arguments. A process that decodes plans must know it for each of its aggregates.
pub fn function(inner: &Arc<AggregateUDF>) -> Arc<AggregateUDF> {
    let (name, inner) = (format!("{PREFIX}{}", inner.name()), Arc::clone(inner));
    Arc::new(if SORTING.contains(&inner.name()) {
        AggregateUDF::from(SortedDistinct { name, inner })
    } else {
        AggregateUDF::from(Distinct { name, inner })
    })
}

/// Puts a [`function`] in the place of `DISTINCT`. It has to come before the rules that replace `sum`, `min` and `max`.
#[derive(Debug)]
pub struct DistinctAggregates;

impl OptimizerRule for DistinctAggregates {
    fn name(&self) -> &str {
        "distinct_aggregates"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::BottomUp)
    }

    fn rewrite(&self, plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        match &plan {
            LogicalPlan::Aggregate(aggregate) => {
                let replaced = replace_calls(plan.clone(), |node| match node {
                    Expr::AggregateFunction(call) => {
                        Ok(join_zeros(call, aggregate.input.schema())? | replace_in_aggregate(call, aggregate)?)
                    }
                    _ => Ok(false),
                })?;
                if !replaced.transformed {
                    return Ok(Transformed::no(plan));
                }
                // Grouping twice is faster, and may have become possible since unused calls were removed.
                let grouped_twice = SameTypes::default().rewrite(plan, config)?;
                Ok(if grouped_twice.transformed { grouped_twice } else { replaced })
            }
            LogicalPlan::Window(window) => replace_calls(plan.clone(), |node| match node {
                Expr::WindowFunction(call) => replace_in_window(call, window.input.schema()),
                _ => Ok(false),
            }),
            _ => Ok(Transformed::no(plan)),
        }
    }
}

/// `replace` says whether it has changed an expression. Columns keep their names.
fn replace_calls(plan: LogicalPlan, replace: impl Fn(&mut Expr) -> Result<bool>) -> Result<Transformed<LogicalPlan>> {
    let names = NamePreserver::new(&plan);
    plan.map_expressions(|expression| {
        let name = names.save(&expression);
        let rewritten = expression.transform_up(|mut node| {
            let is_replaced = replace(&mut node)?;
            Ok(Transformed::new_transformed(node, is_replaced))
        })?;
        Ok(rewritten.update_data(|expression| name.restore(expression)))
    })
}

/// Functions that remove duplicates themselves take `0.0` and `-0.0` for two values.
fn join_zeros(call: &mut AggregateFunction, schema: &DFSchema) -> Result<bool> {
    let AggregateFunction { func, params } = call;
    let compares_bits = params.distinct && HONOUR_DISTINCT.contains(&func.name());
    let Some(value) = params.args.first_mut().filter(|_| compares_bits) else { return Ok(false) };
    // A list of distinct values may only be sorted by these very values.
    for key in params.order_by.iter_mut().filter(|key| key.expr == *value) {
        normalize_zero(&mut key.expr, schema)?;
    }
    normalize_zero(value, schema)
}

fn replace_in_aggregate(call: &mut AggregateFunction, aggregate: &Aggregate) -> Result<bool> {
    let AggregateFunction { func, params } = call;
    if !params.distinct || func.name().starts_with(PREFIX) {
        return Ok(false);
    }
    if SORTING.contains(&func.name()) && !params.order_by.is_empty() {
        *func = function(func);
        return Ok(true);
    }
    let stays = match (func.name(), params.args.as_slice()) {
        // DataFusion counts in groups compactly only for integers, and takes `0.0` and `-0.0` for two values.
        ("count", [value]) => {
            let kind = value.get_type(aggregate.input.schema())?;
            kind.is_integer() || (aggregate.group_expr.is_empty() && !kind.is_floating())
        }
        (name, _) => is_right_as_it_is(name),
    };
    if stays {
        return Ok(false);
    }
    if !params.order_by.is_empty() && (func.name() == "nth_value" || func.supports_within_group_clause()) {
        return plan_err!(
            "{} with DISTINCT and ORDER BY is not supported: write the DISTINCT in a subquery",
            name_in_sql(func)
        );
    }
    // No other function has a result that depends on the order.
    params.order_by.clear();
    params.distinct = false;
    *func = function(func);
    Ok(true)
}

fn replace_in_window(call: &mut WindowFunction, schema: &DFSchema) -> Result<bool> {
    let WindowFunction { fun: WindowFunctionDefinition::AggregateUDF(inner), params } = call else { return Ok(false) };
    if params.distinct && HONOUR_DISTINCT.contains(&inner.name()) {
        return params.args.first_mut().map_or(Ok(false), |value| normalize_zero(value, schema));
    }
    if !params.distinct || is_right_as_it_is(inner.name()) {
        return Ok(false);
    }
    if !params.window_frame.is_ever_expanding() {
        let name = name_in_sql(inner);
        return plan_err!("{name} with DISTINCT is not supported over this frame: begin it at UNBOUNDED PRECEDING");
    }
    params.distinct = false;
    *inner = function(inner);
    Ok(true)
}

fn is_right_as_it_is(name: &str) -> bool {
    HONOUR_DISTINCT.contains(&name) || IGNORE_DUPLICATES.contains(&name)
}

fn name_in_sql(function: &AggregateUDF) -> &str {
    function.name().trim_start_matches("spark_")
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Distinct {
    name: String,
    inner: Arc<AggregateUDF>,
}

impl AggregateUDFImpl for Distinct {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        self.inner.signature()
    }

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        self.inner.coerce_types(types)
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

    fn state_fields(&self, arguments: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        Ok(vec![Arc::new(Field::new_list(format!("{}[distinct]", arguments.name), state_item(), true))])
    }

    fn accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        Ok(Box::new(OneGroup::new(DistinctRows::new(&self.inner, &arguments)?)))
    }

    fn groups_accumulator_supported(&self, _: AccumulatorArgs<'_>) -> bool {
        true
    }

    fn create_groups_accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn GroupsAccumulator>> {
        Ok(Box::new(DistinctRows::new(&self.inner, &arguments)?))
    }
}
