//! Gives the rows of a plan partition by partition, as Spark's `collect()` does. Edge.
//!
//! Programs collect labels and predictions with two queries, and pair them by position. No partition waits for its turn, because
//! an earlier one may need what it holds, such as a Python process. Its batches wait instead. Small joins, sorts and aggregations run
//! in one partition, because rows leave a shuffle as they arrive.

mod ordered_coalesce;

use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch};
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::functions_table::generate_series::GenericSeriesState;
use datafusion::physical_plan::memory::LazyMemoryExec;
use datafusion::physical_plan::stream::{RecordBatchReceiverStream, RecordBatchStreamAdapter};
use datafusion::physical_plan::{
    ExecutionPlan, ExecutionPlanProperties as _, Partitioning, SendableRecordBatchStream, execute_stream,
};
use datafusion::prelude::{SessionConfig, SessionContext};
use futures::{StreamExt as _, stream};
use lake_engine_base::switches::Switches;

pub use self::ordered_coalesce::coalesce_in_order;
use crate::join_order::sizes::{estimated_join_pairs, estimated_scan_bytes};
use crate::scan_location::scan_location;

/// Of the batches that wait, which no pool counts. From then on, rows come as they are computed.
const MAX_WAITING_BYTES: usize = 128 << 20;
/// A query that reads more needs its cores.
const MAX_SERIAL_BYTES: u64 = 8 << 20;
/// A sort of more bytes merges runs, which puts equal keys into another order for wide rows than for narrow ones.
const MAX_SORT_RUN_BYTES: usize = 64 << 20;

/// Marks the configuration of [`serial`].
struct Serial;

/// Whether one core is enough for the plan.
pub fn is_small(plan: &Arc<dyn ExecutionPlan>) -> bool {
    input_bytes(plan) <= MAX_SERIAL_BYTES && estimated_join_pairs(plan) == 0
}

fn input_bytes(plan: &Arc<dyn ExecutionPlan>) -> u64 {
    if let Some(bytes) = range_bytes(plan) {
        return bytes;
    }
    if scan_location(plan).is_some() || plan.children().is_empty() {
        return estimated_scan_bytes(plan);
    }
    plan.children().into_iter().map(input_bytes).fold(0, u64::saturating_add)
}

/// The size of a `range()`, which has no statistics.
pub fn range_bytes(plan: &Arc<dyn ExecutionPlan>) -> Option<u64> {
    let generator = plan.downcast_ref::<LazyMemoryExec>()?.generators().first()?.read();
    let range = generator.as_any().downcast_ref::<GenericSeriesState<i64>>()?;
    let rows = range.end().abs_diff(*range.start()).checked_div(range.step().unsigned_abs())?;
    Some(rows.saturating_mul(8))
}

/// Whether its rows have a repeatable order only in a [`serial`] session.
///
/// A window, as that of `randomSplit`, sorts its partitions, and so has a repeatable order on any number of cores.
pub fn mixes_rows(plan: &Arc<dyn ExecutionPlan>) -> bool {
    let is_shuffled = |input: &Arc<dyn ExecutionPlan>| matches!(input.output_partitioning(), Partitioning::Hash(..));
    plan.name().contains("Join")
        || (plan.name().contains("Aggregate") && plan.children().into_iter().any(is_shuffled))
        || plan.children().into_iter().any(mixes_rows)
}

/// The session with one partition, and without the choices of joins and aggregations that depend on the selected columns.
pub fn serial(context: &SessionContext) -> SessionContext {
    let mut state = context.state();
    state.config_mut().set_extension(Arc::new(Serial));
    let options = state.config_mut().options_mut();
    options.execution.target_partitions = 1;
    options.execution.sort_in_place_threshold_bytes = MAX_SORT_RUN_BYTES;
    options.optimizer.join_reordering = false;
    let switches = Switches { early_keys: false, quick_aggregates: false, ..Switches::of(options) };
    options.extensions.insert(switches);
    let context = SessionContext::new_with_state(state);
    context.remove_optimizer_rule("eliminate_join");
    context
}

pub fn is_serial(config: &SessionConfig) -> bool {
    config.get_extension::<Serial>().is_some()
}

pub fn execute_in_order(plan: Arc<dyn ExecutionPlan>, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
    let count = plan.output_partitioning().partition_count();
    if count < 2 {
        return execute_stream(plan, context);
    }
    let mut partitions = Vec::with_capacity(count);
    for partition in 0..count {
        let rows = in_own_task(plan.execute(partition, context.clone())?);
        partitions.push(rows.map(Some).chain(stream::iter([None])).map(move |batch| (partition, batch)).boxed());
    }
    let mut buffer =
        ReorderBuffer { waiting: vec![Vec::new(); count], has_ended: vec![false; count], current: 0, bytes: 0 };
    let ordered = stream::select_all(partitions).flat_map(move |(partition, batch)| {
        let ready: Vec<Result<RecordBatch>> = match batch.transpose() {
            Ok(batch) => buffer.push(partition, batch).into_iter().map(Ok).collect(),
            Err(error) => vec![Err(error)],
        };
        stream::iter(ready)
    });
    Ok(Box::pin(RecordBatchStreamAdapter::new(plan.schema(), ordered)))
}

/// The task ends when the stream is dropped.
fn in_own_task(mut rows: SendableRecordBatchStream) -> SendableRecordBatchStream {
    let mut builder = RecordBatchReceiverStream::builder(rows.schema(), 1);
    let sender = builder.tx();
    builder.spawn(async move {
        while let Some(batch) = rows.next().await {
            let has_failed = batch.is_err();
            if sender.send(batch).await.is_err() || has_failed {
                break;
            }
        }
        Ok(())
    });
    builder.build()
}

struct ReorderBuffer {
    waiting: Vec<Vec<RecordBatch>>,
    has_ended: Vec<bool>,
    /// Batches of partitions up to this one pass at once.
    current: usize,
    bytes: usize,
}

impl ReorderBuffer {
    /// Takes a batch, or `None` at the end of a partition, and gives the batches whose turn it is.
    fn push(&mut self, partition: usize, batch: Option<RecordBatch>) -> Vec<RecordBatch> {
        match batch {
            Some(batch) if partition <= self.current => return vec![batch],
            Some(batch) => {
                self.bytes += batch.columns().iter().map(column_bytes).sum::<usize>();
                self.waiting[partition].push(batch);
            }
            None => self.has_ended[partition] = true,
        }
        let mut ready = Vec::new();
        while self.current + 1 < self.waiting.len() && (self.has_ended[self.current] || self.bytes > MAX_WAITING_BYTES)
        {
            self.current += 1;
            ready.append(&mut self.waiting[self.current]);
        }
        ready
    }
}

/// Many batches of numbers may be slices of one buffer.
fn column_bytes(column: &ArrayRef) -> usize {
    column.data_type().primitive_width().map_or_else(|| column.get_array_memory_size(), |width| width * column.len())
}
