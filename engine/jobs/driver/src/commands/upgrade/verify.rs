//! Whether tables that follow changes have the rows that a run over everything would give them. Edge.
//!
//! The step of each of them runs once more, into a table in a folder of this process. That one is new, so the step reads all that
//! there is. `followed` compares a table that follows PostgreSQL by `checksums`, and `repair` mends it.

mod checksums;
mod followed;
mod repair;

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use chrono::Utc;
use datafusion::execution::runtime_env::RuntimeEnv;
use lake_engine_base::Result;
use lake_engine_delta::DeltaTable;
use lake_engine_delta::log::stats;
use lake_engine_session::runner::local::LocalRunner;
use lake_engine_session::session::runtime;
use lake_engine_stores::{Stores, parse_url};
use lake_engine_tables::catalog;
use lake_job::{OnChange, Pipeline, Read, Start, Table, WriteMode};
use lake_proto::Fault;
use lake_proto::quantity::counted;
use lake_proto::v1::StepProgress;
use serde::Serialize;
use tokio::sync::watch;
use url::Url;

use self::followed::Follower;
use super::differences::{Rows, compared};
use super::{MOST_BYTES, MOST_ROWS, Trial, Upgraded, inputs, put_below, read, too_large, url_of};
use crate::commands::local::Alone;
use crate::inputs::Planned;
use crate::run::{Identity, Run};

/// So many ranges of keys are named in text.
const MAX_SHOWN_RANGES: usize = 5;

/// What the tables of a job have that follow changes, beside what a run over everything gives.
#[derive(Debug, Clone, Serialize)]
pub struct Verified {
    /// The job's name.
    pub job: String,
    /// Those tables, each after those that it reads.
    pub tables: Vec<VerifiedTable>,
}

/// What one table has.
#[derive(Debug, Clone, Serialize)]
pub struct VerifiedTable {
    /// Its name.
    pub table: String,
    /// How it differs.
    #[serde(flatten)]
    pub result: Upgraded,
    /// For a table that follows PostgreSQL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ranges: Option<KeyRanges>,
    /// How it was made equal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repaired: Option<&'static str>,
}

/// The ranges of keys whose checksums were compared.
#[derive(Debug, Clone, Serialize)]
pub struct KeyRanges {
    /// How many there are.
    pub count: usize,
    /// Those that differ.
    pub different: Vec<String>,
    /// Keys that were left out, because the next run writes them.
    pub pending_keys: usize,
}

/// What becomes of a table that differs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Report,
    Repair,
}

/// Compares every table of the job that follows changes. At most `memory_bytes` are used, and `directory` for tables and for what
/// does not fit.
///
/// # Errors
/// What a run of the job fails with.
pub async fn verify(pipeline: Pipeline, memory_bytes: usize, directory: &Path) -> Result<Verified, Fault> {
    Box::pin(verified(pipeline, memory_bytes, directory, Action::Report)).await.map_err(Fault::from)
}

/// As [`verify`] for the tables that follow PostgreSQL, which are made equal to their sources.
///
/// # Errors
/// What a run of the job fails with. Tables that were mended before stay so.
pub async fn repair(pipeline: Pipeline, memory_bytes: usize, directory: &Path) -> Result<Verified, Fault> {
    Box::pin(verified(pipeline, memory_bytes, directory, Action::Repair)).await.map_err(Fault::from)
}

pub(super) async fn verified(
    pipeline: Pipeline,
    memory_bytes: usize,
    directory: &Path,
    action: Action,
) -> Result<Verified> {
    let (root, runtime) = (url_of(directory)?, runtime(memory_bytes, directory)?);
    let stores = Arc::new(Stores::new(inputs::profiles(&pipeline)));
    let pipeline = catalog::resolved(pipeline, &stores).await?;
    let mut tables = Vec::new();
    for (index, table) in pipeline.tables.iter().enumerate() {
        let is_follower = inputs::followed_source(&pipeline, table).is_some();
        if table.streams.on_change != OnChange::Apply || (action == Action::Repair && !is_follower) {
            continue;
        }
        let trial = new_run(with_table_below(&pipeline, index, &root), "verify", &stores, &runtime);
        let found = if is_follower {
            let real = (action == Action::Repair).then(|| new_run(pipeline.clone(), "repair", &stores, &runtime).0);
            Box::pin(beside_source(&trial.0, real, index, table)).await
        } else {
            let trial = Trial { job: pipeline.clone(), planned: Planned::new(), run: trial.0, progress: trial.1 };
            Box::pin(beside_all(&pipeline, trial, index, table)).await.map(|result| VerifiedTable::new(table, result))
        };
        stores.cleaned_up().await;
        tables.push(found.map_err(|error| error.within(format!("table {} ({})", table.name, table.origin)))?);
    }
    Ok(Verified { job: pipeline.name, tables })
}

fn with_table_below(pipeline: &Pipeline, index: usize, root: &Url) -> Pipeline {
    let mut here = pipeline.clone();
    if let Some(table) = here.tables.get_mut(index) {
        put_below(&format!("{root}/all"), table);
        table.streams.start = Start::Last;
    }
    here
}

fn new_run(
    pipeline: Pipeline,
    name: &str,
    stores: &Arc<Stores>,
    runtime: &Arc<RuntimeEnv>,
) -> (Run, watch::Receiver<Vec<StepProgress>>) {
    let moment = Utc::now();
    let identity = Identity { run_id: name.to_owned(), run_number: moment.timestamp_millis(), moment };
    let runner = Arc::new(LocalRunner::new(1, runtime.clone()));
    let (sender, progress) = watch::channel(Vec::new());
    (Run::new(pipeline, identity, stores.clone(), runtime.clone(), runner, Arc::new(Alone), sender), progress)
}

/// How a table differs from the one of PostgreSQL that it follows. The `real` run mends it.
async fn beside_source(trial: &Run, real: Option<Run>, index: usize, table: &Table) -> Result<VerifiedTable> {
    let not_compared = |reason: String| VerifiedTable::new(table, Upgraded::NotCompared { reason });
    let target = DeltaTable::open(&trial.stores, &parse_url(&table.location)?).await?;
    let Some((target, (source_name, source))) = target.as_ref().zip(inputs::followed_source(&trial.pipeline, table))
    else {
        return Ok(not_compared("it was never filled".to_owned()));
    };
    let follower = Follower { trial, index, table, target, source_name, source };
    if target.txn_version(&follower.position_id()).await?.is_none() {
        return Ok(not_compared("it was never filled from its source".to_owned()));
    }
    if let Some(reason) = inputs::declared_archive(&trial.pipeline, table) {
        return Ok(not_compared(reason.to_owned()));
    }
    if let Some(reason) = Box::pin(inputs::unlike_copy(&trial.pipeline, table, target, source_name)).await? {
        return Ok(not_compared(reason));
    }
    let found = match Box::pin(follower.compare()).await {
        Err(error) if real.is_some() && inputs::is_log_lost(&error) => None,
        found => Some(found?),
    };
    let mut verified = not_compared("the database does not keep its changes any more".to_owned());
    if let Some(found) = &found {
        let (count, different) = (found.mismatch.ranges, found.mismatch.different.clone());
        verified.ranges = Some(KeyRanges { count, different, pending_keys: found.sides.pending.len() });
        verified.result = found.result()?;
    }
    if let Some(run) = real.filter(|_| verified.result != Upgraded::SameRows) {
        verified.repaired = Some(Box::pin(follower.repair(run, found.as_ref())).await?);
    }
    Ok(verified)
}

/// How what the table has differs from what its step gives when it reads everything.
async fn beside_all(pipeline: &Pipeline, mut trial: Trial, index: usize, table: &Table) -> Result<Upgraded> {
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
    let Some(there) = DeltaTable::open(&trial.run.stores, &parse_url(&table.location)?).await? else {
        return not_compared("it was never filled");
    };
    let files = there.live_files().await?;
    let rows: Option<u64> = files.iter().map(stats::live_rows).sum();
    if rows.is_some_and(|rows| rows > MOST_ROWS) || files.iter().map(|file| file.size).sum::<u64>() > MOST_BYTES {
        return Ok(too_large(MOST_ROWS));
    }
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

impl VerifiedTable {
    fn new(table: &Table, result: Upgraded) -> Self {
        Self { table: table.name.to_string(), result, ranges: None, repaired: None }
    }
}

impl fmt::Display for Verified {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let tables = counted(self.tables.len(), "table");
        writeln!(f, "job {}: {tables} beside what a run over everything gives", self.job)?;
        for VerifiedTable { table, result, ranges, repaired } in &self.tables {
            writeln!(f, "  {table}: {result}")?;
            if let Some(KeyRanges { count, different, pending_keys }) = ranges {
                if !different.is_empty() {
                    let shown = different.get(..MAX_SHOWN_RANGES).unwrap_or(different).join("; ");
                    writeln!(f, "      in {} of {}: {shown}", different.len(), counted(*count, "range"))?;
                }
                if *pending_keys > 0 {
                    writeln!(f, "      without {} that the next run writes", counted(*pending_keys, "key"))?;
                }
            }
            if let Some(how) = repaired {
                writeln!(f, "      repaired: {how}")?;
            }
        }
        Ok(())
    }
}
