//! What a task costs the scheduler in large queries on many workers, which do no work. Edge.

mod shuffle;

use std::collections::{BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use anyhow::{bail, ensure};
use lake_scheduler_core::{Action, Event, Kept, Outcome, Queries, QueryDefinition, Sizing, StageDefinition, StageId};
use serde_json::{Value, json};

/// Of the query that the stage machine runs. Each reads the one before it.
const STAGES: u32 = 4;

pub(crate) async fn run(workers: u32, cores: u32, tasks: &[u32], maps: &[u32]) -> anyhow::Result<()> {
    ensure!(workers > 0, "--workers is 0: expected at least 1");
    ensure!(tasks.iter().all(|tasks| *tasks >= STAGES), "--tasks: expected at least {STAGES}, one for each stage");
    ensure!(maps.iter().all(|maps| *maps >= 2), "--maps: expected at least 2, because one task needs no shuffle");
    let mut machine = Vec::new();
    for tasks in tasks {
        machine.push(stage_machine(workers, cores, *tasks / STAGES)?);
    }
    let mut shuffles = Vec::new();
    for maps in maps {
        shuffles.push(Box::pin(shuffle::run(*maps)).await?);
    }
    println!("{}", json!({ "machine": machine, "shuffles": shuffles }));
    Ok(())
}

/// Attempts end in the order of their launches, so all cores are in use while tasks wait.
fn stage_machine(workers: u32, cores: u32, tasks_per_stage: u32) -> anyhow::Result<Value> {
    let mut machine: Queries<()> = Queries::default();
    for number in 0..workers {
        let worker = format!("worker-{number}").parse()?;
        machine.on_event(Duration::ZERO, Event::WorkerJoined { worker, cores, is_draining: false });
    }
    let stages = (1..=STAGES).map(|id| StageDefinition {
        needs_python: false,
        id: StageId(id),
        inputs: if id == 1 { BTreeSet::new() } else { BTreeSet::from([StageId(id - 1)]) },
        tasks: tasks_per_stage,
        sizing: Sizing::PLANNED,
        cores: 1,
        // Readers of such a stage cost more, because they have a lineage.
        is_repeatable: id != 2,
        operators: String::new(),
    });
    let definition =
        QueryDefinition { id: "query".parse()?, app: "app".parse()?, cores_cap: None, stages: stages.collect() };
    let mut waiting = VecDeque::from([Event::QuerySubmitted(definition)]);
    let (mut events, mut actions, mut slowest, mut is_finished) = (0_u32, 0_u32, Duration::ZERO, false);
    let started = Instant::now();
    while let Some(event) = waiting.pop_front() {
        let before = Instant::now();
        let due = machine.on_event(Duration::ZERO, event);
        slowest = slowest.max(before.elapsed());
        events += 1;
        for action in due {
            actions += 1;
            match action {
                Action::Launch(launch) => waiting.push_back(Event::AttemptEnded {
                    worker: launch.worker,
                    query: launch.attempt.query,
                    attempt: launch.attempt.attempt,
                    outcome: Outcome::Done { output: (), kept: Kept::OnWorker },
                }),
                Action::Ended { end: Ok(_), .. } => is_finished = true,
                Action::Ended { end: Err(fault), .. } | Action::Refused { fault, .. } => {
                    bail!("the query failed: {fault}")
                }
                Action::Cancel { .. }
                | Action::Adopted { .. }
                | Action::SizeStage { .. }
                | Action::Restored { .. }
                | Action::Retired { .. } => {}
            }
        }
    }
    ensure!(is_finished, "the query has not finished after {events} events");
    let (seconds, tasks) = (started.elapsed().as_secs_f64(), tasks_per_stage * STAGES);
    Ok(json!({
        "workers": workers,
        "tasks": tasks,
        "seconds": seconds,
        "us_per_task": seconds * 1e6 / f64::from(tasks),
        "events_per_task": f64::from(events) / f64::from(tasks),
        "actions_per_task": f64::from(actions) / f64::from(tasks),
        "slowest_event_ms": slowest.as_secs_f64() * 1e3,
    }))
}
