//! Where rows come from: a module for each kind, behind the trait `Source`. Edge.
//!
//! [`files`] (CSV, JSON, Parquet, Avro, workbooks), [`database`], `http` (answers of web servers), `kafka` (topics), [`iceberg`], and `delta`,
//! which also opens tables of the warehouse. `stream` is what is new in files, tables and topics, and `script` what a script
//! makes of the rows of a step.

pub mod database;
mod delta;
mod files;
pub(crate) mod http;
pub mod iceberg;
mod kafka;
pub mod script;
pub mod stream;

use std::sync::Arc;

use async_trait::async_trait;
use datafusion::catalog::TableProvider;
use lake_engine_base::Result;
use lake_engine_base::malformed::Malformed;
use lake_engine_delta::Snapshot;
use lake_engine_stores::Stores;
use lake_job::SourceInput;
use lake_proto::v1::StepRead;
use lake_telemetry::lineage::DataSetName;
use url::Url;

pub use self::delta::{open_older, open_table};

/// What job.toml says of a source of one kind.
#[async_trait]
pub trait Source: Send + Sync {
    /// Opens it where it stands now. A repeat may find other rows, and then says another position. `name` is the source's
    /// name in the job, for messages. `table` is the location of the table that gets the rows: what can be read only once
    /// waits beside it. Without one only the columns are needed.
    ///
    /// # Errors
    /// `not-found` when there is nothing, `invalid-job` when it is something else; the class of the store or the server.
    async fn open(&self, name: &str, stores: &Arc<Stores>, table: Option<&Url>) -> Result<Opened>;

    /// How catalogues of lineage call it, and its address there; `None` when that is unknown.
    fn data_set(&self, name: &str, stores: &Stores) -> Option<(DataSetName, String)>;

    /// Refuses what was made of it when more of its records did not parse than the job allows.
    ///
    /// # Errors
    /// `data-quality` (code `malformed-records`).
    fn accepts(&self, _found: &Malformed) -> Result<()> {
        Ok(())
    }
}

/// The source by its kind: the one line that a new kind needs besides its module.
pub fn of(input: &SourceInput) -> &dyn Source {
    match input {
        SourceInput::Files(files) => files,
        SourceInput::Postgres(database) | SourceInput::Mysql(database) => database,
        SourceInput::Delta(delta) => delta,
        SourceInput::Http(http) => &**http,
        SourceInput::Kafka(kafka) => &**kafka,
        SourceInput::Iceberg(iceberg) => iceberg,
    }
}

/// Something that a query can read, pinned.
pub struct Opened {
    /// Plans the pieces of its rows.
    pub provider: Arc<dyn TableProvider>,
    /// What exactly is read: the same text only for the same rows.
    pub position: String,
    pub shown: Shown,
}

/// What people are shown of something that is read.
#[derive(Debug, Default)]
pub struct Shown {
    pub read: StepRead,
    /// What was found out about files, in words.
    pub notes: Vec<String>,
    /// Why these may not be all the rows that the job means.
    pub warnings: Vec<String>,
    /// The Delta table that it is, or has the new rows of. Its files are counted when it is planned.
    pub table: Option<Snapshot>,
    /// It is not the newest version of the table.
    pub is_older: bool,
    /// When the newest of its files was written, in milliseconds since the epoch; `None` for what has none, and for tables.
    pub newest_file_ms: Option<i64>,
}
