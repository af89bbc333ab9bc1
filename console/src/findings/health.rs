//! Is all well? What failed since yesterday, which jobs are late, and how fresh the tables are. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use lake_proto::{ApplicationState, Fault, StepState};
use lake_record::table_history::{Runs, without_slash};
use lake_record::{ApplicationSummary, ReadKind, StepRecord};
use schemars::JsonSchema;
use serde::Serialize;

use super::comparison::{EARLIER, usual_ms};
use super::rhythm::overdue;
use super::streams::StreamStatus;
use super::time::{keeps_running, took_ms};

/// A run with its steps.
pub(super) type Run = (Arc<ApplicationSummary>, Arc<[StepRecord]>);

pub(super) const DAY_MS: u64 = 86_400_000;
/// A run is late that takes so many times its usual time.
const TOO_LONG: u64 = 2;
/// A run that is this little behind is not late.
const LEAST_DELAY_MS: u64 = 60_000;

/// What is known when the question is asked.
#[derive(Debug, Clone, Copy)]
pub struct Observed<'a> {
    /// The last runs of each job that have ended, and all that failed since yesterday.
    pub ended: &'a Runs,
    /// Runs that have not ended.
    pub open: &'a Runs,
    /// Jobs with a run that has not ended, also those that are not among [`Self::open`].
    pub open_jobs: &'a BTreeSet<String>,
    /// Jobs whose tables are to be fresh at this time, which is so near that their runs should be over.
    pub deadlines: &'a BTreeMap<String, u64>,
    /// Those of the runs that have not ended.
    pub streams: &'a [StreamStatus],
    /// Now.
    pub now_ms: u64,
}

/// How jobs and tables are.
#[derive(Debug, Clone, Default, PartialEq, Serialize, JsonSchema)]
pub struct Health {
    /// Jobs that failed since yesterday: those that have not succeeded since come first, then the latest.
    pub failed: Vec<Failure>,
    /// Jobs that should have run again, and runs that take much longer than usual.
    pub late: Vec<Late>,
    /// Tables by their last commit: those that are too old come first, then gold tables.
    pub tables: Vec<TableAge>,
    /// Streams of active runs that have failed or are behind.
    pub streams: Vec<StreamStatus>,
}

/// A job that failed since yesterday.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct Failure {
    /// Its name.
    pub job_name: String,
    /// The last run that failed.
    pub app_id: String,
    /// When that ended.
    pub ended_at_ms: u64,
    /// Why.
    pub failure: Option<Fault>,
    /// Runs that failed since yesterday.
    pub times: u64,
    /// A later run has succeeded.
    pub is_over: bool,
}

/// A job that is late.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Late {
    /// Its name.
    pub job_name: String,
    /// The run that takes too long; null when a run is missing.
    pub app_id: Option<String>,
    /// What is usual: the time between two runs, or that of a run.
    pub usual_ms: u64,
    /// The same now.
    pub now_ms: u64,
}

/// How fresh a table is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct TableAge {
    /// Its name.
    pub name: String,
    /// Where it is.
    pub location: String,
    /// The job that wrote it last.
    pub job_name: String,
    /// When that was committed.
    pub committed_at_ms: u64,
    /// How old it may be for the steps that read it, by `fresh_within`; null = no limit.
    pub within_ms: Option<u64>,
    /// It was older than that when such a step read it last.
    pub is_too_old: bool,
    /// Jobs that have read it since yesterday when it was too old for them.
    pub too_old_for: Vec<String>,
}

/// The runs of each job, the last one that ended first.
pub(super) fn by_job(ended: &Runs) -> BTreeMap<&str, Vec<&Run>> {
    let mut jobs: BTreeMap<&str, Vec<&Run>> = BTreeMap::new();
    // People ask when they like, and for as long.
    for run in ended.iter().filter(|(run, _)| !run.is_session()) {
        jobs.entry(&run.0.job_name).or_default().push(run);
    }
    for runs in jobs.values_mut() {
        runs.sort_by_key(|(run, _)| std::cmp::Reverse(run.ended_at_ms));
    }
    jobs
}

/// Looks at all jobs and tables.
pub fn health(observed: &Observed<'_>) -> Health {
    let jobs = by_job(observed.ended);
    let streams = observed.streams.iter().filter(|stream| stream.needs_attention()).cloned().collect();
    let mut health = Health { tables: tables(observed), streams, ..Health::default() };
    for (job, runs) in &jobs {
        health.failed.extend(failure(job, runs.iter().map(|(run, _)| run.as_ref()), observed.now_ms));
        if !observed.open_jobs.contains(*job) {
            health.late.extend(missing(job, runs.iter().map(|(run, _)| run.as_ref()), observed.now_ms));
        }
    }
    health.failed.sort_by_key(|failure| (failure.is_over, std::cmp::Reverse(failure.ended_at_ms)));
    for (run, _) in observed.open.iter().filter(|(run, steps)| !run.is_session() && !keeps_running(steps)) {
        let earlier: Vec<_> = jobs.get(run.job_name.as_str()).into_iter().flatten().map(|run| (*run).clone()).collect();
        health.late.extend(too_long(run, &earlier, observed.now_ms));
    }
    health
}

impl Health {
    /// Whether nothing needs attention.
    pub fn is_good(&self) -> bool {
        let is_old = self.tables.iter().any(|table| table.is_too_old);
        self.late.is_empty() && self.streams.is_empty() && !is_old && self.failed.iter().all(|failure| failure.is_over)
    }
}

const fn has_failed(state: &ApplicationState) -> bool {
    matches!(state, ApplicationState::Failed | ApplicationState::Error)
}

/// Of the runs of a job, the last one first.
fn failure<'a>(job: &str, runs: impl Iterator<Item = &'a ApplicationSummary>, now_ms: u64) -> Option<Failure> {
    let (mut last, mut times, mut is_over) = (None, 0, false);
    for run in runs.filter(|run| run.ended_at_ms.saturating_add(DAY_MS) >= now_ms) {
        if has_failed(&run.state) {
            last = last.or(Some(run));
            times += 1;
        }
        is_over |= last.is_none() && run.state == ApplicationState::Finished;
    }
    last.map(|run| Failure {
        job_name: job.to_owned(),
        app_id: run.app_id.clone(),
        ended_at_ms: run.ended_at_ms,
        failure: run.failure.clone(),
        times,
        is_over,
    })
}

/// A run that should have been submitted. Of older runs only those that failed are known, which have no rhythm.
fn missing<'a>(job: &str, runs: impl Iterator<Item = &'a ApplicationSummary>, now_ms: u64) -> Option<Late> {
    let mut submitted: Vec<u64> = runs.take(EARLIER).map(|run| run.submitted_at_ms).collect();
    submitted.sort_unstable_by_key(|at_ms| std::cmp::Reverse(*at_ms));
    let late = overdue(&submitted, now_ms)?;
    Some(Late { job_name: job.to_owned(), app_id: None, usual_ms: late.usual_gap_ms, now_ms: late.silent_ms })
}

fn too_long(run: &ApplicationSummary, earlier: &Runs, now_ms: u64) -> Option<Late> {
    let (usual_ms, took_ms) = (usual_ms(earlier)?, took_ms(run, now_ms));
    let is_late = took_ms >= TOO_LONG.saturating_mul(usual_ms) && took_ms >= usual_ms.saturating_add(LEAST_DELAY_MS);
    let late = Late { job_name: run.job_name.clone(), app_id: Some(run.app_id.clone()), usual_ms, now_ms: took_ms };
    is_late.then_some(late)
}

/// Every table that a run has committed.
fn tables(observed: &Observed<'_>) -> Vec<TableAge> {
    let mut found: BTreeMap<&str, TableAge> = BTreeMap::new();
    // The last run of each step decides how old its inputs may be: the limit may have changed. What counts is when it
    // read them: what a nightly job has read is older in the evening, and nothing is wrong with it.
    let mut limits: BTreeMap<(&str, &str), (u64, &StepRecord)> = BTreeMap::new();
    for (run, steps) in observed.open.iter().chain(observed.ended) {
        for step in steps.iter() {
            // Not every record says when its steps began. One that waits, or never ran, has read nothing.
            let is_known = step.started_at_ms > 0 || !run.is_over() || step.state == StepState::NotRun;
            let read_at_ms = if is_known { step.started_at_ms } else { run.ended_at_ms };
            let limit = limits.entry((run.job_name.as_str(), step.table.as_str())).or_insert((read_at_ms, step));
            if read_at_ms > limit.0 {
                *limit = (read_at_ms, step);
            }
            // A program reports only when it has written last.
            let written_ms = if run.is_program() && step.version.is_some() { step.ended_at_ms } else { 0 };
            let after_ms = step.table_after.as_ref().map_or(written_ms, |after| after.committed_at_ms);
            let committed_at_ms = step.rounds.as_ref().map_or(0, |rounds| rounds.committed_at_ms).max(after_ms);
            if committed_at_ms == 0 {
                continue;
            }
            let location = without_slash(&step.location);
            let table = found.entry(location).or_insert_with(|| TableAge {
                name: step.table.clone(),
                location: location.to_owned(),
                job_name: String::new(),
                committed_at_ms: 0,
                within_ms: None,
                is_too_old: false,
                too_old_for: Vec::new(),
            });
            if table.name.contains('/') {
                table.name.clone_from(&step.table);
            }
            if committed_at_ms > table.committed_at_ms {
                table.committed_at_ms = committed_at_ms;
                table.job_name.clone_from(&run.job_name);
            }
        }
    }
    for ((job, _), (read_at_ms, step)) in limits {
        let Some(within_ms) = step.fresh_within_ms else { continue };
        for read in step.reads.iter().filter(|read| read.kind == ReadKind::Table) {
            if let Some(table) = found.get_mut(without_slash(&read.location)) {
                table.within_ms = Some(table.within_ms.map_or(within_ms, |other| other.min(within_ms)));
                let is_too_old = read_at_ms.saturating_sub(table.committed_at_ms) > within_ms;
                table.is_too_old |= is_too_old;
                let is_news = read_at_ms.saturating_add(DAY_MS) >= observed.now_ms;
                if is_too_old && is_news && !table.too_old_for.iter().any(|known| known == job) {
                    table.too_old_for.push(job.to_owned());
                }
            }
        }
    }
    let mut tables: Vec<TableAge> = found.into_values().collect();
    let is_gold = |table: &TableAge| table.name.to_ascii_lowercase().starts_with("gold.");
    tables.sort_by(|one, other| {
        let place = |table: &TableAge| (!table.is_too_old, !is_gold(table), table.within_ms.is_none());
        place(one).cmp(&place(other)).then_with(|| one.name.cmp(&other.name))
    });
    tables
}

#[cfg(test)]
mod tests;
