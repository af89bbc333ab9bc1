//! What ends a statement early: its client, its time limit, the end of the gateway. Edge: a clock.

use std::future::{Future, pending, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::{self, BoxStream};
use futures::{FutureExt as _, StreamExt as _};
use lake_engine_base::commit_gate::{COMMIT_GRACE, CommitGate, IN_DOUBT};
use lake_proto::Fault;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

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
    ended: CancellationToken,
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
        *self.running.lock() =
            Some(Running { cancelled: CancellationToken::new(), ended: CancellationToken::new(), deadline });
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

    /// Waits until the connection is to end.
    pub async fn ended(&self) {
        self.ending.cancelled().await;
    }

    pub fn is_running(&self) -> bool {
        self.running.lock().is_some()
    }

    /// The outcome of a part of the running statement. The part is dropped when the statement is interrupted.
    ///
    /// # Errors
    /// Why the statement ends.
    pub async fn unless<T>(&self, part: impl Future<Output = T>) -> Result<T, Problem> {
        Ok(race(Box::pin(part), self.interrupted()).await?)
    }

    /// As [`Self::unless`], for COMMIT. It does not end with its connection, nor after its first write: it would be half done.
    ///
    /// # Errors
    /// Why the statement ends. Nothing was committed then.
    pub async fn unless_committing<T>(&self, commit: impl Future<Output = T>) -> Result<T, Problem> {
        Ok(race_with_grace(Box::pin(commit), self.interrupted_or(CancellationToken::new()), Duration::MAX).await?)
    }

    /// Waits until the statement that runs now is interrupted; for ever when it ends first.
    pub fn interrupted(&self) -> BoxFuture<'static, Problem> {
        self.interrupted_or(self.ending.clone())
    }

    fn interrupted_or(&self, ending: CancellationToken) -> BoxFuture<'static, Problem> {
        let Some(Running { cancelled, ended, deadline }) = self.running.lock().clone() else {
            return pending().boxed();
        };
        Box::pin(async move {
            tokio::select! {
                biased;
                () = ended.cancelled() => pending::<Problem>().await,
                () = ending.cancelled() => Problem::fatal("57P01", "terminating connection due to administrator command"),
                () = cancelled.cancelled() => Problem::new("57014", "canceling statement due to user request"),
                problem = timed_out(deadline) => problem,
            }
        })
    }
}

/// Why a statement was ended early.
#[derive(Debug)]
pub struct Interruption<E> {
    cause: E,
    may_have_committed: bool,
}

impl From<Interruption<Problem>> for Problem {
    fn from(Interruption { cause, may_have_committed }: Interruption<Problem>) -> Self {
        if may_have_committed { cause.with_hint(IN_DOUBT) } else { cause }
    }
}

impl From<Interruption<Fault>> for Fault {
    fn from(Interruption { cause, may_have_committed }: Interruption<Fault>) -> Self {
        if may_have_committed { Self { message: format!("{}; {IN_DOUBT}", cause.message), ..cause } } else { cause }
    }
}

/// The outcome of `work`, unless `interrupted` comes first. A commit that has begun by then is awaited.
///
/// # Errors
/// What `interrupted` gives. Nothing was committed, unless the error says so.
pub fn race<T, E>(
    work: impl Future<Output = T> + Unpin,
    interrupted: impl Future<Output = E>,
) -> impl Future<Output = Result<T, Interruption<E>>> {
    race_with_grace(work, interrupted, COMMIT_GRACE)
}

async fn race_with_grace<T, E>(
    work: impl Future<Output = T> + Unpin,
    interrupted: impl Future<Output = E>,
    grace: Duration,
) -> Result<T, Interruption<E>> {
    let gate = CommitGate::default();
    let mut work = pin!(gate.clone().scope(work));
    let cause = tokio::select! {
        biased;
        cause = interrupted => cause,
        outcome = &mut work => return Ok(outcome),
    };
    if gate.try_close() {
        return Err(Interruption { cause, may_have_committed: false });
    }
    gate.finish(work, grace).await.ok_or(Interruption { cause, may_have_committed: true })
}

/// The same items until `interrupted` gives an error. That drops them, and their query, also while the client does not read.
pub fn interruptible<T: Send + 'static, E: Send + 'static>(
    items: BoxStream<'static, Result<T, E>>,
    interrupted: impl Fn() -> BoxFuture<'static, E> + Send + 'static,
) -> BoxStream<'static, Result<T, E>> {
    let items = Arc::new(Mutex::new(items));
    let next = move |watcher: Option<AbortOnDropHandle<()>>| {
        drop(watcher);
        next_item(items.clone(), interrupted())
    };
    stream::try_unfold(None, next).boxed()
}

type SharedStream<T, E> = Arc<Mutex<BoxStream<'static, Result<T, E>>>>;

/// The next item, and the task that watches `interrupted` until another one is asked for.
async fn next_item<T: Send + 'static, E: Send + 'static>(
    items: SharedStream<T, E>,
    mut interrupted: BoxFuture<'static, E>,
) -> Result<Option<(T, Option<AbortOnDropHandle<()>>)>, E> {
    let item = tokio::select! {
        biased;
        cause = &mut interrupted => {
            *items.lock() = stream::empty().boxed();
            return Err(cause);
        }
        item = poll_fn(|context| items.lock().poll_next_unpin(context)) => item,
    };
    let Some(item) = item.transpose()? else { return Ok(None) };
    let watched = Arc::downgrade(&items);
    let watcher = Handle::current().spawn(async move {
        let cause = interrupted.await;
        if let Some(items) = watched.upgrade() {
            *items.lock() = stream::iter([Err(cause)]).boxed();
        }
    });
    Ok(Some((item, Some(AbortOnDropHandle::new(watcher)))))
}

/// The error of a statement, once its deadline is [`reached`].
pub async fn timed_out(deadline: Option<Instant>) -> Problem {
    reached(deadline).await;
    Problem::new("57014", "canceling statement due to statement timeout")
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
        if let Some(running) = self.0.running.lock().take() {
            running.ended.cancel();
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;
    use tokio::task::yield_now;
    use tokio::time::timeout;

    use super::*;

    #[tokio::test]
    async fn a_cancelled_statement_either_never_commits_or_finishes_its_commit() {
        let interrupts = Interrupts::new(&CancellationToken::new());
        let (running, mut gate) = (interrupts.begin(None), None);
        let early = async {
            gate = Some(CommitGate::current());
            interrupts.cancel();
            pending::<()>().await;
        };
        assert_eq!(interrupts.unless_committing(early).await.unwrap_err().hint, None);
        assert!(gate.unwrap().pass().is_err());
        drop(running);

        let late = || async {
            CommitGate::current().pass().unwrap();
            interrupts.cancel();
            yield_now().await;
            CommitGate::current().pass().is_ok()
        };
        let running = interrupts.begin(None);
        assert_eq!(interrupts.unless_committing(late()).await, Ok(true));
        drop(running);

        let _running = interrupts.begin(None);
        let problem = interrupts.unless(late().then(|_| pending::<()>())).await.unwrap_err();
        assert_eq!(problem.hint.as_deref(), Some(IN_DOUBT));
    }

    #[tokio::test]
    async fn unread_rows_are_dropped_by_an_interrupt_of_the_running_statement_only() {
        let interrupts = Arc::new(Interrupts::new(&CancellationToken::new()));
        let ((held, dropped), shared) = (oneshot::channel::<()>(), interrupts.clone());
        let endless = stream::repeat_with(move || Ok(held.is_closed()));
        let mut rows = interruptible(endless.boxed(), move || shared.interrupted());
        let running = interrupts.begin(None);
        assert!(rows.next().await.unwrap().is_ok());
        interrupts.cancel();
        drop(running);
        yield_now().await;

        let _running = interrupts.begin(None);
        assert!(rows.next().await.unwrap().is_ok());
        interrupts.cancel();
        assert!(timeout(Duration::from_secs(60), dropped).await.unwrap().is_err());
        assert_eq!(rows.next().await.unwrap().unwrap_err().state, "57014");
    }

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
