//! Where the rows of a stream come from. Edge.
//!
//! A position is the JSON that Spark's source of the same kind writes into the checkpoint. The scans are those of jobs.

mod delta;
mod files;
mod kafka;
mod rate;

use std::sync::Arc;

use async_trait::async_trait;
use datafusion::catalog::TableProvider;
use datafusion::prelude::SessionContext;
use lake_engine_base::Result;
use lake_engine_kafka::spark::RecordTable;
use serde::de::DeserializeOwned;
use serde_json::Value;

pub use self::delta::DeltaSource;
pub use self::files::FileSource;
pub(crate) use self::files::hadoop_url;
pub use self::kafka::{KafkaSource, brokers};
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
}

/// The new rows of a source.
pub enum Input {
    /// Files and generated rows.
    Table(Arc<dyn TableProvider>),
    /// Records, which count themselves.
    Records(RecordTable),
}

impl Input {
    /// What queries read.
    pub fn table(&self) -> Arc<dyn TableProvider> {
        match self {
            Self::Table(table) => table.clone(),
            Self::Records(records) => records.provider.clone(),
        }
    }

    /// Their number. The batch is committed by now, so a failure only leaves the figure out.
    pub(crate) async fn count(&self, context: &SessionContext) -> u64 {
        let table = match self {
            Self::Table(table) => table.clone(),
            Self::Records(records) => return records.records_read(),
        };
        let counted = async { context.read_table(table)?.count().await };
        let count = Box::pin(counted).await.inspect_err(|error| tracing::warn!("a batch is not counted: {error}"));
        count.unwrap_or(0) as u64
    }
}

/// A position of the checkpoint, for a source of this kind.
fn position<T: DeserializeOwned>(json: &Value, kind: &str) -> Result<T> {
    T::deserialize(json).map_err(|_| mismatch(&format!("has the position {json}, where the query reads {kind}")))
}
