//! Puts our physical operators into a plan, in the process that runs it. Masters add the exported ones to stages. Pure.

use std::sync::Arc;

use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use lake_engine_delta::DeltaWriteExec;
use lake_engine_delta::scan::{exact_filter, top_rows};
pub use lake_engine_operators::latest_rows::{WindowGroupLimitExec, group_limits};
pub use lake_engine_operators::ranges::{ROUTE_COLUMN, RangeExec, RangeStep};
use lake_engine_operators::{
    bounded_batches, quick_aggregates, spilling_aggregates, spilling_joins, spilling_sorts, spilling_windows, yielding,
};

use crate::subplan_exec;

/// Replaces DataFusion's aggregations, windows, sorts and joins wherever ours can do their work, and makes all operators yield.
///
/// # Errors
/// Those of nodes that are rebuilt over other inputs.
pub fn substitute(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    let plan = quick_aggregates::put(subplan_exec::link(plan)?, |node| node.is::<DeltaWriteExec>())?;
    let plan = exact_filter::put(spilling_windows::put(spilling_aggregates::put(plan)?)?)?;
    bounded_batches::put(spilling_joins::put(yielding::put(spilling_sorts::put(top_rows::put(plan)?)?)?)?)
}
