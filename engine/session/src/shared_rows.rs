//! The operator that computes rows once for several readers. Edge: it keeps them in a spill file.
//!
//! The readers must be in one process, so a cluster runs their query as one task.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, OnceLock};

use arrow::array::RecordBatch;
use datafusion::common::internal_datafusion_err;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::error::{DataFusionError, Result, SharedResult};
use datafusion::execution::{SendableRecordBatchStream, SpillFile, TaskContext};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::metrics::{ExecutionPlanMetricsSet, SpillMetrics};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, Partitioning, PlanProperties, SpillManager, execute_stream,
};
use futures::future::{BoxFuture, Shared};
use futures::{FutureExt, StreamExt, TryFutureExt, TryStreamExt, stream};
use lake_engine_base::batches::shaped;
use lake_engine_base::wire_node::{Expressions, WireNode, only_input, properties};
use lake_engine_operators::python::PythonMapExec;
use lake_engine_unnest::shared_rows::SharedId;

use crate::security_barrier::SecurityBarrierExec;

const NAME: &str = "SharedRowsExec";
/// Rows up to this size stay in memory, where no pool counts them.
const MAX_MEMORY_BYTES: usize = 1 << 20;

type Plan = Arc<dyn ExecutionPlan>;
/// Any reader drives the future, because the one that began it may not be polled again.
type Slot = Arc<OnceLock<Shared<BoxFuture<'static, SharedResult<Arc<StoredRows>>>>>>;

/// Whether the plan is right only in one process.
pub fn has_shared_rows(plan: &Arc<dyn ExecutionPlan>) -> bool {
    plan.is::<SharedRowsExec>() || plan.children().into_iter().any(has_shared_rows)
}

/// Connects the readers of each id for one run of the plan, and opens them. Security barriers are opened in the same walk, because
/// either may hide the other.
pub(crate) fn link(plan: Plan) -> Result<Plan> {
    let mut slots: BTreeMap<SharedId, Slot> = BTreeMap::new();
    let linked = plan.transform_down(|node| {
        if let Some(barrier) = node.downcast_ref::<SecurityBarrierExec>() {
            return Ok(Transformed::yes(barrier.opened()));
        }
        if let Some(python) = node.downcast_ref::<PythonMapExec>().filter(|_| node.children().is_empty()) {
            return Ok(Transformed::yes(Arc::new(python.with_input(link(python.input().clone())?)) as Plan));
        }
        let Some(reader) = node.downcast_ref::<SharedRowsExec>() else { return Ok(Transformed::no(node)) };
        let slot = slots.entry(reader.id).or_default().clone();
        Ok(Transformed::yes(Arc::new(SharedRowsExec { slot, is_open: true, ..reader.clone() }) as Plan))
    });
    linked.data()
}

/// For a finished plan that becomes a part of another.
///
/// # Errors
/// Those of nodes that are rebuilt over other inputs.
pub fn close(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    let closed = plan.transform_down(|node| {
        if let Some(barrier) = node.downcast_ref::<SecurityBarrierExec>() {
            return Ok(Transformed::yes(barrier.closed()));
        }
        let Some(reader) = node.downcast_ref::<SharedRowsExec>() else { return Ok(Transformed::no(node)) };
        Ok(Transformed::yes(Arc::new(SharedRowsExec { is_open: false, ..reader.clone() }) as Plan))
    });
    closed.data()
}

/// One reader, with one partition.
#[derive(Clone)]
pub(crate) struct SharedRowsExec {
    id: SharedId,
    input: Plan,
    slot: Slot,
    /// A closed one looks like a leaf, because the optimizer would take the order out of its input.
    is_open: bool,
    properties: Arc<PlanProperties>,
}

impl SharedRowsExec {
    pub(crate) fn new(id: SharedId, input: Plan) -> Self {
        let properties = properties(input.schema(), &input).with_partitioning(Partitioning::UnknownPartitioning(1));
        Self { id, input, slot: Slot::default(), is_open: false, properties: Arc::new(properties) }
    }
}

impl fmt::Debug for SharedRowsExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{NAME}: id={}", self.id.0)
    }
}

impl DisplayAs for SharedRowsExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl ExecutionPlan for SharedRowsExec {
    fn name(&self) -> &'static str {
        NAME
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Plan> {
        if self.is_open { vec![&self.input] } else { Vec::new() }
    }

    fn apply_expressions(
        &self,
        _: &mut dyn FnMut(&PhysicalExprRef) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        Ok(TreeNodeRecursion::Continue)
    }

    fn with_new_children(self: Arc<Self>, mut children: Vec<Plan>) -> Result<Plan> {
        let Some(input) = children.pop() else { return Ok(self) };
        Ok(Arc::new(Self { input, ..Self::clone(&self) }))
    }

    fn execute(&self, _: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let stored =
            self.slot.get_or_init(|| store(self.input.clone(), context).map_err(Arc::new).boxed().shared()).clone();
        let rows = async move {
            let stored = stored.await.map_err(DataFusionError::Shared)?;
            let rest = stored.rest.clone().map(|file| stored.spills.read_spill_as_stream(file, None));
            let first = stream::iter(stored.first.clone()).map(Result::<RecordBatch>::Ok);
            Ok::<_, DataFusionError>(first.chain(stream::iter(rest).try_flatten()).boxed())
        };
        let schema = self.schema();
        let rows = rows.try_flatten_stream().map(move |batch| -> Result<RecordBatch> { Ok(shaped(&batch?, &schema)?) });
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), rows)))
    }
}

impl WireNode for SharedRowsExec {
    const KIND: u8 = 21;

    fn to_bytes(&self, _: &Expressions<'_>) -> Result<Vec<u8>> {
        Ok(self.id.0.to_le_bytes().to_vec())
    }

    fn from_bytes(bytes: &[u8], inputs: &[Plan], _: &Expressions<'_>) -> Result<Self> {
        let id = <[u8; 8]>::try_from(bytes).map_err(|_| internal_datafusion_err!("shared rows have no id"))?;
        let reader = Self::new(SharedId(u64::from_le_bytes(id)), only_input(NAME, inputs)?);
        Ok(Self { is_open: true, ..reader })
    }
}

struct StoredRows {
    first: Vec<RecordBatch>,
    rest: Option<Arc<dyn SpillFile>>,
    spills: SpillManager,
}

async fn store(input: Plan, context: Arc<TaskContext>) -> Result<Arc<StoredRows>> {
    let (schema, metrics) = (input.schema(), SpillMetrics::new(&ExecutionPlanMetricsSet::new(), 0));
    let spills = SpillManager::new(context.runtime_env(), metrics, schema.clone());
    let (mut rows, mut first, mut bytes) = (execute_stream(input, context)?, Vec::new(), 0);
    while bytes <= MAX_MEMORY_BYTES {
        let Some(batch) = rows.try_next().await? else { return Ok(Arc::new(StoredRows { first, rest: None, spills })) };
        bytes += batch.get_array_memory_size();
        first.push(batch);
    }
    let mut file = spills.create_in_progress_file("rows that a query reads twice")?;
    while let Some(batch) = rows.try_next().await? {
        file.append_batch(&shaped(&batch, &schema)?)?;
    }
    Ok(Arc::new(StoredRows { first, rest: file.finish()?, spills }))
}
