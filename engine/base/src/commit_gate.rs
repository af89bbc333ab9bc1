//! Decides the race between the commit of a statement and its timeout or cancellation. Edge: a clock and a task-local value.

use std::sync::Arc;
use std::time::{Duration, Instant};

use lake_proto::ErrorClass;
use parking_lot::Mutex;
use tokio::time::timeout;

use crate::{EngineError, Result};

/// How long an interrupted statement may go on once it has begun to commit.
pub const COMMIT_GRACE: Duration = Duration::from_millis(800);
/// The hint for a statement that [`CommitGate::finish`] has given up.
pub const IN_DOUBT: &str = "it had begun to commit: check its tables before you run it again";

tokio::task_local! {
    static CURRENT: CommitGate;
}

/// What each write of a log entry must pass. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct CommitGate(Arc<Mutex<State>>);

/// A write that has passed the gate. Drop it when the store has answered.
#[derive(Debug)]
pub struct WriteGuard(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    is_closed: bool,
    has_refused: bool,
    writes_in_flight: usize,
    last_answer: Option<Instant>,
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
    pub fn pass(&self) -> Result<WriteGuard> {
        let mut state = self.0.lock();
        if state.is_closed {
            state.has_refused = true;
            return Err(EngineError::new(ErrorClass::Cancelled, "query-cancelled", "the statement was cancelled"));
        }
        state.writes_in_flight += 1;
        Ok(WriteGuard(self.0.clone()))
    }

    /// Closes it, unless a commit has begun. `true` means that the statement has committed nothing, and never will.
    pub fn try_close(&self) -> bool {
        let mut state = self.0.lock();
        let is_unused = state.writes_in_flight == 0 && state.last_answer.is_none();
        state.is_closed |= is_unused;
        is_unused
    }

    /// Lets an interrupted statement that has begun to commit come to its end. After `grace` it may begin no further write.
    /// It is given up when the store has answered all its writes at least `grace` ago, so it commits nothing after `None`.
    pub async fn finish<T>(&self, mut work: impl Future<Output = T> + Unpin, grace: Duration) -> Option<T> {
        loop {
            if let Ok(outcome) = timeout(grace, &mut work).await {
                // The error of a refused write would not mention the earlier ones.
                return (!self.0.lock().has_refused).then_some(outcome);
            }
            self.0.lock().is_closed = true;
            if self.is_idle_for(grace) {
                return None;
            }
        }
    }

    fn is_idle_for(&self, time: Duration) -> bool {
        let state = self.0.lock();
        state.writes_in_flight == 0 && state.last_answer.is_none_or(|answer| answer.elapsed() >= time)
    }
}

impl Drop for WriteGuard {
    fn drop(&mut self) {
        let mut state = self.0.lock();
        state.writes_in_flight = state.writes_in_flight.saturating_sub(1);
        state.last_answer = Some(Instant::now());
    }
}

#[cfg(test)]
mod tests {
    use tokio::task::yield_now;

    use super::*;

    #[tokio::test]
    async fn a_slow_write_outlasts_the_grace_and_no_further_one_begins() {
        for (writes_again, expected) in [(false, Some(())), (true, None)] {
            let gate = CommitGate::default();
            let write = gate.pass().unwrap();
            let is_closed = || gate.0.lock().is_closed;
            let work = async {
                while !is_closed() {
                    yield_now().await;
                }
                drop(write);
                assert!(!writes_again || gate.pass().is_err());
            };
            assert!(!gate.try_close());
            assert_eq!(gate.finish(Box::pin(work), Duration::from_millis(1)).await, expected);
        }
    }
}
