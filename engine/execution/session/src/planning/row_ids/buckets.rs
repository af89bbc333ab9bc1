//! Gives the rows of a shuffle ids that are unique and repeatable, but not consecutive, in all tasks. Pure.
//!
//! Such rows arrive in any order, so only their values can identify them. Each task sorts and numbers its own buckets.
//!
//! ```text
//! Window: row_number         Projection: number * BUCKETS + bucket
//!   Join                ─►     Window: row_number, partitioned by bucket, ordered by all columns
//!                                Projection: bucket = hash of the stable columns
//!                                  Join
//! ```

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::tree_node::TreeNode;
use datafusion::common::{Column, DFSchema};
use datafusion::error::Result;
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::registry::FunctionRegistry;
use datafusion::logical_expr::{
    Distinct, Expr, ExprFunctionExt, LogicalPlan, Volatility, Window, WindowFrame, WindowFrameBound, cast, ident, lit,
};
use datafusion::prelude::SessionContext;

use super::{value_keys, window_keys};
use crate::planning::fallible::{LiftedPlan, lift, project};
use crate::planning::subplan::{Subplan, renamed, scanned};
use crate::planning::view::PlannedView;

/// A power of two.
const BUCKETS: i64 = 4096;
const BUCKET: &str = "__bucket";
pub(super) const ID: &str = "__bucket_id";
const NUMBER: &str = "__number";

/// The columns of the window; `None` unless it computes only `lake_row_id()`, over shuffled rows that have a stable column.
pub(super) fn number(session: &SessionContext, window: &LogicalPlan) -> Result<Option<LogicalPlan>> {
    let LogicalPlan::Window(Window { input, window_expr, schema }) = window else { return Ok(None) };
    if !matches!(window_expr.as_slice(), [call] if allows_gaps(call)) || !is_shuffled(input) {
        return Ok(None);
    }
    let LiftedPlan { plan, values } = lift(input, &mut 0)?;
    let mut order = value_keys(&plan, &|column| !values.contains_key(column))?;
    let stable = stable_columns(&plan, is_immutable);
    order.sort_by_key(|key| !key.expr.try_as_col().is_some_and(|column| is_among(column, plan.schema(), &stable)));
    let mut keys = Vec::new();
    for (column, is_stable) in input.schema().iter().zip(stable_columns(input, is_column)) {
        if is_stable && is_hashable(column.1.data_type()) {
            keys.push(Expr::from(column));
        }
    }
    if keys.is_empty() || order.is_empty() {
        return Ok(None);
    }
    let bucket = session.udf("xxhash64")?.call(keys) & lit(BUCKETS - 1);
    let rows = project(plan.schema().iter().map(Expr::from).chain([bucket.alias(BUCKET)]).collect(), plan)?;
    let number =
        row_number().partition_by(vec![ident(BUCKET)]).order_by(order).window_frame(WindowFrame::new(Some(true)));
    let rows = LogicalPlan::Window(Window::try_new(vec![number.build()?.alias(NUMBER)], Arc::new(rows))?);
    let id = cast(cast(ident(NUMBER), DataType::Int64) * lit(BUCKETS) + ident(BUCKET), DataType::UInt64);
    let items = input.schema().iter().map(Expr::from).chain([id.alias(ID)]).collect();
    renamed(project(items, rows)?, schema).map(Some)
}

/// The resolver gives `lake_row_id()` a frame that starts at the current row.
pub(super) fn allows_gaps(call: &Expr) -> bool {
    matches!(call.clone().unalias(), Expr::WindowFunction(call) if call.params.window_frame.start_bound == WindowFrameBound::CurrentRow)
}

fn is_shuffled(plan: &LogicalPlan) -> bool {
    match plan {
        LogicalPlan::Aggregate(_) | LogicalPlan::Distinct(_) | LogicalPlan::Join(_) | LogicalPlan::Union(_) => true,
        LogicalPlan::Window(window) if !window_keys(window).is_empty() => true,
        LogicalPlan::Limit(_) | LogicalPlan::Sort(_) => false,
        _ => plan.inputs().into_iter().chain(scanned_plan(plan)).any(is_shuffled),
    }
}

/// For each column, whether it has the same values in each query, which `current_timestamp()` or `first(x)` has not. A computed column
/// counts only if `accepts` takes its expression, because to hash it may fail a query that does not read it.
fn stable_columns(plan: &LogicalPlan, accepts: fn(&Expr) -> bool) -> Vec<bool> {
    let compute = |items: &[Expr], input: &LogicalPlan, accepts: fn(&Expr) -> bool| {
        let stable = stable_columns(input, accepts);
        let reads_stable =
            |item: &Expr| item.column_refs().into_iter().all(|column| is_among(column, input.schema(), &stable));
        items.iter().map(|item| accepts(item) && reads_stable(item)).collect()
    };
    let width = plan.schema().fields().len();
    let mut stable: Vec<bool> = match plan {
        LogicalPlan::TableScan(_) => {
            scanned_plan(plan).map_or(vec![true; width], |inner| stable_columns(inner, accepts))
        }
        LogicalPlan::Values(_) => Vec::new(),
        LogicalPlan::Projection(projection) => compute(&projection.expr, &projection.input, accepts),
        LogicalPlan::Aggregate(aggregate) => compute(&aggregate.group_expr, &aggregate.input, is_immutable),
        LogicalPlan::Distinct(Distinct::All(input)) => stable_columns(input, is_immutable),
        LogicalPlan::SubqueryAlias(alias) => stable_columns(&alias.input, accepts),
        LogicalPlan::Union(union) => {
            let sides: Vec<_> = union.inputs.iter().map(|side| stable_columns(side, accepts)).collect();
            (0..width).map(|position| sides.iter().all(|side| side.get(position) == Some(&true))).collect()
        }
        _ => {
            let inputs: Vec<_> =
                plan.inputs().into_iter().map(|input| (input.schema(), stable_columns(input, accepts))).collect();
            let is_passed = |column: &Column| inputs.iter().any(|(schema, stable)| is_among(column, schema, stable));
            plan.schema().columns().iter().map(is_passed).collect()
        }
    };
    stable.resize(width, false);
    stable
}

/// A relation may be a subplan in one action and not in the next, so its ids must not depend on that.
fn scanned_plan(plan: &LogicalPlan) -> Option<&LogicalPlan> {
    scanned::<PlannedView>(plan)
        .map(|view| &view.plan)
        .or_else(|| scanned::<Subplan>(plan).map(|subplan| &subplan.plan))
}

fn is_among(column: &Column, schema: &DFSchema, chosen: &[bool]) -> bool {
    schema.maybe_index_of_column(column).and_then(|position| chosen.get(position)) == Some(&true)
}

fn is_column(item: &Expr) -> bool {
    item.clone().unalias_nested().data.try_as_col().is_some()
}

/// A constant divides no rows, so it does not count.
fn is_immutable(item: &Expr) -> bool {
    let may_change = |part: &Expr| match part {
        Expr::ScalarFunction(call) => Ok(call.func.signature().volatility != Volatility::Immutable),
        other => Ok(matches!(other, Expr::GroupingSet(_) | Expr::ScalarSubquery(_))),
    };
    item.any_column_refs() && !item.exists(may_change).unwrap_or(true)
}

fn is_hashable(kind: &DataType) -> bool {
    kind.is_signed_integer()
        || kind.is_string()
        || matches!(kind, DataType::Date32 | DataType::Decimal128(..) | DataType::Timestamp(..))
}
