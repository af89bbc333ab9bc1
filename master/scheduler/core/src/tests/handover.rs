//! Outputs of a draining worker go to its peers.

use super::*;

/// Worker 0 has done all map tasks but the last, which runs on worker 1, and drains. `idle` more workers have joined.
fn draining(outputs: u32, idle: u32) -> Table {
    let mut table = Table::new(&[outputs]);
    table.submit("q", "a", vec![changeable(1, &[], outputs + 1), stage(2, &[1], 1)]);
    for number in 1..=idle + 1 {
        table.event(joined(worker(number), 1));
    }
    for attempt in 1..=outputs {
        table.ends(0, "q", attempt.into(), done());
    }
    assert!(table.machine.start_handovers().is_empty());
    table.event(Event::WorkerDraining { worker: worker(0) });
    table
}

fn start(table: &mut Table) -> Vec<String> {
    let started = table.machine.start_handovers();
    started.iter().map(|copy| format!("#{} {}>{}", copy.output.attempt, copy.source, copy.target)).collect()
}

fn copied(table: &mut Table, target: u32, attempt: u64) -> bool {
    table.machine.handover_done(&worker(target), &query("q"), Attempt(attempt))
}

#[test]
fn an_output_outlives_two_holders() {
    let mut table = draining(1, 1);
    for (source, target) in [(0, 2), (2, 1)] {
        table.event(Event::WorkerDraining { worker: worker(source) });
        assert_eq!(start(&mut table), [format!("#1 w{source}>w{target}")]);
        assert!(start(&mut table).is_empty() && table.machine.is_needed(&worker(source)));
        let revision = table.machine.input_revision(&query("q"), StageId(2));
        assert!(copied(&mut table, target, 1));
        assert!(!copied(&mut table, target, 1), "a repeated report");
        assert!(table.machine.input_revision(&query("q"), StageId(2)) > revision);
        assert!(!table.machine.is_needed(&worker(source)));
        table.lose(source);
    }
    assert_eq!(table.ends(1, "q", 2, done()), ["launch q/2.0#3@w1"]);
}

#[test]
fn few_copies_run_at_once_and_go_to_all_peers() {
    let mut table = draining(6, 1);
    assert_eq!(start(&mut table), ["#1 w0>w2", "#2 w0>w1", "#3 w0>w2", "#4 w0>w1"]);
    assert!(copied(&mut table, 1, 2));
    assert_eq!(start(&mut table), ["#5 w0>w2"]);
}

#[test]
fn an_output_stays_when_three_peers_have_failed() {
    let mut table = draining(1, 3);
    for target in [4, 3, 2] {
        assert_eq!(start(&mut table), [format!("#1 w0>w{target}")]);
        table.machine.handover_failed(&worker(target), &query("q"), Attempt(1));
    }
    assert!(start(&mut table).is_empty() && table.machine.is_needed(&worker(0)));
}

#[test]
fn a_copy_counts_only_while_its_peer_and_its_output_do() {
    let mut table = draining(1, 2);
    assert_eq!(start(&mut table), ["#1 w0>w3"]);
    table.event(Event::WorkerSilent { worker: worker(3) });
    assert_eq!(start(&mut table), ["#1 w0>w2"]);
    assert!(!copied(&mut table, 3, 1));
    assert_eq!(table.lose(0), ["launch q/1.0#3@w2"]);
    table.ends(2, "q", 3, done());
    assert!(!copied(&mut table, 2, 1), "another attempt has given other rows");
}
