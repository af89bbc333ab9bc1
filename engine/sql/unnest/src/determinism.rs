//! What could come out differently when it is computed a second time over the same rows. Pure.
//!
//! That is a call of a volatile function, and anything that depends on the order in which rows arrive. The resolver and the planner
//! ask about logical plans, and the scheduler about the functions of a stage. What is not known here is nondeterministic.

use arrow::datatypes::DataType;
use datafusion::logical_expr::{Distinct, Expr, LogicalPlan, TableType, WindowFrame, WindowFrameUnits};

use crate::references::{node_contains, plan_contains};

/// Aggregates whose result does not depend on the order of their input.
const ORDER_INSENSITIVE: [&str; 24] = [
    "approx_count_distinct",
    "approx_distinct",
    "bit_and",
    "bit_or",
    "bit_xor",
    "bool_and",
    "bool_or",
    "count",
    "count_if",
    "drift",
    "drift_by_feature",
    "grouping",
    "lake_float_max",
    "lake_float_min",
    "lake_framed_count",
    "lake_framed_max",
    "lake_framed_min",
    "lake_train",
    "max",
    "median",
    "min",
    "mode",
    "percentile",
    "regr_count",
];

/// Whether the plan is known to give the same rows each time, in whatever order.
pub fn is_deterministic(plan: &LogicalPlan) -> bool {
    !plan_contains(plan, &mut |node| !is_deterministic_node(node))
}

/// The table type of a view that hides its plan behind a scan. If each scan gives the same rows, it counts as a base table.
pub fn view_type(plan: &LogicalPlan) -> TableType {
    if is_deterministic(plan) { TableType::Base } else { TableType::View }
}

/// Whether an aggregate has the same result for any order of its input.
pub fn aggregate_ignores_order(function: &str, result: &DataType) -> bool {
    ORDER_INSENSITIVE.contains(&base_name(function)) || (is_sum(function) && !result.is_floating())
}

/// Over floating-point numbers, the last bits of such an aggregate depend on the order of its additions.
pub fn is_sum(function: &str) -> bool {
    matches!(base_name(function), "avg" | "sum")
}

/// Whether a window function gives rows with equal keys the same value.
pub fn is_equal_for_peers(function: &str) -> bool {
    matches!(base_name(function), "cume_dist" | "dense_rank" | "percent_rank" | "rank")
}

/// Whether a frame has all or none of the rows with equal keys.
pub fn holds_whole_peers(frame: &WindowFrame) -> bool {
    frame.units != WindowFrameUnits::Rows || (frame.start_bound.is_unbounded() && frame.end_bound.is_unbounded())
}

/// The name of a function without the prefixes of its variants.
pub(super) fn base_name(function: &str) -> &str {
    function.trim_start_matches("spark_").trim_start_matches("legacy_").trim_start_matches("try_")
}

fn is_deterministic_node(node: &LogicalPlan) -> bool {
    let ignore_order = |calls: &[Expr]| {
        let mut results = calls.iter().rev().zip(node.schema().fields().iter().rev());
        results.all(|(call, field)| ignores_order(call, field.data_type()))
    };
    let ignores_order = match node {
        LogicalPlan::Limit(_) | LogicalPlan::Distinct(Distinct::On(_)) | LogicalPlan::Extension(_) => false,
        LogicalPlan::Sort(sort) => sort.fetch.is_none(),
        LogicalPlan::Aggregate(aggregate) => ignore_order(&aggregate.aggr_expr),
        LogicalPlan::Window(window) => ignore_order(&window.window_expr),
        LogicalPlan::TableScan(scan) => match scan.source.get_logical_plan() {
            Some(view) => is_deterministic(&view),
            None => scan.source.table_type() != TableType::View,
        },
        _ => true,
    };
    ignores_order && !node_contains(node, &mut Expr::is_volatile_node)
}

fn ignores_order(call: &Expr, result: &DataType) -> bool {
    match call {
        Expr::Alias(alias) => ignores_order(&alias.expr, result),
        Expr::AggregateFunction(call) => aggregate_ignores_order(call.func.name(), result),
        Expr::WindowFunction(call) => {
            is_equal_for_peers(call.fun.name())
                || (holds_whole_peers(&call.params.window_frame) && aggregate_ignores_order(call.fun.name(), result))
        }
        _ => false,
    }
}
