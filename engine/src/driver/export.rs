//! The kind of step that sends the rows of a query to where they are used. Edge.
//!
//! The rows come through this process: the driver runs the query itself, with its own memory, so that an order in it holds. The
//! target remembers the run, and what happens there is in `crate::export`.

use std::sync::Arc;
use std::time::Instant;

use arrow::datatypes::SchemaRef;
use chrono::DateTime;
use datafusion::logical_expr::ident;
use datafusion::physical_plan::execute_stream;
use datafusion::prelude::{DataFrame, SessionContext};
use lake_job::{Export, ExportTarget, Pipeline, Table};
use lake_proto::StepState;
use lake_proto::v1::StepRecord;

use super::dry_run::{self, DryStep};
use super::inputs::{Needed, Planned, Planning, register};
use super::report::StepEvent;
use super::run::{Identity, Run};
use super::{freshness, query, record};
use crate::export::{self, Sent};
use crate::planning::{self, physical_plan};
use crate::runner::local::LocalRunner;
use crate::session::local_config;
use crate::stores::Stores;
use crate::{EngineError, Result, places};

/// Cores of the driver that read at once. One stream takes what they give.
const CORES: usize = 4;
/// What a step's record says where no table has got a version.
const NO_VERSION: i64 = -1;

/// Runs the step at `index`, which is that of `export`.
pub(super) async fn execute(run: &Run, index: usize, export: &Export) -> Result<StepRecord> {
    let (table, started, identity) = (&export.step, Instant::now(), &run.identity);
    run.report(index, StepEvent::Started);
    run.report(index, StepEvent::Needed);
    let planned = Planned::new();
    let planning = run.planning(&planned);
    let session = planning.session(local_config(run.runner.cores().min(CORES)))?;
    let inputs = Box::pin(register(planning, table, &session, None, Needed::Rows)).await?;
    run.report(index, StepEvent::Pinned(&inputs));
    let here = LocalRunner::new(1, planning.runtime.clone());
    let looking = freshness::Looking { run, runner: &here, table, target: None, session: &session };
    for text in &Box::pin(looking.check(&inputs)).await?.warnings {
        run.report(index, StepEvent::Noted { text, is_warning: true });
    }
    let frame = Box::pin(query::frame(table, &session, identity.moment, &identity.run_id)).await?;
    let frame = Box::pin(query::answered(planning, &session, frame)).await?;
    let (frame, _) = in_order(export, frame, &session)?;
    run.report(index, StepEvent::Resolved(frame.logical_plan()));
    let plan = Box::pin(physical_plan(&session, frame.logical_plan())).await;
    let plan = plan.map_err(|error| places::in_query(table, error))?;
    run.report(index, StepEvent::Planned { inputs: &inputs, plan: &plan });
    let rows = execute_stream(plan, session.task_ctx())?;
    let permission = Box::pin(permit(run, index, export, inputs.digest()));
    let sending = export::Run::of(&run.pipeline, export, identity.run_number, &identity.run_id);
    let sent = export::send(&run.stores, export, &sending, rows, permission).await?;
    Ok(recorded(table, &sent, started))
}

/// The right to show the rows. A driver that has lost the run does not get it. Other targets than PostgreSQL have no place for a
/// fence: for them only the lease is looked at, and what a lost driver writes there, its successor writes again.
async fn permit(run: &Run, index: usize, export: &Export, inputs: String) -> Result<()> {
    run.report(index, StepEvent::Committing);
    run.commits.check()?;
    if matches!(export.target, ExportTarget::Postgres(_)) {
        run.commits.permit(&export.step.name.to_string(), &inputs).await?;
    }
    Ok(())
}

fn recorded(table: &Table, sent: &Sent, started: Instant) -> StepRecord {
    let outcome = if sent.is_repeat { StepState::Skipped } else { StepState::Committed };
    StepRecord {
        rows_in: sent.rows,
        rows_out: sent.rows,
        bytes_out: sent.bytes,
        files: sent.files,
        ..record::ended(table, outcome, NO_VERSION, started)
    }
}

/// The rows in the order that the target needs, and their columns.
fn in_order(export: &Export, frame: DataFrame, session: &SessionContext) -> Result<(DataFrame, SchemaRef)> {
    let columns = planning::columns(session, frame.logical_plan());
    let columns = columns.map_err(|error| places::in_query(&export.step, error))?;
    let order = export::order(export, &columns)?;
    if order.is_empty() {
        return Ok((frame, columns));
    }
    let order = order.into_iter().map(|column| ident(column).sort(true, true)).collect();
    Ok((frame.sort(order)?, columns))
}

/// Plans an export without running it, and looks whether its target takes the rows.
async fn plan(planning: Planning<'_>, export: &Export, session: &SessionContext) -> Result<(DataFrame, SchemaRef)> {
    let inputs = Box::pin(register(planning, &export.step, session, None, Needed::Columns)).await?;
    Box::pin(freshness::fit(planning.pipeline, &export.step, &inputs, session)).await?;
    let frame = Box::pin(query::frame(&export.step, session, DateTime::UNIX_EPOCH, "")).await?;
    let (frame, columns) = in_order(export, frame, session)?;
    let sending = export::Run::of(planning.pipeline, export, 0, "");
    export::check(planning.stores, export, &sending, &columns).await?;
    Ok((frame, columns))
}

/// Plans every export of a run, so that a mistake is found before the first step writes. That a target is away is no mistake:
/// it may be back when the tables are filled.
pub(super) async fn check_all(run: &Run, planned: &Planned) -> Result<()> {
    for (index, export) in run.pipeline.exports.iter().enumerate() {
        let index = index + run.pipeline.tables.len();
        let planning = run.planning(planned);
        let session = planning.session(local_config(1))?;
        match Box::pin(plan(planning, export, &session)).await {
            Ok(_) => {}
            Err(error) if error.is_transient() => {
                let text = format!("the target was not looked at before the run: {error}");
                run.report(index, StepEvent::Noted { text: &text, is_warning: true });
            }
            Err(error) => {
                run.report(index, StepEvent::Failed(&error));
                return Err(error.within(format!("step {} ({})", export.step.name, export.step.origin)));
            }
        }
    }
    Ok(())
}

/// What an export would send.
///
/// # Errors
/// What the step would fail with before its first row.
pub(super) async fn dry_run(planning: Planning<'_>, export: &Export) -> Result<DryStep> {
    let (table, session) = (&export.step, planning.session(local_config(1))?);
    let (frame, columns) = plan(planning, export, &session).await?;
    let plan = Box::pin(physical_plan(&session, frame.logical_plan())).await;
    let plan = plan.map_err(|error| places::in_query(table, error))?;
    Ok(DryStep { target: Some(table.location.clone()), ..dry_run::of_plan(table, &plan, &columns) })
}

/// Finds out whether an export that an earlier driver of the run was permitted to finish has sent its rows, and keeps it from
/// doing so later.
///
/// # Errors
/// The target's class.
pub(super) async fn settle(
    pipeline: &Pipeline,
    name: &str,
    identity: &Identity,
    stores: &Arc<Stores>,
) -> Result<StepRecord> {
    let started = Instant::now();
    let export = pipeline.exports.iter().find(|export| export.step.name.to_string() == name);
    let export = export.ok_or_else(|| EngineError::internal(format!("no step writes {name}")))?;
    let sending = export::Run::of(pipeline, export, identity.run_number, &identity.run_id);
    let is_there = export::settle(stores, export, &sending).await?;
    let outcome = if is_there { StepState::Committed } else { StepState::Fenced };
    Ok(record::ended(&export.step, outcome, NO_VERSION, started))
}
