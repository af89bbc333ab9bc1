//! Workers that are silent, cut off, full or slow: what is held against them, and what follows for their outputs. Pure.
//!
//! A fetch fails seconds before the leader notices that its holder is silent or dead. So the holder is in doubt, and the readers
//! of its outputs wait. The failure counts as a cut between two workers only when the holder is heard afterwards.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::time::Duration;

use lake_proto::{QueryId, WorkerId};

use super::{Queries, Turn};
use crate::event::Action;
use crate::exclusion::{Symptom, Symptoms};
use crate::ids::Attempt;
use crate::query::Phase;

/// A holder that is not reported as silent for so long after a failed fetch counts as heard.
const MAX_DOUBT: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Health {
    symptoms: Symptoms,
    /// By holder.
    doubts: BTreeMap<WorkerId, Doubt>,
    /// Cores of the attempts that were outrun since their worker's last success.
    outrun_cores: BTreeMap<WorkerId, u32>,
    /// The message of each worker that has not reached a store since its last success.
    store_failures: BTreeMap<WorkerId, String>,
    /// The exclusions are to be decided again.
    pub(super) is_stale: bool,
    revision: u64,
}

#[derive(Debug)]
struct Doubt {
    until: Duration,
    readers: BTreeSet<WorkerId>,
}

impl Health {
    pub(super) fn due_at(&self) -> Option<Duration> {
        self.doubts.values().map(|doubt| doubt.until).chain(self.symptoms.due_at()).min()
    }

    pub(super) fn record(&mut self, now: Duration, symptom: Symptom, message: String) {
        self.symptoms.record(now, symptom, message);
        self.is_stale = true;
    }

    pub(super) fn fetch_failed(&mut self, now: Duration, reader: &WorkerId, holder: &WorkerId) {
        let first = Doubt { until: now.saturating_add(MAX_DOUBT), readers: BTreeSet::new() };
        self.doubts.entry(holder.clone()).or_insert(first).readers.insert(reader.clone());
    }

    pub(super) fn heard(&mut self, now: Duration, holder: &WorkerId) {
        for reader in self.doubts.remove(holder).into_iter().flat_map(|doubt| doubt.readers) {
            self.record(now, Symptom::Cut { reader, holder: holder.clone() }, String::new());
        }
    }

    /// This alone excludes nobody, because the store may be away for all.
    pub(super) fn store_failed(&mut self, worker: &WorkerId, message: String) {
        self.store_failures.insert(worker.clone(), message);
    }

    /// The worker has done a task that had failed on those in `tried`.
    pub(super) fn succeeded(&mut self, now: Duration, worker: &WorkerId, tried: BTreeSet<WorkerId>) {
        self.outrun_cores.remove(worker);
        if self.store_failures.remove(worker).is_some() {
            self.symptoms.forget(|symptom| matches!(symptom, Symptom::Store(same) if same == worker));
            self.is_stale = true;
        }
        for other in tried {
            if let Some(message) = self.store_failures.get(&other).cloned() {
                self.record(now, Symptom::Store(other), message);
            }
        }
    }

    /// A task found no room on any of these workers. That says more about the task, or its table's store, than about them.
    pub(super) fn clear_disks(&mut self, workers: &BTreeSet<WorkerId>) {
        self.symptoms.forget(|symptom| matches!(symptom, Symptom::Disk(worker) if workers.contains(worker)));
        self.is_stale = true;
    }

    pub(super) fn lose(&mut self, worker: &WorkerId) {
        self.drop_doubts(worker);
        self.outrun_cores.remove(worker);
        self.store_failures.remove(worker);
        self.symptoms.forget_worker(worker);
        self.is_stale = true;
    }

    fn drop_doubts(&mut self, worker: &WorkerId) {
        self.doubts.retain(|holder, doubt| {
            doubt.readers.remove(worker);
            holder != worker && !doubt.readers.is_empty()
        });
    }
}

impl<O> Queries<O> {
    /// Whether the next heartbeat of the worker is wanted, as [`crate::Event::WorkerHeard`].
    pub fn is_in_doubt(&self, worker: &WorkerId) -> bool {
        self.health.doubts.contains_key(worker)
    }

    /// Whether the worker neither drains, nor is silent or excluded.
    pub fn takes_tasks(&self, worker: &WorkerId) -> bool {
        self.fleet.placeable_cores(worker).is_some()
    }

    /// Whether the worker has given notice.
    pub fn is_draining(&self, worker: &WorkerId) -> bool {
        self.fleet.is_draining(worker)
    }

    /// The workers that the leader does not hear from.
    pub fn silent_workers(&self) -> impl Iterator<Item = &WorkerId> {
        self.fleet.silent().iter()
    }

    /// A number that grows whenever workers may have joined, drained, left, been excluded or been let in again.
    pub const fn fleet_revision(&self) -> u64 {
        self.health.revision
    }

    /// The workers whose outputs are kept, but not worth a fetch now.
    pub(super) fn awaited_holders(&self) -> BTreeSet<WorkerId> {
        self.fleet.silent().iter().chain(self.health.doubts.keys()).cloned().collect()
    }

    pub(super) fn worker_silent(&mut self, worker: &WorkerId) {
        if self.fleet.knows(worker) {
            self.bypass.begin_silence(self.clock.now, worker);
        }
        self.fleet.silence(worker);
        self.health.drop_doubts(worker);
        self.health.is_stale |= self.health.symptoms.due_at().is_some();
    }

    pub(super) fn worker_answered(&mut self, worker: &WorkerId, actions: &mut Vec<Action<O>>) {
        if !self.fleet.end_silence(worker) {
            return;
        }
        self.end_bypass(worker, actions);
        self.health.is_stale |= self.health.symptoms.due_at().is_some();
        for query in self.queries.values_mut() {
            if let Phase::Running(graph) = &mut query.phase {
                graph.silence_ended(worker);
            }
        }
    }

    /// One slow attempt among many may have met a slow store, so it takes half of a worker's cores to exclude it.
    pub(super) fn outrun(&mut self, id: &QueryId, attempt: Attempt) {
        let Some(booking) = self.ledger.get(id, attempt).cloned() else { return };
        let Some(Phase::Running(graph)) = self.find(id).map(|query| &query.phase) else { return };
        let Some(cores) = self.fleet.placeable_cores(&booking.worker) else { return };
        // It may have waited for any worker that was silent.
        if graph.has_met_any_silence(&self.fleet, attempt) {
            return;
        }
        let outrun = self.health.outrun_cores.entry(booking.worker.clone()).or_default();
        *outrun = outrun.saturating_add(booking.cores);
        if *outrun >= cores.div_ceil(2) {
            self.health.record(self.clock.now, Symptom::Slow(booking.worker), String::new());
        }
    }

    /// Decides the exclusions again where anything has changed, and gives up what the remaining workers cannot fetch.
    pub(super) fn review_exclusions(&mut self, actions: &mut Vec<Action<O>>) {
        let now = self.clock.now;
        let overdue = self.health.doubts.iter().filter(|(_, doubt)| doubt.until <= now);
        for holder in overdue.map(|(holder, _)| holder.clone()).collect::<Vec<_>>() {
            self.health.heard(now, &holder);
        }
        self.health.is_stale |= self.health.symptoms.expire(now);
        if !mem::take(&mut self.health.is_stale) {
            return;
        }
        self.health.revision += 1;
        self.fleet.exclude(&self.health.symptoms);
        let turns: Vec<Turn> = self.queries.keys().copied().collect();
        for holder in self.fleet.unreachable().clone() {
            for turn in &turns {
                let Some(query) = self.queries.get_mut(turn) else { continue };
                let Phase::Running(graph) = &mut query.phase else { continue };
                for attempt in graph.give_up_outputs(&holder) {
                    actions.extend(self.ledger.cancel(&query.id, attempt));
                }
                self.restart_readers(*turn, actions);
            }
        }
    }
}
