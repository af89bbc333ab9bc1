//! The latest row of each key: `row_number() OVER (PARTITION BY … ORDER BY …)` below a filter that keeps only number 1. Pure.
//!
//! DataFusion's window has a state for each key, which is slow when most keys have one row. Our node gives out only the first
//! row of each key. It takes them from the sorted rows, or from a hash table where nothing above can rely on their order.
//! For a higher limit, and for `rank()`, the window stays and its sort drops the rows beyond the limit early.
//!
//! The node is put in where a plan runs, and never travels. Masters put a [`WindowGroupLimitExec`] before the shuffle below it.

mod choosing;
mod group_limit;
#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::Operator;
use datafusion::physical_expr::expressions::{BinaryExpr, CastExpr, Column, Literal};
use datafusion::physical_expr::{PhysicalExpr, split_conjunction};
use datafusion::physical_plan::execution_plan::{ChildrenPropertiesMode, ReplaceChildrenOptions};
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet, MetricsSet};
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::windows::BoundedWindowAggExec;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, InputOrderMode};
use lake_engine_base::plan_methods;
use lake_engine_base::switches::Switches;
use lake_engine_base::volatile::{calls_volatile, window_function};

use self::choosing::Choosing;
pub use self::group_limit::{GroupLimit, WindowGroupLimitExec, group_limits};
use crate::spilling_sorts::{RankLimit, RowDemand, giving_only};

/// Whether a node writes its rows into a table, which takes them in any order.
pub type IsWriter = fn(&Arc<dyn ExecutionPlan>) -> bool;

/// What is known of the nodes above a node. Nothing is known at the root, whose order a client or a later stage may rely on.
#[derive(Debug, Default)]
struct Above {
    takes_any_order: bool,
    /// Columns of integers, each with the value above which rows are dropped.
    limited: Vec<(usize, usize)>,
}

impl Above {
    fn limit_of_last_column(&self, node: &Arc<dyn ExecutionPlan>) -> Option<usize> {
        let last = node.schema().fields().len().checked_sub(1)?;
        self.limited.iter().filter(|(column, _)| *column == last).map(|(_, limit)| *limit).min()
    }
}

/// The plan, with our node in the place of each window of which only the first rows are kept.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub(crate) fn put(plan: Arc<dyn ExecutionPlan>, is_writer: IsWriter) -> Result<Arc<dyn ExecutionPlan>> {
    put_below(plan, &Above::default(), is_writer).data()
}

fn put_below(
    node: Arc<dyn ExecutionPlan>,
    above: &Above,
    is_writer: IsWriter,
) -> Result<Transformed<Arc<dyn ExecutionPlan>>> {
    let for_inputs = for_inputs(&node, above, is_writer);
    let changed = node.map_children(|input| put_below(input, &for_inputs, is_writer))?;
    let Some(limit) = above.limit_of_last_column(&changed.data) else { return Ok(changed) };
    if let Some(ours) = LatestRowsExec::of(&changed.data, above.takes_any_order).filter(|_| limit == 1) {
        let sort = thinned_sort(&changed.data).filter(|_| !above.takes_any_order);
        return Ok(Transformed::yes(match sort {
            Some(sort) => over(&ours, vec![sort])?,
            None => ours,
        }));
    }
    match limited_sort(&changed.data, limit) {
        Some(sort) => over(&changed.data, vec![sort]).map(Transformed::yes),
        None => Ok(changed),
    }
}

/// The sort below a window of which only the first row of each key is needed.
fn thinned_sort(node: &Arc<dyn ExecutionPlan>) -> Option<Arc<dyn ExecutionPlan>> {
    let window = node.downcast_ref::<BoundedWindowAggExec>()?;
    let keys = window.window_expr().first()?.partition_by().iter();
    let columns: Option<_> = keys.map(|key| key.downcast_ref::<Column>().map(Column::index)).collect();
    giving_only(window.input(), RowDemand { rank_limit: rank_limit(node, 1), unique_by: columns.unwrap_or_default() })
}

/// The sort below a window of one rank, of which only those up to `rows` are needed.
fn limited_sort(node: &Arc<dyn ExecutionPlan>, rows: usize) -> Option<Arc<dyn ExecutionPlan>> {
    let needed = RowDemand { rank_limit: Some(rank_limit(node, rows)?), ..RowDemand::default() };
    giving_only(node.children().first()?, needed)
}

fn rank_limit(node: &Arc<dyn ExecutionPlan>, rows: usize) -> Option<RankLimit> {
    let window = node.downcast_ref::<BoundedWindowAggExec>()?;
    let ([call], input) = (window.window_expr(), window.input()) else { return None };
    let (keys, order) = (call.partition_by().to_vec(), call.order_by().to_vec());
    let has_type = |key: &Arc<dyn PhysicalExpr>, is_taken: fn(&DataType) -> bool| {
        key.data_type(&input.schema()).is_ok_and(|kind| is_taken(&kind))
    };
    let is_covered = matches!(window_function(call.as_ref())?.fun().name(), "row_number" | "rank")
        && !keys.is_empty()
        && !order.is_empty()
        && keys.iter().all(|key| has_type(key, is_key_type))
        && order.iter().all(|key| has_type(&key.expr, |kind| is_key_type(kind) || kind.is_floating()))
        && !calls_volatile(node);
    is_covered.then_some(RankLimit { keys, order, rows })
}

fn for_inputs(node: &Arc<dyn ExecutionPlan>, above: &Above, is_writer: IsWriter) -> Above {
    if let Some(filter) = node.downcast_ref::<FilterExec>() {
        let limited = split_conjunction(filter.predicate()).into_iter().filter_map(limited_column).collect();
        return Above { takes_any_order: above.takes_any_order && node.fetch().is_none(), limited };
    }
    if let Some(projection) = node.downcast_ref::<ProjectionExec>() {
        let below = |(index, limit): &(usize, usize)| Some((column(&projection.expr().get(*index)?.expr)?, *limit));
        let limited = above.limited.iter().filter_map(below).collect();
        return Above { takes_any_order: above.takes_any_order, limited };
    }
    if let Some(repartition) = node.downcast_ref::<RepartitionExec>() {
        let mixes = !node.maintains_input_order().contains(&true);
        let takes_any_order = !repartition.preserve_order() && (mixes || above.takes_any_order);
        return Above { takes_any_order, limited: above.limited.clone() };
    }
    // Files stay sorted when they have the sorted columns, because scans skip rows by them.
    let is_unsorted = |input: &Arc<dyn ExecutionPlan>| input.properties().output_ordering().is_none();
    let takes_any_order = is_writer(node) && node.children().into_iter().all(is_unsorted);
    Above { takes_any_order, limited: Vec::new() }
}

/// The column and the `n` of `column = n`, `column <= n` or `column < n + 1`, where it is positive.
fn limited_column(condition: &Arc<dyn PhysicalExpr>) -> Option<(usize, usize)> {
    let comparison = condition.downcast_ref::<BinaryExpr>()?;
    let (value, operator, bound) = if comparison.left().is::<Literal>() {
        (comparison.right(), comparison.op().swap()?, comparison.left())
    } else {
        (comparison.left(), *comparison.op(), comparison.right())
    };
    let bound = Some(bound.downcast_ref::<Literal>()?.value()).filter(|bound| bound.data_type().is_integer())?;
    let ScalarValue::Int64(Some(bound)) = bound.cast_to(&DataType::Int64).ok()? else { return None };
    let limit = match operator {
        Operator::Eq | Operator::LtEq => bound,
        Operator::Lt => bound.checked_sub(1)?,
        _ => return None,
    };
    column(value).zip(usize::try_from(limit).ok().filter(|limit| *limit > 0))
}

/// The column that the value is, in whatever type of integers.
fn column(value: &Arc<dyn PhysicalExpr>) -> Option<usize> {
    match value.downcast_ref::<CastExpr>() {
        Some(cast) if cast.cast_type().is_integer() => column(cast.expr()),
        _ => value.downcast_ref::<Column>().map(Column::index),
    }
}

/// Whether two values of the type are equal for a sort, a window and a hash table alike.
fn is_key_type(kind: &DataType) -> bool {
    let is_text = matches!(kind, DataType::Utf8 | DataType::LargeUtf8 | DataType::Binary | DataType::LargeBinary);
    let is_view = matches!(kind, DataType::Utf8View | DataType::BinaryView);
    is_text || is_view || *kind == DataType::Boolean || (kind.is_primitive() && !kind.is_floating())
}

/// The node over other inputs.
fn over(node: &Arc<dyn ExecutionPlan>, inputs: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
    Arc::clone(node).replace_children(inputs, ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute))
}

/// Stands in the place of a window, and has its input.
#[derive(Debug)]
pub struct LatestRowsExec {
    /// It runs itself when the switch is off.
    window: Arc<dyn ExecutionPlan>,
    input: Arc<dyn ExecutionPlan>,
    keys: Vec<Arc<dyn PhysicalExpr>>,
    /// Whether nothing above relies on the order of the rows.
    pub may_skip_sort: bool,
    metrics: ExecutionPlanMetricsSet,
}

impl LatestRowsExec {
    fn of(node: &Arc<dyn ExecutionPlan>, may_skip_sort: bool) -> Option<Arc<dyn ExecutionPlan>> {
        let window = node.downcast_ref::<BoundedWindowAggExec>()?;
        let [call] = window.window_expr() else { return None };
        let (input, keys) = (Arc::clone(window.input()), call.partition_by().to_vec());
        let is_covered = window_function(call.as_ref())?.fun().name() == "row_number"
            && *node.schema().fields().last()?.data_type() == DataType::UInt64
            && window.input_order_mode == InputOrderMode::Sorted
            && !keys.is_empty()
            && keys.iter().all(|key| key.data_type(&input.schema()).is_ok_and(|kind| is_key_type(&kind)))
            && !calls_volatile(node);
        if !is_covered {
            return None;
        }
        let metrics = ExecutionPlanMetricsSet::new();
        Some(Arc::new(Self { window: Arc::clone(node), input, keys, may_skip_sort, metrics }))
    }
}

impl DisplayAs for LatestRowsExec {
    fn fmt_as(&self, kind: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.window.fmt_as(kind, f)
    }
}

impl ExecutionPlan for LatestRowsExec {
    plan_methods!(window: properties, apply_expressions);

    /// That of the window: masters find the figures of an operator by it.
    fn name(&self) -> &'static str {
        "BoundedWindowAggExec"
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        vec![&self.input]
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
        let plain = over(&self.window, children)?;
        Ok(Self::of(&plain, self.may_skip_sort).unwrap_or(plain))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        if !Switches::of(context.session_config().options()).quick_aggregates {
            return self.window.execute(partition, context);
        }
        let baseline = BaselineMetrics::new(&self.metrics, partition);
        let choosing = Choosing { keys: self.keys.clone(), columns: self.schema(), baseline };
        choosing.rows(&self.input, self.may_skip_sort, partition, context)
    }

    fn metrics(&self) -> Option<MetricsSet> {
        let mut metrics = self.metrics.clone_inner();
        for metric in self.window.metrics().unwrap_or_default().iter() {
            metrics.push(Arc::clone(metric));
        }
        Some(metrics)
    }
}
