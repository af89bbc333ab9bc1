//! Which workers are silent, and which are gone. Pure.
//!
//! Silence may be the network's, so a silent worker keeps its work until the worker timeout. Only evidence that the process
//! has ended loses it sooner.

use std::collections::BTreeSet;

use lake_proto::WorkerId;

use crate::command::Command;
use crate::observed::{Observed, RECOVERY_MS, SILENT_AFTER_MS};
use crate::state::State;
use crate::worker::Worker;

/// Why a worker is lost whose process has ended: it was stopped, or it crashed.
pub(crate) const PROCESS_ENDED: &str = "nobody listens at its address";

/// The registered workers that the leader does not hear from.
pub fn silent_workers(state: &State, observed: &Observed) -> BTreeSet<WorkerId> {
    let silent = state.workers().filter(|worker| worker.is_alive() && is_silent(worker, observed));
    silent.map(|worker| worker.id.clone()).collect()
}

pub(crate) fn is_silent(worker: &Worker, observed: &Observed) -> bool {
    match observed.workers.get(&worker.id) {
        Some(seen) => seen.is_silent(observed.now_ms),
        None => absent_ms(worker, observed) > SILENT_AFTER_MS,
    }
}

pub(crate) fn lost_workers(state: &State, observed: &Observed) -> Vec<Command> {
    state.workers().filter(|worker| worker.is_alive()).filter_map(|worker| loss(worker, observed)).collect()
}

fn loss(worker: &Worker, observed: &Observed) -> Option<Command> {
    let seen = observed.workers.get(&worker.id);
    let timeout_ms = observed.timeouts.worker_ms;
    let reason = if has_ended(worker, observed) {
        if seen.is_some_and(|seen| seen.is_draining) {
            return Some(Command::WorkerLeft { worker: worker.id.clone() });
        }
        PROCESS_ENDED.to_owned()
    } else if let Some(seen) = seen {
        let silent_ms = observed.now_ms.saturating_sub(seen.heard_at_ms);
        (silent_ms > timeout_ms).then(|| format!("no heartbeat for {timeout_ms} ms"))?
    } else {
        let timeout_ms = timeout_ms.max(RECOVERY_MS);
        (absent_ms(worker, observed) > timeout_ms).then(|| format!("it did not come back within {timeout_ms} ms"))?
    };
    Some(Command::WorkerLost { worker: worker.id.clone(), reason })
}

fn has_ended(worker: &Worker, observed: &Observed) -> bool {
    let is_refused = observed.unreachable.contains(&worker.id);
    match observed.workers.get(&worker.id) {
        None => is_refused,
        // Heartbeats say more than a probe. But the stream of a process that died during an outage still looks open.
        Some(seen) if seen.is_attached => is_refused && seen.is_silent(observed.now_ms),
        // The end of the stream has arrived, so the network worked. A container takes its address with it, and then nothing
        // refuses the probe.
        Some(seen) => {
            let is_overdue = observed.now_ms.saturating_sub(seen.detached_at_ms) > SILENT_AFTER_MS;
            is_refused || (seen.has_unanswered_probe && is_overdue)
        }
    }
}

/// Of a worker that registered with an earlier leader, or just now, and has not attached yet.
fn absent_ms(worker: &Worker, observed: &Observed) -> u64 {
    observed.now_ms.saturating_sub(observed.leading_since_ms.max(worker.registered_at_ms))
}
