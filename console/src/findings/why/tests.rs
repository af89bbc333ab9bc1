use lake_proto::{ErrorClass, Fault};
use lake_record::{
    ApplicationSummary, AttemptRecord, AttemptTotals, DriverAttempt, OperatorMetrics, QueryRecord, StepTime,
};

use super::*;

const SECOND: u64 = 1_000;

fn operator(name: &str, compute_ns: u64) -> OperatorRecord {
    let metrics = OperatorMetrics { compute_ns, ..OperatorMetrics::default() };
    OperatorRecord { name: name.to_owned(), metrics, ..OperatorRecord::default() }
}

/// Attempts that began at `start`, in seconds, with the seconds that each took.
fn stage(start: u64, seconds: &[u64], state: AttemptState) -> StageRecord {
    let attempt = |(task, took): (u32, &u64)| AttemptRecord {
        task,
        state,
        launched_at_ms: start * SECOND,
        ended_at_ms: (start + took) * SECOND,
        totals: AttemptTotals { elapsed_ms: took * SECOND, ..AttemptTotals::default() },
        ..AttemptRecord::default()
    };
    let attempts: Vec<AttemptRecord> = (0..).zip(seconds).map(attempt).collect();
    let tasks = u32::try_from(attempts.len()).unwrap();
    StageRecord { stage_id: 2, tasks, tasks_done: tasks, attempts, ..StageRecord::default() }
}

/// A run of 100 s with one step of 90 s, whose query has this stage.
fn record(stage: StageRecord) -> ApplicationRecord {
    let step = StepRecord {
        table: "a.b".to_owned(),
        started_at_ms: 10 * SECOND,
        ended_at_ms: 100 * SECOND,
        time: Some(StepTime { computed_ms: 90 * SECOND, ..StepTime::default() }),
        ..StepRecord::default()
    };
    let summary =
        ApplicationSummary { submitted_at_ms: 1, started_at_ms: 2, ended_at_ms: 100 * SECOND, ..Default::default() };
    let query = QueryRecord { step: "a.b".to_owned(), stages: vec![stage], ..QueryRecord::default() };
    ApplicationRecord { summary, steps: vec![step], queries: vec![query], ..ApplicationRecord::default() }
}

fn even() -> StageRecord {
    stage(10, &[80, 82, 84, 90], AttemptState::Success)
}

#[test]
fn each_cause_has_its_sentence() {
    let waits = |mut record: ApplicationRecord| {
        record.steps[0].time = Some(StepTime { waited_ms: 50 * SECOND, ..StepTime::default() });
        record
    };
    let late = |mut record: ApplicationRecord| {
        record.summary.started_at_ms = 40 * SECOND;
        record
    };
    let relaunched = |mut record: ApplicationRecord| {
        let lost = Fault::new(ErrorClass::Unavailable, "worker-lost", "gone");
        let launch =
            |number, launched_at_ms, failure| DriverAttempt { number, launched_at_ms, failure, ..Default::default() };
        record.attempts = vec![launch(1, SECOND, Some(lost)), launch(2, 31 * SECOND, None)];
        record
    };
    let sorts = StageRecord { operators: vec![operator("SortExec", 80), operator("FilterExec", 20)], ..even() };
    let mut spills = even();
    spills.attempts[0].totals.spilled_bytes = 5 << 20;
    for (case, expected) in [
        (record(even()), "a.b took 1 min 30 s."),
        (record(sorts), "a.b took 1 min 30 s, and 80 % of its computing time went into sorting."),
        (waits(record(even())), "a.b waited 50.0 s for cores."),
        (late(record(even())), "The run waited 39.9 s for a worker with memory for its driver."),
        (relaunched(record(even())), "The driver was started 2 times, the last time after unavailable · worker-lost."),
        (
            record(stage(10, &[5, 5, 5, 90], AttemptState::Success)),
            "In stage 2 of a.b, the slowest task took 1 min 30 s and the median 5.0 s: rows are unevenly divided.",
        ),
        (record(spills), "a.b wrote 5.0 MiB to local disk because its tasks had too little memory."),
        (record(stage(10, &[30, 40], AttemptState::Failed)), "2 task attempts of a.b failed and ran again."),
        (record(one_after_the_other()), "Stage 2 of a.b had 9 tasks and ran 1 at once: more cores would help."),
    ] {
        let found = why(&case, &[], 999 * SECOND);
        assert!(found.iter().any(|words| words == expected), "{expected} is not in {found:#?}");
    }
}

fn one_after_the_other() -> StageRecord {
    let mut stage = stage(10, &[10; 9], AttemptState::Success);
    for (place, attempt) in (0..).zip(&mut stage.attempts) {
        attempt.launched_at_ms += place * 10 * SECOND;
        attempt.ended_at_ms += place * 10 * SECOND;
    }
    stage
}

#[test]
fn a_quick_run_needs_no_reason_and_small_causes_are_left_out() {
    let mut quick = record(even());
    quick.summary.ended_at_ms = 1_500;
    assert_eq!(why(&quick, &[], 999 * SECOND), Vec::<String>::new());
    let mut record = record(even());
    record.steps[0].time = Some(StepTime { waited_ms: 5 * SECOND, ..StepTime::default() });
    let found = why(&record, &[], 999 * SECOND);
    assert!(!found.iter().any(|words| words.contains("waited")), "{found:?}");
}

#[test]
fn the_time_of_the_driver_is_named_before_within_and_after_a_step() {
    let mut record = record(stage(60, &[1], AttemptState::Success));
    record.steps[0].started_at_ms = 40 * SECOND + 2;
    record.steps[0].took_ms = 21 * SECOND;
    record.steps[0].ended_at_ms = 91 * SECOND + 2;
    record.steps[0].time = Some(StepTime { computed_ms: SECOND, ..StepTime::default() });
    let expected = [
        "The driver took 40.0 s to start and to plan 1 step before the first one ran.",
        "After their commits, steps spent 30.0 s on upkeep of their tables and on their records, one after the other.",
        "Steps, above all a.b, spent 20.0 s in the driver, which opens tables, plans and runs scripts.",
    ];
    assert_eq!(why(&record, &[], 999 * SECOND), expected);
}
