//! Which outputs of a draining worker are copied to which peer, as in Spark's decommissioning. Pure.
//!
//! An output has one holder at any moment. It changes when a peer reports a whole copy of the attempt that still counts.
//! The attempt stays the same, so nothing that has read the output runs again. A handover that fails changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use lake_proto::{QueryId, WorkerId};

use crate::fleet::Fleet;
use crate::ids::{Attempt, AttemptRef};

/// Copies from one worker at once. With few, a short notice ends with some whole outputs instead of many parts.
const MAX_COPIES: usize = 4;
/// Peers that are asked for one output. After them it stays where it is.
const MAX_TRIES: usize = 3;

/// One output that a peer is to copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Handover {
    /// The attempt that wrote it.
    pub output: AttemptRef,
    /// The worker that drains.
    pub source: WorkerId,
    /// The peer.
    pub target: WorkerId,
}

/// What is under way, and how earlier copies went. Empty while no draining worker has a needed output.
#[derive(Debug, Default)]
pub(crate) struct Handovers {
    running: BTreeMap<(QueryId, Attempt), Handover>,
    failed: BTreeMap<AttemptRef, BTreeSet<WorkerId>>,
    targets: BTreeMap<WorkerId, Load>,
}

/// The peer with the least one is asked first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Load {
    failed: u32,
    started: u32,
}

impl Handovers {
    /// The copies to begin now. `outputs` are all needed outputs on draining workers, with their holders.
    pub(crate) fn start(&mut self, outputs: BTreeMap<AttemptRef, &WorkerId>, fleet: &Fleet) -> Vec<Handover> {
        if outputs.is_empty() {
            *self = Self::default();
        }
        self.failed.retain(|output, _| outputs.contains_key(output));
        self.running
            .retain(|_, copy| outputs.contains_key(&copy.output) && fleet.placeable_cores(&copy.target).is_some());
        let mut copies: BTreeMap<WorkerId, usize> = BTreeMap::new();
        for copy in self.running.values() {
            *copies.entry(copy.source.clone()).or_default() += 1;
        }
        let mut started = Vec::new();
        for (output, source) in outputs {
            let (key, copies) = ((output.query.clone(), output.attempt), copies.entry(source.clone()).or_default());
            if *copies >= MAX_COPIES || self.running.contains_key(&key) || fleet.silent().contains(source) {
                continue;
            }
            let Some(target) = self.target(&output, fleet) else { continue };
            *copies += 1;
            self.targets.entry(target.clone()).or_default().started += 1;
            let handover = Handover { output, source: source.clone(), target };
            self.running.insert(key, handover.clone());
            started.push(handover);
        }
        started
    }

    /// Takes the copy out; `None` unless `target` is waited for.
    pub(crate) fn end(&mut self, target: &WorkerId, query: &QueryId, attempt: Attempt) -> Option<Handover> {
        let key = (query.clone(), attempt);
        self.running.get(&key).filter(|copy| copy.target == *target)?;
        self.running.remove(&key)
    }

    pub(crate) fn count_failure(&mut self, copy: Handover) {
        self.targets.entry(copy.target.clone()).or_default().failed += 1;
        self.failed.entry(copy.output).or_default().insert(copy.target);
    }

    pub(crate) fn running(&self) -> impl Iterator<Item = &Handover> {
        self.running.values()
    }

    fn target(&self, output: &AttemptRef, fleet: &Fleet) -> Option<WorkerId> {
        let failed = self.failed.get(output);
        if failed.is_some_and(|failed| failed.len() >= MAX_TRIES) {
            return None;
        }
        // In a rolling restart the newest workers stay longest.
        let peers = fleet.newest().into_iter().filter(|peer| failed.is_none_or(|failed| !failed.contains(*peer)));
        peers.min_by_key(|peer| self.targets.get(*peer).copied().unwrap_or_default()).cloned()
    }
}
