//! Left rows in memory, and DataFusion's join over them. Edge.

use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::compute::concat_batches;
use arrow::datatypes::SchemaRef;
use datafusion::common::tree_node::TreeNode;
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryLimit, MemoryReservation};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::expressions::DynamicFilterPhysicalExpr;
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::joins::HashJoinExec;
use datafusion::physical_plan::metrics::Metric;
use datafusion::physical_plan::{
    ChildrenPropertiesMode, ExecutionPlan, ExecutionPlanProperties, ReplaceChildrenOptions,
};
use datafusion::prelude::SessionConfig;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::memory::has_room;
use lake_engine_base::origins::is_scan;
use lake_kernels::range_index;
use parking_lot::Mutex;

use super::condition::Join;
use super::kept::{compact, copy_bytes};
use super::key_filters::KeySets;
use super::{Batches, Plan, passes_order};
use crate::chunks::HeldChunks;
use crate::side::Side;
use crate::spill_files::{guaranteed_bytes, holding, max_batch_bytes, unlimited, value_bytes, with_schema};
use crate::yielding;

/// What a hash table takes for a row.
const ROW_BYTES: usize = 32;
/// The copy of a side leaves one of so many parts of all memory to others.
const SPARE_PARTS: usize = 8;
/// The width of rows is taken from so many batches, and from so many rows of each.
const SAMPLED_BATCHES: usize = 16;
const SAMPLED_ROWS: usize = 256;
/// A larger table may take more than a time slice to build.
const MAX_INLINE_BYTES: usize = 8 << 20;

/// As many left rows as fit, and at least one batch.
pub(super) struct Block {
    schema: SchemaRef,
    batches: Vec<RecordBatch>,
    memory: MemoryReservation,
    /// DataFusion copies the rows into one batch, and does not count that.
    copy_bytes: usize,
    pub(super) rows: usize,
    /// Whether the stream has ended.
    pub(super) is_last: bool,
}

impl Block {
    /// It takes no more than it leaves: its rows are copied once, and the operators around it need memory, too. A join that
    /// would have to sort its answer takes what it gets.
    pub(super) async fn read(join: &Join, left: &mut SendableRecordBatchStream, context: &TaskContext) -> Result<Self> {
        let memory = MemoryConsumer::new("HashJoinInput").register(context.memory_pool());
        let (schema, batches) = (left.schema(), Vec::new());
        let mut block = Self { schema, batches, memory, copy_bytes: 0, rows: 0, is_last: false };
        let (row_bytes, is_ordered, guaranteed) = (table_row_bytes(join), join.is_ordered(), guaranteed_bytes(context));
        let mut chunks = HeldChunks::new(context);
        loop {
            let Some(batch) = left.try_next().await? else {
                block.is_last = true;
                break;
            };
            let batch = compact(batch)?;
            block.copy_bytes += copy_bytes(&batch);
            block.rows += batch.num_rows();
            chunks.push(batch);
            let wanted = chunks.bytes() + block.rows * row_bytes;
            let is_granted = wanted > guaranteed
                && (is_ordered || wanted + wanted.saturating_sub(block.memory.size()) <= free_bytes(context))
                && has_room(block.copy_bytes + block.rows * row_bytes)
                && block.memory.try_resize(wanted).is_ok();
            if !is_granted {
                block.memory.resize(wanted);
                if wanted > guaranteed {
                    break;
                }
            }
        }
        let (batches, bytes) = chunks.finish();
        block.batches = batches;
        block.memory.resize(bytes + block.rows * row_bytes);
        Ok(block)
    }

    /// Joins that collect at the same time have all counted on the same free memory.
    pub(super) fn has_room_for_copy(&self, context: &TaskContext) -> bool {
        let MemoryLimit::Finite(limit) = context.memory_pool().memory_limit() else { return true };
        self.copy_bytes <= guaranteed_bytes(context) || self.copy_bytes + limit / SPARE_PARTS <= free_bytes(context)
    }

    pub(super) fn batches(&self) -> &[RecordBatch] {
        &self.batches
    }

    /// Reserves what an index of ranges takes beyond what the block has for its table. False when that is refused.
    pub(super) fn reserve_index(&self, join: &Join, context: &TaskContext) -> bool {
        let bytes = self.rows * range_index::ROW_BYTES.saturating_sub(table_row_bytes(join));
        if bytes <= guaranteed_bytes(context) {
            self.memory.grow(bytes);
            return true;
        }
        has_room(self.copy_bytes + bytes) && self.memory.try_grow(bytes).is_ok()
    }

    /// The rows in one batch, their usual width, and their memory.
    pub(super) fn concat(self) -> Result<(RecordBatch, usize, MemoryReservation)> {
        let copy = self.memory.new_empty();
        copy.grow(self.copy_bytes);
        let rows = concat_batches(&self.schema, &self.batches)?;
        Ok((rows, sampled_row_bytes(&self.batches).unwrap_or(0), self.memory))
    }

    /// As [`Self::concat`], without a copy.
    pub(super) fn into_batches(self) -> (Vec<RecordBatch>, usize, MemoryReservation) {
        let row_bytes = sampled_row_bytes(&self.batches).unwrap_or(0);
        (self.batches, row_bytes, self.memory)
    }

    /// Keeps the rows that `choose` leaves of all.
    pub(super) fn retain(&mut self, choose: impl FnOnce(RecordBatch) -> RecordBatch) -> Result<()> {
        let copy = self.memory.new_empty();
        copy.grow(self.copy_bytes);
        let rows = concat_batches(&self.schema, &std::mem::take(&mut self.batches))?;
        let rows = choose(rows);
        (self.rows, self.copy_bytes, self.batches) = (rows.num_rows(), copy_bytes(&rows), vec![rows]);
        Ok(())
    }

    /// The stream as it was before this block was read from it.
    pub(super) fn unread(self, rest: SendableRecordBatchStream) -> SendableRecordBatchStream {
        let read = holding(stream::iter(self.batches).map(Ok).boxed(), self.memory);
        if self.is_last { with_schema(self.schema, read) } else { with_schema(self.schema, read.chain(rest)) }
    }
}

/// Without keys, all pairs are the only other way. So such a block has room for its index from the start.
fn table_row_bytes(join: &Join) -> usize {
    match (join.hash(), &join.indexed) {
        (Some(_), _) => ROW_BYTES,
        (None, Some(_)) => range_index::ROW_BYTES,
        (None, None) => 0,
    }
}

fn free_bytes(context: &TaskContext) -> usize {
    let pool = context.memory_pool();
    match pool.memory_limit() {
        MemoryLimit::Finite(limit) => limit.saturating_sub(pool.reserved()),
        MemoryLimit::Infinite | MemoryLimit::Unknown => usize::MAX,
    }
}

/// A block that is joined. It may outlive its task, so it holds nothing of the plan.
#[derive(Debug)]
pub(super) struct Table {
    left: Plan,
    /// All joins that are made from this one share its hash table, and its metrics.
    hashed: Option<HashJoinExec>,
    memory: MemoryReservation,
    key_sets: KeySets,
    /// None without rows.
    row_bytes: Option<usize>,
    /// Until the table is built and the batches are dropped.
    copy: MemoryReservation,
    /// Held while a partition starts and finds its metrics.
    starting: Mutex<()>,
}

impl Table {
    pub(super) fn new(join: &Join, block: Block) -> Result<Arc<Self>> {
        let Block { schema, batches, memory, copy_bytes, .. } = block;
        let row_bytes = sampled_row_bytes(&batches);
        let key_sets = join.key_filters.collect(&batches);
        memory.grow(key_sets.iter().map(|(_, set)| set.bytes()).sum());
        let copy = memory.new_empty();
        if memory.size() > MAX_INLINE_BYTES {
            copy.grow(copy_bytes);
        }
        let empty = |side: &Plan| -> Plan { Arc::new(EmptyExec::new(side.schema())) };
        let left = Side::of(&empty(&join.left), with_schema(schema, stream::iter(batches).map(Ok)));
        let sides = vec![Arc::clone(&left), empty(&join.right)];
        let hashed = match join.hash() {
            Some(hash) => Some(hash.builder().reset_state().recompute_properties().with_new_children(sides)?.build()?),
            None => None,
        };
        Ok(Arc::new(Self { left, hashed, memory, key_sets, row_bytes, copy, starting: Mutex::new(()) }))
    }
}

/// Joins a table with the partitions of one right side.
pub(super) struct Probe {
    running: Plan,
    right: Arc<Side>,
    config: SessionConfig,
    /// Whether right rows may be wide, and may be read before the table is built.
    peeks: bool,
    table: Arc<Table>,
}

impl Probe {
    pub(super) fn new(join: &Join, table: Arc<Table>, context: &TaskContext) -> Result<Arc<Self>> {
        join.key_filters.publish(&table.key_sets);
        let side = if join.hash().is_some_and(passes_order) { Side::sorted } else { Side::unsorted };
        let right = side(&join.right, join.probe_partitions());
        let sides: Vec<Plan> = vec![Arc::clone(&table.left), right.clone()];
        let running: Plan = if let Some(hashed) = &table.hashed {
            let mut hashed = hashed.builder().recompute_properties().with_new_children(sides)?.build()?;
            if let Some(filter) = dynamic_filter(join) {
                hashed = hashed.with_dynamic_filter_expr(filter)?;
            }
            Arc::new(hashed)
        } else {
            let options = ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute);
            Arc::clone(&join.node).replace_children(sides, options)?
        };
        let is_narrow = join.right.schema().fields().iter().all(|field| field.data_type().is_primitive());
        // A scan that starts before its filter is filled in skips nothing.
        let peeks = !is_narrow && table.row_bytes.is_some() && dynamic_filter(join).is_none();
        let config = context.session_config().clone();
        Ok(Arc::new(Self { running: yielding::wrap(running)?, right, config, peeks, table }))
    }

    /// The joined rows of one partition, and their metrics.
    pub(super) async fn rows(
        self: Arc<Self>,
        partition: usize,
        right: SendableRecordBatchStream,
    ) -> Result<(Batches, Vec<Arc<Metric>>)> {
        if !self.peeks {
            return self.start(partition, right, 0);
        }
        let (schema, mut right) = (right.schema(), right.fuse());
        let first = right.try_next().await?;
        let bytes = first.as_ref().and_then(row_bytes).unwrap_or(0);
        self.start(partition, with_schema(schema, stream::iter(first).map(Ok).chain(right)), bytes)
    }

    fn start(
        self: Arc<Self>,
        partition: usize,
        right: SendableRecordBatchStream,
        right_row_bytes: usize,
    ) -> Result<(Batches, Vec<Arc<Metric>>)> {
        let batch_rows = max_batch_bytes(&self.config) / (self.table.row_bytes.unwrap_or(0) + right_row_bytes).max(1);
        let mut config = self.config.clone();
        if batch_rows < config.batch_size() {
            config = config.with_batch_size(batch_rows.max(1));
        }
        let (context, is_large) = (unlimited(&config), self.table.memory.size() > MAX_INLINE_BYTES);
        let starting = self.table.starting.lock();
        self.right.push(if is_large { after_build(Arc::clone(&self.table), right) } else { right });
        let others = self.running.metrics().unwrap_or_default().iter().count();
        let rows = self.running.execute(partition, context)?;
        let metrics = self.running.metrics().unwrap_or_default().iter().skip(others).cloned().collect();
        drop(starting);
        let rows = holding(rows.boxed(), self);
        Ok((if is_large { yielding::start_blocking(rows) } else { rows }, metrics))
    }
}

fn sampled_row_bytes(batches: &[RecordBatch]) -> Option<usize> {
    batches.iter().step_by(batches.len() / SAMPLED_BATCHES + 1).filter_map(row_bytes).max()
}

pub(super) fn row_bytes(batch: &RecordBatch) -> Option<usize> {
    let rows = batch.num_rows().min(SAMPLED_ROWS);
    value_bytes(&batch.slice(0, rows)).checked_div(rows)
}

/// A join first reads its right side when it has built its table. That ends the poll on the blocking thread.
fn after_build(table: Arc<Table>, right: SendableRecordBatchStream) -> SendableRecordBatchStream {
    let schema = right.schema();
    let opened = async move {
        table.copy.free();
        tokio::task::yield_now().await;
        right
    };
    with_schema(schema, stream::once(opened).flatten())
}

/// Gives the scans below a join that DataFusion does not run the keys of `left`, by a hash join with no right rows.
pub(super) async fn fill_dynamic_filter(join: &Join, left: RecordBatch, config: &SessionConfig) -> Result<()> {
    let (Some(hash), Some(filter)) = (join.hash(), dynamic_filter(join)) else { return Ok(()) };
    let empty: Plan = Arc::new(EmptyExec::new(join.left.schema()));
    let left = Side::of(&empty, with_schema(left.schema(), stream::iter([Ok(left)])));
    let right = Side::of(&join.right, with_schema(join.right.schema(), stream::empty()));
    let filling = hash.builder().reset_state().recompute_properties().with_new_children(vec![left, right])?.build()?;
    let mut rows = filling.with_dynamic_filter_expr(filter)?.execute(0, unlimited(config))?;
    rows.try_next().await.map(drop)
}

/// What the join fills in for the scans below it. Only one that has all keys may do that.
///
/// DataFusion also gives a filter to a join that reads nothing but shuffles.
pub(super) fn dynamic_filter(join: &Join) -> Option<Arc<DynamicFilterPhysicalExpr>> {
    let has_all_keys = join.probe_partitions() == join.right.output_partitioning().partition_count();
    let filter = join.hash()?.dynamic_expressions_produced().pop().filter(|_| has_all_keys)?;
    if !join.right.exists(|node| Ok(is_scan(node) && node.name() != "ShuffleReaderExec")).ok()? {
        return None;
    }
    Arc::downcast(filter).ok()
}
