//! How pools share the queue of runs. Pure.
//!
//! The pool of a run follows from the name of its token and from the leader's settings. Nothing here is called by
//! [`crate::apply()`], so replicas agree whatever their settings and versions.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use lake_proto::pools::{Pool, Pools, Usage};
use lake_proto::quantity::{bytes, counted};
use lake_proto::{DEFAULT_DRIVER_MEMORY_BYTES, ErrorClass, Fault};

use crate::application::{Application, ApplicationKind, DeployMode};
use crate::command::Submission;
use crate::index::Totals;
use crate::state::State;
use crate::view::ApplicationView;

/// So many ended runs tell whose turn it was last.
const RECENT_RUNS: usize = 64;

/// The name of the token with this id; empty if there is none.
pub fn owner<'a>(state: &'a State, token: &str) -> &'a str {
    state.security.submitter(token).map_or("", |token| token.name.as_str())
}

/// What the runs of a pool use. Sessions are no runs.
pub fn usage(state: &State, pools: &Pools, pool: &Pool) -> Usage {
    let Totals { running, queued, memory_bytes, .. } = totals(state, pools, pool);
    Usage { running, queued, memory_bytes }
}

/// Whether its pool has room for a submission. One that is known takes none.
///
/// # Errors
/// `resource`: code `queue-full` when the pool has used its part of the queue, `pool-limit` when the run cannot start and
/// waiting is impossible or would not help.
pub fn check(state: &State, pools: &Pools, submission: &Submission) -> Result<(), Fault> {
    let options = &submission.options;
    if !pools.are_configured()
        || options.kind == ApplicationKind::Session
        || state.by_submission.contains_key(&submission.id)
    {
        return Ok(());
    }
    let pool = pools.for_member(owner(state, submission.submitter.as_deref().unwrap_or_default()));
    let (name, used) = (&pool.name, totals(state, pools, pool));
    let refuse = |message: String| Err(Fault::new(ErrorClass::Resource, "pool-limit", message));
    if options.deploy_mode == DeployMode::Client {
        if let Some(max) = pool.max_running.filter(|max| used.running >= *max) {
            let hint = "submit again later, or in cluster mode, where the run is queued";
            return refuse(format!("pool '{name}' has reached max_running = {max}: {hint}"));
        }
        return Ok(());
    }
    let wanted = Some(options.driver_memory_bytes).filter(|bytes| *bytes > 0).unwrap_or(DEFAULT_DRIVER_MEMORY_BYTES);
    if let Some(max) = pool.max_memory_bytes.filter(|max| wanted > *max) {
        let (wanted, max) = (bytes(wanted), bytes(max));
        return refuse(format!("the driver needs {wanted}, and pool '{name}' has {max}: lower --driver-memory"));
    }
    let Some(bound) = submission.bound else { return Ok(()) };
    if used.queued >= pools.max_queued(pool, bound.applications)
        || used.pipeline_bytes >= pools.share(pool, bound.pipelines_bytes)
    {
        let message = format!(
            "the queue of pool '{name}' is full, with {} and {} of pipelines: submit again when some have ended, or end \
             some with --kill",
            counted(used.queued, "waiting run"),
            bytes(used.pipeline_bytes)
        );
        return Err(Fault::new(ErrorClass::Resource, "queue-full", message));
    }
    Ok(())
}

/// The view with its pool, and with the limit of that pool for which it waits.
pub fn annotate(state: &State, pools: &Pools, mut view: ApplicationView) -> ApplicationView {
    let Some(application) = pools.are_configured().then(|| state.find(&view.summary.app_id)).flatten() else {
        return view;
    };
    // A revoked token is forgotten when its runs have ended.
    if application.submitter.as_deref().is_some_and(|token| state.security.submitter(token).is_none()) {
        return view;
    }
    let pool = pools.for_member(owner(state, application.token()));
    view.summary.pool.clone_from(&pool.name);
    if application.is_waiting()
        && state.first_run(application.queue_key()).is_none_or(|first| first.id == application.id)
        && let Some(limit) = reached_limit(pool, totals(state, pools, pool), application)
    {
        view.summary.waits_for = format!("room in pool '{}': {limit}", pool.name);
    }
    view
}

/// The next `count` runs that may start. Each is of the pool with the fewest runs for its weight, and there of the owner with
/// the fewest. Equal ones take turns. A run that waits for a limit of its pool holds up that pool only.
pub(crate) fn fair_order<'a>(
    state: &'a State,
    pools: &Pools,
    largest_bytes: u64,
    is_ready: impl Fn(&&Application) -> bool + Copy,
    count: usize,
) -> Vec<&'a Application> {
    let mut owners: BTreeMap<&str, (Vec<&str>, u64)> = BTreeMap::new();
    let mut used: BTreeMap<&str, Totals> = BTreeMap::new();
    for (token, totals) in &state.index.by_token {
        let name = owner(state, token);
        let (tokens, running) = owners.entry(name).or_default();
        tokens.push(token);
        *running += totals.running;
        let sum = used.entry(&pools.for_member(name).name).or_default();
        *sum = sum.combine(*totals, u64::saturating_add);
    }
    let recent = state.latest_ended().take(RECENT_RUNS).filter(|run| run.attempt > 0);
    let recent: Vec<&str> = recent.map(|run| owner(state, run.token())).collect();
    let mut lanes = Vec::new();
    for (name, (tokens, running)) in owners {
        let pool: &Pool = pools.for_member(name);
        let largest_bytes = largest_bytes.min(pool.max_memory_bytes.unwrap_or(u64::MAX));
        let mut rest = state.placeable(&tokens, largest_bytes).filter(is_ready);
        let Some(head) = rest.next() else { continue };
        let pool_turn = recent.iter().position(|other| pools.for_member(other).name == pool.name).map(Reverse);
        let own_turn = recent.iter().position(|other| *other == name).map(Reverse);
        lanes.push(Lane { pool, pool_turn, running, own_turn, head, rest });
    }
    let mut order = Vec::new();
    while order.len() < count {
        let next = lanes.iter().enumerate().min_by_key(|(_, lane)| {
            let load = lane.pool.load(used.get(lane.pool.name.as_str()).map_or(0, |sum| sum.running));
            (load, lane.pool_turn, lane.running, lane.own_turn, lane.head.queued_at)
        });
        let Some((at, _)) = next else { break };
        let mut lane = lanes.swap_remove(at);
        let pool = lane.pool;
        let sum = used.entry(&pool.name).or_default();
        if reached_limit(pool, *sum, lane.head).is_some() {
            lanes.retain(|other| other.pool.name != pool.name);
            continue;
        }
        sum.running += 1;
        sum.memory_bytes = sum.memory_bytes.saturating_add(lane.head.driver_memory_bytes());
        order.push(lane.head);
        if let Some(head) = lane.rest.next() {
            lanes.push(Lane { head, running: lane.running + 1, ..lane });
        }
    }
    order
}

/// The waiting runs of one owner.
struct Lane<'a, 'p, I> {
    pool: &'p Pool,
    /// How many runs have ended since the last one of the pool.
    pool_turn: Option<Reverse<usize>>,
    running: u64,
    own_turn: Option<Reverse<usize>>,
    head: &'a Application,
    rest: I,
}

fn reached_limit(pool: &Pool, used: Totals, application: &Application) -> Option<String> {
    if let Some(max) = pool.max_running.filter(|max| used.running >= *max) {
        return Some(format!("max_running is {max}"));
    }
    let wanted = used.memory_bytes.saturating_add(application.driver_memory_bytes());
    let max = pool.max_memory_bytes.filter(|max| wanted > *max)?;
    Some(format!("max_memory is {}, and its drivers would need {}", bytes(max), bytes(wanted)))
}

fn totals(state: &State, pools: &Pools, pool: &Pool) -> Totals {
    let own = state.index.by_token.iter().filter(|(token, _)| pools.for_member(owner(state, token)).name == pool.name);
    own.fold(Totals::default(), |sum, (_, totals)| sum.combine(*totals, u64::saturating_add))
}
