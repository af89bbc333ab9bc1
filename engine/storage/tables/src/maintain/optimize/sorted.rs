//! The rows of some files in the order of a curve through several columns. Edge: reads a sample of them in this process.

use std::sync::Arc;

use datafusion::catalog::TableProvider;
use datafusion::execution::session_state::SessionState;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::{LexOrdering, PhysicalExprRef, PhysicalSortExpr};
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::sorts::sort_preserving_merge::SortPreservingMergeExec;
use datafusion::physical_plan::{ExecutionPlan, execute_stream};
use futures::TryStreamExt;
use lake_engine_base::curve::{Sample, places};
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::log::stats;
use lake_engine_delta::{DeltaTableProvider, LiveFile, Snapshot, rows_to_copy};

/// Files that a sample is of. Only the columns that the curve goes through are read.
const SAMPLED_FILES: usize = 32;
/// Rows of a sample: some dozens for each part that columns are divided into.
const SAMPLED_ROWS: u64 = 16_384;
/// One row of so many is taken where the log does not say how many there are.
const STEP: u64 = 64;

/// A plan for the rows of `files`, in one partition when `state` is for one, so that rows with similar values in the columns at
/// `positions` are near each other. What does not fit into memory is sorted on disk.
///
/// # Errors
/// The store's class.
pub(super) async fn scan(
    table: Snapshot,
    files: Vec<LiveFile>,
    positions: Vec<usize>,
    state: Arc<SessionState>,
) -> Result<Arc<dyn ExecutionPlan>> {
    let sample = sample(&table, &files, &positions, &state).await?;
    let rows = rows_to_copy(&table, files)?.scan(state.as_ref(), None, &[], None).await?;
    let places = places(sample, &positions, &rows.schema(), state.config_options().clone())?;
    let Some(place) = places else { return Ok(rows) };
    let order = LexOrdering::new([PhysicalSortExpr::new_default(place)]);
    let order = order.ok_or_else(|| EngineError::internal("rows are to be sorted by nothing"))?;
    // A task of a cluster has the partitions of other files without their rows. A sort that makes one of them, where there is
    // none, would take the place of its own.
    Ok(Arc::new(SortExec::new(order, rows).with_preserve_partitioning(true)))
}

/// The rows of a [`scan`] with several partitions in one order. A master gives each task a range of it.
///
/// # Errors
/// Never in practice: the columns are those of the scan.
pub(super) fn merge(scan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    const PLACE: &str = "__lake_place";
    let Some(sort) = scan.downcast_ref::<SortExec>() else { return Ok(scan) };
    let mut columns: Vec<(PhysicalExprRef, String)> = Vec::new();
    for (position, field) in scan.schema().fields().iter().enumerate() {
        columns.push((Arc::new(Column::new(field.name(), position)), field.name().clone()));
    }
    // As a column, the place is not computed again behind the shuffle.
    let with_place = columns.iter().cloned().chain([(Arc::clone(&sort.expr().first().expr), PLACE.to_owned())]);
    let rows = Arc::new(ProjectionExec::try_new(with_place, Arc::clone(sort.input()))?);
    let order = LexOrdering::from([PhysicalSortExpr::new_default(Arc::new(Column::new(PLACE, columns.len())))]);
    let sorted = Arc::new(SortExec::new(order.clone(), rows).with_preserve_partitioning(true));
    Ok(Arc::new(ProjectionExec::try_new(columns, Arc::new(SortPreservingMergeExec::new(order, sorted)))?))
}

async fn sample(table: &Snapshot, files: &[LiveFile], positions: &[usize], state: &SessionState) -> Result<Sample> {
    // From the whole of them: those that came after each other may have neighbouring values.
    let files: Vec<LiveFile> = files.iter().step_by(files.len().div_ceil(SAMPLED_FILES).max(1)).cloned().collect();
    let rows: Option<u64> = files.iter().map(stats::live_rows).sum();
    let mut sample = Sample::new(positions.len(), rows.map_or(STEP, |rows| rows / SAMPLED_ROWS));
    let provider = DeltaTableProvider::over(table.clone(), files);
    let plan = provider.scan(state, Some(&positions.to_vec()), &[], None).await?;
    let mut batches = execute_stream(plan, state.task_ctx())?;
    while let Some(batch) = batches.try_next().await? {
        sample.look(&batch)?;
    }
    Ok(sample)
}

#[cfg(test)]
mod tests;
