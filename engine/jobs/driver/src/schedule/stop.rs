//! How the driver of a job that keeps running is asked to end after its round, or to begin none for a while. Edge: waits.
//!
//! Never here: other jobs. They end at once, because their process drops them.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use lake_engine_base::{EngineError, ErrorCode};
use lake_proto::ErrorClass;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Asks a driver to end. All clones are the same.
#[derive(Debug, Clone, Default)]
pub struct Stop(Arc<Asked>);

#[derive(Debug, Default)]
struct Asked {
    has_rounds: AtomicBool,
    /// The first reason counts.
    why: OnceLock<Why>,
    ends: CancellationToken,
    is_paused: watch::Sender<bool>,
}

/// Why a driver ends that would go on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Why {
    /// Its process got a signal.
    Signal,
    /// The masters want its application to end.
    Killed,
    /// Its worker takes nothing new and waits for it.
    Draining,
}

impl Stop {
    /// The process got a signal. Whether the driver ends by itself, soon: when it has no rounds, it is to be dropped.
    pub fn signal(&self) -> bool {
        self.ask(Why::Signal)
    }

    /// Whether there are rounds that end.
    pub(crate) fn ask(&self, why: Why) -> bool {
        if !self.0.has_rounds.load(Ordering::Acquire) {
            return false;
        }
        let _ = self.0.why.set(why);
        self.0.ends.cancel();
        true
    }

    /// From now on the driver ends by itself when it is asked to.
    pub(crate) fn has_rounds(&self) {
        self.0.has_rounds.store(true, Ordering::Release);
    }

    /// Waits until the driver is asked to end.
    pub(crate) async fn asked(&self) {
        self.0.ends.cancelled().await;
    }

    /// Whether further rounds wait, from now on.
    pub(crate) fn pause(&self, is_paused: bool) {
        let has_changed = self.0.is_paused.send_if_modified(|now| std::mem::replace(now, is_paused) != is_paused);
        if has_changed {
            tracing::info!("{}", if is_paused { "job paused" } else { "job resumed" });
        }
    }

    /// Waits while the job is paused.
    pub(crate) async fn resumed(&self) {
        let mut watched = self.0.is_paused.subscribe();
        let _ = watched.wait_for(|is_paused| !is_paused).await.is_ok();
    }

    /// Whether the process got a signal. Then its worker, or the user, says what that means.
    pub(crate) fn is_signalled(&self) -> bool {
        self.0.why.get() == Some(&Why::Signal)
    }

    /// What a driver ends with that was asked to.
    pub(crate) fn reason(&self) -> EngineError {
        match self.0.why.get() {
            Some(Why::Draining) => EngineError::unavailable(
                ErrorCode::WorkerDraining,
                "the worker of this driver is being drained: the job goes on elsewhere",
            ),
            Some(Why::Killed) => {
                EngineError::new(ErrorClass::Cancelled, "killed", "the application was killed on request")
            }
            Some(Why::Signal) | None => {
                EngineError::new(ErrorClass::Cancelled, "driver-killed", "the driver was stopped by a signal")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn rounds_wait_until_the_job_is_resumed() {
        let stop = Stop::default();
        stop.resumed().await;
        stop.pause(true);
        let clone = stop.clone();
        let mut waits = Box::pin(clone.resumed());
        assert!(waits.as_mut().now_or_never().is_none());
        stop.pause(false);
        waits.await;
    }

    #[tokio::test]
    async fn only_a_driver_with_rounds_ends_by_itself_and_the_first_reason_counts() {
        let stop = Stop::default();
        assert!(!stop.ask(Why::Draining) && !stop.signal() && !stop.is_signalled());
        stop.has_rounds();
        assert!(stop.clone().ask(Why::Draining) && stop.signal());
        stop.asked().await;
        assert_eq!((stop.reason().class(), stop.reason().code()), (ErrorClass::Unavailable, "worker-draining"));
        assert!(!stop.is_signalled());
    }
}
