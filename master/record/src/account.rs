//! The account that a leader keeps of the queries of applications that have not ended. Pure: time comes as an argument.
//!
//! It records events and decides nothing. Only the first end of an attempt counts. After a stop request the attempt
//! counts as ended, and its worker's report adds the exact time and figures.

mod query;

use std::collections::BTreeMap;
use std::sync::Arc;

use lake_proto::{AppId, Fault, QueryId, WorkerId, v1};

use self::query::Entry;
use crate::query::{AttemptRecord, QueryRecord};

/// Queries of one application that are recorded; a job has one or two for each step.
pub const MOST_QUERIES: usize = 5_000;

/// Every query that was accepted, of every application.
#[derive(Debug, Default)]
pub struct Account {
    /// In the order in which they were accepted.
    queries: BTreeMap<AppId, Vec<Entry>>,
    homes: BTreeMap<QueryId, Home>,
}

#[derive(Debug)]
struct Home {
    app: AppId,
    position: usize,
}

/// How an attempt ended, as its worker reports it.
#[derive(Debug, Clone, Copy)]
pub enum AttemptEnd<'a> {
    /// With an output.
    Done,
    /// Without one.
    Failed(&'a Fault),
    /// After a stop request.
    Cancelled,
}

impl Account {
    /// A query was accepted: its stages are there, without attempts.
    pub fn accepted(&mut self, app: &AppId, id: &QueryId, query: QueryRecord) {
        let queries = self.queries.entry(app.clone()).or_default();
        if queries.len() < MOST_QUERIES && !self.homes.contains_key(id) {
            self.homes.insert(id.clone(), Home { app: app.clone(), position: queries.len() });
            queries.push(Entry::new(query));
        }
    }

    /// A stage has so many tasks in the place of those that were planned.
    pub fn stage_sized(&mut self, query: &QueryId, stage: u32, tasks: u32) {
        if let Some(entry) = self.entry(query) {
            entry.stage_sized(stage, tasks);
        }
    }

    /// An attempt of a task of `stage` was sent to its worker. Whether it is a second one beside another is found out here.
    pub fn launched(&mut self, query: &QueryId, stage: u32, attempt: AttemptRecord) {
        if let Some(entry) = self.entry(query) {
            entry.launched(stage, attempt);
        }
    }

    /// An earlier output of a task counts: one of another leader's attempt, or of a worker that was silent.
    pub fn output_taken(&mut self, query: &QueryId, stage: u32, task: u32, metrics: &v1::TaskMetrics) {
        if let Some(entry) = self.entry(query) {
            entry.done(stage, task, metrics);
        }
    }

    /// A worker says what an attempt has done so far.
    pub fn runs(&mut self, query: &QueryId, attempt: u64, metrics: &v1::TaskMetrics) {
        if let Some(entry) = self.entry(query) {
            entry.runs(attempt, metrics);
        }
    }

    /// An attempt got a stop request; `why` is the fault when it took too long. It counts as ended from now on, and its
    /// worker may still report the exact time.
    pub fn stop_requested(&mut self, query: &QueryId, attempt: u64, why: Option<&Fault>, now_ms: u64) {
        if let Some(entry) = self.entry(query) {
            entry.stop_requested(attempt, why, now_ms);
        }
    }

    /// A worker says how an attempt ended. What comes from another worker than the attempt's changes nothing.
    pub fn ended(
        &mut self,
        query: &QueryId,
        attempt: u64,
        worker: &WorkerId,
        end: AttemptEnd<'_>,
        metrics: &v1::TaskMetrics,
        now_ms: u64,
    ) {
        if let Some(entry) = self.entry(query) {
            entry.ended(attempt, worker, end, metrics, now_ms);
        }
    }

    /// A worker is gone with what it ran.
    pub fn worker_lost(&mut self, worker: &WorkerId, now_ms: u64) {
        for entry in self.queries.values_mut().flatten() {
            entry.worker_lost(worker, now_ms);
        }
    }

    /// A query has its answer, or has failed.
    pub fn query_ended(&mut self, query: &QueryId, failure: Option<&Fault>, now_ms: u64) {
        if let Some(entry) = self.entry(query) {
            entry.query_ended(failure, now_ms);
        }
    }

    /// The queries of an application as they are now. Cheap: they are copied when they change while somebody holds them.
    pub fn queries(&self, app: &AppId) -> Vec<Arc<QueryRecord>> {
        self.queries.get(app).into_iter().flatten().map(Entry::record).collect()
    }

    /// Hands out the queries of an application, and forgets it.
    pub fn close(&mut self, app: &AppId) -> Vec<Arc<QueryRecord>> {
        self.homes.retain(|_, home| home.app != *app);
        self.queries.remove(app).into_iter().flatten().map(|entry| entry.record()).collect()
    }

    fn entry(&mut self, query: &QueryId) -> Option<&mut Entry> {
        let Home { app, position } = self.homes.get(query)?;
        self.queries.get_mut(app)?.get_mut(*position)
    }
}

#[cfg(test)]
mod tests;
