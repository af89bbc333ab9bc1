//! The history: records of applications that have ended, kept over a restart of all masters. Edge.
//!
//! One file for each application, in a directory that masters may share. The leader writes it when the application has
//! ended; every master keeps an index and reads whole records on request. Nothing waits for the directory: records that
//! cannot be written wait here, and files that cannot be read are listed by name.
//!
//! Rooms: [`directory`](self::directory) (a disk or a store), `files` (how they are written, listed, read and deleted),
//! `logs` (copies of drivers' logs), `replication` (what masters give each other),
//! `waiting` (what is not written yet), `cache` (what was read a moment ago). What files are and which are kept is decided
//! in `lake_record::history`. Never here: the tasks that do all this (`crate::keeper`).

mod cache;
mod directory;
mod files;
mod logs;
mod replication;
mod waiting;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use lake_proto::{AppId, ApplicationState, Fault};
use lake_record::history::logs::LogName;
use lake_record::history::{Index, IndexedApplication, Retention};
use lake_record::{ApplicationRecord, ApplicationSummary, Origin, StepRecord, file};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use self::cache::Cache;
use self::directory::Directory;
use self::waiting::Waiting;

/// Shared by reference; every part guards itself.
pub(crate) struct History {
    directory: Directory,
    retention: Retention,
    index: Mutex<Index>,
    cache: Mutex<Cache>,
    waiting: Mutex<Waiting>,
    bell: Notify,
    logs: Mutex<BTreeSet<LogName>>,
    /// Whether the directory has been read since the start.
    is_listed: AtomicBool,
    /// Rings when there may be files that other masters lack.
    new_files: Notify,
}

/// An application that has ended, as lists show it.
pub(crate) type Ended = (Arc<ApplicationSummary>, Arc<[StepRecord]>);

impl History {
    /// The history in a directory; nothing is read yet.
    ///
    /// # Errors
    /// `invalid-job`, code `config`, when there can be no directory.
    pub(crate) fn open(location: &str, retention: Retention) -> Result<Self, Fault> {
        Ok(Self {
            directory: Directory::open(location)?,
            retention,
            index: Mutex::default(),
            cache: Mutex::default(),
            waiting: Mutex::default(),
            bell: Notify::new(),
            logs: Mutex::default(),
            is_listed: AtomicBool::new(false),
            new_files: Notify::new(),
        })
    }

    /// An application has ended, and this is its record: it is written when that is possible.
    pub(crate) fn add(&self, app: AppId, record: ApplicationRecord) {
        self.waiting.lock().put(app, Arc::new(record), Instant::now());
        self.bell.notify_one();
    }

    /// Waits for the next record that is added.
    pub(crate) async fn added(&self) {
        self.bell.notified().await;
    }

    /// Whether there are records that are not written yet.
    pub(crate) fn has_waiting(&self) -> bool {
        !self.waiting.lock().is_empty()
    }

    /// Whether there is a record of this application, written or not.
    pub(crate) fn has(&self, app: &AppId) -> bool {
        self.waiting.lock().contains(app) || self.index.lock().has_file(app)
    }

    /// Whether lists have this application. They do not while its file is there and not read yet, or is read again.
    pub(crate) fn shows(&self, app: &AppId) -> bool {
        self.waiting.lock().contains(app) || self.index.lock().find(app.as_str()).is_some()
    }

    /// The whole record with this application, driver or submission id. Parts that cannot be read are missing, and its
    /// origin is then [`Origin::Damaged`].
    pub(crate) async fn record(&self, id: &str) -> Option<Arc<ApplicationRecord>> {
        if let Some(record) = self.waiting.lock().find(id) {
            return Some(record);
        }
        let indexed = self.index.lock().find(id).cloned()?;
        if let Some(record) = self.cache.lock().get(&indexed.name) {
            return Some(record);
        }
        let bytes = match self.directory.read(&indexed.name, file::MOST_FILE_BYTES).await {
            Ok(bytes) => bytes,
            Err(fault) => {
                // It may be there another time.
                tracing::warn!(file = indexed.name, error.class = %fault.class, "cannot read a history file: {fault}");
                return Some(Arc::new(damaged(&indexed)));
            }
        };
        let decoded = tokio::task::spawn_blocking(move || file::decode(&bytes).map(timed)).await;
        let record = decoded.ok().and_then(Result::ok).unwrap_or_else(|| damaged(&indexed));
        if record.origin == Origin::Damaged {
            self.index.lock().found_damaged(&indexed.name);
        }
        let record = Arc::new(record);
        self.cache.lock().put(&indexed.name, Arc::clone(&record));
        Some(record)
    }

    /// What is known of the applications that have ended, in no order.
    pub(crate) fn ended(&self) -> Vec<Ended> {
        self.chosen(|_| true, |index| index.newest().cloned().collect())
    }

    /// The last runs of a job that have ended and were submitted before `before_ms`, at least `most` of them when there are
    /// so many, in no order.
    pub(crate) fn runs_of(&self, job: &str, before_ms: u64, most: usize) -> Vec<Ended> {
        let is_wanted = |summary: &ApplicationSummary| summary.job_name == job && summary.submitted_at_ms < before_ms;
        self.chosen(is_wanted, |index| {
            index.of_job(job).filter(|indexed| is_wanted(&indexed.summary)).take(most).cloned().collect()
        })
    }

    /// The last `most` runs of each job that have ended, and those that have failed since then, in no order.
    pub(crate) fn lately(&self, most: usize, since_ms: u64) -> Vec<Ended> {
        self.chosen(
            |_| true,
            |index| {
                let since = index.newest().take_while(|indexed| indexed.summary.ended_at_ms >= since_ms);
                let failed = since.filter(|indexed| has_failed(&indexed.summary));
                let of_jobs = index.jobs().flat_map(|job| index.of_job(job).take(most));
                let found = of_jobs.chain(failed).map(|indexed| (indexed.summary.app_id.as_str(), indexed));
                found.collect::<BTreeMap<_, _>>().into_values().cloned().collect()
            },
        )
    }

    /// Those of the index that `choose` gives, and those of the records that are not written yet that are `wanted`.
    fn chosen(
        &self,
        is_wanted: impl Fn(&ApplicationSummary) -> bool,
        choose: impl FnOnce(&Index) -> Vec<Arc<IndexedApplication>>,
    ) -> Vec<Ended> {
        let waiting = self.waiting.lock();
        let mut chosen = choose(&self.index.lock());
        let is_waiting = |id: &str| !waiting.is_empty() && id.parse().is_ok_and(|app| waiting.contains(&app));
        chosen.retain(|indexed| !is_waiting(&indexed.summary.app_id));
        let mut ended: Vec<Ended> =
            chosen.iter().map(|indexed| (Arc::clone(&indexed.summary), Arc::clone(&indexed.steps))).collect();
        for record in waiting.newest().filter(|record| is_wanted(&record.summary)) {
            ended.push((Arc::new(record.summary.clone()), record.steps.clone().into()));
        }
        ended
    }

    /// Files that cannot be read, or not wholly, and why.
    pub(crate) fn unreadable(&self) -> Vec<(String, String)> {
        self.index.lock().unreadable().map(|(name, why)| (name.to_owned(), why.to_owned())).collect()
    }
}

const fn has_failed(summary: &ApplicationSummary) -> bool {
    matches!(summary.state, ApplicationState::Failed | ApplicationState::Error)
}

/// Files of older releases do not say where the time of steps went, but their queries do.
fn timed(mut record: ApplicationRecord) -> ApplicationRecord {
    if record.steps.iter().all(|step| step.time.is_none()) {
        record.time_steps(record.summary.ended_at_ms);
    }
    record
}

/// What is known of an application whose file was there and cannot be read.
fn damaged(indexed: &IndexedApplication) -> ApplicationRecord {
    ApplicationRecord {
        summary: indexed.summary.as_ref().clone(),
        origin: Origin::Damaged,
        is_partial: true,
        steps: indexed.steps.to_vec(),
        ..ApplicationRecord::default()
    }
}

#[cfg(test)]
mod tests;
