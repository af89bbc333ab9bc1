//! Functions in Python that programs of Spark send along. They run in children of a gateway or a worker, never in a daemon, and
//! only where its operator has named a Python. Edge, but `need`.
//!
//! `process` is one Python, `pool` says whose function it runs, `ready` is a function, `calls` are functions of columns in SQL,
//! `parts` those of whole rows, as tables, and `need` says where a plan with them can run. `worker.py` is what each process runs.
//!
//! A process runs functions of one session only, because they can change it. Never here: the messages of Spark Connect.

mod calls;
pub mod need;
mod parts;
mod pool;
mod process;
mod ready;

use lake_engine_base::{EngineError, ErrorCode};
use tokio_util::sync::CancellationToken;

pub use self::calls::Called;
pub use self::need::{Need, need};
pub use self::parts::{PythonMapExec, is_table, opened, table};
pub use self::pool::Pool;
pub use self::ready::{Pickled, Ready};

/// What the functions in the plan of a task run with.
#[derive(Debug, Clone)]
pub struct Task {
    /// The processes of its worker.
    pub pool: Pool,
    /// Ends the calls that are under way.
    pub ended: CancellationToken,
}

/// A worker cannot run functions at all. Its task is not tried again.
fn refusal(message: String) -> EngineError {
    EngineError::invalid(ErrorCode::PythonWorker, message)
}

/// Whether a query has failed because a worker cannot run functions at all.
pub fn is_refusal(error: &EngineError) -> bool {
    error.kind() == ErrorCode::PythonWorker
}
