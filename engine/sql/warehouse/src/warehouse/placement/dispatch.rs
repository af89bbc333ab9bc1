//! Sends the plans of one statement to workers, whole or in parts, and runs the rest in this process. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::RecordBatch;
use datafusion::execution::TaskContext;
use datafusion::object_store::ObjectStoreExt as _;
use datafusion::object_store::path::Path;
use datafusion::physical_plan::SendableRecordBatchStream;
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::prelude::{SessionConfig, SessionContext};
use futures::future::{BoxFuture, join_all};
use lake_engine_base::sink::SinkExec;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{DeltaWriteExec, Written};
use lake_engine_operators::python::{Need, need, opened};
use lake_engine_session::operators::substitute;
use lake_engine_session::partition_order::execute_in_order;
use lake_engine_session::planning::estimated_scan_bytes;
use lake_engine_session::program_lineage::Reads;
use lake_engine_session::row_files::RowFilesWrite;
use lake_engine_session::runner::cluster::ClusterRunner;
use lake_engine_session::runner::local::LocalRunner;
use lake_engine_session::runner::local_sources::{self, Upload};
use lake_engine_session::runner::offload::{can_travel, label};
use lake_engine_session::runner::{Query, QueryRunner, fresh_query_id, remote_parts};
use lake_engine_session::scan_location::is_database_scan;
use lake_engine_session::session::for_workers;
use lake_engine_stores::{ScratchFolder, Stores, if_there};
use lake_engine_tables::catalog::User;
use lake_job::ConnectionProfile;
use lake_macros::async_impl;
use lake_proto::v1::StageProgress;
use parking_lot::Mutex;
use tokio::sync::watch;
use url::Url;

use super::{Placer, Plan, fallback, single_task};

/// Data files that are looked for at once.
const PARALLEL_CHECKS: usize = 32;

/// The runner of a statement, with the session in which its plans are to be made.
pub(crate) struct Placement {
    pub(crate) context: SessionContext,
    placer: Placer,
    workers: Option<ClusterRunner>,
    /// Those that its sinks name.
    connections: BTreeMap<String, ConnectionProfile>,
    /// What its plans have read, where that belongs to the lineage of a program.
    reads: Option<Mutex<Reads>>,
}

impl Placement {
    pub(super) fn new(placer: &Placer, context: &SessionContext, workers: Option<ClusterRunner>) -> Self {
        let context = workers
            .as_ref()
            .map_or_else(|| context.clone(), |runner| for_workers(context, runner.session_config().options()));
        let reads = placer.warehouse.policy().is_single_program.then(Mutex::default);
        Self { context, placer: placer.clone(), workers, connections: BTreeMap::new(), reads }
    }

    /// For work that leaves the rows of a table as they are.
    pub(crate) fn without_lineage(self) -> Self {
        Self { reads: None, ..self }
    }

    /// The same for sinks that use the connections of these stores; `None` when those may not travel.
    pub(crate) fn with_connections(self, stores: &Stores) -> Option<Self> {
        if !self.workers.as_ref()?.sends_secrets() {
            return self.stay(fallback::NO_PASSWORDS);
        }
        Some(Self { connections: stores.profiles().connections.clone(), ..self })
    }

    pub(crate) const fn has_workers(&self) -> bool {
        self.workers.is_some()
    }

    /// Its workers as an [`lake_engine_base::sink::Offload`].
    pub(crate) fn into_offload(
        self,
        text: &str,
    ) -> impl Fn(Plan, u64) -> BoxFuture<'static, Result<Option<Vec<RecordBatch>>>> + use<> {
        let shared = Arc::new((self, text.to_owned()));
        move |plan, estimated_scan_bytes| {
            let shared = shared.clone();
            Box::pin(async move {
                let (placement, text) = shared.as_ref();
                let query = Query { estimated_scan_bytes, ..placement.query(plan, text)? };
                placement.run_on_workers(&query, watch::Sender::default()).await
            })
        }
    }

    pub(super) fn query(&self, plan: Plan, text: &str) -> Result<Query> {
        let (plan, config) = (opened(plan)?, self.context.copied_config());
        Ok(Query {
            id: fresh_query_id()?,
            label: label(text),
            estimated_scan_bytes: estimated_scan_bytes(&plan),
            plan,
            config,
        })
    }

    /// Why workers cannot run all of an opened plan.
    pub(super) async fn local_reason(&self, plan: &Plan) -> Result<Option<&'static str>> {
        let Placer { warehouse, user, .. } = &self.placer;
        let is_paused = warehouse.fallback.is_paused() && !self.placer.needs_workers();
        let Some(workers) = self.workers.as_ref().filter(|_| !is_paused) else {
            return Ok(Some(fallback::UNAVAILABLE));
        };
        let needed = need(plan)?;
        // A function has all rights of its worker.
        let is_limited =
            needed == Need::Python && *user != User::Administrator && !warehouse.catalog().await?.grants.is_open();
        let (plan, _) = self.detach_connections(workers, plan)?;
        let sources = local_sources::find(&plan);
        let rest = local_sources::without(&plan, &sources)?;
        let is_unshared = |target: &Url| warehouse.fallback.unshared.lock().contains(&warehouse.stores.origin(target));
        Ok(Some(match needed {
            Need::Gateway => fallback::LARGE_FUNCTION,
            Need::Python if is_limited || !workers.has_python() => fallback::NO_PYTHON,
            _ if write_location(&plan).is_some_and(is_unshared) => fallback::UNSHARED,
            _ if sources.iter().any(is_database_scan) && !self.placer.is_large(self.placer.work_bytes(&rest)) => {
                fallback::NO_PASSWORDS
            }
            _ if !can_travel(&rest, &self.context)? => fallback::OWN_OPERATOR,
            _ => return Ok(None),
        }))
    }

    /// `None` when workers can run no part of the query.
    pub(super) async fn stream_from_workers(&self, query: Query) -> Result<Option<SendableRecordBatchStream>> {
        if let Some((workers, sent)) = Box::pin(self.prepare(&query)).await?
            && let Some(rows) = self.placer.recover(workers.stream(sent).await, Some(&query.plan))?
        {
            return Ok(Some(rows));
        }
        let Some(plan) = Box::pin(self.with_remote_parts(&query)).await? else { return Ok(None) };
        Ok(Some(execute_in_order(substitute(plan)?, self.task_context())?))
    }

    /// A new folder that this process and its workers share; `None` where they share none.
    pub(super) async fn scratch_folder(&self) -> Result<Option<ScratchFolder>> {
        let warehouse = &self.placer.warehouse;
        let Some((workers, parent)) = self.workers.as_ref().zip(warehouse.temporary_location()) else {
            return Ok(None);
        };
        // A task without rows finds out, before the stages below a real one have run in vain.
        let probe = async {
            let folder = ScratchFolder::create(&warehouse.stores.production(), &parent).await?;
            let nothing = Arc::new(EmptyExec::new(Arc::new(arrow::datatypes::Schema::empty())));
            let write = SinkExec::<RowFilesWrite>::new(RowFilesWrite(folder.url().clone()), nothing);
            let query = Query { estimated_scan_bytes: 0, ..self.query(Arc::new(write), "open a temporary folder")? };
            workers.run(query, watch::Sender::default()).await.map(|_| folder)
        };
        match Box::pin(probe).await {
            Err(error) if !error.is_transient() && fallback::depends_on_place(&error) => {
                Ok(self.stay(fallback::NO_SCRATCH))
            }
            outcome => self.placer.recover(outcome, None),
        }
    }

    async fn run_on_workers(
        &self,
        query: &Query,
        progress: watch::Sender<Vec<StageProgress>>,
    ) -> Result<Option<Vec<RecordBatch>>> {
        let Some((workers, sent)) = Box::pin(self.prepare(query)).await? else { return Ok(None) };
        let Some(rows) = self.placer.recover(workers.run(sent, progress).await, Some(&query.plan))? else {
            return Ok(None);
        };
        self.report_single_task(single_task::write_reason(&self.placer, &query.plan));
        // A worker may succeed in writing to a disk of its own.
        let warehouse = &self.placer.warehouse;
        if let Some(target) = write_location(&query.plan)
            && !has_files(&warehouse.stores, target, &Written::read(&rows)?).await?
        {
            warehouse.fallback.unshared.lock().insert(warehouse.stores.origin(target));
            return Ok(self.stay(fallback::UNSHARED));
        }
        Ok(Some(rows))
    }

    /// The query as workers get it, with the rows of its local sources; `None` when it stays here.
    async fn prepare(&self, query: &Query) -> Result<Option<(ClusterRunner, Query)>> {
        let Some(workers) = &self.workers else { return Ok(None) };
        if let Some(reason) = Box::pin(self.local_reason(&query.plan)).await? {
            return Ok(self.stay(reason));
        }
        let ((plan, connections), mut uploaded) = (self.detach_connections(workers, &query.plan)?, Vec::new());
        let sources = local_sources::find(&plan);
        for source in sources.iter().cloned() {
            let context = self.task_context();
            let upload = Upload::begin(&source, &context, sources.len()).await?;
            if let Some(rows) = upload.inline()? {
                uploaded.push((source, rows));
                continue;
            }
            let Some(folder) = Box::pin(self.scratch_folder()).await? else { return Ok(None) };
            uploaded.push((source, upload.finish(folder, &context).await?));
        }
        let mut sent = Query { plan: local_sources::replace(&plan, &uploaded)?, ..query.clone() };
        if !uploaded.is_empty() {
            sent.estimated_scan_bytes = estimated_scan_bytes(&sent.plan);
        }
        self.report_single_task(single_task::query_reason(&self.placer, &query.plan));
        Ok(Some((workers.with_connections(connections), sent)))
    }

    /// Runs the large parts of a query on workers, and gives the plan for the rest; `None` without such parts.
    async fn with_remote_parts(&self, query: &Query) -> Result<Option<Plan>> {
        let Some(workers) = self.workers.as_ref().filter(|_| !self.placer.fallback().is_paused()) else {
            return Ok(None);
        };
        let mut readers = Vec::new();
        for part in remote_parts::find(&query.plan, &self.context) {
            if Arc::ptr_eq(&part, &query.plan) || !self.placer.is_large(self.placer.work_bytes(&part)) {
                continue;
            }
            let rows = workers.stream(self.query(part.clone(), &query.label)?).await;
            let Some(rows) = self.placer.recover(rows, None)? else { break };
            readers.push((part.clone(), remote_parts::reader(&part, rows)?));
        }
        (!readers.is_empty()).then(|| local_sources::replace(&query.plan, &readers)).transpose()
    }

    fn detach_connections(
        &self,
        workers: &ClusterRunner,
        plan: &Plan,
    ) -> Result<(Plan, BTreeMap<String, ConnectionProfile>)> {
        let (plan, mut connections) = (plan.clone(), self.connections.clone());
        Ok((
            if workers.sends_secrets() { local_sources::detach_connections(plan, &mut connections)? } else { plan },
            connections,
        ))
    }

    /// Where each stage has one task, that is no news.
    fn report_single_task(&self, reason: Option<&str>) {
        if let Some(reason) = reason.filter(|_| self.cores() > 1) {
            self.placer.report(reason, reason);
        }
    }

    fn stay<T>(&self, reason: &str) -> Option<T> {
        self.placer.report(reason, reason);
        None
    }

    fn local(&self) -> LocalRunner {
        LocalRunner::new(self.placer.warehouse.cores, self.placer.warehouse.share())
    }

    fn task_context(&self) -> Arc<TaskContext> {
        Arc::new(TaskContext::from(&self.context).with_runtime(self.placer.warehouse.share()))
    }
}

#[async_impl]
impl QueryRunner for Placement {
    fn cores(&self) -> usize {
        self.workers.as_ref().map_or(self.placer.warehouse.cores, QueryRunner::cores)
    }

    fn session_config(&self) -> SessionConfig {
        self.context.copied_config()
    }

    async fn run(&self, mut query: Query, progress: watch::Sender<Vec<StageProgress>>) -> Result<Vec<RecordBatch>> {
        query.plan = opened(query.plan)?;
        if let Some(reads) = &self.reads {
            self.placer.warehouse.program.record_write(&query.plan, write_location(&query.plan), reads);
        }
        if let Some(rows) = Box::pin(self.run_on_workers(&query, progress.clone())).await? {
            return Ok(rows);
        }
        query.plan = Box::pin(self.with_remote_parts(&query)).await?.unwrap_or(query.plan);
        self.local().run(query, progress).await
    }

    async fn stream(&self, mut query: Query) -> Result<SendableRecordBatchStream> {
        query.plan = opened(query.plan)?;
        match Box::pin(self.stream_from_workers(query.clone())).await? {
            Some(rows) => Ok(rows),
            None => self.local().stream(query).await,
        }
    }
}

fn write_location(plan: &Plan) -> Option<&Url> {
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
