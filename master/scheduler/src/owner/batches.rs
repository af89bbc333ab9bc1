//! From launches to messages: gathering inputs, encoding on a planning thread, sending. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;

use ballista_core::execution_plans::SortShuffleWriterExec;
use lake_proto::{ErrorClass, Fault, QueryId, WorkerId, v1};
use lake_scheduler_core::{Event, Launch, Outcome, Queries, StageId};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use super::{Owner, account};
use crate::launch::{Inputs, LaunchBatch};
use crate::links::Link;
use crate::map_output::{MapOutput, Shuffle};
use crate::stage_plan::partitions;
use crate::status::TaskOutput;

impl Owner {
    /// Sends the tasks to a planning thread; gives them back when they cannot be described.
    pub(super) fn start_batch(
        &mut self,
        query: &QueryId,
        stage: StageId,
        launches: Vec<Launch>,
    ) -> Result<(), (Vec<Launch>, Fault)> {
        let inputs = match self.inputs(query, stage) {
            Ok(inputs) => inputs,
            Err(fault) => return Err((launches, fault)),
        };
        let Some(entry) = self.entries.get_mut(query) else {
            return Err((launches, broken(format!("query {query} has tasks but is not known"))));
        };
        let Some(plan) = entry.stages.get(&stage).cloned() else {
            return Err((launches, broken(format!("stage {stage} of query {query} has no plan"))));
        };
        let views = self.machine.stages(query).unwrap_or_default();
        if !views.iter().any(|view| view.stage == stage && view.running + view.done < view.tasks) {
            entry.inputs.remove(&stage);
        }
        let layout = entry.layout(&plan);
        for launch in &launches {
            entry.encoding.insert(launch.attempt.attempt);
            entry.spans.launches(&entry.prepare.app_id, query, stage, layout.tasks, launch.attempt.task);
        }
        let lineage = self.machine.lineage(query, stage);
        self.services.encode(LaunchBatch { query: query.clone(), stage: plan, inputs, layout, lineage, launches });
        Ok(())
    }

    /// What a stage reads at this moment.
    ///
    /// # Errors
    /// `internal` when an input is not complete.
    pub(super) fn inputs(&mut self, query: &QueryId, stage: StageId) -> Result<Arc<Inputs>, Fault> {
        let unknown = || broken(format!("stage {stage} of query {query} has no plan"));
        let entry = self.entries.get_mut(query).ok_or_else(unknown)?;
        let revision = self.machine.input_revision(query, stage);
        if let Some(inputs) = entry.inputs.get(&stage).filter(|inputs| inputs.revision == revision) {
            return Ok(Arc::clone(inputs));
        }
        let mut shuffles = BTreeMap::new();
        for (id, read) in &entry.stages.get(&stage).ok_or_else(unknown)?.inputs {
            let found = entry.stages.get(id).zip(map_outputs(&self.machine, &self.links, query, *id));
            let Some((producer, outputs)) = found else {
                return Err(broken(format!("stage {stage} of query {query} starts before stage {id} is complete")));
            };
            let sized = entry.layouts.get(id).map(|layout| layout.tasks);
            let written = match producer.plan.is::<SortShuffleWriterExec>() {
                true => partitions(&producer.plan),
                false => sized.map_or(read.partitions, |tasks| tasks as usize),
            };
            shuffles.insert(*id, Shuffle::new(*id, sized.unwrap_or(read.tasks), written, outputs)?);
        }
        let inputs = Arc::new(Inputs::new(revision, shuffles));
        entry.inputs.insert(stage, Arc::clone(&inputs));
        Ok(inputs)
    }

    pub(super) fn encoded(
        &mut self,
        launches: Vec<Launch>,
        messages: Result<Vec<v1::LaunchTask>, Fault>,
        mut permit: Option<OwnedSemaphorePermit>,
    ) {
        // Whose query has ended or whose worker was lost meanwhile is not sent.
        let mut is_wanted = |launch: &Launch| {
            let (query, attempt) = (&launch.attempt.query, launch.attempt.attempt);
            let entry = self.entries.get_mut(query);
            entry.is_some_and(|entry| entry.encoding.remove(&attempt)) && self.machine.booking(query, attempt).is_some()
        };
        match messages {
            Ok(messages) => {
                let wanted = launches.into_iter().zip(messages).filter(|(launch, _)| is_wanted(launch));
                for (launch, message) in wanted.collect::<Vec<_>>() {
                    self.send_launch(launch, message, permit.take());
                }
            }
            Err(fault) => {
                let wanted: Vec<Launch> = launches.into_iter().filter(is_wanted).collect();
                for event in failures(&wanted, &fault) {
                    self.event(event);
                }
            }
        }
    }

    fn send_launch(&mut self, launch: Launch, mut message: v1::LaunchTask, permit: Option<OwnedSemaphorePermit>) {
        // It would keep its permit for the whole silence.
        if permit.is_some() && self.machine.silent_workers().any(|worker| *worker == launch.worker) {
            let (worker, query, attempt) = (launch.worker, launch.attempt.query, launch.attempt.attempt);
            self.event(Event::AttemptEnded { worker, query, attempt, outcome: Outcome::Cancelled });
            return;
        }
        let Some(link) = self.links.get_mut(&launch.worker) else { return };
        let now = Instant::now();
        if let Some(entry) = self.entries.get_mut(&launch.attempt.query) {
            entry.announce(link);
            message.app_id.clone_from(&entry.prepare.app_id);
            message.epoch = entry.prepare.epoch;
            message.compresses = entry.shuffle_compression.unwrap_or(self.has_several_hosts);
            message.memory_failures = self.machine.memory_failures(&launch.attempt);
            let launches = entry.launches.entry((launch.attempt.stage, launch.attempt.task)).or_default();
            message.earlier_attempts = *launches;
            *launches += 1;
            message.traceparent = entry.spans.traceparent(launch.attempt.stage);
            if entry.pace.starts(&launch.attempt, now) {
                tracing::info!(
                    query_id = %launch.attempt.query, stage_id = %launch.attempt.stage, task_id = %launch.attempt.task,
                    attempt = %launch.attempt.attempt, worker_id = %launch.worker,
                    "a slow task gets a second attempt"
                );
            }
        }
        let (query, stage) = (&launch.attempt.query, launch.attempt.stage.0);
        self.account.launched(query, stage, account::launched(&launch, &link.worker.host));
        link.launch(launch.attempt.query, launch.attempt.attempt, message, permit, now);
    }
}

/// What the tasks of a complete stage left, and who serves it.
fn map_outputs(
    machine: &Queries<TaskOutput>,
    links: &BTreeMap<WorkerId, Link>,
    query: &QueryId,
    stage: StageId,
) -> Option<Vec<MapOutput>> {
    let mut outputs = Vec::new();
    for input in machine.inputs(query, stage)? {
        let TaskOutput::Shuffle(files) = input.output else { return None };
        let holder = links.get(input.worker)?.metadata.clone();
        outputs.push(MapOutput { task: input.task, holder, outputs: files.clone() });
    }
    Some(outputs)
}

pub(super) fn failures(launches: &[Launch], fault: &Fault) -> Vec<Event<TaskOutput>> {
    let ended = launches.iter().map(|launch| Event::AttemptEnded {
        worker: launch.worker.clone(),
        query: launch.attempt.query.clone(),
        attempt: launch.attempt.attempt,
        outcome: Outcome::Failed(fault.clone()),
    });
    ended.collect()
}

fn broken(what: String) -> Fault {
    Fault::new(ErrorClass::Internal, "stage-input", what)
}
