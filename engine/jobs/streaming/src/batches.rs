//! The batches of a query, one after the other: what each reads, what it gives, and its commit. Edge.
//!
//! A batch's offsets are written before it runs, and its commit after its sink has it. So after a failure it comes again with the
//! same number, input, timestamp and state. Nothing here changes before a write has succeeded, so each step may be repeated.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use arrow::array::RecordBatch;
use chrono::{DateTime, Utc};
use datafusion::catalog::TableProvider;
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::SessionContext;
use lake_engine_base::{EngineError, Result};
use lake_engine_warehouse::{PinnedQuery, Session};
use lake_proto::v1::SourceBacklog;
use serde_json::Value;

use crate::checkpoint::{BatchMetadata, Checkpoint, Commit, Offsets, SourceLog, mismatch};
use crate::operators::{BatchExecution, Effects};
use crate::plan::{OutputMode, StreamPlan};
use crate::progress::{Progress, SourceProgress};
use crate::segments::StateTable;
use crate::source::{Input, ReadLimit, Source};
use crate::watermark::{WatermarkPolicy, WatermarkTracker};

const POLICY: &str = "spark.sql.streaming.multipleWatermarkPolicy";

/// What a program has started.
pub struct StreamQuery {
    /// Its plan.
    pub query: PinnedQuery,
    /// The name and the query of the metrics of each `observe`.
    pub observations: Vec<(String, PinnedQuery)>,
    /// The names under which it reads its sources.
    pub source_names: Vec<String>,
    /// The same, and those of tables that are computed from these.
    pub stream_tables: Vec<String>,
    /// Which rows it gives.
    pub mode: OutputMode,
    /// It counts for a new checkpoint only.
    pub policy: WatermarkPolicy,
    /// Whether a watermark that has moved starts a batch by itself.
    pub has_batches_without_data: bool,
    /// What pages of the cluster call it.
    pub label: String,
}

/// A query and how far it is.
pub struct MicroBatches {
    query: StreamQuery,
    checkpoint: Checkpoint,
    sources: Vec<Box<dyn Source>>,
    /// The number of the next batch.
    next: u64,
    /// Those of the batch before it.
    committed: Offsets,
    /// Those of the next batch, once they are chosen.
    planned: Option<Offsets>,
    state: Vec<StateTable>,
    tracker: WatermarkTracker,
    /// Whether the watermark has moved, and an operator may have rows to give or drop.
    is_watermark_due: bool,
    last_began: Option<Instant>,
}

/// A batch that is not committed yet.
pub struct Batch {
    /// Its number, from 0 on.
    pub id: u64,
    offsets: Offsets,
    inputs: Vec<Input>,
    progress: Progress,
    /// When its current phase began.
    phase: Instant,
}

/// The rows that a batch gives to its sink.
pub struct Output {
    /// What understands the plan.
    pub context: SessionContext,
    /// Its columns are those of the query.
    pub plan: LogicalPlan,
    /// The name and the one row of the metrics of each `observe`.
    pub observed_metrics: Vec<(String, RecordBatch)>,
    /// Whether all new rows are records of topics.
    pub(crate) reads_only_records: bool,
    effects: Effects,
    uses_watermark: bool,
}

impl Batch {
    /// The new rows of each source.
    pub fn tables(&self) -> impl Iterator<Item = Arc<dyn TableProvider>> {
        self.inputs.iter().map(Input::table)
    }

    fn end_phase(&mut self, name: &'static str) {
        self.progress.durations.insert(name, std::mem::replace(&mut self.phase, Instant::now()).elapsed());
    }
}

impl MicroBatches {
    /// Goes on where the checkpoint is. `plan` is that of the query over empty sources.
    ///
    /// # Errors
    /// `invalid-job` (code `stream-checkpoint`) for a folder that the query cannot go on from; the store's class.
    pub async fn restore(
        mut query: StreamQuery,
        plan: &StreamPlan,
        checkpoint: Checkpoint,
        sources: Vec<Box<dyn Source>>,
    ) -> Result<Self> {
        let (mut next, mut planned, mut commit) = (0, None, None);
        let mut committed = Offsets { ends: vec![None; sources.len()], ..Offsets::default() };
        if let Some(last) = checkpoint.last_planned {
            let by_source = |offsets| by_source(offsets, &plan.scans, &query.source_names);
            let offsets = by_source(checkpoint.offsets(last).await?);
            if offsets.ends.len() != sources.len() {
                return Err(mismatch(&format!("has {} sources, and the query {}", offsets.ends.len(), sources.len())));
            }
            let is_max = offsets.head.conf.get(POLICY).and_then(Value::as_str).is_some_and(|name| name == "max");
            query.policy = if is_max { WatermarkPolicy::Max } else { WatermarkPolicy::Min };
            commit = checkpoint.commit(last).await?;
            if commit.is_some() {
                (next, committed) = (last + 1, offsets);
            } else {
                (next, planned) = (last, Some(offsets));
                if let Some(before) = last.checked_sub(1) {
                    committed = by_source(checkpoint.offsets(before).await?);
                    commit = Some(checkpoint.commit(before).await?.unwrap_or_default());
                }
            }
        }
        let marks = planned.iter().chain([&committed]).map(|offsets| offsets.head.batch_watermark_ms);
        let watermark_ms = marks.chain(commit.as_ref().map(|commit| commit.next_batch_watermark_ms)).max();
        let (state, tracker) = (restored_state(commit, plan)?, WatermarkTracker::new(watermark_ms.unwrap_or(0)));
        checkpoint.create().await?;
        let (is_watermark_due, last_began) = (false, None);
        Ok(Self { query, checkpoint, sources, next, committed, planned, state, tracker, is_watermark_due, last_began })
    }

    /// Has the sources find their places. With `ends_now` they give nothing that arrives from now on.
    ///
    /// # Errors
    /// Those of the sources.
    pub async fn start_sources(&mut self, ends_now: bool) -> Result<()> {
        let last = self.planned.as_ref().unwrap_or(&self.committed);
        for (index, (source, end)) in self.sources.iter_mut().zip(&last.ends).enumerate() {
            let folder = self.checkpoint.folder.clone().join("sources").join(index.to_string());
            source.start(SourceLog { store: self.checkpoint.store.clone(), folder }, end.as_ref()).await?;
            if ends_now {
                source.fix_end().await?;
            }
        }
        Ok(())
    }

    /// The next batch; `None` when there is nothing to do.
    ///
    /// # Errors
    /// Those of the sources and of the checkpoint.
    pub async fn next_batch(&mut self, limit: ReadLimit) -> Result<Option<Batch>> {
        let (began, began_ms) = (Instant::now(), Utc::now().timestamp_millis());
        if self.planned.is_none() {
            self.planned = self.choose_offsets(limit, began_ms).await?;
        }
        let Some(offsets) = self.planned.clone() else { return Ok(None) };
        let interval = self.last_began.replace(began).map(|last| began - last);
        let progress = Progress { batch: self.next, began_ms, interval, ..Progress::default() };
        let mut batch = Batch { id: self.next, offsets, inputs: Vec::new(), progress, phase: began };
        batch.end_phase("latestOffset");
        if self.checkpoint.last_planned != Some(batch.id) {
            self.checkpoint.write_offsets(batch.id, &batch.offsets).await?;
            self.checkpoint.last_planned = Some(batch.id);
        }
        lake_proto::point::reached("stream-offsets-written");
        batch.end_phase("walCommit");
        for ((source, from), to) in self.sources.iter_mut().zip(&self.committed.ends).zip(&batch.offsets.ends) {
            batch.inputs.push(match to.as_ref().filter(|_| from != to) {
                Some(to) => source.read(from.as_ref(), to).await?,
                None => Input::Table(source.empty(), Some(0)),
            });
        }
        batch.end_phase("getBatch");
        Ok(Some(batch))
    }

    /// Runs the steps that remember rows. The session must have [`Batch::tables`] under the names of the sources.
    ///
    /// # Errors
    /// Those of the query; `invalid-job` (code `stream-checkpoint`) when its state has other columns.
    pub async fn execute(&self, session: &Session, batch: &mut Batch) -> Result<Output> {
        let timestamp = DateTime::from_timestamp_millis(batch.offsets.head.batch_timestamp_ms).unwrap_or_default();
        let (context, plan) = Box::pin(session.resolve(&self.query.query, timestamp)).await?;
        let plan = StreamPlan::new(&context, &plan, &self.query.stream_tables, self.query.mode)?;
        batch.end_phase("queryPlanning");
        // Before the sink, whose function may move the files away.
        for input in &mut batch.inputs {
            input.count_rows(&context).await;
            if let Input::Records(records) = input {
                session.warn_of_topic_read(records.offsets);
            }
        }
        let mut execution = BatchExecution {
            session,
            context: &context,
            checkpoint: &self.checkpoint,
            label: &self.query.label,
            batch: batch.id,
            // As in Spark, the earlier watermark says what is late, so that one operator can pass on what it closes now.
            late_ms: self.committed.head.batch_watermark_ms,
            eviction_ms: batch.offsets.head.batch_watermark_ms,
            effects: Effects { state: self.state.clone(), ..Effects::default() },
            next_table: 0,
            observed_rows: BTreeMap::new(),
        };
        let rows = execution.run(&plan.root).await?;
        let mut observed_metrics = Vec::new();
        for (name, query) in &self.query.observations {
            let (_, metrics) = Box::pin(session.resolve(query, timestamp)).await?;
            observed_metrics.push((name.clone(), Box::pin(execution.observed_metrics(name, metrics)).await?));
        }
        let effects = execution.effects;
        let reads_only_records =
            batch.inputs.iter().all(|input| matches!(input, Input::Records(_) | Input::Table(_, Some(0))));
        Ok(Output {
            context,
            plan: rows,
            observed_metrics,
            reads_only_records,
            effects,
            uses_watermark: plan.uses_watermark,
        })
    }

    /// Notes that the sink has the batch. Gives Spark's progress of it, without the query's names and its sink.
    ///
    /// # Errors
    /// Those of the checkpoint.
    pub async fn commit(&mut self, mut batch: Batch, output: Output) -> Result<Value> {
        lake_proto::point::reached("stream-sink-written");
        let Output { effects: Effects { state, event_times, operators }, uses_watermark, .. } = output;
        let mut tracker = self.tracker.clone();
        tracker.advance(&event_times, self.query.policy);
        batch.end_phase("addBatch");
        let commit = Commit { next_batch_watermark_ms: tracker.watermark_ms, lake_state: Some(state.clone()) };
        self.checkpoint.write_commit(batch.id, &commit).await?;
        batch.end_phase("commitOffsets");
        let watermark_ms = batch.offsets.head.batch_watermark_ms;
        self.is_watermark_due = uses_watermark && tracker.watermark_ms > watermark_ms;
        let before = std::mem::replace(&mut self.committed, batch.offsets);
        (self.next, self.planned, self.state, self.tracker) = (batch.id + 1, None, state, tracker);
        if let Err(error) = self.purge(batch.id).await {
            tracing::warn!("old files of a checkpoint are not removed yet: {error}");
        }
        let mut progress = batch.progress;
        let ranges = before.ends.into_iter().zip(self.committed.ends.clone());
        for ((source, input), (start, end)) in self.sources.iter().zip(&batch.inputs).zip(ranges) {
            let metrics = source.metrics(end.as_ref());
            let (description, offsets) = (source.description(), [start, end, source.latest()]);
            progress.sources.push(SourceProgress { description, offsets, metrics, rows: input.rows() });
        }
        progress.watermark_ms = (!event_times.is_empty()).then_some(watermark_ms);
        (progress.event_times, progress.operators) = (event_times.into_iter().flatten().next(), operators);
        Ok(progress.to_json())
    }

    /// What each source had at the last look, and no batch has committed.
    pub fn backlog(&self) -> Vec<SourceBacklog> {
        let sources = self.sources.iter().zip(&self.committed.ends);
        sources
            .map(|(source, end)| SourceBacklog { source: source.description(), ..source.backlog(end.as_ref()) })
            .collect()
    }

    /// The progress of a query that has found nothing to do.
    pub fn idle_progress(&self) -> Value {
        let source = |(source, end): (&dyn Source, &Option<Value>)| SourceProgress {
            description: source.description(),
            offsets: [end.clone(), end.clone(), source.latest()],
            metrics: source.metrics(end.as_ref()),
            rows: 0,
        };
        let sources = self.sources.iter().map(AsRef::as_ref).zip(&self.committed.ends).map(source).collect();
        Progress { batch: self.next, began_ms: Utc::now().timestamp_millis(), sources, ..Progress::default() }.to_json()
    }

    async fn choose_offsets(&mut self, limit: ReadLimit, now_ms: i64) -> Result<Option<Offsets>> {
        let mut ends = self.committed.ends.clone();
        for (source, end) in self.sources.iter_mut().zip(&mut ends) {
            *end = source.next(end.as_ref(), limit).await?.or(end.take());
        }
        if ends == self.committed.ends && !(self.is_watermark_due && self.query.has_batches_without_data) {
            return Ok(None);
        }
        let mut conf = self.committed.head.conf.clone();
        // Spark 4.2 cannot repeat a batch whose offsets lack this setting. The value is its default.
        conf.entry("spark.sql.shuffle.partitions".to_owned()).or_insert_with(|| "200".into());
        conf.insert(POLICY.to_owned(), if self.query.policy == WatermarkPolicy::Max { "max" } else { "min" }.into());
        let head = BatchMetadata { batch_watermark_ms: self.tracker.watermark_ms, batch_timestamp_ms: now_ms, conf };
        Ok(Some(Offsets { head, ends }))
    }

    async fn purge(&self, batch: u64) -> Result<()> {
        if !self.state.is_empty() {
            self.checkpoint.purge_state(batch, &self.state).await?;
        }
        self.checkpoint.purge(batch).await
    }
}

/// Spark has an offset for each scan, also where a query reads one source twice.
fn by_source(offsets: Offsets, scans: &[String], sources: &[String]) -> Offsets {
    if offsets.ends.len() != scans.len() || scans.len() <= sources.len() {
        return offsets;
    }
    let end = |source: &String| {
        let mut ends = scans.iter().zip(&offsets.ends).filter(|(scan, _)| *scan == source).map(|(_, end)| end);
        ends.next().filter(|first| ends.all(|end| end == *first)).cloned()
    };
    match sources.iter().map(end).collect() {
        Some(ends) => Offsets { ends, ..offsets },
        None => offsets,
    }
}

/// The state after the last commit, if there is one.
fn restored_state(commit: Option<Commit>, plan: &StreamPlan) -> Result<Vec<StateTable>> {
    match commit.map(|commit| commit.lake_state) {
        None => Ok(vec![StateTable::default(); plan.state_tables]),
        Some(Some(state)) if state.len() == plan.state_tables => Ok(state),
        Some(Some(_)) => Err(mismatch("is that of a query with other aggregations, joins or dropDuplicates()")),
        Some(None) if plan.state_tables == 0 => Ok(Vec::new()),
        Some(None) => Err(EngineError::invalid(
            "stream-checkpoint",
            "the checkpoint has state that Spark has written, for an aggregation, a join or dropDuplicates(), which Lake cannot \
             read: compute it again with a new checkpointLocation and an empty sink, or start a new checkpointLocation at the \
             positions in its last file of offsets/, which loses the open windows and the known keys",
        )),
    }
}
