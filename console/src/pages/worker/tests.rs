use lake_proto::WorkerState;

use super::*;
use crate::pages::fixture::{self, record, summary};
use crate::pages::sound::{ESCAPED, HOSTILE, assert_sound};

fn view(state: WorkerState) -> WorkerView {
    WorkerView { gone_at_ms: if state == WorkerState::Alive { 0 } else { 3_000 }, state, ..fixture::worker() }
}

#[test]
fn a_worker_shows_what_runs_on_it_and_escapes_it() {
    let record = record();
    let running: Vec<RunningAttempt> = running_on(&record, HOSTILE).collect();
    assert_eq!(running.len(), 1, "one attempt runs, the others have ended");
    assert_eq!(running_on(&record, "worker-2").count(), 0);
    let view = view(WorkerState::Alive);
    let shown =
        Worker { worker: &view, running: &running, drivers: &[summary("RUNNING")], is_protected: false, now_ms: 6_000 };
    let page = worker(&shown).body.into_string();
    assert_sound(&page);
    assert!(page.contains(ESCAPED), "{page}");
    for expected in ["stage 2, task 0", "1.0 s", "7.0 MiB", "gRPC 7078 · Flight 7079", "3 / 4", ":8081/\"", "2.0 s ago"]
    {
        assert!(page.contains(expected), "{expected} is not in {page}");
    }
}

#[test]
fn the_link_to_a_workers_own_page_has_the_scheme_of_that_page() {
    for (http_is_encrypted, link) in [(false, "href=\"http://h2:8081/\""), (true, "href=\"https://h2:8081/\"")] {
        let view = WorkerView { host: "h2".to_owned(), http_is_encrypted, ..view(WorkerState::Alive) };
        let page = worker(&Worker { worker: &view, running: &[], drivers: &[], is_protected: false, now_ms: 6_000 })
            .body
            .into_string();
        assert!(page.contains(link), "{link} is not in {page}");
    }
}

#[test]
fn a_protected_cluster_offers_no_link_to_a_workers_own_page() {
    let view = WorkerView { host: "h2".to_owned(), ..view(WorkerState::Alive) };
    let shown = Worker { worker: &view, running: &[], drivers: &[], is_protected: true, now_ms: 6_000 };
    let page = worker(&shown).body.into_string();
    assert!(page.contains("h2:8081, for programs with a token") && !page.contains("://h2:8081"), "{page}");
}

#[test]
fn what_still_runs_of_an_application_that_has_ended_is_said_to_stop() {
    let (mut record, view) = (record(), view(WorkerState::Alive));
    for (ended_at_ms, is_said) in [(0, false), (5_000, true)] {
        record.summary.ended_at_ms = ended_at_ms;
        let running: Vec<RunningAttempt> = running_on(&record, HOSTILE).collect();
        let page =
            worker(&Worker { worker: &view, running: &running, drivers: &[], is_protected: false, now_ms: 6_000 })
                .body
                .into_string();
        assert_sound(&page);
        assert_eq!(page.contains("stopping: its run has ended"), is_said, "{page}");
    }
}

#[test]
fn a_worker_that_has_gone_has_no_page_of_its_own() {
    let view = view(WorkerState::Decommissioned);
    let page = worker(&Worker { worker: &view, running: &[], drivers: &[], is_protected: false, now_ms: 6_000 })
        .body
        .into_string();
    assert_sound(&page);
    assert!(page.contains("drained and left 3.0 s ago") && !page.contains("http://"), "{page}");
}
