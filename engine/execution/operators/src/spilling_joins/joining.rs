//! One left side while it is joined, with all partitions and tasks that share it. Edge.

use std::sync::Arc;
use std::time::Instant;

use datafusion::common::{JoinSide, internal_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::ExecutionPlanProperties;
use datafusion::physical_plan::limit::LimitStream;
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet, MetricBuilder, SpillMetrics};
use futures::future::{BoxFuture, Shared};
use futures::{FutureExt, StreamExt, TryFutureExt, TryStreamExt, stream};
use parking_lot::Mutex;
use tokio::sync::OnceCell;

use super::Batches;
use super::blocks::numbered;
use super::buckets::Buckets;
use super::condition::{Join, marks_left};
use super::method::{AnyProbe, AnyTable};
use super::spilled::GraceJoin;
use super::table::Block;
use crate::spill_files::with_schema;

/// A broadcast side, which the tasks of a stage on one worker fetch once. It keeps its memory or files until it is dropped. When
/// a task fails or is cancelled while it fetches, the next one tries for itself.
#[derive(Debug, Default)]
pub struct BroadcastTable(OnceCell<BuildSide<AnyTable>>);

#[derive(Debug, Clone)]
enum BuildSide<T> {
    InMemory(T),
    Spilled(Buckets),
}

type Building = BoxFuture<'static, Result<BuildSide<AnyProbe>, Arc<DataFusionError>>>;

pub(super) struct Joining {
    grace: GraceJoin,
    /// Any partition drives it, so none depends on another being polled.
    left: Shared<Building>,
    /// The right sides that have been spilled, where the join needs them together.
    gathered: Mutex<Vec<Buckets>>,
}

impl Joining {
    pub(super) fn start(
        join: &Arc<Join>,
        left_partition: usize,
        broadcast: Option<Arc<BroadcastTable>>,
        context: &Arc<TaskContext>,
        metrics: &ExecutionPlanMetricsSet,
    ) -> Result<Arc<Self>> {
        let expected = if join.is_partitioned() { join.right.output_partitioning().partition_count() } else { 1 };
        let found = join.left.output_partitioning().partition_count();
        if found != expected {
            return internal_err!("the left side of a join has {found} partitions, expected {expected}");
        }
        // A recursive query has left the keys of its last iteration.
        join.key_filters.publish(&[]);
        let spilled = SpillMetrics::new(metrics, left_partition);
        let grace =
            GraceJoin { join: Arc::clone(join), context: Arc::clone(context), metrics: metrics.clone(), spilled };
        let collected = match broadcast {
            Some(table) => fetch(grace.clone(), table).boxed(),
            None => collect(grace.clone(), open_left(&grace, left_partition)?).boxed(),
        };
        let left = prepare(grace.clone(), collected).map_err(Arc::new).boxed().shared();
        Ok(Arc::new(Self { grace, left, gathered: Mutex::default() }))
    }

    /// The joined rows. Nothing is read before they are asked for.
    pub(super) fn rows(
        self: Arc<Self>,
        partition: usize,
        right: SendableRecordBatchStream,
    ) -> SendableRecordBatchStream {
        let schema = self.grace.join.node.schema();
        with_schema(schema, stream::once(self.open(partition, right).boxed()).try_flatten())
    }

    async fn open(self: Arc<Self>, partition: usize, right: SendableRecordBatchStream) -> Result<Batches> {
        let GraceJoin { join, metrics, .. } = &self.grace;
        let left = match self.left.clone().await.map_err(DataFusionError::Shared)? {
            BuildSide::InMemory(probe) => {
                let (rows, figures) = probe.rows(if join.is_partitioned() { 0 } else { partition }, right).await?;
                figures.into_iter().for_each(|metric| metrics.register(metric));
                return Ok(rows);
            }
            BuildSide::Spilled(left) => left,
        };
        let right = if join.is_ordered() { numbered(right) } else { right };
        let right = Buckets::write(&self.grace, JoinSide::Right, right, 0).await?;
        let Some(right) = self.gather(right) else { return Ok(stream::empty().boxed()) };
        let rows = self.grace.answer(left, right);
        Ok(LimitStream::new(rows, 0, join.node.fetch(), BaselineMetrics::new(metrics, partition)).boxed())
    }

    /// The right rows that this partition joins. A join that marks left rows promises no partitioning, so the last partition
    /// takes the rows of all, and none waits.
    fn gather(&self, right: Buckets) -> Option<Buckets> {
        if !marks_left(self.grace.join.kind) {
            return Some(right);
        }
        let mut gathered = self.gathered.lock();
        gathered.push(right);
        if gathered.len() < self.grace.join.probe_partitions() {
            return None;
        }
        gathered.drain(..).reduce(Buckets::merge)
    }
}

/// As in DataFusion, `build_time` includes the time that the left input computes.
fn open_left(grace: &GraceJoin, partition: usize) -> Result<SendableRecordBatchStream> {
    let mut left = grace.join.left.execute(partition, Arc::clone(&grace.context))?;
    let (schema, time) = (left.schema(), MetricBuilder::new(&grace.metrics).subset_time("build_time", partition));
    let timed = stream::poll_fn(move |context| {
        let _timer = time.timer();
        left.poll_next_unpin(context)
    });
    Ok(with_schema(schema, timed))
}

async fn fetch(grace: GraceJoin, table: Arc<BroadcastTable>) -> Result<BuildSide<AnyTable>> {
    let fetching = async move {
        let left = open_left(&grace, 0)?;
        collect(grace, left).await
    };
    let fetching = fetching.boxed();
    table.0.get_or_try_init(move || fetching).await.cloned()
}

async fn collect(grace: GraceJoin, mut left: SendableRecordBatchStream) -> Result<BuildSide<AnyTable>> {
    let block = Block::read(&grace.join, &mut left, &grace.context).await?;
    if block.is_last && (grace.join.is_ordered() || block.has_room_for_copy(&grace.context)) {
        let (time, started) = (MetricBuilder::new(&grace.metrics).subset_time("build_time", 0), Instant::now());
        let table = AnyTable::new(&grace.join, block, &grace.context).await?;
        time.add_elapsed(started);
        return Ok(BuildSide::InMemory(table));
    }
    Buckets::write(&grace, JoinSide::Left, block.unread(left), 0).await.map(BuildSide::Spilled)
}

async fn prepare(
    grace: GraceJoin,
    collected: BoxFuture<'static, Result<BuildSide<AnyTable>>>,
) -> Result<BuildSide<AnyProbe>> {
    match collected.await? {
        BuildSide::InMemory(table) => table.probe(&grace.join, &grace.context).await.map(BuildSide::InMemory),
        BuildSide::Spilled(buckets) => Ok(BuildSide::Spilled(buckets)),
    }
}
