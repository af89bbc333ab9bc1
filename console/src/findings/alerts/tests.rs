use std::sync::Arc;

use lake_proto::{ErrorClass, Fault};
use lake_record::{ApplicationSummary, ExpectationResult, ReadKind, ReadRecord, StepRecord, TableRecord};

use super::*;

const HOUR: u64 = 3_600_000;
const NOW: u64 = 1_000 * HOUR;

/// A run that ended so many hours ago, after a minute.
fn run(state: ApplicationState, hours: u64, steps: Vec<StepRecord>) -> Run {
    let ended_at_ms = NOW - hours * HOUR;
    let summary = ApplicationSummary {
        app_id: format!("app-{hours}"),
        job_name: "sales".to_owned(),
        state,
        submitted_at_ms: ended_at_ms - 60_000,
        started_at_ms: ended_at_ms - 60_000,
        ended_at_ms,
        ..ApplicationSummary::default()
    };
    (Arc::new(summary), steps.into())
}

fn good(hours: u64) -> Run {
    run(ApplicationState::Finished, hours, vec![])
}

fn broken(hours: u64, code: &str) -> Run {
    let (summary, steps) = run(ApplicationState::Failed, hours, vec![]);
    let failure = Some(Fault::new(ErrorClass::DataQuality, code, "too few rows\nand more"));
    (Arc::new(ApplicationSummary { failure, ..summary.as_ref().clone() }), steps)
}

/// A run that has gone on for so many minutes.
fn open(minutes: u64) -> Run {
    let summary = ApplicationSummary {
        app_id: "app-open".to_owned(),
        job_name: "sales".to_owned(),
        state: ApplicationState::Running,
        submitted_at_ms: NOW - minutes * 60_000,
        started_at_ms: NOW - minutes * 60_000,
        ..ApplicationSummary::default()
    };
    (Arc::new(summary), Arc::default())
}

/// A run whose step found so many rows against each of these expectations.
fn checked(hours: u64, found: &[(&str, u64)]) -> Run {
    let result = |(name, violations): &(&str, u64)| ExpectationResult {
        name: (*name).to_owned(),
        action: "warn".to_owned(),
        violations: *violations,
        checked: None,
    };
    let step = StepRecord {
        table: "silver.orders".to_owned(),
        state: StepState::Committed,
        expectations: found.iter().map(result).collect(),
        ..StepRecord::default()
    };
    run(ApplicationState::Finished, hours, vec![step])
}

fn due(ended: &[Run], open: &[Run], known: &[Alert]) -> Vec<Alert> {
    due_by(&BTreeMap::new(), ended, open, known)
}

fn due_by(deadlines: &BTreeMap<String, u64>, ended: &[Run], open: &[Run], known: &[Alert]) -> Vec<Alert> {
    let open_jobs: BTreeSet<String> = open.iter().map(|(run, _)| run.job_name.clone()).collect();
    alerts(&Observed { ended, open, open_jobs: &open_jobs, streams: &[], deadlines, now_ms: NOW }, known)
}

/// The only message that is due.
fn one(ended: &[Run], open: &[Run], known: &[Alert]) -> Alert {
    let due = due(ended, open, known);
    assert_eq!(due.len(), 1, "{due:?}");
    due[0].clone()
}

#[test]
fn a_failure_is_reported_once_for_each_cause_and_when_a_run_succeeds() {
    let first = one(&[broken(3, "expectation")], &[], &[]);
    assert_eq!(first.text, "Job sales has failed: too few rows (data-quality · expectation)");
    let known = [first];
    assert_eq!(due(&[broken(2, "expectation"), broken(3, "expectation")], &[], &known), []);
    assert_eq!(due(&[], &[], &known), [], "a new leader knows no run yet");
    let other = one(&[broken(2, "contract"), broken(3, "expectation")], &[], &known);
    assert!(!other.is_over && other.is_same(&known[0]) && other.causes.len() == 2, "{other:?}");
    let killed = run(ApplicationState::Killed, 0, vec![]);
    let over = one(&[killed, good(1), broken(3, "expectation")], &[], &known);
    assert!(over.is_over && over.is_same(&known[0]), "{over:?}");
    assert_eq!(over.text, "Job sales has succeeded again.");
}

#[test]
fn an_old_failure_is_no_news_and_is_not_over_either() {
    let old = [broken(30, "expectation")];
    assert_eq!(due(&old, &[], &[]), []);
    let known = Alert { since_ms: NOW - 30 * HOUR, ..one(&[broken(3, "expectation")], &[], &[]) };
    assert_eq!(due(&old, &[], &[known]), []);
}

#[test]
fn a_job_is_late_until_it_runs_again() {
    let hourly: Vec<Run> = (2..9).map(good).collect();
    let late = one(&hourly, &[], &[]);
    assert_eq!((late.kind, late.since_ms), (AlertKind::Late, NOW - 2 * HOUR - 60_000));
    assert_eq!(due(&hourly, &[], std::slice::from_ref(&late)), []);
    let of_older_release = Alert { causes: BTreeSet::new(), ..late.clone() };
    assert_eq!(due(&hourly, &[], &[of_older_release]), [], "an upgrade is no news");
    let over = one(&hourly, &[open(0)], &[late]);
    assert_eq!((over.is_over, over.text.as_str()), (true, "Job sales runs again."));
}

#[test]
fn a_slow_run_is_reported_while_it_runs_and_when_it_has_ended() {
    let slow = one(&[good(3)], &[open(10)], &[]);
    assert_eq!((slow.kind, slow.since_ms), (AlertKind::Slow, NOW - 600_000));
    assert_eq!(due(&[good(3)], &[open(11)], std::slice::from_ref(&slow)), []);
    let (ended, steps) = open(10);
    let state = ApplicationState::Finished;
    let ended = ApplicationSummary { state, ended_at_ms: NOW, ..ended.as_ref().clone() };
    assert!(one(&[(Arc::new(ended), steps), good(3)], &[], &[slow]).is_over);
}

#[test]
fn a_run_whose_tables_should_soon_be_fresh_is_reported_once() {
    let deadlines = BTreeMap::from([("sales".to_owned(), NOW + 9 * 60_000)]);
    let due = |open: &[Run], known: &[Alert]| due_by(&deadlines, &[], open, known);
    let late = due(&[open(50)], &[]);
    assert!(late[0].text.starts_with("Job sales may be late: its tables are to be fresh in 9 min"), "{late:?}");
    assert_eq!(due(&[open(50)], &late), []);
    assert_eq!(due(&[], &[]), []);
}

#[test]
fn bad_data_is_reported_for_each_new_expectation_and_when_all_hold() {
    let first = one(&[checked(3, &[("has_id", 2), ("is_paid", 0)])], &[], &[]);
    assert_eq!(first.text, "Job sales has bad data. silver.orders: has_id (2 rows).");
    let known = [first];
    assert_eq!(due(&[checked(2, &[("has_id", 9)])], &[], &known), []);
    assert!(!one(&[checked(2, &[("has_id", 9), ("is_paid", 1)])], &[], &known).is_over);
    assert_eq!(due(&[good(1), checked(3, &[("has_id", 2)])], &[], &known), [], "nothing was written since");
    assert!(one(&[checked(1, &[("has_id", 0)]), checked(3, &[("has_id", 2)])], &[], &known).is_over);
}

/// A run of the job that so many hours ago read a table of another job, which had been written so many hours ago.
fn reads(hours: u64, written_hours: u64) -> [Run; 2] {
    let read = ReadRecord { kind: ReadKind::Table, location: "s3://lake/orders".to_owned(), ..ReadRecord::default() };
    let started_at_ms = NOW - hours * HOUR;
    let reading = StepRecord {
        reads: vec![read],
        fresh_within_ms: Some(2 * HOUR),
        started_at_ms,
        table: "gold.days".to_owned(),
        location: "s3://lake/days".to_owned(),
        ..StepRecord::default()
    };
    let after = TableRecord { committed_at_ms: NOW - written_hours * HOUR, ..TableRecord::default() };
    let writing = StepRecord {
        table: "silver.orders".to_owned(),
        location: "s3://lake/orders".to_owned(),
        table_after: Some(after),
        ..StepRecord::default()
    };
    let (summary, steps) = run(ApplicationState::Finished, written_hours, vec![writing]);
    let other = ApplicationSummary { job_name: "orders".to_owned(), ..summary.as_ref().clone() };
    [run(ApplicationState::Finished, hours, vec![reading]), (Arc::new(other), steps)]
}

#[test]
fn old_data_is_reported_to_the_job_that_reads_it_until_it_reads_newer_rows() {
    let old = one(&reads(1, 9), &[], &[]);
    assert_eq!((old.job.as_str(), old.kind, old.since_ms), ("sales", AlertKind::Late, NOW - 7 * HOUR));
    assert!(old.text.starts_with("Job sales reads old data: silver.orders had no commit"), "{}", old.text);
    assert_eq!(due(&reads(1, 9), &[], std::slice::from_ref(&old)), []);
    // The message was written before the job ran again.
    let old = Alert { written_at_ms: NOW - 5 * HOUR, ..old };
    assert_eq!(due(&reads(1, 9), &[], std::slice::from_ref(&old)), [], "it is as old as before");
    assert_eq!(due(&[], &[], std::slice::from_ref(&old)), [], "a new leader knows no run yet");
    let over = one(&reads(1, 2), &[], &[old]);
    assert_eq!((over.is_over, over.text.as_str()), (true, "Job sales reads fresh data again."));
}
