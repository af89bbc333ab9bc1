//! Seeded simulation of a leader, workers and drivers over time, with pauses, one-sided cuts, deaths, drains and new leaders.
//! Short outages cost nothing, a death is noticed in seconds, only the latest driver may commit, and each run finishes.

use std::collections::BTreeMap;

use lake_proto::{DriverId, WorkerId};

use super::{Random, registration, submission};
use crate::observed::Seen;
use crate::{Command, DeployMode, Effect, Event, Exit, Observed, ObservedWorker, Options, Phase, Registration};
use crate::{Stamped, State, Submission, apply, decide, invariants, reconcile, silent_workers};

const SEEDS: u64 = 100;
const HOSTS: u16 = 4;
const STEP_MS: u64 = 1_000;
const FAULTS_UNTIL_MS: u64 = 200_000;
const END_MS: u64 = 450_000;
/// How long a driver works before its commit.
const RUN_MS: u64 = 90_000;

#[derive(Default)]
struct Host {
    port: u16,
    id: Option<WorkerId>,
    /// Until when nothing gets to the leader, and nothing from it.
    mute_until_ms: u64,
    deaf_until_ms: u64,
    /// When it last had an answer of the leader.
    answered_at_ms: u64,
    died_at_ms: Option<u64>,
    drivers: BTreeMap<DriverId, Process>,
    outbox: Vec<Command>,
}

impl Host {
    fn healed_at_ms(&self) -> u64 {
        self.mute_until_ms.max(self.deaf_until_ms)
    }
}

struct Process {
    epoch: u64,
    done_at_ms: u64,
}

struct World {
    seed: u64,
    random: Random,
    state: State,
    observed: Observed,
    index: u64,
    /// Deaths and outages beyond the worker timeout that may still happen.
    losses_left: u32,
    has_drains: bool,
    /// The epoch of the last assignment of each driver.
    epochs: BTreeMap<DriverId, u64>,
    refused_commits: usize,
}

impl World {
    fn apply(&mut self, command: Command) -> Vec<Event> {
        self.index += 1;
        let events = apply(&mut self.state, Stamped { at_ms: self.observed.now_ms, index: self.index, command });
        invariants::check(&self.state).unwrap_or_else(|broken| panic!("seed {}: {broken}", self.seed));
        events
    }

    fn submit(&mut self) {
        let any = submission(&mut self.random);
        let job_name = format!("job-{}", self.observed.now_ms);
        let (id, deploy_mode) = (job_name.parse().unwrap(), DeployMode::Cluster);
        let options = Options { job_name, deploy_mode, supervise: true, max_attempts: 2, ..any.options.clone() };
        self.apply(Command::Submit(Submission { id, options, bound: None, ..any }));
    }

    fn disturb(&mut self, host: &mut Host) {
        let now_ms = self.observed.now_ms;
        let is_calm = host.healed_at_ms() + 2 * STEP_MS < now_ms;
        let until_ms = now_ms + 5_000 + self.random.below(50_000);
        let seen = host.id.as_ref().and_then(|id| self.observed.workers.get_mut(id));
        let Some(seen) = seen.filter(|_| host.died_at_ms.is_none()) else { return };
        match self.random.below(150) {
            0 if is_calm => host.mute_until_ms = until_ms,
            1 if is_calm => host.deaf_until_ms = until_ms,
            2 if is_calm => (host.mute_until_ms, host.deaf_until_ms) = (until_ms, until_ms),
            3 if is_calm && self.losses_left > 0 => {
                self.losses_left -= 1;
                host.mute_until_ms = now_ms + 130_000;
            }
            4 if self.losses_left > 0 => {
                self.losses_left -= 1;
                host.died_at_ms = Some(now_ms);
            }
            5 if is_calm && self.has_drains => {
                (seen.is_draining, seen.is_attached, seen.detached_at_ms) = (true, false, now_ms);
                host.died_at_ms = Some(now_ms);
            }
            _ => {}
        }
    }

    fn step(&mut self, host: &mut Host) {
        let now_ms = self.observed.now_ms;
        let is_whole = host.healed_at_ms() <= now_ms;
        let is_known = host.id.as_ref().and_then(|id| self.state.worker(id)).is_some_and(crate::Worker::is_alive);
        if is_whole && host.died_at_ms.is_none() {
            self.run_drivers(host);
        }
        if is_whole && !is_known {
            self.register(host);
        }
        let Some(id) = host.id.clone() else { return };
        if let Some(died_at_ms) = host.died_at_ms {
            if is_whole {
                let noticed_by_ms = died_at_ms.max(host.healed_at_ms()) + 5_000;
                assert!(now_ms <= noticed_by_ms, "seed {}: the death of {id} is not noticed", self.seed);
                self.observed.unreachable.push(id);
            }
            return;
        }
        // Its keep-alive ends a stream without answers, and a new one needs both directions.
        let has_stream = now_ms - host.answered_at_ms <= 4_000 && self.observed.workers.contains_key(&id);
        if is_whole {
            host.answered_at_ms = now_ms;
            if !has_stream {
                let seen = ObservedWorker { is_attached: true, attached_at_ms: now_ms, ..ObservedWorker::default() };
                self.observed.workers.insert(id.clone(), seen);
            }
            for status in std::mem::take(&mut host.outbox) {
                self.apply(status);
            }
        }
        let Some(seen) = self.observed.workers.get_mut(&id) else { return };
        seen.has_unanswered_probe = !is_whole;
        if is_whole || (has_stream && host.mute_until_ms <= now_ms) {
            (seen.heard_at_ms, seen.reported_at_ms) = (now_ms, now_ms);
            seen.drivers = host.drivers.iter().map(|(driver, process)| (driver.clone(), process.epoch)).collect();
            for (driver, process) in &host.drivers {
                seen.seen.insert(driver.clone(), Seen { epoch: process.epoch, at_ms: now_ms });
            }
        }
    }

    fn register(&mut self, host: &mut Host) {
        let (instance, any) = (format!("i-{}", self.index), registration(&mut self.random));
        let registration = Registration { instance, grpc_port: host.port, memory_bytes: 10_000, ..any };
        let events = self.apply(Command::WorkerRegistered(registration));
        let Some(Event::WorkerRegistered { worker, .. }) = events.last() else { panic!("{events:?}") };
        *host = Host { port: host.port, id: Some(worker.clone()), ..Host::default() };
    }

    /// These drivers have no lease, as if their clocks had stood still: the epoch alone must keep old ones out.
    fn run_drivers(&mut self, host: &mut Host) {
        for (driver, process) in std::mem::take(&mut host.drivers) {
            let epoch = process.epoch;
            self.observed.calls.insert(driver.clone(), self.observed.now_ms);
            if process.done_at_ms > self.observed.now_ms {
                host.drivers.insert(driver, process);
                continue;
            }
            let (table, inputs) = ("t".to_owned(), String::new());
            let events =
                self.apply(Command::PermitCommit { driver: driver.clone(), epoch, table, run_number: 0, inputs });
            if matches!(events.as_slice(), [Event::CommitPermitted { .. }]) {
                assert_eq!(self.epochs.remove(&driver), Some(epoch), "seed {}: two of {driver} commit", self.seed);
                self.apply(Command::DriverFinished { driver: driver.clone(), epoch, failure: None });
            } else {
                self.refused_commits += 1;
            }
            host.outbox.push(Command::DriverExited { driver, epoch, exit: Exit::default() });
        }
    }

    fn lead(&mut self, hosts: &mut [Host]) {
        let (seed, now_ms) = (self.seed, self.observed.now_ms);
        for command in decide(&self.state, &self.observed) {
            match &command {
                Command::AssignDriver { driver, worker, .. } => {
                    assert!(now_ms - find(hosts, worker).answered_at_ms <= 8_000, "seed {seed}: {worker} is silent");
                    self.epochs.insert(driver.clone(), self.index + 1);
                }
                Command::WorkerLost { worker, .. } | Command::WorkerLeft { worker } => {
                    let host = find(hosts, worker);
                    let is_overdue = now_ms - host.answered_at_ms > 60_000;
                    assert!(host.died_at_ms.is_some() || is_overdue, "seed {seed}: {worker} is lost early");
                    self.observed.workers.remove(worker);
                }
                other => panic!("seed {seed}: {other:?}"),
            }
            self.apply(command);
        }
        for effect in reconcile(&self.state, &self.observed) {
            let Effect::LaunchDriver { worker, driver, epoch, .. } = effect else { panic!("seed {seed}: {effect:?}") };
            self.observed.workers.get_mut(&worker).unwrap().seen.insert(driver.clone(), Seen { epoch, at_ms: now_ms });
            let host = find(hosts, &worker);
            if host.deaf_until_ms <= now_ms {
                host.drivers.insert(driver.clone(), Process { epoch, done_at_ms: now_ms + RUN_MS });
                host.outbox.push(Command::DriverStarted { driver, epoch });
            }
        }
    }
}

fn find<'a>(hosts: &'a mut [Host], worker: &WorkerId) -> &'a mut Host {
    hosts.iter_mut().find(|host| host.id.as_ref() == Some(worker)).unwrap()
}

/// Gives the steps with a silent worker, and the commits that were refused.
fn run(seed: u64) -> (usize, usize) {
    let is_harsh = seed % 2 == 1;
    let mut world = World {
        seed,
        random: Random(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) | 1),
        state: State::default(),
        observed: Observed::default(),
        index: 0,
        losses_left: if is_harsh { 3 } else { 0 },
        has_drains: is_harsh,
        epochs: BTreeMap::new(),
        refused_commits: 0,
    };
    let mut hosts: Vec<Host> = (0..HOSTS).map(|port| Host { port, ..Host::default() }).collect();
    let election_ms = world.random.below(FAULTS_UNTIL_MS / STEP_MS) * STEP_MS;
    let mut silences = 0;
    for now_ms in (1..END_MS / STEP_MS).map(|step| step * STEP_MS) {
        world.observed.now_ms = now_ms;
        if now_ms == election_ms {
            world.observed = Observed { now_ms, leading_since_ms: now_ms, ..Observed::default() };
        }
        if now_ms < FAULTS_UNTIL_MS {
            if world.random.below(20) == 0 {
                world.submit();
            }
            hosts.iter_mut().for_each(|host| world.disturb(host));
        }
        hosts.iter_mut().for_each(|host| world.step(host));
        world.lead(&mut hosts);
        silences += usize::from(!silent_workers(&world.state, &world.observed).is_empty());
    }
    for application in world.state.applications() {
        assert!(matches!(application.phase, Phase::Finished(_)), "seed {seed}: {application:?}");
        assert_eq!(application.counted_attempts(), 1, "seed {seed}: {application:?}");
        assert!(is_harsh || application.attempt == 1, "seed {seed}: {application:?}");
    }
    (silences, world.refused_commits)
}

#[test]
fn runs_finish_in_one_attempt_under_pauses_cuts_deaths_and_drains() {
    let outcomes: Vec<(usize, usize)> = (0..SEEDS).map(run).collect();
    assert!(outcomes.iter().any(|(silences, refused)| *silences > 0 && *refused > 0), "the faults did not happen");
}
