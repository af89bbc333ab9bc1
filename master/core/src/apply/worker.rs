//! Workers come, come back and are lost. Pure.

use lake_proto::ids::InvalidId;
use lake_proto::{ErrorClass, ErrorCode, WorkerId};

use super::{Followed, Stamp, driver, rejected};
use crate::command::Registration;
use crate::date;
use crate::event::Event;
use crate::state::State;
use crate::worker::{Worker, WorkerState};

const MAX_HOST_IN_ID: usize = 64;

/// A worker that is started again under an address takes the place of the one that had it.
pub(super) fn registered(state: &mut State, stamp: Stamp, registration: Registration) -> Followed {
    let known = state.workers.values().find(|worker| worker.registration.instance == registration.instance);
    if let Some(worker) = known {
        return match &worker.state {
            WorkerState::Alive => Ok(vec![Event::WorkerRegistered { worker: worker.id.clone(), is_repeat: true }]),
            gone @ (WorkerState::Lost { .. } | WorkerState::Decommissioned { .. }) => Err(start_over(&worker.id, gone)),
        };
    }
    let id = fresh_id(state, stamp.at_ms, &registration)
        .map_err(|error| rejected(ErrorClass::Internal, "internal", error.to_string()))?;
    let mut events = Vec::new();
    for replaced in alive_at(state, &registration) {
        let reason = format!("{id} registered under its address");
        events.extend(lost(state, stamp, &replaced, reason)?);
    }
    let worker = Worker { id: id.clone(), registration, registered_at_ms: stamp.at_ms, state: WorkerState::Alive };
    state.workers.insert(id.clone(), worker);
    events.push(Event::WorkerRegistered { worker: id, is_repeat: false });
    Ok(events)
}

pub(super) fn back(state: &mut State, worker: &WorkerId) -> Followed {
    match state.workers.get(worker).map(|worker| &worker.state) {
        Some(WorkerState::Alive) => Ok(vec![Event::WorkerBack { worker: worker.clone() }]),
        Some(gone @ (WorkerState::Lost { .. } | WorkerState::Decommissioned { .. })) => Err(start_over(worker, gone)),
        None => {
            let message = format!("{worker} is not known to this cluster; register again under a fresh instance");
            Err(rejected(ErrorClass::NotFound, "no-such-worker", message))
        }
    }
}

pub(super) fn lost(state: &mut State, stamp: Stamp, worker: &WorkerId, reason: String) -> Followed {
    living(state, worker)?.state = WorkerState::Lost { at_ms: stamp.at_ms, reason: reason.clone() };
    let mut events = vec![Event::WorkerLost { worker: worker.clone(), reason: reason.clone() }];
    driver::worker_lost(state, stamp, worker, &reason, &mut events);
    state.forget_gone_workers();
    Ok(events)
}

pub(super) fn left(state: &mut State, stamp: Stamp, worker: &WorkerId) -> Followed {
    living(state, worker)?.state = WorkerState::Decommissioned { at_ms: stamp.at_ms };
    let mut events = vec![Event::WorkerLeft { worker: worker.clone() }];
    driver::worker_lost(state, stamp, worker, "its time to drain was over", &mut events);
    state.forget_gone_workers();
    Ok(events)
}

/// The worker, unless it is gone already or was never here.
fn living<'a>(state: &'a mut State, worker: &WorkerId) -> Result<&'a mut Worker, Event> {
    match state.workers.get_mut(worker) {
        Some(entry) if entry.is_alive() => Ok(entry),
        Some(entry) => Err(Event::Ignored { reason: format!("{worker} is {} already", entry.state.shown()) }),
        None => Err(Event::Ignored { reason: format!("{worker} is not known") }),
    }
}

/// The answer to a worker that was given up and is there.
fn start_over(worker: &WorkerId, gone: &WorkerState) -> Event {
    let why = match gone {
        WorkerState::Lost { reason, .. } => format!("was declared lost ({reason})"),
        WorkerState::Alive | WorkerState::Decommissioned { .. } => "has drained and left".to_owned(),
    };
    let message = format!("{worker} {why}; stop its work and register again under a fresh instance");
    rejected(ErrorClass::Conflict, ErrorCode::WorkerLost.name(), message)
}

fn alive_at(state: &State, registration: &Registration) -> Vec<WorkerId> {
    let same_place =
        |other: &Registration| other.host == registration.host && other.grpc_port == registration.grpc_port;
    let alive = state.workers.values().filter(|worker| worker.is_alive());
    alive.filter(|worker| same_place(&worker.registration)).map(|worker| worker.id.clone()).collect()
}

/// Ids become file names, so a host's other characters are replaced; a number tells two of one second apart.
fn fresh_id(state: &State, at_ms: u64, registration: &Registration) -> Result<WorkerId, InvalidId> {
    let allowed = |c: char| if c.is_ascii_alphanumeric() || matches!(c, '-' | '.') { c } else { '_' };
    let host: String = registration.host.chars().take(MAX_HOST_IN_ID).map(allowed).collect();
    let stem = format!("worker-{}-{host}-{}", date::compact(at_ms), registration.grpc_port);
    let mut id = WorkerId::try_from(stem.clone())?;
    let mut number: u64 = 2;
    while state.workers.contains_key(&id) {
        id = WorkerId::try_from(format!("{stem}-{number}"))?;
        number += 1;
    }
    Ok(id)
}
