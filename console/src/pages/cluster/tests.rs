use lake_proto::{AlertKind, ErrorClass, Fault, StepState};
use lake_record::{ApplicationSummary, Expectation, Step};

use super::*;
use crate::findings::{Failure, Late, TableAge};
use crate::pages::fixture::{summary, worker};
use crate::pages::sound::{ESCAPED, HOSTILE, assert_sound};

fn application(state: &str) -> ApplicationView {
    let summary = ApplicationSummary {
        ended_at_ms: if state == "FAILED" { 5_000 } else { 0 },
        waits_for: if state == "SUBMITTED" { HOSTILE.to_owned() } else { String::new() },
        ..summary(state)
    };
    ApplicationView {
        summary,
        relaunch_reason: Some(Fault::new(ErrorClass::Unavailable, "driver-lost", HOSTILE)),
        steps: vec![Step {
            table: HOSTILE.to_owned(),
            outcome: StepState::named(HOSTILE),
            rows_out: 12_345,
            expectations: vec![Expectation { name: HOSTILE.to_owned(), action: HOSTILE.to_owned(), violations: 3 }],
            ..Step::default()
        }],
    }
}

fn lost_worker() -> WorkerView {
    WorkerView { state: WorkerState::Lost, lost_reason: Some(HOSTILE.to_owned()), gone_at_ms: 1_000, ..worker() }
}

fn progress(table: &str, state: &str) -> v1::StepProgress {
    let stage = v1::StageProgress { stage_id: 1, tasks_total: 8, tasks_done: 3, ..Default::default() };
    v1::StepProgress { table: table.to_owned(), state: state.to_owned(), stages: vec![stage], ..Default::default() }
}

fn alert(is_over: bool, failure: Option<String>) -> Alert {
    Alert {
        job: HOSTILE.to_owned(),
        kind: AlertKind::Late,
        since_ms: 1_000,
        causes: std::collections::BTreeSet::new(),
        text: HOSTILE.to_owned(),
        written_at_ms: 2_000,
        sent_at_ms: 2_000,
        is_over,
        failure,
    }
}

fn drawn(workers: &[WorkerView], active: &[Active], samples: &[Sample]) -> String {
    with_health(&Health::default(), workers, active, samples)
}

fn with_health(health: &Health, workers: &[WorkerView], active: &[Active], samples: &[Sample]) -> String {
    let member = |id, role, lag, is_active| MasterLine { id, address: HOSTILE.to_owned(), role, lag, is_active };
    let open_callers = [OpenCaller { address: HOSTILE.to_owned(), calls: 7, last_ms: 5_000 }];
    let shown = Cluster {
        health,
        alerts: &[alert(false, None), alert(true, None), alert(false, Some("hooks.test answered 404".to_owned()))],
        masters: &[
            member(1, "leader", None, true),
            member(2, "voter", Some(10), true),
            member(3, "learner", Some(1), false),
        ],
        term: 7,
        workers,
        in_states: &BTreeMap::from([
            (ApplicationState::Running, 1),
            (ApplicationState::Submitted, 200),
            (ApplicationState::Failed, 1),
        ]),
        active,
        completed: &[application("FAILED")],
        running_queries: 1,
        samples,
        open_callers: Some(&open_callers),
        now_ms: 6_000,
    };
    let pages = [overview(&shown), cluster(&shown)].map(|page| page.body.into_string());
    pages.iter().for_each(|page| assert_sound(page));
    pages.concat()
}

#[test]
fn the_cluster_page_shows_everything_and_escapes_it() {
    let workers = [
        worker(),
        WorkerView { state: WorkerState::Draining, ..worker() },
        WorkerView { state: WorkerState::Decommissioned, gone_at_ms: 2_000, ..worker() },
        lost_worker(),
    ];
    let steps = vec![progress(HOSTILE, "COMMITTED"), progress("a", "RUNNING"), progress("b", "PENDING")];
    let active = [
        Active { application: application("RUNNING"), steps },
        Active { application: application("SUBMITTED"), steps: Vec::new() },
    ];
    let page = drawn(&workers, &active, &[]);
    assert!(page.contains(ESCAPED), "{page}");
    for expected in [
        "3 / 4",
        "768 MiB / 1.0 GiB",
        "drivers 512 MiB · process 256 MiB",
        "7.0 MiB",
        "term 7",
        ">leader<",
        ">voter<",
        ">learner<",
        "10 entries",
        "1 entry<",
        "silent",
        ">RUNNING<",
        "1 of 3 steps",
        "6 of 16 tasks",
        ">DRAINING<",
        ">DECOMMISSIONED<",
        "drained and left 4.0 s ago",
        "lost 5.0 s ago: &lt;img",
        "1 alive · 1 draining · 1 decommissioned · 1 lost<",
        "<th scope=\"col\">Worker</th>",
        ">FAILED<",
        "data-quality",
        "<span class=\"nowrap\">4.0 s</span>",
        "All is well. Nothing has failed since yesterday.",
        "1 running · 200 waiting · the first 100 are shown",
        "waits for &lt;img",
        "last attempt: unavailable · driver-lost",
        ">OPEN<",
        ">OVER<",
        ">NOT SENT<",
        "hooks.test answered 404",
    ] {
        assert!(page.contains(expected), "{expected} is not in {page}");
    }
}

#[test]
fn of_many_workers_that_are_gone_the_page_shows_the_last_and_counts_all() {
    let mut workers = vec![worker()];
    workers.extend(std::iter::repeat_n(lost_worker(), 30));
    let page = drawn(&workers, &[], &[]);
    assert_eq!(page.matches(">LOST<").count(), 10);
    assert!(!page.split_once("<details><summary>Workers that have left").unwrap().0.contains(">LOST<"), "{page}");
    assert!(page.contains("1 alive · 30 lost · the last 10 that are gone are shown"), "{page}");
}

#[test]
fn use_is_of_living_workers_and_drawn_over_the_last_hour() {
    let workers = [worker(), lost_worker(), WorkerView { state: WorkerState::Draining, ..worker() }];
    let now = Sample::of(&workers, 6_000);
    let expected =
        Sample { at_ms: 6_000, cores_total: 4, cores_used: 3, memory_total_bytes: 1 << 30, memory_used_bytes: 3 << 28 };
    assert_eq!(now, expected);
    let samples = [Sample { at_ms: 1_000, cores_used: 1, ..now }, now];
    let later = Sample { at_ms: 7_000, cores_used: 0, memory_used_bytes: 1 << 30, ..now };
    assert_eq!(now.with_later(later), Sample { cores_used: 3, ..later });
    let page = drawn(&workers, &[], &samples);
    assert!(page.contains("3 cores of 4 cores now, at most 3 cores"), "{page}");
    assert!(page.contains("768 MiB of 1.0 GiB now"), "{page}");
}

#[test]
fn what_needs_attention_stands_above_everything_else() {
    let failure = |job: &str, is_over| Failure {
        job_name: job.to_owned(),
        app_id: HOSTILE.to_owned(),
        ended_at_ms: 2_000,
        failure: Some(Fault::new(ErrorClass::DataQuality, "expectation", HOSTILE)),
        times: 2,
        is_over,
    };
    let late = |app_id: Option<&str>| Late {
        job_name: HOSTILE.to_owned(),
        app_id: app_id.map(str::to_owned),
        usual_ms: 60_000,
        now_ms: 300_000,
    };
    let table = TableAge {
        name: HOSTILE.to_owned(),
        location: HOSTILE.to_owned(),
        job_name: "shop".to_owned(),
        committed_at_ms: 1_000,
        within_ms: Some(2_000),
        is_too_old: true,
        too_old_for: vec!["shop".to_owned()],
    };
    let mut health = Health {
        failed: vec![failure("broken", false), failure("over", true)],
        late: vec![late(None), late(Some("app-1"))],
        tables: vec![table],
        streams: Vec::new(),
    };
    let page = with_health(&health, &[], &[], &[]);
    for expected in [
        "<p class=\"verdict bad\">",
        "1 job failed, 2 jobs are late, 1 table is too old.",
        ">FAILED<",
        ">RECOVERED<",
        "2 runs failed, ",
        "No run for 5 min 00 s; usually there is one every 1 min 00 s",
        "href=\"/jobs/broken\"",
        ">TOO OLD<",
        "5.0 s ago",
    ] {
        assert!(page.contains(expected), "{expected} is not in {page}");
    }
    assert!(page.find("id=\"attention\"").unwrap() < page.find("id=\"running\"").unwrap());
    health.failed.remove(0);
    assert!(with_health(&health, &[], &[], &[]).contains("<p class=\"verdict warn\">"));
}

#[test]
fn all_is_not_well_while_applications_wait_and_no_worker_is_alive() {
    let page = drawn(&[lost_worker()], &[], &[]);
    assert!(page.contains("<p class=\"verdict warn\">"), "{page}");
    assert!(page.contains("No worker is alive, so 200 runs cannot start."), "{page}");
}

#[test]
fn a_worker_that_was_stopped_or_came_back_is_no_alarm() {
    let gone = |reason: &str| WorkerView { lost_reason: Some(reason.to_owned()), ..lost_worker() };
    let lost = drawn(&[gone("no heartbeat for 5000 ms")], &[], &[]);
    assert!(lost.contains("<span class=\"badge bad\">LOST</span>"), "{lost}");
    let stopped = drawn(&[gone("nobody listens at its address")], &[], &[]);
    assert!(
        stopped.contains("<span class=\"badge\">STOPPED</span>") && stopped.contains("stopped 5.0 s ago"),
        "{stopped}"
    );
    assert!(stopped.contains("1 stopped<"), "{stopped}");
    let back = drawn(&[worker(), gone("no heartbeat for 5000 ms")], &[], &[]);
    assert!(back.contains("<span class=\"badge\">LOST</span>"), "{back}");
}
