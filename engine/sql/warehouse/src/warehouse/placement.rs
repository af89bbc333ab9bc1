//! Where the queries and writes of a PySpark program run: large ones on the workers of its cluster. Edge.
//!
//! A program names paths and keys that workers may not have. So what fails there for a reason of the place runs again in this
//! process. That is safe, because workers deliver no row before all tasks have ended, and only this process commits. A worker may
//! also succeed in writing to a disk of its own, so this process looks for each data file before a commit can name it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use arrow::array::RecordBatch;
use datafusion::logical_expr::LogicalPlan;
use datafusion::object_store::ObjectStoreExt as _;
use datafusion::object_store::path::Path;
use datafusion::physical_plan::{ExecutionPlan, SendableRecordBatchStream};
use datafusion::prelude::{SessionConfig, SessionContext};
use futures::future::join_all;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::{DeltaWriteExec, Written};
use lake_engine_operators::python::{Need, need, opened};
use lake_engine_session::planning::{estimated_scan_bytes, physical_plan};
use lake_engine_session::program_lineage::Reads;
use lake_engine_session::runner::cluster::ClusterRunner;
use lake_engine_session::runner::local::LocalRunner;
use lake_engine_session::runner::offload::{can_travel, label};
use lake_engine_session::runner::{Query, QueryRunner, fresh_query_id};
use lake_engine_session::scan_location::scan_location;
use lake_engine_session::session::{for_cluster, for_workers};
use lake_engine_stores::{Stores, if_there};
use lake_macros::async_impl;
use lake_proto::ErrorClass;
use lake_proto::v1::StageProgress;
use parking_lot::Mutex;
use tokio::sync::watch;
use url::Url;

use super::program::ProgramState;
use crate::warehouse::Warehouse;

/// A cluster that was unavailable is left alone for so long, because each try waits for it.
const UNAVAILABLE_PAUSE: Duration = Duration::from_secs(120);
/// Data files that are looked for at once.
const PARALLEL_CHECKS: usize = 32;

/// The runner of a statement that writes, with the session in which its plans are to be made.
pub(crate) struct Placement {
    pub(crate) context: SessionContext,
    local: LocalRunner,
    workers: Option<ClusterRunner>,
    stores: Arc<Stores>,
    /// `None` in a shared warehouse.
    program: Option<Arc<ProgramState>>,
    reads: Mutex<Reads>,
}

/// What a program has learnt about its workers.
#[derive(Default)]
pub(crate) struct Fallback {
    /// Codes of the errors that the program was warned of.
    reported: Mutex<BTreeSet<String>>,
    /// Stores in which workers have written files that this process does not find. Each further try would leave more of them.
    unshared: Mutex<BTreeSet<String>>,
    unavailable_at: Mutex<Option<Instant>>,
}

impl Warehouse {
    /// Where a statement runs that writes the rows of `query`.
    ///
    /// # Errors
    /// `invalid-job` when the query does not plan; `cancelled` when the application was killed.
    pub(crate) async fn place_write(&self, context: &SessionContext, query: &LogicalPlan) -> Result<Placement> {
        let mut workers = None;
        if self.policy().is_single_program && self.cluster.get().is_some() {
            let here = Box::pin(physical_plan(context, query)).await?;
            workers = Box::pin(self.workers_for(context, query, &here)).await?;
        }
        Ok(Placement {
            context: workers
                .as_ref()
                .map_or_else(|| context.clone(), |runner| for_workers(context, runner.session_config().options())),
            local: LocalRunner::new(self.cores, self.share()),
            workers,
            stores: self.stores.clone(),
            program: self.policy().is_single_program.then(|| self.program.clone()),
            reads: Mutex::default(),
        })
    }

    /// The rows of a program's query from its workers; `None` when it is to run in this process, as `here`.
    ///
    /// # Errors
    /// Those of the query itself; `cancelled` when the application was killed.
    pub(crate) async fn program_rows(
        &self,
        context: &SessionContext,
        query: &LogicalPlan,
        here: &Arc<dyn ExecutionPlan>,
        text: &str,
    ) -> Result<Option<SendableRecordBatchStream>> {
        self.program.record_query(text, &opened(here.clone())?);
        let Some(workers) = Box::pin(self.workers_for(context, query, here)).await? else { return Ok(None) };
        let context = for_workers(context, workers.session_config().options());
        let plan = Box::pin(physical_plan(&context, query)).await?;
        let (config, estimated_scan_bytes) = (context.copied_config(), estimated_scan_bytes(&plan));
        let query = Query { id: fresh_query_id()?, label: label(text), plan, config, estimated_scan_bytes };
        self.program.fallback.recover(workers.stream(query).await)
    }

    async fn workers_for(
        &self,
        context: &SessionContext,
        query: &LogicalPlan,
        here: &Arc<dyn ExecutionPlan>,
    ) -> Result<Option<ClusterRunner>> {
        let Some(cluster) = self.cluster.get() else { return Ok(None) };
        let (fallback, here) = (&self.program.fallback, opened(here.clone())?);
        // Only this host has the modules and the environment of the program's functions.
        if scanned_bytes(&here) <= cluster.above_bytes || need(&here)? != Need::Nothing || fallback.is_paused() {
            return Ok(None);
        }
        let trial = for_cluster(context, 1);
        if !can_travel(&Box::pin(physical_plan(&trial, query)).await?, &trial)? {
            tracing::debug!("a large query runs here, because it has functions or tables of this process");
            return Ok(None);
        }
        fallback.recover(cluster.application.runner().await)
    }
}

#[async_impl]
impl QueryRunner for Placement {
    fn cores(&self) -> usize {
        self.workers.as_ref().map_or_else(|| self.local.cores(), QueryRunner::cores)
    }

    fn session_config(&self) -> SessionConfig {
        self.context.copied_config()
    }

    async fn run(&self, query: Query, progress: watch::Sender<Vec<StageProgress>>) -> Result<Vec<RecordBatch>> {
        if let Some(program) = &self.program {
            program.record_write(&opened(query.plan.clone())?, write_location(&query.plan), &self.reads);
            if let Some(rows) = Box::pin(self.run_on_workers(&program.fallback, &query, &progress)).await? {
                return Ok(rows);
            }
        }
        self.local.run(query, progress).await
    }

    async fn stream(&self, query: Query) -> Result<SendableRecordBatchStream> {
        self.local.stream(query).await
    }
}

impl Placement {
    async fn run_on_workers(
        &self,
        fallback: &Fallback,
        query: &Query,
        progress: &watch::Sender<Vec<StageProgress>>,
    ) -> Result<Option<Vec<RecordBatch>>> {
        let Some(workers) = self.workers.as_ref().filter(|_| !fallback.is_paused()) else { return Ok(None) };
        let target = write_location(&query.plan);
        let is_unshared = target.is_some_and(|target| fallback.unshared.lock().contains(&self.stores.origin(target)));
        if is_unshared || !can_travel(&query.plan, &self.context)? {
            return Ok(None);
        }
        let outcome = workers.run(query.clone(), progress.clone()).await;
        let Some(rows) = fallback.recover(outcome)? else { return Ok(None) };
        if let Some(target) = target
            && !has_files(&self.stores, target, &Written::read(&rows)?).await?
        {
            fallback.unshared.lock().insert(self.stores.origin(target));
            tracing::warn!(
                "workers wrote files below {target} that this host does not have, so the program writes them itself: use a \
                 path that all hosts share, and remove that folder from the workers"
            );
            return Ok(None);
        }
        Ok(Some(rows))
    }
}

impl Fallback {
    /// The outcome of work on the cluster; `None` for a failure that this process may not meet.
    fn recover<T>(&self, outcome: Result<T>) -> Result<Option<T>> {
        let error = match outcome {
            Err(error) if depends_on_place(&error) => error,
            outcome => return outcome.map(Some),
        };
        if error.class() == ErrorClass::Unavailable {
            *self.unavailable_at.lock() = Some(Instant::now());
        }
        if self.reported.lock().insert(error.code().to_owned()) {
            let hint = if matches!(error.kind(), ErrorCode::Secret | ErrorCode::SecretDenied) {
                "; the program's keys reach workers only over TLS, or with spark.lake.sendKeysInClear=true"
            } else {
                ""
            };
            tracing::warn!("a query runs on the program's host, because the workers could not run it: {error}{hint}");
        }
        Ok(None)
    }

    fn is_paused(&self) -> bool {
        self.unavailable_at.lock().is_some_and(|since| since.elapsed() < UNAVAILABLE_PAUSE)
    }
}

fn depends_on_place(error: &EngineError) -> bool {
    match error.class() {
        ErrorClass::Cancelled | ErrorClass::DataQuality => false,
        ErrorClass::InvalidJob => matches!(error.kind(), ErrorCode::Storage | ErrorCode::StorageKey),
        _ => true,
    }
}

/// Bytes of tables and files that a plan is expected to read.
fn scanned_bytes(plan: &Arc<dyn ExecutionPlan>) -> u64 {
    if scan_location(plan).is_some() {
        return estimated_scan_bytes(plan);
    }
    plan.children().into_iter().map(scanned_bytes).fold(0, u64::saturating_add)
}

fn write_location(plan: &Arc<dyn ExecutionPlan>) -> Option<&Url> {
    let own = plan.downcast_ref::<DeltaWriteExec>().map(DeltaWriteExec::location);
    own.or_else(|| plan.children().into_iter().find_map(write_location))
}

/// Whether this process finds each written file below `location`, with its size.
async fn has_files(stores: &Stores, location: &Url, written: &Written) -> Result<bool> {
    let store = stores.rooted(location)?;
    for adds in written.adds.chunks(PARALLEL_CHECKS) {
        let mut checks = Vec::with_capacity(adds.len());
        for add in adds {
            let path = Path::parse(&add.path).map_err(|error| EngineError::internal(error.to_string()))?;
            let store = store.clone();
            checks.push(async move { store.head(&path).await });
        }
        let answers = join_all(checks).await;
        for (add, answer) in adds.iter().zip(answers) {
            if if_there(answer)?.is_none_or(|file| u64::try_from(add.size) != Ok(file.size)) {
                return Ok(false);
            }
        }
    }
    Ok(true)
}
