//! Which workers and drivers the leader sees: streams, heartbeats, reported drivers. In memory only. Edge.
//!
//! Never here: what silence means (`lake_master_core::decide`). Only what follows from it goes into the log.

use std::collections::{BTreeMap, BTreeSet};

use lake_master_core::observed::Seen;
use lake_master_core::view::{Live, LiveWorker};
use lake_master_core::{Observed, ObservedWorker, State, Timeouts};
use lake_proto::channel::Probe;
use lake_proto::host::now_ms;
use lake_proto::pools::Pools;
use lake_proto::{DriverId, WorkerId, v1};
use lake_scheduler::{LossCause, Overview};
use lake_security::listener::Hangup;
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc};

/// Messages to one worker that may wait.
pub(crate) const OUTBOUND: usize = 4_096;

/// A worker's end of the stream, and where the worker reached this master.
#[derive(Clone)]
pub(crate) struct Link {
    pub(crate) sender: mpsc::Sender<v1::MasterMessage>,
    /// `lake://host:port` as this worker and its drivers can use it.
    pub(crate) master_url: String,
    /// The worker came with a certificate, so its drivers get some, too.
    pub(crate) is_certified: bool,
}

struct Entry {
    seen: ObservedWorker,
    link: Link,
    /// Distinguishes this stream from an earlier one of the same worker.
    stream: u64,
    figures: LiveWorker,
    /// How long it waits at most when it drains.
    drain_timeout_ms: u64,
    /// The permission to leave was sent on this stream.
    is_released: bool,
    /// It has reported to this leader what it holds of queries, or never will.
    has_reported: bool,
    /// Of the authorities that it knows.
    generation: u64,
    /// Its version and settings, to be shown.
    environment: (String, Vec<v1::EffectiveSetting>),
}

#[derive(Default)]
struct Seeing {
    workers: BTreeMap<WorkerId, Entry>,
    unreachable: Vec<WorkerId>,
    /// As of the leader's last look.
    silent: BTreeSet<WorkerId>,
    excluded: BTreeSet<WorkerId>,
    bypassed: BTreeSet<WorkerId>,
    /// A query has no running task.
    has_starved_query: bool,
    calls: BTreeMap<DriverId, u64>,
    /// Of the connection of each driver's last call.
    hangups: BTreeMap<DriverId, Hangup>,
    streams: u64,
}

/// Everything seen since this process began to lead.
pub(crate) struct Fleet {
    seeing: Mutex<Seeing>,
    timeouts: Timeouts,
    changed: Notify,
}

impl Fleet {
    pub(crate) fn new(timeouts: Timeouts) -> Self {
        Self { seeing: Mutex::new(Seeing::default()), timeouts, changed: Notify::new() }
    }

    /// Waits until something was seen that the leader should look at.
    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }

    /// A worker has opened a stream. Answers with the stream's number.
    pub(crate) fn attach(&self, worker: &WorkerId, link: Link, register: &v1::Register) -> u64 {
        let now_ms = now_ms();
        let mut seeing = self.seeing.lock();
        seeing.streams += 1;
        let stream = seeing.streams;
        seeing.unreachable.retain(|other| other != worker);
        let mut seen = ObservedWorker {
            is_attached: true,
            is_draining: register.is_draining,
            has_python: register.has_python,
            attached_at_ms: now_ms,
            heard_at_ms: now_ms,
            ..ObservedWorker::default()
        };
        report(&mut seen, &register.drivers, now_ms);
        let http_is_encrypted = register.http_is_encrypted;
        let figures = LiveWorker { last_heartbeat_ms: now_ms, http_is_encrypted, ..LiveWorker::default() };
        let drain_timeout_ms = register.drain_timeout_ms;
        // This leader still has what the worker reported on an earlier stream.
        let has_reported = !register.reports_held || seeing.workers.get(worker).is_some_and(|entry| entry.has_reported);
        let environment = (register.version.clone(), register.settings.clone());
        let entry = Entry {
            seen,
            link,
            stream,
            figures,
            drain_timeout_ms,
            is_released: false,
            has_reported,
            generation: 0,
            environment,
        };
        seeing.workers.insert(worker.clone(), entry);
        drop(seeing);
        self.changed.notify_one();
        stream
    }

    /// A stream has ended; `false` when a newer one has taken its place.
    pub(crate) fn detach(&self, worker: &WorkerId, stream: u64) -> bool {
        let mut seeing = self.seeing.lock();
        let Some(entry) = seeing.workers.get_mut(worker).filter(|entry| entry.stream == stream) else { return false };
        entry.seen.is_attached = false;
        entry.seen.detached_at_ms = now_ms();
        entry.seen.has_unanswered_probe = false;
        true
    }

    /// Id, version and settings of each attached worker, from its registration.
    pub(crate) fn environments(&self) -> Vec<(WorkerId, String, Vec<v1::EffectiveSetting>)> {
        let seeing = self.seeing.lock();
        let attached = seeing.workers.iter().filter(|(_, entry)| entry.seen.is_attached);
        attached.map(|(id, entry)| (id.clone(), entry.environment.0.clone(), entry.environment.1.clone())).collect()
    }

    /// Whether a worker has a Python.
    pub(crate) fn has_python(&self) -> bool {
        let seeing = self.seeing.lock();
        seeing.workers.values().any(|entry| entry.seen.has_python)
    }

    /// Whether there are workers, and each is known to have no Python. A new leader has not seen all of them yet.
    pub(crate) fn lacks_python(&self, state: &State) -> bool {
        let seeing = self.seeing.lock();
        let mut alive = state.workers().filter(|worker| worker.is_alive()).peekable();
        alive.peek().is_some()
            && alive.all(|worker| seeing.workers.get(&worker.id).is_some_and(|entry| !entry.seen.has_python))
    }

    /// A probe of the worker's address has ended.
    pub(crate) fn probed(&self, worker: &WorkerId, probe: Probe) {
        let mut seeing = self.seeing.lock();
        if let Some(entry) = seeing.workers.get_mut(worker) {
            entry.seen.has_unanswered_probe = probe == Probe::Unanswered;
        }
        if probe == Probe::Refused && !seeing.unreachable.contains(worker) {
            seeing.unreachable.push(worker.clone());
            self.changed.notify_one();
        }
    }

    /// These workers are silent now. Returns those that were.
    pub(crate) fn replace_silent(&self, silent: BTreeSet<WorkerId>) -> BTreeSet<WorkerId> {
        std::mem::replace(&mut self.seeing.lock().silent, silent)
    }

    /// Takes over what only the scheduler knows.
    pub(crate) fn record_overview(&self, overview: &Overview) {
        let mut seeing = self.seeing.lock();
        let excluded = overview.workers.iter().filter(|view| view.exclusion.is_some());
        seeing.excluded = excluded.map(|view| view.worker.clone()).collect();
        seeing.bypassed.clone_from(&overview.bypassed_workers);
        let mut running = overview.queries.iter().filter(|query| !query.stages.is_empty());
        seeing.has_starved_query = running.any(|query| query.stages.iter().all(|stage| stage.tasks_running == 0));
    }

    /// Whether tasks that cannot reach the worker are to wait for it. That keeps their progress, but also their cores.
    pub(crate) fn is_awaited(&self, worker: &WorkerId) -> bool {
        let seeing = self.seeing.lock();
        !seeing.has_starved_query
            && !seeing.bypassed.contains(worker)
            && seeing.workers.get(worker).is_some_and(|entry| entry.seen.is_overdue(now_ms()))
    }

    /// A worker has reported what it holds of queries.
    pub(crate) fn reported(&self, worker: &WorkerId) {
        if let Some(entry) = self.seeing.lock().workers.get_mut(worker) {
            entry.has_reported = true;
        }
    }

    /// Whether every worker that is alive in the state has reported to this leader what it holds.
    pub(crate) fn is_complete(&self, state: &State) -> bool {
        let seeing = self.seeing.lock();
        let has_reported = |id: &WorkerId| seeing.workers.get(id).is_some_and(|entry| entry.has_reported);
        state.workers().filter(|worker| worker.is_alive()).all(|worker| has_reported(&worker.id))
    }

    /// Whether the worker may have a certificate from before this change of the authorities. One that came without any has
    /// none.
    pub(crate) fn is_outdated(&self, worker: &WorkerId, generation: u64) -> bool {
        let seeing = self.seeing.lock();
        let attached = seeing.workers.get(worker).filter(|entry| entry.seen.is_attached);
        attached.is_none_or(|entry| entry.link.is_certified && entry.generation < generation)
    }

    /// Whether the worker takes nothing new.
    pub(crate) fn is_draining(&self, worker: &WorkerId) -> bool {
        self.seeing.lock().workers.get(worker).is_some_and(|entry| entry.seen.is_draining)
    }

    /// A message has come on this stream; `false` when another stream has taken its place, or the worker is lost.
    pub(crate) fn heard(&self, worker: &WorkerId, stream: u64) -> bool {
        let mut seeing = self.seeing.lock();
        let Some(entry) = seeing.workers.get_mut(worker).filter(|entry| entry.stream == stream) else { return false };
        entry.seen.heard_at_ms = now_ms();
        seeing.unreachable.retain(|other| other != worker);
        if seeing.silent.contains(worker) {
            self.changed.notify_one();
        }
        true
    }

    /// A heartbeat. Wakes the leader when the list of drivers changed, or the worker begins to drain.
    pub(crate) fn heartbeat(&self, worker: &WorkerId, heartbeat: &v1::Heartbeat) {
        let now_ms = now_ms();
        let mut seeing = self.seeing.lock();
        let Some(entry) = seeing.workers.get_mut(worker) else { return };
        let before = (entry.seen.drivers.clone(), entry.seen.is_draining);
        // Drivers whose launch went with an earlier stream wait for the first heartbeat, which may come in the same millisecond.
        let attached_at_ms = entry.seen.attached_at_ms;
        let is_first = entry.seen.reported_at_ms == attached_at_ms;
        report(&mut entry.seen, &heartbeat.drivers, now_ms.max(attached_at_ms + 1));
        entry.seen.is_draining = heartbeat.is_draining;
        entry.generation = heartbeat.authority_generation;
        entry.figures = LiveWorker {
            last_heartbeat_ms: now_ms,
            memory_used_bytes: heartbeat.memory_used_bytes,
            disk_free_bytes: heartbeat.disk_free_bytes,
            running_tasks: heartbeat.running.len(),
            shuffle_bytes: heartbeat.shuffle_bytes,
            http_is_encrypted: entry.figures.http_is_encrypted,
            ..LiveWorker::default()
        };
        let has_changed = is_first || before.0 != entry.seen.drivers || before.1 != entry.seen.is_draining;
        drop(seeing);
        if has_changed {
            self.changed.notify_one();
        }
    }

    /// The open stream of a worker, and how long it waits at most when it drains.
    pub(crate) fn drainable(&self, worker: &WorkerId) -> Option<(Link, u64)> {
        let seeing = self.seeing.lock();
        let entry = seeing.workers.get(worker).filter(|entry| entry.seen.is_attached)?;
        Some((entry.link.clone(), entry.drain_timeout_ms))
    }

    /// The open stream of a worker, unless the permission to leave was sent on it.
    pub(crate) fn unreleased(&self, worker: &WorkerId) -> Option<Link> {
        let seeing = self.seeing.lock();
        let entry = seeing.workers.get(worker).filter(|entry| entry.seen.is_attached && !entry.is_released)?;
        Some(entry.link.clone())
    }

    /// The permission to leave was sent to a worker.
    pub(crate) fn released(&self, worker: &WorkerId) {
        if let Some(entry) = self.seeing.lock().workers.get_mut(worker) {
            entry.is_released = true;
        }
    }

    /// A driver was sent to a worker.
    pub(crate) fn sent(&self, worker: &WorkerId, driver: &DriverId, epoch: u64) {
        if let Some(entry) = self.seeing.lock().workers.get_mut(worker) {
            entry.seen.seen.insert(driver.clone(), Seen { epoch, at_ms: now_ms() });
        }
    }

    /// A driver has called.
    pub(crate) fn driver_called(&self, driver: &DriverId) {
        self.seeing.lock().calls.insert(driver.clone(), now_ms());
    }

    /// A driver calls over this connection. Ignored for ids that were never admitted.
    pub(crate) fn driver_connected(&self, driver: &DriverId, hangup: Hangup) {
        let mut seeing = self.seeing.lock();
        if seeing.calls.contains_key(driver) {
            seeing.hangups.insert(driver.clone(), hangup);
        }
    }

    /// The open stream of a worker.
    pub(crate) fn link(&self, worker: &WorkerId) -> Option<Link> {
        let seeing = self.seeing.lock();
        seeing.workers.get(worker).filter(|entry| entry.seen.is_attached).map(|entry| entry.link.clone())
    }

    /// Whether a stream of this worker is open.
    pub(crate) fn is_attached(&self, worker: &WorkerId) -> bool {
        self.link(worker).is_some()
    }

    /// Takes out the workers that are not alive in the state, with their streams if these are open.
    pub(crate) fn take_lost(&self, state: &State) -> Vec<(WorkerId, LossCause, Option<Link>)> {
        let mut seeing = self.seeing.lock();
        let is_lost = |id: &WorkerId| !state.worker(id).is_some_and(lake_master_core::Worker::is_alive);
        let lost: Vec<WorkerId> = seeing.workers.keys().filter(|id| is_lost(id)).cloned().collect();
        seeing.unreachable.retain(|id| !is_lost(id));
        seeing.silent.retain(|id| !is_lost(id));
        let mut taken = Vec::new();
        for worker in lost {
            if let Some(entry) = seeing.workers.remove(&worker) {
                taken.push((worker, self.loss_cause(&entry.seen), entry.seen.is_attached.then_some(entry.link)));
            }
        }
        taken
    }

    fn loss_cause(&self, seen: &ObservedWorker) -> LossCause {
        if seen.is_draining {
            LossCause::Drained
        } else if now_ms().saturating_sub(seen.heard_at_ms) > self.timeouts.worker_ms {
            LossCause::GraceOver
        } else {
            LossCause::Died
        }
    }

    /// Drops what is remembered of drivers that no longer run.
    pub(crate) fn forget_drivers(&self, state: &State) {
        let mut seeing = self.seeing.lock();
        let runs = |driver: &DriverId| state.application_of(driver).is_some_and(|app| app.running().is_some());
        seeing.calls.retain(|driver, _| runs(driver));
        seeing.hangups.retain(|driver, _| runs(driver));
        for entry in seeing.workers.values_mut() {
            entry.seen.seen.retain(|driver, _| runs(driver));
        }
    }

    /// What `decide` and `reconcile` look at.
    pub(crate) fn observed(&self, leading_since_ms: u64, may_have_older_master: bool, pools: &Pools) -> Observed {
        let seeing = self.seeing.lock();
        Observed {
            now_ms: now_ms(),
            leading_since_ms,
            workers: seeing.workers.iter().map(|(id, entry)| (id.clone(), entry.seen.clone())).collect(),
            unreachable: seeing.unreachable.clone(),
            excluded: seeing.excluded.clone(),
            calls: seeing.calls.clone(),
            hangups: seeing.hangups.iter().filter_map(|(id, hangup)| Some((id.clone(), hangup.at_ms()?))).collect(),
            may_have_older_master,
            pools: pools.clone(),
            timeouts: self.timeouts,
        }
    }

    /// Momentary figures for people; cores come from the scheduler.
    pub(crate) fn live(&self) -> Live {
        let live = |entry: &Entry| LiveWorker { is_draining: entry.seen.is_draining, ..entry.figures.clone() };
        let seeing = self.seeing.lock();
        let mut workers: Live = seeing.workers.iter().map(|(id, entry)| (id.clone(), live(entry))).collect();
        for worker in &seeing.silent {
            workers.entry(worker.clone()).or_default().is_silent = true;
        }
        workers
    }
}

fn report(seen: &mut ObservedWorker, drivers: &[v1::RunningDriver], now_ms: u64) {
    seen.heard_at_ms = now_ms;
    seen.reported_at_ms = now_ms;
    seen.drivers.clear();
    for driver in drivers {
        // An id that is not one cannot be ours.
        if let Ok(id) = driver.driver_id.parse::<DriverId>() {
            seen.seen.insert(id.clone(), Seen { epoch: driver.epoch, at_ms: now_ms });
            seen.drivers.insert(id, driver.epoch);
        }
    }
}
