//! The threads that run tasks: apart from those that serve, so that a busy worker still answers; made at the first
//! task, so that an idle worker is small. Edge.

use std::future::Future;

use lake_engine_base::EngineError;
use lake_proto::program::runtime_builder;
use parking_lot::Mutex;
use tokio::runtime::{Handle, Runtime};
use tokio::task::JoinHandle;

/// A runtime with a thread for each task that may run, and a spare one.
#[derive(Debug)]
pub(super) struct Compute {
    threads: usize,
    runtime: Mutex<Option<Runtime>>,
}

impl Compute {
    /// Nothing is started yet.
    pub(super) fn new(threads: usize) -> Self {
        Self { threads: threads.max(1), runtime: Mutex::new(None) }
    }

    /// Runs a future on the compute threads.
    ///
    /// # Errors
    /// `unavailable` when the host gives no more threads.
    pub(super) fn spawn<F>(&self, future: F) -> Result<JoinHandle<F::Output>, EngineError>
    where
        F: Future + Send + 'static,
        F::Output: Send + 'static,
    {
        Ok(self.handle()?.spawn(future))
    }

    fn handle(&self) -> Result<Handle, EngineError> {
        let mut runtime = self.runtime.lock();
        if let Some(runtime) = runtime.as_ref() {
            return Ok(runtime.handle().clone());
        }
        let built = runtime_builder()
            // One for the extra task of a short query, and a spare one: merges that poll a spill's reader within one
            // turn would keep all threads from running that reader, for ever.
            .worker_threads(self.threads + 2)
            .thread_name("compute")
            .build()
            .map_err(|error| EngineError::unavailable("threads", format!("cannot start compute threads: {error}")))?;
        let handle = built.handle().clone();
        *runtime = Some(built);
        Ok(handle)
    }
}

impl Drop for Compute {
    fn drop(&mut self) {
        // A runtime must not be waited for inside another one.
        if let Some(runtime) = self.runtime.lock().take() {
            runtime.shutdown_background();
        }
    }
}
