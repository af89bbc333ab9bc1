//! Decides the race between the commit of a statement and its timeout or cancellation. Edge: a task-local value.

use std::sync::Arc;

use lake_proto::ErrorClass;
use parking_lot::Mutex;

use crate::{EngineError, Result};

tokio::task_local! {
    static CURRENT: CommitGate;
}

/// What each write of a log entry must pass. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct CommitGate(Arc<Mutex<State>>);

#[derive(Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    Open,
    Passed,
    Closed,
}

impl CommitGate {
    /// That of the current task; outside of a scope, one that nobody closes.
    pub fn current() -> Self {
        CURRENT.try_with(Self::clone).unwrap_or_default()
    }

    /// Runs `work` behind this gate. What moves a statement to another task must take the gate along.
    pub fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, work)
    }

    /// A commit begins.
    ///
    /// # Errors
    /// `cancelled` when the gate is closed.
    pub fn pass(&self) -> Result<()> {
        let mut state = self.0.lock();
        if *state == State::Closed {
            return Err(EngineError::new(ErrorClass::Cancelled, "query-cancelled", "the statement was cancelled"));
        }
        *state = State::Passed;
        Ok(())
    }

    /// Closes it, unless a commit has begun. `true` means that the statement has committed nothing, and never will.
    pub fn try_close(&self) -> bool {
        let mut state = self.0.lock();
        if *state == State::Open {
            *state = State::Closed;
        }
        *state == State::Closed
    }
}
