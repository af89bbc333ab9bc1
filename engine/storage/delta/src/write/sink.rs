//! The open data files of one task. Edge.
//!
//! Every file is named by a fresh uuid, so attempts of a task never meet. Files are streamed to the store while they
//! are written; what is not committed is an orphan, and what is not finished is aborted when the sink is dropped.
//!
//! A task may meet more partitions than it keeps files open. Where rows come partition by partition, it closes the files that get no
//! more of them. Otherwise the rows of further partitions are deferred, so that no partition gets a file for each batch.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem;
use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch};
use arrow::compute::take_record_batch;
use datafusion::common::runtime::SpawnedTask;
use datafusion::execution::TaskContext;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryReservation};
use datafusion::physical_plan::metrics::SpillMetrics;
use deltalake_core::kernel::Add;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::Stores;
use lake_kernels::pages::value_bytes;
use object_store::ObjectStore;

use super::Target;
use super::deferred::DeferredRows;
use super::layout::Layout;
use super::partitions::Partitions;
use super::pending::PendingBatches;
use super::statistics::NaNs;
use super::uploads::{Failure, Uploads};
use super::writer::DataFileWriter;
use crate::log::stats::sketches::Sketches;

/// Files open at once in one task.
const OPEN_FILES: usize = 128;
/// Files that one task finishes at once, beside the open ones.
const MAX_CLOSING_FILES: usize = 32;
/// What these keep reserved, even after their end. A larger file is finished before the task goes on.
const MAX_CLOSING_BYTES: usize = 32 << 20;
/// A file makes way for another partition when so many batches, counted with the present one, have had no row for it.
const IDLE_BATCHES: u64 = 2;
/// What an open file holds at most, in row groups: the one being filled, the encoded one before it, and its parts on
/// their way to the store.
const ROW_GROUPS_HELD: usize = 3;

/// Writes batches of one table into data files.
pub(super) struct Sink {
    stores: Arc<Stores>,
    store: Arc<dyn ObjectStore>,
    failure: Arc<Failure>,
    layout: Layout,
    /// `None` for a table without partitions: all its rows are of partition 0.
    partitions: Option<Partitions>,
    open: BTreeMap<usize, OpenFile>,
    closing: VecDeque<ClosingFile>,
    pending: PendingBatches,
    deferred: DeferredRows,
    /// The partitions whose files have made way; `None` once rows are known to come in no order of partitions.
    evicted: Option<BTreeSet<usize>>,
    adds: Vec<Add>,
    memory: MemoryReservation,
    /// The number of the batch at hand.
    clock: u64,
}

struct ClosingFile {
    task: SpawnedTask<Result<Vec<Add>>>,
    held: usize,
    nans: NaNs,
    sketches: Sketches,
}

struct OpenFile {
    writer: DataFileWriter,
    rows: usize,
    held: usize,
    used: u64,
    nans: NaNs,
    sketches: Sketches,
}

impl Sink {
    /// # Errors
    /// As [`Stores::rooted`].
    pub(super) fn new(target: Target, context: &TaskContext, partition: usize, spills: SpillMetrics) -> Result<Self> {
        let stores = Stores::of(context)?;
        let failure = Arc::new(Failure::default());
        let store = stores.rooted(&target.location)?;
        let store = Arc::new(Uploads::new(store, failure.clone(), target.file_bytes.get()));
        let consumer = MemoryConsumer::new(format!("DeltaWriteExec[{partition}]")).with_can_spill(true);
        let memory = consumer.register(context.memory_pool());
        let layout = Layout::new(target, context.memory_pool().as_ref())?;
        let partitions = layout.partitions()?;
        Ok(Self {
            stores,
            store,
            failure,
            layout,
            partitions,
            open: BTreeMap::new(),
            closing: VecDeque::new(),
            pending: PendingBatches::new(memory.new_empty()),
            deferred: DeferredRows::new(context.runtime_env(), spills),
            evicted: Some(BTreeSet::new()),
            adds: Vec::new(),
            memory,
            clock: 0,
        })
    }

    /// The same sink, which encodes a file on so many threads.
    pub(super) fn with_threads(mut self, threads: usize) -> Self {
        self.layout.threads = threads;
        self
    }

    /// Takes the rows of `batch`, which has the table's columns.
    ///
    /// # Errors
    /// The store's class; `resource` (code `memory`) when not even one file's buffer fits the memory pool; those of the
    /// disk for deferred rows.
    pub(super) async fn write(&mut self, batch: &RecordBatch) -> Result<()> {
        let Some(joined) = self.pending.push(batch)? else { return Ok(()) };
        self.distribute(&joined).await
    }

    async fn distribute(&mut self, batch: &RecordBatch) -> Result<()> {
        if batch.num_rows() == 0 {
            return Ok(());
        }
        self.clock += 1;
        let rows = self.layout.rows(batch)?;
        let keys = self.layout.keys(batch)?;
        let Some(partitions) = &mut self.partitions else {
            return self.write_partition(0, &[], 0, &rows).await;
        };
        let known = partitions.count();
        let split = partitions.split(&keys)?;
        self.pending.expect_partitions(split.iter().filter(|(partition, _)| *partition < known).count());
        for (partition, _) in &split {
            if let Some(file) = self.open.get_mut(partition) {
                file.used = self.clock;
            }
        }
        for (partition, members) in split {
            if !self.make_room(partition).await? {
                self.deferred.add(partition, &members);
                continue;
            }
            let first = members.values().first().map_or(0, |row| *row as usize);
            if members.len() == rows.num_rows() {
                self.write_partition(partition, &keys, first, &rows).await?;
            } else {
                self.write_partition(partition, &keys, first, &take_record_batch(&rows, &members)?).await?;
            }
        }
        self.deferred.spill(batch)
    }

    /// Whether the partition has a file, or may open one.
    async fn make_room(&mut self, partition: usize) -> Result<bool> {
        if self.deferred.has(partition) {
            return Ok(false);
        }
        if self.evicted.as_ref().is_some_and(|evicted| evicted.contains(&partition)) {
            self.evicted = None;
        }
        if self.open.len() < OPEN_FILES || self.open.contains_key(&partition) {
            return Ok(true);
        }
        let Some(evicted) = &mut self.evicted else { return Ok(false) };
        let idle = self.open.iter().find(|(_, file)| file.used + IDLE_BATCHES <= self.clock);
        let Some(idle) = idle.map(|(partition, _)| *partition) else { return Ok(false) };
        evicted.insert(idle);
        self.close_file(idle).await?;
        Ok(true)
    }

    /// `rows` are all of `partition`; its values stand in row `first` of `keys`.
    async fn write_partition(
        &mut self,
        partition: usize,
        keys: &[ArrayRef],
        first: usize,
        rows: &RecordBatch,
    ) -> Result<()> {
        let Some(limit) = self.layout.target.file_rows else {
            return self.append(partition, keys, first, rows).await;
        };
        let mut done = 0;
        while done < rows.num_rows() {
            let room = limit.get().saturating_sub(self.open.get(&partition).map_or(0, |file| file.rows));
            let count = room.min(rows.num_rows() - done);
            self.append(partition, keys, first, &rows.slice(done, count)).await?;
            if count == room {
                self.close_file(partition).await?;
            }
            done += count;
        }
        Ok(())
    }

    async fn append(&mut self, partition: usize, keys: &[ArrayRef], first: usize, rows: &RecordBatch) -> Result<()> {
        if !self.open.contains_key(&partition) {
            self.open_file(partition, keys, first, rows)?;
        }
        let bytes: usize = rows.columns().iter().map(|column| value_bytes(column.as_ref())).sum();
        self.reserve(partition, bytes).await?;
        if !self.open.contains_key(&partition) {
            // Its own file had to go to make room.
            self.open_file(partition, keys, first, rows)?;
        }
        let file = self.open.get_mut(&partition).ok_or_else(|| EngineError::internal("an open data file was lost"))?;
        file.used = self.clock;
        file.rows += rows.num_rows();
        file.nans.look(rows);
        file.sketches.look(rows);
        let written = Box::pin(file.writer.write(rows)).await;
        self.check()?;
        written.map_err(|error| within(error, &self.layout.target))
    }

    fn open_file(&mut self, partition: usize, keys: &[ArrayRef], first: usize, rows: &RecordBatch) -> Result<()> {
        let writer = self.layout.open_file(self.store.clone(), self.layout.values(keys, first)?, rows)?;
        let target = &self.layout.target;
        let sketches = Sketches::new(rows.schema_ref(), target.indexed_columns, target.stats_columns.as_deref());
        let nans = NaNs::default();
        self.open.insert(partition, OpenFile { writer, rows: 0, held: 0, used: self.clock, nans, sketches });
        Ok(())
    }

    /// Whether all uploads so far have gone well.
    fn check(&self) -> Result<()> {
        self.failure.check().map_err(|error| within(error, &self.layout.target))
    }

    /// Accounts for `bytes` more in the buffers of the partition's file; closes the fullest files when memory is short.
    async fn reserve(&mut self, partition: usize, bytes: usize) -> Result<()> {
        loop {
            let limit = self.layout.row_group_bytes * ROW_GROUPS_HELD;
            let Some(file) = self.open.get_mut(&partition) else { return Ok(()) };
            let growth = (file.held + bytes).min(limit).saturating_sub(file.held);
            let Err(error) = self.memory.try_grow(growth) else {
                file.held += growth;
                return Ok(());
            };
            if !self.closing.is_empty() {
                self.await_closed().await?;
                continue;
            }
            let fullest = self.open.iter().filter(|(_, file)| file.held > 0).max_by_key(|(_, file)| file.held);
            match fullest.map(|(partition, _)| *partition) {
                Some(fullest) => self.close_file(fullest).await?,
                None => return Err(EngineError::from(error).within("a data file's buffer does not fit")),
            }
        }
    }

    /// Begins to finish the partition's file, if it has one.
    async fn close_file(&mut self, partition: usize) -> Result<()> {
        if self.closing.len() >= MAX_CLOSING_FILES {
            self.await_closed().await?;
        }
        if let Some(OpenFile { writer, held, nans, sketches, .. }) = self.open.remove(&partition) {
            self.closing.push_back(ClosingFile { task: SpawnedTask::spawn(writer.close()), held, nans, sketches });
        }
        while self.closing.iter().map(|file| file.held).sum::<usize>() > MAX_CLOSING_BYTES {
            self.await_closed().await?;
        }
        Ok(())
    }

    /// Waits for the file that has been closing longest.
    async fn await_closed(&mut self) -> Result<()> {
        // The task stays here meanwhile. If it went with a dropped query, its upload would be neither completed nor aborted.
        let Some(file) = self.closing.front_mut() else { return Ok(()) };
        let closed = (&mut file.task).await;
        let file = self.closing.pop_front().ok_or_else(|| EngineError::internal("a closing data file was lost"))?;
        self.memory.shrink(file.held);
        self.check()?;
        let closed = closed.map_err(|error| EngineError::internal(error.to_string()))?;
        let mut closed = closed.map_err(|error| within(error, &self.layout.target))?;
        file.sketches.tag(&mut closed);
        for mut add in closed {
            add.stats = add.stats.map(|text| self.layout.statistics(&text, &file.nans)).transpose()?;
            super::hidden_partitions::move_to_tag(&mut add);
            self.adds.push(add);
        }
        Ok(())
    }

    /// Writes the deferred rows, and finishes every file.
    ///
    /// # Errors
    /// As [`Self::write`].
    pub(super) async fn close(mut self) -> Result<Vec<Add>> {
        if let Some(rest) = self.pending.take()? {
            Box::pin(self.distribute(&rest)).await?;
        }
        self.evicted = None;
        let mut buckets = Vec::new();
        loop {
            for partition in Vec::from_iter(self.open.keys().copied()) {
                self.close_file(partition).await?;
            }
            buckets.extend(self.deferred.take_buckets()?);
            let Some(bucket) = buckets.pop() else { break };
            let mut rows = bucket.open()?;
            while let Some(batch) = rows.next_batch().await? {
                Box::pin(self.distribute(&batch)).await?;
            }
        }
        while !self.closing.is_empty() {
            self.await_closed().await?;
        }
        Ok(mem::take(&mut self.adds))
    }

    /// Gives up what is not finished; finished files stay behind as orphans.
    pub(super) async fn abort(mut self) {
        abort_files(mem::take(&mut self.open), mem::take(&mut self.closing)).await;
    }
}

async fn abort_files(open: BTreeMap<usize, OpenFile>, closing: VecDeque<ClosingFile>) {
    for (_, file) in open {
        if let Err(error) = file.writer.abort().await {
            tracing::warn!(%error, "upload of a data file could not be aborted");
        }
    }
    for file in closing {
        // It completes its upload, or takes it back.
        let _ = file.task.await;
    }
}

impl Drop for Sink {
    fn drop(&mut self) {
        if self.open.is_empty() && self.closing.is_empty() {
            return;
        }
        // A dropped query cannot wait.
        self.stores.clean_up(abort_files(mem::take(&mut self.open), mem::take(&mut self.closing)));
    }
}

fn within(error: EngineError, target: &Target) -> EngineError {
    error.within(format!("cannot write to table '{}'", target.location))
}

#[cfg(test)]
mod tests {
    use arrow::array::Int64Array;
    use arrow::datatypes::DataType;
    use datafusion::physical_plan::metrics::ExecutionPlanMetricsSet;

    use super::*;
    use crate::tests::lake;
    use crate::write::WriteSpec;

    #[tokio::test]
    async fn batches_wait_once_their_partitions_come_back_and_are_written_at_the_end() {
        let lake = lake(1);
        let table = lake.create("t", &[("p", DataType::Int64), ("n", DataType::Int64)], &["p"]).await;
        let target = WriteSpec::new(&table, 128 << 20).unwrap().target;
        let column: ArrayRef = Arc::new(Int64Array::from_iter_values((0..100).map(|row| row % 2)));
        let batch = RecordBatch::try_new(target.schema.clone(), vec![column; 2]).unwrap();
        let spills = SpillMetrics::new(&ExecutionPlanMetricsSet::new(), 0);
        let mut sink = Sink::new(target, &lake.session.task_ctx(), 0, spills).unwrap();
        for _ in 0..10 {
            Box::pin(sink.write(&batch)).await.unwrap();
        }
        assert_eq!(sink.clock, 2);
        let adds = Box::pin(sink.close()).await.unwrap();
        let has_all_rows = |add: &Add| add.stats.as_ref().is_some_and(|stats| stats.contains("\"numRecords\":500"));
        assert!(adds.len() == 2 && adds.iter().all(has_all_rows), "{adds:?}");
    }
}
