use lake_record::{ReadRecord, StepRounds, TableRecord};

use super::*;

const HOUR: u64 = 3_600_000;
const NOW: u64 = 1_000 * HOUR;

/// A run that ended so many hours ago, after a minute.
fn run(job: &str, state: ApplicationState, hours: u64, steps: Vec<StepRecord>) -> Run {
    let ended_at_ms = NOW - hours * HOUR;
    let summary = ApplicationSummary {
        app_id: format!("{job}-{hours}"),
        job_name: job.to_owned(),
        state,
        submitted_at_ms: ended_at_ms - 60_000,
        started_at_ms: ended_at_ms - 60_000,
        ended_at_ms,
        ..ApplicationSummary::default()
    };
    (Arc::new(summary), steps.into())
}

fn seen(ended: &Runs, open: &[ApplicationSummary]) -> Health {
    let open: Vec<Run> = open.iter().map(|run| (Arc::new(run.clone()), Arc::default())).collect();
    with_steps(ended, &open)
}

fn with_steps(ended: &Runs, open: &Runs) -> Health {
    let open_jobs: BTreeSet<String> = open.iter().map(|(run, _)| run.job_name.clone()).collect();
    health(&Observed { ended, open, open_jobs: &open_jobs, streams: &[], deadlines: &BTreeMap::new(), now_ms: NOW })
}

/// A step that committed so many hours ago.
fn written(table: &str, hours: u64) -> StepRecord {
    let table_after = TableRecord { committed_at_ms: NOW - hours * HOUR, ..TableRecord::default() };
    StepRecord {
        table: table.to_owned(),
        location: format!("s3://lake/{table}"),
        table_after: Some(table_after),
        ..StepRecord::default()
    }
}

#[test]
fn a_failure_counts_until_a_later_run_succeeds_and_is_forgotten_after_a_day() {
    let ended = [
        run("over", ApplicationState::Finished, 1, vec![]),
        run("over", ApplicationState::Failed, 2, vec![]),
        run("broken", ApplicationState::Failed, 3, vec![]),
        run("broken", ApplicationState::Error, 4, vec![]),
        run("broken", ApplicationState::Finished, 5, vec![]),
        run("old", ApplicationState::Failed, 25, vec![]),
        run("ended by hand", ApplicationState::Killed, 1, vec![]),
    ];
    let found = seen(&ended, &[]);
    let failed: Vec<_> = found.failed.iter().map(|job| (job.app_id.as_str(), job.times, job.is_over)).collect();
    assert_eq!(failed, [("broken-3", 2, false), ("over-2", 1, true)]);
    assert!(!found.is_good() && seen(&ended[..2], &[]).is_good());
}

#[test]
fn a_job_is_late_when_its_next_run_is_missing_or_takes_too_long() {
    let hourly: Vec<Run> = (2..9).map(|hours| run("hourly", ApplicationState::Finished, hours, vec![])).collect();
    let missing = seen(&hourly, &[]);
    let late: Vec<_> = missing.late.iter().map(|late| (&late.app_id, late.usual_ms, late.now_ms)).collect();
    assert_eq!(late, [(&None, HOUR, 2 * HOUR + 60_000)]);
    let open = |minutes: u64| ApplicationSummary {
        app_id: "now".to_owned(),
        job_name: "hourly".to_owned(),
        submitted_at_ms: NOW - minutes * 60_000,
        ..ApplicationSummary::default()
    };
    assert!(seen(&hourly, &[open(1)]).is_good());
    let slow = seen(&hourly, &[open(5)]);
    assert_eq!(slow.late.iter().map(|late| (late.usual_ms, late.now_ms)).collect::<Vec<_>>(), [(60_000, 300_000)]);
}

#[test]
fn queries_of_people_are_never_late() {
    let asked = |hours: u64| -> Run {
        let (summary, steps) = run("lake sql", ApplicationState::Finished, hours, vec![]);
        (Arc::new(ApplicationSummary { kind: "session".to_owned(), ..(*summary).clone() }), steps)
    };
    let hourly: Vec<Run> = (2..9).map(asked).collect();
    let open = ApplicationSummary { submitted_at_ms: NOW - 5 * HOUR, ended_at_ms: 0, ..(*hourly[0].0).clone() };
    assert!(seen(&hourly, &[]).is_good() && seen(&hourly, &[open]).is_good());
}

#[test]
fn a_job_is_late_by_its_last_runs_whatever_failed_before_them() {
    let mut runs: Vec<Run> = (2..14).map(|hours| run("hourly", ApplicationState::Finished, hours, vec![])).collect();
    runs.push(run("hourly", ApplicationState::Failed, 20, vec![]));
    assert_eq!(seen(&runs, &[]).late.len(), 1);
}

#[test]
fn a_table_is_too_old_when_a_step_that_reads_it_wants_newer_rows() {
    let reads = |table: &str, hours: u64| {
        let read =
            ReadRecord { kind: ReadKind::Table, location: format!("s3://lake/{table}/"), ..ReadRecord::default() };
        StepRecord { reads: vec![read], fresh_within_ms: Some(hours * HOUR), ..written("silver.late", 1) }
    };
    let ended = [
        run("shop", ApplicationState::Finished, 3, vec![written("gold.days", 3), written("bronze.orders", 3)]),
        run("shop", ApplicationState::Finished, 9, vec![written("gold.days", 9)]),
        run("report", ApplicationState::Finished, 1, vec![reads("bronze.orders", 1)]),
        // It was fresh when this job read it, and gets older until the next night.
        run("nightly", ApplicationState::Finished, 2, vec![reads("gold.days", 2)]),
        // An older limit counts no more.
        run("report", ApplicationState::Finished, 8, vec![reads("gold.days", 1)]),
    ];
    let found = seen(&ended, &[]);
    let tables: Vec<_> = found.tables.iter().map(|table| (table.name.as_str(), table.is_too_old)).collect();
    assert_eq!(tables, [("bronze.orders", true), ("gold.days", false), ("silver.late", false)]);
    assert_eq!(found.tables[1].committed_at_ms, NOW - 3 * HOUR);
    assert_eq!(
        (found.tables[0].too_old_for.as_slice(), found.tables[1].too_old_for.len()),
        (&["report".to_owned()][..], 0)
    );
    assert!(!found.is_good());
    // The next run has begun, and fills the table before it reads it.
    let begun = ApplicationSummary { ended_at_ms: 0, submitted_at_ms: NOW - 1_000, ..ended[3].0.as_ref().clone() };
    let waiting = StepRecord { table_after: None, ..reads("gold.days", 2) };
    let next: Run = (Arc::new(begun), Arc::from([waiting]));
    let found = with_steps(&ended[..2], &[next]);
    assert!(found.tables.iter().all(|table| !table.is_too_old));
}

#[test]
fn a_job_that_keeps_running_is_not_late_and_keeps_its_tables_fresh() {
    let once = run("feed", ApplicationState::Finished, 30, vec![written("bronze.feed", 30)]);
    let rounds = Some(StepRounds { committed_at_ms: NOW - 5_000, ..StepRounds::default() });
    let summary = ApplicationSummary { ended_at_ms: 0, submitted_at_ms: NOW - 20 * HOUR, ..once.0.as_ref().clone() };
    let open: Run = (Arc::new(summary), Arc::from([StepRecord { rounds, ..written("bronze.feed", 30) }]));
    let found = with_steps(&[once], &[open]);
    assert_eq!((found.late.len(), found.tables[0].committed_at_ms), (0, NOW - 5_000));
}
