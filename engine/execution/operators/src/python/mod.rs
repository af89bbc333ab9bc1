//! Functions in Python that programs of Spark send along. They run in children of a gateway or a worker, never in a daemon, and
//! only where its operator has named a Python. Edge, but `need`.
//!
//! `process` is one Python, `pool` says whose function it runs, `ready` is a function, `calls` are functions of columns in SQL,
//! `parts` those of whole rows, as tables, and `need` says where a plan with them can run. `worker.py` is what each process runs, with the other
//! files in Python as its modules.
//!
//! A process runs functions of one session only, because they can change it. Never here: the messages of Spark Connect.

mod calls;
mod interpreter;
pub mod need;
mod parts;
mod pool;
mod process;
mod ready;

use std::sync::Arc;

use lake_engine_base::{EngineError, ErrorCode};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

pub use self::calls::{Called, Chaining};
pub use self::need::{Need, need, record_accumulator_updates};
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
    /// No process serves two of them.
    pub application: String,
    /// The id of its stage.
    pub stage: u32,
    /// Its number within the stage.
    pub index: u32,
    /// The id of the attempt within the query.
    pub attempt: u64,
    /// How often it was launched before.
    pub earlier_attempts: u32,
    /// What its functions have added to accumulators.
    pub accumulator_updates: Arc<Mutex<Vec<u8>>>,
}

/// A worker cannot run a function that its gateway may be able to run. Its task is not tried again.
fn refusal(message: String) -> EngineError {
    EngineError::invalid(ErrorCode::PythonWorker, message)
}
