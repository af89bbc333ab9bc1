//! Short queries on workers that jobs have filled.

use std::time::Duration;

use lake_proto::pools::Pool;
use lake_proto::{ErrorClass, Fault};

use super::{Table, app, done, stage};
use crate::{Event, Outcome, StageDefinition};

/// The job `q`, which is in a pool of its own, has all cores. People wait for the queries of application `p`.
fn full(workers: &[u32]) -> Table {
    let mut table = Table::new(workers);
    table.event(Event::ApplicationPreferred { app: app("p") });
    table.event(Event::ApplicationAssigned { app: app("a"), pool: Pool::new("etl", &[]).into(), owner: "ann".into() });
    table.submit("q", "a", vec![stage(1, &[], 99)]);
    table
}

#[test]
fn no_stage_of_a_short_query_waits_for_a_job() {
    let mut table = full(&[2, 1]);
    let stages = vec![stage(1, &[], 3), StageDefinition { cores: 2, ..stage(2, &[1], 1) }];
    assert_eq!(table.submit("s", "p", stages), ["launch s/1.0#1@w0", "launch s/1.1#2@w1"]);
    assert_eq!(table.ends(1, "s", 2, done()), ["launch s/1.2#3@w1"]);
    assert!(table.ends(0, "s", 1, done()).is_empty(), "the job gets no extra core");
    assert_eq!(table.ends(1, "s", 3, done()), ["launch s/2.0#4@w0"]);
}

#[test]
fn a_long_query_waits_for_its_share() {
    let mut table = full(&[1]);
    assert_eq!(table.submit("s", "p", vec![stage(1, &[], 9)]), ["launch s/1.0#1@w0"]);
    table.now += Duration::from_secs(5);
    assert!(table.ends(0, "s", 1, done()).is_empty());
}

#[test]
fn a_query_for_many_cores_is_not_put_on_one() {
    let mut table = full(&[8]);
    assert!(table.submit("s", "p", vec![StageDefinition { cores: 8, ..stage(1, &[], 1) }]).is_empty());
}

#[test]
fn short_queries_do_not_starve_a_job() {
    let mut table = full(&[1]);
    table.submit("s", "p", vec![stage(1, &[], 9)]);
    assert!(table.ends(0, "q", 1, done()).is_empty());
    assert_eq!(table.ends(0, "s", 1, done()), ["launch q/1.1#2@w0", "launch s/1.1#2@w0"]);
}

#[test]
fn the_extra_core_counts_against_the_cap_and_runs_no_python() {
    let mut table = full(&[1, 1]);
    assert!(table.submit("r", "p", vec![StageDefinition { needs_python: true, ..stage(1, &[], 1) }]).is_empty());
    assert_eq!(table.submit_capped("s", "p", Some(1), vec![stage(1, &[], 2)]), ["launch s/1.0#1@w0"]);
}

#[test]
fn a_task_that_ran_out_of_memory_keeps_its_worker_to_itself() {
    let mut table = full(&[1]);
    let memory = Outcome::FailedTransiently(Fault::new(ErrorClass::Resource, "memory", "the pool is used up"));
    assert_eq!(table.ends(0, "q", 1, memory), ["launch q/1.0#2@w0"]);
    assert!(table.submit("s", "p", vec![stage(1, &[], 1)]).is_empty());
}
