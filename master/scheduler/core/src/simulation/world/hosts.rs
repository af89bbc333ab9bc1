//! Hosts that pause, are cut off in one direction, are slow, have no room, join, and leave at short notice. None of that
//! counts as a fault, so no query may fail of it. Cuts and full disks never heal.

use std::collections::BTreeSet;
use std::mem;

use lake_proto::{ErrorClass, ErrorCode, Fault, QueryId, WorkerId};

use super::{Output, Running, World};
use crate::{Event, LossCause, Outcome, StageId, TaskIndex};

/// It stays, and has room.
const GOOD_WORKER: &str = "worker-0";

#[derive(Default)]
pub(super) struct Hosts {
    pub(super) misbehave: bool,
    pub(super) paused: BTreeSet<WorkerId>,
    /// Reports of paused workers.
    pub(super) unsent: Vec<Event<Output>>,
    /// The task that the current event has restored last.
    pub(super) restored: Option<(QueryId, StageId, TaskIndex)>,
    /// Reader and holder.
    cuts: BTreeSet<(WorkerId, WorkerId)>,
    slow: BTreeSet<WorkerId>,
    full: BTreeSet<WorkerId>,
}

impl World {
    pub(super) fn spoil_host(&mut self) {
        let (worker, other) = (self.any_worker(), self.any_worker());
        let (peers, is_good) = (self.workers.keys().cloned().collect::<Vec<_>>(), worker.as_str() == GOOD_WORKER);
        match self.random.below(11) {
            0 | 1 => self.hosts.paused.extend([worker, other]),
            2 => self.hosts.cuts.extend([(worker, other)]),
            3 => self.hosts.cuts.extend(peers.into_iter().map(|peer| (peer, worker.clone()))),
            4 => self.hosts.cuts.extend(peers.into_iter().map(|peer| (worker.clone(), peer))),
            5 => self.hosts.slow.extend([worker]),
            6 if !is_good => self.hosts.full.extend([worker]),
            7 if !is_good => {
                self.event(Event::WorkerDraining { worker: worker.clone() });
                self.kill(&worker);
            }
            8 if !is_good && self.machine.attempts_on(&worker).next().is_none() => {
                self.workers.remove(&worker);
                self.running.retain(|running| running.launch.worker != worker);
                self.held.retain(|held| held.worker != worker);
                self.files.retain(|_, (holder, _)| *holder != worker);
                self.event(Event::WorkerLost { worker, cause: LossCause::GraceOver });
            }
            _ => self.join(),
        }
    }

    /// The leader hears from a worker, or notices that it does not.
    pub(super) fn watch_hosts(&mut self) {
        let worker = self.any_worker();
        if self.hosts.paused.contains(&worker) {
            self.tally.silences += 1;
            self.event(Event::WorkerSilent { worker });
            for query in self.machine.queries().map(|view| view.query).collect::<Vec<_>>() {
                self.event(Event::SilenceContinued { query });
            }
        } else {
            self.event(Event::WorkerHeard { worker });
        }
        if self.random.percent(5) {
            self.end_pauses();
        }
        let reasons = self.machine.workers().filter_map(|view| Some(view.exclusion?.reason()));
        self.tally.exclusions.extend(reasons);
        assert!(self.machine.workers().any(|view| !view.is_draining && view.exclusion.is_none()), "all are excluded");
    }

    pub(in super::super) fn end_pauses(&mut self) {
        self.in_flight.append(&mut self.hosts.unsent);
        for worker in mem::take(&mut self.hosts.paused) {
            self.event(Event::WorkerAnswered { worker });
        }
    }

    /// Whether this running attempt makes no progress now, because its host has a tenth of the speed.
    pub(super) fn lags(&mut self, index: usize) -> bool {
        let launch = self.running[index].launch.clone();
        let lags = self.hosts.slow.contains(&launch.worker) && self.random.percent(90);
        if lags && self.running.iter().any(|other| other.launch.attempt.is_beside(&launch.attempt)) {
            self.event(Event::AttemptOutrun { query: launch.attempt.query, attempt: launch.attempt.attempt });
        }
        lags
    }

    /// How its host or the network makes an attempt fail.
    pub(super) fn host_failure(&self, attempt: &Running) -> Option<Outcome<Output>> {
        let (reader, Hosts { paused, cuts, full, .. }) = (&attempt.launch.worker, &self.hosts);
        if full.contains(reader) {
            return Some(Outcome::FailedTransiently(Fault::new(ErrorClass::Resource, ErrorCode::DiskFull, "no space")));
        }
        let (producer, holder, _) = attempt.inputs.iter().find(|(_, holder, _)| {
            let is_away = paused.contains(reader) || paused.contains(holder) || !self.workers.contains_key(holder);
            holder != reader && (is_away || cuts.contains(&(reader.clone(), holder.clone())))
        })?;
        let fault = Fault::new(ErrorClass::Unavailable, ErrorCode::ShuffleFetch, "no connection");
        Some(Outcome::FetchFailed { producer: *producer, holder: holder.clone(), fault })
    }

    fn any_worker(&mut self) -> WorkerId {
        let index = self.random.index(self.workers.len());
        self.workers.keys().nth(index).unwrap().clone()
    }
}
