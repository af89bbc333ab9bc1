//! Notes the runs of a program that have ended well, and skips a value of a backfill that one of them has done. Edge.

use std::sync::Arc;

use lake_engine_base::Result;
use lake_engine_stores::{Stores, parse_url};
use lake_engine_tables::maintain::Warehouse;
use lake_engine_tables::maintain::branches::WrittenTable;
use lake_engine_tables::maintain::completed_runs::{self, CompletedRun, CompletedTable};
use lake_proto::StepState;
use lake_proto::v1::StepProgress;

use super::{Attempt, marker};

/// Whether an earlier run has done this one's value. Its tables are then this run's skipped steps.
pub(super) async fn skip_if_done(attempt: &Attempt<'_>, stores: &Arc<Stores>) -> Result<bool> {
    let Some(backfill) = attempt.program.backfill.as_ref().filter(|_| is_noted(attempt)) else { return Ok(false) };
    let warehouse = attempt.warehouse(stores)?;
    let Some(earlier) = completed_runs::find(&warehouse, backfill, &attempt.pipeline.params).await? else {
        return Ok(false);
    };
    tracing::info!(run = earlier.run, "the program is skipped, because this run has done its value");
    let mut names: Vec<String> = earlier.tables.into_iter().map(|table| table.name).collect();
    if names.is_empty() {
        // Clients and schedules know a skipped run by its steps.
        names.push(attempt.program.main.clone());
    }
    let mut steps = Vec::new();
    for table in names {
        let record = marker(table.clone(), &StepState::Skipped);
        attempt.commits.record(record.clone()).await?;
        steps.push(StepProgress { table, state: record.outcome.clone(), record: Some(record), ..Default::default() });
    }
    attempt.progress.send_replace(steps);
    Ok(true)
}

/// Notes the run before its publication, which may be finished by hand.
pub(super) async fn record_pending(
    attempt: &Attempt<'_>,
    warehouse: &Warehouse,
    written: &[WrittenTable],
) -> Result<()> {
    if !is_noted(attempt) || written.is_empty() {
        return Ok(());
    }
    let tables = written.iter().map(|table| CompletedTable::pending(warehouse, &table.name, &table.location));
    record_tables(attempt, warehouse, tables.collect()).await
}

/// Notes the run with the tables that its steps have committed.
pub(super) async fn record(attempt: &Attempt<'_>, stores: &Arc<Stores>) -> Result<()> {
    if !is_noted(attempt) {
        return Ok(());
    }
    let (warehouse, steps, mut tables) = (attempt.warehouse(stores)?, attempt.progress.borrow().clone(), Vec::new());
    for step in steps.iter().filter(|step| step.record.as_ref().is_some_and(|record| record.version >= 0)) {
        let Some(details) = &step.details else { continue };
        let table = CompletedTable::pending(&warehouse, &step.table, &parse_url(&details.location)?);
        tables.push(table.committed(&warehouse).await?);
    }
    // A run that has written nothing may have found no input yet.
    if steps.iter().all(|step| step.record.is_none()) {
        return Ok(());
    }
    record_tables(attempt, &warehouse, tables).await
}

async fn record_tables(attempt: &Attempt<'_>, warehouse: &Warehouse, tables: Vec<CompletedTable>) -> Result<()> {
    let backfill = attempt.program.backfill.as_ref().and_then(|backfill| backfill.id.clone());
    let run = CompletedRun { run: attempt.run_id.clone(), backfill, tables };
    completed_runs::record(warehouse, attempt.job_name(), &attempt.pipeline.params, &run).await
}

fn is_noted(attempt: &Attempt<'_>) -> bool {
    !attempt.pipeline.params.is_empty() && attempt.pipeline.branch.is_none() && attempt.warehouse_root().is_some()
}
