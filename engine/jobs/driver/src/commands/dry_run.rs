//! A run that touches nothing: plans every step and says what it would read. Edge.

use std::fmt;
use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use chrono::Utc;
use datafusion::logical_expr::ScalarUDF;
use datafusion::physical_plan::ExecutionPlan;
use lake_engine_base::{Result, places, sql_type};
use lake_engine_delta::log::stats;
use lake_engine_delta::{DeltaFilesScanExec, Snapshot};
use lake_engine_session::planning::{estimated_scan_bytes, physical_plan};
use lake_engine_session::session::{local_config, runtime};
use lake_engine_stores::{RetryLimit, Stores};
use lake_engine_tables::write::target::Target;
use lake_engine_tables::{catalog, write};
use lake_job::{Endpoint, Export, Pipeline, Program, ProgramTable, Read, Replaced, Table};
use lake_proto::Fault;
use lake_proto::quantity::counted;
use serde::Serialize;

use super::branch::{IfMissing, enter};
use super::endpoints;
use crate::inputs::{self, PLANNING_MEMORY_BYTES, Planning};
use crate::report::readers::{Broken, Readers};
use crate::step::export;
use crate::step::query::{self, PlannedStep};

/// Of a table that a program writes in its own way.
const PROGRAM_MODE: &str = "program";

/// What a run would do.
#[derive(Debug, Clone, Serialize)]
pub struct DryRun {
    /// The job's name.
    pub job: String,
    /// Its steps, in an order they could run in.
    pub steps: Vec<DryStep>,
    /// What is wrong with its endpoints.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// What one step would do.
#[derive(Debug, Clone, Default, Serialize)]
pub struct DryStep {
    /// The table it writes.
    pub table: String,
    /// How.
    pub mode: String,
    /// Whether the table exists, and its version.
    pub version: Option<i64>,
    /// Where the rows go, of a step that exports them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// What it reads, in words.
    pub reads: Vec<String>,
    /// Names of the tables among that.
    pub tables_read: Vec<String>,
    /// The columns that its table has after it, as `name type`.
    pub columns: Vec<String>,
    /// What is different about them and those of the table that is there, in words.
    pub column_changes: Vec<String>,
    /// Tables outside this run that read a column which is removed or changed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub breaks: Vec<Broken>,
    /// Rows of the table that is there, when the step puts others in the place of all of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rows_replaced: Option<u64>,
    /// Data files of Delta tables that would be opened, after pruning.
    pub files_read: usize,
    /// Data files of those tables in all.
    pub files_total: usize,
    /// Bytes the scans are expected to read.
    pub estimated_bytes: u64,
}

/// Plans every step, with the planned columns of tables that do not exist yet.
///
/// # Errors
/// What the same run would fail with before its first task.
pub async fn dry_run(pipeline: Pipeline) -> Result<DryRun, Fault> {
    Box::pin(dry_run_with(pipeline, &[])).await
}

/// The same for a job whose queries call these functions.
///
/// # Errors
/// As [`dry_run`].
pub async fn dry_run_with(pipeline: Pipeline, functions: &[ScalarUDF]) -> Result<DryRun, Fault> {
    Box::pin(plan_job(pipeline, functions, &[])).await
}

/// The same for a job with endpoints, which are planned after its steps.
///
/// # Errors
/// As [`dry_run`].
pub async fn dry_run_with_endpoints(pipeline: Pipeline, endpoints: &[Endpoint]) -> Result<DryRun, Fault> {
    Box::pin(plan_job(pipeline, &[], endpoints)).await
}

async fn plan_job(pipeline: Pipeline, functions: &[ScalarUDF], endpoints: &[Endpoint]) -> Result<DryRun, Fault> {
    if let Some(program) = &pipeline.program {
        let steps = program.tables.iter().map(|table| program_step(program, table)).collect();
        let warnings = vec![format!("{} was not run: lake check reads it, and --branch tries it", program.main)];
        return Ok(DryRun { job: pipeline.name.clone(), steps, warnings });
    }
    let stores = Stores::new(inputs::profiles(&pipeline)).with_retry_limit(RetryLimit::Short);
    let (pipeline, stores) = Box::pin(enter(pipeline, stores, IfMissing::ReadProduction)).await?;
    let pipeline = catalog::resolved(pipeline, &stores).await?;
    let runtime = runtime(PLANNING_MEMORY_BYTES, &std::env::temp_dir())?;
    let moment = Utc::now();
    let mut planned = inputs::Planned::new();
    let mut steps = Vec::with_capacity(pipeline.tables.len() + pipeline.exports.len());
    for table in &pipeline.tables {
        let planning = Planning {
            pipeline: &pipeline,
            stores: &stores,
            runtime: &runtime,
            moment,
            planned: &planned,
            logs: None,
            usage: None,
            functions,
        };
        let step = step(planning, table).await;
        let (step, schema) = step.map_err(|error| error.within(format!("table {} ({})", table.name, table.origin)))?;
        planned.insert(table.name.clone(), schema);
        steps.push(step);
    }
    let planning = Planning {
        pipeline: &pipeline,
        stores: &stores,
        runtime: &runtime,
        moment,
        planned: &planned,
        logs: None,
        usage: None,
        functions,
    };
    for export in &pipeline.exports {
        let exported = Box::pin(export_step(planning, export)).await;
        let place = format!("step {} ({})", export.step.name, export.step.origin);
        steps.push(exported.map_err(|error| error.within(place))?);
    }
    let warnings = Box::pin(endpoints::warnings(planning, endpoints)).await;
    Ok(DryRun { job: pipeline.name, steps, warnings })
}

/// What a step would do, and the columns that its table has after it.
///
/// # Errors
/// What the step would fail with before its first task.
pub(crate) async fn step(planning: Planning<'_>, table: &Table) -> Result<(DryStep, SchemaRef)> {
    let session = planning.session(local_config(1))?;
    let PlannedStep { frame, columns: schema, destination } = query::plan(planning, table, &session).await?;
    let plan = physical_plan(&session, frame.logical_plan()).await;
    let plan = plan.map_err(|error| places::in_query(table, error))?;
    write::mode(table).accepts(plan.clone(), destination.spec.with_checks(destination.checks))?;
    let mut column_changes: Vec<String> = destination.differences.iter().map(ToString::to_string).collect();
    let mut breaks = Vec::new();
    if let Target::Exists(snapshot) = &destination.target
        && destination.differences.iter().any(|difference| difference.loss().is_some())
    {
        match Box::pin(Readers::of(planning.pipeline, planning.stores)).await {
            Ok(readers) => breaks = readers.broken_by(snapshot, &destination.differences),
            // A job may have rights to its own tables alone.
            Err(error) => column_changes.push(format!("it is not known which tables read these columns: {error}")),
        }
    }
    let (version, rows_replaced) = match &destination.target {
        Target::Exists(snapshot) => (Some(snapshot.version()), rows_replaced(table, snapshot).await?),
        Target::New(_) => (None, None),
    };
    Ok((DryStep { version, column_changes, breaks, rows_replaced, ..of_plan(table, &plan, &schema) }, schema))
}

/// All rows of the table, when none of them stays and its log knows how many there are.
async fn rows_replaced(table: &Table, there: &Snapshot) -> Result<Option<u64>> {
    if !table.full_refresh && table.mode.replaced() != Replaced::Everything {
        return Ok(None);
    }
    Ok(there.live_files().await?.iter().map(stats::live_rows).sum())
}

/// What a step does whose query has this plan, and these columns after it.
fn of_plan(table: &Table, plan: &Arc<dyn ExecutionPlan>, columns: &SchemaRef) -> DryStep {
    let files = DeltaFilesScanExec::files(plan);
    DryStep {
        table: table.name.to_string(),
        mode: table.mode.to_string(),
        version: None,
        target: None,
        reads: reads(table),
        tables_read: tables_read(table),
        columns: columns.fields().iter().map(|field| sql_type::column(field)).collect(),
        column_changes: Vec::new(),
        breaks: Vec::new(),
        rows_replaced: None,
        files_read: files.read,
        files_total: files.total,
        estimated_bytes: estimated_scan_bytes(plan),
    }
}

fn tables_read(table: &Table) -> Vec<String> {
    let names = table.reads.iter().filter_map(|read| match read {
        Read::Table(name) | Read::External(name) => Some(name.to_string()),
        Read::Source(_) => None,
    });
    names.collect()
}

/// A table that the job declares for its program.
fn program_step(program: &Program, table: &ProgramTable) -> DryStep {
    let reads: Vec<String> = program.reads.iter().map(ToString::to_string).collect();
    let (target, mode) = (table.location.clone(), PROGRAM_MODE.to_owned());
    DryStep { table: table.name.to_string(), mode, target, tables_read: reads.clone(), reads, ..DryStep::default() }
}

fn reads(table: &Table) -> Vec<String> {
    let newest = table.reads.iter().filter(|found| !inputs::is_only_older(table, found));
    let older = table.older.iter().map(|older| format!("{}@{}", older.name, older.as_of));
    newest.map(|found| read(table, found)).chain(older).collect()
}

fn read(table: &Table, read: &Read) -> String {
    let what = match read {
        Read::Source(name) => format!("source {name}"),
        Read::Table(name) => name.to_string(),
        Read::External(name) => format!("{name} (existing)"),
    };
    match inputs::streamed(table, read) {
        Some(stream) if stream.also_whole => format!("{what}, and what is new in it"),
        Some(_) => format!("what is new in {what}"),
        None => what,
    }
}

impl fmt::Display for DryRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "job {}: {}, nothing was written", self.job, counted(self.steps.len(), "step"))?;
        for step in &self.steps {
            let version = match (&step.target, step.version) {
                (Some(target), _) => format!("to {target}"),
                (None, Some(version)) => format!("at version {version}"),
                (None, None) => "new table".to_owned(),
            };
            let reads = if step.reads.is_empty() { "no source or table".to_owned() } else { step.reads.join(", ") };
            writeln!(f, "  {} <- {reads}", step.table)?;
            if step.mode == PROGRAM_MODE {
                continue;
            }
            writeln!(f, "      {}, {version}, {}", step.mode, counted(step.columns.len(), "column"))?;
            for change in &step.column_changes {
                writeln!(f, "      {change}")?;
            }
            for broken in &step.breaks {
                writeln!(f, "      warning: {broken}")?;
            }
            if let Some(rows) = step.rows_replaced.filter(|rows| *rows > 0) {
                writeln!(f, "      replaces all rows that are there: {}", counted(rows, "row"))?;
            }
            if step.files_total > 0 {
                writeln!(f, "      reads {} of {}", step.files_read, counted(step.files_total, "data file"))?;
            }
        }
        for warning in &self.warnings {
            writeln!(f, "  warning: {warning}")?;
        }
        Ok(())
    }
}

/// What an export would send.
///
/// # Errors
/// What the step would fail with before its first row.
async fn export_step(planning: Planning<'_>, export: &Export) -> Result<DryStep> {
    let (table, session) = (&export.step, planning.session(local_config(1))?);
    let (frame, columns) = Box::pin(export::plan(planning, export, &session, 0)).await?;
    let plan = Box::pin(physical_plan(&session, frame.logical_plan())).await;
    let plan = plan.map_err(|error| places::in_query(table, error))?;
    Ok(DryStep { target: Some(table.location.clone()), ..of_plan(table, &plan, &columns) })
}
