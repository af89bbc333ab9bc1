//! Handovers, as the edge asks for them and reports their ends. Pure.

use std::collections::{BTreeMap, BTreeSet};

use lake_proto::{QueryId, WorkerId};

use super::Queries;
use crate::handover::Handover;
use crate::ids::{Attempt, AttemptRef};
use crate::query::Phase;

impl<O> Queries<O> {
    /// The copies to begin now. While a worker drains this looks at every output, so it is no part of each event.
    pub fn start_handovers(&mut self) -> Vec<Handover> {
        let draining: BTreeSet<&WorkerId> =
            self.fleet.iter().filter(|(_, worker)| worker.is_draining).map(|(id, _)| id).collect();
        let mut outputs = BTreeMap::new();
        for query in self.queries.values().filter(|_| !draining.is_empty()) {
            let Phase::Running(graph) = &query.phase else { continue };
            let demanded = graph.demanded();
            for (id, stage) in graph.stages.iter().filter(|(id, _)| demanded.contains(*id)) {
                for (task, attempt, holder) in stage.files().filter(|(_, _, holder)| draining.contains(holder)) {
                    outputs.insert(AttemptRef { query: query.id.clone(), stage: *id, task, attempt }, holder);
                }
            }
        }
        self.handovers.start(outputs, &self.fleet)
    }

    /// The copies whose end is not known.
    pub fn handovers(&self) -> impl Iterator<Item = &Handover> {
        self.handovers.running()
    }

    /// `target` has a whole copy. Returns whether it has become the holder: then readers are to be notified, and
    /// [`crate::Event::TimePassed`] launches those that have waited for the old holder.
    pub fn handover_done(&mut self, target: &WorkerId, query: &QueryId, attempt: Attempt) -> bool {
        let Some(copy) = self.handovers.end(target, query, attempt) else { return false };
        if self.fleet.placeable_cores(target).is_none() {
            return false;
        }
        let query = self.turns.get(query).and_then(|turn| self.queries.get_mut(turn));
        let Some(Phase::Running(graph)) = query.map(|query| &mut query.phase) else { return false };
        let stage = graph.stages.get_mut(&copy.output.stage);
        stage.is_some_and(|stage| stage.move_output(copy.output.task, attempt, copy.target))
    }

    /// `target` has no copy: its disk is full, or it could not fetch the files.
    pub fn handover_failed(&mut self, target: &WorkerId, query: &QueryId, attempt: Attempt) {
        if let Some(copy) = self.handovers.end(target, query, attempt) {
            self.handovers.count_failure(copy);
        }
    }
}
