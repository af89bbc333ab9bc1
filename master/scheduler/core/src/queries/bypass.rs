//! Going on without a worker that stays silent, before it counts as lost. Pure.
//!
//! Its map outputs are made again elsewhere, but not given up: when it answers, those that have no replacement yet count again.
//! So only stages take part whose attempts all give the same rows.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lake_proto::{QueryId, WorkerId};

use super::Queries;
use crate::event::Action;
use crate::query::{Phase, Query};

/// Readers that wait for the worker then give up their cores and their progress, which a short pause is not worth.
const BYPASS_DELAY: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Bypass {
    silent_since: BTreeMap<WorkerId, Duration>,
    workers: BTreeSet<WorkerId>,
}

impl Bypass {
    pub(super) fn begin_silence(&mut self, now: Duration, worker: &WorkerId) {
        self.silent_since.entry(worker.clone()).or_insert(now);
    }

    pub(super) fn forget(&mut self, worker: &WorkerId) {
        self.silent_since.remove(worker);
        self.workers.remove(worker);
    }
}

impl<O> Queries<O> {
    /// The silent workers whose outputs are made again elsewhere. No reader should wait for them.
    pub const fn bypassed_workers(&self) -> &BTreeSet<WorkerId> {
        &self.bypass.workers
    }

    pub(super) fn bypass_silent_workers(&mut self, id: &QueryId) {
        let awaited = self.awaited_holders();
        let query = self.turns.get(id).and_then(|turn| self.queries.get_mut(turn));
        let Some(Query { phase: Phase::Running(graph), .. }) = query else { return };
        // Work that is needed in any case comes first.
        if self.fleet.placeable().next().is_none() || !graph.launchable(&awaited).is_empty() {
            return;
        }
        for (worker, since) in &self.bypass.silent_since {
            if self.clock.now.saturating_sub(*since) >= BYPASS_DELAY && graph.bypass(worker) {
                self.bypass.workers.insert(worker.clone());
            }
        }
    }

    /// The worker answers again.
    pub(super) fn end_bypass(&mut self, worker: &WorkerId, actions: &mut Vec<Action<O>>) {
        self.bypass.forget(worker);
        // Workers that were cut off together come back within moments of each other.
        for since in self.bypass.silent_since.values_mut() {
            *since = self.clock.now;
        }
        for query in self.queries.values_mut() {
            let Phase::Running(graph) = &mut query.phase else { continue };
            for (id, stage) in &mut graph.stages {
                for (task, superseded) in stage.restore_outputs(worker) {
                    actions.push(Action::Restored { query: query.id.clone(), stage: *id, task });
                    actions.extend(superseded.into_iter().filter_map(|attempt| self.ledger.cancel(&query.id, attempt)));
                }
            }
        }
    }
}
