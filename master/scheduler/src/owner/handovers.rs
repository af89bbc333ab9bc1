//! Asks peers to copy the outputs of draining workers, and tells readers where these are. Edge.

use lake_proto::v1::master_message::Message as ToWorker;
use lake_proto::{WorkerId, v1};
use lake_scheduler_core::{Event, Handover};

use super::Owner;
use crate::launch::task_ref;
use crate::links::Link;
use crate::status;

impl Owner {
    pub(super) fn start_handovers(&mut self) {
        for handover in self.machine.start_handovers() {
            self.request_copy(&handover);
        }
    }

    /// The worker's stream was opened again, and what waited in the old one is lost.
    pub(super) fn repeat_handovers(&mut self, worker: &WorkerId) {
        let Some(link) = self.links.get(worker) else { return };
        for entry in self.entries.values_mut() {
            if !entry.moved.is_empty() && entry.prepared.contains(worker) {
                entry.announce(link);
            }
        }
        let open: Vec<Handover> = self.machine.handovers().filter(|copy| copy.target == *worker).cloned().collect();
        for handover in open {
            self.request_copy(&handover);
        }
    }

    pub(super) fn copy_status(&mut self, worker: &WorkerId, status: v1::CopyStatus) {
        let Some((query, attempt)) = status.task.as_ref().and_then(status::attempt) else { return };
        if let Some(failure) = status.failure {
            tracing::warn!(worker_id = %worker, query_id = %query, %attempt, error.code = failure.code,
                error = failure.message, "output not handed over");
            self.machine.handover_failed(worker, &query, attempt);
        } else if self.machine.handover_done(worker, &query, attempt)
            && let Some(entry) = self.entries.get_mut(&query)
        {
            tracing::info!(worker_id = %worker, query_id = %query, %attempt, "output handed over");
            let moved = v1::MovedOutput { attempt: attempt.0, holder: self.links.get(worker).map(holder) };
            let message = v1::OutputsMoved { query_id: query.to_string(), outputs: vec![moved.clone()] };
            for link in entry.prepared.iter().filter_map(|reader| self.links.get(reader)) {
                link.send(ToWorker::OutputsMoved(message.clone()));
            }
            entry.moved.insert(attempt, moved);
            self.event(Event::TimePassed);
        }
        self.start_handovers();
    }

    fn request_copy(&mut self, handover: &Handover) {
        let Some(target) = self.links.get(&handover.target) else { return };
        let Some(entry) = self.entries.get_mut(&handover.output.query) else { return };
        entry.announce(target);
        let (task, source) = (Some(task_ref(&handover.output)), self.links.get(&handover.source).map(holder));
        target.send(ToWorker::CopyOutput(v1::CopyOutput { task, source }));
    }
}

fn holder(link: &Link) -> v1::Holder {
    let worker = &link.worker;
    v1::Holder { worker_id: worker.id.to_string(), host: worker.host.clone(), flight_port: worker.flight_port.into() }
}
