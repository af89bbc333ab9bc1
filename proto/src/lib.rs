//! What crosses between processes: messages, ids, error classes, the one way to open a channel; and what more than one
//! of our programs must say in the same words: quantities, remedies, pages, defaults, how long silence is borne.
//!
//! Never here: decisions. Pure, except for [`channel`], [`heap`], [`host`], [`last_word`], [`listener`], [`masters`],
//! [`point`] and [`program`].

pub mod alert;
pub mod app_name;
mod changes;
pub mod channel;
mod codes;
pub mod error;
pub mod folders;
pub mod heap;
pub mod host;
pub mod ids;
pub mod last_word;
pub mod listener;
pub mod map_status;
pub mod masters;
pub mod places;
pub mod point;
pub mod pools;
pub mod program;
pub mod pyspark;
pub mod quantity;
pub mod remedy;
pub mod schedule;
pub mod state;
pub mod store_url;
pub mod visible;
pub mod written;

/// Generated messages and services (`proto/*.proto`).
#[allow(
    missing_docs,
    unreachable_pub,
    clippy::all,
    clippy::pedantic,
    clippy::allow_attributes,
    reason = "generated code"
)]
pub mod v1 {
    tonic::include_proto!("lake.v1");
}

/// The path of every gRPC call in `proto/*.proto`.
pub const CALLS: &[&str] = include!(concat!(env!("OUT_DIR"), "/calls.rs"));

pub use alert::{AlertKind, AlertSettings};
pub use codes::ErrorCode;
pub use error::{ErrorClass, Fault};
pub use ids::{AppId, DriverId, QueryId, SubmissionId, WorkerId};
pub use state::{ApplicationState, AttemptState, QueryState, Role, StepState, WorkerState};

use std::time::Duration;

/// How long a silent worker keeps its work, unless the masters have another `--worker-timeout`. Spark's
/// `spark.worker.timeout`.
pub const DEFAULT_WORKER_TIMEOUT: Duration = Duration::from_secs(60);

/// A driver ends itself when no confirmed leader has heard it for the worker timeout, but not sooner than this: the lease
/// must outlast an election.
pub const MIN_DRIVER_LEASE: Duration = Duration::from_secs(15);

/// How long a process looks for a leader while it has no work on the cluster to lose.
pub const MASTER_SEARCH: Duration = Duration::from_secs(30);

/// Memory of a driver whose submission names none.
pub const DEFAULT_DRIVER_MEMORY_BYTES: u64 = 512 << 20;

/// What processes that run the engine log when nothing else is asked for, as a `tracing` filter. The engines below ours
/// log every file that they look at, and Ballista logs every lost fetch as an error of its own. What the readers of Delta
/// Lake's and of PostgreSQL's log report as errors is in the errors that they return.
pub const LOG_FILTER: &str =
    "info,ballista_core=error,buoyant_kernel=off,datafusion=warn,deltalake=warn,krafka=off,pgwire_replication=off";
/// As [`LOG_FILTER`], where only errors are wanted.
pub const ERROR_LOG_FILTER: &str = "error,buoyant_kernel=off,krafka=off,pgwire_replication=off";

/// Launches of a driver, the first one included, when the job says nothing.
pub const DEFAULT_MAX_ATTEMPTS: u32 = 3;
