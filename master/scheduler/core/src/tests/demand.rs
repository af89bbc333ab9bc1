//! Stages that are sized when they start, and who gets the next core.

use super::{Table, done, query, stage};
use crate::{Event, Sizing, StageDefinition, StageId};

#[test]
fn a_stage_is_sized_once_when_its_input_is_complete() {
    let mut table = Table::new(&[2]);
    let undecided = StageDefinition { sizing: Sizing::Undecided, ..stage(2, &[1], 1) };
    assert_eq!(table.submit("q", "a", vec![stage(1, &[], 1), undecided]), ["launch q/1.0#1@w0"]);
    assert_eq!(table.ends(0, "q", 1, done()), ["size q/2"]);
    let sized = |tasks| Event::StageSized { query: query("q"), stage: StageId(2), tasks, digest: 7 };
    assert_eq!(table.event(sized(3)), ["launch q/2.0#2@w0", "launch q/2.1#3@w0"]);
    assert!(table.event(sized(9)).is_empty());
    assert_eq!(table.machine.wanted_cores(), 3);
    assert_ne!(table.machine.lineage(&query("q"), StageId(2)), 0);
}

#[test]
fn an_application_without_a_core_gets_the_next_one_and_no_more() {
    let mut table = Table::new(&[3]);
    table.submit("large", "a", vec![stage(1, &[], 9)]);
    table.submit("small", "b", vec![stage(1, &[], 2)]);
    assert_eq!(table.ends(0, "large", 1, done()), ["launch small/1.0#1@w0"]);
    assert_eq!(table.ends(0, "large", 2, done()), ["launch large/1.3#4@w0"]);
}

#[test]
fn wanted_cores_leave_out_later_stages_and_what_a_cap_forbids() {
    let mut table = Table::new(&[1]);
    table.submit("q", "a", vec![stage(1, &[], 5), stage(2, &[1], 50)]);
    table.submit_capped("r", "b", Some(2), vec![stage(1, &[], 50)]);
    assert_eq!(table.machine.wanted_cores(), 7);
}
