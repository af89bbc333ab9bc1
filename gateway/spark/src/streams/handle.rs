//! What a session knows of its queries, and how it talks to their threads. Edge: tasks that wait for each other.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use lake_proto::{ErrorClass, Fault};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::problem::refusal;

/// As `spark.sql.streaming.numRecentProgressUpdates` has it by default.
const MAX_RECENT_PROGRESS: usize = 100;
/// Queries that have ended and can still be asked about.
const MAX_ENDED_QUERIES: usize = 1_000;
/// Events that listeners have not taken. Further ones are dropped, as in Spark.
const MAX_EVENTS: usize = 10_000;
/// How long `stop()` lets a batch finish.
const STOP_GRACE: Duration = Duration::from_secs(30);

/// The queries of a session.
#[derive(Default)]
pub(crate) struct Queries {
    all: Mutex<Vec<Arc<Handle>>>,
    /// The end that `awaitAnyTermination` reports.
    pub(super) last_end: watch::Sender<Option<Result<(), Fault>>>,
    pub(super) events: watch::Sender<Events>,
}

/// What the program's listeners have not heard yet.
#[derive(Default)]
pub(super) struct Events {
    /// Whether it has listeners.
    pub(super) is_open: bool,
    pub(super) waiting: Vec<Value>,
}

/// One run of a query.
pub(super) struct Handle {
    pub(super) id: String,
    pub(super) run_id: String,
    pub(super) name: Option<String>,
    pub(super) explanation: String,
    pub(super) status: watch::Sender<Status>,
    /// Ends it after its batch.
    pub(super) stopping: CancellationToken,
    /// Ends it at once. Its batch comes again at the next start.
    pub(super) aborted: CancellationToken,
}

#[derive(Default)]
pub(super) struct Status {
    pub(super) message: String,
    pub(super) is_data_available: bool,
    pub(super) is_trigger_active: bool,
    /// How often it has begun to look for data, and the last of these polls that found none.
    pub(super) polls: u64,
    pub(super) last_idle_poll: u64,
    pub(super) progress: VecDeque<String>,
    /// The number and the table of the batch that the program's function is to take.
    pub(super) offered: Option<(u64, String)>,
    /// What that function has made of it.
    pub(super) outcome: Option<Result<(), String>>,
    pub(super) end: Option<Result<(), Fault>>,
}

impl Queries {
    pub(super) fn add(&self, handle: Arc<Handle>) {
        let mut all = self.all.lock();
        if all.len() > MAX_ENDED_QUERIES
            && let Some(oldest) = all.iter().position(|known| !known.is_active())
        {
            all.remove(oldest);
        }
        all.push(handle);
    }

    pub(super) fn find(&self, run_id: &str) -> Option<Arc<Handle>> {
        self.all.lock().iter().rfind(|handle| handle.run_id == run_id).cloned()
    }

    pub(super) fn active(&self) -> Vec<Arc<Handle>> {
        self.all.lock().iter().filter(|handle| handle.is_active()).cloned().collect()
    }

    pub(crate) fn has_active(&self) -> bool {
        !self.active().is_empty()
    }

    /// `kind` is the class of PySpark's event.
    pub(super) fn post(&self, kind: &str, event: Value) {
        self.events.send_if_modified(|events| {
            let has_room = events.is_open && events.waiting.len() < MAX_EVENTS;
            events.waiting.extend(has_room.then(|| json!({"kind": kind, "event": event})));
            has_room
        });
    }

    /// Notes how a query has ended.
    pub(super) fn finish(&self, handle: &Handle, outcome: Result<(), Fault>) {
        let cause = outcome.err().map(|fault| refusal(&fault).message().to_owned());
        let end = cause.as_ref().map_or(Ok(()), |cause| {
            let message =
                format!("Query [id = {}, runId = {}] terminated with exception: {cause}", handle.id, handle.run_id);
            tracing::error!("{message}");
            Err(Fault::new(ErrorClass::InvalidJob, "stream-failed", message))
        });
        let event = json!({"id": handle.id, "runId": handle.run_id, "exception": cause, "errorClassOnException": null});
        self.post("QueryTerminatedEvent", event);
        handle.status.send_modify(|status| {
            status.message = cause.map_or("Stopped".to_owned(), |cause| format!("Terminated with exception: {cause}"));
            (status.is_data_available, status.is_trigger_active) = (false, false);
            (status.offered, status.end) = (None, Some(end.clone()));
            // Under this lock, so that `resetTerminated()` after `awaitTermination()` comes later.
            self.last_end.send_modify(|last| {
                if last.is_none() || end.is_err() {
                    *last = Some(end);
                }
            });
        });
    }
}

impl Handle {
    pub(super) fn is_active(&self) -> bool {
        self.status.borrow().end.is_none()
    }

    /// Waits until the status gives something.
    pub(super) async fn wait<T>(&self, look: impl Fn(&Status) -> Option<T>) -> T {
        wait(&self.status, look).await
    }

    /// Returns when it has ended.
    pub(super) async fn stop(&self) {
        self.stopping.cancel();
        let ended = || self.wait(|status| status.end.as_ref().map(drop));
        if tokio::time::timeout(STOP_GRACE, ended()).await.is_err() {
            self.aborted.cancel();
            ended().await;
        }
    }

    pub(super) fn set_message(&self, message: &str) {
        self.status.send_modify(|status| message.clone_into(&mut status.message));
    }

    /// Completes the engine's progress, and keeps it.
    pub(super) fn add_progress(&self, mut progress: Value, sink: Value) -> Value {
        if let Some(all) = progress.as_object_mut() {
            let names =
                [("id", json!(self.id)), ("runId", json!(self.run_id)), ("name", json!(self.name)), ("sink", sink)];
            all.extend(names.map(|(key, value)| (key.to_owned(), value)));
        }
        self.status.send_modify(|status| {
            if status.progress.len() >= MAX_RECENT_PROGRESS {
                status.progress.pop_front();
            }
            status.progress.push_back(progress.to_string());
        });
        progress
    }
}

/// Waits until a value gives something.
pub(super) async fn wait<V, T>(value: &watch::Sender<V>, look: impl Fn(&V) -> Option<T>) -> T {
    let mut changes = value.subscribe();
    loop {
        let found = look(&changes.borrow_and_update());
        if let Some(found) = found {
            return found;
        }
        // It fails only without a sender, which is borrowed here.
        let _ = changes.changed().await;
    }
}
