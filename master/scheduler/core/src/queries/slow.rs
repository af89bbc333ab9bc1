//! Attempts that take long: second ones beside them, and their end when they take too long. Pure.

use std::mem;
use std::time::Duration;

use lake_proto::QueryId;

use super::{Queries, Turn};
use crate::event::{Action, Launch};
use crate::ids::{Attempt, AttemptRef};
use crate::placement::Round;
use crate::query::{Phase, Query};

impl<O> Queries<O> {
    /// Starts second attempts beside those that straggle.
    pub(super) fn speculate(
        &mut self,
        id: &QueryId,
        attempts: &[Attempt],
        round: &mut Round,
        actions: &mut Vec<Action<O>>,
    ) {
        let Some(turn) = self.turns.get(id).copied() else { return };
        self.open_cores_for(turn, round);
        let largest = round.largest();
        let awaited = self.awaited_holders();
        let query = self.queries.get_mut(&turn);
        let Some(Query { app, phase: Phase::Running(graph), .. }) = query else { return };
        let cap = self.applications.get(app).and_then(|application| application.cores_cap).unwrap_or(u32::MAX);
        for slow in attempts {
            let Some(booking) = self.ledger.get(id, *slow) else { continue };
            let (stage_id, task) = (booking.stage, booking.task);
            let Some(avoid) = graph.avoid_beside(*slow, booking) else { continue };
            let Some(stage) = graph.stages.get(&stage_id) else { continue };
            let pool = self.ledger.shares.pool(app);
            let cores = stage.task_cores(task).min(largest).min(cap).min(pool.max_cores.unwrap_or(u32::MAX));
            if self.ledger.used_by(app).saturating_add(cores) > cap
                || !self.ledger.shares.has_room(pool, cores)
                || graph.reads_from(stage_id, &awaited)
            {
                continue;
            }
            let Some(worker) = round.place_elsewhere(cores, &avoid) else { continue };
            let attempt = graph.next_attempt();
            if let Some(stage) = graph.stages.get_mut(&stage_id) {
                stage.start_beside(task, attempt, worker.clone());
            }
            let attempt = AttemptRef { query: id.clone(), stage: stage_id, task, attempt };
            self.ledger.book(&attempt, &worker, app, cores);
            actions.push(Action::Launch(Launch { attempt, worker, cores }));
        }
    }

    pub(super) fn note_severe_stragglers(&mut self, id: &QueryId, attempts: Vec<Attempt>) {
        let query = self.turns.get(id).and_then(|turn| self.queries.get_mut(turn));
        if let Some(Query { phase: Phase::Running(graph), .. }) = query {
            graph.severe_stragglers = attempts;
        }
    }

    /// Starts the second attempts that go before the query's waiting tasks.
    pub(super) fn speculate_early(&mut self, turn: Turn, round: &mut Round, actions: &mut Vec<Action<O>>) {
        let Some(Query { id, phase: Phase::Running(graph), .. }) = self.queries.get_mut(&turn) else { return };
        if !graph.severe_stragglers.is_empty() {
            let (id, attempts) = (id.clone(), mem::take(&mut graph.severe_stragglers));
            self.speculate(&id, &attempts, round, actions);
        }
    }

    /// Gives an attempt up that runs longer than it may.
    pub(super) fn overdue(&mut self, id: &QueryId, attempt: Attempt, limit: Duration, actions: &mut Vec<Action<O>>) {
        let Some(booking) = self.ledger.get(id, attempt).cloned() else { return };
        let Some(turn) = self.turns.get(id).copied() else { return };
        let Some(Phase::Running(graph)) = self.queries.get_mut(&turn).map(|query| &mut query.phase) else { return };
        match graph.overdue(self.clock, attempt, &booking, limit) {
            None => {}
            Some(Err(fault)) => self.fail(turn, fault, actions),
            Some(Ok(())) => actions.extend(self.ledger.cancel(id, attempt)),
        }
    }
}
