//! The plan node that reads pieces of a relation in a task. Edge.

use std::fmt;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use ballista_core::config::BallistaConfig;
use datafusion::common::Statistics;
use datafusion::common::stats::Precision;
use datafusion::error::Result as PlanResult;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::metrics::{BaselineMetrics, Count, ExecutionPlanMetricsSet, MetricBuilder, MetricsSet};
use datafusion::physical_plan::statistics::StatisticsArgs;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use datafusion::prelude::SessionConfig;
use futures::TryStreamExt;
use futures::stream::BoxStream;
use lake_engine_base::wire_node::{Expressions, WireNode, only_input, over_one_input, properties};
use lake_engine_base::{EngineError, Result, flow, worklist};
use lake_engine_stores::Stores;
use lake_job::ConnectionProfile;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::ranges::Piece;

/// The columns of a scan at one kind of server, and how they are fetched. It holds no secret.
pub trait Driver: fmt::Debug + Clone + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// As [`WireNode::KIND`].
    const KIND: u8;
    /// Of the node, in plans.
    const NAME: &'static str;

    /// The columns that are read.
    fn schema(&self) -> SchemaRef;

    /// The rows of the pieces, one piece after the other, over one connection.
    fn read(task: ScanTask<Self>) -> BoxStream<'static, Result<RecordBatch>>;
}

/// All that a task needs to know, except its pieces.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ScanSpec<D> {
    /// What is asked of any server.
    #[serde(flatten)]
    pub query: Query,
    /// What is particular to this kind of server.
    #[serde(flatten)]
    pub driver: D,
}

/// The relation of a scan, and which of its rows are wanted.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Query {
    /// The source's name in job.toml, for messages.
    pub source: String,
    /// The name of the connection.
    pub connection: String,
    /// FROM item with alias `src`.
    pub from: String,
    /// Boolean SQL that may keep more rows than the query wants, never fewer.
    pub filter: Option<String>,
    /// Rows of each piece at most.
    pub limit: Option<u64>,
    /// A snapshot decides about its rows alone: not so for views and queries, which may call functions that answer
    /// differently each time, and for tables that are elsewhere.
    pub is_stored: bool,
    /// Estimated rows of all pieces, before the filter.
    pub rows: u64,
    /// Estimated bytes of all pieces.
    pub bytes: u64,
}

impl Query {
    /// The statement that selects these expressions from a piece.
    pub fn select(&self, columns: &[String], piece: &Piece) -> String {
        let conditions: Vec<&str> = piece.condition.iter().chain(&self.filter).map(String::as_str).collect();
        let mut select = format!("SELECT {} FROM {}", columns.join(", "), self.from);
        if !conditions.is_empty() {
            select.push_str(" WHERE ");
            select.push_str(&conditions.join(" AND "));
        }
        if let Some(limit) = self.limit {
            select.push_str(&format!(" LIMIT {limit}"));
        }
        select
    }
}

/// One partition of a scan.
pub struct ScanTask<D> {
    /// They have the connection.
    pub stores: Arc<Stores>,
    /// What is read.
    pub spec: Arc<ScanSpec<D>>,
    /// Which parts of it.
    pub pieces: Pieces,
    /// Of a full batch.
    pub batch_rows: usize,
    /// The metric of the bytes that the server has sent.
    pub bytes: Count,
}

/// The work list of a partition.
pub struct Pieces {
    lists: SendableRecordBatchStream,
    waiting: std::vec::IntoIter<Piece>,
}

impl Pieces {
    /// `None` after the last one.
    ///
    /// # Errors
    /// `internal` for a list that does not decode.
    pub async fn next(&mut self) -> Result<Option<Piece>> {
        loop {
            if let Some(piece) = self.waiting.next() {
                return Ok(Some(piece));
            }
            let Some(batch) = self.lists.try_next().await? else { return Ok(None) };
            self.waiting = worklist::pieces(&batch)?.into_iter();
        }
    }
}

/// Reads pieces of a relation. Its child is a work list of key or page ranges; each partition takes one connection.
#[derive(Debug, Clone)]
pub struct DatabaseScanExec<D> {
    spec: Arc<ScanSpec<D>>,
    input: Arc<dyn ExecutionPlan>,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
    /// What has the connection; `None` = what the session of the task has.
    stores: Option<Arc<Stores>>,
}

impl<D: Driver> DatabaseScanExec<D> {
    /// `stores` have the connection, if the sessions of tasks do not.
    ///
    /// # Errors
    /// `internal` for pieces that do not encode.
    pub fn new(
        spec: ScanSpec<D>,
        pieces: Vec<Piece>,
        config: &SessionConfig,
        stores: Option<Arc<Stores>>,
    ) -> Result<Self> {
        // Tasks of a cluster run as cores are free. In this process all partitions of a plan run at once, and each takes
        // one of the server's connections.
        let is_for_tasks = config.options().extensions.get::<BallistaConfig>().is_some();
        let at_once = if is_for_tasks { pieces.len() } else { config.target_partitions() };
        Ok(Self::over(Arc::new(spec), worklist::leaf(&worklist::pack(pieces, at_once, |_| 1))?, stores))
    }

    /// If the scan has a connection of its own: that, and a scan that finds it under `name` in the stores of its task.
    pub fn detach_connection(&self, name: &str) -> Option<(ConnectionProfile, Self)> {
        let profile = self.stores.as_ref()?.profiles().connections.get(&self.spec.query.connection)?.clone();
        let mut spec = ScanSpec::clone(&self.spec);
        name.clone_into(&mut spec.query.connection);
        Some((profile, Self::over(Arc::new(spec), self.input.clone(), None)))
    }

    /// Whether a piece gives the same rows each time it is read, in whatever order.
    pub fn is_repeatable(&self) -> bool {
        self.spec.query.is_stored && self.spec.query.limit.is_none()
    }

    fn over(spec: Arc<ScanSpec<D>>, input: Arc<dyn ExecutionPlan>, stores: Option<Arc<Stores>>) -> Self {
        let properties = Arc::new(properties(spec.driver.schema(), &input));
        Self { spec, input, properties, metrics: ExecutionPlanMetricsSet::new(), stores }
    }
}

impl<D: Driver> DisplayAs for DatabaseScanExec<D> {
    fn fmt_as(&self, _format: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (query, schema) = (&self.spec.query, self.schema());
        let columns: Vec<&str> = schema.fields().iter().map(|field| field.name().as_str()).collect();
        write!(f, "{}: source={}, columns=[{}]", D::NAME, query.source, columns.join(", "))?;
        if let Some(filter) = &query.filter {
            write!(f, ", filter={filter}")?;
        }
        if let Some(limit) = query.limit {
            write!(f, ", limit={limit}")?;
        }
        Ok(())
    }
}

impl<D: Driver> ExecutionPlan for DatabaseScanExec<D> {
    over_one_input!(D::NAME);

    fn with_new_children(self: Arc<Self>, children: Vec<Arc<dyn ExecutionPlan>>) -> PlanResult<Arc<dyn ExecutionPlan>> {
        // The work list decides the number of partitions, so the properties are made anew.
        Ok(Arc::new(Self::over(Arc::clone(&self.spec), only_input(D::NAME, &children)?, self.stores.clone())))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> PlanResult<SendableRecordBatchStream> {
        let task = ScanTask {
            stores: self.stores.clone().map_or_else(|| Stores::of(&context), Ok)?,
            spec: Arc::clone(&self.spec),
            pieces: Pieces {
                lists: self.input.execute(partition, Arc::clone(&context))?,
                waiting: Vec::new().into_iter(),
            },
            batch_rows: context.session_config().batch_size(),
            bytes: MetricBuilder::new(&self.metrics).counter(flow::READ_BYTES, partition),
        };
        let source = format!("source '{}'", self.spec.query.source);
        let batches = D::read(task).map_err(move |error| error.within(&source).into());
        let batches = RecordBatchStreamAdapter::new(self.schema(), batches);
        Ok(flow::metered(Box::pin(batches), BaselineMetrics::new(&self.metrics, partition)))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }

    fn statistics_from_inputs(
        &self,
        _input_stats: &[Arc<Statistics>],
        args: &StatisticsArgs,
    ) -> PlanResult<Arc<Statistics>> {
        let parts = match args.partition() {
            Some(_) => self.properties.partitioning.partition_count().max(1),
            None => 1,
        };
        let count = |number: u64| Precision::Inexact(usize::try_from(number).unwrap_or(usize::MAX) / parts);
        let mut statistics = Statistics::new_unknown(&self.schema());
        statistics.num_rows = count(self.spec.query.rows);
        statistics.total_byte_size = count(self.spec.query.bytes);
        Ok(Arc::new(statistics))
    }
}

impl<D: Driver> WireNode for DatabaseScanExec<D> {
    const KIND: u8 = D::KIND;

    fn to_bytes(&self, _expressions: &Expressions<'_>) -> PlanResult<Vec<u8>> {
        if self.stores.is_some() {
            return Err(EngineError::internal("a connection that only this process has does not travel").into());
        }
        Ok(serde_json::to_vec(self.spec.as_ref()).map_err(|error| EngineError::internal(error.to_string()))?)
    }

    fn from_bytes(bytes: &[u8], inputs: &[Arc<dyn ExecutionPlan>], _expressions: &Expressions<'_>) -> PlanResult<Self> {
        let spec = serde_json::from_slice(bytes)
            .map_err(|error| EngineError::internal(format!("{} does not decode: {error}", D::NAME)))?;
        Ok(Self::over(Arc::new(spec), only_input(D::NAME, inputs)?, None))
    }
}
