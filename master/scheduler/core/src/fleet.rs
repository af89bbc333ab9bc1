//! The workers that tasks can be placed on. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use lake_proto::WorkerId;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Worker {
    pub(crate) cores: u32,
    /// It takes no new tasks.
    pub(crate) is_draining: bool,
    pub(crate) is_silent: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Fleet {
    workers: BTreeMap<WorkerId, Worker>,
    changed: BTreeSet<WorkerId>,
}

impl Fleet {
    pub(crate) fn join(&mut self, worker: WorkerId, cores: u32, is_draining: bool) {
        self.changed.insert(worker.clone());
        self.workers.entry(worker).or_insert(Worker { cores: cores.max(1), is_draining, is_silent: false });
    }

    pub(crate) fn drain(&mut self, worker: &WorkerId) {
        self.changed.insert(worker.clone());
        if let Some(worker) = self.workers.get_mut(worker) {
            worker.is_draining = true;
        }
    }

    pub(crate) fn set_silent(&mut self, worker: &WorkerId, is_silent: bool) {
        self.changed.insert(worker.clone());
        if let Some(worker) = self.workers.get_mut(worker) {
            worker.is_silent = is_silent;
        }
    }

    /// Whether it was known.
    pub(crate) fn lose(&mut self, worker: &WorkerId) -> bool {
        self.changed.insert(worker.clone());
        self.workers.remove(worker).is_some()
    }

    /// The workers that may have changed since the last call.
    pub(crate) fn take_changed(&mut self) -> BTreeSet<WorkerId> {
        mem::take(&mut self.changed)
    }

    /// The cores of a worker that takes new tasks.
    pub(crate) fn placeable_cores(&self, worker: &WorkerId) -> Option<u32> {
        self.workers.get(worker).filter(|worker| !worker.is_draining && !worker.is_silent).map(|worker| worker.cores)
    }

    pub(crate) fn knows(&self, worker: &WorkerId) -> bool {
        self.workers.contains_key(worker)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&WorkerId, &Worker)> {
        self.workers.iter()
    }

    /// Those that take new tasks.
    pub(crate) fn placeable(&self) -> impl Iterator<Item = (&WorkerId, &Worker)> {
        self.workers.iter().filter(|(_, worker)| !worker.is_draining)
    }
}
