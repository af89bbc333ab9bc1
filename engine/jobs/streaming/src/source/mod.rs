//! Where the rows of a stream come from. Edge.
//!
//! A position is the JSON that Spark's source of the same kind writes into the checkpoint. The scans are those of jobs.

mod auto_loader;
mod delta;
mod file_groups;
mod files;
mod kafka;
mod rate;

use std::sync::Arc;

use async_trait::async_trait;
use datafusion::catalog::TableProvider;
use datafusion::prelude::SessionContext;
use lake_engine_base::Result;
use lake_engine_kafka::spark::RecordTable;
use lake_proto::v1::SourceBacklog;
use serde::de::DeserializeOwned;
use serde_json::Value;

pub use self::delta::DeltaSource;
pub use self::files::FileSource;
pub(crate) use self::files::hadoop_url;
pub use self::kafka::{KafkaSource, KafkaTable, broker_profile, brokers, isolation};
pub use self::rate::RateSource;
pub use crate::checkpoint::SourceLog;
use crate::checkpoint::mismatch;

/// Whether options such as `maxFilesPerTrigger` count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadLimit {
    /// They do.
    Options,
    /// `trigger(once=True)` reads all that there is.
    AllAvailable,
}

/// One source of one query. Errors are those of the system behind it, and `invalid-job` (code `stream-checkpoint`) for positions
/// that are not its own.
#[async_trait(?Send)]
pub trait Source: Send {
    /// What Spark's progress calls it.
    fn description(&self) -> String;

    /// Its columns, without rows.
    fn empty(&self) -> Arc<dyn TableProvider>;

    /// Finds its place. `last` is the end of the last batch that was begun.
    async fn start(&mut self, log: SourceLog, last: Option<&Value>) -> Result<()>;

    /// Leaves out what arrives from now on.
    async fn fix_end(&mut self) -> Result<()>;

    /// The end of a batch that begins at `from`; `None` or `from` when nothing is new.
    async fn next(&mut self, from: Option<&Value>, limit: ReadLimit) -> Result<Option<Value>>;

    /// The rows between two positions, which are the same each time.
    async fn read(&mut self, from: Option<&Value>, to: &Value) -> Result<Input>;

    /// How far it could be read at the last look, where that is known.
    fn latest(&self) -> Option<Value> {
        None
    }

    /// What it had at the last look behind `end`, which [`Self::next`] has chosen then. Without its name.
    fn backlog(&self, _end: Option<&Value>) -> SourceBacklog {
        SourceBacklog::default()
    }

    /// Spark's metrics of it, after a batch that ends at `end`.
    fn metrics(&self, _end: Option<&Value>) -> Value {
        serde_json::json!({})
    }
}

/// The new rows of a source.
pub enum Input {
    /// Files and generated rows, with their number once it is known.
    Table(Arc<dyn TableProvider>, Option<u64>),
    /// Records, which count themselves.
    Records(RecordTable),
}

impl Input {
    /// What queries read.
    pub fn table(&self) -> Arc<dyn TableProvider> {
        match self {
            Self::Table(table, _) => table.clone(),
            Self::Records(records) => records.provider.clone(),
        }
    }

    /// Counts the rows of a table. A failure is left for the query to report.
    pub(crate) async fn count_rows(&mut self, context: &SessionContext) {
        if let Self::Table(table, rows @ None) = self {
            let count = async { context.read_table(table.clone())?.count().await };
            *rows = Box::pin(count).await.ok().map(|count| count as u64);
        }
    }

    /// Their number, after the sink has read them.
    pub(crate) fn rows(&self) -> u64 {
        match self {
            Self::Table(_, rows) => rows.unwrap_or(0),
            Self::Records(records) => records.records_read(),
        }
    }
}

/// A position of the checkpoint, for a source of this kind.
fn position<T: DeserializeOwned>(json: &Value, kind: &str) -> Result<T> {
    T::deserialize(json).map_err(|_| mismatch(&format!("has the position {json}, where the query reads {kind}")))
}
