//! The kind of step that fills its table with the rows of a query: pins what it reads, plans it, has its rows written. Edge.
//!
//! `step` knows no query. A step of another kind, such as one that tidies a table, is another file like this: what it has
//! done is a [`Work`], which `step` commits and reports like this one's.

mod absent;
pub(crate) mod changes;
mod former_names;
mod widen;

use std::sync::Arc;

use arrow::datatypes::{Schema, SchemaRef};
use chrono::{DateTime, Utc};
use datafusion::catalog::TableProvider;
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::{DataFrame, SessionContext};
use lake_engine_base::malformed::Malformed;
use lake_engine_base::{EngineError, ErrorCode, Result, dialect, places};
use lake_engine_connectors::source::stream;
use lake_engine_delta::operations::pending::Replaces;
use lake_engine_delta::{DeltaTable, DeltaTableProvider, QuarantineSpec, Snapshot, Written};
use lake_engine_models::{self as models, scores};
use lake_engine_session::planning::{self, physical_plan};
use lake_engine_session::session::local_config;
use lake_engine_sql::spark_sql;
use lake_engine_stores::{Stores, parse_url};
use lake_engine_tables::unique_keys;
use lake_engine_tables::write::quarantine::{self, Quarantine};
use lake_engine_tables::write::target::{self, Destination, Target};
use lake_engine_tables::write::{self, Rows, Uncommitted, Writer, expectations};
use lake_job::{AUDIT, Read, Table, TableInput, sensitive_columns};
use lake_proto::v1::{StageProgress, ViolatingRows};

use super::audit::audited;
use super::commit::{Step, Work};
use super::made_from::MadeFrom;
use super::{failed_cast, freshness, script, sensitive, unchanged, warnings, watermark};
use crate::inputs::{self, Needed, Pinned, Planned, Planning, register};
use crate::report::event::StepEvent;
use crate::report::readers;

/// Writes the step's rows as data files that no log names yet. `None` when its table has these rows already.
///
/// # Errors
/// The first of what it reads, its query, its target and its tasks.
pub(crate) async fn execute(step: &Step<'_>, target: Option<Snapshot>) -> Result<Option<Work>> {
    let run = step.run;
    let dated = Box::pin(watermark::dated(&run.pipeline, step.table, target.as_ref())).await?;
    let table: &Table = &dated;
    let moment = run.identity.moment;
    let planned = Planned::new();
    let usage = Box::pin(changes::usage(run, table, target.as_ref())).await?;
    let planning = Planning { usage: Some(&*usage), ..run.planning(&planned) };
    let session = planning.session(run.runner.session_config())?;
    let inputs = Box::pin(register(planning, table, &session, target.as_ref(), Needed::Rows)).await?;
    inputs.tables().for_each(Snapshot::redact_errors);
    step.report(StepEvent::Pinned(&inputs));
    for text in &warnings::retired_switches(&run.pipeline, table) {
        step.report(StepEvent::Noted { text, is_warning: false });
    }
    let looking = freshness::Looking { run, runner: &*run.runner, table, target: target.as_ref(), session: &session };
    let ages = Box::pin(looking.check(&inputs)).await?;
    for text in inputs.warnings().iter().chain(&ages.warnings) {
        step.report(StepEvent::Noted { text, is_warning: true });
    }
    let mut made_from = Box::pin(MadeFrom::of(run, table, &inputs, &session)).await;
    if let Some(target) = &target
        && unchanged::is_allowed(run, table)
        && (inputs.are_idle(table)
            || run.commits.has_read(&table.name.to_string(), &made_from.inputs)
            || Box::pin(made_from.is_in(target)).await)
    {
        return Ok(None);
    }
    target.iter().try_for_each(unique_keys::refuse_keys)?;
    let frame = frame(table, &session, moment, &run.identity.run_id).await?;
    let frame = Box::pin(answered(planning, &session, frame)).await?;
    step.report(StepEvent::Resolved(frame.logical_plan()));
    made_from.columns = readers::metric(&run.pipeline, table, &inputs, frame.logical_plan());
    let table: &Table = &sensitive::with_derived(table, frame.logical_plan(), &inputs, target.as_ref());
    let frame = Box::pin(as_written(step, table, frame, &inputs, target.as_ref(), &session)).await?;
    let query = frame.logical_plan();
    let plan = physical_plan(&session, query).await.map_err(|error| places::in_query(table, error))?;
    let columns = planning::columns(&session, query)?;
    Box::pin(widen::apply(step, target.as_ref(), &columns, &session)).await?;
    let query_state = Box::pin(warn(step, target.as_ref(), query, &columns)).await?;
    let mut destination = target::plan(table, &step.location, target, &columns, &session, moment)?;
    for difference in &destination.differences {
        step.report(StepEvent::Noted { text: &difference.to_string(), is_warning: difference.is_suspicious() });
    }
    let opening = with_quarantine(&mut destination, table, &run.stores, &columns, &run.identity.run_id, moment);
    let mut quarantine = Box::pin(opening).await?;
    if let Some(quarantine) = &mut quarantine {
        quarantine.replaces = Box::pin(replaced_in_quarantine(step, table, &inputs)).await?;
    }
    let Destination { target, spec, checks, .. } = destination;
    step.report(StepEvent::Planned { inputs: &inputs, plan: &plan });
    let progress = |stages: &[StageProgress]| step.report(StepEvent::Moved(stages));
    let written = |scanned: &[Malformed], written: &Written| step.report(StepEvent::Written { scanned, written });
    let (name, runner) = (table.name.to_string(), &*run.runner);
    let writer = Writer {
        table: name,
        spec,
        session: &session,
        moment,
        run_number: run.identity.run_number,
        runner,
        progress: &progress,
        written: &written,
    };
    let mut rows = match write::mode(table).write(Rows { query, plan, checks }, &target, &writer).await {
        Ok(rows) => rows,
        Err(error) => return Err(inputs.explain(Box::pin(failed_cast::locate(run, table, query, error)).await)),
    };
    rows.states.extend(ages.states.into_iter().chain(query_state));
    Box::pin(finish(step, table, &inputs, &target, &mut rows)).await?;
    Ok(Some(Work { target, rows, quarantine, made_from }))
}

/// Reports on the rows that were written, and adds the positions of inputs and the watermark to their commit.
async fn finish(
    step: &Step<'_>,
    table: &Table,
    inputs: &Pinned,
    target: &Target,
    rows: &mut Uncommitted,
) -> Result<()> {
    let run = step.run;
    if let (Some(copy), Some(counts)) = (&inputs.recopied, &rows.changes) {
        copy.check_applied(table, counts.late)?;
        if let Target::Exists(before) = target
            && let Some(text) = copy.deletion_warning(table, counts.deleted, before.version())
        {
            step.report(StepEvent::Noted { text: &text, is_warning: true });
        }
    }
    step.report(StepEvent::Violating(&violating(step, table, inputs, target, &rows.written)));
    rows.states.extend(Box::pin(inputs.states(&run.stores, &step.location, run.identity.run_number)).await?);
    let moved = watermark::moved(&run.pipeline, table, target, rows);
    rows.states.extend(moved.state);
    if let Some(text) = &moved.warning {
        step.report(StepEvent::Noted { text, is_warning: true });
    }
    if let Some(text) = &rows.hint {
        step.report(StepEvent::Noted { text, is_warning: false });
    }
    Ok(())
}

/// The rows of the quarantine that those of this run replace.
async fn replaced_in_quarantine(step: &Step<'_>, table: &Table, inputs: &Pinned) -> Result<Replaces> {
    let read = inputs.tables().next();
    Ok(match (&table.input, read) {
        (TableInput::Replay(_), Some(read)) => Replaces::Files(read.live_files().await?.to_vec()),
        _ => quarantine::replaces(&step.run.pipeline, table, step.run.identity.moment),
    })
}

/// The rows that go to the step's table, for those of its query.
async fn as_written(
    step: &Step<'_>,
    table: &Table,
    frame: DataFrame,
    inputs: &Pinned,
    target: Option<&Snapshot>,
    session: &SessionContext,
) -> Result<DataFrame> {
    let (run, moment) = (step.run, step.run.identity.moment);
    let (frame, warnings) = match completed(table, &frame, inputs, target, session)? {
        Some(completed) => (completed, Vec::new()),
        None => Box::pin(changes::with_deletes(run, table, frame, inputs, target, session)).await?,
    };
    for text in &warnings {
        step.report(StepEvent::Noted { text, is_warning: true });
    }
    let frame = match inputs.recopied.as_ref().zip(target) {
        Some((copy, target)) => {
            audited(table, copy.reconcile(table, frame, target, session)?, moment, &run.identity.run_id)?
        }
        None => frame,
    };
    let frame = former_names::restore(table, frame, target)?;
    let frame = watermark::once(table, frame, target, session)?;
    let frame = Box::pin(script::made(step, session, frame)).await?;
    let frame = Box::pin(absent::mark(step, session, frame)).await?;
    Ok(frame)
}

/// Reports what is suspicious about the step's query. Returns the transaction by which its commit remembers the query.
async fn warn(
    step: &Step<'_>,
    target: Option<&Snapshot>,
    query: &LogicalPlan,
    columns: &Schema,
) -> Result<Option<(String, i64)>> {
    let (pipeline, table) = (&step.run.pipeline, step.table);
    let (state, changed) = inputs::changed_query(pipeline, table, target).await?;
    let mut found = Vec::from_iter(changed);
    if !step.run.is_further
        && let Some(text) = changes::computed_keys(step.run, table)
    {
        step.report(StepEvent::Noted { text: &text, is_warning: false });
    }
    // The rounds of a job all have the same query.
    if !step.run.is_further || target.is_none() {
        found.extend(warnings::quoted_columns(pipeline.language(), table, query)?);
        found.extend(warnings::string_sequences(table, columns));
    }
    for text in &found {
        step.report(StepEvent::Noted { text, is_warning: true });
    }
    Ok(state)
}

/// Some of the rows that violate expectations, without what the job, the tables that it reads or the step's table call sensitive.
fn violating(
    step: &Step<'_>,
    table: &Table,
    inputs: &Pinned,
    target: &Target,
    written: &Written,
) -> Vec<ViolatingRows> {
    let target = match target {
        Target::Exists(table) => Some(table),
        Target::New(_) => None,
    };
    let of_job = step.run.pipeline.tables.iter().chain([table]).map(|table| &table.properties);
    let properties = of_job.chain(inputs.tables().chain(target).map(Snapshot::properties));
    expectations::violating(step.table, written, properties.flat_map(sensitive_columns).collect())
}

/// A step as it is planned without running it.
pub(crate) struct PlannedStep {
    /// Its query.
    pub(crate) frame: DataFrame,
    /// The columns that the table has after it.
    pub(crate) columns: SchemaRef,
    /// Where they would go.
    pub(crate) destination: Destination,
}

/// Plans a step without running it: its query, its target, expectations and mode, so that a mistake in any step is found
/// before the first one writes.
///
/// # Errors
/// What the step would fail with before its first task.
pub(crate) async fn plan(planning: Planning<'_>, table: &Table, session: &SessionContext) -> Result<PlannedStep> {
    let stores = planning.stores;
    // Whether something plans does not depend on the time.
    let moment = DateTime::UNIX_EPOCH;
    let at = parse_url(&table.location)?;
    let found = DeltaTable::open(stores, &at).await?;
    let inputs = register(planning, table, session, found.as_ref(), Needed::Columns).await?;
    Box::pin(freshness::fit(planning.pipeline, table, &inputs, session)).await?;
    let mut frame = frame(table, session, moment, "").await?;
    match completed(table, &frame, &inputs, found.as_ref(), session)? {
        Some(completed) => frame = completed,
        None => stream::check(table, frame.logical_plan(), &inputs.streams)?,
    }
    let frame = former_names::restore(table, frame, found.as_ref())?;
    let frame = watermark::once(table, frame, found.as_ref(), session)?;
    let frame = script::planned(table, session, frame)?;
    let given = planning::columns(session, frame.logical_plan()).map_err(|error| places::in_query(table, error))?;
    let wider = found.as_ref().map(|found| widen::planned(planning.pipeline, table, found, &given)).transpose()?;
    let mut destination = target::plan(table, &at, wider.flatten().or(found), &given, session, moment)?;
    Box::pin(with_quarantine(&mut destination, table, stores, &given, "", moment)).await?;
    let columns = destination.spec.schema().clone();
    Ok(PlannedStep { frame, columns, destination })
}

/// The query over new rows and what they need of the others, where they need any.
pub(crate) fn completed(
    table: &Table,
    frame: &DataFrame,
    inputs: &Pinned,
    target: Option<&Snapshot>,
    session: &SessionContext,
) -> Result<Option<DataFrame>> {
    let there = target.filter(|_| !table.full_refresh).map(|target| DeltaTableProvider::new(target.clone()));
    let there = there.map(|rows| Arc::new(rows) as Arc<dyn TableProvider>);
    let plan = stream::completed(table, frame.logical_plan(), &inputs.wholes, there)?;
    Ok(plan.map(|plan| DataFrame::new(session.state(), plan)))
}

/// Opens the quarantine of the step's table, if it has one, and makes it a second target of what is written. `columns` are
/// those of the step's query.
async fn with_quarantine(
    destination: &mut Destination,
    table: &Table,
    stores: &Arc<Stores>,
    columns: &Schema,
    run_id: &str,
    moment: DateTime<Utc>,
) -> Result<Option<Quarantine>> {
    let rows = write::mode(table).checked(&destination.spec, columns)?;
    let Some((quarantine, spec)) = Quarantine::open(table, stores, &rows).await? else { return Ok(None) };
    let spec = QuarantineSpec::new(spec, run_id, moment);
    spec.accepts(&rows)?;
    destination.spec.quarantine = Some(spec);
    Ok(Some(quarantine))
}

/// The step's query over what [`register`] registered, with the audit columns where the table has them: `_ingested_at` (the
/// run's moment, the same for every row and every attempt of a step), `_source` and `_run_id`. For the step of a model, the row
/// with what is learned from the query's rows.
pub(crate) async fn frame(
    table: &Table,
    session: &SessionContext,
    moment: DateTime<Utc>,
    run_id: &str,
) -> Result<DataFrame> {
    let frame = match &table.input {
        TableInput::From(name) => session.table(inputs::by_name(name)).await?,
        TableInput::Replay(name) => quarantine::as_given(session.table(inputs::by_name(name)).await?)?,
        TableInput::Sql { text, .. } => {
            spark_sql::query(session, text).await.map_err(|error| places::located(table, error))?
        }
    };
    if let Some(model) = &table.model {
        let columns =
            planning::columns(session, frame.logical_plan()).map_err(|error| places::in_query(table, error))?;
        return Ok(models::trained(frame, &columns, model, moment, run_id)?);
    }
    // A script gives other rows.
    if table.script.is_some() {
        return Ok(frame);
    }
    refuse_lost(table, &frame, session).await?;
    audited(table, frame, moment, run_id)
}

/// An audit column takes the place of one with its name. That is meant where the rows come from a table with audit columns,
/// and loses what a source has itself, such as the `_source` of a document. Jobs of version 1 lose it.
async fn refuse_lost(table: &Table, frame: &DataFrame, session: &SessionContext) -> Result<()> {
    if !table.audit || !dialect::is_spoken(&session.state()) {
        return Ok(());
    }
    for read in &table.reads {
        let Read::Source(source) = read else { continue };
        let Ok(rows) = session.table(inputs::by_name(source)).await else { continue };
        let has = |name: &str| rows.schema().has_column_with_unqualified_name(name);
        let mut lost =
            AUDIT.into_iter().filter(|name| has(name) && frame.schema().has_column_with_unqualified_name(name));
        if let Some(name) = lost.next()
            && !AUDIT.into_iter().all(has)
        {
            let message = format!(
                "source '{source}' has a column '{name}', which audit = true would replace; leave audit out, or give the \
                 column another name with sql = \"SELECT {name} AS …\""
            );
            return Err(EngineError::invalid(ErrorCode::SourceSchema, message));
        }
    }
    Ok(())
}

/// The step's query with the models that it asks.
///
/// # Errors
/// As [`scores::answer`].
pub(crate) async fn answered(planning: Planning<'_>, session: &SessionContext, frame: DataFrame) -> Result<DataFrame> {
    let (state, plan) = frame.into_parts();
    let plan = scores::answer(plan, session, || planning.session(local_config(1))).await?;
    Ok(DataFrame::new(state, plan))
}
