//! Row groups from the cache of columns, and into it. Edge.
//!
//! Chunks are loaded once scans have read about as many bytes of them as they have. So one pass over a table loads nothing, and
//! lookups, which read a page each, load a row group when they have cost as much. All else goes to [`PlainScan`]. Rows come
//! in the order of the files either way.

use std::ops::Range;
use std::sync::Arc;

use datafusion::common::internal_datafusion_err;
use datafusion::datasource::listing::PartitionedFile;
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::execution::memory_pool::MemoryReservation;
use futures::{FutureExt, StreamExt, TryFutureExt, TryStreamExt, stream};
use lake_engine_base::column_cache::{Chunk, ColumnCache};
use lake_engine_base::switches::Switches;
use lake_engine_optimizer::workarounds::old_dates::has_old_bounds;
use lake_engine_parquet::selection::BlockSource;
use lake_engine_stores::read_ahead::Part;
use lake_kernels::blocks::{Block, Marks};
use lake_proto::ErrorClass;
use parquet::file::metadata::PageIndexPolicy;

use super::blocks::{BlockScan, Filters};
use super::conditions::{self, Ranges};
use super::known::{Known, number};
use super::layout::Layout;
use super::plain::{Batches, Parts, PlainScan, read_files_ahead};
use super::reader::{PREPARED_AT_ONCE, Reader};
use super::readers::{Readers, explained, opened};

/// The share of their bytes in percent that scans must have read of chunks before these are loaded.
const READ_PERCENT: u64 = 75;

/// The files of one task that are in one store.
pub(super) struct CachedScan {
    reader: Reader,
    context: Arc<TaskContext>,
    cache: ColumnCache,
    /// For loads, whose reads are not reported to the cache.
    readers: Readers,
    /// For what is not worth a load yet.
    plain: Arc<PlainScan>,
    /// What distinguishes the store from all others.
    origin: String,
    blocks: Arc<BlockScan>,
}

enum Step {
    /// Read from the store.
    Plain(Vec<PartitionedFile>),
    /// A row group that is in the cache, or is to come into it.
    Cached(Arc<Known>, usize),
}

/// The columns of a row group.
struct Group {
    chunks: Vec<Chunk>,
    ranges: Ranges,
    block_rows: usize,
    /// The number of the current block.
    block: usize,
    /// Stands for those that were loaded and that the cache did not keep.
    _memory: Option<MemoryReservation>,
}

impl BlockSource for Group {
    fn advance(&mut self, rows: Range<usize>) -> bool {
        self.block = rows.start / self.block_rows;
        self.ranges.iter().all(|(column, (least, most))| {
            let block = self.chunks.get(*column).and_then(|chunk| chunk.get(self.block));
            block.is_none_or(|block| block.may_hold(*least, *most))
        })
    }

    fn block(&mut self, column: usize, _: &Marks) -> Result<&Block> {
        let block = self.chunks.get(column).and_then(|chunk| chunk.get(self.block));
        block.ok_or_else(|| internal_datafusion_err!("a cached row group lacks a block"))
    }
}

impl CachedScan {
    /// `None` for scans that do not use the cache.
    pub(super) fn new(plain: &PlainScan, origin: String) -> Option<Arc<Self>> {
        let PlainScan { reader, readers, context, .. } = plain;
        let blocks =
            reader.blocks.clone().filter(|_| Switches::of(context.session_config().options()).cached_columns)?;
        if blocks.columns.fields().iter().any(|field| field.data_type().is_nested()) {
            return None;
        }
        let cache = ColumnCache::of(context.memory_pool().as_ref())?;
        let (reader, readers, context) = (reader.clone(), readers.clone(), context.clone());
        let noting = readers.clone().noting(cache.clone());
        let plain =
            Arc::new(PlainScan { reader: reader.clone(), readers: noting, julian: None, context: context.clone() });
        Some(Arc::new(Self { reader, context, cache, readers, plain, origin, blocks }))
    }

    /// The rows of `files`, as [`PlainScan::rows`] gives them, but for some that the predicate is not true for.
    pub(super) fn rows(self: Arc<Self>, files: Vec<PartitionedFile>) -> Batches {
        let Some(requests) = self.readers.requests().cloned() else {
            return self.in_turn(files).try_flatten_stream().boxed();
        };
        let context = self.context.clone();
        read_files_ahead(files, requests, &context, move |file| self.clone().parts(file).boxed())
    }

    /// The parts of a file in an object store.
    async fn parts(self: Arc<Self>, file: PartitionedFile) -> lake_engine_base::Result<Parts> {
        let mut parts: Vec<Parts> = Vec::new();
        for step in self.clone().steps(file).await? {
            match step {
                Step::Plain(files) => {
                    for file in files {
                        parts.push(self.plain.clone().parts(file).await?);
                    }
                }
                Step::Cached(known, group) => {
                    let is_loaded = known.keys(group).iter().all(|key| self.cache.has(key));
                    let bytes = (!is_loaded).then(|| self.plain.held_bytes(known.footer.row_group(group)));
                    let rows = self.clone().run(Step::Cached(known, group)).try_flatten_stream().boxed();
                    parts.push(stream::iter([Part { rows, bytes }]).boxed());
                }
            }
        }
        Ok(stream::iter(parts).flatten().boxed())
    }

    async fn in_turn(self: Arc<Self>, files: Vec<PartitionedFile>) -> Result<Batches> {
        let planned: Vec<_> = files.into_iter().map(|file| self.clone().steps(file)).collect();
        let planned: Vec<Vec<Step>> = stream::iter(planned).buffered(PREPARED_AT_ONCE).try_collect().await?;
        let mut steps: Vec<Step> = Vec::new();
        for step in planned.into_iter().flatten() {
            match (steps.last_mut(), step) {
                (Some(Step::Plain(files)), Step::Plain(more)) => files.extend(more),
                (_, step) => steps.push(step),
            }
        }
        Ok(stream::iter(steps).then(move |step| self.clone().run(step)).try_flatten().boxed())
    }

    async fn steps(self: Arc<Self>, file: PartitionedFile) -> Result<Vec<Step>> {
        let Some(known) = self.known(&file).await? else { return Ok(vec![Step::Plain(vec![file])]) };
        let (known, ranges) = (Arc::new(known), self.ranges());
        let mut steps = Vec::new();
        let mut plain: Vec<usize> = Vec::new();
        for group in known.groups().into_iter().filter(|group| known.may_hold(*group, &ranges)) {
            if !self.is_worthwhile(&known, group) {
                plain.push(group);
                continue;
            }
            if !plain.is_empty() {
                steps.push(Step::Plain(vec![known.only(&std::mem::take(&mut plain))]));
            }
            steps.push(Step::Cached(known.clone(), group));
        }
        if !plain.is_empty() {
            steps.push(Step::Plain(vec![known.only(&plain)]));
        }
        Ok(steps)
    }

    /// `None` for a file that is new to this process, or that is better left to the plain reader.
    async fn known(&self, file: &PartitionedFile) -> Result<Option<Known>> {
        let meta = &file.object_meta;
        if !self.reader.has_typed_partitions(file) || !self.cache.knows(number(meta)) {
            return Ok(None);
        }
        // The store decides whether this job may read the file, and says whether it is still the same one.
        let found = match opened(self.readers.store(), meta).await {
            Ok(found) if found.size == meta.size => found,
            // A store that is away is not waited for twice.
            Err(error) if error.class() == ErrorClass::Unavailable => {
                return Err(explained(self.readers.store(), meta, error).await.into());
            }
            _ => return Ok(None),
        };
        let footer = self.readers.footer(meta, PageIndexPolicy::Skip).await?;
        if has_old_bounds(&footer) {
            return Ok(None);
        }
        let int96 = &self.context.session_config().options().execution.parquet.coerce_int96;
        let version = format!("{:?} {found:?} {} {int96:?}", self.origin, self.block_rows());
        Ok(Some(Known::new(file.clone(), footer, self.blocks.columns.clone(), &version)))
    }

    /// Whether scans have read enough of the chunks that the cache lacks.
    fn is_worthwhile(&self, known: &Known, group: usize) -> bool {
        let (mut read, mut size) = (0_u64, 0_u64);
        for (place, key) in known.keys(group).iter().enumerate() {
            if !self.cache.has(key) {
                let part = known.part(group, place);
                read = read.saturating_add(self.cache.noted(known.number, &part));
                size = size.saturating_add(part.end - part.start);
            }
        }
        read.saturating_mul(100) >= size.saturating_mul(READ_PERCENT)
    }

    async fn run(self: Arc<Self>, step: Step) -> Result<Batches> {
        let (known, group) = match step {
            Step::Plain(files) => return Ok(self.plain.clone().in_turn(files)),
            Step::Cached(known, group) => (known, group),
        };
        let ranges = self.ranges();
        if !known.may_hold(group, &ranges) {
            return Ok(stream::empty().boxed());
        }
        match self.chunks(&known, group, ranges).await? {
            Some(found) => {
                let values = known.file.partition_values.clone();
                Ok(self.blocks.clone().batches(Box::new(found), known.rows(group), known.live(group), values))
            }
            None => Ok(self.plain.clone().in_turn(vec![known.only(&[group])])),
        }
    }

    /// A chunk for each column; `None` when there is no room for those that the cache lacks.
    async fn chunks(&self, known: &Known, group: usize, ranges: Ranges) -> Result<Option<Group>> {
        let keys = known.keys(group);
        let mut chunks: Vec<Option<Chunk>> = keys.iter().map(|key| self.cache.get(key)).collect();
        let missing: Vec<usize> =
            chunks.iter().enumerate().filter(|(_, chunk)| chunk.is_none()).map(|(place, _)| place).collect();
        let mut unkept = None;
        if !missing.is_empty() {
            let bytes = missing.iter().map(|place| known.bytes(group, *place)).fold(0, usize::saturating_add);
            let Some(memory) = self.cache.admit(bytes) else { return Ok(None) };
            let Some(loaded) = self.load(known, group, &missing, &memory).await? else { return Ok(None) };
            for (place, blocks) in missing.iter().zip(loaded) {
                if let (Some(key), Some(slot)) = (keys.get(*place), chunks.get_mut(*place)) {
                    self.cache.put(key.clone(), slot.insert(Chunk::from(blocks)).clone());
                }
                // Not before: a scan that begins during the load would take the chunk for one that nobody has read.
                self.cache.forget(known.number, &known.part(group, *place));
            }
            if !keys.iter().all(|key| self.cache.has(key)) {
                unkept = Some(memory);
            }
        }
        self.reader.hits.add(keys.len() - missing.len());
        let chunks: Option<Vec<Chunk>> = chunks.into_iter().collect();
        Ok(chunks.map(|chunks| Group { chunks, ranges, block_rows: self.block_rows(), block: 0, _memory: unkept }))
    }

    /// The blocks of the columns at these places; `None` when `memory` cannot grow to them, or they are not cut as those of other loads.
    async fn load(
        &self,
        known: &Known,
        group: usize,
        places: &[usize],
        memory: &MemoryReservation,
    ) -> Result<Option<Vec<Vec<Block>>>> {
        let projection = places.iter().filter_map(|place| self.blocks.read.get(*place).copied()).collect();
        let layout = Arc::new(Layout { projection, ..self.reader.layout.as_ref().clone() });
        let blocks = Some(BlockScan::new(&layout, Filters::default(), self.block_rows())?);
        let reader = Reader { layout, blocks, exact: None, predicate: None, row_filter: None, ..self.reader.clone() };
        let mut batches = reader.scan(self.readers.renewed(), vec![known.whole(group)], None, &self.context)?;
        let schema = self.blocks.columns.project(places)?;
        let mut loaded: Vec<Vec<Block>> = places.iter().map(|_| Vec::new()).collect();
        let rows = known.rows(group);
        let (mut left, mut bytes) = (rows, 0_usize);
        while let Some(batch) = batches.try_next().await? {
            if batch.num_rows() != left.min(self.block_rows()) {
                return Ok(None);
            }
            left -= batch.num_rows();
            for ((blocks, array), field) in loaded.iter_mut().zip(batch.columns()).zip(schema.fields()) {
                if array.data_type() != field.data_type() {
                    return Ok(None);
                }
                let block = Block::new(array)?;
                bytes += block.bytes();
                blocks.push(block);
            }
            // The rest is taken to be like the rows so far, so a load that is too large ends after its first batch.
            if memory.try_resize(bytes.saturating_mul(rows) / (rows - left).max(1)).is_err() {
                return Ok(None);
            }
        }
        Ok((left == 0).then_some(loaded))
    }

    fn ranges(&self) -> Ranges {
        conditions::ranges(self.reader.predicate.as_ref(), &self.blocks.columns)
    }

    /// A block is a batch of the plain reader.
    fn block_rows(&self) -> usize {
        self.context.session_config().batch_size()
    }
}
