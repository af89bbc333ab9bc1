//! What spilling aggregations and windows have in common: their node, their memory and their files. Edge.

mod key_changes;

use std::sync::Arc;
use std::{fmt, iter};

use arrow::array::{ArrayRef, RecordBatch};
use arrow::datatypes::SchemaRef;
use datafusion::common::runtime::SpawnedTask;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryLimit, MemoryReservation};
use datafusion::execution::{SendableRecordBatchStream, SpillFile, TaskContext};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::metrics::{
    BaselineMetrics, ExecutionPlanMetricsSet, MetricsSet, RecordOutput, SpillMetrics, Time,
};
use datafusion::physical_plan::{
    ChildrenPropertiesMode, DisplayAs, DisplayFormatType, ExecutionPlan, ReplaceChildrenOptions,
};
use futures::TryStreamExt;
use futures::stream::BoxStream;
use lake_engine_base::large_values::batch_bytes;
use lake_engine_base::switches::Switches;
use lake_engine_base::{memory, plan_methods};
use lake_kernels::views::compact;

pub(crate) use self::key_changes::KeyChanges;
use crate::spill_files::{SpilledRows, guaranteed_bytes, with_schema};
use crate::yielding::time_sliced;

pub(crate) type Plan = Arc<dyn ExecutionPlan>;
pub(crate) type Batches = BoxStream<'static, Result<RecordBatch>>;
/// Computes one partition of a node from the rows of its input.
pub(crate) type Operator = fn(&Plan, SendableRecordBatchStream, Resources) -> Result<Batches>;

/// Less is not worth a file.
const MIN_SPILL_BYTES: usize = 32 << 10;

/// To all that look at the plan it is `node` itself, which has one input.
#[derive(Debug)]
pub(crate) struct SpillingExec {
    node: Plan,
    /// `None` for a node that runs itself.
    choose: fn(&Plan) -> Option<Operator>,
    operator: Operator,
    metrics: ExecutionPlanMetricsSet,
}

impl SpillingExec {
    pub(crate) fn wrap(node: &Plan, choose: fn(&Plan) -> Option<Operator>) -> Option<Plan> {
        let operator = choose(node).filter(|_| node.downcast_delegate().is_none())?;
        Some(Arc::new(Self { node: Arc::clone(node), choose, operator, metrics: ExecutionPlanMetricsSet::new() }))
    }
}

impl DisplayAs for SpillingExec {
    fn fmt_as(&self, kind: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.node.fmt_as(kind, f)
    }
}

impl ExecutionPlan for SpillingExec {
    plan_methods!(node: name, properties, children, apply_expressions);

    fn downcast_delegate(&self) -> Option<&dyn ExecutionPlan> {
        Some(self.node.as_ref())
    }

    fn replace_children(self: Arc<Self>, children: Vec<Plan>, options: ReplaceChildrenOptions) -> Result<Plan> {
        let node = Arc::clone(&self.node).replace_children(children, options)?;
        Ok(Self::wrap(&node, self.choose).unwrap_or(node))
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Plan>) -> Result<Plan> {
        self.replace_children(children, ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let Some(input) = self.node.children().pop() else { return self.node.execute(partition, context) };
        let input = time_sliced(input.execute(partition, Arc::clone(&context))?);
        let baseline = BaselineMetrics::new(&self.metrics, partition);
        let resources = Resources {
            consumer: format!("{}[{partition}]", self.name()),
            context,
            spilled: SpillMetrics::new(&self.metrics, partition),
            time: baseline.elapsed_compute().clone(),
        };
        let rows = (self.operator)(&self.node, input, resources)?;
        Ok(time_sliced(with_schema(self.schema(), rows.map_ok(move |batch| batch.record_output(&baseline)))))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}

/// What one partition of an operator works with.
#[derive(Clone)]
pub(crate) struct Resources {
    consumer: String,
    pub(crate) context: Arc<TaskContext>,
    spilled: SpillMetrics,
    pub(crate) time: Time,
}

impl Resources {
    pub(crate) fn spillable(&self) -> MemoryReservation {
        MemoryConsumer::new(self.consumer.as_str()).with_can_spill(true).register(self.context.memory_pool())
    }

    /// It may take all that is free, and not only a fair share.
    pub(crate) fn unspillable(&self) -> MemoryReservation {
        MemoryConsumer::new(self.consumer.as_str()).register(self.context.memory_pool())
    }

    /// A small reservation is never refused, so the operator makes progress.
    pub(crate) fn reserve(&self, memory: &MemoryReservation, bytes: usize) -> Result<()> {
        if bytes > guaranteed_bytes(&self.context).max(MIN_SPILL_BYTES) {
            return memory.try_resize(bytes);
        }
        memory.resize(bytes);
        Ok(())
    }

    /// For what cannot spill. A sort below may have reserved the whole pool, and gives nothing back before its last row. So up to
    /// the size of the pool, the limit of the process decides, if there is one.
    pub(crate) fn require(&self, reservation: &MemoryReservation, bytes: usize) -> Result<()> {
        let Err(refusal) = self.reserve(reservation, bytes) else { return Ok(()) };
        let fits_alone =
            matches!(self.context.memory_pool().memory_limit(), MemoryLimit::Finite(limit) if bytes <= limit);
        if !fits_alone
            || memory::usage().limit_bytes == 0
            || !memory::has_room(bytes.saturating_sub(reservation.size()))
        {
            return Err(refusal);
        }
        reservation.resize(bytes);
        Ok(())
    }

    pub(crate) fn batch_rows(&self) -> usize {
        self.context.session_config().batch_size().max(1)
    }

    pub(crate) fn create_file(&self, schema: SchemaRef) -> Result<SpillWriter> {
        let rows = SpilledRows::new(&self.context, &self.spilled, schema);
        let mut file = rows.manager().create_in_progress_file(&self.consumer)?;
        let append = move |batch: Option<RecordBatch>| match batch {
            Some(batch) => file.append_batch(&batch).map(|_| None),
            None => file.finish(),
        };
        Ok(SpillWriter { rows, append: Box::new(append) })
    }
}

/// DataFusion does not export the type of an open file. `None` closes it.
type Append = Box<dyn FnMut(Option<RecordBatch>) -> Result<Option<Arc<dyn SpillFile>>> + Send>;

pub(crate) struct SpillWriter {
    rows: SpilledRows,
    append: Append,
}

impl SpillWriter {
    pub(crate) fn write(&mut self, batch: &RecordBatch) -> Result<()> {
        self.rows.rows += batch.num_rows();
        (self.append)(Some(compact(batch)?)).map(drop)
    }

    pub(crate) fn finish(mut self) -> Result<SpilledRows> {
        self.rows.files.extend((self.append)(None)?);
        Ok(self.rows)
    }
}

/// The rows in their order. Only a slice of one row has more than `max_bytes`.
pub(crate) fn slices(batch: RecordBatch, max_rows: usize, max_bytes: usize) -> impl Iterator<Item = RecordBatch> {
    let (mut start, mut rows) = (0, max_rows);
    iter::from_fn(move || {
        rows = rows.saturating_mul(2).min(max_rows).min(batch.num_rows() - start);
        while rows > 1 && batch_bytes(&batch, start..start + rows) > max_bytes {
            rows /= 2;
        }
        start += rows;
        (rows > 0).then(|| batch.slice(start - rows, rows))
    })
}

pub(crate) fn evaluate(expressions: &[PhysicalExprRef], batch: &RecordBatch) -> Result<Vec<ArrayRef>> {
    expressions.iter().map(|expression| expression.evaluate(batch)?.into_array(batch.num_rows())).collect()
}

/// For one long call that cannot yield. It runs to its end even when the query is dropped.
pub(crate) async fn offload<T: Send + 'static>(work: impl FnOnce() -> Result<T> + Send + 'static) -> Result<T> {
    let joined = SpawnedTask::spawn_blocking(work).join_unwind().await;
    joined.map_err(|error| DataFusionError::ExecutionJoin(Box::new(error)))?
}

/// Whether the query runs without fast paths.
pub(crate) fn is_plain(context: &TaskContext) -> bool {
    Switches::of(context.session_config().options()).plain
}
