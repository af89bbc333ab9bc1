//! Workers that die, drain, fall silent, are cut off, have no room or are slow.

use super::*;

impl Table {
    /// Each of so many workers has run one map task, and runs one reader: attempt `workers + 1` on w0, and so on.
    fn shuffling(workers: u32) -> Self {
        let mut table = Self::new(&vec![1; workers as usize]);
        table.submit("q", "a", vec![stage(1, &[], workers), stage(2, &[1], workers)]);
        for number in 0..workers {
            table.ends(number, "q", u64::from(number) + 1, done());
        }
        table
    }

    fn hear(&mut self, number: u32) -> &[String] {
        self.event(Event::WorkerHeard { worker: worker(number) })
    }

    fn stay_silent(&mut self, number: u32, seconds: u64) -> &[String] {
        self.event(Event::WorkerSilent { worker: worker(number) });
        self.now += Duration::from_secs(seconds);
        self.event(Event::SilenceContinued { query: query("q") })
    }

    fn answer(&mut self, number: u32) -> &[String] {
        self.event(Event::WorkerAnswered { worker: worker(number) })
    }

    fn excluded(&self) -> Vec<String> {
        self.machine.workers().filter_map(|view| Some(format!("{}: {}", view.worker, view.exclusion?))).collect()
    }

    fn map_outputs(&self) -> u32 {
        self.machine.stages(&query("q")).unwrap()[0].done
    }
}

fn disk_full() -> Outcome<Output> {
    Outcome::FailedTransiently(Fault::new(ErrorClass::Resource, "disk-full", "no space"))
}

#[test]
fn a_task_that_kills_each_worker_is_stopped_at_the_fourth() {
    let mut table = Table::new(&[1; 6]);
    table.submit("q", "a", vec![StageDefinition { operators: "SortExec".to_owned(), ..stage(1, &[], 1) }]);
    assert_eq!(table.lose(0), ["launch q/1.0#2@w5"], "on the newest worker");
    assert!(table.lose(5).is_empty());
    assert_eq!(table.wait(), ["launch q/1.0#3@w4"]);
    assert!(table.lose(4).is_empty());
    assert_eq!(table.wait(), ["launch q/1.0#4@w3"]);
    let fault = table.fault(died(3));
    assert_eq!((fault.class, fault.code.as_str()), (ErrorClass::Resource, "worker-losses"));
    let expected = "task 0 of stage 1 (SortExec) lost 4 workers while it ran on them (w0, w5, w4, w3)";
    assert!(fault.message.starts_with(expected), "{fault}");
}

#[test]
fn a_task_may_lose_more_workers_while_others_die_too() {
    let mut table = Table::new(&[1]);
    table.submit("q", "a", vec![stage(1, &[], 1)]);
    for number in 1..8 {
        table.event(joined(worker(number), 1));
        assert_eq!(table.lose(number - 1), [format!("launch q/1.0#{}@w{number}", number + 1)]);
        table.event(joined(worker(100 + number), 1));
        table.lose(100 + number);
    }
    assert_eq!(table.lose(7), ["failed q worker-losses", "retired q"]);
}

#[test]
fn a_stage_whose_tasks_all_kill_is_stopped_after_three_rounds_and_four_workers() {
    let mut table = Table::new(&[1; 3]);
    table.submit("q", "a", vec![stage(1, &[], 100)]);
    let mut killed = 0;
    while table.machine.has_queries() {
        let is_busy = |number: &u32| table.machine.attempts_on(&worker(*number)).next().is_some();
        let Some(victim) = (0..3 + killed).find(is_busy) else {
            table.wait();
            continue;
        };
        table.lose(victim);
        table.event(joined(worker(3 + killed), 1));
        killed += 1;
    }
    assert_eq!(killed, 13);
}

#[test]
fn drains_count_against_nothing() {
    let stopping = || Outcome::FailedTransiently(Fault::new(ErrorClass::Unavailable, "worker-stopping", "stopped"));
    let mut table = Table::new(&[1]);
    table.submit("q", "a", vec![stage(1, &[], 1)]);
    for number in 0..30 {
        table.event(joined(worker(number + 1), 1));
        match number % 3 {
            0 => table.event(Event::WorkerLost { worker: worker(number), cause: LossCause::Drained }),
            1 => table.event(Event::WorkerDraining { worker: worker(number) }),
            _ => table.ends(number, "q", u64::from(number) + 1, stopping()),
        };
        table.lose(number);
    }
    assert_eq!(table.machine.spent(&query("q")), Some(Spent::default()));
    assert_eq!(table.ends(30, "q", 31, done()), ["finished q 1", "retired q"]);
}

#[test]
fn lost_outputs_count_against_nothing() {
    let mut table = Table::new(&[1, 1]);
    table.submit("q", "a", vec![stage(1, &[], 2)]);
    for number in 1..30 {
        table.ends(number, "q", u64::from(number) + 1, done());
        table.event(joined(worker(number + 1), 1));
        assert_eq!(table.lose(number), [format!("launch q/1.1#{}@w{}", number + 2, number + 1)]);
    }
}

#[test]
fn fetches_that_fail_before_during_and_after_a_silence_discard_nothing() {
    let mut table = Table::shuffling(4);
    assert!(table.ends(1, "q", 6, not_reached(1, 0)).is_empty(), "the holder is in doubt");
    assert!(table.event(Event::WorkerSilent { worker: worker(0) }).is_empty());
    assert!(table.ends(2, "q", 7, not_reached(1, 0)).is_empty());
    assert_eq!(table.machine.due_at(), None);
    let again = ["launch q/2.1#9@w1", "launch q/2.2#10@w2"];
    assert_eq!(table.event(Event::WorkerAnswered { worker: worker(0) }), again);
    assert_eq!(table.ends(3, "q", 8, not_reached(1, 0)), ["launch q/2.3#11@w3"]);
    assert_eq!(table.ends(0, "q", 5, not_reached(1, 2)), ["launch q/2.0#12@w0"]);
    table.hear(0);
    table.hear(2);
    assert_eq!((table.excluded().len(), table.map_outputs()), (0, 4));
}

#[test]
fn a_query_finishes_without_a_worker_that_stays_silent() {
    let mut table = Table::shuffling(2);
    table.stay_silent(0, 9);
    assert!(table.machine.bypassed_workers().is_empty());
    table.stay_silent(0, 1);
    assert!(table.machine.bypassed_workers().contains(&worker(0)));
    assert_eq!(table.ends(1, "q", 4, not_reached(1, 0)), ["launch q/1.0#5@w1"]);
    assert_eq!(table.ends(1, "q", 5, done()), ["launch q/2.1#6@w1"]);
    table.ends(1, "q", 6, done());
    table.event(Event::Stragglers { query: query("q"), attempts: vec![Attempt(3)] });
    assert_eq!(table.ends(1, "q", 7, done()), ["finished q 2", "cancel q/2.0#3@w0"]);
}

#[test]
fn a_bypassed_output_counts_again_unless_it_was_replaced() {
    let mut table = Table::shuffling(2);
    table.ends(1, "q", 4, done());
    assert_eq!(table.stay_silent(0, 10), ["launch q/1.0#5@w1"]);
    assert_eq!(table.answer(0), ["restored q/1.0", "cancel q/1.0#5@w1"]);
    assert_eq!((table.map_outputs(), table.machine.bypassed_workers().len()), (2, 0));
    table.ends(1, "q", 5, Outcome::Cancelled);
    assert_eq!(table.stay_silent(0, 10), ["launch q/1.0#6@w1"]);
    table.ends(1, "q", 6, done());
    assert!(table.answer(0).is_empty());
}

#[test]
fn outputs_that_may_get_other_rows_are_waited_for() {
    let mut table = Table::new(&[1, 1]);
    table.submit("q", "a", vec![changeable(1, &[], 1), stage(2, &[1], 1), stage(3, &[2], 1)]);
    table.ends(0, "q", 1, done());
    table.ends(0, "q", 2, done());
    assert!(table.stay_silent(0, 50).is_empty());
    assert!(table.machine.bypassed_workers().is_empty());
}

#[test]
fn a_pause_of_the_leader_bypasses_nobody() {
    let mut table = Table::shuffling(2);
    table.stay_silent(0, 0);
    table.stay_silent(1, 30);
    table.answer(0);
    table.stay_silent(1, 1);
    assert_eq!(table.map_outputs(), 2);
}

#[test]
fn of_one_cut_pair_the_reader_is_excluded_and_the_outputs_stay() {
    let mut table = Table::shuffling(3);
    table.ends(0, "q", 4, not_reached(1, 1));
    assert!(table.hear(1).is_empty(), "the only free core is the reader's");
    assert_eq!(table.excluded(), ["w0: it cannot reach the Flight port of w1"]);
    assert_eq!(table.ends(2, "q", 6, done()), ["launch q/2.0#7@w2"]);
    assert_eq!(table.map_outputs(), 3);
    table.lose(1);
    assert!(table.excluded().is_empty());
}

#[test]
fn a_worker_that_two_do_not_reach_is_excluded_and_its_outputs_are_made_elsewhere() {
    let mut table = Table::shuffling(3);
    table.ends(1, "q", 5, not_reached(1, 0));
    table.hear(0);
    table.ends(2, "q", 6, not_reached(1, 0));
    assert_eq!(table.hear(0), ["launch q/1.0#7@w1"]);
    assert_eq!(table.excluded(), ["w0: its Flight port is not reached by w1, w2"]);
    table.ends(0, "q", 4, done());
    assert_eq!(table.ends(1, "q", 7, done()), ["launch q/2.0#8@w1", "launch q/2.1#9@w2"], "nor does its result count");
}

#[test]
fn one_worker_does_everything_when_none_reaches_another() {
    let mut table = Table::shuffling(2);
    table.ends(0, "q", 3, not_reached(1, 1));
    table.ends(1, "q", 4, not_reached(1, 0));
    assert_eq!(table.wait(), ["launch q/1.1#5@w0"]);
    table.ends(0, "q", 5, done());
    table.ends(0, "q", 6, done());
    assert_eq!(table.ends(0, "q", 7, done()), ["finished q 2", "retired q"]);
}

#[test]
fn a_full_worker_is_tried_again_after_a_time_that_doubles() {
    let mut table = Table::new(&[1, 1]);
    for (name, factor) in [("q", 1), ("r", 2), ("s", 4)] {
        assert_eq!(table.submit(name, "a", vec![stage(1, &[], 1)]), [format!("launch {name}/1.0#1@w0")]);
        table.ends(0, name, 1, disk_full());
        table.ends(1, name, 2, done());
        assert_eq!(table.excluded(), ["w0: it cannot write to its disk: no space"]);
        assert_eq!(table.machine.due_at(), Some(table.now + EXCLUSION_TIME * factor));
        table.wait();
    }
}

#[test]
fn a_task_that_finds_room_nowhere_fails_and_leaves_nobody_excluded() {
    let mut table = Table::new(&[1; 20]);
    table.submit("q", "a", vec![stage(1, &[], 1)]);
    for attempt in (1..=12).map(Attempt) {
        let worker = table.machine.booking(&query("q"), attempt).unwrap().worker;
        table.event(Event::AttemptEnded { worker, query: query("q"), attempt, outcome: disk_full() });
    }
    assert_eq!(table.log, ["failed q disk-full", "retired q"]);
    assert!(table.excluded().is_empty());
}

fn store_not_reached() -> Outcome<Output> {
    Outcome::FailedTransiently(Fault::new(ErrorClass::Unavailable, "store", "no route"))
}

#[test]
fn a_worker_without_a_store_is_excluded_when_its_task_succeeds_elsewhere() {
    let mut table = Table::new(&[1, 1]);
    table.submit("q", "a", vec![stage(1, &[], 1)]);
    assert_eq!(table.ends(0, "q", 1, store_not_reached()), ["launch q/1.0#2@w1"]);
    assert!(table.excluded().is_empty());
    table.ends(1, "q", 2, done());
    assert_eq!(table.excluded(), ["w0: it cannot reach an object store that others reach: no route"]);
    assert_eq!(table.submit("r", "a", vec![stage(1, &[], 1)]), ["launch r/1.0#1@w1"]);
}

#[test]
fn a_store_that_was_away_for_all_leaves_nobody_excluded() {
    let mut table = Table::new(&[1, 1]);
    table.submit("q", "a", vec![stage(1, &[], 2)]);
    table.ends(0, "q", 1, store_not_reached());
    assert_eq!(table.ends(1, "q", 2, store_not_reached()), ["launch q/1.0#3@w1", "launch q/1.1#4@w0"]);
    table.ends(1, "q", 3, done());
    assert_eq!(table.ends(0, "q", 4, done()), ["finished q 2", "retired q"]);
    assert!(table.excluded().is_empty());
}

#[test]
fn a_worker_is_slow_when_half_of_its_cores_were_outrun_and_serves_when_it_is_the_last() {
    let mut table = Table::new(&[4, 1]);
    table.submit("q", "a", vec![stage(1, &[], 2)]);
    for (attempt, excluded) in [(1, 0), (2, 1)] {
        table.event(Event::AttemptOutrun { query: query("q"), attempt: Attempt(attempt) });
        assert_eq!(table.excluded().len(), excluded);
    }
    assert_eq!(table.submit("r", "a", vec![stage(1, &[], 2)]), ["launch r/1.0#1@w1"]);
    assert_eq!(table.event(Event::WorkerDraining { worker: worker(1) }), ["launch r/1.1#2@w0"]);
}

#[test]
fn a_slow_worker_serves_while_the_others_are_silent() {
    let mut table = Table::new(&[2, 1]);
    table.submit("q", "a", vec![stage(1, &[], 1)]);
    table.event(Event::AttemptOutrun { query: query("q"), attempt: Attempt(1) });
    assert_eq!(table.submit("r", "a", vec![stage(1, &[], 2)]), ["launch r/1.0#1@w1"]);
    assert_eq!(table.event(Event::WorkerSilent { worker: worker(1) }), ["launch r/1.1#2@w0"]);
    table.event(Event::WorkerAnswered { worker: worker(1) });
    assert_eq!(table.excluded().len(), 1);
}

#[test]
fn only_the_result_keeps_off_a_worker_that_the_driver_does_not_reach() {
    let mut table = Table::new(&[1, 1]);
    let stages = vec![stage(1, &[], 1), StageDefinition { sizing: Sizing::Undecided, ..stage(2, &[1], 1) }];
    let definition = QueryDefinition { id: query("q"), app: app("a"), cores_cap: None, stages };
    let again = Event::QueryResubmitted { definition, unreachable: [worker(0)].into() };
    assert_eq!(table.event(again), ["launch q/1.0#1@w0"]);
    table.ends(0, "q", 1, done());
    let sized = Event::StageSized { query: query("q"), stage: StageId(2), tasks: 2, digest: 1 };
    assert_eq!(table.event(sized), ["launch q/2.0#2@w1"]);
}
