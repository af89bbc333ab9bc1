//! What keeps the work of an event small in a large query.

use std::collections::VecDeque;

use super::*;

/// A look at all workers or at all waiting tasks for each event would take minutes.
#[test]
fn a_thousand_workers_run_each_of_a_hundred_thousand_tasks_once() {
    let mut machine: Queries<Output> = Queries::default();
    for number in 0..1_000 {
        machine.on_event(Duration::ZERO, joined(worker(number), 4));
    }
    let stages = vec![stage(1, &[], 90_000), stage(2, &[1], 10_000)];
    let definition = QueryDefinition { id: query("q"), app: app("a"), cores_cap: None, stages };
    let mut actions = VecDeque::from(machine.on_event(Duration::ZERO, Event::QuerySubmitted(definition)));
    assert_eq!(actions.len(), 4_000, "every core gets a task");
    let (mut launches, mut pieces) = (0, 0);
    while let Some(action) = actions.pop_front() {
        match action {
            Action::Launch(Launch { attempt, worker, .. }) => {
                launches += 1;
                let (query, attempt) = (attempt.query, attempt.attempt);
                let ended = Event::AttemptEnded { worker, query, attempt, outcome: done() };
                actions.extend(machine.on_event(Duration::ZERO, ended));
            }
            Action::Ended { end, .. } => pieces = end.unwrap().len(),
            _ => {}
        }
    }
    assert_eq!((launches, pieces), (100_000, 10_000));
    assert!(machine.ledger.is_empty());
}

#[test]
fn the_revision_of_an_input_grows_only_when_an_output_is_given_up() {
    let mut table = Table::new(&[1, 1]);
    let revision = |table: &Table| table.machine.input_revision(&query("q"), StageId(2));
    table.submit("q", "a", vec![stage(1, &[], 2), stage(2, &[1], 4)]);
    table.ends(0, "q", 1, done());
    table.ends(1, "q", 2, done());
    let first = revision(&table);
    assert_eq!(table.ends(0, "q", 3, done()), ["launch q/2.2#5@w0"]);
    assert_eq!(revision(&table), first);
    table.ends(0, "q", 5, fetch_failed(1, 1));
    let second = revision(&table);
    assert!(second > first);
    table.lose(0);
    assert!(revision(&table) > second);
}
