//! What the owner keeps for one query beside the stage machine, and how its answer reaches the driver. Edge.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use lake_metrics::Tally;
use lake_proto::{AppId, Fault, QueryId, WorkerId, v1};
use lake_scheduler_core::{Attempt, QueryEnd, ResultPiece, StageId, StageView, TaskIndex};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::launch::Inputs;
use crate::layout::{AdaptiveStage, Layout};
use crate::links::Link;
use crate::message::Submission;
use crate::pace::{Pace, TaskPolicy};
use crate::progress::Progress;
use crate::spans::StageSpans;
use crate::stage_plan::StagePlan;
use crate::status::TaskOutput;

/// One query.
pub(crate) struct Entry {
    pub(crate) submitted: Instant,
    pub(crate) app: AppId,
    pub(crate) label: String,
    pub(crate) stages: BTreeMap<StageId, Arc<StagePlan>>,
    pub(crate) adaptive: BTreeMap<StageId, AdaptiveStage>,
    pub(crate) cores_cap: Option<u32>,
    /// What the stages read that have begun and have tasks that wait.
    pub(crate) inputs: BTreeMap<StageId, Arc<Inputs>>,
    /// Of the adaptive stages that have begun. None is ever replaced, so a retry reads what the first attempt has read.
    pub(crate) layouts: BTreeMap<StageId, Arc<Layout>>,
    /// Those for which the driver's channel has had no room yet.
    pub(crate) unsent_layouts: Vec<v1::StageLayout>,
    pub(crate) shuffle_compression: Option<bool>,
    pub(crate) prepare: v1::PrepareQuery,
    /// Workers that know the query and must get a request to drop it.
    pub(crate) prepared: BTreeSet<WorkerId>,
    /// Workers whose stream was opened anew: the query is announced again before their next task.
    pub(crate) doubtful: BTreeSet<WorkerId>,
    /// Outputs that were handed over. A task whose message was made before names their old holders.
    pub(crate) moved: BTreeMap<Attempt, v1::MovedOutput>,
    /// Attempts whose message is being made.
    pub(crate) encoding: BTreeSet<Attempt>,
    /// How often each task was sent to a worker.
    pub(crate) launches: BTreeMap<(StageId, TaskIndex), u32>,
    pub(crate) progress: Progress,
    pub(crate) policy: TaskPolicy,
    pub(crate) pace: Pace,
    pub(crate) spans: StageSpans,
    /// Rows held here for the answer.
    pub(crate) inline_bytes: InlineBytes,
    /// Gone once the answer is on its way.
    pub(crate) events: Option<mpsc::Sender<v1::QueryEvent>>,
    /// Cancelled when the query has ended.
    pub(crate) ended: CancellationToken,
    /// No attempt of it runs any more.
    pub(crate) is_retired: bool,
    /// Of outputs that earlier leaders have left, until it is decided which of them count.
    pub(crate) reported: BTreeMap<Attempt, Reported>,
    /// Workers that have rows of the answer, until its driver needs nothing from them any more.
    pub(crate) unfetched: BTreeSet<WorkerId>,
}

impl Entry {
    pub(crate) fn new(submission: Submission, events: mpsc::Sender<v1::QueryEvent>, ended: CancellationToken) -> Self {
        Self {
            submitted: Instant::now(),
            app: submission.plan.definition.app,
            label: submission.label,
            stages: submission.plan.stages,
            adaptive: submission.plan.adaptive,
            cores_cap: submission.plan.definition.cores_cap,
            inputs: BTreeMap::new(),
            layouts: BTreeMap::new(),
            unsent_layouts: Vec::new(),
            shuffle_compression: submission.plan.shuffle_compression,
            prepare: submission.prepare,
            prepared: BTreeSet::new(),
            doubtful: BTreeSet::new(),
            moved: BTreeMap::new(),
            encoding: BTreeSet::new(),
            launches: BTreeMap::new(),
            progress: Progress::default(),
            policy: submission.policy,
            pace: Pace::default(),
            spans: StageSpans::new(submission.traceparent),
            inline_bytes: InlineBytes::default(),
            events: Some(events),
            ended,
            is_retired: false,
            reported: BTreeMap::new(),
            unfetched: BTreeSet::new(),
        }
    }

    /// Of a stage that has begun.
    pub(crate) fn layout(&self, stage: &StagePlan) -> Arc<Layout> {
        self.layouts.get(&stage.id).cloned().unwrap_or_else(|| Arc::new(Layout::planned(stage.tasks())))
    }

    /// Gives the driver the layouts that it does not have, for the next leader.
    pub(crate) fn send_layouts(&mut self) {
        let Some(driver) = &self.events else { return };
        self.unsent_layouts
            .retain(|layout| driver.try_send(event(v1::query_event::Event::Layout(layout.clone()))).is_err());
    }

    /// Announces the query to the worker unless it knows it.
    pub(crate) fn announce(&mut self, link: &Link) {
        let is_new = self.prepared.insert(link.worker.id.clone());
        if self.doubtful.remove(&link.worker.id) || is_new {
            link.send(v1::master_message::Message::PrepareQuery(self.prepare.clone()));
            if !self.moved.is_empty() {
                let (query_id, outputs) = (self.prepare.query_id.clone(), self.moved.values().cloned().collect());
                link.send(v1::master_message::Message::OutputsMoved(v1::OutputsMoved { query_id, outputs }));
            }
        }
    }

    /// The attempt has ended, or nobody waits for it any more. How long it has run, when it was sent at all.
    pub(crate) fn attempt_ended(&mut self, attempt: Attempt) -> Option<Duration> {
        self.progress.attempt_ended(attempt);
        self.pace.ends(attempt, Instant::now())
    }

    /// The query has ended, for the first time or again.
    pub(crate) fn count_end(&mut self, end: &QueryEnd<TaskOutput>, tally: &Tally) {
        if self.events.is_some() {
            tally.query_ended(end.as_ref().err(), self.submitted.elapsed());
        }
        self.spans.close();
    }

    /// The stages of a query that has finished: everything is done.
    pub(crate) fn finished_stages(&self) -> Vec<v1::StageProgress> {
        let views = self.stages.values().map(|stage| StageView {
            stage: stage.id,
            tasks: self.layout(stage).tasks,
            running: 0,
            done: self.layout(stage).tasks,
            retries: self.progress.retries(stage.id),
        });
        self.progress.stages(&views.collect::<Vec<_>>())
    }
}

/// An output that was reported by its worker, not to this leader.
pub(crate) struct Reported {
    pub(crate) metrics: v1::TaskMetrics,
    /// Rows of the answer; none when the rows are elsewhere.
    pub(crate) inline_bytes: u64,
}

/// How much of the answer is held here, by task: what a task is run again for takes the place of what it left before.
#[derive(Debug, Default)]
pub(crate) struct InlineBytes {
    by_task: BTreeMap<TaskIndex, u64>,
    pub(crate) total: u64,
}

impl InlineBytes {
    pub(crate) fn hold(&mut self, task: TaskIndex, bytes: u64) {
        let before = self.by_task.insert(task, bytes).unwrap_or(0);
        self.total = self.total.saturating_sub(before).saturating_add(bytes);
    }
}

/// What the driver gets at the end of a query.
pub(crate) struct Answer {
    pub(crate) events: Vec<v1::QueryEvent>,
    /// Workers on which some of the rows wait.
    pub(crate) holders: BTreeSet<WorkerId>,
}

impl Answer {
    pub(crate) fn failed(fault: Fault) -> Self {
        let finished = v1::QueryFinished { tasks: 0, failure: Some(fault.into()), ..Default::default() };
        Self { events: vec![event(v1::query_event::Event::Finished(finished))], holders: BTreeSet::new() }
    }

    pub(crate) fn finished(
        query: &QueryId,
        entry: &Entry,
        pieces: Vec<ResultPiece<TaskOutput>>,
        links: &BTreeMap<WorkerId, Link>,
    ) -> Self {
        let mut answer = Self { events: Vec::with_capacity(pieces.len() + 2), holders: BTreeSet::new() };
        answer.events.push(progress(entry.finished_stages(), None));
        let tasks = u32::try_from(pieces.len()).unwrap_or(u32::MAX);
        for piece in pieces {
            let mut result = v1::TaskResult { task_index: piece.task.0, ..v1::TaskResult::default() };
            match (piece.output, links.get(&piece.worker)) {
                (TaskOutput::Inline(rows), _) => result.inline_ipc = rows,
                (TaskOutput::Ticket(ticket), Some(link)) => {
                    answer.holders.insert(link.worker.id.clone());
                    let (host, flight_port) = (link.worker.host.clone(), u32::from(link.worker.flight_port));
                    result.location = Some(v1::ResultLocation { host, flight_port, ticket });
                }
                (TaskOutput::Ticket(_) | TaskOutput::Shuffle(_), _) => {
                    let message = format!("task {} of query {query} finished, but no worker has its rows", piece.task);
                    let fault = Fault::new(lake_proto::ErrorClass::Internal, "result-lost", message);
                    return Self::failed(fault);
                }
            }
            answer.events.push(event(v1::query_event::Event::Result(result)));
        }
        let accumulator_updates = entry.progress.accumulator_updates.values().flatten().copied().collect();
        let finished = v1::QueryFinished { tasks, failure: None, accumulator_updates };
        answer.events.push(event(v1::query_event::Event::Finished(finished)));
        answer
    }

    /// Hands the answer over, and waits until its driver has fetched what waits on workers. Ends early when the
    /// driver is gone.
    pub(crate) async fn deliver(self, driver: mpsc::Sender<v1::QueryEvent>, retention: Duration) {
        for event in self.events {
            if driver.send(event).await.is_err() {
                return;
            }
        }
        if !self.holders.is_empty() {
            // A driver that never goes away loses its results after a while, so that disks do not fill.
            let _ = tokio::time::timeout(retention, driver.closed()).await;
        }
    }
}

/// The event that shows the stages, and what the query has used up of its budgets while it runs.
pub(crate) fn progress(stages: Vec<v1::StageProgress>, spent: Option<v1::RetriesSpent>) -> v1::QueryEvent {
    event(v1::query_event::Event::Progress(v1::QueryProgress { stages, spent }))
}

/// The event that says how the query was cut.
pub(crate) fn accepted(accepted: v1::QueryAccepted) -> v1::QueryEvent {
    event(v1::query_event::Event::Accepted(accepted))
}

fn event(event: v1::query_event::Event) -> v1::QueryEvent {
    v1::QueryEvent { event: Some(event) }
}
