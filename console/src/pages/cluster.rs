//! The cluster at a glance: is all well, what runs, how much of it is used, who serves, what has ended. Pure.

mod alerts;
mod applications;
mod health;
mod members;
mod openness;
mod usage;

use std::collections::BTreeMap;

use lake_proto::quantity::bytes;
use lake_proto::{ApplicationState, WorkerState, v1};
use lake_record::{Alert, ApplicationView, WorkerView};
use serde::{Deserialize, Serialize};

pub(crate) use self::members::{cores as worker_cores, is_here, last_sign, memory as worker_memory, standing};
use crate::findings::Health;
use crate::pages::frame::{Page, Place};
use crate::pages::html::{Html, count, element, text, tiles};

/// Running applications on the page; the history has all.
pub const SHOWN: usize = 100;

/// Ended applications on the page.
pub const ENDED_SHOWN: usize = 20;

/// Alerts on the page.
pub const ALERTS_SHOWN: usize = 10;

/// What the overview and the page of the cluster show.
#[derive(Debug, Clone)]
pub struct Cluster<'a> {
    /// How jobs and tables are.
    pub health: &'a Health,
    /// [`ALERTS_SHOWN`] at most of the alerts that were sent, the last one first.
    pub alerts: &'a [Alert],
    /// The group of masters.
    pub masters: &'a [MasterLine],
    /// Its term.
    pub term: u64,
    /// Every worker that is kept, as `lake_master_core::view::workers` orders them.
    pub workers: &'a [WorkerView],
    /// How many applications there are, by state.
    pub in_states: &'a BTreeMap<ApplicationState, usize>,
    /// [`SHOWN`] at most of those that have not ended.
    pub active: &'a [Active],
    /// [`ENDED_SHOWN`] at most of those that have.
    pub completed: &'a [ApplicationView],
    /// Queries that run now.
    pub running_queries: usize,
    /// How the cluster was used, the oldest first.
    pub samples: &'a [Sample],
    /// Who calls without token and certificate; `None` where such calls are refused.
    pub open_callers: Option<&'a [OpenCaller]>,
    /// Now.
    pub now_ms: u64,
}

/// A host from which calls without token and certificate came.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenCaller {
    /// Its address.
    pub address: String,
    /// How many calls came since the master started.
    pub calls: u64,
    /// When the last one came.
    pub last_ms: u64,
}

/// One master of the group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MasterLine {
    /// Its number.
    pub id: u64,
    /// `host:port`.
    pub address: String,
    /// leader, voter or learner.
    pub role: &'static str,
    /// Entries of the log that it lacks; `None` of the leader.
    pub lag: Option<u64>,
    /// The leader hears it.
    pub is_active: bool,
}

/// An application that has not ended, with the progress that its driver reported.
#[derive(Debug, Clone, PartialEq)]
pub struct Active {
    /// As the masters know it.
    pub application: ApplicationView,
    /// Every step that its driver reported.
    pub steps: Vec<v1::StepProgress>,
}

/// What the living workers offered and what of it was used, at one moment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    /// When.
    pub at_ms: u64,
    /// Cores.
    pub cores_total: u64,
    /// Cores that tasks held.
    pub cores_used: u64,
    /// Memory.
    pub memory_total_bytes: u64,
    /// Memory that drivers and tasks held.
    pub memory_used_bytes: u64,
}

impl Sample {
    /// Of these workers.
    pub fn of(workers: &[WorkerView], at_ms: u64) -> Self {
        let mut sample = Self { at_ms, ..Self::default() };
        // What is used and what is offered is of the same workers: those that take work.
        for worker in workers.iter().filter(|worker| worker.state == WorkerState::Alive) {
            sample.cores_total += u64::from(worker.cores);
            sample.cores_used += u64::from(worker.cores_used);
            sample.memory_total_bytes = sample.memory_total_bytes.saturating_add(worker.memory_bytes);
            sample.memory_used_bytes = sample.memory_used_bytes.saturating_add(memory_used(worker));
        }
        sample
    }

    /// The later sample, with the higher use of both.
    #[must_use]
    pub fn with_later(self, later: Self) -> Self {
        Self {
            cores_used: self.cores_used.max(later.cores_used),
            memory_used_bytes: self.memory_used_bytes.max(later.memory_used_bytes),
            ..later
        }
    }
}

fn memory_used(worker: &WorkerView) -> u64 {
    worker.driver_memory_bytes.saturating_add(worker.task_memory_bytes)
}

/// The front page: is all well?
pub fn overview(cluster: &Cluster<'_>) -> Page {
    let body = [
        element("h1", &[], &[text("Overview")]),
        cluster.verdict(),
        cluster.attention(),
        cluster.alerts(),
        cluster.running(),
        cluster.freshness(),
        cluster.ended(),
    ];
    Page::top("Overview".to_owned(), Place::Overview, body.into_iter().collect())
}

/// The page of workers and masters.
pub fn cluster(cluster: &Cluster<'_>) -> Page {
    let body = [
        element("h1", &[], &[text("Cluster")]),
        cluster.figures(),
        usage::section(cluster.samples, Sample::of(cluster.workers, cluster.now_ms)),
        cluster.workers(),
        cluster.masters(),
        cluster.openness(),
    ];
    Page::top("Cluster".to_owned(), Place::Cluster, body.into_iter().collect())
}

impl Cluster<'_> {
    /// Applications in the states that are wanted.
    fn count(&self, is_wanted: impl Fn(&ApplicationState) -> bool) -> usize {
        self.in_states.iter().filter(|(state, _)| is_wanted(state)).map(|(_, count)| count).sum()
    }

    fn figures(&self) -> Html {
        let now = Sample::of(self.workers, self.now_ms);
        let alive = self.workers.iter().filter(|worker| worker.state == WorkerState::Alive).count();
        let tasks: usize = self.workers.iter().map(|worker| worker.running_tasks).sum();
        tiles(vec![
            (count(alive), "workers alive".to_owned()),
            (format!("{} / {}", now.cores_used, now.cores_total), "cores in use".to_owned()),
            (bytes(now.memory_used_bytes), format!("of {} memory in use", bytes(now.memory_total_bytes))),
            (count(self.count(|state| *state == ApplicationState::Running)), "runs under way".to_owned()),
            (count(self.count(ApplicationState::is_waiting)), "runs waiting".to_owned()),
            (count(self.running_queries), "queries running".to_owned()),
            (count(tasks), "tasks running".to_owned()),
        ])
    }
}

#[cfg(test)]
mod tests;
