//! The rows of a step whose query goes through a script. Edge.

use std::sync::Arc;

use datafusion::datasource::empty::EmptyTable;
use datafusion::prelude::{DataFrame, SessionContext};
use lake_engine_base::{Result, places};
use lake_engine_connectors::source::script;
use lake_engine_session::planning::{self, estimated_scan_bytes, physical_plan};
use lake_engine_session::runner::{Query, fresh_query_id};
use lake_job::Table;

use super::audit::audited;
use super::commit::Step;
use crate::report::event::StepEvent;

/// The rows that the step's script makes of those of its query; without a script, these.
///
/// # Errors
/// Those of the query, and of [`script::rows`].
pub(crate) async fn made(step: &Step<'_>, session: &SessionContext, frame: DataFrame) -> Result<DataFrame> {
    let (run, table) = (step.run, step.table);
    let Some(script) = &table.script else { return Ok(frame) };
    run.python.check()?;
    let plan = physical_plan(session, frame.logical_plan()).await.map_err(|error| places::in_query(table, error))?;
    let (id, label, config) = (fresh_query_id()?, table.name.to_string(), session.copied_config());
    let estimated_scan_bytes = estimated_scan_bytes(&plan);
    let rows = run.runner.stream(Query { id, label, plan, config, estimated_scan_bytes }).await?;
    let (python, runtime, stores) = (&run.python, &run.runtime, &run.stores);
    let made = Box::pin(script::rows(python, script, table, rows, runtime, stores, &step.location)).await?;
    let frame = audited(table, session.read_table(made)?, run.identity.moment, &run.identity.run_id)?;
    // Nothing says from which columns a script makes its own.
    step.report(StepEvent::Resolved(frame.logical_plan()));
    Ok(frame)
}

/// The same without rows, and without running anything.
///
/// # Errors
/// What is wrong with the query.
pub(crate) fn planned(table: &Table, session: &SessionContext, frame: DataFrame) -> Result<DataFrame> {
    if table.script.is_none() {
        return Ok(frame);
    }
    planning::columns(session, frame.logical_plan()).map_err(|error| places::in_query(table, error))?;
    let made = session.read_table(Arc::new(EmptyTable::new(script::columns(table))))?;
    audited(table, made, chrono::DateTime::UNIX_EPOCH, "")
}
