//! The node that reads a shuffle on a worker, in the place of Ballista's reader, which holds remote blocks whole. Edge.
//!
//! Local blocks are read from their files. Each other holder sends its blocks as one stream, which is decoded as it arrives.

use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::io::BufReader;
use std::sync::{Arc, OnceLock};

use arrow::array::RecordBatch;
use arrow::ipc::reader::StreamReader;
use ballista_core::client::BlockDataStream;
use ballista_core::execution_plans::ShuffleReaderExec;
use ballista_core::extension::SessionConfigExt;
use ballista_core::serde::scheduler::PartitionLocation;
use bytes::Bytes;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::utils::memory::get_record_batch_memory_size;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryReservation};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::coalesce::LimitedBatchCoalescer;
use datafusion::physical_plan::coop::make_cooperative;
use datafusion::physical_plan::metrics::{BaselineMetrics, Count, ExecutionPlanMetricsSet, MetricsSet};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, Partitioning};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt, future};
use lake_engine_base::plan_methods;
use lake_engine_operators::compressed_shuffle::{self, Decoder};
use lake_proto::ErrorClass;
use lake_proto::v1::shuffle_block::Kind;
use lake_proto::v1::{Holder, ShuffleBlock};

use super::blocks::OpenBlock;
use super::fetch::{Fetch, FetchError, Sources};
use super::peers::WINDOW_BYTES;

/// Holders that send to one reader at once, where the memory pool has room for their windows.
const MAX_STREAMS: usize = 8;

type Batches = BoxStream<'static, Result<RecordBatch>>;

/// The plan with a [`FetchExec`] for each of its readers. `sources` takes the number of the stage that is read.
pub(crate) fn put(plan: Arc<dyn ExecutionPlan>, sources: impl Fn(u32) -> Sources) -> Result<Arc<dyn ExecutionPlan>> {
    let replaced = plan.transform_up(|node| {
        let Some(reader) = node.downcast_ref::<ShuffleReaderExec>() else { return Ok(Transformed::no(node)) };
        let fetch = FetchExec {
            sources: sources(u32::try_from(reader.stage_id).unwrap_or(u32::MAX)),
            planned: Arc::new(reader.clone()),
            metrics: ExecutionPlanMetricsSet::new(),
            plain_bytes: Count::new(),
            compressed_bytes: Count::new(),
        };
        Ok(Transformed::yes(Arc::new(fetch) as Arc<dyn ExecutionPlan>))
    })?;
    Ok(replaced.data)
}

/// Reads the blocks that the plan's reader names. It has that reader's name, by which masters find its figures.
#[derive(Debug, Clone)]
pub(crate) struct FetchExec {
    planned: Arc<ShuffleReaderExec>,
    sources: Sources,
    metrics: ExecutionPlanMetricsSet,
    plain_bytes: Count,
    compressed_bytes: Count,
}

impl FetchExec {
    /// The blocks that it reads, if all tasks of its stage read them.
    pub(crate) fn broadcast_blocks(&self) -> Option<&[PartitionLocation]> {
        self.planned.partition.first().filter(|_| self.planned.broadcast).map(Vec::as_slice)
    }

    /// The bytes of its blocks, as their writers count them. The plan has only the sizes before compression.
    pub(crate) fn read_bytes(&self) -> u64 {
        if self.compressed_bytes.value() > 0 || self.plain_bytes.value() == 0 {
            return (self.compressed_bytes.value() + self.plain_bytes.value()) as u64;
        }
        self.planned.partition.iter().flatten().filter_map(|location| location.partition_stats.num_bytes()).sum()
    }

    fn local(&self, location: PartitionLocation, context: Arc<TaskContext>) -> Batches {
        let holder = holder(&location);
        let batches = self.open(location, context).unwrap_or_else(|error| stream::iter([Err(error)]).boxed());
        self.rows(batches, holder, Arc::default())
    }

    fn open(&self, location: PartitionLocation, context: Arc<TaskContext>) -> Result<Batches> {
        let path = self.sources.files.path(&block(&location))?;
        let opened = OpenBlock::new(&path, &block(&location))?;
        if location.is_sort_shuffle {
            let bytes = stream::iter(opened.into_extents()).map_err(DataFusionError::from);
            return Ok(stream::once(decode(bytes.boxed())).try_flatten().boxed());
        }
        let batches = StreamReader::try_new(BufReader::new(File::open(&path)?), None)?;
        if compressed_shuffle::is_compressed(&batches.schema()) {
            return Ok(stream::iter(batches).map_err(DataFusionError::from).boxed());
        }
        // Ballista's reader skips the validation of arrays, which safe code cannot.
        let one = Partitioning::UnknownPartitioning(1);
        let reader = ShuffleReaderExec::try_new(self.planned.stage_id, vec![vec![location]], self.schema(), one)?;
        let directory = self.sources.files.shuffle.to_string_lossy().into_owned();
        Ok(reader.with_work_dir(directory).execute(0, context)?.boxed())
    }

    fn remote(&self, holder: Holder, blocks: Vec<ShuffleBlock>) -> Batches {
        // Ballista's decoder keeps only the text of an error.
        let failure: Arc<OnceLock<FetchError>> = Arc::default();
        let noted = Arc::clone(&failure);
        let fetch = Fetch::new(self.sources.clone(), holder.clone(), blocks);
        let bytes = stream::try_unfold(fetch, next_bytes)
            .map_err(move |error| DataFusionError::Execution(noted.get_or_init(|| error).to_string()));
        self.rows(stream::once(decode(bytes.boxed())).try_flatten().boxed(), holder, failure)
    }

    /// The rows in the batches of a holder's files. An error other than `failure` means that a file is damaged.
    fn rows(&self, batches: Batches, holder: Holder, failure: Arc<OnceLock<FetchError>>) -> Batches {
        let (node, stage) = (self.clone(), self.sources.files.stage);
        let mut decoder = None;
        let rows = batches.and_then(move |batch| future::ready(node.decompress(batch, &mut decoder)));
        let rows = rows.map_ok(|rows| stream::iter(rows).map(Ok::<RecordBatch, DataFusionError>)).try_flatten();
        let blamed = rows.map_err(move |error| {
            let damaged = || FetchError::new(ErrorClass::NotFound, &holder, stage, &error.strip_backtrace());
            DataFusionError::External(Box::new(failure.get_or_init(damaged).clone()))
        });
        blamed.boxed()
    }

    fn decompress(&self, batch: RecordBatch, decoder: &mut Option<Decoder>) -> Result<Vec<RecordBatch>> {
        let Some(frames) = compressed_shuffle::frames(&batch) else {
            self.plain_bytes.add(get_record_batch_memory_size(&batch));
            return Ok(vec![batch]);
        };
        let known = decoder.take().map_or_else(Decoder::new, Ok)?;
        let decoder = decoder.insert(known);
        let (schema, mut rows) = (self.schema(), Vec::new());
        for frame in frames.iter().flatten() {
            self.compressed_bytes.add(frame.len());
            rows.push(decoder.decode(frame, &schema)?);
        }
        Ok(rows)
    }
}

impl DisplayAs for FetchExec {
    fn fmt_as(&self, format: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.planned.fmt_as(format, f)
    }
}

impl ExecutionPlan for FetchExec {
    plan_methods!(planned: name, properties);
    plan_methods!(no_expressions);

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        Vec::new()
    }

    fn with_new_children(self: Arc<Self>, _: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(self)
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let Some(locations) = self.planned.partition.get(if self.planned.broadcast { 0 } else { partition }) else {
            return Err(DataFusionError::Internal(format!("a shuffle reader has no partition {partition}")));
        };
        let reads_files = !context.session_config().ballista_shuffle_reader_force_remote_read();
        let mut local = Vec::new();
        let mut remote: BTreeMap<&str, (Holder, Vec<ShuffleBlock>)> = BTreeMap::new();
        for location in locations {
            if reads_files && self.sources.files.has(&block(location)) {
                local.push(location.clone());
            } else {
                let of_holder = remote.entry(location.executor_meta.id.as_str());
                of_holder.or_insert_with(|| (holder(location), Vec::new())).1.push(block(location));
            }
        }
        let mut remote: Vec<Batches> =
            remote.into_values().map(|(holder, blocks)| self.remote(holder, blocks)).collect();
        // The tasks of a stage begin with different holders.
        let first = locations.first().and_then(|location| location.partition_id.partition_id.checked_rem(remote.len()));
        remote.rotate_left(first.unwrap_or(0));
        let windows = MemoryConsumer::new("ShuffleFetch").register(context.memory_pool());
        let streams = reserve_windows(&windows, remote.len());

        let (node, schema) = (self.clone(), self.schema());
        let coalescer = LimitedBatchCoalescer::new(schema.clone(), context.session_config().batch_size(), None);
        let local = stream::iter(local).flat_map(move |location| node.local(location, Arc::clone(&context)));
        let input = stream::select(stream::iter(remote).flatten_unordered(streams.max(1)), local).boxed();
        let mut output =
            stream::try_unfold(Coalescer { input: Some(input), coalescer, windows }, Coalescer::next_batch).boxed();
        let metrics = BaselineMetrics::new(&self.metrics, partition);
        let measured = stream::poll_fn(move |context| {
            let _timer = metrics.elapsed_compute().timer();
            metrics.record_poll(output.poll_next_unpin(context))
        });
        Ok(make_cooperative(Box::pin(RecordBatchStreamAdapter::new(schema, measured.fuse()))))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}

/// Joins the small batches of small blocks.
struct Coalescer {
    input: Option<Batches>,
    coalescer: LimitedBatchCoalescer,
    windows: MemoryReservation,
}

impl Coalescer {
    async fn next_batch(mut self) -> Result<Option<(RecordBatch, Self)>> {
        loop {
            if let Some(batch) = self.coalescer.next_completed_batch() {
                return Ok(Some((batch, self)));
            }
            let Some(input) = self.input.as_mut() else { return Ok(None) };
            let next = input.try_next().await?;
            if let Some(batch) = next {
                self.coalescer.push_batch(batch)?;
            } else {
                self.input = None;
                self.windows.free();
                self.coalescer.finish()?;
            }
        }
    }
}

/// How many streams have room in the pool. A reader opens one even without room, because its consumer can spill only when
/// it gets rows.
fn reserve_windows(windows: &MemoryReservation, holders: usize) -> usize {
    (0..holders.min(MAX_STREAMS)).take_while(|_| windows.try_grow(WINDOW_BYTES as usize).is_ok()).count()
}

async fn next_bytes(mut fetch: Fetch) -> Result<Option<(Bytes, Fetch)>, FetchError> {
    loop {
        let Some(chunk) = fetch.next_chunk().await? else { return Ok(None) };
        if !chunk.bytes.is_empty() {
            return Ok(Some((chunk.bytes, fetch)));
        }
    }
}

/// The batches of Arrow IPC streams that follow each other.
async fn decode(mut bytes: BoxStream<'static, Result<Bytes>>) -> Result<Batches> {
    let Some(first) = bytes.try_next().await? else { return Ok(stream::empty().boxed()) };
    let bytes: BoxStream<'static, Result<Bytes>> = stream::iter([Ok(first)]).chain(bytes).boxed();
    Ok(BlockDataStream::try_new(bytes).await?.boxed())
}

/// A file is named after its attempt, and no attempt has the number 0.
fn block(location: &PartitionLocation) -> ShuffleBlock {
    let kind = if location.is_sort_shuffle { Kind::SortedPartition } else { Kind::Passthrough };
    let (attempt, partition) = (location.file_id.unwrap_or(0), location.partition_id.partition_id as u64);
    ShuffleBlock { attempt, partition, kind: kind.into() }
}

fn holder(location: &PartitionLocation) -> Holder {
    let worker = &location.executor_meta;
    Holder { worker_id: worker.id.clone(), host: worker.host.clone(), flight_port: u32::from(worker.port) }
}
