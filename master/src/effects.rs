//! Carries out effects at workers. Edge. Idempotent, never edits state: an effect that gets lost is derived again.

use std::sync::Arc;

use lake_master_core::Effect;
use lake_proto::v1::master_message::Message;
use lake_proto::{DriverId, ErrorClass, ErrorCode, Fault, WorkerId, channel, v1};

use crate::leadership::Leadership;
use crate::liveness::Link;
use crate::master::Master;

/// Sends one effect to its worker.
pub(crate) fn execute(master: &Master, leadership: &Leadership, effect: Effect) {
    match effect {
        Effect::LaunchDriver { worker, driver, epoch, app, memory_bytes, traceparent } => {
            let Some(link) = leadership.fleet.link(&worker) else { return };
            lake_proto::point::reached("leader-before-launch");
            let credentials = match credentials(master, &link, &driver, epoch) {
                Ok(credentials) => credentials.into(),
                // The next look tries again.
                Err(fault) => return tracing::error!(driver_id = %driver, "a driver gets no certificate: {fault}"),
            };
            let launch = v1::LaunchDriver {
                driver_id: driver.to_string(),
                epoch,
                app_id: app.to_string(),
                memory_bytes,
                master_url: link.master_url.clone(),
                credentials,
                traceparent,
            };
            if send(&link, Message::LaunchDriver(launch)) {
                leadership.fleet.sent(&worker, &driver, epoch);
            }
        }
        Effect::KillDriver { worker, driver, epoch } => {
            if let Some(link) = leadership.fleet.link(&worker) {
                send(&link, Message::KillDriver(v1::KillDriver { driver_id: driver.to_string(), epoch }));
            }
        }
    }
}

/// What the driver shows to the masters; nothing where its worker came without a certificate.
fn credentials(master: &Master, link: &Link, driver: &DriverId, epoch: u64) -> Result<Vec<u8>, Fault> {
    if link.is_certified { master.security.certify_driver(driver, epoch) } else { Ok(Vec::new()) }
}

/// Tells a worker that it must start over under a fresh id.
pub(crate) fn reject(link: &Link, worker: &WorkerId) {
    let message = format!("{worker} was declared lost; stop its work and register again under a fresh instance");
    let fault = Fault::new(ErrorClass::Conflict, ErrorCode::WorkerLost, message);
    send(link, Message::Rejected(v1::Rejected { failure: Some(fault.into()) }));
}

/// Tells a worker to drain. `false` when its stream is full or closed.
pub(crate) fn drain(link: &Link) -> bool {
    send(link, Message::Drain(v1::Drain {}))
}

/// Tells a draining worker, once on each stream, that it may leave.
pub(crate) fn release(leadership: &Leadership, worker: &WorkerId) {
    let Some(link) = leadership.fleet.unreleased(worker) else { return };
    if send(&link, Message::Released(v1::Released {})) {
        tracing::info!(worker_id = %worker, "a draining worker may leave: nothing of it is needed");
        leadership.fleet.released(worker);
    }
}

/// Probes registered workers that have not connected.
pub(crate) fn probe_absent(master: &Arc<Master>, leadership: &Arc<Leadership>) {
    let absent = master.raft.read(|state| {
        let mut absent = Vec::new();
        for worker in state.workers().filter(|worker| worker.is_alive()) {
            if !leadership.fleet.is_attached(&worker.id) {
                absent.push(worker.id.clone());
            }
        }
        absent
    });
    for worker in absent {
        probe(master, leadership, worker);
    }
}

/// Probes a worker's address.
pub(crate) fn probe(master: &Master, leadership: &Arc<Leadership>, worker: WorkerId) {
    let address = master.raft.read(|state| {
        let registration = &state.worker(&worker)?.registration;
        Some((registration.host.clone(), registration.grpc_port))
    });
    let Some(address) = address else { return };
    let seer = Arc::clone(leadership);
    master.tasks.spawn(async move {
        if let Some(probe) = seer.stop.run_until_cancelled(channel::probe(address)).await {
            seer.fleet.probed(&worker, probe);
        }
    });
}

/// A full or closed stream is not waited for: the next look sends again.
fn send(link: &Link, message: Message) -> bool {
    link.sender.try_send(v1::MasterMessage { message: Some(message) }).is_ok()
}
