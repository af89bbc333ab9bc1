//! Workers that come and go. Edge.

use std::collections::BTreeSet;

use lake_proto::host::now_ms;
use lake_proto::{WorkerId, v1};
use lake_scheduler_core::{Event, LossCause};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::Owner;
use crate::links::{self, Link, WorkerInfo};

impl Owner {
    pub(super) fn worker_attached(&mut self, worker: WorkerInfo, outbound: mpsc::Sender<v1::MasterMessage>) {
        let (outbox, messages) = mpsc::channel(links::WAITING_MESSAGES);
        self.services.forward(messages, outbound);
        if let Some(link) = self.links.get_mut(&worker.id) {
            tracing::info!(worker_id = %worker.id, "the worker's stream is open again");
            link.reopen(outbox);
            for entry in self.entries.values_mut().filter(|entry| entry.prepared.contains(&worker.id)) {
                entry.doubtful.insert(worker.id.clone());
            }
            // A worker ignores a launch that it has had.
            for ((query, attempt), launch) in link.unconfirmed() {
                if self.machine.awaits(&query, attempt)
                    && let Some(entry) = self.entries.get_mut(&query)
                {
                    entry.announce(link);
                    link.launch(query, attempt, launch, None, Instant::now());
                }
            }
            self.repeat_handovers(&worker.id);
            if worker.is_draining {
                self.event(Event::WorkerDraining { worker: worker.id });
            }
            return;
        }
        tracing::info!(worker_id = %worker.id, host = %worker.host, cores = worker.cores, "worker attached");
        let (id, cores, is_draining) = (worker.id.clone(), worker.cores, worker.is_draining);
        if !worker.has_python {
            self.event(Event::WorkerLacksPython { worker: id.clone() });
        }
        self.links.insert(id.clone(), Link::new(worker, outbox));
        self.event(Event::WorkerJoined { worker: id, cores, is_draining });
    }

    pub(super) fn worker_silent(&mut self, worker: WorkerId) {
        if let Some(link) = self.links.get_mut(&worker) {
            link.release_permits();
        }
        self.event(Event::WorkerSilent { worker });
    }

    pub(super) fn worker_lost(&mut self, worker: WorkerId, cause: LossCause) {
        if self.links.remove(&worker).is_some() {
            tracing::warn!(worker_id = %worker, ?cause, "worker lost: what it ran and held is made again");
        }
        self.leftovers.lose(&worker);
        self.account.worker_lost(&worker, now_ms());
        // The retries report the same rows once more.
        for lost in self.machine.attempts_on(&worker) {
            if let Some(entry) = self.entries.get_mut(&lost.query) {
                self.services.settings.tally.task_lost(entry.attempt_ended(lost.attempt));
            }
        }
        self.event(Event::WorkerLost { worker, cause });
    }

    /// The workers with these Flight addresses.
    pub(super) fn workers_at(&self, addresses: &[String]) -> BTreeSet<WorkerId> {
        let mut found = BTreeSet::new();
        for address in addresses {
            let workers = self.links.values().map(|link| &link.worker);
            let there = workers.filter(|worker| format!("{}:{}", worker.host, worker.flight_port) == *address);
            found.extend(there.map(|worker| worker.id.clone()));
        }
        found
    }

    pub(super) fn log_exclusions(&mut self) {
        let before = std::mem::take(&mut self.excluded);
        for view in self.machine.workers() {
            match (&view.exclusion, before.contains(&view.worker)) {
                (Some(why), false) => tracing::warn!(worker_id = %view.worker, reason = %why, "worker excluded"),
                (None, true) => tracing::info!(worker_id = %view.worker, "worker no longer excluded"),
                (Some(_), true) | (None, false) => {}
            }
            self.excluded.extend(view.exclusion.is_some().then_some(view.worker));
        }
    }

    pub(super) fn needs(&self, worker: &WorkerId) -> bool {
        self.machine.is_needed(worker)
            || self.leftovers.needs(worker)
            || self.entries.values().any(|entry| entry.unfetched.contains(worker))
    }
}
