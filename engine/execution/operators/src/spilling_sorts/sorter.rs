//! The external merge sort of one partition. Edge.

use std::cmp::Reverse;
use std::mem;
use std::sync::Arc;
use std::task::Poll;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryPool, MemoryReservation, UnboundedMemoryPool};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::LexOrdering;
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::metrics::{
    BaselineMetrics, ExecutionPlanMetricsSet, MetricBuilder, MetricValue, SpillMetrics,
};
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::sorts::streaming_merge::StreamingMergeBuilder;
use datafusion::physical_plan::{ChildrenPropertiesMode, ExecutionPlan, ReplaceChildrenOptions};
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use lake_engine_base::large_values::MAX_BATCH_BYTES;
use lake_kernels::views::compact;
use tokio::sync::oneshot;

use super::buffer::SortBuffer;
use super::{MAX_TOP_K_ROWS, Plan};
use crate::side::Side;
use crate::spill_files::{
    SpilledRows, guaranteed_bytes, holding, max_batch_bytes, unlimited, value_bytes, with_schema,
};
use crate::yielding::time_sliced;

/// Of the batches in a file.
const RUN_BATCH_BYTES: usize = 256 << 10;
/// A run that is merged has two batches in memory, their keys, and a buffer.
const BATCHES_PER_RUN: usize = 4;
/// Runs that are merged at once. Twice as many may wait, each with an open file.
const MAX_FAN_IN: usize = 64;

type Batches = BoxStream<'static, Result<RecordBatch>>;

pub(super) struct Sorter {
    order: LexOrdering,
    fetch: Option<usize>,
    /// As for [`SortBuffer::sort`].
    pub(super) unique_by: Arc<[usize]>,
    context: Arc<TaskContext>,
    metrics: ExecutionPlanMetricsSet,
    memory: Arc<Budget>,
    empty_run: SpilledRows,
    runs: Vec<SpilledRows>,
}

impl Sorter {
    pub(super) fn new(
        schema: SchemaRef,
        order: LexOrdering,
        fetch: Option<usize>,
        context: Arc<TaskContext>,
        spilled: &SpillMetrics,
        metrics: ExecutionPlanMetricsSet,
    ) -> Self {
        let can_spill = fetch.is_none_or(|rows| rows > MAX_TOP_K_ROWS);
        let reservation =
            MemoryConsumer::new("ExternalSorter").with_can_spill(can_spill).register(context.memory_pool());
        let guaranteed = if can_spill { guaranteed_bytes(&context) } else { usize::MAX };
        let (memory, empty_run) =
            (Arc::new(Budget { reservation, guaranteed }), SpilledRows::new(&context, spilled, schema));
        Self { order, fetch, unique_by: Arc::new([]), context, metrics, memory, empty_run, runs: Vec::new() }
    }

    pub(super) async fn sort(mut self, input: SendableRecordBatchStream) -> Result<Batches> {
        let mut input = sliced(input, max_batch_bytes(self.context.session_config()));
        let time = MetricBuilder::new(&self.metrics).elapsed_compute(0);
        let mut buffer = SortBuffer::new(&self.order, &self.context, time.clone());
        while let Some(batch) = input.try_next().await? {
            buffer.push(batch)?;
            if !self.memory.resize(buffer.bytes()) {
                let full = mem::replace(&mut buffer, SortBuffer::new(&self.order, &self.context, time.clone()));
                let sorted = self.sort_in_memory(full).await?;
                self.spill(sorted).await?;
            }
        }
        drop(input);
        let sorted = self.sort_in_memory(buffer).await?;
        self.finish(sorted).await
    }

    /// The input of DataFusion's top-k ends early when its heap outgrows the memory. Its answer is a run then, and a new heap gets
    /// the remaining rows. Only the first one is the `planned` node, which updates the filters of scans.
    pub(super) async fn top_k(
        mut self,
        planned: Arc<SortExec>,
        partition: usize,
        mut input: SendableRecordBatchStream,
    ) -> Result<Batches> {
        let mut planned = Some(planned);
        loop {
            let context = unlimited(self.context.session_config());
            let (rows, mut rest) = self.while_granted(input, Arc::clone(context.memory_pool()));
            let sort = match planned.take() {
                Some(planned) => {
                    let side = Side::of(planned.input(), rows);
                    planned.replace_children(vec![side], ReplaceChildrenOptions::new(ChildrenPropertiesMode::Keep))?
                }
                None => self.plan(rows),
            };
            let mut sorted = self.execute(&sort, partition, context)?.fuse();
            let first = sorted.try_next().await?;
            let sorted = prepend(first, sorted.boxed());
            let Ok(remaining) = rest.try_recv() else { return self.finish(sorted).await };
            self.spill(sorted).await?;
            input = remaining;
        }
    }

    /// The rows until what `heap` has given out cannot be reserved, and then the remaining ones.
    fn while_granted(
        &self,
        input: SendableRecordBatchStream,
        heap: Arc<dyn MemoryPool>,
    ) -> (SendableRecordBatchStream, oneshot::Receiver<SendableRecordBatchStream>) {
        let (schema, memory, (sender, rest)) = (input.schema(), Arc::clone(&self.memory), oneshot::channel());
        let mut open = Some((input, sender));
        let rows = stream::poll_fn(move |context| {
            if let Some((input, sender)) = open.take_if(|_| !memory.resize(heap.reserved())) {
                drop(sender.send(input));
            }
            open.as_mut().map_or(Poll::Ready(None), |(input, _)| input.poll_next_unpin(context))
        });
        (with_schema(schema, rows), rest)
    }

    fn sort_in_memory(&self, buffer: SortBuffer) -> BoxFuture<'static, Result<Batches>> {
        let batch_rows = self.batch_rows(buffer.rows, buffer.value_bytes);
        buffer.sort(self.empty_run.schema(), batch_rows, Arc::clone(&self.unique_by)).boxed()
    }

    fn plan(&self, rows: SendableRecordBatchStream) -> Plan {
        let origin: Plan = Arc::new(EmptyExec::new(rows.schema()));
        Arc::new(SortExec::new(self.order.clone(), Side::of(&origin, rows)).with_fetch(self.fetch))
    }

    fn execute(&self, sort: &Plan, partition: usize, context: Arc<TaskContext>) -> Result<Batches> {
        let rows = sort.execute(partition, context)?;
        for metric in sort.metrics().unwrap_or_default().iter() {
            if metric.partition() == Some(partition) && matches!(metric.value(), MetricValue::ElapsedCompute(_)) {
                self.metrics.register(Arc::clone(metric));
            }
        }
        Ok(rows.boxed())
    }

    /// All rows, of which `last` are still in memory.
    async fn finish(mut self, last: Batches) -> Result<Batches> {
        let mut sorted = last;
        while !self.runs.is_empty() {
            self.write(sorted).await?;
            sorted = self.merge_shortest()?;
        }
        Ok(holding(sorted, self.memory))
    }

    async fn spill(&mut self, sorted: Batches) -> Result<()> {
        self.write(sorted).await?;
        if self.runs.len() >= 2 * MAX_FAN_IN {
            let merged = self.merge_shortest()?;
            self.write(merged).await?;
        }
        Ok(())
    }

    async fn write(&mut self, sorted: Batches) -> Result<()> {
        let mut run = self.empty_run.clone();
        let mut file = run.manager().create_in_progress_file("a sort")?;
        let mut sorted = sliced(with_schema(run.schema(), sorted), RUN_BATCH_BYTES);
        while let Some(batch) = sorted.try_next().await? {
            file.append_batch(&batch)?;
            run.rows += batch.num_rows();
            run.bytes += value_bytes(&batch);
        }
        run.files.extend(file.finish()?);
        self.runs.push(run);
        self.memory.reservation.free();
        Ok(())
    }

    /// Takes out as many runs as there is memory for, and at least two.
    fn merge_shortest(&mut self) -> Result<Batches> {
        self.runs.sort_by_key(|run| Reverse(run.rows));
        let (mut streams, mut rows, mut bytes, mut buffers) = (Vec::new(), 0, 0, 0);
        while let Some(run) = self.runs.pop() {
            streams.push(run.read());
            rows += run.rows;
            bytes += run.bytes;
            buffers += BATCHES_PER_RUN * RUN_BATCH_BYTES.max(run.bytes / run.rows.max(1)).min(run.bytes);
            if (!self.memory.resize(buffers) && streams.len() >= 2) || streams.len() == MAX_FAN_IN {
                break;
            }
        }
        let unlimited: Arc<dyn MemoryPool> = Arc::new(UnboundedMemoryPool::default());
        let merge = StreamingMergeBuilder::new()
            .with_streams(streams)
            .with_schema(self.empty_run.schema())
            .with_expressions(&self.order)
            .with_metrics(BaselineMetrics::new(&self.metrics, 0).intermediate())
            .with_batch_size(self.batch_rows(rows, bytes))
            .with_fetch(self.fetch)
            .with_reservation(MemoryConsumer::new("ExternalSorterMerge").register(&unlimited));
        Ok(merge.build()?.boxed())
    }

    fn batch_rows(&self, rows: usize, bytes: usize) -> usize {
        rows_within(MAX_BATCH_BYTES, rows, bytes).min(self.context.session_config().batch_size())
    }
}

struct Budget {
    reservation: MemoryReservation,
    guaranteed: usize,
}

impl Budget {
    /// Notes that so much is in use, and says whether it may stay so.
    fn resize(&self, bytes: usize) -> bool {
        let is_granted = bytes <= self.guaranteed || self.reservation.try_resize(bytes).is_ok();
        self.reservation.resize(bytes);
        is_granted
    }
}

/// The same rows in batches of about `max_bytes` at most, which hold no strings of other batches.
fn sliced(rows: SendableRecordBatchStream, max_bytes: usize) -> SendableRecordBatchStream {
    let schema = rows.schema();
    let slices = rows.map_ok(move |batch| {
        let rows = batch.num_rows();
        let step = rows_within(max_bytes, rows, value_bytes(&batch));
        let slice =
            move |start: usize| -> Result<RecordBatch> { Ok(compact(&batch.slice(start, step.min(rows - start)))?) };
        stream::iter((0..rows).step_by(step).map(slice))
    });
    time_sliced(with_schema(schema, slices.try_flatten()))
}

/// At least one.
fn rows_within(max_bytes: usize, rows: usize, bytes: usize) -> usize {
    (max_bytes / (bytes / rows.max(1)).max(1)).max(1)
}

fn prepend(first: Option<RecordBatch>, rest: Batches) -> Batches {
    stream::iter(first).map(Ok).chain(rest).boxed()
}
