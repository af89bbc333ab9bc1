//! Brings the filters that joins and sorts fill in while they run to the scan below a barrier. Pure.
//!
//! Such a filter only compares its keys. So it cannot fail on a hidden row, as long as each key is a stored column.

use std::sync::Arc;

use datafusion::common::config::ConfigOptions;
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::{Column, DynamicFilterPhysicalExpr};
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::coop::CooperativeExec;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::filter_pushdown::{ChildFilterPushdownResult, ChildPushdownResult, FilterPushdownPhase};
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::replace_children_if_necessary;
use lake_engine_delta::DeltaFilesScanExec;
use lake_engine_optimizer::rules::whole_batches;

use super::{Plan, SecurityBarrierExec};

/// The plan with the filter in its scan; `None` when anything but plain columns lies on the way.
pub(super) fn with_filter(node: &Plan, filter: &PhysicalExprRef, config: &ConfigOptions) -> Result<Option<Plan>> {
    let keys: Option<Vec<usize>> =
        filter.children().into_iter().map(|key| key.downcast_ref::<Column>().map(Column::index)).collect();
    let Some(keys) = keys.filter(|_| filter.is::<DynamicFilterPhysicalExpr>() && node.fetch().is_none()) else {
        return Ok(None);
    };
    if node.is::<DeltaFilesScanExec>() || node.is::<SecurityBarrierExec>() {
        let parent_filters = vec![ChildFilterPushdownResult { filter: filter.clone(), child_results: Vec::new() }];
        let offered = ChildPushdownResult { parent_filters, self_filters: Vec::new() };
        return Ok(node.handle_child_pushdown_result(FilterPushdownPhase::Post, offered, config)?.updated_node);
    }
    let [input] = node.children()[..] else { return Ok(None) };
    let below = |key: usize| -> Option<PhysicalExprRef> {
        let position = input_column(node, key)?;
        Some(Arc::new(Column::new(input.schema().fields().get(position)?.name(), position)))
    };
    let Some(keys) = keys.into_iter().map(below).collect::<Option<Vec<_>>>() else { return Ok(None) };
    let filtered = with_filter(input, &filter.clone().with_new_children(keys)?, config)?;
    filtered.map(|input| replace_children_if_necessary(node.clone(), vec![input])).transpose()
}

/// The column of its input that a node passes on unchanged at this position.
fn input_column(node: &Plan, position: usize) -> Option<usize> {
    if let Some(projection) = node.downcast_ref::<ProjectionExec>() {
        return projection.expr().get(position)?.expr.downcast_ref::<Column>().map(Column::index);
    }
    if let Some(filter) = node.downcast_ref::<FilterExec>() {
        return filter.projection().as_ref().map_or(Some(position), |columns| columns.get(position).copied());
    }
    let only_moves_rows = node.is::<RepartitionExec>()
        || node.is::<CoalescePartitionsExec>()
        || node.is::<CooperativeExec>()
        || whole_batches::is_one(node.as_ref());
    only_moves_rows.then_some(position)
}
