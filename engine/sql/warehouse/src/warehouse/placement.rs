//! Where the queries and writes of programs and gateways run: large ones on the workers of their cluster. Edge.
//!
//! [`Placer::place`] decides by size, and `dispatch` sends a plan unless something in it keeps it here. `fallback` says which
//! failures on workers this process may not meet. To run such a plan again is safe, because workers deliver no row before all tasks
//! have ended, and only this process commits.

mod dispatch;
mod fallback;
mod single_task;

use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use datafusion::common::tree_node::TreeNode;
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties, SendableRecordBatchStream};
use datafusion::prelude::SessionContext;
use lake_engine_base::Result;
use lake_engine_base::program_activity::Action;
use lake_engine_base::sink::SinkExec;
use lake_engine_delta::DeltaFilesScanExec;
use lake_engine_operators::python::opened;
use lake_engine_session::effects::calls_python;
use lake_engine_session::partition_order::range_bytes;
use lake_engine_session::planning::{estimated_scan_bytes, physical_plan};
use lake_engine_session::row_files::{RowFiles, RowFilesScanExec, RowFilesWrite};
use lake_engine_session::runner::offload::{Trial, can_travel};
use lake_engine_session::runner::{local_sources, remote_parts};
use lake_engine_session::scan_location::{is_database_scan, scan_location};
use lake_engine_session::security_barrier::has_barrier;
use lake_engine_tables::catalog::User;
use lake_proto::quantity;
use parking_lot::Mutex;

pub(crate) use self::dispatch::Placement;
pub(crate) use self::fallback::Fallback;
use crate::warehouse::Warehouse;

/// A source that only this process reads is reported from this size on, however little the cluster is to take.
const MIN_REPORTED_BYTES: u64 = 64 << 20;
/// Brokers do not say how large their records are.
const RECORD_BYTES: u64 = 100;

type Plan = Arc<dyn ExecutionPlan>;

/// Places the work of one user.
#[derive(Clone)]
pub(crate) struct Placer {
    pub(crate) warehouse: Arc<Warehouse>,
    user: User,
    /// Gets what the client of a shared gateway is warned of.
    warning: Arc<Mutex<Option<String>>>,
    /// The query of a shared gateway, as it was planned before it was placed.
    shared_query: Option<(SessionContext, Plan)>,
}

impl Placer {
    pub(crate) fn new(warehouse: Arc<Warehouse>, user: User, warning: Arc<Mutex<Option<String>>>) -> Self {
        Self { warehouse, user, warning, shared_query: None }
    }

    /// Where work runs that reads so many bytes.
    ///
    /// # Errors
    /// `cancelled` when the application was killed; `unavailable` for a query that may not run here.
    pub(crate) async fn place(&self, context: &SessionContext, bytes: u64) -> Result<Placement> {
        let Some(cluster) = self.warehouse.cluster.get().filter(|_| self.is_large(bytes)) else {
            return Ok(Placement::new(self, context, None));
        };
        if self.fallback().is_paused() && !self.needs_workers() {
            self.report(fallback::UNAVAILABLE, fallback::UNAVAILABLE);
            return Ok(Placement::new(self, context, None));
        }
        let workers = Box::pin(cluster.runner(self.warehouse.pool(&self.user))).await.map_err(|error| {
            let Some((_, plan)) = &self.shared_query else { return error };
            // Its size says which files of a closed table the conditions have left.
            let read = if has_barrier(plan) { "much".to_owned() } else { quantity::bytes(bytes) };
            let limit = quantity::bytes(cluster.above_bytes);
            error.within(format!("the query reads {read}, and what reads more than {limit} runs on the cluster"))
        });
        Ok(Placement::new(self, context, self.recover(workers, None)?))
    }

    /// Where a statement runs that consumes the rows of `query`.
    ///
    /// # Errors
    /// `invalid-job` when the query does not plan; as [`Self::place`].
    pub(crate) async fn place_query(&self, context: &SessionContext, query: &LogicalPlan) -> Result<Placement> {
        let bytes = self.local_plan(context, query).await?.map_or(0, |plan| self.measure(&plan));
        Box::pin(self.place(context, bytes)).await
    }

    /// The rows of a query from workers; `None` when all of it is to run in this process, as `here`.
    ///
    /// # Errors
    /// Those of the query itself; as [`Self::place`].
    pub(crate) async fn rows(
        mut self,
        context: &SessionContext,
        query: &LogicalPlan,
        (here, mut trial): (&Plan, Option<Trial>),
        text: &str,
    ) -> Result<Option<SendableRecordBatchStream>> {
        let here = opened(here.clone())?;
        if self.warehouse.policy().is_single_program {
            self.warehouse.program.record_query(text, &here);
        }
        let Some(cluster) = self.warehouse.cluster.get() else { return Ok(None) };
        let bytes = self.measure(&here);
        if self.is_large(bytes) && !self.warehouse.policy().is_single_program {
            let plan = match &trial {
                Some(trial) => trial.plan.clone(),
                None => trial.insert(Box::pin(cluster.trial(context, query)).await?).plan.clone(),
            };
            // What leaves nothing to workers has its answer without a call of the masters.
            let rest = local_sources::without(&plan, &local_sources::find(&plan))?;
            if !can_travel(&rest, context)? && remote_parts::find(&plan, context).is_empty() {
                self.report(fallback::OWN_OPERATOR, fallback::OWN_OPERATOR);
                return Ok(None);
            }
            self.shared_query = Some((context.clone(), plan));
        }
        let placement = Box::pin(self.place(context, bytes)).await?;
        let plan = match trial.and_then(|trial| trial.plan_for(&placement.context)) {
            _ if !placement.has_workers() => return Ok(None),
            Some(plan) => plan,
            None => Box::pin(physical_plan(&placement.context, query)).await?,
        };
        Box::pin(placement.stream_from_workers(placement.query(plan, text)?)).await
    }

    /// The place and the plan of a query whose rows workers are to consume; `None` for a small one.
    ///
    /// # Errors
    /// As [`Self::place_query`].
    pub(crate) async fn plan_for_workers(
        &self,
        context: &SessionContext,
        query: &LogicalPlan,
        text: &str,
    ) -> Result<Option<(Placement, Plan)>> {
        let placement = Box::pin(self.place_query(context, query)).await?;
        if !placement.has_workers() {
            return Ok(None);
        }
        let plan = opened(Box::pin(physical_plan(&placement.context, query)).await?)?;
        if self.warehouse.policy().is_single_program {
            self.warehouse.program.record_query(text, &plan);
        }
        Ok(Some((placement, plan)))
    }

    /// Has workers compute and store the rows of a large query, as a table with this schema. `None` leaves that to the caller.
    ///
    /// # Errors
    /// As [`Self::rows`].
    pub(crate) async fn materialize(
        &self,
        context: &SessionContext,
        query: &LogicalPlan,
        schema: SchemaRef,
        text: &str,
    ) -> Result<Option<RowFiles>> {
        let Some((placement, plan)) = Box::pin(self.plan_for_workers(context, query, text)).await? else {
            return Ok(None);
        };
        let Some(folder) = Box::pin(placement.scratch_folder()).await? else { return Ok(None) };
        let bytes = estimated_scan_bytes(&plan);
        let write = Arc::new(SinkExec::<RowFilesWrite>::new(RowFilesWrite(folder.url().clone()), plan));
        let Some(answers) = placement.into_offload(text)(write, bytes).await? else { return Ok(None) };
        Ok(Some(RowFiles {
            folder: Arc::new(folder),
            schema,
            partitions: SinkExec::<RowFilesWrite>::outputs(&answers)?,
        }))
    }

    /// Where a large query would run. `lake_spark` reads this line to place the functions of RDDs.
    ///
    /// # Errors
    /// As [`Self::place_query`].
    pub(crate) async fn explain(&self, context: &SessionContext, query: &LogicalPlan) -> Result<Option<String>> {
        let Some(plan) = self.local_plan(context, query).await? else { return Ok(None) };
        let bytes = self.work_bytes(&plan);
        if !self.is_large(bytes) {
            return Ok(self
                .is_reported(local_bytes(&plan))
                .then(|| format!("one host, because {}", fallback::LOCAL_SOURCE)));
        }
        let placement = Box::pin(self.place(context, bytes)).await?;
        let plan = opened(Box::pin(physical_plan(&placement.context, query)).await?)?;
        Ok(Some(match Box::pin(placement.local_reason(&plan)).await? {
            Some(reason) => format!("one host, because {reason}"),
            None => {
                let exception =
                    single_task::query_reason(self, &plan).map(|reason| format!(", but {reason}")).unwrap_or_default();
                format!("workers, partitions={}{exception}", plan.output_partitioning().partition_count())
            }
        }))
    }

    /// Reports it if this process is about to read many records of topics.
    pub(crate) fn report_topic_read(&self, records: u64) {
        if self.is_reported(records.saturating_mul(RECORD_BYTES)) {
            self.report(fallback::TOPIC_READ, fallback::TOPIC_READ);
        }
    }

    /// `None` without a cluster, where no size matters.
    async fn local_plan(&self, context: &SessionContext, query: &LogicalPlan) -> Result<Option<Plan>> {
        if self.warehouse.cluster.get().is_none() {
            return Ok(None);
        }
        opened(Box::pin(physical_plan(context, query)).await?).map(Some)
    }

    /// The [`Self::work_bytes`] of a plan that is about to run. Reports it if its large sources are not among them.
    fn measure(&self, plan: &Plan) -> u64 {
        let bytes = self.work_bytes(plan);
        if !self.is_large(bytes) && self.is_reported(local_bytes(plan)) {
            self.report(fallback::LOCAL_SOURCE, fallback::LOCAL_SOURCE);
        }
        bytes
    }

    fn is_reported(&self, bytes: u64) -> bool {
        bytes > MIN_REPORTED_BYTES && self.is_large(bytes)
    }

    /// Bytes that a plan is expected to read.
    fn work_bytes(&self, plan: &Plan) -> u64 {
        let below = || plan.children().into_iter().map(|child| self.work_bytes(child)).fold(0, u64::saturating_add);
        self.scan_bytes(plan).unwrap_or_else(below)
    }

    /// `None` unless workers may run the node as a scan. Only a shared gateway itself may read the files and databases of its users.
    fn scan_bytes(&self, node: &Plan) -> Option<u64> {
        let is_external = || scan_location(node).is_some() || is_database_scan(node);
        let is_scan = node.is::<DeltaFilesScanExec>()
            || node.is::<RowFilesScanExec>()
            || (self.warehouse.policy().has_process_rights && is_external());
        is_scan.then(|| estimated_scan_bytes(node))
    }

    fn is_large(&self, bytes: u64) -> bool {
        self.warehouse.cluster.get().is_some_and(|cluster| bytes > cluster.above_bytes)
    }

    /// A shared gateway does not take on the large queries of all its users when its cluster fails, unless they need it.
    fn needs_workers(&self) -> bool {
        self.shared_query.as_ref().is_some_and(|(context, plan)| {
            let reads_cache = plan.exists(|node| Ok(node.is::<RowFilesScanExec>())).unwrap_or(true);
            !reads_cache && !calls_python(plan) && can_travel(plan, context).unwrap_or(false)
        })
    }

    /// The outcome of work on the cluster; `None` for a failure that this process may not meet.
    fn recover<T>(&self, outcome: Result<T>, plan: Option<&Plan>) -> Result<Option<T>> {
        let reads_database =
            || plan.is_some_and(|plan| plan.exists(|node| Ok(is_database_scan(node))).unwrap_or(false));
        let error = match outcome {
            Err(error) if fallback::may_be_of_database(&error) && reads_database() => error,
            Err(error) if fallback::depends_on_place(&error) && !self.needs_workers() => {
                self.fallback().note_failure(&error);
                error
            }
            outcome => return outcome.map(Some),
        };
        self.report(error.code(), &fallback::reason(&error));
        Ok(None)
    }

    /// Says that large work runs in this process. The log has it once for each `kind`.
    pub(crate) fn report(&self, kind: &str, reason: &str) {
        let message = format!("large work runs on one host, because {reason}");
        if self.fallback().is_first_report(kind) {
            tracing::warn!("{message}");
        }
        if !self.warehouse.policy().is_single_program {
            self.warning.lock().get_or_insert(message);
        } else if let Some(action) = Action::current() {
            action.set_local_reason(reason);
        }
    }

    fn fallback(&self) -> &Fallback {
        &self.warehouse.fallback
    }
}

/// Bytes of the ranges and files that a plan reads to their end.
fn local_bytes(plan: &Plan) -> u64 {
    if plan.fetch().is_some() {
        return 0;
    }
    let own = range_bytes(plan).or_else(|| scan_location(plan).map(|_| estimated_scan_bytes(plan)));
    own.unwrap_or_else(|| plan.children().into_iter().map(local_bytes).fold(0, u64::saturating_add))
}
