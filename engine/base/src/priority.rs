//! Moves the tasks of a statement to background threads once it has computed for a while. Edge: a clock and a task-local value.
//!
//! Tokio serves tasks in turn, so on shared threads a small query would wait for the time slices of a large one at each await.

use std::future::poll_fn;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, Instant};

use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::task::JoinSet;

tokio::task_local! {
    static CURRENT: Budget;
}

/// How long the tasks of one statement may still be polled in the foreground. Clones share it.
#[derive(Debug, Clone)]
pub struct Budget {
    left: Arc<Mutex<Duration>>,
    background: Handle,
}

impl Budget {
    /// After `time`, tasks go on in `background`.
    pub fn new(time: Duration, background: Handle) -> Self {
        Self { left: Arc::new(Mutex::new(time)), background }
    }

    /// Where new tasks belong, once the time is used up.
    pub fn demoted_to(&self) -> Option<&Handle> {
        self.left.lock().is_zero().then_some(&self.background)
    }

    /// Charges the tasks that `work` spawns through DataFusion. It stays on its own thread.
    pub fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, work)
    }

    /// As [`Self::scope`], and `task` itself is charged and moved. Dropping the result ends it in either place.
    pub fn track<T: Send + 'static>(self, task: BoxFuture<'static, T>) -> BoxFuture<'static, T> {
        let mut task = self.clone().scope(task).boxed();
        Box::pin(async move {
            if Handle::current().id() == self.background.id() {
                return task.await;
            }
            let foreground = poll_fn(|context| {
                if self.demoted_to().is_some() {
                    return Poll::Ready(None);
                }
                let began = Instant::now();
                let polled = task.poll_unpin(context);
                let mut left = self.left.lock();
                *left = left.saturating_sub(began.elapsed());
                polled.map(Some)
            });
            if let Some(done) = foreground.await {
                return done;
            }
            let mut moved = JoinSet::new();
            moved.spawn_on(task, &self.background);
            match moved.join_next().await {
                Some(Ok(done)) => done,
                Some(Err(error)) if error.is_panic() => resume_unwind(error.into_panic()),
                _ => resume_unwind(Box::new("the background threads have ended")),
            }
        })
    }
}

/// A task that is about to be spawned, under the budget of its parent.
pub(crate) fn inherit<T: Send + 'static>(task: BoxFuture<'static, T>) -> BoxFuture<'static, T> {
    match CURRENT.try_with(Budget::clone) {
        Ok(budget) => budget.track(task),
        Err(_) => task,
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use tokio::runtime::Builder;
    use tokio::sync::mpsc;
    use tokio::task::yield_now;

    use super::*;

    #[tokio::test]
    async fn a_task_moves_when_its_budget_is_used_up_and_ends_with_its_owner() {
        let background = Builder::new_multi_thread().worker_threads(1).build().unwrap();
        let here = thread::current().id();
        for (time, stays) in [(Duration::MAX, true), (Duration::from_nanos(1), false)] {
            let (sender, mut seen) = mpsc::channel(1);
            let child = async move {
                let first = thread::current().id();
                yield_now().await;
                sender.send([first == here, thread::current().id() == here]).await.unwrap();
                std::future::pending::<()>().await;
            };
            let parent = Budget::new(time, background.handle().clone()).scope(async { inherit(child.boxed()).await });
            tokio::select! {
                () = parent => panic!("it never ends by itself"),
                is_here = seen.recv() => assert_eq!(is_here, Some([true, stays])),
            }
            assert_eq!(seen.recv().await, None);
        }
        background.shutdown_background();
    }
}
