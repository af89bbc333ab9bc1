//! The workers that tasks can be placed on. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use lake_proto::WorkerId;

use crate::exclusion::{Exclusion, Symptoms};

#[derive(Debug, Clone, Copy)]
pub(crate) struct Worker {
    pub(crate) cores: u32,
    /// It takes no new tasks.
    pub(crate) is_draining: bool,
    /// Grows in the order in which workers join.
    number: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Fleet {
    workers: BTreeMap<WorkerId, Worker>,
    joined: u64,
    silent: BTreeSet<WorkerId>,
    excluded: BTreeMap<WorkerId, Exclusion>,
    unreachable: BTreeSet<WorkerId>,
    changed: BTreeSet<WorkerId>,
}

impl Fleet {
    pub(crate) fn join(&mut self, worker: WorkerId, cores: u32, is_draining: bool) {
        self.changed.insert(worker.clone());
        self.workers.entry(worker).or_insert(Worker { cores: cores.max(1), is_draining, number: self.joined });
        self.joined += 1;
    }

    pub(crate) fn drain(&mut self, worker: &WorkerId) {
        self.changed.insert(worker.clone());
        if let Some(worker) = self.workers.get_mut(worker) {
            worker.is_draining = true;
        }
    }

    pub(crate) fn silence(&mut self, worker: &WorkerId) {
        if self.knows(worker) {
            self.changed.insert(worker.clone());
            self.silent.insert(worker.clone());
        }
    }

    /// Whether it was silent.
    pub(crate) fn end_silence(&mut self, worker: &WorkerId) -> bool {
        self.changed.insert(worker.clone());
        self.silent.remove(worker)
    }

    /// Replaces the exclusions by those that follow from the symptoms.
    pub(crate) fn exclude(&mut self, symptoms: &Symptoms) {
        self.changed.extend(mem::take(&mut self.excluded).into_keys());
        // So that a join does not look at all workers of a healthy cluster.
        if symptoms.due_at().is_some() {
            self.excluded = symptoms.exclusions(self.staying().collect(), &self.silent);
        }
        self.changed.extend(self.excluded.keys().cloned());
        let cuts = symptoms.cuts().filter(|(reader, _)| !self.is_draining(reader) && self.exclusion(reader).is_none());
        self.unreachable = cuts.map(|(_, holder)| holder.clone()).collect();
    }

    /// Whether it was known.
    pub(crate) fn lose(&mut self, worker: &WorkerId) -> bool {
        self.changed.insert(worker.clone());
        self.silent.remove(worker);
        self.workers.remove(worker).is_some()
    }

    /// The workers that may have changed since the last call.
    pub(crate) fn take_changed(&mut self) -> BTreeSet<WorkerId> {
        mem::take(&mut self.changed)
    }

    /// The cores of a worker that takes new tasks.
    pub(crate) fn placeable_cores(&self, worker: &WorkerId) -> Option<u32> {
        let is_fit = !self.silent.contains(worker) && !self.excluded.contains_key(worker);
        self.workers.get(worker).filter(|worker| is_fit && !worker.is_draining).map(|worker| worker.cores)
    }

    pub(crate) fn knows(&self, worker: &WorkerId) -> bool {
        self.workers.contains_key(worker)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&WorkerId, &Worker)> {
        self.workers.iter()
    }

    /// Those that take new tasks.
    pub(crate) fn placeable(&self) -> impl Iterator<Item = (&WorkerId, &Worker)> {
        self.workers.iter().filter(|(id, _)| self.placeable_cores(id).is_some())
    }

    /// Those that take new tasks, the one that joined last first.
    pub(crate) fn newest(&self) -> Vec<&WorkerId> {
        let mut workers: Vec<_> = self.placeable().collect();
        workers.sort_by_key(|(_, worker)| worker.number);
        workers.into_iter().rev().map(|(id, _)| id).collect()
    }

    /// Those that take new tasks, or will after a silence or an exclusion.
    pub(crate) fn staying(&self) -> impl Iterator<Item = &WorkerId> {
        self.workers.iter().filter(|(_, worker)| !worker.is_draining).map(|(id, _)| id)
    }

    pub(crate) fn is_draining(&self, worker: &WorkerId) -> bool {
        self.workers.get(worker).is_some_and(|worker| worker.is_draining)
    }

    pub(crate) const fn silent(&self) -> &BTreeSet<WorkerId> {
        &self.silent
    }

    pub(crate) fn exclusion(&self, worker: &WorkerId) -> Option<&Exclusion> {
        self.excluded.get(worker)
    }

    /// Those from which a worker that gets tasks cannot fetch. Each of them is excluded or drains.
    pub(crate) const fn unreachable(&self) -> &BTreeSet<WorkerId> {
        &self.unreachable
    }
}
