//! One attempt of a task, on the compute threads: decode, put the probe in, run, say what came out. Edge.

use std::path::Path;
use std::sync::Arc;

use ballista_core::execution_plans::ShuffleWriterExec;
use bytes::Bytes;
use datafusion::common::config::ConfigOptions;
use datafusion::error::DataFusionError;
use datafusion::execution::TaskContext;
use datafusion::physical_plan::ExecutionPlan;
use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_operators::python::Task;
use lake_engine_session::codec;
use lake_engine_session::operators::substitute;
use lake_proto::v1::{LaunchTask, TaskDone, TaskMetrics};
use lake_proto::{ErrorClass, QueryId};
use lake_telemetry::trace;
use tokio_util::sync::{CancellationToken, DropGuard};
use tracing::Span;
use tracing::field::Empty;

use super::failure::Failed;
use super::map_output::MapTarget;
use super::probe::{Counters, ProbeExec, Watch};
use super::query::Query;
use super::result::{self, Rows};
use super::{build_sides, operators, pruning, retry};
use crate::flight::ticket::ResultTicket;
use crate::shuffle::blocks::StageFiles;
use crate::shuffle::fetch::Sources;
use crate::shuffle::peers::Peers;
use crate::shuffle::reader;
use crate::workdir::WorkDir;

/// Everything an attempt needs. Dropped with its future.
pub(super) struct Attempt {
    pub(super) query: Arc<Query>,
    pub(super) launch: LaunchTask,
    pub(super) stage: u32,
    pub(super) number: u64,
    pub(super) counters: Arc<Counters>,
    /// Ends the streams of this attempt only.
    pub(super) stop: CancellationToken,
    pub(super) peers: Arc<Peers>,
    pub(super) work: Arc<WorkDir>,
}

impl Attempt {
    /// The span of the attempt, as part of its stage's trace.
    pub(super) fn span(&self) -> Span {
        let (query_id, app_id) = (&self.query.id, self.query.app_id.as_str());
        let task_id = self.launch.task.as_ref().map_or(0, |task| task.task_index);
        let span = tracing::info_span!("task_attempt", app_id, %query_id, stage_id = self.stage, task_id,
            attempt = self.number, error.class = Empty, error.code = Empty);
        trace::follow(&span, &self.launch.traceparent);
        span
    }

    /// Where it finds the outputs of an earlier stage.
    fn sources(&self, stage: u32) -> Sources {
        let files = StageFiles { shuffle: self.work.shuffle(), query: self.query.id.clone(), stage };
        Sources { files, peers: self.peers.clone(), moves: self.query.moves.clone() }
    }
}

/// What a successful attempt hands over.
#[derive(Debug)]
pub(super) struct Output {
    pub(super) done: TaskDone,
    /// What its plan has done. Rows and bytes are only those that it wrote into a table; time is not in it.
    pub(super) metrics: TaskMetrics,
}

/// Runs the attempt to its end. A failure stops everything that it started. `alive` is dropped when nothing of the
/// attempt is left, which may be later than the end of this.
pub(super) async fn run(attempt: Attempt, alive: DropGuard) -> Result<Output, Failed> {
    let stop = attempt.stop.clone();
    let watch = Arc::new(Watch::new(stop.clone(), attempt.counters.clone(), alive));
    let outcome = execute(&attempt, &watch).await;
    if outcome.is_err() {
        stop.cancel();
    }
    outcome
}

async fn execute(attempt: &Attempt, watch: &Arc<Watch>) -> Result<Output, Failed> {
    let context = attempt.query.context(format!("{}/{}", attempt.stage, attempt.number))?;
    let python = attempt.query.python().map(|pool| Task {
        pool,
        ended: attempt.stop.clone(),
        application: attempt.query.app_id.clone(),
        stage: attempt.stage,
        index: attempt.launch.task.as_ref().map_or(0, |task| task.task_index),
        attempt: attempt.number,
        earlier_attempts: attempt.launch.earlier_attempts,
        accumulator_updates: Arc::default(),
    });
    let codec = codec::of_task(python.clone());
    let plan = codec::decode_plan(&attempt.launch.plan, &context, codec.as_ref()).map_err(undecodable)?;
    let (plan, swapped) =
        build_sides::put(plan, context.session_config().options()).map_err(|error| undecodable(error.into()))?;
    let context = match retry::batch_size(&plan, context.session_config().batch_size(), attempt.launch.memory_failures)
    {
        Some(rows) => attempt.query.with_batch_size(&context, rows)?,
        None => context,
    };
    lake_proto::point::reached("task-before-rows");
    let mut output = run_plan(attempt, watch, plan, context).await?;
    attempt.query.broadcasts.linger(attempt.stage);
    swapped.restore(&mut output.metrics.operators);
    if let Some(python) = python {
        output.metrics.accumulator_updates = std::mem::take(&mut *python.accumulator_updates.lock()).into();
    }
    Ok(output)
}

/// Runs a decoded plan as the launch asks for it.
pub(super) async fn run_plan(
    attempt: &Attempt,
    watch: &Arc<Watch>,
    plan: Arc<dyn ExecutionPlan>,
    context: Arc<TaskContext>,
) -> Result<Output, Failed> {
    let plan = reader::put(plan, |stage| attempt.sources(stage)).map_err(|error| undecodable(error.into()))?;
    if attempt.launch.is_result {
        collect_rows(attempt, watch, plan, context).await
    } else {
        write_shuffle(attempt, watch, plan, context).await
    }
}

/// The plan came from our own master: if it does not decode, that is never the author's fault.
fn undecodable(error: EngineError) -> Failed {
    // Rows within a plan travel as IPC, which otherwise is between tasks.
    let error = if error.class() == ErrorClass::InvalidJob || error.kind() == ErrorCode::ShuffleFetch {
        EngineError::new(ErrorClass::Internal, "plan-decode", error.0.message)
    } else {
        error
    };
    Failed::from(error.within("task plan"))
}

async fn write_shuffle(
    attempt: &Attempt,
    watch: &Arc<Watch>,
    plan: Arc<dyn ExecutionPlan>,
    context: Arc<TaskContext>,
) -> Result<Output, Failed> {
    let shuffle = attempt.work.shuffle();
    let options = context.session_config().options();
    let input = probed_input(attempt, &plan, watch, options).map_err(|error| Failed::of_writer(error, &shuffle))?;
    let files = StageFiles { shuffle: shuffle.clone(), query: attempt.query.id.clone(), stage: attempt.stage };
    let target = MapTarget { files, attempt: attempt.number, launch: &attempt.launch };
    let written = Box::pin(target.write(plan, input, context)).await;
    let (outputs, shuffle_write_bytes) = written.map_err(|error| blame(watch, error, &shuffle))?;
    let shuffle_write_rows = outputs.iter().map(|output| output.num_rows).sum();
    let metrics = TaskMetrics { shuffle_write_bytes, shuffle_write_rows, ..figures(watch) };
    let outputs = lake_proto::map_status::compress(outputs);
    lake_proto::point::reached("task-after-shuffle");
    Ok(Output { done: TaskDone { outputs, ..TaskDone::default() }, metrics })
}

async fn collect_rows(
    attempt: &Attempt,
    watch: &Arc<Watch>,
    plan: Arc<dyn ExecutionPlan>,
    context: Arc<TaskContext>,
) -> Result<Output, Failed> {
    let shuffle = attempt.work.shuffle();
    let readable = with_own_operators(attempt, plan).map_err(|error| Failed::of_writer(error, &shuffle))?;
    let root: Arc<dyn ExecutionPlan> = Arc::new(ProbeExec::new(readable, watch.clone()));
    let file = attempt.work.result_file(&attempt.query.id, attempt.stage, attempt.number);
    // After a failure for memory, it holds further cores only to keep other tasks away.
    let cores = if attempt.launch.memory_failures > 0 { 1 } else { usize::try_from(attempt.launch.cores).unwrap_or(1) };
    let rows = match result::collect(root, context, cores, file).await {
        Ok(rows) => rows,
        Err(result::Error::Plan(error)) => return Err(blame(watch, error, &shuffle)),
        Err(result::Error::Writer(error)) => return Err(Failed::of_writer(error, &shuffle)),
    };
    let mut done = TaskDone::default();
    match rows {
        Rows::Inline(bytes) => done.inline_ipc = Bytes::from(bytes),
        Rows::Filed => {
            done.ticket = ResultTicket::new(attempt.query.id.clone(), attempt.stage, attempt.number).to_bytes();
        }
    }
    Ok(Output { done, metrics: figures(watch) })
}

fn with_own_operators(
    attempt: &Attempt,
    plan: Arc<dyn ExecutionPlan>,
) -> Result<Arc<dyn ExecutionPlan>, DataFusionError> {
    attempt.query.broadcasts.share(substitute(plan)?, attempt.stage)
}

fn figures(watch: &Watch) -> TaskMetrics {
    watch.plan().as_ref().map(operators::figures).unwrap_or_default()
}

/// The plan is to blame for an error that passed the probe, the writer for any other.
fn blame(watch: &Watch, error: DataFusionError, directory: &Path) -> Failed {
    match watch.first_error() {
        Some(first) => Failed::of_plan(&first),
        None => Failed::of_writer(error, directory),
    }
}

fn probed_input(
    attempt: &Attempt,
    writer: &Arc<dyn ExecutionPlan>,
    watch: &Arc<Watch>,
    options: &ConfigOptions,
) -> Result<Arc<dyn ExecutionPlan>, DataFusionError> {
    let children = writer.children();
    let [child] = children.as_slice() else {
        let found = writer.name().to_owned();
        return Err(DataFusionError::Internal(format!("expected a shuffle writer at the plan's root, found {found}")));
    };
    let pruned = pruning::put(Arc::clone(child), options)?;
    let probe = ProbeExec::new(with_own_operators(attempt, pruned)?, watch.clone());
    Ok(Arc::new(if writer.is::<ShuffleWriterExec>() { probe.compacting() } else { probe }))
}

/// The key of an attempt on this worker.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct AttemptId {
    pub(super) query: QueryId,
    pub(super) number: u64,
}
