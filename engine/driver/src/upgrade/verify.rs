//! Whether tables that follow changes have the rows that a run over everything would give them. Edge.
//!
//! The step of each of them runs once more, into a table in a folder of this process. That one is new, so the step reads all that
//! there is.

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use chrono::Utc;
use datafusion::execution::runtime_env::RuntimeEnv;
use lake_engine_base::Result;
use lake_engine_delta::{DeltaTable, stats};
use lake_engine_session::runner::local::LocalRunner;
use lake_engine_session::session::runtime;
use lake_engine_stores::{Stores, parse_url};
use lake_engine_tables::catalog;
use lake_job::{OnChange, Pipeline, Read, Start, Table, WriteMode};
use lake_proto::Fault;
use lake_proto::quantity::counted;
use serde::Serialize;
use tokio::sync::watch;
use url::Url;

use super::differences::{Rows, compared};
use super::{MOST_BYTES, MOST_ROWS, Trial, Upgraded, UpgradedStep, inputs, put_below, read, too_large, url_of};
use crate::inputs::Planned;
use crate::local::Alone;
use crate::run::{Identity, Run};

/// What the tables of a job have that follow changes, beside what a run over everything gives.
#[derive(Debug, Clone, Serialize)]
pub struct Verified {
    /// The job's name.
    pub job: String,
    /// Those tables, each after those that it reads.
    pub tables: Vec<UpgradedStep>,
}

/// Compares every table of the job that follows changes. At most `memory_bytes` are used, and `directory` for tables and for what
/// does not fit.
///
/// # Errors
/// What a run of the job fails with.
pub async fn verify(pipeline: Pipeline, memory_bytes: usize, directory: &Path) -> Result<Verified, Fault> {
    Box::pin(verified(pipeline, memory_bytes, directory)).await.map_err(Fault::from)
}

pub(super) async fn verified(pipeline: Pipeline, memory_bytes: usize, directory: &Path) -> Result<Verified> {
    let (root, runtime) = (url_of(directory)?, runtime(memory_bytes, directory)?);
    let stores = Arc::new(Stores::new(inputs::profiles(&pipeline)));
    let pipeline = catalog::resolved(pipeline, &stores).await?;
    let mut tables = Vec::new();
    for (index, table) in pipeline.tables.iter().enumerate() {
        if table.streams.on_change != OnChange::Apply {
            continue;
        }
        let result = Box::pin(beside_all(&pipeline, index, table, &root, &stores, &runtime)).await;
        let result = result.map_err(|error| error.within(format!("table {} ({})", table.name, table.origin)))?;
        tables.push(UpgradedStep { table: table.name.to_string(), result });
    }
    Ok(Verified { job: pipeline.name, tables })
}

/// How what the table has differs from what its step gives when it reads everything.
async fn beside_all(
    pipeline: &Pipeline,
    index: usize,
    table: &Table,
    root: &Url,
    stores: &Arc<Stores>,
    runtime: &Arc<RuntimeEnv>,
) -> Result<Upgraded> {
    let comes_once = |read: &Read| match read {
        Read::Source(name) => pipeline.sources.iter().any(|source| source.name == *name && source.input.has_changes()),
        Read::Table(_) | Read::External(_) => false,
    };
    let not_compared = |reason: &str| Ok(Upgraded::NotCompared { reason: reason.to_owned() });
    if table.reads.iter().any(comes_once) {
        return not_compared("it follows a source that gives its changes only once");
    }
    if matches!(table.mode, WriteMode::Scd2(_)) {
        return not_compared("it keeps the history of rows that can only be read as they are now");
    }
    let Some(there) = DeltaTable::open(stores, &parse_url(&table.location)?).await? else {
        return not_compared("it was never filled");
    };
    let files = there.live_files().await?;
    let rows: Option<u64> = files.iter().map(stats::live_rows).sum();
    if rows.is_some_and(|rows| rows > MOST_ROWS) || files.iter().map(|file| file.size).sum::<u64>() > MOST_BYTES {
        return Ok(too_large(MOST_ROWS));
    }
    let mut here = pipeline.clone();
    if let Some(table) = here.tables.get_mut(index) {
        put_below(&format!("{root}/all"), table);
        table.streams.start = Start::Last;
    }
    let identity = Identity { run_id: "verify".to_owned(), run_number: 1, moment: Utc::now() };
    let runner = Arc::new(LocalRunner::new(1, runtime.clone()));
    let (sender, progress) = watch::channel(Vec::new());
    let run = Run::new(here, identity, stores.clone(), runtime.clone(), runner, Arc::new(Alone), sender);
    let mut trial = Trial { job: pipeline.clone(), planned: Planned::new(), run, progress };
    let Some(all) = trial.rows(index, table, MOST_ROWS).await? else { return Ok(too_large(MOST_ROWS)) };
    let there = read(&trial.run, there).await?;
    compared(&without_own(&there)?, &without_own(&all)?)
}

/// The rows without the columns that no merge compares. They say when a row came, and not what it is.
fn without_own(rows: &Rows) -> Result<Rows> {
    let fields = rows.columns.fields().iter().enumerate();
    let wanted: Vec<usize> = fields.filter(|(_, field)| !field.name().starts_with('_')).map(|(at, _)| at).collect();
    let mut batches = Vec::with_capacity(rows.batches.len());
    for batch in &rows.batches {
        batches.push(batch.project(&wanted)?);
    }
    Ok(Rows { columns: Arc::new(rows.columns.project(&wanted)?), batches })
}

impl fmt::Display for Verified {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let tables = counted(self.tables.len(), "table");
        writeln!(f, "job {}: {tables} beside what a run over everything gives", self.job)?;
        for UpgradedStep { table, result } in &self.tables {
            writeln!(f, "  {table}: {result}")?;
        }
        Ok(())
    }
}
