//! Rows on their way to where they are used: `postgres`, `mysql` and `clickhouse` put them into a table of a database, `files` writes
//! files, `folder` adds some to others that are there, `http` sends them to a web server; `web` has the requests of those that go
//! over HTTP. [`printed`] has them as PySpark shows them. Edge.
//!
//! But on web servers, nobody sees a part of them. All work is done aside; then the run's permission is waited for; then one step
//! shows all rows. A repeat of the run leaves its rows there once. PostgreSQL also remembers how far streams were read.
//!
//! Never here: which rows, and when; a driver decides that.

mod clickhouse;
pub(crate) mod files;
mod folder;
mod http;
mod marks;
mod mysql;
mod postgres;
pub mod printed;
mod shared_buffer;
mod web;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{Schema, SchemaRef};
use datafusion::physical_plan::SendableRecordBatchStream;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::StreamExt as _;
use futures::future::BoxFuture;
use lake_engine_base::{EngineError, Result};
use lake_engine_functions::with_calendar_intervals;
use lake_engine_stores::Stores;
use lake_job::{Export, ExportFormat, ExportTarget, OnChange, Pipeline, Start};

pub use self::files::note_writer;
pub use self::folder::tasks::{FolderWrite, WrittenFiles, save_in_tasks};
pub use self::folder::{
    FILE_NUMBER, FolderTarget, Found, SUCCESS_OPTION, add_files, has_delta_table, partition_folder, save,
};
pub use self::mysql::save::save_mysql_table;
pub use self::postgres::save::{DatabaseTable, Replacement, save_table};
pub use self::postgres::tasks::{DatabaseWrite, save_table_in_tasks};
use crate::source::stream::Positions;

/// Gives the right to show the rows, or says why there is none. It is waited for once, as late as possible.
pub(crate) type Permission<'a> = BoxFuture<'a, Result<()>>;

/// The run of an export, as targets remember it.
#[derive(Debug, Clone)]
pub struct Run {
    /// Name of the job.
    pub job: String,
    /// Name of the export.
    pub export: String,
    /// Number of the run: later runs of a job have higher ones.
    pub number: i64,
    /// Id of the application, for people.
    pub id: String,
}

impl Run {
    /// This run of an export of the job.
    pub fn of(pipeline: &Pipeline, export: &Export, number: i64, id: &str) -> Self {
        Self { job: pipeline.name.clone(), export: export.name().to_owned(), number, id: id.to_owned() }
    }
}

/// What a target remembers of an export that reads streams.
#[derive(Debug, Default)]
pub struct Known {
    pub positions: Positions,
    /// The run that has left its positions last.
    pub run_number: Option<i64>,
}

/// How far a run of an export that reads streams gets with them.
#[derive(Debug)]
pub struct Advance {
    /// The rows are those behind the positions of this run.
    after_run: Option<i64>,
    /// Up to where they were read.
    positions: BTreeMap<String, i64>,
    /// The rows are changes. Their last two columns are `_op` and `_sequence`, which the target does not get.
    has_changes: bool,
}

impl Advance {
    /// From what is `known` to these positions.
    pub fn of(export: &Export, known: &Known, positions: BTreeMap<String, i64>) -> Self {
        Self { after_run: known.run_number, positions, has_changes: export.step.streams.on_change == OnChange::Apply }
    }
}

/// What was sent.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Sent {
    pub rows: u64,
    pub bytes: u64,
    pub files: u32,
    /// An earlier attempt of the run has sent its rows: now nothing was sent.
    pub is_repeat: bool,
    /// About values that readers of the target may not get as they were.
    pub warnings: BTreeSet<String>,
}

/// The columns by whose values the rows must be ordered before they are sent; none when any order will do.
///
/// # Errors
/// `invalid-job` when the rows do not have one of them.
pub fn order(export: &Export, columns: &Schema) -> Result<Vec<String>> {
    match &export.target {
        ExportTarget::Postgres(_) | ExportTarget::Mysql(_) | ExportTarget::Clickhouse(_) => Ok(Vec::new()),
        ExportTarget::Files(target) => files::order(target, columns),
        ExportTarget::Http(_) => Ok(http::order(columns)),
    }
}

/// How far the streams of the export were sent; `None` when it reads none.
///
/// # Errors
/// `invalid-job` (code `export-refresh`) when everything is to be sent anew to a table that has rows; the target's class.
pub async fn recall(stores: &Arc<Stores>, export: &Export, run: &Run) -> Result<Option<Known>> {
    let streams = &export.step.streams;
    if streams.reads.is_empty() {
        return Ok(None);
    }
    let ExportTarget::Postgres(target) = &export.target else {
        return Err(EngineError::internal("only exports to PostgreSQL read streams"));
    };
    let known = Box::pin(postgres::recall(stores, target, run)).await?;
    if streams.start == Start::Anew && known.positions.has_rows && known.run_number != Some(run.number) {
        let message = format!(
            "--full-refresh would send all rows again, and table {} has rows, which may be those of others: empty it first, \
             or leave the export out with --only",
            export.step.location
        );
        return Err(EngineError::invalid("export-refresh", message));
    }
    Ok(Some(known))
}

/// Looks whether the target would take rows with these columns. Nothing of it changes.
///
/// # Errors
/// What [`send`] would fail with before its first row; `unavailable` when the target cannot be reached.
pub async fn check(
    stores: &Arc<Stores>,
    export: &Export,
    run: &Run,
    advance: Option<&Advance>,
    columns: &Schema,
) -> Result<()> {
    match &export.target {
        ExportTarget::Postgres(target) => Box::pin(postgres::check(stores, target, run, advance, columns)).await,
        ExportTarget::Mysql(target) => Box::pin(mysql::check(stores, target, run, columns)).await,
        ExportTarget::Files(target) => files::check(stores, target, columns),
        ExportTarget::Clickhouse(target) => Box::pin(clickhouse::check(stores, target, run, columns)).await,
        ExportTarget::Http(target) => http::check(stores, target),
    }
}

/// The rows with intervals that are written as `1 days`, for targets that get them as strings. `columns` are those of the query
/// before it is optimized, which have the units.
///
/// # Errors
/// `internal` when the rows have other columns.
pub fn with_readable_intervals(
    export: &Export,
    rows: SendableRecordBatchStream,
    columns: SchemaRef,
) -> Result<SendableRecordBatchStream> {
    let writes_strings = match &export.target {
        ExportTarget::Files(target) => !matches!(target.format, ExportFormat::Parquet),
        ExportTarget::Http(_) => true,
        ExportTarget::Postgres(_) | ExportTarget::Mysql(_) | ExportTarget::Clickhouse(_) => false,
    };
    if !writes_strings {
        return Ok(rows);
    }
    let schema = with_calendar_intervals(&columns, &RecordBatch::new_empty(rows.schema()))?.schema();
    let batches = rows.map(move |batch| batch.and_then(|batch| Ok(with_calendar_intervals(&columns, &batch)?)));
    Ok(Box::pin(RecordBatchStreamAdapter::new(schema, batches)))
}

/// Sends the rows, which have the [`order`] that the target needs. When it fails, the target is as it was; of files in several
/// folders some may be new, and a web server has the batches that it has taken.
///
/// # Errors
/// `invalid-job` for columns that do not fit, or a target that others fill; `data-quality` for rows that the target refuses;
/// `conflict` when a later run has sent its rows, or (code `export-raced`) another one has moved the positions that `advance` begins
/// at; otherwise the class of the rows' query, the target or the permission.
pub async fn send(
    stores: &Arc<Stores>,
    export: &Export,
    run: &Run,
    advance: Option<&Advance>,
    rows: SendableRecordBatchStream,
    permission: Permission<'_>,
) -> Result<Sent> {
    match &export.target {
        ExportTarget::Postgres(target) => {
            Box::pin(postgres::send(stores, target, run, advance, rows, permission)).await
        }
        ExportTarget::Mysql(target) => Box::pin(mysql::send(stores, target, run, rows, permission)).await,
        ExportTarget::Files(target) => Box::pin(files::send(stores, target, run, rows, permission)).await,
        ExportTarget::Clickhouse(target) => Box::pin(clickhouse::send(stores, target, run, rows, permission)).await,
        ExportTarget::Http(target) => Box::pin(http::send(stores, target, run, rows, permission)).await,
    }
}

/// Whether the run has sent its rows. When it has not, it never will: a driver of it that is still under way is refused.
///
/// # Errors
/// The target's class; `internal` for targets other than PostgreSQL and MySQL, for which no permission is kept.
pub async fn settle(stores: &Arc<Stores>, export: &Export, run: &Run) -> Result<bool> {
    match &export.target {
        ExportTarget::Postgres(target) => Box::pin(postgres::settle(stores, target, run)).await,
        ExportTarget::Mysql(target) => Box::pin(mysql::settle(stores, target, run)).await,
        ExportTarget::Files(_) | ExportTarget::Clickhouse(_) | ExportTarget::Http(_) => {
            Err(EngineError::internal("only exports to PostgreSQL and MySQL are settled"))
        }
    }
}

/// Whether some run of the job with this name has sent its rows. Of files it is known only that they are there, and of web
/// servers nothing: they know the rows again.
///
/// # Errors
/// The target's class.
pub async fn is_done(stores: &Arc<Stores>, export: &Export, run: &Run) -> Result<bool> {
    match &export.target {
        ExportTarget::Postgres(target) => Box::pin(postgres::is_done(stores, target, run)).await,
        ExportTarget::Mysql(target) => Box::pin(mysql::is_done(stores, target, run)).await,
        ExportTarget::Files(target) => Box::pin(files::is_there(stores, target, run)).await,
        ExportTarget::Clickhouse(target) => Box::pin(clickhouse::is_done(stores, target, run)).await,
        ExportTarget::Http(_) => Ok(false),
    }
}
