//! What ends a statement early: its client, its time limit, the end of the gateway. Edge: a clock.

use std::future::{Future, pending};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::problem::Problem;

/// Of one connection. A statement that has ended cannot be interrupted, and leaves nothing for the next one.
#[derive(Debug)]
pub struct Interrupts {
    running: Mutex<Option<Running>>,
    /// When the connection ends: with the gateway, or because its client has left.
    ending: CancellationToken,
}

#[derive(Debug, Clone)]
struct Running {
    cancelled: CancellationToken,
    deadline: Option<Instant>,
}

/// While it lives a statement is running.
#[must_use = "the statement has ended when it is dropped"]
#[derive(Debug)]
pub struct Guard<'a>(&'a Interrupts);

impl Interrupts {
    /// Of a connection that ends with the gateway at the latest.
    pub fn new(stopping: &CancellationToken) -> Self {
        Self { running: Mutex::new(None), ending: stopping.child_token() }
    }

    /// A statement begins, which may take so long at most.
    pub fn begin(&self, limit: Option<Duration>) -> Guard<'_> {
        let deadline = limit.and_then(|limit| Instant::now().checked_add(limit));
        *self.running.lock() = Some(Running { cancelled: CancellationToken::new(), deadline });
        Guard(self)
    }

    /// Ends the running statement, if there is one.
    pub fn cancel(&self) {
        if let Some(running) = &*self.running.lock() {
            running.cancelled.cancel();
        }
    }

    /// Ends the running statement, and each that still comes.
    pub fn end(&self) {
        self.ending.cancel();
    }

    pub fn is_running(&self) -> bool {
        self.running.lock().is_some()
    }

    /// The outcome of a part of the running statement. The part is dropped when the statement is interrupted.
    ///
    /// # Errors
    /// Why the statement ends.
    pub async fn unless<T>(&self, part: impl Future<Output = T>) -> Result<T, Problem> {
        let running = self.running.lock().clone();
        let Some(Running { cancelled, deadline }) = running else { return Ok(part.await) };
        tokio::select! {
            biased;
            () = self.ending.cancelled() => {
                Err(Problem::fatal("57P01", "terminating connection due to administrator command"))
            }
            () = cancelled.cancelled() => Err(Problem::new("57014", "canceling statement due to user request")),
            () = reached(deadline) => Err(Problem::new("57014", "canceling statement due to statement timeout")),
            outcome = part => Ok(outcome),
        }
    }
}

/// Waits for a deadline; for ever without one.
pub async fn reached(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => sleep_until(deadline).await,
        None => pending().await,
    }
}

/// The end of what begins now and may take `most` time; zero is no limit.
pub fn deadline(most: Duration) -> Option<Instant> {
    Some(most).filter(|most| !most.is_zero()).and_then(|most| Instant::now().checked_add(most))
}

/// The stricter of two time limits; zero is no limit.
pub fn stricter(one: Duration, other: Duration) -> Duration {
    [one, other].into_iter().filter(|limit| !limit.is_zero()).min().unwrap_or_default()
}

impl Drop for Guard<'_> {
    fn drop(&mut self) {
        *self.0.running.lock() = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_statement_ends_by_its_client_its_limit_or_the_gateway() {
        let stopping = CancellationToken::new();
        let interrupts = Interrupts::new(&stopping);
        let running = interrupts.begin(None);
        assert_eq!(interrupts.unless(async { 1 }).await, Ok(1));
        interrupts.cancel();
        assert_eq!(interrupts.unless(pending::<()>()).await.unwrap_err().state, "57014");
        drop(running);

        // What came between two statements is none of the next one's.
        interrupts.cancel();
        let running = interrupts.begin(Some(Duration::from_millis(1)));
        let problem = interrupts.unless(pending::<()>()).await.unwrap_err();
        assert_eq!(problem.message, "canceling statement due to statement timeout");
        drop(running);

        let (_running, other) = (interrupts.begin(None), Interrupts::new(&stopping));
        interrupts.end();
        assert!(interrupts.unless(pending::<()>()).await.unwrap_err().is_fatal);
        let _running = other.begin(None);
        assert_eq!(other.unless(async { 2 }).await, Ok(2));
        stopping.cancel();
        assert!(other.unless(pending::<()>()).await.unwrap_err().is_fatal);
    }
}
