//! The rows of a subplan with several readers in one process. Edge: what does not fit into memory is in spill files.

use std::sync::{Arc, OnceLock};

use arrow::array::RecordBatch;
use datafusion::common::internal_datafusion_err;
use datafusion::common::runtime::SpawnedTask;
use datafusion::common::utils::memory::RecordBatchMemoryCounter;
use datafusion::error::{DataFusionError, Result, SharedResult};
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryLimit, MemoryReservation};
use datafusion::execution::{SendableRecordBatchStream, SpillFile, TaskContext};
use datafusion::physical_plan::metrics::{ExecutionPlanMetricsSet, SpillMetrics};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{SpillManager, execute_stream_partitioned};
use futures::future::{BoxFuture, Shared, try_join_all};
use futures::{FutureExt, StreamExt, TryFutureExt, TryStreamExt, stream};
use lake_engine_base::batches::shaped;

use super::Plan;

/// Rows in memory cannot spill later. So they stay there only while less than one of so many parts of the pool is in use.
const MEMORY_PARTS: usize = 4;

type Computation = BoxFuture<'static, SharedResult<Arc<[Partition]>>>;

/// Any reader drives the future, because the one that began it may not be polled again.
#[derive(Default)]
pub(super) struct StoredRows(OnceLock<Shared<Computation>>);

struct Partition {
    first: Vec<RecordBatch>,
    rest: Option<Arc<dyn SpillFile>>,
    spills: SpillManager,
    _memory: MemoryReservation,
}

impl StoredRows {
    pub(super) fn has_started(&self) -> bool {
        self.0.get().is_some()
    }

    /// One partition, once all are stored. Only the `input` of the first call runs.
    pub(super) fn read(&self, input: &Plan, partition: usize, context: Arc<TaskContext>) -> SendableRecordBatchStream {
        let stored =
            self.0.get_or_init(|| store_all(input.clone(), context).map_err(Arc::new).boxed().shared()).clone();
        let rows = async move {
            let stored = stored.await.map_err(DataFusionError::Shared)?;
            let own = stored.get(partition).ok_or_else(|| internal_datafusion_err!("shared rows lack a partition"))?;
            let rest = own.rest.clone().map(|file| own.spills.read_spill_as_stream(file, None));
            let first = stream::iter(own.first.clone()).map(Result::<RecordBatch>::Ok);
            Ok::<_, DataFusionError>(first.chain(stream::iter(rest).try_flatten()).boxed())
        };
        Box::pin(RecordBatchStreamAdapter::new(input.schema(), rows.try_flatten_stream()))
    }
}

/// The tasks end when the future is dropped.
async fn store_all(input: Plan, context: Arc<TaskContext>) -> Result<Arc<[Partition]>> {
    let partitions = execute_stream_partitioned(input, context.clone())?;
    let max_bytes = match context.memory_pool().memory_limit() {
        MemoryLimit::Finite(limit) => limit / MEMORY_PARTS,
        MemoryLimit::Infinite | MemoryLimit::Unknown => usize::MAX,
    };
    let tasks = partitions.into_iter().map(|rows| {
        let task = SpawnedTask::spawn(store(rows, max_bytes, context.clone()));
        task.map(|joined| joined.map_err(|error| DataFusionError::ExecutionJoin(Box::new(error)))?)
    });
    Ok(try_join_all(tasks.collect::<Vec<_>>()).await?.into())
}

async fn store(mut rows: SendableRecordBatchStream, max_bytes: usize, context: Arc<TaskContext>) -> Result<Partition> {
    let (schema, pool) = (rows.schema(), context.memory_pool());
    let spills =
        SpillManager::new(context.runtime_env(), SpillMetrics::new(&ExecutionPlanMetricsSet::new(), 0), schema.clone());
    let (memory, mut counter) = (MemoryConsumer::new("SharedRows").register(pool), RecordBatchMemoryCounter::new());
    let (mut first, mut file) = (Vec::new(), None);
    while let Some(batch) = rows.try_next().await? {
        let batch = shaped(&batch, &schema)?;
        if file.is_none() {
            let bytes = counter.count_batch(&batch);
            if pool.reserved().saturating_add(bytes) > max_bytes || memory.try_grow(bytes).is_err() {
                file = Some(spills.create_in_progress_file("rows that a query reads twice")?);
            }
        }
        match &mut file {
            Some(file) => drop(file.append_batch(&batch)?),
            None => first.push(batch),
        }
    }
    let rest = file.map(|mut file| file.finish()).transpose()?.flatten();
    Ok(Partition { first, rest, spills, _memory: memory })
}
