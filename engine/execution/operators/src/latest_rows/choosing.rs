//! One partition while the first rows of its keys are chosen. Edge.

use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray, RecordBatch, UInt64Array};
use arrow::buffer::BooleanBuffer;
use arrow::compute::{SortOptions, filter_record_batch};
use arrow::datatypes::SchemaRef;
use arrow::row::SortField;
use datafusion::common::utils::memory::get_record_batch_memory_size;
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryReservation};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::metrics::{BaselineMetrics, RecordOutput};
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt, future};
use lake_engine_base::volatile::calls_volatile;
use lake_kernels::first_rows::{FirstRows, run_starts};

use super::over;
use crate::side::Side;
use crate::spill_files::holding;

type Batches = BoxStream<'static, Result<RecordBatch>>;

#[derive(Clone)]
pub(super) struct Choosing {
    pub(super) keys: Vec<Arc<dyn PhysicalExpr>>,
    /// Those of the input, and the number of the row.
    pub(super) columns: SchemaRef,
    pub(super) baseline: BaselineMetrics,
}

/// What takes the place of a sort.
struct Unsorted {
    sort: Arc<dyn ExecutionPlan>,
    /// The input of the sort.
    origin: Arc<dyn ExecutionPlan>,
    /// What the sort compares beside the keys. It can be more than the window does, and then decides its ties.
    order: Vec<Arc<dyn PhysicalExpr>>,
    table: FirstRows,
}

impl Choosing {
    /// The first row of each key, with the number 1. The rows of `sorted` come together by key.
    pub(super) fn rows(
        self,
        sorted: &Arc<dyn ExecutionPlan>,
        may_skip_sort: bool,
        partition: usize,
        context: Arc<TaskContext>,
    ) -> Result<SendableRecordBatchStream> {
        let unsorted = if may_skip_sort { self.unsorted(sorted) } else { None };
        let chosen = match unsorted {
            Some(unsorted) => {
                let input = unsorted.origin.execute(partition, Arc::clone(&context))?;
                let consumer = MemoryConsumer::new(format!("LatestRows[{partition}]")).with_can_spill(true);
                let memory = consumer.register(context.memory_pool());
                stream::once(Box::pin(self.clone().hashed(unsorted, input, memory, context))).try_flatten().boxed()
            }
            None => self.clone().first_of_runs(sorted.execute(partition, context)?),
        };
        let columns = Arc::clone(&self.columns);
        let filled = chosen.try_filter(|batch| future::ready(batch.num_rows() > 0));
        let numbered = filled.map(move |batch| -> Result<RecordBatch> { self.numbered(&batch?) });
        Ok(Box::pin(RecordBatchStreamAdapter::new(columns, numbered)))
    }

    fn numbered(&self, batch: &RecordBatch) -> Result<RecordBatch> {
        let mut columns = batch.columns().to_vec();
        columns.push(Arc::new(UInt64Array::from_value(1, batch.num_rows())));
        Ok(RecordBatch::try_new(Arc::clone(&self.columns), columns)?.record_output(&self.baseline))
    }

    /// None when the node is no sort that a hash table can replace.
    fn unsorted(&self, node: &Arc<dyn ExecutionPlan>) -> Option<Unsorted> {
        let sort = node.downcast_ref::<SortExec>().filter(|sort| sort.fetch().is_none() && !calls_volatile(node))?;
        let columns = node.schema();
        let field = |value: &Arc<dyn PhysicalExpr>, options: SortOptions| {
            let kind = value.data_type(&columns).ok().filter(|kind| !kind.is_nested())?;
            Some(SortField::new_with_options(kind, options))
        };
        let others = || sort.expr().iter().filter(|by| !self.keys.contains(&by.expr));
        let keys = self.keys.iter().map(|key| field(key, SortOptions::default())).collect::<Option<Vec<_>>>()?;
        let order = others().map(|by| field(&by.expr, by.options)).collect::<Option<Vec<_>>>()?;
        Some(Unsorted {
            sort: Arc::clone(node),
            origin: Arc::clone(sort.input()),
            order: others().map(|by| Arc::clone(&by.expr)).collect(),
            table: FirstRows::new(keys, order).ok()?,
        })
    }

    /// Reads all rows. When memory is refused, the sort gets the first rows so far and the remaining input.
    async fn hashed(
        self,
        unsorted: Unsorted,
        mut input: SendableRecordBatchStream,
        memory: MemoryReservation,
        context: Arc<TaskContext>,
    ) -> Result<Batches> {
        let Unsorted { sort, origin, order, mut table } = unsorted;
        let (mut batches, mut bytes) = (Vec::new(), 0_usize);
        while let Some(batch) = input.try_next().await? {
            let timer = self.baseline.elapsed_compute().timer();
            table.add(&values(&self.keys, &batch)?, &values(&order, &batch)?)?;
            timer.done();
            bytes += get_record_batch_memory_size(&batch);
            batches.push(batch);
            // A sort reserves twice its rows. So it finds room for them in what is given back here.
            if memory.try_resize(2 * bytes + table.bytes()).is_err() {
                let rows = self.kept(batches, table.finish()).chain(input);
                drop(memory);
                let side = Side::of(&origin, Box::pin(RecordBatchStreamAdapter::new(origin.schema(), rows)));
                return Ok(self.first_of_runs(over(&sort, vec![side])?.execute(0, context)?));
            }
        }
        let rows = self.kept(batches, table.finish());
        memory.shrink(memory.size().saturating_sub(bytes));
        Ok(holding(rows, memory))
    }

    /// The rows whose bit is set.
    fn kept(&self, batches: Vec<RecordBatch>, is_first: BooleanBuffer) -> Batches {
        let (mut start, time) = (0, self.baseline.elapsed_compute().clone());
        let kept = batches.into_iter().map(move |batch| -> Result<RecordBatch> {
            let _timer = time.timer();
            let mask = BooleanArray::new(is_first.slice(start, batch.num_rows()), None);
            start += batch.num_rows();
            Ok(filter_record_batch(&batch, &mask)?)
        });
        stream::iter(kept).boxed()
    }

    /// The rows whose key is not that of the row before.
    fn first_of_runs(self, sorted: SendableRecordBatchStream) -> Batches {
        let mut before: Option<Vec<ArrayRef>> = None;
        let filled = sorted.try_filter(|batch| future::ready(batch.num_rows() > 0));
        let first = filled.map(move |batch| -> Result<RecordBatch> {
            let batch = batch?;
            let _timer = self.baseline.elapsed_compute().timer();
            let keys = values(&self.keys, &batch)?;
            let mask = run_starts(&keys, before.as_deref(), batch.num_rows())?;
            before = Some(keys.iter().map(|key| key.slice(batch.num_rows() - 1, 1)).collect());
            Ok(filter_record_batch(&batch, &mask)?)
        });
        first.boxed()
    }
}

fn values(expressions: &[Arc<dyn PhysicalExpr>], batch: &RecordBatch) -> Result<Vec<ArrayRef>> {
    expressions.iter().map(|expression| expression.evaluate(batch)?.into_array(batch.num_rows())).collect()
}
