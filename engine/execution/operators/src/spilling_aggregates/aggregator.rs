//! One partition of an aggregation while it runs. Edge.

use std::mem;
use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch};
use arrow::datatypes::SchemaRef;
use datafusion::error::Result;
use datafusion::execution::memory_pool::MemoryReservation;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode};
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::memory::has_room;
use lake_engine_base::switches::Switches;

use super::buckets::Buckets;
use super::table::Table;
use super::{sorted_keys, wide_states};
use crate::spill_files::{holding, max_batch_bytes};
use crate::spilling::{Batches, KeyChanges, Resources, offload, slices};

/// Larger tables may take more than a time slice to become arrays.
const MAX_INLINE_BYTES: usize = 8 << 20;

#[derive(Clone)]
pub(super) struct Aggregation {
    /// Of its input only the schema is used.
    pub(super) plan: Arc<AggregateExec>,
    pub(super) output: SchemaRef,
    pub(super) resources: Resources,
    /// Stays empty. All depths reserve as this consumer, so they have one share of the pool.
    pub(super) memory: Arc<MemoryReservation>,
    /// How often the input was divided into buckets.
    pub(super) depth: u64,
}

impl Aggregation {
    pub(super) fn run(self, input: Batches) -> Result<Batches> {
        let switches = Switches::of(self.resources.context.session_config().options());
        let packs_keys = self.depth == 0 && switches.quick_aggregates;
        let aggregator = Aggregator {
            input,
            runs: KeyChanges::new(sorted_keys(&self.plan)),
            table: if packs_keys { Table::with_packed_keys(&self.plan)? } else { Table::new(&self.plan)? },
            memory: self.memory.new_empty(),
            is_full: false,
            buckets: None,
            aggregation: self,
        };
        Ok(stream::try_unfold(Box::new(aggregator), next_part).try_flatten().boxed())
    }

    pub(super) async fn emit(
        &self,
        table: Table,
        columns: fn(Table) -> Result<Vec<ArrayRef>>,
    ) -> Result<Vec<ArrayRef>> {
        let is_large = table.key_bytes() + table.state_bytes() > MAX_INLINE_BYTES;
        let time = self.resources.time.clone();
        let work = move || {
            let _timer = time.timer();
            columns(table)
        };
        if is_large { offload(work).await } else { work() }
    }

    /// The groups in batches of the usual size. No more memory is kept than they take.
    pub(super) fn batches(&self, columns: Vec<ArrayRef>, memory: MemoryReservation) -> Result<Batches> {
        let mut groups = RecordBatch::try_new(Arc::clone(&self.output), columns)?;
        if self.is_partial() {
            groups = wide_states::split(&self.plan, groups)?;
        }
        memory.shrink(memory.size().saturating_sub(groups.get_array_memory_size()));
        let max_bytes = max_batch_bytes(self.resources.context.session_config());
        let batches = slices(groups, self.resources.batch_rows(), max_bytes).map(wide_states::detach);
        Ok(holding(stream::iter(batches).boxed(), memory))
    }

    fn is_partial(&self) -> bool {
        *self.plan.mode() == AggregateMode::Partial
    }
}

struct Aggregator {
    aggregation: Aggregation,
    input: Batches,
    runs: KeyChanges,
    table: Table,
    memory: MemoryReservation,
    /// Whether the pool has refused the table. It spills only when more rows come.
    is_full: bool,
    /// Earlier states. With sorted input, these and the table are of one run of the sorted keys.
    buckets: Option<Buckets>,
}

/// Reads until there are groups to hand on.
async fn next_part(mut aggregator: Box<Aggregator>) -> Result<Option<(Batches, Box<Aggregator>)>> {
    while let Some(batch) = aggregator.input.try_next().await? {
        let parts = aggregator.push(batch).await?;
        if !parts.is_empty() {
            return Ok(Some((stream::iter(parts).flatten().boxed(), aggregator)));
        }
    }
    aggregator.input = stream::empty().boxed();
    let last = aggregator.flush().await?;
    Ok(last.map(|groups| (groups, aggregator)))
}

impl Aggregator {
    /// Adds the rows, and answers with the groups that can be handed on.
    async fn push(&mut self, batch: RecordBatch) -> Result<Vec<Batches>> {
        let mut parts = Vec::new();
        let growth = self.table.growth_bytes(batch.num_rows());
        self.is_full |= growth > MAX_INLINE_BYTES && !has_room(growth);
        if self.is_full && self.aggregation.is_partial() {
            parts.extend(self.flush().await?);
        } else if self.is_full {
            self.spill().await?;
        }
        let starts = self.runs.find(&batch)?;
        // Buckets lose the order, so they must not get the next run.
        let first = starts.first().copied().filter(|_| self.buckets.is_some());
        let mut from = 0;
        for end in first.into_iter().chain(starts.last().copied()) {
            self.add(&batch.slice(from, end - from))?;
            parts.extend(self.flush().await?);
            from = end;
        }
        self.add(&batch.slice(from, batch.num_rows() - from))?;
        if self.is_futile() {
            parts.extend(self.flush().await?);
            parts.push(self.pass_through()?);
        }
        Ok(parts)
    }

    fn add(&mut self, batch: &RecordBatch) -> Result<()> {
        let resources = &self.aggregation.resources;
        let _timer = resources.time.timer();
        self.table.add(batch)?;
        // States are copied when they leave the table.
        let bytes = self.table.key_bytes() + 2 * self.table.state_bytes();
        self.is_full = resources.reserve(&self.memory, bytes).is_err();
        Ok(())
    }

    /// Whether a partial aggregation finds nearly as many groups as rows.
    fn is_futile(&self) -> bool {
        let options = &self.aggregation.resources.context.session_config().options().execution;
        let (keys, rows) = (self.aggregation.plan.group_expr(), self.table.rows);
        self.aggregation.is_partial()
            && keys.is_single()
            && rows >= options.skip_partial_aggregation_probe_rows_threshold
            && self.table.groups() as f64 > rows as f64 * options.skip_partial_aggregation_probe_ratio_threshold
    }

    /// The remaining rows, each as a group.
    fn pass_through(&mut self) -> Result<Batches> {
        let (table, schema) = (self.take_table()?, Arc::clone(&self.aggregation.output));
        let time = self.aggregation.resources.time.clone();
        let states = mem::replace(&mut self.input, stream::empty().boxed()).map(move |batch| {
            let _timer = time.timer();
            table.convert_to_states(&batch?, Arc::clone(&schema))
        });
        Ok(states.boxed())
    }

    /// All groups so far, if there are any.
    async fn flush(&mut self) -> Result<Option<Batches>> {
        if self.buckets.is_some() {
            self.spill().await?;
            return self.buckets.take().map(Buckets::merge).transpose();
        }
        if self.table.rows == 0 {
            return Ok(None);
        }
        let table = self.take_table()?;
        let emit = if self.aggregation.is_partial() { Table::into_states } else { Table::into_results };
        let columns = self.aggregation.emit(table, emit).await?;
        self.aggregation.batches(columns, self.memory.take()).map(Some)
    }

    async fn spill(&mut self) -> Result<()> {
        let table = self.take_table()?;
        if table.rows == 0 {
            return Ok(());
        }
        let states = self.aggregation.emit(table, Table::into_states).await?;
        let buckets = self.buckets.take().map_or_else(|| Buckets::new(&self.aggregation), Ok)?;
        self.buckets.insert(buckets).write(&self.aggregation.plan, states).await?;
        self.memory.free();
        Ok(())
    }

    fn take_table(&mut self) -> Result<Table> {
        self.is_full = false;
        Ok(mem::replace(&mut self.table, Table::new(&self.aggregation.plan)?))
    }
}
