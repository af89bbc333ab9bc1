//! The end of an attempt: whom a failure is held against, and what follows for the query. Pure.

use lake_proto::{ErrorClass, ErrorCode, Fault, QueryId, WorkerId};

use super::Queries;
use crate::event::{Action, Kept, Outcome};
use crate::exclusion::Symptom;
use crate::fleet::Fleet;
use crate::ids::Attempt;
use crate::ledger::Booking;
use crate::query::{Graph, Phase};

/// Workers on which a task may find no room before that counts against the task.
const MAX_BAD_DISKS: usize = 8;

impl<O> Queries<O> {
    pub(super) fn attempt_ended(
        &mut self,
        worker: &WorkerId,
        id: &QueryId,
        attempt: Attempt,
        outcome: Outcome<O>,
        actions: &mut Vec<Action<O>>,
    ) {
        // What holds no cores has been reported before, or was lost with its worker.
        let Some(booking) = self.ledger.release(id, attempt, worker) else { return };
        let Some(turn) = self.turns.get(id).copied() else { return };
        self.judge_workers(id, attempt, &booking, &outcome);
        let Some(query) = self.queries.get_mut(&turn) else { return };
        let Phase::Running(graph) = &mut query.phase else { return self.retire_if_idle(turn, actions) };
        if is_blameless(&self.fleet, graph, attempt, &booking, &outcome) {
            if let Some(stage) = graph.stages.get_mut(&booking.stage) {
                stage.reopen(booking.task, attempt);
                if matches!(&outcome, Outcome::FailedTransiently(fault) if is_of_disk(fault)) {
                    stage.keep_off(booking.task, worker);
                }
            }
            return;
        }
        let rival = graph.rival(attempt, &booking);
        match graph.attempt_ended(self.clock, attempt, &booking, outcome) {
            Err(fault) => {
                let tried = graph.stages.get(&booking.stage).and_then(|stage| stage.avoid(booking.task));
                if let Some(tried) = tried.filter(|_| is_of_disk(&fault)) {
                    self.health.clear_disks(tried);
                }
                self.fail(turn, fault, actions);
            }
            Ok(()) if graph.is_finished() => self.finish(turn, actions),
            Ok(()) => {
                // The task is done without it.
                let beaten = rival.filter(|rival| !graph.awaits(booking.stage, booking.task, *rival));
                actions.extend(beaten.and_then(|beaten| self.ledger.cancel(id, beaten)));
                self.restart_readers(turn, actions);
            }
        }
    }

    /// Takes note of what the outcome says about the workers that had a part in it.
    fn judge_workers(&mut self, id: &QueryId, attempt: Attempt, booking: &Booking, outcome: &Outcome<O>) {
        let Some(Phase::Running(graph)) = self.find(id).map(|query| &query.phase) else { return };
        if !graph.awaits(booking.stage, booking.task, attempt) {
            return;
        }
        let (now, worker) = (self.clock.now, &booking.worker);
        match outcome {
            Outcome::Done { .. } => {
                let tried = graph.stages.get(&booking.stage).and_then(|stage| stage.avoid(booking.task)).cloned();
                self.health.succeeded(now, worker, tried.unwrap_or_default());
            }
            // A connection to a store that is refused or has no route fails as `io`.
            Outcome::FailedTransiently(fault) if matches!(fault.kind(), ErrorCode::Store | ErrorCode::Io) => {
                self.health.store_failed(worker, fault.message.clone());
            }
            Outcome::FailedTransiently(fault) if is_of_disk(fault) => {
                self.health.record(now, Symptom::Disk(worker.clone()), fault.message.clone());
            }
            // This may come before the notice, and a worker that is stopped at once gives none.
            Outcome::FailedTransiently(fault) if fault.kind() == ErrorCode::WorkerStopping => {
                self.fleet.drain(worker);
                self.health.is_stale = true;
            }
            Outcome::FetchFailed { holder, .. } => {
                let is_cut = !outcome.is_input_missing(worker) && self.fleet.knows(holder);
                if is_cut && !is_blameless(&self.fleet, graph, attempt, booking, outcome) {
                    self.health.fetch_failed(now, worker, holder);
                }
            }
            Outcome::Failed(_) | Outcome::FailedTransiently(_) | Outcome::Cancelled => {}
        }
    }
}

/// Whether the task simply runs again, because the state of a worker explains why the attempt was of no use.
fn is_blameless<O>(fleet: &Fleet, graph: &Graph<O>, attempt: Attempt, booking: &Booking, outcome: &Outcome<O>) -> bool {
    let worker = &booking.worker;
    let was_silent = |worker: &WorkerId| graph.has_met_silence(fleet, worker, attempt);
    let was_away = || fleet.is_draining(worker) || was_silent(worker);
    match outcome {
        Outcome::Done { kept, .. } => *kept == Kept::OnWorker && fleet.unreachable().contains(worker),
        Outcome::Failed(_) => false,
        Outcome::FailedTransiently(fault) if is_of_disk(fault) => {
            let tried = graph.stages.get(&booking.stage).and_then(|stage| stage.avoid(booking.task));
            tried.is_some_and(|tried| {
                let has_others = fleet.staying().any(|other| other != worker && !tried.contains(other));
                has_others && !tried.contains(worker) && tried.len() < MAX_BAD_DISKS
            })
        }
        Outcome::FailedTransiently(fault) => fault.class == ErrorClass::Unavailable && was_away(),
        Outcome::Cancelled => was_away(),
        Outcome::FetchFailed { holder, .. } => {
            !outcome.is_input_missing(worker) && (was_silent(worker) || was_silent(holder))
        }
    }
}

fn is_of_disk(fault: &Fault) -> bool {
    matches!(fault.kind(), ErrorCode::DiskFull | ErrorCode::WorkDir)
}
