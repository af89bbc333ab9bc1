//! `GROUP BY` over integers, dates, decimals and texts. Pure.
//!
//! The groups are found by our own loops, and most functions are DataFusion's. When there are too many long texts or memory is
//! refused, the general operator of `spilling_aggregates` gets what was computed so far and the remaining rows.
//!
//! The node is put in where a plan runs. It never travels, so masters and the codec do not know it.

mod grouping;
mod min_max;
mod rollup;
mod sets;
mod table;
#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode};
use datafusion::physical_plan::execution_plan::{ChildrenPropertiesMode, ReplaceChildrenOptions};
use datafusion::physical_plan::metrics::{ExecutionPlanMetricsSet, MetricsSet};
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, InputOrderMode};
use lake_engine_base::plan_methods;
use lake_engine_base::switches::Switches;
use lake_kernels::aggregates::is_key_type;

use self::grouping::Grouping;
use self::rollup::Rollup;
use crate::latest_rows::IsWriter;

/// Functions whose states can be merged at any time.
const FUNCTIONS: [&str; 11] = [
    "avg",
    "count",
    "lake_float_max",
    "lake_float_min",
    "max",
    "min",
    "spark_avg",
    "spark_sum",
    "spark_try_avg",
    "spark_try_sum",
    "sum",
];

/// The plan, with our node in the place of each aggregation that it can compute. It also gets the nodes of `latest_rows`, which
/// have the same switch.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub fn put(plan: Arc<dyn ExecutionPlan>, is_writer: IsWriter) -> Result<Arc<dyn ExecutionPlan>> {
    let changed = crate::latest_rows::put(plan, is_writer)?.transform_up(|node| match QuickAggregateExec::of(&node) {
        Some(quick) => Ok(Transformed::yes(quick)),
        None => Ok(Transformed::no(node)),
    });
    changed.data()
}

fn is_covered(aggregate: &AggregateExec) -> bool {
    let (keys, columns) = (aggregate.group_expr(), aggregate.input().schema());
    let has_keys = (keys.is_single() || *aggregate.mode() == AggregateMode::Partial)
        && !keys.expr().is_empty()
        && keys.expr().iter().all(|(key, _)| key.data_type(&columns).is_ok_and(|kind| is_key_type(&kind)));
    let is_unordered = *aggregate.input_order_mode() == InputOrderMode::Linear
        && aggregate.properties().output_ordering().is_none()
        && aggregate.limit_options().is_none();
    let has_mode = match aggregate.mode() {
        AggregateMode::Partial | AggregateMode::Single | AggregateMode::SinglePartitioned => true,
        // Our own states may have to stand in for its input.
        AggregateMode::Final | AggregateMode::FinalPartitioned => keys
            .expr()
            .iter()
            .enumerate()
            .all(|(index, (key, _))| key.downcast_ref::<Column>().is_some_and(|column| column.index() == index)),
        AggregateMode::PartialReduce => false,
    };
    has_keys && is_unordered && has_mode && aggregate.aggr_expr().iter().all(|function| is_plain(function))
}

fn is_plain(function: &AggregateFunctionExpr) -> bool {
    FUNCTIONS.contains(&function.fun().name())
        && !function.is_distinct()
        && function.order_bys().is_empty()
        && function.expressions().len() == 1
        && function.groups_accumulator_supported()
}

/// DataFusion's operator over other inputs.
fn over(aggregate: &Arc<AggregateExec>, inputs: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
    Arc::clone(aggregate).replace_children(inputs, ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute))
}

/// Stands in the place of an aggregation, and has its input.
#[derive(Debug)]
struct QuickAggregateExec {
    aggregate: Arc<AggregateExec>,
    /// It runs when the switch is off.
    general: Arc<dyn ExecutionPlan>,
    metrics: ExecutionPlanMetricsSet,
}

impl QuickAggregateExec {
    fn of(node: &Arc<dyn ExecutionPlan>) -> Option<Arc<dyn ExecutionPlan>> {
        let aggregate = node.downcast_ref::<AggregateExec>().filter(|aggregate| is_covered(aggregate))?;
        let general = crate::spilling_aggregates::wrap(node).unwrap_or_else(|| Arc::clone(node));
        Some(Arc::new(Self {
            aggregate: Arc::new(aggregate.clone()),
            general,
            metrics: ExecutionPlanMetricsSet::new(),
        }))
    }
}

impl DisplayAs for QuickAggregateExec {
    fn fmt_as(&self, kind: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.aggregate.fmt_as(kind, f)
    }
}

impl ExecutionPlan for QuickAggregateExec {
    plan_methods!(aggregate: properties, children, apply_expressions);

    /// That of the aggregation: masters find the figures of an operator by it.
    fn name(&self) -> &'static str {
        "AggregateExec"
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
        let plain = over(&self.aggregate, children)?;
        Ok(Self::of(&plain).unwrap_or(plain))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        if !Switches::of(context.session_config().options()).quick_aggregates {
            return self.general.execute(partition, context);
        }
        if self.aggregate.group_expr().has_grouping_set() {
            return Ok(Rollup::new(Arc::clone(&self.aggregate), partition, context, &self.metrics)?.rows());
        }
        Ok(Grouping::new(Arc::clone(&self.aggregate), partition, context, self.metrics.clone())?.rows())
    }

    fn metrics(&self) -> Option<MetricsSet> {
        let mut metrics = self.metrics.clone_inner();
        for metric in self.general.metrics().unwrap_or_default().iter() {
            metrics.push(Arc::clone(metric));
        }
        Some(metrics)
    }
}
