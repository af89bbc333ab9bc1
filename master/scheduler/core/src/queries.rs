//! All queries together: events in, actions out. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::time::Duration;

use lake_proto::{AppId, ErrorClass, Fault, QueryId, WorkerId};

use self::bypass::Bypass;
use self::health::Health;
use crate::event::{Action, Event, LossCause, QueryDefinition};
use crate::fleet::Fleet;
use crate::handover::Handovers;
use crate::ledger::Ledger;
use crate::losses::Loss;
use crate::placement::{Round, for_batch};
use crate::query::{Phase, Query};
use crate::retry::{Clock, TASK_PAUSE};

mod bypass;
mod decommission;
mod demand;
mod health;
mod launch;
mod overbooking;
mod reports;
mod slow;

/// Every query of every application, the workers, and the cores in use.
#[derive(Debug)]
pub struct Queries<O> {
    pub(crate) fleet: Fleet,
    pub(crate) ledger: Ledger,
    health: Health,
    bypass: Bypass,
    handovers: Handovers,
    round: Round,
    without_python: BTreeSet<WorkerId>,
    applications: BTreeMap<AppId, Application>,
    /// The order among equal shares: by application in the order of their first query, then by query.
    pub(crate) queries: BTreeMap<Turn, Query<O>>,
    turns: BTreeMap<QueryId, Turn>,
    next_turn: u64,
    clock: Clock,
    due_at: Option<Duration>,
    /// Cores of each worker that are for queries that people wait for.
    kept_cores: u32,
}

/// A place in line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Turn {
    /// Nobody sits in front of it.
    is_batch: bool,
    application: u64,
    query: u64,
}

#[derive(Debug)]
struct Application {
    is_batch: bool,
    turn: u64,
    cores_cap: Option<u32>,
}

impl<O> Default for Queries<O> {
    fn default() -> Self {
        Self::new(TASK_PAUSE)
    }
}

impl<O> Queries<O> {
    /// No workers and no queries. `task_pause` as [`TASK_PAUSE`].
    pub fn new(task_pause: Duration) -> Self {
        Self {
            fleet: Fleet::default(),
            ledger: Ledger::default(),
            health: Health::default(),
            bypass: Bypass::default(),
            handovers: Handovers::default(),
            round: Round::default(),
            without_python: BTreeSet::new(),
            applications: BTreeMap::new(),
            queries: BTreeMap::new(),
            turns: BTreeMap::new(),
            next_turn: 0,
            clock: Clock { now: Duration::ZERO, task_pause },
            due_at: None,
            kept_cores: 0,
        }
    }

    /// The same with so many cores of each worker that has more for queries that people wait for. To be said before the first
    /// event.
    #[must_use]
    pub fn keeping(mut self, cores: u32) -> Self {
        self.kept_cores = cores;
        self
    }

    /// How many cores of a worker with `cores` all queries may use.
    pub const fn shared_cores(&self, cores: u32) -> u32 {
        for_batch(cores, self.kept_cores)
    }

    /// Takes note of what happened and says what to do. Total: what is late, repeated or unknown changes nothing. `now` is
    /// counted from any moment that is the same for all calls.
    pub fn on_event(&mut self, now: Duration, event: Event<O>) -> Vec<Action<O>> {
        self.clock.now = self.clock.now.max(now);
        let mut actions = Vec::new();
        let mut stragglers = None;
        self.health.is_stale |= matches!(event, Event::WorkerJoined { .. } | Event::WorkerDraining { .. });
        match event {
            Event::WorkerJoined { worker, cores, is_draining } => self.fleet.join(worker, cores, is_draining),
            Event::WorkerDraining { worker } => self.fleet.drain(&worker),
            Event::WorkerSilent { worker } => self.worker_silent(&worker),
            Event::WorkerAnswered { worker } => self.worker_answered(&worker, &mut actions),
            Event::SilenceContinued { query } => self.bypass_silent_workers(&query),
            Event::WorkerHeard { worker } => self.health.heard(self.clock.now, &worker),
            Event::WorkerLost { worker, cause } => {
                self.without_python.remove(&worker);
                self.worker_lost(&worker, cause, &mut actions);
            }
            Event::WorkerLacksPython { worker } => _ = self.without_python.insert(worker),
            Event::QuerySubmitted(definition) => {
                self.enlist(definition, &mut actions);
            }
            Event::QueryResubmitted { definition, unreachable } => {
                let query = self.enlist(definition, &mut actions).and_then(|turn| self.queries.get_mut(&turn));
                if let Some(Query { phase: Phase::Running(graph), .. }) = query {
                    graph.keep_result_off(&unreachable);
                }
            }
            Event::QueryAttached { definition, left } => self.attach(definition, left, &mut actions),
            Event::StageSized { query, stage, tasks, digest } => self.resize(&query, stage, tasks, digest),
            Event::QueryCancelled { query } => self.cancel(&query, &mut actions),
            Event::ApplicationAssigned { app, pool, owner } => {
                if self.ledger.used_by(&app) == 0 {
                    self.ledger.shares.assign(app, pool, owner);
                }
            }
            Event::ApplicationPreferred { app } => {
                self.ledger.reconsider(&app);
                let turn = self.next_turn;
                self.next_turn += 1;
                self.applications.entry(app).or_insert(Application { is_batch: false, turn, cores_cap: None });
            }
            Event::ApplicationEnded { app } => self.application_ended(&app, &mut actions),
            Event::AttemptEnded { worker, query, attempt, outcome } => {
                self.attempt_ended(&worker, &query, attempt, outcome, &mut actions);
            }
            Event::Stragglers { query, attempts } => stragglers = Some((query, attempts)),
            Event::SevereStragglers { query, attempts } => self.note_severe_stragglers(&query, attempts),
            Event::AttemptOverdue { query, attempt, limit } => self.overdue(&query, attempt, limit, &mut actions),
            Event::AttemptOutrun { query, attempt } => self.outrun(&query, attempt),
            Event::TimePassed => {}
            Event::WorkersAwaitedInVain { query } => self.give_up_waiting(&query, &mut actions),
        }
        self.review_exclusions(&mut actions);
        let mut round = mem::take(&mut self.round);
        loop {
            let before = actions.len();
            self.launch(&mut round, &mut actions);
            // A launch may cost an application its place in line, and with it the worker that it has reserved.
            let has_launched = actions.len() > before && matches!(actions.last(), Some(Action::Launch(_)));
            if !has_launched || !round.has_reservations() {
                break;
            }
        }
        self.overbook(&mut round, &mut actions);
        // In the same round, so that they get what waiting tasks leave, and nothing that is reserved for one.
        if let Some((query, attempts)) = stragglers {
            self.speculate(&query, &attempts, &mut round, &mut actions);
        }
        self.round = round;
        actions
    }

    /// When [`Event::TimePassed`] is due next: a task's pause is over and a core is free for it, or an exclusion ends.
    pub fn due_at(&self) -> Option<Duration> {
        self.due_at.into_iter().chain(self.health.due_at()).min()
    }

    pub(crate) fn find(&self, query: &QueryId) -> Option<&Query<O>> {
        self.queries.get(self.turns.get(query)?)
    }

    #[cfg(test)]
    pub(crate) fn has_queries(&self) -> bool {
        !self.queries.is_empty() || !self.turns.is_empty()
    }

    #[cfg(test)]
    pub(crate) fn has_applications(&self) -> bool {
        !self.applications.is_empty() || !self.ledger.shares.is_empty()
    }

    /// Gives the query its place in line, unless it is refused.
    pub(crate) fn enlist(&mut self, definition: QueryDefinition, actions: &mut Vec<Action<O>>) -> Option<Turn> {
        let id = definition.id.clone();
        let app = definition.app.clone();
        let cores_cap = definition.cores_cap.filter(|cap| *cap > 0);
        if self.turns.contains_key(&id) {
            let message = format!("query id {id} is in use; expected a fresh UUID for every query");
            let fault = Fault::new(ErrorClass::InvalidJob, "query-id", message);
            actions.push(Action::Refused { query: id, fault });
            return None;
        }
        let query = match Query::new(definition, self.clock.now) {
            Ok(query) => query,
            Err(fault) => {
                actions.push(Action::Refused { query: id, fault });
                return None;
            }
        };
        let number = self.next_turn;
        self.next_turn += 1;
        let first = Application { is_batch: true, turn: number, cores_cap };
        let application = self.applications.entry(app).or_insert(first);
        application.cores_cap = cores_cap;
        let turn = Turn { is_batch: application.is_batch, application: application.turn, query: number };
        self.turns.insert(id, turn);
        self.queries.insert(turn, query);
        Some(turn)
    }

    fn worker_lost(&mut self, worker: &WorkerId, cause: LossCause, actions: &mut Vec<Action<O>>) {
        // A host whose notice runs out is killed.
        let had_notice = cause == LossCause::Drained || self.fleet.is_draining(worker);
        if !self.fleet.lose(worker) {
            return;
        }
        self.health.lose(worker);
        self.bypass.forget(worker);
        self.ledger.release_worker(worker);
        let turns: Vec<Turn> = self.queries.keys().copied().collect();
        for turn in turns {
            let Some(query) = self.queries.get_mut(&turn) else { continue };
            match &mut query.phase {
                Phase::Ended => self.retire_if_idle(turn, actions),
                Phase::Running(graph) => {
                    let loss = Loss { worker: worker.clone(), tasks: graph.worker_lost(worker) };
                    let verdict = if had_notice { Ok(()) } else { graph.count_loss(self.clock, &self.fleet, &loss) };
                    match verdict {
                        Err(fault) => self.fail(turn, fault, actions),
                        Ok(()) => self.restart_readers(turn, actions),
                    }
                }
            }
        }
    }

    /// Takes back what has read outputs that were lost and will be made again with other rows.
    fn restart_readers(&mut self, turn: Turn, actions: &mut Vec<Action<O>>) {
        let Some(query) = self.queries.get_mut(&turn) else { return };
        let Phase::Running(graph) = &mut query.phase else { return };
        for attempt in graph.restart_readers() {
            actions.extend(self.ledger.cancel(&query.id, attempt));
        }
    }

    fn cancel(&mut self, query: &QueryId, actions: &mut Vec<Action<O>>) {
        if let Some(turn) = self.turns.get(query).copied() {
            let message = format!("query {query} was cancelled");
            self.fail(turn, Fault::new(ErrorClass::Cancelled, "query-cancelled", message), actions);
        }
    }

    fn application_ended(&mut self, app: &AppId, actions: &mut Vec<Action<O>>) {
        self.applications.remove(app);
        self.leave_pool_if_ended(app);
        self.ledger.reconsider(app);
        let ended: Vec<QueryId> =
            self.queries.values().filter(|query| query.app == *app).map(|query| query.id.clone()).collect();
        for query in ended {
            self.cancel(&query, actions);
        }
    }

    fn give_up_waiting(&mut self, query: &QueryId, actions: &mut Vec<Action<O>>) {
        let has_hope = self.fleet.staying().next().is_some() || self.ledger.of_query(query).next().is_some();
        let Some(turn) = self.turns.get(query).copied().filter(|_| !has_hope) else { return };
        let message = format!(
            "no worker is registered to run query {query}: start a worker, or look why they cannot reach the master, \
             then run the job again"
        );
        self.fail(turn, Fault::new(ErrorClass::Unavailable, "no-workers", message), actions);
    }

    pub(crate) fn finish(&mut self, turn: Turn, actions: &mut Vec<Action<O>>) {
        let Some(query) = self.queries.get_mut(&turn) else { return };
        if let Phase::Running(graph) = mem::replace(&mut query.phase, Phase::Ended) {
            let end = Ok(graph.into_results());
            actions.push(Action::Ended { query: query.id.clone(), end });
        }
        self.stop(turn, actions);
    }

    fn fail(&mut self, turn: Turn, fault: Fault, actions: &mut Vec<Action<O>>) {
        let Some(query) = self.queries.get_mut(&turn) else { return };
        if let Phase::Running(_) = mem::replace(&mut query.phase, Phase::Ended) {
            actions.push(Action::Ended { query: query.id.clone(), end: Err(fault) });
            self.stop(turn, actions);
        }
    }

    /// Cancels what still runs of a query that has ended.
    fn stop(&mut self, turn: Turn, actions: &mut Vec<Action<O>>) {
        let Some(query) = self.queries.get(&turn) else { return };
        for (attempt, booking) in self.ledger.of_query(&query.id) {
            actions.push(Action::Cancel { worker: booking.worker.clone(), attempt });
        }
        self.retire_if_idle(turn, actions);
    }

    fn retire_if_idle(&mut self, turn: Turn, actions: &mut Vec<Action<O>>) {
        let Some(query) = self.queries.get(&turn) else { return };
        if self.ledger.of_query(&query.id).next().is_some() {
            return;
        }
        if let Some(query) = self.queries.remove(&turn) {
            self.turns.remove(&query.id);
            self.ledger.shares.forget_query(&query.id);
            self.leave_pool_if_ended(&query.app);
            actions.push(Action::Retired { query: query.id });
        }
    }

    /// The attempts of an application that has ended count for its pool until they have ended, too.
    fn leave_pool_if_ended(&mut self, app: &AppId) {
        if !self.applications.contains_key(app) && self.ledger.used_by(app) == 0 {
            self.ledger.shares.forget_application(app);
        }
    }
}
