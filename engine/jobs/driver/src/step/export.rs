//! The kind of step that sends the rows of a query to where they are used. Edge.
//!
//! Workers run a large query, and its rows come through this process in their order. The target remembers the run and how far
//! streams were read, and what happens there is in `lake_engine_connectors::export`.

use std::sync::Arc;
use std::time::Instant;

use arrow::datatypes::SchemaRef;
use chrono::DateTime;
use datafusion::common::Column;
use datafusion::logical_expr::{Expr, ident};
use datafusion::physical_plan::{ExecutionPlan, SendableRecordBatchStream, execute_stream};
use datafusion::prelude::{DataFrame, SessionContext};
use lake_engine_base::{EngineError, ErrorCode, Result, places};
use lake_engine_connectors::export::{self, Advance, Known, Sent};
use lake_engine_connectors::source::stream::{self, Reader};
use lake_engine_session::operators::substitute;
use lake_engine_session::planning::{self, estimated_join_pairs, estimated_scan_bytes, physical_plan};
use lake_engine_session::runner::local::LocalRunner;
use lake_engine_session::runner::{Query, fresh_query_id};
use lake_engine_session::session::{is_for_cluster, local_config};
use lake_engine_stores::Stores;
use lake_job::{Export, ExportTarget, OnChange, Pipeline, Table, change};
use lake_proto::v1::StepRecord;
use lake_proto::{ErrorClass, StepState};

use super::{failed_cast, freshness, query};
use crate::inputs::{Needed, Pinned, Planned, Planning, reader, register_for};
use crate::report::event::StepEvent;
use crate::report::record;
use crate::run::{Identity, Run};

/// Cores of the driver that read at once. One stream takes what they give.
const CORES: usize = 4;
/// A query that reads no more runs in the driver: on the cluster it would be one task.
const MAX_DRIVER_BYTES: u64 = 32 << 20;
/// What a step's record says where no table has got a version.
const NO_VERSION: i64 = -1;
/// Attempts of an export whose new rows other runs send first.
const ATTEMPTS: usize = 3;

/// Runs the step at `index`, which is that of `export`.
pub(crate) async fn execute(run: &Run, index: usize, export: &Export) -> Result<StepRecord> {
    for _ in 1..ATTEMPTS {
        match Box::pin(attempt(run, index, export)).await {
            Err(error) if error.kind() == ErrorCode::ExportRaced => {
                tracing::info!(table = %export.step.name, "another run has exported first: the step goes on behind it");
            }
            outcome => return outcome,
        }
    }
    Box::pin(attempt(run, index, export)).await
}

async fn attempt(run: &Run, index: usize, export: &Export) -> Result<StepRecord> {
    let (table, started, identity) = (&export.step, Instant::now(), &run.identity);
    run.report(index, StepEvent::Started);
    let sending = export::Run::of(&run.pipeline, export, identity.run_number, &identity.run_id);
    // Before the tables are opened, so that their versions are not older than what was sent.
    let known = export::recall(&run.stores, export, &sending).await?;
    if known.as_ref().is_some_and(|known| known.run_number == Some(sending.number)) {
        return Ok(recorded(table, &Sent { is_repeat: true, ..Sent::default() }, started));
    }
    run.report(index, StepEvent::Needed);
    let planned = Planned::new();
    let planning = run.planning(&planned);
    let session = planning.session(local_config(run.runner.cores().min(CORES)))?;
    let inputs = Box::pin(pinned(planning, table, &session, known.as_ref(), Needed::Rows)).await?;
    inputs.tables().for_each(lake_engine_delta::Snapshot::redact_errors);
    run.report(index, StepEvent::Pinned(&inputs));
    for text in &inputs.warnings() {
        run.report(index, StepEvent::Noted { text, is_warning: true });
    }
    let here = LocalRunner::new(1, planning.runtime.clone());
    let looking = freshness::Looking { run, runner: &here, table, target: None, session: &session };
    for text in &Box::pin(looking.check(&inputs)).await?.warnings {
        run.report(index, StepEvent::Noted { text, is_warning: true });
    }
    let frame = Box::pin(query::frame(table, &session, identity.moment, &identity.run_id)).await?;
    // The look before the run is left out when the target is away.
    check_streams(table, &frame, &inputs, &session)?;
    let frame = Box::pin(query::answered(planning, &session, frame)).await?;
    let frame = as_sent(table, frame, &inputs, &session)?;
    let (frame, columns) = in_order(export, frame, &session)?;
    run.report(index, StepEvent::Resolved(frame.logical_plan()));
    let plan = Box::pin(physical_plan(&session, frame.logical_plan())).await;
    let plan = plan.map_err(|error| places::in_query(table, error))?;
    run.report(index, StepEvent::Planned { inputs: &inputs, plan: &plan });
    let rows = match Box::pin(rows_from_workers(run, index, table, &frame, &plan)).await? {
        Some(rows) => rows,
        None => execute_stream(substitute(Arc::clone(&plan))?, session.task_ctx())?,
    };
    let rows = export::with_readable_intervals(export, rows, columns)?;
    let permission = Box::pin(permit(run, index, export, inputs.digest()));
    let advance = known.map(|known| Advance::of(export, &known, inputs.table_positions()));
    let sent = match export::send(&run.stores, export, &sending, advance.as_ref(), rows, permission).await {
        Ok(sent) => sent,
        Err(error) => return Err(Box::pin(failed_cast::locate(run, table, frame.logical_plan(), error)).await),
    };
    for text in &sent.warnings {
        run.report(index, StepEvent::Noted { text, is_warning: true });
    }
    if let ExportTarget::Files(to) = &export.target {
        match Box::pin(export::note_writer(&run.stores, &run.pipeline.warehouse_root, to, &sending)).await {
            Ok(Some(text)) => run.report(index, StepEvent::Noted { text: &text, is_warning: true }),
            Ok(None) => {}
            // The files are there, and a job may only be allowed to read its warehouse.
            Err(error) => {
                tracing::info!(table = %table.name, "the writer of the exported files was not noted: {error}")
            }
        }
    }
    Ok(recorded(table, &sent, started))
}

/// `None` when the query is to run in the driver, as `here`.
async fn rows_from_workers(
    run: &Run,
    index: usize,
    table: &Table,
    frame: &DataFrame,
    here: &Arc<dyn ExecutionPlan>,
) -> Result<Option<SendableRecordBatchStream>> {
    let (config, estimated_scan_bytes) = (run.runner.session_config(), estimated_scan_bytes(here));
    if !is_for_cluster(&config) || (estimated_scan_bytes <= MAX_DRIVER_BYTES && estimated_join_pairs(here) == 0) {
        return Ok(None);
    }
    let session = run.planning(&Planned::new()).session(config)?;
    let plan = Box::pin(physical_plan(&session, frame.logical_plan())).await;
    let plan = plan.map_err(|error| places::in_query(table, error))?;
    let (id, label, config) = (fresh_query_id()?, table.name.to_string(), session.copied_config());
    match run.runner.stream(Query { id, label, plan, config, estimated_scan_bytes }).await {
        // A driver on the submitter's host may reach sources that workers do not, or not reach the workers' results.
        Err(error) if matches!(error.class(), ErrorClass::NotFound | ErrorClass::Denied | ErrorClass::Unavailable) => {
            let text = format!("the query runs in the driver, because it has failed on the workers: {error}");
            run.report(index, StepEvent::Noted { text: &text, is_warning: true });
            Ok(None)
        }
        rows => rows.map(Some),
    }
}

/// Registers what the export reads: of streams, what has come after the positions that its target knows.
async fn pinned(
    planning: Planning<'_>,
    table: &Table,
    session: &SessionContext,
    known: Option<&Known>,
    needed: Needed,
) -> Result<Pinned> {
    let elsewhere = known.map(|known| &known.positions);
    let behind = Reader { elsewhere, ..reader(planning.pipeline, table, None) };
    Box::pin(register_for(planning, table, session, behind, needed)).await
}

/// Refuses a query that would give other rows over what is new than over everything. Groups are among them: which of them
/// are gone is found out in a table of Delta Lake.
fn check_streams(table: &Table, frame: &DataFrame, inputs: &Pinned, session: &SessionContext) -> Result<()> {
    let applies = table.streams.on_change == OnChange::Apply;
    if !applies && query::completed(table, frame, inputs, None, session)?.is_some() {
        return Ok(());
    }
    stream::check(table, frame.logical_plan(), &inputs.streams)
}

/// The rows as the target gets them: all new pairs of two joined streams, and changes as [`Advance::has_changes`] says.
fn as_sent(table: &Table, frame: DataFrame, inputs: &Pinned, session: &SessionContext) -> Result<DataFrame> {
    if table.streams.on_change != OnChange::Apply {
        return Ok(query::completed(table, &frame, inputs, None, session)?.unwrap_or(frame));
    }
    let columns = frame.schema().columns();
    let is_own = |column: &&Column| !change::COLUMNS.iter().any(|name| column.name.eq_ignore_ascii_case(name));
    let mut sent: Vec<Expr> = columns.iter().filter(is_own).cloned().map(Expr::Column).collect();
    for name in [change::OP, change::SEQUENCE] {
        let column = columns.iter().find(|column| column.name.eq_ignore_ascii_case(name));
        let column = column.ok_or_else(|| EngineError::internal(format!("changes have no column '{name}'")))?;
        sent.push(Expr::Column(column.clone()));
    }
    Ok(frame.select(sent)?)
}

/// The right to show the rows. A driver that has lost the run does not get it. Other targets than PostgreSQL and MySQL have no place for a
/// fence: for them only the lease is looked at, and what a lost driver writes there, its successor writes again.
async fn permit(run: &Run, index: usize, export: &Export, inputs: String) -> Result<()> {
    run.report(index, StepEvent::Committing);
    run.commits.check()?;
    if matches!(export.target, ExportTarget::Postgres(_) | ExportTarget::Mysql(_)) {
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
pub(crate) async fn plan(
    planning: Planning<'_>,
    export: &Export,
    session: &SessionContext,
    run_number: i64,
) -> Result<(DataFrame, SchemaRef)> {
    let sending = export::Run::of(planning.pipeline, export, run_number, "");
    let known = export::recall(planning.stores, export, &sending).await?;
    let inputs = Box::pin(pinned(planning, &export.step, session, known.as_ref(), Needed::Columns)).await?;
    Box::pin(freshness::fit(planning.pipeline, &export.step, &inputs, session)).await?;
    let frame = Box::pin(query::frame(&export.step, session, DateTime::UNIX_EPOCH, "")).await?;
    check_streams(&export.step, &frame, &inputs, session)?;
    let frame = as_sent(&export.step, frame, &inputs, session)?;
    let (frame, columns) = in_order(export, frame, session)?;
    let advance = known.map(|known| Advance::of(export, &known, inputs.table_positions()));
    export::check(planning.stores, export, &sending, advance.as_ref(), &columns).await?;
    Ok((frame, columns))
}

/// Plans every export of a run, so that a mistake is found before the first step writes. That a target is away is no mistake:
/// it may be back when the tables are filled.
pub(crate) async fn check_all(run: &Run, planned: &Planned) -> Result<()> {
    for (index, export) in run.pipeline.exports.iter().enumerate() {
        let index = index + run.pipeline.tables.len();
        let planning = run.planning(planned);
        let session = planning.session(local_config(1))?;
        match Box::pin(plan(planning, export, &session, run.identity.run_number)).await {
            Ok(_) => {}
            // The job is right and the rows of a stream are not: the tables are to be filled, and the step says so itself.
            Err(error) if error.class() == ErrorClass::DataQuality && !export.step.streams.reads.is_empty() => {
                tracing::debug!(table = %export.step.name, "the step will be refused: {error}");
            }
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

/// Finds out whether an export that an earlier driver of the run was permitted to finish has sent its rows, and keeps it from
/// doing so later.
///
/// # Errors
/// The target's class.
pub(crate) async fn settle(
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
