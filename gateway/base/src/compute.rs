//! The threads that run queries: apart from those that serve ports, so that a busy gateway still answers and cancels. Edge.

use std::sync::OnceLock;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt as _, StreamExt as _, stream};
use lake_engine_base::EngineError;
use lake_engine_base::commit_gate::CommitGate;
use lake_engine_base::priority::Budget;
use lake_proto::Fault;
use lake_proto::program::runtime_builder;
use tokio::runtime::{Handle, Runtime};
use tokio_util::task::AbortOnDropHandle;

/// A statement that has computed for longer goes on in the background.
const FOREGROUND_TIME: Duration = Duration::from_millis(50);
/// Beyond one for each core: a merge that polls a spill's reader within one turn must leave a thread to that reader.
const SPARE_THREADS: usize = 2;

/// They are never shut down: what still runs must not hold up the end of the process.
static FOREGROUND: OnceLock<Runtime> = OnceLock::new();
static BACKGROUND: OnceLock<Runtime> = OnceLock::new();

/// Starts the threads, once in a process and outside of any runtime. Until then queries run on the threads of their caller.
///
/// # Errors
/// `internal` when the operating system gives no threads, or they were started before.
pub fn start(cores: usize, file_threads: usize) -> Result<(), Fault> {
    start_runtime(&FOREGROUND, "compute", cores, file_threads)
}

/// As [`start`], for the threads of large statements. Without them these share the threads of small ones.
///
/// # Errors
/// As [`start`].
pub fn start_background(cores: usize, file_threads: usize) -> Result<(), Fault> {
    start_runtime(&BACKGROUND, "background", cores, file_threads)
}

fn start_runtime(place: &OnceLock<Runtime>, name: &str, cores: usize, file_threads: usize) -> Result<(), Fault> {
    let runtime = runtime_builder()
        .worker_threads(cores.saturating_add(SPARE_THREADS))
        .max_blocking_threads(file_threads)
        .thread_name(name)
        .build()
        .map_err(|error| Fault::internal(format!("cannot start compute threads: {error}")))?;
    place.set(runtime).map_err(|_| Fault::internal("the compute threads were started twice"))
}

pub(crate) fn handle() -> Handle {
    FOREGROUND.get().map_or_else(Handle::current, |runtime| runtime.handle().clone())
}

pub(crate) fn new_budget() -> Budget {
    Budget::new(FOREGROUND_TIME, BACKGROUND.get().map_or_else(handle, |runtime| runtime.handle().clone()))
}

/// Runs `work` on the compute threads. Dropping this future ends it.
///
/// # Errors
/// Its own; `internal` when it panics.
pub async fn run<T, E>(work: BoxFuture<'static, Result<T, E>>) -> Result<T, E>
where
    T: Send + 'static,
    E: From<EngineError> + Send + 'static,
{
    spawn(CommitGate::current().scope(work).boxed(), new_budget()).await?
}

/// The same items, each made on the compute threads when it is asked for. Dropping the stream ends its work.
pub fn offload<T, E>(items: BoxStream<'static, Result<T, E>>) -> BoxStream<'static, Result<T, E>>
where
    T: Send + 'static,
    E: From<EngineError> + Send + 'static,
{
    let next = |(items, budget): (BoxStream<'static, Result<T, E>>, Budget)| {
        let polling = spawn(items.into_future().boxed(), budget.clone());
        polling.map(move |polled| {
            let (item, items) = polled?;
            Ok::<_, E>(item.transpose()?.map(|item| (item, (items, budget))))
        })
    };
    stream::try_unfold((items, new_budget()), next).boxed()
}

fn spawn<T: Send + 'static>(work: BoxFuture<'static, T>, budget: Budget) -> BoxFuture<'static, Result<T, EngineError>> {
    let runtime = budget.demoted_to().cloned().unwrap_or_else(handle);
    let task = AbortOnDropHandle::new(runtime.spawn(budget.track(work)));
    task.map(|done| done.map_err(|error| EngineError::internal(format!("a query panicked: {error}")))).boxed()
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn rows_are_made_on_other_threads_until_their_stream_is_dropped() {
        let (sender, mut threads) = mpsc::channel(1);
        let endless = stream::once(async move {
            sender.send(std::thread::current().id()).await.unwrap();
            std::future::pending::<Result<(), EngineError>>().await
        });
        tokio::select! {
            _ = offload(endless.boxed()).count() => panic!("it never ends by itself"),
            thread = threads.recv() => assert_ne!(thread.unwrap(), std::thread::current().id()),
        }
        assert_eq!(threads.recv().await, None);
    }
}
