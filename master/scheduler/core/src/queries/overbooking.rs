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
/// Bounds the work of an event in a large cluster. Later events overbook further workers.
const MAX_WORKERS_PER_EVENT: usize = 64;

impl<O> Queries<O> {
    /// Launches the tasks of short queries that have found no free core.
    pub(super) fn overbook(&mut self, round: &mut Round, actions: &mut Vec<Action<O>>) {
        let interactive = self.queries.iter().take_while(|(turn, _)| !turn.is_batch);
        let short = interactive.filter(|(_, query)| self.is_short_and_waiting(query));
        let turns: Vec<Turn> = short.map(|(turn, _)| *turn).collect();
        // Free cores may be left while a stage is sized, and the answer begins another round.
        if turns.is_empty() || matches!(actions.last(), Some(Action::SizeStage { .. })) {
            return;
        }
        self.refresh_free_cores(round);
        let full = round.full_of_batch().iter().filter(|worker| self.can_overbook(worker));
        let mut extra = Round::overbooking(full.take(MAX_WORKERS_PER_EVENT));
        self.launch_queries(turns, &mut extra, actions);
    }

    fn is_short_and_waiting(&self, query: &Query<O>) -> bool {
        self.clock.now.saturating_sub(query.submitted_at) < MAX_SHORT_QUERY_AGE && !waiting_stages(query).is_empty()
    }

    /// Trap: beside the task of another interactive query, short queries could keep a worker full for ever, and jobs would starve.
    fn can_overbook(&self, worker: &WorkerId) -> bool {
        self.ledger.on_worker(worker).all(|(attempt, booking)| self.is_batch_without_memory_failure(&attempt, booking))
    }

    /// A task that has run out of memory needs all that its worker has.
    fn is_batch_without_memory_failure(&self, attempt: &AttemptRef, booking: &Booking) -> bool {
        let Some(turn) = self.turns.get(&attempt.query).filter(|turn| turn.is_batch) else { return false };
        let Some(Query { phase: Phase::Running(graph), .. }) = self.queries.get(turn) else { return true };
        graph.stages.get(&booking.stage).is_none_or(|stage| stage.memory_failures(booking.task) == 0)
    }
}
