//! The read model: what clients, the API and the pages are shown. Pure. Nothing outside reads [`State`] for people.

mod page;

use std::collections::BTreeMap;

use lake_proto::pyspark::{MARKER_PREFIX, program_name};
use lake_proto::{AppId, ApplicationState, ErrorClass, Fault, WorkerId, v1};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::application::{Application, ApplicationKind, DeployMode, Launch, Phase};
use crate::date;
use crate::liveness::PROCESS_ENDED;
use crate::state::State;
use crate::step::Step;
use crate::worker::{Worker, WorkerState};

pub use self::page::OpenPage;

/// What is known of workers only in memory on the leader.
pub type Live = BTreeMap<WorkerId, LiveWorker>;

/// One worker's momentary figures.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LiveWorker {
    /// As [`WorkerView::exclusion_reason`] and [`WorkerView::exclusion_message`].
    pub exclusion: Option<(&'static str, String)>,
    /// Whether its page is at `https://`.
    pub http_is_encrypted: bool,
    /// Cores held by tasks.
    pub cores_used: u32,
    /// Last heartbeat.
    pub last_heartbeat_ms: u64,
    /// Memory its tasks use.
    pub memory_used_bytes: u64,
    /// Free space of its work dir.
    pub disk_free_bytes: u64,
    /// Task attempts that run on it, as it says.
    pub running_tasks: usize,
    /// Bytes of shuffle files that it holds for running queries.
    pub shuffle_bytes: u64,
    /// It takes nothing new and leaves when nothing of it is needed.
    pub is_draining: bool,
    /// The leader does not hear from it.
    pub is_silent: bool,
}

/// One application as lists show it. History files have it: fields are added with a default, never renamed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ApplicationSummary {
    /// `app-…`.
    pub app_id: String,
    /// `driver-…`.
    pub driver_id: String,
    /// Made by the submitter.
    pub submission_id: String,
    /// Shown to people.
    pub name: String,
    /// Runs with the same job name follow each other.
    pub job_name: String,
    /// How it stands.
    pub state: ApplicationState,
    /// It was asked to end and has not ended yet.
    pub is_killing: bool,
    /// A job that keeps running begins no further round. Left out where it is false, as in records that are older.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_paused: bool,
    /// `cluster` or `client`.
    pub deploy_mode: String,
    /// `session` or `program`; empty for jobs, whose records are as they were before there was anything else.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub kind: String,
    /// When it was submitted.
    pub submitted_at_ms: u64,
    /// When a driver of it ran first.
    pub started_at_ms: u64,
    /// When it ended.
    pub ended_at_ms: u64,
    /// The version in the Delta transaction id.
    pub run_number: u64,
    /// Driver launches so far.
    pub attempt: u32,
    /// Driver launches at most.
    pub max_attempts: u32,
    /// Memory its driver holds.
    pub driver_memory_bytes: u64,
    /// Cores it may use at most; 0 = no cap.
    pub total_executor_cores: u32,
    /// Its pool; empty where the masters define none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub pool: String,
    /// Why it failed, or why its last attempt ended.
    pub failure: Option<Fault>,
    /// What it waits for, in words; empty when it does not wait.
    pub waits_for: String,
    /// Worker of the current or last attempt; empty before placement and in client mode.
    pub worker_id: String,
    /// `host:port` of that worker.
    pub worker_address: String,
    /// Its parameters whose values are dates. Only records have them, because the state does not look into pipelines.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub dates: BTreeMap<String, String>,
}

/// One application, with what the masters agree on beside its summary.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApplicationView {
    /// As lists show it.
    pub summary: ApplicationSummary,
    /// Why the attempt before ended, while another one is waited for or runs.
    pub relaunch_reason: Option<Fault>,
    /// What its steps left behind.
    pub steps: Vec<Step>,
}

/// One worker.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "Worker")]
pub struct WorkerView {
    /// `worker-…`.
    pub worker_id: String,
    /// Where others reach it.
    pub host: String,
    /// Its gRPC port.
    pub grpc_port: u16,
    /// Its Arrow Flight port.
    pub flight_port: u16,
    /// Its page.
    pub http_port: u16,
    /// Whether that is at `https://`.
    pub http_is_encrypted: bool,
    /// Cores it offers to tasks.
    pub cores: u32,
    /// Cores held by tasks.
    pub cores_used: u32,
    /// Memory it offers to drivers.
    pub memory_bytes: u64,
    /// Memory that drivers hold.
    pub driver_memory_bytes: u64,
    /// Memory its tasks use, as it says.
    pub task_memory_bytes: u64,
    /// Free space of its work dir, as it says.
    pub disk_free_bytes: u64,
    /// Task attempts that run on it, as it says.
    pub running_tasks: usize,
    /// Bytes of shuffle files that it holds for running queries, as it says.
    pub shuffle_bytes: u64,
    /// `ALIVE`, `SILENT`, `DRAINING`, `DECOMMISSIONED` (it drained and has left) or `LOST`.
    #[schemars(with = "String")]
    pub state: lake_proto::WorkerState,
    /// Why it is lost.
    pub lost_reason: Option<String>,
    /// When it was lost or had left; 0 = it is here.
    pub gone_at_ms: u64,
    /// Why it gets no tasks for a while: `unreachable`, `cannot_fetch`, `disk`, `store` or `slow`.
    pub exclusion_reason: Option<String>,
    /// The same for people, with the other workers that it concerns.
    pub exclusion_message: Option<String>,
    /// Drivers on it now.
    pub drivers: usize,
    /// When it registered.
    pub registered_at_ms: u64,
    /// Last heartbeat; 0 = none at this leader.
    pub last_heartbeat_ms: u64,
}

impl ApplicationSummary {
    /// Whether it is in one of its last states.
    pub fn is_over(&self) -> bool {
        self.ended_at_ms > 0
    }

    /// Whether it runs queries of people, and has no steps.
    pub fn is_session(&self) -> bool {
        self.kind == ApplicationKind::Session.name()
    }

    /// Whether it runs a PySpark program, in either deploy mode.
    pub fn is_program(&self) -> bool {
        self.kind == ApplicationKind::Program.name() || self.lacks_job_file()
    }

    /// Whether it is a program that was submitted as in Spark.
    pub fn lacks_job_file(&self) -> bool {
        program_name(&self.job_name).is_some()
    }

    /// Whether its commits go to a branch, and so say nothing of production's tables.
    pub fn is_on_branch(&self) -> bool {
        lake_proto::app_name::is_on_branch(&self.job_name)
    }

    /// `2 of 3`. Launches that settle, or follow the loss of a worker, may go beyond the limit, which is then left out.
    pub fn attempt_label(&self) -> String {
        let Self { attempt, max_attempts, .. } = self;
        if attempt > max_attempts { attempt.to_string() } else { format!("{attempt} of {max_attempts}") }
    }

    /// When its driver ran first, or when it was submitted if none has run.
    pub fn began_at_ms(&self) -> u64 {
        if self.started_at_ms > 0 { self.started_at_ms } else { self.submitted_at_ms }
    }

    /// How long it ran, or has run at `now_ms`; 0 before its driver ran.
    pub fn elapsed_ms(&self, now_ms: u64) -> u64 {
        let end = if self.is_over() { self.ended_at_ms } else { now_ms };
        if self.started_at_ms == 0 { 0 } else { end.saturating_sub(self.started_at_ms) }
    }
}

impl WorkerView {
    /// Whether its process has ended, while its host answered: as a rule, because it was stopped.
    pub fn has_stopped(&self) -> bool {
        self.lost_reason.as_deref() == Some(PROCESS_ENDED)
    }
}

/// Whether this application is in one of its last states.
pub fn is_over(application: &Application) -> bool {
    application.phase.ended().is_some()
}

/// One application.
pub fn application(state: &State, app: &AppId) -> Option<ApplicationView> {
    state.application(app).map(|application| view_of(state, application, &room_for(state, application)))
}

/// The application with this application, driver or submission id.
pub fn find(state: &State, id: &str) -> Option<ApplicationView> {
    state.find(id).map(|application| view_of(state, application, &room_for(state, application)))
}

/// What is remembered of the launches of an application's driver, the first one first.
pub fn launches(state: &State, app: &AppId) -> Vec<Launch> {
    state.application(app).map(|application| application.launches.clone()).unwrap_or_default()
}

/// Where a list goes on: before this place in the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Before(u64);

impl Before {
    /// Begins with the newest.
    pub const NEWEST: Self = Self(u64::MAX);
}

/// The newest applications that are `wanted`, at most `limit`, and where the list goes on when there may be more: a long
/// one is taken in pieces, so that commands need not wait for all of it.
pub fn newest(
    state: &State,
    wanted: impl Fn(&Application) -> bool,
    before: Before,
    limit: usize,
) -> (Vec<ApplicationView>, Option<Before>) {
    let room = Room::of(state);
    let mut found = Vec::new();
    for application in state.newest_before(before.0).filter(|application| wanted(application)) {
        found.push(view_of(state, application, &room));
        if found.len() >= limit {
            return (found, Some(Before(application.queued_at)));
        }
    }
    (found, None)
}

/// At most `limit` of those that have not ended: first those with a driver, the newest first, then those that wait, in
/// the order of the queue.
pub fn active(state: &State, limit: usize) -> Vec<ApplicationView> {
    let room = Room::of(state);
    let active = state.running().rev().chain(state.waiting());
    active.take(limit).map(|application| view_of(state, application, &room)).collect()
}

/// At most `limit` of those that have ended and are kept, the last one first.
pub fn ended(state: &State, limit: usize) -> Vec<ApplicationView> {
    let room = Room::of(state);
    state.latest_ended().take(limit).map(|application| view_of(state, application, &room)).collect()
}

/// How many applications there are in a state; states in which there is none are absent.
pub fn in_states(state: &State) -> BTreeMap<ApplicationState, usize> {
    state.index.in_states.clone()
}

/// Every worker that is kept, living ones first, by id, then those that are gone, the latest first.
pub fn workers(state: &State, live: &Live) -> Vec<WorkerView> {
    let mut workers: Vec<&Worker> = state.workers().collect();
    workers.sort_by_key(|worker| (worker.state.gone_at_ms().map(std::cmp::Reverse), &worker.id));
    workers.into_iter().map(|worker| worker_view(state, worker, live)).collect()
}

/// Memory of the living workers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Room {
    /// `None` when there is no worker.
    largest_bytes: Option<u64>,
    most_free_bytes: u64,
}

impl Room {
    fn of(state: &State) -> Self {
        let mut room = Self::default();
        for worker in state.workers().filter(|worker| worker.is_alive()) {
            let total = worker.registration.memory_bytes;
            room.largest_bytes = room.largest_bytes.max(Some(total));
            room.most_free_bytes = room.most_free_bytes.max(total.saturating_sub(state.memory_used_bytes(&worker.id)));
        }
        room
    }
}

/// Nobody asks what room there is for one that does not wait.
fn room_for(state: &State, application: &Application) -> Room {
    if application.is_waiting() { Room::of(state) } else { Room::default() }
}

fn view_of(state: &State, application: &Application, room: &Room) -> ApplicationView {
    let worker = application.phase.worker();
    let place = worker.and_then(|id| state.worker(id));
    let address = |worker: &Worker| format!("{}:{}", worker.registration.host, worker.registration.grpc_port);
    let summary = ApplicationSummary {
        dates: BTreeMap::new(),
        app_id: application.id.to_string(),
        driver_id: application.driver.to_string(),
        submission_id: application.submission.to_string(),
        name: application.options.name.clone(),
        job_name: application.options.job_name.clone(),
        state: application.phase.state(),
        is_killing: application.running().is_some_and(|attempt| attempt.is_killing)
            || application.ending.as_ref().is_some_and(|verdict| verdict.class == ErrorClass::Cancelled),
        is_paused: application.is_paused && application.phase.ended().is_none(),
        deploy_mode: application.options.deploy_mode.name().to_owned(),
        kind: match application.options.kind {
            ApplicationKind::Job if application.runs_program() => ApplicationKind::Program.name().to_owned(),
            ApplicationKind::Job => String::new(),
            kind @ (ApplicationKind::Session | ApplicationKind::Program) => kind.name().to_owned(),
        },
        submitted_at_ms: application.submitted_at_ms,
        started_at_ms: application.started_at_ms.unwrap_or(0),
        ended_at_ms: application.phase.ended().map_or(0, |ended| ended.at_ms),
        run_number: application.run_number,
        attempt: application.attempt,
        max_attempts: match application.options.deploy_mode {
            DeployMode::Cluster => application.max_attempts(),
            DeployMode::Client => 1,
        },
        driver_memory_bytes: application.driver_memory_bytes(),
        total_executor_cores: application.options.total_executor_cores,
        pool: String::new(),
        failure: application.phase.fault(),
        waits_for: waits_for(state, application, room).unwrap_or_default(),
        worker_id: worker.map(ToString::to_string).unwrap_or_default(),
        worker_address: place.map(address).unwrap_or_default(),
    };
    ApplicationView {
        summary,
        relaunch_reason: application.phase.relaunch_reason().cloned(),
        steps: application.steps.values().filter(|step| !step.table.starts_with(MARKER_PREFIX)).cloned().collect(),
    }
}

fn waits_for(state: &State, application: &Application, room: &Room) -> Option<String> {
    if !application.is_waiting() {
        return None;
    }
    let earlier = state.first_run(application.queue_key());
    if let Some(earlier) = earlier.filter(|earlier| earlier.id != application.id) {
        return Some(format!("{}, an earlier run of the same job", earlier.id));
    }
    let wanted = application.driver_memory_bytes();
    let mib = |bytes: u64| bytes / (1024 * 1024);
    if application.runs_program() {
        // Only the leader knows which workers have one.
        return Some(format!("a worker with --python and {} MiB of free memory", mib(wanted)));
    }
    match (room.largest_bytes, &application.phase) {
        (None, _) => Some("a worker: none is registered".to_owned()),
        (Some(largest), _) if largest < wanted => {
            Some(format!("a worker with {} MiB for the driver: the largest has {} MiB", mib(wanted), mib(largest)))
        }
        (Some(_), _) if room.most_free_bytes < wanted => {
            Some(format!("{} MiB of worker memory: at most {} MiB is free", mib(wanted), mib(room.most_free_bytes)))
        }
        (Some(_), Phase::Relaunching { since_ms, not_before_ms, .. }) => {
            let what = match application.ending {
                Some(_) => "a driver that finds out what was committed",
                None => "its next attempt",
            };
            let is_held_back = not_before_ms > since_ms;
            let when = is_held_back.then(|| format!(", at {} UTC", date::time_of_day(*not_before_ms)));
            Some(format!("{what}{}", when.unwrap_or_default()))
        }
        (Some(_), _) => Some("its turn".to_owned()),
    }
}

fn worker_view(state: &State, worker: &Worker, live: &Live) -> WorkerView {
    let figures = live.get(&worker.id).cloned().unwrap_or_default();
    let registration = &worker.registration;
    WorkerView {
        worker_id: worker.id.to_string(),
        host: registration.host.clone(),
        grpc_port: registration.grpc_port,
        flight_port: registration.flight_port,
        http_port: registration.http_port,
        http_is_encrypted: figures.http_is_encrypted,
        cores: registration.cores,
        cores_used: figures.cores_used,
        memory_bytes: registration.memory_bytes,
        driver_memory_bytes: state.memory_used_bytes(&worker.id),
        task_memory_bytes: figures.memory_used_bytes,
        disk_free_bytes: figures.disk_free_bytes,
        running_tasks: figures.running_tasks,
        shuffle_bytes: figures.shuffle_bytes,
        state: match &worker.state {
            WorkerState::Alive if figures.is_draining => lake_proto::WorkerState::Draining,
            WorkerState::Alive if figures.is_silent => lake_proto::WorkerState::Silent,
            known => known.shown(),
        },
        lost_reason: match &worker.state {
            WorkerState::Alive | WorkerState::Decommissioned { .. } => None,
            WorkerState::Lost { reason, .. } => Some(reason.clone()),
        },
        gone_at_ms: worker.state.gone_at_ms().unwrap_or(0),
        exclusion_reason: figures.exclusion.as_ref().map(|(reason, _)| (*reason).to_owned()),
        exclusion_message: figures.exclusion.map(|(_, message)| message),
        drivers: state.count_drivers_on(&worker.id),
        registered_at_ms: worker.registered_at_ms,
        last_heartbeat_ms: figures.last_heartbeat_ms,
    }
}

impl From<ApplicationView> for v1::ApplicationStatus {
    fn from(view: ApplicationView) -> Self {
        let ApplicationView { summary, relaunch_reason, steps } = view;
        Self {
            submission_id: summary.submission_id,
            app_id: summary.app_id,
            driver_id: summary.driver_id,
            name: summary.name,
            state: summary.state.to_string(),
            worker_id: summary.worker_id,
            attempt: summary.attempt,
            run_number: summary.run_number,
            submitted_at_ms: summary.submitted_at_ms,
            started_at_ms: summary.started_at_ms,
            ended_at_ms: summary.ended_at_ms,
            failure: summary.failure.map(Into::into),
            steps: steps.into_iter().map(Into::into).collect(),
            worker_address: summary.worker_address,
            deploy_mode: summary.deploy_mode,
            waits_for: summary.waits_for,
            pool: summary.pool,
            relaunch_reason: relaunch_reason.map(Into::into),
            // Only the leader's picture has them.
            rounds: Vec::new(),
            is_paused: summary.is_paused,
        }
    }
}

impl From<WorkerView> for v1::WorkerStatus {
    fn from(view: WorkerView) -> Self {
        Self {
            worker_id: view.worker_id,
            host: view.host,
            cores: view.cores,
            cores_used: view.cores_used,
            memory_bytes: view.memory_bytes,
            state: view.state.to_string(),
            grpc_port: u32::from(view.grpc_port),
            flight_port: u32::from(view.flight_port),
            http_port: u32::from(view.http_port),
            last_heartbeat_ms: view.last_heartbeat_ms,
        }
    }
}
