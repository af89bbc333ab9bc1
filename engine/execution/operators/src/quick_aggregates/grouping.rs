//! One partition of an aggregation while it runs. Edge.

use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{FieldRef, Schema, SchemaRef};
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryReservation};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode};
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet, RecordOutput};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use lake_kernels::aggregates::count_below;

use super::over;
use super::table::Table;
use crate::side::Side;
use crate::spill_files::holding;

/// A partial aggregation whose keys do not come back hands on its groups when it has so many. So they stay in the cache.
const CACHED_GROUPS: usize = 1 << 15;
/// Keys of so few bits must repeat in a large input, even if its first rows are all different.
const DENSE_BITS: u32 = 22;

type Batches = BoxStream<'static, Result<RecordBatch>>;

/// What follows a batch.
enum Next {
    Read,
    /// Hand on the states, and begin again.
    Emit,
    /// Hand on the states, and then each row as it comes.
    Pass,
    /// The general operator goes on, with this batch if it was not added.
    HandOver(Option<RecordBatch>),
}

pub(super) struct Grouping {
    operator: Operator,
    input: SendableRecordBatchStream,
    table: Table,
    memory: MemoryReservation,
}

/// What stays the same.
struct Operator {
    aggregate: Arc<AggregateExec>,
    context: Arc<TaskContext>,
    metrics: ExecutionPlanMetricsSet,
    baseline: BaselineMetrics,
}

impl Grouping {
    pub(super) fn new(
        aggregate: Arc<AggregateExec>,
        partition: usize,
        context: Arc<TaskContext>,
        metrics: ExecutionPlanMetricsSet,
    ) -> Result<Self> {
        let input = aggregate.input().execute(partition, Arc::clone(&context))?;
        let table = Table::new(&aggregate)?;
        let consumer = MemoryConsumer::new(format!("QuickAggregate[{partition}]")).with_can_spill(true);
        let memory = consumer.register(context.memory_pool());
        let baseline = BaselineMetrics::new(&metrics, partition);
        // Plans and figures show this operator as DataFusion's, so only the log says which one runs.
        tracing::debug!(partition, "quick aggregation started");
        Ok(Self { operator: Operator { aggregate, context, metrics, baseline }, input, table, memory })
    }

    /// The groups. Nothing is read before they are asked for.
    pub(super) fn rows(self) -> SendableRecordBatchStream {
        let columns = self.operator.aggregate.schema();
        let parts = stream::try_unfold(Some(Box::new(self)), next_part);
        Box::pin(RecordBatchStreamAdapter::new(columns, parts.try_flatten()))
    }

    fn add(&mut self, batch: RecordBatch) -> Result<Next> {
        if batch.num_rows() == 0 {
            return Ok(Next::Read);
        }
        let _timer = self.operator.baseline.elapsed_compute().timer();
        let before = self.table.groups().count();
        let Some(numbers) = self.table.add(&batch)? else { return Ok(Next::HandOver(Some(batch))) };
        let fits = self.memory.try_resize(self.table.bytes()).is_ok();
        if !self.operator.is_partial() {
            return Ok(if fits { Next::Read } else { Next::HandOver(None) });
        }
        let options = &self.operator.context.session_config().options().execution;
        let (groups, rows) = (self.table.groups().count(), self.table.rows());
        let is_futile = rows >= options.skip_partial_aggregation_probe_rows_threshold
            && groups as f64 > rows as f64 * options.skip_partial_aggregation_probe_ratio_threshold
            && self.table.groups().bits() > DENSE_BITS;
        if is_futile {
            return Ok(Next::Pass);
        }
        // Keys repeat within the batch, but hardly any is of an earlier one.
        let is_clustered = before >= CACHED_GROUPS
            && (groups - before) * 2 <= numbers.len()
            && count_below(&numbers, before) * 100 < numbers.len();
        Ok(if is_clustered || !fits { Next::Emit } else { Next::Read })
    }

    /// The groups so far. The table is empty afterwards.
    fn emit(&mut self) -> Result<Batches> {
        let table = std::mem::replace(&mut self.table, Table::new(&self.operator.aggregate)?);
        self.operator.output(table, self.memory.take())
    }

    fn finish(self) -> Result<Batches> {
        self.operator.output(self.table, self.memory)
    }

    fn pass(self) -> Result<Batches> {
        let Self { operator, input, table, memory } = self;
        let rest = operator.passed(input.boxed(), operator.aggregate.schema())?;
        Ok(operator.output(table, memory)?.chain(operator.counted(rest)).boxed())
    }

    fn hand_over(self, batch: Option<RecordBatch>) -> Result<Batches> {
        let Self { operator, input, table, memory } = self;
        let rest: Batches = stream::iter(batch.map(Ok)).chain(input).boxed();
        if table.groups().count() == 0 {
            return operator.plain(rest);
        }
        match *operator.aggregate.mode() {
            AggregateMode::Partial => Ok(operator.output(table, memory)?.chain(operator.plain(rest)?).boxed()),
            AggregateMode::Single | AggregateMode::SinglePartitioned => operator.merged(table, memory, rest),
            AggregateMode::Final | AggregateMode::FinalPartitioned | AggregateMode::PartialReduce => {
                let states = table.into_states(operator.aggregate.input().schema())?;
                operator.plain(operator.sliced(states, memory).chain(rest).boxed())
            }
        }
    }
}

/// Reads until there is something to hand on. It answers with that, and with the grouping if it goes on.
async fn next_part(grouping: Option<Box<Grouping>>) -> Result<Option<(Batches, Option<Box<Grouping>>)>> {
    let Some(mut grouping) = grouping else { return Ok(None) };
    loop {
        let Some(batch) = grouping.input.try_next().await? else { return Ok(Some((grouping.finish()?, None))) };
        match grouping.add(batch)? {
            Next::Read => {}
            Next::Emit => return Ok(Some((grouping.emit()?, Some(grouping)))),
            Next::Pass => return Ok(Some((grouping.pass()?, None))),
            Next::HandOver(batch) => return Ok(Some((grouping.hand_over(batch)?, None))),
        }
    }
}

impl Operator {
    fn is_partial(&self) -> bool {
        *self.aggregate.mode() == AggregateMode::Partial
    }

    /// The groups of the table, as the aggregation gives them out.
    fn output(&self, table: Table, memory: MemoryReservation) -> Result<Batches> {
        let _timer = self.baseline.elapsed_compute().timer();
        let columns = self.aggregate.schema();
        let groups = if self.is_partial() { table.into_states(columns)? } else { table.into_results(columns)? };
        Ok(self.counted(self.sliced(groups, memory)))
    }

    /// The rows in batches of the usual size. No more memory is kept than they take.
    fn sliced(&self, all: RecordBatch, memory: MemoryReservation) -> Batches {
        memory.shrink(memory.size().saturating_sub(all.get_array_memory_size()));
        let (rows, size) = (all.num_rows(), self.context.session_config().batch_size().max(1));
        let slices = (0..rows).step_by(size).map(move |start| all.slice(start, size.min(rows - start)));
        holding(stream::iter(slices.map(Ok)).boxed(), memory)
    }

    fn counted(&self, rows: Batches) -> Batches {
        let baseline = self.baseline.clone();
        rows.map_ok(move |batch| batch.record_output(&baseline)).boxed()
    }

    /// Rows of values as rows of states.
    fn passed(&self, rows: Batches, columns: SchemaRef) -> Result<Batches> {
        let (table, time) = (Table::new(&self.aggregate)?, self.baseline.elapsed_compute().clone());
        let states = rows.map(move |batch| -> Result<RecordBatch> {
            let _timer = time.timer();
            table.passed(&batch?, &columns)
        });
        Ok(states.boxed())
    }

    /// What the general operator makes of the rows.
    fn plain(&self, rows: Batches) -> Result<Batches> {
        self.run(&over(&self.aggregate, vec![opened(self.aggregate.input().schema(), rows)])?)
    }

    /// The results of a single aggregation, by a final one over the states of the table and of the rows.
    fn merged(&self, table: Table, memory: MemoryReservation, rows: Batches) -> Result<Batches> {
        let (aggregate, results) = (&self.aggregate, self.aggregate.schema());
        let (keys, functions) = (aggregate.group_expr().as_final(), aggregate.aggr_expr().to_vec());
        let mut fields: Vec<FieldRef> = results.fields().iter().take(keys.expr().len()).cloned().collect();
        for function in &functions {
            fields.extend(function.state_fields()?);
        }
        let columns = Arc::new(Schema::new(fields));
        let known = self.sliced(table.into_states(Arc::clone(&columns))?, memory);
        let states = known.chain(self.passed(rows, Arc::clone(&columns))?).boxed();
        let (filters, input) = (vec![None; functions.len()], opened(columns, states));
        let last =
            AggregateExec::try_new(AggregateMode::Final, keys, functions, filters, input, aggregate.input_schema())?;
        let last: Arc<dyn ExecutionPlan> = Arc::new(last);
        // The plan may have other names for the columns than the functions.
        let named = self.run(&last)?.map(move |batch| -> Result<RecordBatch> {
            Ok(RecordBatch::try_new(Arc::clone(&results), batch?.columns().to_vec())?)
        });
        Ok(named.boxed())
    }

    fn run(&self, plan: &Arc<dyn ExecutionPlan>) -> Result<Batches> {
        let plan = crate::spilling_aggregates::wrap(plan).unwrap_or_else(|| Arc::clone(plan));
        let rows = plan.execute(0, Arc::clone(&self.context))?;
        for metric in plan.metrics().unwrap_or_default().iter() {
            self.metrics.register(Arc::clone(metric));
        }
        Ok(rows.boxed())
    }
}

/// The rows as a plan of one partition.
fn opened(columns: SchemaRef, rows: Batches) -> Arc<dyn ExecutionPlan> {
    let origin: Arc<dyn ExecutionPlan> = Arc::new(EmptyExec::new(Arc::clone(&columns)));
    Side::of(&origin, Box::pin(RecordBatchStreamAdapter::new(columns, rows)))
}
