//! What the steps of a job give in version 1 and in the newest one, on the job's own data. Edge.
//!
//! Each step runs once in each version, as in a local run, but into tables in a folder of this process: those of the
//! warehouse are read only. What a step reads of the job's tables is what their steps have given in the same version.

mod differences;
pub mod verify;

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use chrono::{DateTime, Utc};
use datafusion::execution::runtime_env::RuntimeEnv;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{DeltaTable, DeltaTableProvider, NewTable, Snapshot};
use lake_engine_session::runner::local::LocalRunner;
use lake_engine_session::session::{local_config, runtime, session};
use lake_engine_stores::{Stores, parse_url};
use lake_engine_tables::catalog;
use lake_job::{Older, Pipeline, Read, Table, TableName, location_under};
use lake_proto::Fault;
use lake_proto::quantity::{bytes, count, counted};
use lake_proto::v1::StepProgress;
use lake_proto::visible::lines;
use serde::Serialize;
use tokio::sync::watch;
use url::Url;

pub use self::differences::Difference;
use self::differences::{Rows, compared};
pub use self::verify::{Verified, repair, verify};
use super::dry_run;
use super::local::Alone;
use crate::inputs::{self, Planned, Planning};
use crate::run::{Identity, Run};
use crate::step::attempts;

/// Both results of a step are held in memory: those with more rows, or larger data files, are not compared.
const MOST_ROWS: u64 = 1_000_000;
const MOST_BYTES: u64 = 256 << 20;

/// What the steps of a job give in both versions.
#[derive(Debug, Clone, Serialize)]
pub struct Upgrade {
    /// The job's name.
    pub job: String,
    /// Its steps, each after those that it reads.
    pub steps: Vec<UpgradedStep>,
}

/// What one step gives.
#[derive(Debug, Clone, Serialize)]
pub struct UpgradedStep {
    /// The table it writes.
    pub table: String,
    /// How the newest version differs.
    #[serde(flatten)]
    pub result: Upgraded,
}

/// How the result of a step in the newest version differs from that in version 1.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "result", rename_all = "kebab-case")]
pub enum Upgraded {
    /// Not at all.
    SameRows,
    /// The rows are the same, in columns of other types. A table that is there keeps its types.
    OtherTypes {
        /// Those columns.
        types: Vec<Difference>,
    },
    /// Rows differ.
    OtherRows {
        /// How many.
        rows: u64,
        /// Of how many.
        of: u64,
        /// Values of some of them.
        examples: Vec<Difference>,
        /// Columns of other types.
        types: Vec<Difference>,
    },
    /// The newest version does not run the step.
    Refused {
        /// Why.
        error: Fault,
    },
    /// It is not known.
    NotCompared {
        /// Why.
        reason: String,
    },
}

/// Runs every step in both versions. At most `memory_bytes` are used, and `directory` for tables and for what does not fit.
///
/// # Errors
/// What a run of the job fails with as it is; `unavailable` and `resource` in any version.
pub async fn upgrade(pipeline: Pipeline, memory_bytes: usize, directory: &Path) -> Result<Upgrade, Fault> {
    Box::pin(compare(&pipeline, memory_bytes, directory, MOST_ROWS)).await.map_err(Fault::from)
}

async fn compare(pipeline: &Pipeline, memory_bytes: usize, directory: &Path, most_rows: u64) -> Result<Upgrade> {
    let root = url_of(directory)?;
    let (stores, runtime) = (Arc::new(Stores::new(inputs::profiles(pipeline))), runtime(memory_bytes, directory)?);
    let pipeline = &catalog::resolved(pipeline.clone(), &stores).await?;
    let moment = Utc::now();
    let trial = |version| Trial::new(pipeline, version, &root, &stores, &runtime, moment);
    let (before, after) = (trial(Pipeline::FIRST_VERSION), trial(Pipeline::NEWEST_VERSION));
    let mut both = Both { before, after, without_rows: Vec::new(), most_rows };
    let mut steps = Vec::with_capacity(pipeline.tables.len());
    for (index, table) in pipeline.tables.iter().enumerate() {
        let result = Box::pin(both.step(index, table)).await;
        let result = result.map_err(|error| error.within(format!("table {} ({})", table.name, table.origin)))?;
        if matches!(result, Upgraded::Refused { .. } | Upgraded::NotCompared { .. }) {
            both.without_rows.push(table.name.clone());
        }
        tracing::info!(table = %table.name, "step compared");
        steps.push(UpgradedStep { table: table.name.to_string(), result });
    }
    Ok(Upgrade { job: pipeline.name.clone(), steps })
}

fn url_of(directory: &Path) -> Result<Url> {
    let root = std::fs::canonicalize(directory)?;
    Url::from_file_path(&root)
        .map_err(|()| EngineError::internal(format!("{} is not an absolute path", root.display())))
}

/// The job in both versions.
struct Both {
    before: Trial,
    after: Trial,
    /// Tables that steps after theirs cannot read here.
    without_rows: Vec<TableName>,
    most_rows: u64,
}

impl Both {
    async fn step(&mut self, index: usize, table: &Table) -> Result<Upgraded> {
        let columns = self.before.plan(table).await?;
        if let Err(error) = self.after.plan(table).await {
            // So that steps that read it are planned, too.
            self.after.planned.insert(table.name.clone(), columns);
            return refused(error);
        }
        let is_missing = |read: &&Read| matches!(read, Read::Table(name) if self.without_rows.contains(name));
        if let Some(Read::Table(missing)) = table.reads.iter().find(is_missing) {
            let reason = format!("it reads {missing}, of which there are no rows to compare");
            return Ok(Upgraded::NotCompared { reason });
        }
        let is_own = |older: &&Older| self.before.job.tables.iter().any(|own| own.name == older.name);
        if let Some(older) = table.older.iter().find(is_own) {
            let reason = format!("it reads an older version of {}, which is only in the warehouse", older.name);
            return Ok(Upgraded::NotCompared { reason });
        }
        if let Some(there) = DeltaTable::open(&self.before.run.stores, &parse_url(&table.location)?).await? {
            self.before.create(table, &there).await?;
            self.after.create(table, &there).await?;
        }
        let Some(before) = self.before.rows(index, table, self.most_rows).await? else {
            return Ok(too_large(self.most_rows));
        };
        match self.after.rows(index, table, self.most_rows).await {
            Ok(Some(after)) => compared(&before, &after),
            Ok(None) => Ok(too_large(self.most_rows)),
            Err(error) => refused(error),
        }
    }
}

fn too_large(most_rows: u64) -> Upgraded {
    let (rows, size) = (counted(most_rows, "row"), bytes(MOST_BYTES));
    Upgraded::NotCompared { reason: format!("it is too large: more than {rows}, or {size} of data files") }
}

/// A step that the newest version does not run, unless that is for a reason that may pass.
fn refused(error: EngineError) -> Result<Upgraded> {
    if error.is_transient() { Err(error) } else { Ok(Upgraded::Refused { error: error.0 }) }
}

/// The job in one version.
struct Trial {
    /// As it would run.
    job: Pipeline,
    /// Columns of its tables that are not there yet.
    planned: Planned,
    /// The same job with its tables in a folder of this process.
    run: Run,
    progress: watch::Receiver<Vec<StepProgress>>,
}

impl Trial {
    fn new(
        pipeline: &Pipeline,
        version: u32,
        root: &Url,
        stores: &Arc<Stores>,
        runtime: &Arc<RuntimeEnv>,
        moment: DateTime<Utc>,
    ) -> Self {
        let job = Pipeline { version, ..pipeline.clone() };
        let mut here = job.clone();
        let here_root = format!("{root}/version-{version}");
        here.tables.iter_mut().for_each(|table| put_below(&here_root, table));
        let identity = Identity { run_id: "upgrade".to_owned(), run_number: 1, moment };
        // On one core the rows of a query come in one order, and sums of doubles are the same to their last digit.
        let runner = Arc::new(LocalRunner::new(1, runtime.clone()));
        let (sender, progress) = watch::channel(Vec::new());
        let run = Run::new(here, identity, stores.clone(), runtime.clone(), runner, Arc::new(Alone), sender);
        Self { job, planned: Planned::new(), run, progress }
    }

    /// Where the step's table is in the folder of this process.
    fn location(&self, table: &Table) -> Result<Url> {
        parse_url(&self.run.pipeline.table_location(&table.name))
    }

    /// Plans the step over the tables of the warehouse, as a dry run does. Answers with the columns of its rows.
    async fn plan(&mut self, table: &Table) -> Result<SchemaRef> {
        let planning = Planning { pipeline: &self.job, ..self.run.planning(&self.planned) };
        let (_, columns) = Box::pin(dry_run::step(planning, table)).await?;
        self.planned.insert(table.name.clone(), columns.clone());
        Ok(columns)
    }

    /// Makes the step's table as the one that is `there`: with its types, partitions and constraints.
    async fn create(&self, table: &Table, there: &Snapshot) -> Result<()> {
        let properties = there.properties().iter().filter(|(key, _)| key.starts_with("delta.constraints."));
        let new = NewTable {
            name: table.name.to_string(),
            schema: there.schema().clone(),
            partition_by: there.partition_columns().to_vec(),
            properties: properties.map(|(key, value)| (key.clone(), value.clone())).collect(),
        };
        Box::pin(DeltaTable::create(&self.run.stores, &self.location(table)?, &new)).await.map(drop)
    }

    /// Runs the step and reads what it has written; `None` when that is too much.
    async fn rows(&mut self, index: usize, table: &Table, most_rows: u64) -> Result<Option<Rows>> {
        let location = self.location(table)?;
        let Self { run, progress, .. } = self;
        let mut step = Box::pin(attempts::execute(run, index));
        let record = loop {
            tokio::select! {
                record = &mut step => break record?,
                Ok(()) = progress.changed() => {
                    if rows_so_far(&progress.borrow_and_update(), index) > most_rows {
                        return Ok(None);
                    }
                }
            }
        };
        if record.rows_out > most_rows || record.bytes_out > MOST_BYTES {
            return Ok(None);
        }
        let written = DeltaTable::open(&run.stores, &location).await?;
        let written = written.ok_or_else(|| EngineError::internal("a step has ended without a table"))?;
        read(run, written).await.map(Some)
    }
}

/// Moves a table and its quarantine into a folder.
fn put_below(root: &str, table: &mut Table) {
    table.location = location_under(root, &table.name);
    if let Some(quarantine) = &mut table.quarantine {
        quarantine.location = location_under(root, &quarantine.name);
    }
}

/// All rows of a table.
async fn read(run: &Run, table: Snapshot) -> Result<Rows> {
    let session = session(local_config(1), run.runtime.clone(), run.stores.clone());
    let frame = session.read_table(Arc::new(DeltaTableProvider::new(table)))?;
    let columns = Arc::new(frame.schema().as_arrow().clone());
    Ok(Rows { columns, batches: frame.collect().await? })
}

fn rows_so_far(steps: &[StepProgress], index: usize) -> u64 {
    let stages = steps.get(index).map(|step| step.stages.as_slice()).unwrap_or_default();
    stages.iter().map(|stage| stage.rows).max().unwrap_or(0)
}

impl fmt::Display for Upgrade {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (steps, newest) = (counted(self.steps.len(), "step"), Pipeline::NEWEST_VERSION);
        writeln!(f, "job {}: {steps} in version 1 and in version {newest}", self.job)?;
        for UpgradedStep { table, result } in &self.steps {
            writeln!(f, "  {table}: {result}")?;
        }
        Ok(())
    }
}

impl fmt::Display for Upgraded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let none = Vec::new();
        let (examples, types) = match self {
            Self::SameRows => return f.write_str("same rows"),
            Self::Refused { error } => return write!(f, "refused: {}", lines(&error.message)),
            Self::NotCompared { reason } => return write!(f, "not compared: {reason}"),
            Self::OtherTypes { types } => {
                f.write_str("same rows, other types")?;
                (&none, types)
            }
            Self::OtherRows { rows, of, examples, types } => {
                write!(f, "other rows: {} of {}", count(*rows), count(*of))?;
                (examples, types)
            }
        };
        for difference in examples {
            write!(f, "\n      {difference}")?;
        }
        for difference in types {
            write!(f, "\n      type of {difference}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
