//! One partition of a partial aggregation with grouping sets while it runs. Edge.
//!
//! DataFusion looks up each row once for each set. Here the rows are grouped once, by all keys, and the sets merge these groups.
//! A group may be handed on more than once, as by any partial aggregation.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use arrow::array::RecordBatch;
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryReservation};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode, PhysicalGroupBy};
use datafusion::physical_plan::common::collect;
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet, RecordOutput};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::{TryStreamExt, stream};

use super::grouping::Grouping;
use super::over;
use super::sets::Set;

pub(super) struct Rollup {
    aggregate: Arc<AggregateExec>,
    context: Arc<TaskContext>,
    /// The groups by all keys, until they end.
    finest: Option<SendableRecordBatchStream>,
    finest_metrics: ExecutionPlanMetricsSet,
    has_rows: bool,
    sets: Vec<Set>,
    /// The sets that hand on their groups before more is read.
    due: Range<usize>,
    memory: MemoryReservation,
    baseline: BaselineMetrics,
}

impl Rollup {
    pub(super) fn new(
        aggregate: Arc<AggregateExec>,
        partition: usize,
        context: Arc<TaskContext>,
        metrics: &ExecutionPlanMetricsSet,
    ) -> Result<Self> {
        let by_all_keys = AggregateExec::try_new(
            AggregateMode::Partial,
            PhysicalGroupBy::new_single(aggregate.group_expr().expr().to_vec()),
            aggregate.aggr_expr().to_vec(),
            aggregate.filter_expr().to_vec(),
            Arc::clone(aggregate.input()),
            aggregate.input_schema(),
        )?;
        let finest_metrics = ExecutionPlanMetricsSet::new();
        let finest = Grouping::new(Arc::new(by_all_keys), partition, Arc::clone(&context), finest_metrics.clone())?;
        let consumer = MemoryConsumer::new(format!("QuickRollup[{partition}]")).with_can_spill(true);
        Ok(Self {
            finest: Some(finest.rows()),
            finest_metrics,
            has_rows: false,
            sets: Set::all(&aggregate)?,
            due: 0..0,
            memory: consumer.register(context.memory_pool()),
            baseline: BaselineMetrics::new(metrics, partition),
            aggregate,
            context,
        })
    }

    /// The groups of all sets. Nothing is read before they are asked for.
    pub(super) fn rows(self) -> SendableRecordBatchStream {
        let (columns, baseline) = (self.aggregate.schema(), self.baseline.clone());
        let parts = stream::try_unfold(Box::new(self), next_part);
        let batches = parts.map_ok(|part| stream::iter(part.into_iter().map(Result::<RecordBatch>::Ok))).try_flatten();
        Box::pin(RecordBatchStreamAdapter::new(columns, batches.map_ok(move |batch| batch.record_output(&baseline))))
    }

    /// Takes groups by all keys, and answers with those that can be handed on at once.
    fn add(&mut self, batch: &RecordBatch) -> Result<Vec<RecordBatch>> {
        let _timer = self.baseline.elapsed_compute().timer();
        self.has_rows = true;
        let (keys, states) = batch.columns().split_at(self.aggregate.group_expr().expr().len());
        let mut ready = Vec::new();
        for set in self.sets.iter_mut().filter(|set| set.source.is_none()) {
            if set.has_all_keys() {
                ready.push(set.output(keys, states, batch.num_rows())?);
            } else {
                set.add(batch)?;
            }
        }
        if !self.reserve(0) {
            self.due = 0..self.sets.len();
        }
        Ok(ready)
    }

    /// The groups of a set, after the sets that are merged from it have taken them.
    fn emit(&mut self, index: usize) -> Result<Vec<RecordBatch>> {
        let _timer = self.baseline.elapsed_compute().timer();
        let all = self.sets[index].take()?;
        let (rows, size) = (all.num_rows(), self.context.session_config().batch_size().max(1));
        let slices: Vec<RecordBatch> =
            (0..rows).step_by(size).map(|start| all.slice(start, size.min(rows - start))).collect();
        for set in self.sets.iter_mut().filter(|set| set.source == Some(index)) {
            slices.iter().try_for_each(|slice| set.add(slice))?;
        }
        // A refusal changes nothing: all that it holds is due.
        self.reserve(all.get_array_memory_size());
        Ok(slices)
    }

    /// Whether there is memory for the sets and for so many bytes more.
    fn reserve(&self, more: usize) -> bool {
        self.memory.try_resize(self.sets.iter().map(Set::bytes).sum::<usize>() + more).is_ok()
    }

    fn end_input(&mut self) {
        self.finest = None;
        self.due = 0..self.sets.len();
        let nanos = self.finest_metrics.clone_inner().elapsed_compute().unwrap_or(0);
        self.baseline.elapsed_compute().add_duration(Duration::from_nanos(nanos as u64));
    }
}

/// Goes one step on. It answers with what there is to hand on, which may be nothing.
async fn next_part(mut rollup: Box<Rollup>) -> Result<Option<(Vec<RecordBatch>, Box<Rollup>)>> {
    if let Some(index) = rollup.due.next() {
        return Ok(Some((rollup.emit(index)?, rollup)));
    }
    let Some(finest) = rollup.finest.as_mut() else { return Ok(None) };
    let next = finest.try_next().await?;
    if let Some(batch) = next {
        let ready = if batch.num_rows() == 0 { Vec::new() } else { rollup.add(&batch)? };
        return Ok(Some((ready, rollup)));
    }
    rollup.end_input();
    if rollup.has_rows {
        return Ok(Some((Vec::new(), rollup)));
    }
    // A set without keys has a group even without rows, which DataFusion's operator makes.
    let nothing: Arc<dyn ExecutionPlan> = Arc::new(EmptyExec::new(rollup.aggregate.input().schema()));
    let totals = over(&rollup.aggregate, vec![nothing])?.execute(0, Arc::clone(&rollup.context))?;
    let totals = collect(totals).await?;
    Ok(Some((totals, rollup)))
}
