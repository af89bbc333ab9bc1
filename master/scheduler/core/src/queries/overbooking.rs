//! One task of a short interactive query beyond the cores of a worker that jobs have filled. Pure.
//!
//! Otherwise each stage of the query would wait for the end of a job's task, however long that takes.

use std::time::Duration;

use lake_proto::WorkerId;

use super::demand::waiting_stages;
use super::{Queries, Turn};
use crate::event::Action;
use crate::ids::AttemptRef;
use crate::ledger::Booking;
use crate::placement::Round;
use crate::query::{Phase, Query};

/// An older query gets only its share, so that it cannot undo the weights of pools.
const MAX_SHORT_QUERY_AGE: Duration = Duration::from_secs(5);

impl<O> Queries<O> {
    /// Launches the tasks of short queries that have found no free core.
    pub(super) fn overbook(&mut self, actions: &mut Vec<Action<O>>) {
        let interactive = self.queries.iter().take_while(|(turn, _)| !turn.is_batch);
        let short = interactive.filter(|(_, query)| self.is_short_and_waiting(query));
        let turns: Vec<Turn> = short.map(|(turn, _)| *turn).collect();
        // Free cores may be left while a stage is sized, and the answer begins another round.
        if turns.is_empty() || matches!(actions.last(), Some(Action::SizeStage { .. })) {
            return;
        }
        let full = self.fleet.placeable().filter(|(id, worker)| self.can_overbook(id, worker.cores));
        let mut round = Round::overbooking(full.map(|(id, _)| id));
        self.launch_queries(turns, &mut round, actions);
    }

    fn is_short_and_waiting(&self, query: &Query<O>) -> bool {
        self.clock.now.saturating_sub(query.submitted_at) < MAX_SHORT_QUERY_AGE && !waiting_stages(query).is_empty()
    }

    /// Trap: beside the task of another interactive query, short queries could keep a worker full for ever, and jobs would starve.
    fn can_overbook(&self, worker: &WorkerId, cores: u32) -> bool {
        self.ledger.used_on(worker) == cores
            && self.ledger.on_worker(worker).all(|(attempt, booking)| self.is_plain_batch_task(&attempt, booking))
    }

    /// A task that has run out of memory needs all that its worker has.
    fn is_plain_batch_task(&self, attempt: &AttemptRef, booking: &Booking) -> bool {
        let Some(turn) = self.turns.get(&attempt.query).filter(|turn| turn.is_batch) else { return false };
        let Some(Query { phase: Phase::Running(graph), .. }) = self.queries.get(turn) else { return true };
        graph.stages.get(&booking.stage).is_none_or(|stage| stage.memory_failures(booking.task) == 0)
    }
}
