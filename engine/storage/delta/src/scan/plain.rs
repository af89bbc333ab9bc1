//! The order and the portions in which a task reads files from their store. Edge.
//!
//! From an object store, each small file and each row group is a part that is read ahead. From a disk, files are read in turn,
//! in portions that begin small while a row filter is to be measured.

use std::sync::Arc;

use arrow::array::RecordBatch;
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::parquet::ParquetAccessPlan;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::TaskContext;
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream};
use futures::{FutureExt, StreamExt, TryFutureExt};
use lake_engine_optimizer::workarounds::old_dates::Julian;
use lake_engine_stores::read_ahead::{MAX_PARTS_AHEAD, Part, read_ahead};
use lake_engine_stores::requests::{MAX_SMALL_FILE_BYTES, Requests};
use parquet::file::metadata::{PageIndexPolicy, ParquetMetaData, RowGroupMetaData};

use super::known::{groups_to_read, with_groups};
use super::reader::Reader;
use super::readers::Readers;
use crate::schema::columns::Mapping;

/// Each portion has so many times the row groups or files of the one before.
const GROWTH: usize = 4;
/// A guess at the memory of a small file and its first batch, in times its size.
const SMALL_FILE_COPIES: usize = 4;
/// What the reader of a column keeps unpacked beside a batch: a dictionary and a page.
const UNPACKED_BYTES: usize = 2 << 20;
/// A guess at the memory of a decoded value, without the bytes of a string.
const VALUE_BYTES: usize = 8;

pub(super) type Batches = BoxStream<'static, Result<RecordBatch>>;
pub(super) type Parts = BoxStream<'static, Part<DataFusionError>>;

/// Reads files of one store without the cache of columns.
pub(super) struct PlainScan {
    pub(super) reader: Reader,
    pub(super) readers: Readers,
    pub(super) julian: Option<Julian>,
    pub(super) context: Arc<TaskContext>,
}

impl PlainScan {
    /// The rows of `files` in their order.
    pub(super) fn rows(self: Arc<Self>, files: Vec<PartitionedFile>) -> Batches {
        // The first part may have all the rows that a limit wants.
        let Some(requests) = self.readers.requests().filter(|_| self.reader.limit.is_none()).cloned() else {
            return self.in_turn(files);
        };
        let context = self.context.clone();
        read_files_ahead(files, requests, &context, move |file| self.clone().parts(file).boxed())
    }

    /// As [`Self::rows`], one request after the other.
    pub(super) fn in_turn(self: Arc<Self>, files: Vec<PartitionedFile>) -> Batches {
        let rows = async move {
            let portions = self.portions(files).await?;
            Ok::<_, DataFusionError>(stream::iter(portions).flat_map(move |files| self.clone().read(files)))
        };
        rows.try_flatten_stream().boxed()
    }

    /// The parts of a file in an object store.
    pub(super) async fn parts(self: Arc<Self>, file: PartitionedFile) -> lake_engine_base::Result<Parts> {
        let size = file.object_meta.size;
        if size <= MAX_SMALL_FILE_BYTES {
            let bytes = usize::try_from(size).ok().map(|size| size * SMALL_FILE_COPIES);
            return Ok(stream::iter([Part { rows: self.read(vec![file]), bytes }]).boxed());
        }
        let Some(footer) = self.footer(&file).await? else {
            return Ok(stream::iter([Part { rows: self.read(vec![file]), bytes: None }]).boxed());
        };
        let estimate = |group: usize| (group, self.held_bytes(footer.row_group(group)));
        let groups: Vec<(usize, usize)> = groups_to_read(&file, &footer).into_iter().map(estimate).collect();
        let total = footer.num_row_groups();
        let part = move |(group, bytes): (usize, usize)| {
            let rows = self.clone().read(vec![with_groups(&file, total, &[group])]);
            Part { rows, bytes: Some(bytes) }
        };
        Ok(stream::iter(groups).map(part).boxed())
    }

    /// About the memory that the reader of a row group holds when it has its first batch.
    pub(super) fn held_bytes(&self, group: &RowGroupMetaData) -> usize {
        let layout = &self.reader.layout;
        let size = |number: i64| usize::try_from(number).unwrap_or(0);
        let rows = size(group.num_rows()).max(1);
        let batch = rows.min(self.context.session_config().batch_size());
        let wanted = || layout.projection.iter().filter_map(|index| layout.file.fields().get(*index));
        let filter = self.reader.row_filter.as_ref().filter(|filter| filter.is_worthwhile());
        // The reader keeps the values that it has decoded for conditions.
        let mut bytes = rows.saturating_mul(filter.map_or(0, |filter| filter.columns) * VALUE_BYTES);
        for chunk in group.columns() {
            let name = chunk.column_path().parts().first();
            if layout.mapping == Mapping::Id || wanted().any(|field| Some(field.name()) == name) {
                let unpacked = size(chunk.uncompressed_size());
                let unpacked = unpacked.min((unpacked / rows * batch).saturating_add(UNPACKED_BYTES));
                bytes = [size(chunk.compressed_size()), unpacked, batch * VALUE_BYTES]
                    .into_iter()
                    .fold(bytes, usize::saturating_add);
            }
        }
        bytes
    }

    /// One run of the Parquet reader. Whether it filters rows is decided when it is first polled.
    fn read(self: Arc<Self>, files: Vec<PartitionedFile>) -> Batches {
        let opening = async move { self.reader.scan(self.readers.renewed(), files, self.julian, &self.context) };
        opening.map_err(DataFusionError::from).try_flatten_stream().boxed()
    }

    /// The same rows in portions, after each of which the row filter may be given up.
    async fn portions(&self, mut files: Vec<PartitionedFile>) -> Result<Vec<Vec<PartitionedFile>>> {
        let Some(filter) = self.reader.row_filter.as_ref().filter(|filter| filter.is_worthwhile()) else {
            return Ok(vec![files]);
        };
        let mut portions = Vec::new();
        let first = files.first().filter(|file| !filter.is_measured() && file.object_meta.size > MAX_SMALL_FILE_BYTES);
        if let Some(first) = first
            && let Some(footer) = self.footer(first).await?
        {
            let portion = |groups: Vec<usize>| vec![with_groups(first, footer.num_row_groups(), &groups)];
            portions.extend(growing_portions(groups_to_read(first, &footer)).into_iter().map(portion));
            files.remove(0);
        }
        portions.extend(growing_portions(files));
        Ok(portions)
    }

    /// The footer of a file that is to be cut; `None` when it has other row groups than the plan knows, which the reader reports.
    async fn footer(&self, file: &PartitionedFile) -> lake_engine_base::Result<Option<Arc<ParquetMetaData>>> {
        let mut footer = self.readers.footer(&file.object_meta, PageIndexPolicy::Skip).await?;
        // Each run of the reader would load the page index again, unless the cached footer has it.
        if self.reader.predicate.is_some() && footer.num_row_groups() > 1 {
            footer = self.readers.footer(&file.object_meta, PageIndexPolicy::Optional).await?;
        }
        let plan = file.extension::<ParquetAccessPlan>();
        Ok(plan.is_none_or(|plan| plan.len() == footer.num_row_groups()).then_some(footer))
    }
}

/// The rows of files in an object store, whose parts `cut` finds with one request at a time.
pub(super) fn read_files_ahead(
    files: Vec<PartitionedFile>,
    requests: Requests,
    context: &TaskContext,
    cut: impl Fn(PartitionedFile) -> BoxFuture<'static, lake_engine_base::Result<Parts>> + Send + 'static,
) -> Batches {
    let cuts = stream::iter(files).map(move |file| requests.clone().send(cut(file)).boxed());
    let parts = cuts.buffered(MAX_PARTS_AHEAD).flat_map(|parts| {
        parts.unwrap_or_else(|error| {
            let rows = stream::iter([Err(DataFusionError::from(error))]).boxed();
            stream::iter([Part { rows, bytes: None }]).boxed()
        })
    });
    read_ahead(parts.boxed(), context.memory_pool())
}

fn growing_portions<T>(items: Vec<T>) -> Vec<Vec<T>> {
    let (mut items, mut portions, mut length) = (items.into_iter().peekable(), Vec::new(), 1_usize);
    while items.peek().is_some() {
        portions.push(items.by_ref().take(length).collect());
        length = length.saturating_mul(GROWTH);
    }
    portions
}
