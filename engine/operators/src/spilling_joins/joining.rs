//! One partition of a join while it runs: in memory, or bucket by bucket. Edge.

use std::sync::Arc;

use arrow::array::RecordBatch;
use datafusion::common::utils::memory::RecordBatchMemoryCounter;
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryLimit, MemoryReservation};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::DynamicFilterPhysicalExpr;
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::joins::HashJoinExec;
use datafusion::physical_plan::metrics::{ExecutionPlanMetricsSet, MetricBuilder, SpillMetrics, Time};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties, SpillManager};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt, future};

use super::buckets::{Bucket, Division};
use super::kept::{compact, copy_bytes};
use super::side::Side;
use super::{can_spill, passes_order};
use crate::yielding;

/// What the table of keys takes for a row.
const ROW_BYTES: usize = 32;
/// So much is granted also when others have all memory. They give it up when they next ask for more.
const LEAST_BYTES: usize = 4 << 20;
/// The copy of a side leaves one of so many parts of all memory to others.
const SPARE_PARTS: usize = 8;
/// Rows that are still too many after so many divisions have one key, or a few.
const DEEPEST: u64 = 3;

pub(super) type Batches = BoxStream<'static, Result<RecordBatch>>;

/// The left side, after as much of it was read as fits.
pub(super) enum BuildSide {
    /// All joins that are made from `table` with another right side share one hash table. `copy` is needed until that is built.
    InMemory {
        table: Box<HashJoinExec>,
        memory: MemoryReservation,
        copy: MemoryReservation,
    },
    TooLarge(SendableRecordBatchStream),
}

/// What all buckets of a partition have in common.
#[derive(Clone)]
pub(super) struct Joining {
    join: Arc<HashJoinExec>,
    context: Arc<TaskContext>,
    metrics: ExecutionPlanMetricsSet,
    spilled: SpillMetrics,
    /// As DataFusion's own: with the time that the left input computes.
    build_time: Time,
    depth: u64,
}

impl Joining {
    pub(super) fn new(
        join: Arc<HashJoinExec>,
        partition: usize,
        context: Arc<TaskContext>,
        metrics: ExecutionPlanMetricsSet,
    ) -> Self {
        let spilled = SpillMetrics::new(&metrics, partition);
        let build_time = MetricBuilder::new(&metrics).subset_time("build_time", partition);
        Self { join, context, metrics, spilled, build_time, depth: 0 }
    }

    /// The joined rows. Nothing is read before they are asked for.
    pub(super) fn rows(
        self,
        left: SendableRecordBatchStream,
        right: SendableRecordBatchStream,
    ) -> SendableRecordBatchStream {
        let columns = self.join.schema();
        Box::pin(RecordBatchStreamAdapter::new(columns, stream::once(Box::pin(self.open(left, right))).try_flatten()))
    }

    pub(super) async fn open(
        self,
        left: SendableRecordBatchStream,
        right: SendableRecordBatchStream,
    ) -> Result<Batches> {
        match self.collect(left).await? {
            BuildSide::InMemory { table, memory, copy } => {
                Ok(holding(self.probe(&table, behind(copy, right))?, memory))
            }
            BuildSide::TooLarge(left) => self.divided(left, right).await,
        }
    }

    /// Begins to fetch a left side that has one partition.
    pub(super) fn broadcast_side(&self) -> Result<SendableRecordBatchStream> {
        self.join.left().execute(0, Arc::clone(&self.context))
    }

    pub(super) async fn collect(&self, mut left: SendableRecordBatchStream) -> Result<BuildSide> {
        let memory = MemoryConsumer::new("HashJoinInput").register(self.context.memory_pool());
        let (mut batches, mut counter, columns) = (Vec::new(), RecordBatchMemoryCounter::new(), left.schema());
        let mut copied = 0;
        while let Some(batch) = self.next(&mut left).await? {
            let batch = compact(batch)?;
            copied += copy_bytes(&batch);
            let bytes = counter.count_batch(&batch) + batch.num_rows() * ROW_BYTES;
            batches.push(Ok(batch));
            if !self.reserve(&memory, bytes)? {
                let left = holding(stream::iter(batches).boxed(), memory).chain(left);
                return Ok(BuildSide::TooLarge(Box::pin(RecordBatchStreamAdapter::new(columns, left))));
            }
        }
        let Some(copy) = self.reserve_copy(copied) else {
            let left = holding(stream::iter(batches).boxed(), memory);
            return Ok(BuildSide::TooLarge(Box::pin(RecordBatchStreamAdapter::new(columns, left))));
        };
        let left = Box::pin(RecordBatchStreamAdapter::new(columns, stream::iter(batches)));
        // The table may outlive this task, so it holds nothing of its plan.
        let empty = |side: &Arc<dyn ExecutionPlan>| Arc::new(EmptyExec::new(side.schema())) as Arc<dyn ExecutionPlan>;
        let sides = vec![Side::of(&empty(self.join.left()), left), empty(self.join.right())];
        let table = self.join.builder().reset_state().recompute_properties().with_new_children(sides)?.build()?;
        Ok(BuildSide::InMemory { table: Box::new(table), memory, copy })
    }

    fn can_divide(&self) -> bool {
        self.depth < DEEPEST && can_spill(&self.join)
    }

    async fn next(&self, left: &mut SendableRecordBatchStream) -> Result<Option<RecordBatch>> {
        let timed = future::poll_fn(|context| {
            let _timer = self.build_time.timer();
            left.poll_next_unpin(context)
        });
        timed.await.transpose()
    }

    /// Whether the join may keep so much more. It takes no more than it leaves: its rows are copied once, and the operators
    /// around it need memory, too.
    ///
    /// # Errors
    /// When dividing helps no more, and all memory is too little.
    fn reserve(&self, memory: &MemoryReservation, bytes: usize) -> Result<bool> {
        let (pool, wanted) = (self.context.memory_pool(), memory.size() + bytes);
        if wanted <= LEAST_BYTES {
            memory.grow(bytes);
            return Ok(true);
        }
        if !self.can_divide() {
            return memory.try_grow(bytes).map(|()| true);
        }
        let leaves_enough = match pool.memory_limit() {
            MemoryLimit::Finite(limit) => wanted <= limit.saturating_sub(pool.reserved() + bytes),
            MemoryLimit::Infinite | MemoryLimit::Unknown => true,
        };
        Ok(leaves_enough && memory.try_grow(bytes).is_ok())
    }

    /// Memory for the copy that the join makes of its left side; none when it must divide its rows instead. Joins that collect
    /// at the same time have all counted on the same free memory.
    fn reserve_copy(&self, bytes: usize) -> Option<MemoryReservation> {
        let pool = self.context.memory_pool();
        let copy = MemoryConsumer::new("HashJoinCopy").register(pool);
        if bytes <= LEAST_BYTES {
            return Some(copy);
        }
        let leaves_enough = match pool.memory_limit() {
            MemoryLimit::Finite(limit) => bytes + limit / SPARE_PARTS <= limit.saturating_sub(pool.reserved()),
            MemoryLimit::Infinite | MemoryLimit::Unknown => true,
        };
        let is_reserved = leaves_enough && copy.try_grow(bytes).is_ok();
        (is_reserved || !self.can_divide()).then_some(copy)
    }

    /// Joins `right` with the hash table of `table`. No other call for that table may run meanwhile.
    pub(super) fn probe(&self, table: &HashJoinExec, right: SendableRecordBatchStream) -> Result<Batches> {
        let origin = self.join.right();
        let right = if passes_order(&self.join) { Side::sorted(origin, right) } else { Side::of(origin, right) };
        let sides = vec![Arc::clone(table.left()), right];
        let mut join = table.builder().recompute_properties().with_new_children(sides)?.build()?;
        let metrics_of_others = join.metrics().unwrap_or_default().iter().count();
        if let Some(filter) = self.filter() {
            join = join.with_dynamic_filter_expr(filter)?;
        }
        // Without a limit, because its memory is reserved already.
        let context = TaskContext::default().with_session_config(self.context.session_config().clone());
        let join = yielding::wrap(Arc::new(join))?;
        let rows = join.execute(0, Arc::new(context))?;
        for metric in join.metrics().unwrap_or_default().iter().skip(metrics_of_others) {
            self.metrics.register(Arc::clone(metric));
        }
        Ok(rows.boxed())
    }

    /// What the join fills in for the scans below it. Only one that has all keys may do that.
    fn filter(&self) -> Option<Arc<DynamicFilterPhysicalExpr>> {
        let has_all_keys = self.depth == 0 && self.join.right().output_partitioning().partition_count() == 1;
        let filter = self.join.dynamic_expressions_produced().pop().filter(|_| has_all_keys)?;
        Arc::downcast(filter).ok()
    }

    pub(super) async fn divided(
        self,
        left: SendableRecordBatchStream,
        right: SendableRecordBatchStream,
    ) -> Result<Batches> {
        let (left_keys, right_keys) = self.join.on().iter().cloned().unzip();
        let left = self.write(left, left_keys).await?;
        let right = self.write(right, right_keys).await?;
        let deeper = Self { depth: self.depth + 1, ..self };
        let pairs = left.into_iter().zip(right);
        let joined = pairs.map(move |(left, right)| -> Result<SendableRecordBatchStream> {
            Ok(deeper.clone().rows(left.rows()?, right.rows()?))
        });
        Ok(stream::iter(joined).try_flatten().boxed())
    }

    async fn write(&self, rows: SendableRecordBatchStream, keys: Vec<PhysicalExprRef>) -> Result<Vec<Bucket>> {
        let files = SpillManager::new(self.context.runtime_env(), self.spilled.clone(), rows.schema());
        let files = files.with_compression_type(self.context.session_config().spill_compression());
        // Rows that were collected before come from no operator that would yield.
        let rows = yielding::time_sliced(rows);
        Division { keys, nulls: self.join.null_equality(), depth: self.depth }.write(rows, files).await
    }
}

/// The right side of a join, which reads it when it has made its copy of the left one and dropped the batches.
pub(super) fn behind(copy: MemoryReservation, right: SendableRecordBatchStream) -> SendableRecordBatchStream {
    let (columns, right) = (right.schema(), holding(stream::empty().boxed(), copy).chain(right));
    Box::pin(RecordBatchStreamAdapter::new(columns, right))
}

/// The rows; the memory is given back behind the last one.
pub(crate) fn holding(rows: Batches, memory: MemoryReservation) -> Batches {
    let end = stream::once(async move { drop(memory) }).filter_map(|()| future::ready(None));
    rows.chain(end).boxed()
}
