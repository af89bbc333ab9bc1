//! Functions of whole rows as tables: `mapInPandas`, `mapInArrow`, `applyInPandas` and `applyInArrow`. Edge.
//!
//! Rows of a query go into a process, and others come out of it, at the same time. In a plan for one host, one process has all of them, in the
//! order of the query. On a cluster each partition has a process.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::tree_node::{Transformed, TreeNode as _};
use datafusion::error::{DataFusionError, Result as DataFusionResult};
use datafusion::execution::TaskContext;
use datafusion::logical_expr::{Expr, TableType};
use datafusion::physical_plan::stream::{RecordBatchReceiverStreamBuilder, RecordBatchStreamAdapter};
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties, SendableRecordBatchStream,
};
use futures::{StreamExt as _, TryStreamExt, stream};
use lake_engine_base::batches::{plain_columns, shaped};
use lake_engine_base::config::is_for_cluster;
use lake_engine_base::partitioning::RequestedPartitioning;
use lake_engine_base::wire_node::{Expressions, WireNode, only_input, properties};
use lake_engine_base::{EngineError, Result, plan_methods};
use lake_macros::async_impl;
use prost::Message as _;
use tokio::sync::mpsc::Sender;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use super::process::{encoded, write};
use super::ready::{Ready, Wire, damaged};
use super::{Pool, Task};
use crate::{spilling_joins, spilling_sorts, yielding};

const NAME: &str = "PythonMapExec";
/// Batches that wait for their reader.
const WAITING: usize = 2;

/// What a function gives for the rows of `input`, as a table.
pub fn table(
    input: Arc<dyn TableProvider>,
    function: Ready,
    partitioning: RequestedPartitioning,
) -> Arc<dyn TableProvider> {
    Arc::new(Table { input, function: Arc::new(function), partitioning })
}

/// Whether [`table`] has made it.
pub fn is_table(rows: &dyn TableProvider) -> bool {
    rows.is::<Table>()
}

#[derive(Debug)]
struct Table {
    input: Arc<dyn TableProvider>,
    function: Arc<Ready>,
    partitioning: RequestedPartitioning,
}

#[async_impl]
impl TableProvider for Table {
    fn schema(&self) -> SchemaRef {
        self.function.columns.clone()
    }

    /// As with a view, a second scan may give other rows.
    fn table_type(&self) -> TableType {
        TableType::View
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        _: &[Expr],
        _: Option<usize>,
    ) -> DataFusionResult<Arc<dyn ExecutionPlan>> {
        let input = self.input.scan(session, None, &[], None).await?;
        // A session for one core also serves row ids, which need the rows in their order.
        let input = match is_for_cluster(session.config()) && session.config().target_partitions() > 1 {
            true => self.partitioning.apply(input, session.config().target_partitions())?,
            false => RequestedPartitioning::AtMost(1).apply(input, 1)?,
        };
        let projection = projection.cloned().unwrap_or_else(|| (0..self.function.columns.fields().len()).collect());
        Ok(Arc::new(PythonMapExec::closed(self.function.clone(), projection, input)?))
    }
}

/// Gives each partition of its input to a process.
///
/// While the query above it is planned it is closed, and looks like a leaf: the optimizer would take the order out of its input,
/// which is planned already. A plan travels when it is [`opened`].
#[derive(Debug, Clone)]
pub struct PythonMapExec {
    pub(super) function: Arc<Ready>,
    /// Of the function's columns.
    projection: Vec<usize>,
    input: Arc<dyn ExecutionPlan>,
    is_open: bool,
    /// One for each partition that may run at once.
    permits: Arc<Semaphore>,
    properties: Arc<PlanProperties>,
}

/// A [`PythonMapExec`] in a plan.
#[derive(Clone, PartialEq, prost::Message)]
struct WireMap {
    #[prost(message, optional, tag = "1")]
    function: Option<Wire>,
    #[prost(uint64, repeated, tag = "2")]
    projection: Vec<u64>,
}

impl PythonMapExec {
    /// The node in these bytes, open. Without a `task` it can only be planned.
    ///
    /// # Errors
    /// As [`WireNode::from_bytes`].
    pub fn of_task(bytes: &[u8], inputs: &[Arc<dyn ExecutionPlan>], task: Option<&Task>) -> DataFusionResult<Self> {
        let wire = WireMap::decode(bytes).map_err(damaged)?;
        let projection = wire.projection.iter().map(|at| usize::try_from(*at).unwrap_or(usize::MAX)).collect();
        let function = Arc::new(Ready::from_wire(wire.function, task)?);
        Ok(Self { is_open: true, ..Self::closed(function, projection, only_input(NAME, inputs)?)? })
    }

    /// What the function reads, also while the node is closed.
    pub const fn input(&self) -> &Arc<dyn ExecutionPlan> {
        &self.input
    }

    /// The same over another plan with the same rows.
    #[must_use]
    pub fn with_input(&self, input: Arc<dyn ExecutionPlan>) -> Self {
        Self { input, ..self.clone() }
    }

    fn closed(function: Arc<Ready>, projection: Vec<usize>, input: Arc<dyn ExecutionPlan>) -> DataFusionResult<Self> {
        let properties = Arc::new(properties(Arc::new(function.columns.project(&projection)?), &input));
        let permits = Arc::new(Semaphore::new(function.pool.as_ref().map_or(1, Pool::partitions_at_once)));
        Ok(Self { function, projection, input, is_open: false, permits, properties })
    }
}

/// The plan with the inputs of its functions of rows as parts of it, so that they travel and are cut into stages. It must not be
/// optimized again.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub fn opened(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    let opened = plan.transform_down(|node| {
        let Some(closed) = node.downcast_ref::<PythonMapExec>() else { return Ok(Transformed::no(node)) };
        let open: Arc<dyn ExecutionPlan> = Arc::new(PythonMapExec { is_open: true, ..closed.clone() });
        Ok(Transformed::yes(open))
    })?;
    Ok(opened.data)
}

impl DisplayAs for PythonMapExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{NAME}: function={}", self.function.name)
    }
}

impl ExecutionPlan for PythonMapExec {
    plan_methods!(no_expressions);

    fn name(&self) -> &'static str {
        NAME
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        if self.is_open { vec![&self.input] } else { Vec::new() }
    }

    fn with_new_children(
        self: Arc<Self>,
        children: Vec<Arc<dyn ExecutionPlan>>,
    ) -> DataFusionResult<Arc<dyn ExecutionPlan>> {
        if !self.is_open {
            return Ok(self);
        }
        let input = only_input(NAME, &children)?;
        Ok(Arc::new(Self { properties: Arc::new(properties(self.schema(), &input)), input, ..Self::clone(&self) }))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> DataFusionResult<SendableRecordBatchStream> {
        // No pass over the plan has seen the input of a closed node. Several partitions must share one input.
        let input = if self.is_open || self.properties.partitioning.partition_count() > 1 {
            self.input.clone()
        } else {
            spilling_joins::put(yielding::put(spilling_sorts::put(self.input.clone())?)?)?
        };
        let (function, permits) = (self.function.clone(), self.permits.clone());
        let start = async move {
            let permit = permits.acquire_owned().await.map_err(|error| EngineError::internal(error.to_string()))?;
            Ok::<_, DataFusionError>(through(function, partition, input.execute(partition, context)?, permit))
        };
        let rows = stream::once(start).try_flatten();
        let projection = self.projection.clone();
        let rows = rows.map(move |batch| -> DataFusionResult<RecordBatch> { Ok(batch?.project(&projection)?) });
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), rows)))
    }
}

impl WireNode for PythonMapExec {
    const KIND: u8 = 8;

    fn to_bytes(&self, _: &Expressions<'_>) -> DataFusionResult<Vec<u8>> {
        let projection = self.projection.iter().map(|at| u64::try_from(*at).unwrap_or(u64::MAX)).collect();
        Ok(WireMap { function: Some(self.function.to_wire()?), projection }.encode_to_vec())
    }

    fn from_bytes(bytes: &[u8], inputs: &[Arc<dyn ExecutionPlan>], _: &Expressions<'_>) -> DataFusionResult<Self> {
        Self::of_task(bytes, inputs, None)
    }
}

/// What a function gives for these rows. Dropping it ends the process.
fn through(
    function: Arc<Ready>,
    partition: usize,
    rows: SendableRecordBatchStream,
    permit: OwnedSemaphorePermit,
) -> SendableRecordBatchStream {
    let mut builder = RecordBatchReceiverStreamBuilder::new(function.columns.clone(), WAITING);
    let sender = builder.tx();
    builder.spawn(async move {
        let _permit = permit;
        run(&function, partition, rows, sender).await
    });
    builder.build()
}

/// An error of `rows` keeps its type, by which the scheduler learns which input to make again.
async fn run(
    function: &Ready,
    partition: usize,
    mut rows: SendableRecordBatchStream,
    sender: Sender<DataFusionResult<RecordBatch>>,
) -> DataFusionResult<()> {
    let mut process = function.process(partition).await?;
    // A process learns such a function for one run: its rows follow at once.
    process.functions.remove(&function.id);
    let limit = function.longest_call();
    let columns = plain_columns(&rows.schema());
    // The function waits for them, too.
    let others = AtomicUsize::new(0);
    let is_whole = {
        let (input, output) = process.ends();
        let feed = async {
            while let Some(batch) = waited_for(&others, rows.next()).await {
                let body = encoded(&shaped(&batch?, &columns)?)?;
                let written = within(limit, &others, write(input, b'B', &body)).await;
                if written.ok_or_else(|| function.too_long())?.is_err() {
                    return Ok(false);
                }
            }
            Ok::<_, DataFusionError>(write(input, b'E', &[]).await.is_ok())
        };
        let drain = async {
            loop {
                let answer =
                    within(limit, &others, function.answer(output)).await.ok_or_else(|| function.too_long())?;
                let Some(batch) = answer? else { return Ok::<_, EngineError>(true) };
                if waited_for(&others, sender.send(Ok(batch))).await.is_err() {
                    return Ok(false);
                }
            }
        };
        tokio::pin!(feed, drain);
        tokio::select! {
            biased;
            // The function did not want all rows.
            ended = &mut drain => ended.map(|_| false)?,
            // Why it did not take them stands in its answer.
            fed = &mut feed => { let is_fed = fed?; drain.as_mut().await? && is_fed }
        }
    };
    if is_whole {
        function.give_back(process);
    }
    Ok(())
}

/// Waits for others than the function.
async fn waited_for<T>(others: &AtomicUsize, work: impl Future<Output = T>) -> T {
    others.fetch_add(1, Ordering::Relaxed);
    let done = work.await;
    others.fetch_sub(1, Ordering::Relaxed);
    done
}

/// `None` when the function takes longer than `limit`, while no others are waited for.
async fn within<T>(limit: Duration, others: &AtomicUsize, work: impl Future<Output = T>) -> Option<T> {
    tokio::pin!(work);
    loop {
        match timeout(limit, &mut work).await {
            Ok(done) => return Some(done),
            Err(_) if others.load(Ordering::Relaxed) > 0 => {}
            Err(_) => return None,
        }
    }
}
