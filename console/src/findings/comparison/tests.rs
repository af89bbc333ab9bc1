use lake_proto::{ErrorClass, Fault};
use lake_record::{StepRounds, StepTime};

use super::*;

type Run = (Arc<ApplicationSummary>, Arc<[StepRecord]>);

const RAN: ApplicationState = ApplicationState::Finished;

/// Submitted at 1 s, with a driver 100 ms later.
fn summary(state: ApplicationState, took_ms: u64) -> ApplicationSummary {
    let ended_at_ms = if state.is_over() { 1_000 + took_ms } else { 0 };
    ApplicationSummary {
        state,
        submitted_at_ms: 1_000,
        started_at_ms: 1_100,
        ended_at_ms,
        ..ApplicationSummary::default()
    }
}

fn step(table: &str, took_ms: u64, rows: u64, waited_ms: u64) -> StepRecord {
    StepRecord {
        table: table.to_owned(),
        state: StepState::Committed,
        started_at_ms: 1_200,
        ended_at_ms: 1_200 + took_ms,
        rows_in: rows,
        rows_out: rows,
        time: Some(StepTime { waited_ms, ..StepTime::default() }),
        ..StepRecord::default()
    }
}

/// Three runs of 20 s with two steps.
fn usual() -> Vec<Run> {
    let steps: Arc<[StepRecord]> = Arc::from([step("a.orders", 10_000, 1_000, 0), step("a.days", 9_000, 10, 0)]);
    // They ended before the run that is compared was submitted.
    let before = ApplicationSummary { submitted_at_ms: 0, started_at_ms: 0, ended_at_ms: 20_000, ..summary(RAN, 0) };
    (0..3).map(|_| (Arc::new(before.clone()), Arc::clone(&steps))).collect()
}

fn compared(summary: &ApplicationSummary, steps: &[StepRecord]) -> (Verdict, String) {
    let later = |at_ms: u64| if at_ms == 0 { 0 } else { at_ms + 60_000 };
    let summary = ApplicationSummary {
        submitted_at_ms: later(summary.submitted_at_ms),
        started_at_ms: later(summary.started_at_ms),
        ended_at_ms: later(summary.ended_at_ms),
        ..summary.clone()
    };
    let found = compare(&summary, steps, &usual(), 61_000 + 90_000);
    (found.verdict, found.sentence)
}

#[test]
fn a_run_that_goes_on_says_when_it_is_likely_to_end() {
    let running = summary(ApplicationState::Running, 0);
    for (now_ms, sentence) in
        [(6_000, "It usually takes 20.0 s, so it is likely to end in 15.0 s."), (22_000, "It usually takes 20.0 s.")]
    {
        assert_eq!(compare(&running, &[], &usual(), now_ms).sentence, sentence);
    }
}

#[test]
fn one_sentence_says_what_is_different_and_why() {
    let days = step("a.days", 9_000, 10, 0);
    for (took_ms, first, verdict, sentence) in [
        (20_000, step("a.orders", 10_000, 1_000, 0), Verdict::Usual, "As usual."),
        (
            60_000,
            step("a.orders", 50_000, 1_000, 38_000),
            Verdict::Slower,
            "3 × slower than usual: a.orders waited 38.0 s for cores.",
        ),
        (
            60_000,
            step("a.orders", 50_000, 5_000, 0),
            Verdict::Slower,
            "3 × slower than usual: a.orders had 5 × as many rows.",
        ),
        (
            30_000,
            step("a.orders", 20_000, 1_000, 0),
            Verdict::Slower,
            "1.5 × slower than usual: a.orders took 20.0 s instead of 10.0 s.",
        ),
        (
            60_000,
            step("a.new", 50_000, 1_000, 0),
            Verdict::Slower,
            "3 × slower than usual: a.new is new and took 50.0 s.",
        ),
        (
            60_000,
            step("a.orders", 10_000, 1_000, 0),
            Verdict::Slower,
            "3 × slower than usual: no single step is the reason.",
        ),
        (5_000, step("a.orders", 1_000, 1_000, 0), Verdict::Faster, "4 × faster than usual."),
        (20_000, step("a.orders", 10_000, 0, 0), Verdict::Rows, "It wrote 10 rows instead of the usual 1,010."),
    ] {
        let found = compared(&summary(RAN, took_ms), &[first, days.clone()]);
        assert_eq!(found, (verdict, sentence.to_owned()));
    }
}

#[test]
fn rows_are_unusual_only_beside_three_earlier_runs() {
    let steps = [step("a.orders", 10_000, 5_000, 0)];
    let verdict = |runs: usize| compare(&summary(RAN, 20_000), &steps, &usual()[..runs], 30_000).verdict;
    assert_eq!([1, 2, 3].map(verdict), [Verdict::Usual, Verdict::Usual, Verdict::Rows]);
}

#[test]
fn a_run_that_waited_for_its_driver_says_so() {
    let late = ApplicationSummary { started_at_ms: 41_000, ..summary(RAN, 60_000) };
    let expected = "3 × slower than usual: it waited 40.0 s for a worker with memory for its driver.";
    assert_eq!(compared(&late, &[]), (Verdict::Slower, expected.to_owned()));
}

#[test]
fn what_has_not_ended_well_gives_its_reason() {
    let fault = Fault::new(ErrorClass::DataQuality, "expectation", "12 rows are wrong\nand more");
    let bad = StepRecord { state: StepState::Failed, failure: Some(fault), ..step("a.orders", 5, 0, 0) };
    let found = compared(&summary(ApplicationState::Failed, 5), &[bad]);
    assert_eq!(found, (Verdict::Failed, "a.orders failed: 12 rows are wrong".to_owned()));
    let (verdict, sentence) = compared(&summary(ApplicationState::Error, 5), &[]);
    assert_eq!((verdict, sentence.as_str()), (Verdict::Failed, "It failed: no reason is on record"));
    assert_eq!(compared(&summary(ApplicationState::Killed, 5), &[]).0, Verdict::Killed);
}

#[test]
fn a_run_that_goes_on_is_compared_with_the_time_until_now() {
    let (verdict, sentence) = compared(&summary(ApplicationState::Running, 0), &[]);
    assert_eq!(verdict, Verdict::Slower);
    assert!(sentence.starts_with("4.5 × as long as usual already: "), "{sentence}");
    let waits = ApplicationSummary { waits_for: "its turn".to_owned(), ..summary(ApplicationState::Submitted, 0) };
    assert_eq!(compared(&waits, &[]), (Verdict::Waits, "It waits for its turn.".to_owned()));
}

#[test]
fn without_an_earlier_success_there_is_nothing_usual() {
    let found = compare(&summary(RAN, 5), &[], &[], 9_000);
    assert_eq!((found.verdict, usual_ms(&[])), (Verdict::First, None));
    let failed: [Run; 1] = [(Arc::new(summary(ApplicationState::Failed, 5)), Arc::default())];
    assert_eq!((usual_ms(&failed), usual_ms(&usual())), (None, Some(20_000)));
}

#[test]
fn a_run_that_goes_on_round_after_round_is_never_slow_and_makes_nothing_usual() {
    let rounds = Some(StepRounds { rounds: 3, caught_up_at_ms: 149_000, ..StepRounds::default() });
    let steps = [StepRecord { rounds, ..step("a.orders", 5, 0, 0) }];
    let (verdict, sentence) = compared(&summary(ApplicationState::Running, 0), &steps);
    assert_eq!(verdict, Verdict::Usual);
    assert_eq!(sentence, "It keeps running. Its tables have all that there was 2.0 s ago.");
    let ended: [Run; 1] = [(Arc::new(summary(RAN, 5)), Arc::from(steps))];
    assert_eq!(usual_ms(&ended), None);
}
