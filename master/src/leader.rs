//! The leader's loop: observe, decide, propose; reconcile, execute. Edge; the verbs themselves are in the core.
//!
//! It keeps nothing that matters: what it does follows from the state and from what is seen, so a new leader, or this
//! one after a restart, goes on where the last one stopped.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use lake_master_core::{Observed, decide, drained, reconcile, silent_workers};
use lake_proto::AppId;
use lake_proto::host::now_ms;
use lake_raft::Role;
use tokio::time::{Instant, MissedTickBehavior};

use crate::effects;
use crate::leadership::Leadership;
use crate::master::Master;
use crate::records;

/// Silence is noticed this often even when nothing happens.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Silent workers are probed this often, because their processes may end while nothing gets through.
const PROBE_EVERY: Duration = Duration::from_secs(1);
/// The scheduler is asked no more often, because its overview has every worker and stage.
const OVERVIEW_EVERY: Duration = Duration::from_millis(500);
/// Rounds of decisions that follow from each other before effects are carried out.
const MAX_ROUNDS: usize = 16;

/// Runs until the master stops. A failed proposal is logged; the next look tries again.
pub(crate) async fn lead(master: Arc<Master>) {
    let mut status = master.raft.watch();
    let mut clock = tokio::time::interval(LOOK_EVERY);
    clock.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut term: Option<Term> = None;
    loop {
        let leadership = master.leadership();
        tokio::select! {
            () = master.stop.cancelled() => return,
            changed = status.changed() => if changed.is_err() { return },
            () = leadership.fleet.changed() => {}
            _ = clock.tick() => {}
        }
        let now = *status.borrow_and_update();
        // Another term is another leadership, even when this master was not seen to lose the one before.
        if term.as_ref().is_some_and(|term| now.role != Role::Leader || term.number != now.term) {
            tracing::warn!(term = now.term, role = now.role.name(), "lost leadership");
            term = None;
            master.end_leadership().await;
        }
        if now.role == Role::Leader {
            let leadership = master.leadership();
            let term = match term.as_mut() {
                Some(term) => term,
                None => {
                    tracing::info!(term = now.term, "this master leads");
                    effects::probe_absent(&master, &leadership);
                    term.insert(begin(&master, &leadership, now.term))
                }
            };
            look(&master, &leadership, term).await;
        }
    }
}

/// What is remembered while leading.
struct Term {
    number: u64,
    since_ms: u64,
    probed_at: Instant,
    overview_at: Instant,
    /// Applications that had a driver at the last look.
    running: BTreeSet<AppId>,
    /// The application that had ended last at the last look.
    last_ended: Option<AppId>,
}

/// Marks the applications that an earlier leader started: this one knows only their replicated state.
fn begin(master: &Master, leadership: &Leadership, number: u64) -> Term {
    let (inherited, last_ended) = master.raft.read(|state| {
        let waiting = state.waiting().filter(|application| application.attempt > 0);
        let begun = state.running().chain(waiting).map(|application| application.id.clone());
        let last = state.latest_ended().next().map(|application| application.id.clone());
        (begun.collect::<BTreeSet<AppId>>(), last)
    });
    leadership.inherit(inherited);
    Term {
        number,
        since_ms: now_ms(),
        probed_at: Instant::now(),
        overview_at: Instant::now(),
        running: BTreeSet::new(),
        last_ended,
    }
}

async fn look(master: &Arc<Master>, leadership: &Arc<Leadership>, term: &mut Term) {
    if term.overview_at.elapsed() >= OVERVIEW_EVERY {
        leadership.fleet.record_overview(&leadership.scheduler.overview().await);
        term.overview_at = Instant::now();
    }
    for _ in 0..MAX_ROUNDS {
        follow_up(master, leadership, term).await;
        let _starting = master.starting.lock().await;
        let observed = leadership.fleet.observed(term.since_ms, master.raft.may_have_older_member(), &master.pools);
        let commands = master.raft.read(|state| decide(state, &observed));
        if commands.is_empty() {
            break;
        }
        for command in commands {
            if let Err(fault) = master.raft.propose(command).await {
                tracing::warn!(error.class = %fault.class, error.code = fault.code, "a decision was not taken: {fault}");
                return;
            }
        }
    }
    let observed = leadership.fleet.observed(term.since_ms, master.raft.may_have_older_member(), &master.pools);
    track_silence(master, leadership, term, &observed).await;
    let effects = master.raft.read(|state| reconcile(state, &observed));
    for effect in effects {
        effects::execute(master, leadership, effect);
    }
    release_drained(master, leadership, &observed).await;
}

/// Tells the scheduler which workers have fallen silent or answer again, and probes the silent ones.
async fn track_silence(master: &Master, leadership: &Arc<Leadership>, term: &mut Term, observed: &Observed) {
    let silent = master.raft.read(|state| silent_workers(state, observed));
    let before = leadership.fleet.replace_silent(silent.clone());
    for worker in silent.difference(&before) {
        tracing::warn!(worker_id = %worker, "worker silent: it gets no new work, and keeps what it has");
        leadership.scheduler.worker_silent(worker.clone()).await;
    }
    for worker in before.difference(&silent) {
        tracing::info!(worker_id = %worker, "worker answers again");
        leadership.scheduler.worker_answered(worker.clone()).await;
    }
    if term.probed_at.elapsed() >= PROBE_EVERY {
        term.probed_at = Instant::now();
        for worker in silent {
            effects::probe(master, leadership, worker);
        }
    }
}

/// Lets draining workers go on which no driver is left, and of which the scheduler needs nothing. Assignments are
/// decided in this loop too, and the scheduler hears that a worker drains before this loop does: neither gives it
/// anything after it was found free.
async fn release_drained(master: &Master, leadership: &Leadership, observed: &Observed) {
    for worker in master.raft.read(|state| drained(state, observed)) {
        if leadership.fleet.unreleased(&worker).is_some() && !leadership.scheduler.needs(worker.clone()).await {
            effects::release(leadership, &worker);
        }
    }
}

/// Tells the scheduler and the streams what the state has given up.
async fn follow_up(master: &Master, leadership: &Leadership, term: &mut Term) {
    master.raft.read(|state| leadership.query_streams.cancel_orphans(state));
    let lost = master.raft.read(|state| leadership.fleet.take_lost(state));
    for (worker, cause, link) in lost {
        leadership.scheduler.worker_lost(worker.clone(), cause).await;
        if let Some(link) = link {
            effects::reject(&link, &worker);
        }
    }
    let running: BTreeSet<AppId> =
        master.raft.read(|state| state.running().map(|application| application.id.clone()).collect());
    if running != term.running {
        master.raft.read(|state| leadership.fleet.forget_drivers(state));
        for app in running.difference(&term.running) {
            let pipeline = master.raft.read(|state| state.application(app)?.pipeline.clone());
            leadership.pipelines.remember(app, &pipeline.unwrap_or_default());
        }
    }
    term.running = running;
    master.raft.read(|state| leadership.programs.remove_unused(state));
    let ended: Vec<AppId> = master.raft.read(|state| {
        let is_new = |app: &AppId| Some(app) != term.last_ended.as_ref();
        state.latest_ended().map(|application| application.id.clone()).take_while(is_new).collect()
    });
    if let Some(last) = ended.first() {
        term.last_ended = Some(last.clone());
    }
    for app in ended.iter().rev() {
        records::close(master, leadership, app).await;
    }
}
