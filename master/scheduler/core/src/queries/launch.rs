//! Gives free cores to tasks, one task at a time, to the query that is furthest below its share. Pure.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use lake_proto::pools::Pool;
use lake_proto::{AppId, WorkerId};

use super::{Queries, Turn};
use crate::event::{Action, Launch, Sizing};
use crate::ids::{AttemptRef, StageId, TaskIndex};
use crate::placement::Round;
use crate::query::Phase;

/// How far a round has come through the tasks of a query.
struct Cursor {
    turn: Turn,
    pool: Arc<Pool>,
    /// It ranks as if its job had no core, so that it reserves a worker before younger jobs of its owner take from that.
    needs_reservation: bool,
    stages: Option<Vec<StageId>>,
    last: Option<(StageId, TaskIndex)>,
}

enum Step {
    Launched,
    /// The query takes nothing more in this round.
    Exhausted,
    /// Nor does its pool, where smaller tasks would starve one of several cores.
    PoolFull,
    /// The answer begins another round.
    AwaitsSizing,
}

impl<O> Queries<O> {
    pub(super) fn launch(&mut self, round: &mut Round, actions: &mut Vec<Action<O>>) {
        self.due_at = None;
        round.begin();
        self.refresh_free_cores(round);
        if !round.is_over() {
            self.launch_queries(self.queries.keys().copied().collect(), round, actions);
        }
    }

    /// Divides the free cores of the round among these queries.
    pub(super) fn launch_queries(&mut self, turns: Vec<Turn>, round: &mut Round, actions: &mut Vec<Action<O>>) {
        let awaited = self.awaited_holders();
        let mut line = Vec::with_capacity(turns.len());
        for turn in turns {
            let Some(query) = self.queries.get(&turn) else { continue };
            line.push(Cursor {
                turn,
                pool: self.ledger.shares.pool(&query.app).clone(),
                needs_reservation: self.needs_reservation(turn, query),
                stages: None,
                last: None,
            });
        }
        self.sort_by_share(&mut line);
        while let Some(mut cursor) = line.pop() {
            self.open_cores_for(cursor.turn, round);
            if round.is_over() {
                continue;
            }
            if !round.is_overbooking() {
                self.speculate_early(cursor.turn, round, actions);
            }
            match self.launch_next(&mut cursor, &awaited, round, actions) {
                Step::Launched if self.kept_cores == 0 && round.is_over() => return,
                Step::Launched => {
                    line.push(Cursor { needs_reservation: false, ..cursor });
                    self.sort_by_share(&mut line);
                }
                Step::Exhausted => {}
                Step::PoolFull => line.retain(|other| other.pool.name != cursor.pool.name),
                Step::AwaitsSizing => return,
            }
        }
    }

    /// Lets the round place on the cores that this query may use.
    pub(super) fn open_cores_for(&mut self, turn: Turn, round: &mut Round) {
        if self.kept_cores > 0 && !round.is_overbooking() {
            self.refresh_free_cores(round);
            if turn.is_batch { round.keep() } else { round.open() }
        }
    }

    pub(super) fn refresh_free_cores(&mut self, round: &mut Round) {
        let is_for_people = |app: &AppId| self.applications.get(app).is_some_and(|known| !known.is_batch);
        round.follow(&mut self.fleet, &mut self.ledger, self.kept_cores, is_for_people);
    }

    /// The last one is served next.
    fn sort_by_share(&self, line: &mut [Cursor]) {
        line.sort_by_cached_key(|cursor| {
            let query = self.queries.get(&cursor.turn)?;
            let cores = if cursor.needs_reservation { 0 } else { self.ledger.used_by(&query.app) };
            Some(Reverse((self.ledger.shares.rank(&query.app, cores, &query.id, cursor.turn.is_batch), cursor.turn)))
        });
    }

    fn launch_next(
        &mut self,
        cursor: &mut Cursor,
        awaited: &BTreeSet<WorkerId>,
        round: &mut Round,
        actions: &mut Vec<Action<O>>,
    ) -> Step {
        let Some(query) = self.queries.get_mut(&cursor.turn) else { return Step::Exhausted };
        let Phase::Running(graph) = &mut query.phase else { return Step::Exhausted };
        let cap = self.applications.get(&query.app).and_then(|application| application.cores_cap).unwrap_or(u32::MAX);
        let widest = round.largest().min(cap).min(cursor.pool.max_cores.unwrap_or(u32::MAX));
        let stages = cursor.stages.get_or_insert_with(|| graph.launchable(awaited));
        while let Some((id, task)) = graph.next_pending(stages, cursor.last) {
            cursor.last = Some((id, task));
            if round.is_over() {
                break;
            }
            let Some(stage) = graph.stages.get(&id) else { continue };
            if round.is_overbooking() && !stage.fits_extra_core(task) {
                continue;
            }
            let not_before = stage.not_before(task);
            if self.clock.now < not_before {
                self.due_at = Some(self.due_at.map_or(not_before, |due| due.min(not_before)));
                continue;
            }
            // The workers with Python may be the smallest.
            let is_restricted = stage.needs_python && !self.without_python.is_empty();
            let cores = if is_restricted { 1 } else { stage.task_cores(task).min(widest) };
            if self.ledger.used_by(&query.app).saturating_add(cores) > cap {
                break;
            }
            if !self.ledger.shares.has_room(&cursor.pool, cores) {
                return Step::PoolFull;
            }
            if stage.sizing == Sizing::Undecided {
                actions.push(Action::SizeStage { query: query.id.clone(), stage: id });
                return Step::AwaitsSizing;
            }
            let Some(avoid) = stage.avoid(task) else { continue };
            let avoid = if is_restricted { &round.avoid_also(&self.without_python, avoid) } else { avoid };
            // Where hosts are replaced in turn, the newest goes last. Where the task kills, it has least to lose.
            let preferred = if graph.has_lost_a_worker(id, task) { self.fleet.newest() } else { Vec::new() };
            let placed = round.place_on_first(cores, &preferred, avoid).or_else(|| round.place(cores, avoid));
            let Some(worker) = placed else { continue };
            let attempt = graph.next_attempt();
            let lineage = graph.launch_lineage(id);
            if let Some(stage) = graph.stages.get_mut(&id) {
                stage.lineage = lineage;
                stage.start(task, attempt, worker.clone());
            }
            let attempt = AttemptRef { query: query.id.clone(), stage: id, task, attempt };
            self.ledger.book(&attempt, &worker, &query.app, cores);
            actions.push(Action::Launch(Launch { attempt, worker, cores }));
            return Step::Launched;
        }
        Step::Exhausted
    }
}
