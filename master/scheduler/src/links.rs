//! The way to each worker, and the watchdog over what was sent there. Edge.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ballista_core::serde::scheduler::{ExecutorMetadata, ExecutorOperatingSystemSpecification, ExecutorSpecification};
use lake_proto::{QueryId, WorkerId, v1};
use lake_scheduler_core::Attempt;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio::time::Instant;

/// Messages that may wait for a worker that reads slowly; more are dropped and the watchdog or the loss of the
/// worker puts things right.
pub(crate) const WAITING_MESSAGES: usize = 4_096;
/// Heartbeats in a row that must lack an attempt.
const MISSED_HEARTBEATS: u32 = 2;

/// A worker that has attached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WorkerInfo {
    /// Fresh for every life of the worker.
    pub id: WorkerId,
    /// Where other workers and drivers reach it.
    pub host: String,
    /// Its own service.
    pub grpc_port: u16,
    /// Where shuffle files and results are fetched.
    pub flight_port: u16,
    /// Its operator has named a Python.
    pub has_python: bool,
    /// Cores it offers to tasks.
    pub cores: u32,
    /// It takes no tasks, see [`Scheduler::worker_draining`](crate::Scheduler::worker_draining).
    pub is_draining: bool,
}

/// The way to an attached worker.
pub(crate) struct Link {
    pub(crate) worker: WorkerInfo,
    /// As shuffle readers want it; the id is the worker's, so that a fetch failure names it.
    pub(crate) metadata: Arc<ExecutorMetadata>,
    outbox: mpsc::Sender<v1::MasterMessage>,
    /// Attempts whose launch was sent and whose end is not known.
    watched: BTreeMap<(QueryId, Attempt), Watch>,
}

struct Watch {
    sent: Instant,
    missed: u32,
    /// Kept until the worker lists the attempt, because it may be lost with its stream.
    launch: Option<v1::LaunchTask>,
    /// A large launch's share of [`crate::services::MAX_UNSENT_BYTES`].
    permit: Option<OwnedSemaphorePermit>,
}

impl Link {
    pub(crate) fn new(worker: WorkerInfo, outbox: mpsc::Sender<v1::MasterMessage>) -> Self {
        let metadata = ExecutorMetadata {
            id: worker.id.as_str().to_owned(),
            host: worker.host.clone(),
            port: worker.flight_port,
            grpc_port: worker.grpc_port,
            specification: ExecutorSpecification { vcores: worker.cores },
            // No reader looks at it, and a task's plan has it once for every file that the task reads.
            os_info: ExecutorOperatingSystemSpecification {
                system_name: String::new(),
                kernel_ver: String::new(),
                os_ver: String::new(),
                os_ver_long: String::new(),
                physical_cores: 0,
                num_disks: 0,
                total_disk_space: 0,
                total_available_disk_space: 0,
                open_files_limit: 0,
            },
        };
        Self { worker, metadata: Arc::new(metadata), outbox, watched: BTreeMap::new() }
    }

    /// The worker's stream was opened again; what waited in the old one is lost.
    pub(crate) fn reopen(&mut self, outbox: mpsc::Sender<v1::MasterMessage>) {
        self.outbox = outbox;
        self.watched.values_mut().for_each(|watch| watch.missed = 0);
    }

    pub(crate) fn send(&self, message: v1::master_message::Message) {
        let message = v1::MasterMessage { message: Some(message) };
        match self.outbox.try_send(message) {
            // A closed stream is opened again, or the worker is declared lost.
            Ok(()) | Err(TrySendError::Closed(_)) => {}
            Err(TrySendError::Full(_)) => {
                tracing::warn!(worker_id = %self.worker.id, "the worker does not read, a message to it is dropped");
            }
        }
    }

    pub(crate) fn watch(&mut self, query: QueryId, attempt: Attempt, now: Instant) {
        self.watched.insert((query, attempt), Watch { sent: now, missed: 0, launch: None, permit: None });
    }

    /// Sends a launch, and watches its attempt.
    pub(crate) fn launch(
        &mut self,
        query: QueryId,
        attempt: Attempt,
        launch: v1::LaunchTask,
        permit: Option<OwnedSemaphorePermit>,
        now: Instant,
    ) {
        self.send(v1::master_message::Message::LaunchTask(launch.clone()));
        self.watched.insert((query, attempt), Watch { sent: now, missed: 0, launch: Some(launch), permit });
    }

    /// The worker confirms nothing for now, and launches to others must not wait for it.
    pub(crate) fn release_permits(&mut self) {
        self.watched.values_mut().for_each(|watch| drop(watch.permit.take()));
    }

    /// The launches that may not have arrived.
    pub(crate) fn unconfirmed(&self) -> Vec<((QueryId, Attempt), v1::LaunchTask)> {
        self.watched.iter().filter_map(|(key, watch)| Some((key.clone(), watch.launch.clone()?))).collect()
    }

    pub(crate) fn unwatch(&mut self, query: &QueryId, attempt: Attempt) {
        self.watched.remove(&(query.clone(), attempt));
    }

    /// Takes note of what the worker runs. The attempts that it should run but does not, and that are older than
    /// `time_limit`; they are no longer watched.
    pub(crate) fn heartbeat(
        &mut self,
        running: &BTreeSet<(QueryId, Attempt)>,
        now: Instant,
        time_limit: Duration,
    ) -> Vec<(QueryId, Attempt)> {
        let mut missing = Vec::new();
        for (attempt, watch) in &mut self.watched {
            if running.contains(attempt) {
                (watch.missed, watch.launch, watch.permit) = (0, None, None);
            } else {
                watch.missed += 1;
            }
            if watch.missed >= MISSED_HEARTBEATS && now.saturating_duration_since(watch.sent) >= time_limit {
                missing.push(attempt.clone());
            }
        }
        missing.iter().for_each(|attempt| {
            self.watched.remove(attempt);
        });
        missing
    }
}

/// Moves messages from the owner to the worker's stream until either side is gone.
pub(crate) async fn forward(mut messages: mpsc::Receiver<v1::MasterMessage>, stream: mpsc::Sender<v1::MasterMessage>) {
    while let Some(message) = messages.recv().await {
        if stream.send(message).await.is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn link() -> Link {
        let (outbox, _) = mpsc::channel(1);
        let id = "worker-1".parse().unwrap();
        let (host, grpc_port, flight_port) = ("h".to_owned(), 1, 2);
        Link::new(
            WorkerInfo { has_python: false, id, host, grpc_port, flight_port, cores: 1, is_draining: false },
            outbox,
        )
    }

    fn key(attempt: u64) -> (QueryId, Attempt) {
        ("q".parse().unwrap(), Attempt(attempt))
    }

    #[test]
    fn a_large_launch_holds_up_others_until_it_is_confirmed_or_its_worker_is_silent() {
        let (mut link, unsent) = (link(), Arc::new(tokio::sync::Semaphore::new(2)));
        for (query, attempt) in [key(1), key(2)] {
            let permit = Arc::clone(&unsent).try_acquire_owned().ok();
            link.launch(query, attempt, v1::LaunchTask::default(), permit, Instant::now());
        }
        link.heartbeat(&BTreeSet::from([key(1)]), Instant::now(), Duration::MAX);
        assert_eq!(unsent.available_permits(), 1);
        link.release_permits();
        assert_eq!((unsent.available_permits(), link.unconfirmed().len()), (2, 1));
    }

    #[test]
    fn an_attempt_is_missing_after_two_heartbeats_without_it_and_some_time() {
        let mut link = link();
        let time_limit = Duration::from_secs(3);
        let (early, late) = (Instant::now(), Instant::now() + time_limit);
        let (none, one) = (BTreeSet::new(), BTreeSet::from([key(1)]));
        link.watch(key(1).0, Attempt(1), early);
        assert!(link.heartbeat(&none, early, time_limit).is_empty(), "it crossed the launch on the wire");
        assert!(link.heartbeat(&none, early, time_limit).is_empty(), "so may this one have");
        assert!(link.heartbeat(&one, early, time_limit).is_empty());
        assert!(link.heartbeat(&none, late, time_limit).is_empty());
        assert!(link.heartbeat(&one, late, time_limit).is_empty(), "reported again");
        assert!(link.heartbeat(&none, late, time_limit).is_empty());
        assert_eq!(link.heartbeat(&none, late, time_limit), [key(1)]);
        assert!(link.heartbeat(&none, late, time_limit).is_empty(), "it is reported missing once");
    }
}
