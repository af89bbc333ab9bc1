//! Where a plan runs. Two real places: this process ([`local`]) and the cluster ([`cluster`]). A process that answers
//! people is an `application` there. Edge.

mod application;
pub mod cluster;
mod course;
pub mod local;
pub mod local_sources;
pub mod offload;
pub mod remote_parts;
mod results;
mod route;

use std::sync::Arc;

use arrow::array::RecordBatch;
use async_trait::async_trait;
use datafusion::physical_plan::{ExecutionPlan, SendableRecordBatchStream};
use datafusion::prelude::SessionConfig;
use lake_engine_base::{EngineError, Result};
use lake_proto::QueryId;
pub use lake_proto::masters::Masters;
use lake_proto::v1::StageProgress;
use tokio::sync::watch;

pub use self::application::{Application, ProgramOptions, is_over};

/// One physical plan to run.
#[derive(Clone)]
pub struct Query {
    /// Fresh for every run: shuffle files are named after it.
    pub id: QueryId,
    /// The step it belongs to, for progress and messages.
    pub label: String,
    /// What to run; every output partition is collected.
    pub plan: Arc<dyn ExecutionPlan>,
    /// The settings it was planned with.
    pub config: SessionConfig,
    /// Bytes its scans are expected to read.
    pub estimated_scan_bytes: u64,
}

/// A place where plans run.
#[async_trait]
pub trait QueryRunner: Send + Sync {
    /// Cores a plan may use at once: the number of partitions worth planning for.
    fn cores(&self) -> usize;

    /// Settings that plans for this place are made with.
    fn session_config(&self) -> SessionConfig;

    /// Runs the query to its end and returns the rows of all output partitions, each exactly once. Dropping the
    /// future cancels the query. `progress` gets the stages as they move.
    ///
    /// # Errors
    /// The class of whatever failed; `unavailable` when the place itself was lost.
    async fn run(&self, query: Query, progress: watch::Sender<Vec<StageProgress>>) -> Result<Vec<RecordBatch>>;

    /// Runs the query and gives its rows as they are read, each exactly once and in the order of the plan; what is not read
    /// yet takes little memory here. Dropping the future or the stream cancels the query and frees what it holds.
    ///
    /// # Errors
    /// As [`Self::run`]; what goes wrong while rows are read is in the stream.
    async fn stream(&self, query: Query) -> Result<SendableRecordBatchStream>;
}

/// A query id that was never used.
///
/// # Errors
/// Never in practice: a UUID is a valid id.
pub fn fresh_query_id() -> Result<QueryId> {
    uuid::Uuid::new_v4().to_string().parse().map_err(|error| EngineError::internal(format!("query id: {error}")))
}
