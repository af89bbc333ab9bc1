//! What it does to a query when a worker is silent, out of reach or lost. Pure.

use std::collections::BTreeSet;

use lake_proto::{ErrorClass, WorkerId};

use super::Graph;
use crate::fleet::Fleet;
use crate::ids::{Attempt, StageId, TaskIndex};
use crate::losses::{Loss, MAX_LOSSES_IN_A_ROW, MAX_TASK_LOSSES, SUSPICIOUS_LOSSES};
use crate::retry::{self, Clock, Verdict};

impl<O> Graph<O> {
    /// The worker is gone with what it ran and held. The tasks that it ran.
    pub(crate) fn worker_lost(&mut self, worker: &WorkerId) -> BTreeSet<(StageId, TaskIndex)> {
        let mut ran = BTreeSet::new();
        for (id, stage) in &mut self.stages {
            ran.extend(stage.lose_running(worker).into_iter().map(|(task, _)| (*id, task)));
            // Outputs that nobody needs now may be needed after the next loss, so they are given up as well; they
            // are made again only if that happens.
            stage.lose_held(worker);
        }
        ran
    }

    /// Counts a loss against the tasks that ran on the worker.
    pub(crate) fn count_loss(&mut self, clock: Clock, fleet: &Fleet, loss: &Loss) -> Verdict {
        self.losses.record(loss.clone());
        // Without a worker for its last chance, a suspect would end as one that has waited for workers.
        let limit = if fleet.staying().next().is_some() { MAX_LOSSES_IN_A_ROW } else { SUSPICIOUS_LOSSES };
        for &(id, task) in &loss.tasks {
            let Some(stage) = self.stages.get_mut(&id) else { continue };
            let (workers, in_a_row) = (self.losses.workers((id, task)), self.losses.in_a_row((id, task)));
            if in_a_row >= limit || workers.len() >= MAX_TASK_LOSSES {
                return Err(retry::kills_workers(&retry::named(id, &stage.operators), task, &workers));
            }
            let in_a_row = u32::try_from(in_a_row).unwrap_or(u32::MAX);
            stage.hold_back(task, clock.again_at(in_a_row, ErrorClass::Unavailable));
            if workers.len() >= SUSPICIOUS_LOSSES {
                stage.suspect(task);
            }
        }
        Ok(())
    }

    pub(crate) fn has_lost_a_worker(&self, stage: StageId, task: TaskIndex) -> bool {
        !self.losses.workers((stage, task)).is_empty()
    }

    /// Others cannot fetch from the worker: what it holds for them, or is making, is made elsewhere. The attempts that ran.
    pub(crate) fn give_up_outputs(&mut self, worker: &WorkerId) -> Vec<Attempt> {
        let mut superseded = Vec::new();
        for (id, stage) in &mut self.stages {
            for task in stage.lose_held(worker) {
                stage.keep_off(task, worker);
            }
            // Most results are in their reports.
            if *id != self.result {
                superseded.extend(stage.lose_running(worker).into_iter().map(|(_, attempt)| attempt));
            }
        }
        superseded
    }

    /// Has the worker's map outputs made again, if some are needed and all of these would get the same rows. Whether it is so.
    pub(crate) fn bypass(&mut self, worker: &WorkerId) -> bool {
        let mut repeatable = BTreeSet::new();
        // Producers have smaller numbers, so they are decided before their consumers.
        for (id, stage) in self.stages.range(..self.result) {
            if stage.is_repeatable && stage.inputs.is_subset(&repeatable) {
                repeatable.insert(*id);
            }
        }
        let mut needed = self.demanded();
        needed.retain(|id| *id != self.result && self.stages.get(id).is_some_and(|stage| stage.is_held_by(worker)));
        if needed.is_empty() || !needed.is_subset(&repeatable) {
            return false;
        }
        for (id, stage) in &mut self.stages {
            if repeatable.contains(id) {
                stage.bypass_outputs(worker);
            }
        }
        true
    }

    /// The result is made on one of these workers only when there is no other.
    pub(crate) fn keep_result_off(&mut self, workers: &BTreeSet<WorkerId>) {
        let Some(stage) = self.stages.get_mut(&self.result) else { return };
        for task in (0..).map(TaskIndex).take(stage.len()) {
            workers.iter().for_each(|worker| stage.keep_off(task, worker));
        }
    }

    /// Whether the stage reads an output that one of these workers holds.
    pub(crate) fn reads_from(&self, id: StageId, holders: &BTreeSet<WorkerId>) -> bool {
        let inputs = self.stages.get(&id).filter(|_| !holders.is_empty()).into_iter().flat_map(|stage| &stage.inputs);
        let mut outputs = inputs.filter_map(|input| self.stages.get(input)).flat_map(|input| input.outputs());
        outputs.any(|(_, _, holder, _)| holders.contains(holder))
    }

    pub(crate) fn silence_ended(&mut self, worker: &WorkerId) {
        self.after_silence.insert(worker.clone(), Attempt(self.next_attempt));
    }

    /// Whether the worker was silent at any time since the attempt's launch.
    pub(crate) fn has_met_silence(&self, fleet: &Fleet, worker: &WorkerId, attempt: Attempt) -> bool {
        fleet.silent().contains(worker) || self.after_silence.get(worker).is_some_and(|first| attempt < *first)
    }

    pub(crate) fn has_met_any_silence(&self, fleet: &Fleet, attempt: Attempt) -> bool {
        !fleet.silent().is_empty() || self.after_silence.values().any(|first| attempt < *first)
    }
}
