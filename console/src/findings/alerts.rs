//! Which messages people should get: one when a job has a problem, and one when that is over. Pure.
//!
//! A problem is over when a later run shows it, never because nothing is known of it any more: a master that has just begun
//! to lead may know little.

use std::collections::{BTreeMap, BTreeSet};

use lake_proto::quantity::counted;
use lake_proto::{AlertKind, ApplicationState, StepState};
use lake_record::{Alert, ApplicationSummary};

use super::comparison::shortened;
use super::health::{DAY_MS, Failure, Health, Late, Observed, Run, TableAge, by_job, health};
use super::time::{duration, took_ms};

/// Expectations that a message names; the run has all.
const MOST_NAMED: usize = 5;
/// Causes that are remembered: the masters keep them.
const MOST_CAUSES: usize = 100;
/// The cause when a job has not run again. Its other causes to be late are tables that are too old.
const NO_RUN: &str = "no run";

/// What is wrong with a job now.
struct Problem {
    job: String,
    kind: AlertKind,
    since_ms: u64,
    /// At least one.
    causes: BTreeSet<String>,
    text: String,
}

/// The messages that are due. `open` has the last one about each problem that is not over.
pub fn alerts(observed: &Observed<'_>, open: &[Alert]) -> Vec<Alert> {
    let jobs = by_job(observed.ended);
    let (now_ms, health) = (observed.now_ms, health(observed));
    let mut due = Vec::new();
    for alert in open {
        let runs = jobs.get(alert.job.as_str()).map_or(&[][..], Vec::as_slice);
        if let Some(text) = end(alert, runs, observed, &health) {
            let (is_over, failure) = (true, None);
            due.push(Alert { text, written_at_ms: now_ms, sent_at_ms: now_ms, is_over, failure, ..alert.clone() });
        }
    }
    for problem in problems(observed, &health, &jobs) {
        let known = open.iter().find(|alert| alert.job == problem.job && alert.kind == problem.kind);
        let earlier = known.map(causes).unwrap_or_default();
        // When one problem has just ended, the next one of its kind has time until the next look.
        if problem.causes.is_subset(&earlier)
            || due.iter().any(|alert| alert.job == problem.job && alert.kind == problem.kind)
        {
            continue;
        }
        due.push(Alert {
            job: problem.job,
            kind: problem.kind,
            since_ms: known.map_or(problem.since_ms, |known| known.since_ms),
            causes: problem.causes.into_iter().chain(earlier).take(MOST_CAUSES).collect(),
            text: problem.text,
            written_at_ms: now_ms,
            sent_at_ms: now_ms,
            is_over: false,
            failure: None,
        });
    }
    due
}

/// What has caused the last message. Older releases noted no cause when a job had not run again.
fn causes(alert: &Alert) -> BTreeSet<String> {
    match alert.kind {
        AlertKind::Late if alert.causes.is_empty() => BTreeSet::from([NO_RUN.to_owned()]),
        _ => alert.causes.clone(),
    }
}

fn problems(observed: &Observed<'_>, health: &Health, jobs: &BTreeMap<&str, Vec<&Run>>) -> Vec<Problem> {
    let mut problems: Vec<Problem> = health.failed.iter().filter(|failure| !failure.is_over).map(failed).collect();
    problems.extend(health.late.iter().map(|late| delayed(late, observed.now_ms)));
    problems.extend(old_inputs(health));
    problems.extend(observed.open.iter().filter_map(|(run, _)| pressed(run, observed)));
    problems.extend(jobs.iter().filter_map(|(job, runs)| bad_data(job, runs, observed.now_ms)));
    problems
}

fn failed(failure: &Failure) -> Problem {
    let job = failure.job_name.clone();
    let (cause, reason) = match &failure.failure {
        Some(fault) => {
            let line = shortened(fault.message.lines().next().unwrap_or_default());
            (format!("{} · {}", fault.class, fault.code), format!("{line} ({} · {})", fault.class, fault.code))
        }
        None => (String::new(), "no reason is on record".to_owned()),
    };
    let text = format!("Job {job} has failed: {reason}");
    Problem { job, kind: AlertKind::Failed, since_ms: failure.ended_at_ms, causes: BTreeSet::from([cause]), text }
}

/// No run where there should be one, or one that takes too long.
fn delayed(late: &Late, now_ms: u64) -> Problem {
    let job = late.job_name.clone();
    let (usual, now) = (duration(late.usual_ms), duration(late.now_ms));
    let since_ms = now_ms.saturating_sub(late.now_ms);
    match &late.app_id {
        Some(app_id) => {
            let text = format!("Job {job} is slow: its run has taken {now} so far, and usually takes {usual}.");
            Problem { job, kind: AlertKind::Slow, since_ms, causes: BTreeSet::from([app_id.clone()]), text }
        }
        None => {
            let text = format!("Job {job} is late: it has not run for {now}, and usually runs every {usual}.");
            Problem { job, kind: AlertKind::Late, since_ms, causes: BTreeSet::from([NO_RUN.to_owned()]), text }
        }
    }
}

/// Jobs whose steps have read tables that were older than their `fresh_within`.
fn old_inputs(health: &Health) -> Vec<Problem> {
    let mut jobs: BTreeMap<&str, Vec<&TableAge>> = BTreeMap::new();
    for table in &health.tables {
        for job in &table.too_old_for {
            jobs.entry(job).or_default().push(table);
        }
    }
    let problem = |(job, tables): (&str, Vec<&TableAge>)| {
        let names: Vec<&str> = tables.iter().map(|table| table.name.as_str()).collect();
        let more = names.len().saturating_sub(MOST_NAMED);
        let more = if more > 0 { format!(", and {more} more") } else { String::new() };
        let shown = names.iter().take(MOST_NAMED).copied().collect::<Vec<_>>().join(", ");
        let became_old = |table: &&TableAge| table.committed_at_ms.saturating_add(table.within_ms.unwrap_or(0));
        Problem {
            job: job.to_owned(),
            kind: AlertKind::Late,
            since_ms: tables.iter().map(became_old).min().unwrap_or(0),
            causes: names.into_iter().map(str::to_owned).collect(),
            text: format!("Job {job} reads old data: {shown}{more} had no commit for longer than fresh_within allows."),
        }
    };
    jobs.into_iter().map(problem).collect()
}

/// A run that is likely to end after its tables are to be fresh.
fn pressed(run: &ApplicationSummary, observed: &Observed<'_>) -> Option<Problem> {
    let until_ms = *observed.deadlines.get(&run.job_name).filter(|until_ms| run.submitted_at_ms < **until_ms)?;
    let when = match until_ms.checked_sub(observed.now_ms) {
        Some(left_ms) => format!("in {}", duration(left_ms)),
        None => "by now".to_owned(),
    };
    let (job, took) = (run.job_name.clone(), duration(observed.now_ms.saturating_sub(run.submitted_at_ms)));
    let text =
        format!("Job {job} may be late: its tables are to be fresh {when}, and its run has taken {took} so far.");
    let causes = BTreeSet::from([run.app_id.clone()]);
    Some(Problem { job, kind: AlertKind::Slow, since_ms: run.submitted_at_ms, causes, text })
}

/// Rows that violate expectations and records that do not parse, in the last commit of each table.
fn bad_data(job: &str, runs: &[&Run], now_ms: u64) -> Option<Problem> {
    let mut tables = BTreeSet::new();
    let (mut causes, mut found, mut since_ms) = (BTreeSet::new(), Vec::new(), 0_u64);
    for (run, steps) in runs.iter().copied() {
        for step in steps.iter().filter(|step| step.state == StepState::Committed) {
            if !tables.insert(step.table.as_str()) {
                continue;
            }
            for result in step.expectations.iter().filter(|result| result.violations > 0) {
                let cause = format!("{}: {}", step.table, result.name);
                found.push(format!("{cause} ({})", counted(result.violations, "row")));
                causes.insert(cause);
                since_ms = since_ms.max(run.ended_at_ms);
            }
        }
    }
    if found.is_empty() || since_ms.saturating_add(DAY_MS) < now_ms {
        return None;
    }
    let more = found.len().saturating_sub(MOST_NAMED);
    found.truncate(MOST_NAMED);
    let more = if more > 0 { format!("; and {more} more") } else { String::new() };
    let text = format!("Job {job} has bad data. {}{more}.", found.join("; "));
    let causes = causes.into_iter().take(MOST_CAUSES).collect();
    Some(Problem { job: job.to_owned(), kind: AlertKind::BadData, since_ms, causes, text })
}

/// The last message about a problem, when a later run shows that it is over. `runs` are those of its job that have ended,
/// the last one first.
fn end(alert: &Alert, runs: &[&Run], observed: &Observed<'_>, health: &Health) -> Option<String> {
    let (job, since_ms) = (&alert.job, alert.since_ms);
    let later = move || runs.iter().copied().filter(move |(run, _)| run.ended_at_ms > since_ms);
    match alert.kind {
        AlertKind::Failed => {
            let decisive = later().find(|(run, _)| run.state != ApplicationState::Killed);
            let has_succeeded = decisive.is_some_and(|(run, _)| run.state == ApplicationState::Finished);
            has_succeeded.then(|| format!("Job {job} has succeeded again."))
        }
        AlertKind::Late => {
            let mut tables = alert.causes.iter().filter(|cause| *cause != NO_RUN).peekable();
            if tables.peek().is_none() {
                let runs_again =
                    observed.open_jobs.contains(job) || later().any(|(run, _)| run.submitted_at_ms > since_ms);
                return runs_again.then(|| format!("Job {job} runs again."));
            }
            // What a job has read is known from runs that began after the message.
            let has_read = runs.iter().any(|(run, _)| run.submitted_at_ms > alert.written_at_ms);
            let is_fresh = |name: &String| {
                health.tables.iter().any(|table| table.name == *name && !table.too_old_for.contains(job))
            };
            (has_read && tables.all(is_fresh)).then(|| format!("Job {job} reads fresh data again."))
        }
        AlertKind::Slow => {
            // The first one that has ended since is the slow one: runs of a job follow each other.
            let (run, _) = later().rev().find(|(run, _)| run.submitted_at_ms >= since_ms)?;
            let took = duration(took_ms(run, run.ended_at_ms));
            Some(format!("The slow run of job {job} has ended after {took}."))
        }
        AlertKind::BadData => {
            let mut commits = later().flat_map(|(_, steps)| steps.iter());
            let has_committed = commits.any(|step| step.state == StepState::Committed);
            let is_clean = has_committed && bad_data(job, runs, 0).is_none();
            is_clean.then(|| format!("Job {job} has no bad data any more."))
        }
    }
}

#[cfg(test)]
mod tests;
