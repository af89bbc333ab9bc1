//! The readers of data files. Unlike DataFusion's, an error keeps its type, and names the file: theirs turn a store that is away
//! while a footer is read into text, and then nobody can tell it from a broken file. Edge.

use std::ops::Range;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::ParquetFileReaderFactory;
use datafusion::datasource::physical_plan::parquet::metadata::DFParquetMetadata;
use datafusion::error::Result;
use datafusion::execution::cache::cache_manager::FileMetadataCache;
use datafusion::physical_plan::metrics::{Count, ExecutionPlanMetricsSet};
use futures::FutureExt;
use futures::future::BoxFuture;
use lake_engine_base::column_cache::ColumnCache;
use lake_engine_base::memory;
use lake_engine_base::parquet_file::correct_footer;
use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_stores::requests::{MAX_SMALL_FILE_BYTES, Requests, slice_of};
use lake_proto::ErrorClass;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{GetOptions, ObjectMeta, ObjectStore, ObjectStoreExt};
use parking_lot::Mutex;
use parquet::arrow::arrow_reader::ArrowReaderOptions;
use parquet::arrow::async_reader::AsyncFileReader;
use parquet::errors::{ParquetError, Result as ParquetResult};
use parquet::file::metadata::{PageIndexPolicy, ParquetMetaData};

use super::known;

/// How long the size of a file is asked for that could not be read: a store that is away is not waited for twice.
const LOOK: Duration = Duration::from_secs(2);
/// A job that keeps running reads thousands of files below this size, each of them once.
const TINY_BYTES: u64 = 64 << 10;
/// Footers of tiny files stay in a cache that has at most so many. Otherwise they would fill all of it, round by round.
const MOST_FOOTERS: usize = 2_000;
/// Asked for at once from the end of a file in an object store. Most footers fit.
pub(super) const TAIL_BYTES: usize = 64 << 10;

/// Makes readers over one store; footers are kept in the runtime's cache.
#[derive(Debug, Clone)]
pub(super) struct Readers {
    store: Arc<dyn ObjectStore>,
    /// `None` for local files.
    requests: Option<Requests>,
    cache: Arc<FileMetadataCache>,
    bytes: Count,
    columns: Option<ColumnCache>,
    /// The small file that was read last. DataFusion makes a second reader of a file when it has a predicate.
    last: Arc<Mutex<Option<(Path, Bytes)>>>,
}

impl Readers {
    /// What is read of data files is added to `bytes`.
    pub(super) fn new(
        store: Arc<dyn ObjectStore>,
        requests: Option<Requests>,
        cache: Arc<FileMetadataCache>,
        bytes: Count,
    ) -> Self {
        Self { store, requests, cache, bytes, columns: None, last: Arc::default() }
    }

    /// The same for another run of the Parquet reader, which may go on beside this one.
    pub(super) fn renewed(&self) -> Self {
        Self { last: Arc::default(), ..self.clone() }
    }

    /// The same, but `columns` learns what is read of files that are not tiny.
    pub(super) fn noting(self, columns: ColumnCache) -> Self {
        Self { columns: Some(columns), ..self }
    }

    pub(super) fn store(&self) -> &dyn ObjectStore {
        self.store.as_ref()
    }

    /// `None` for local files.
    pub(super) fn requests(&self) -> Option<&Requests> {
        self.requests.as_ref()
    }

    /// The footer of a data file that the log describes by `meta`.
    ///
    /// # Errors
    /// As [`footer`].
    pub(super) async fn footer(
        &self,
        meta: &ObjectMeta,
        index: PageIndexPolicy,
    ) -> lake_engine_base::Result<Arc<ParquetMetaData>> {
        self.footer_in(self.store(), meta, Some(index)).await
    }

    async fn footer_in(
        &self,
        store: &dyn ObjectStore,
        meta: &ObjectMeta,
        index: Option<PageIndexPolicy>,
    ) -> lake_engine_base::Result<Arc<ParquetMetaData>> {
        let wanted = DFParquetMetadata::new(store, meta)
            .with_file_metadata_cache(Some(self.cache.clone()))
            .with_metadata_size_hint(self.requests.is_some().then_some(TAIL_BYTES))
            .with_page_index_policy(index);
        Box::pin(footer(wanted, store, meta)).await
    }
}

impl ParquetFileReaderFactory for Readers {
    fn create_reader(
        &self,
        _: usize,
        file: PartitionedFile,
        _: Option<usize>,
        _: &ExecutionPlanMetricsSet,
    ) -> Result<Box<dyn AsyncFileReader + Send>> {
        Ok(Box::new(Reader { readers: self.clone(), meta: file.object_meta }))
    }
}

struct Reader {
    readers: Readers,
    meta: ObjectMeta,
}

impl Reader {
    async fn read(&self, ranges: Vec<Range<u64>>) -> ParquetResult<Vec<Bytes>> {
        if let Some(columns) = self.readers.columns.as_ref().filter(|_| self.meta.size >= TINY_BYTES) {
            columns.note(known::number(&self.meta), &ranges);
        }
        let parts = match self.fetch(&ranges).await {
            Ok(parts) => parts,
            Err(error) => return Err(self.failed(error).await),
        };
        let bytes = parts.iter().map(Bytes::len).sum();
        self.readers.bytes.add(bytes);
        memory::charge(bytes);
        Ok(parts)
    }

    async fn fetch(&self, ranges: &[Range<u64>]) -> lake_engine_base::Result<Vec<Bytes>> {
        if let Some(whole) = self.whole().await? {
            let damaged = |_| {
                EngineError::new(ErrorClass::DataQuality, ErrorCode::BadFile, "its footer names bytes beyond its end")
            };
            return ranges.iter().map(|range| slice_of(&whole, 0, range).map_err(damaged)).collect();
        }
        match &self.readers.requests {
            Some(requests) => requests.ranges(ranges, &|range| self.request(range)).await,
            None => Ok(self.readers.store.get_ranges(&self.meta.location, ranges).await?),
        }
    }

    /// All bytes of a small file in an object store; `None` for other files.
    async fn whole(&self) -> lake_engine_base::Result<Option<Bytes>> {
        let is_small = (1..=MAX_SMALL_FILE_BYTES).contains(&self.meta.size);
        let Some(requests) = self.readers.requests.clone().filter(|_| is_small) else { return Ok(None) };
        let last = self.readers.last.lock().clone();
        if let Some((_, bytes)) = last.filter(|(path, _)| *path == self.meta.location) {
            return Ok(Some(bytes));
        }
        let all = 0..self.meta.size;
        let bytes = slice_of(&requests.send(self.request(all.clone())).await?, 0, &all)?;
        *self.readers.last.lock() = Some((self.meta.location.clone(), bytes.clone()));
        Ok(Some(bytes))
    }

    fn request(&self, range: Range<u64>) -> BoxFuture<'static, lake_engine_base::Result<Bytes>> {
        let (store, path) = (self.readers.store.clone(), self.meta.location.clone());
        async move { store.get_range(&path, range).await.map_err(EngineError::from) }.boxed()
    }

    async fn footer(&self, index: Option<PageIndexPolicy>) -> lake_engine_base::Result<Arc<ParquetMetaData>> {
        let whole = match self.whole().await {
            Ok(Some(whole)) => whole,
            Ok(None) => return self.readers.footer_in(self.readers.store(), &self.meta, index).await,
            Err(error) => return Err(explained(self.readers.store(), &self.meta, error).await),
        };
        let copy = InMemory::new();
        copy.put(&self.meta.location, whole.into()).await?;
        self.readers.footer_in(&copy, &self.meta, index).await
    }

    async fn failed(&self, error: EngineError) -> ParquetError {
        ParquetError::External(Box::new(explained(self.readers.store(), &self.meta, error).await))
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        if self.meta.size < TINY_BYTES && self.readers.cache.len() > MOST_FOOTERS {
            self.readers.cache.remove(&self.meta.location);
        }
    }
}

/// A failure to read the data file that the log describes by `meta`, with its name. A file of another size than the log
/// says was damaged: a store has no better answer to a read beyond its end than to a connection that is gone.
pub(super) async fn explained(store: &dyn ObjectStore, meta: &ObjectMeta, error: EngineError) -> EngineError {
    if error.class() == ErrorClass::Unavailable
        && let Ok(Ok(found)) = tokio::time::timeout(LOOK, store.head(&meta.location)).await
        && found.size != meta.size
    {
        let message = format!(
            "data file '{}' is damaged: it has {} bytes, the log says {}",
            meta.location, found.size, meta.size
        );
        return EngineError::new(ErrorClass::DataQuality, ErrorCode::BadFile, message);
    }
    error.within(format!("data file '{}'", meta.location))
}

/// What the store says of a data file when it gives its first byte. A `HEAD` would prove less: S3 answers it also for those who
/// may not use the key of an encrypted file.
pub(super) async fn opened(store: &dyn ObjectStore, meta: &ObjectMeta) -> lake_engine_base::Result<ObjectMeta> {
    let answer = store.get_opts(&meta.location, GetOptions::default().with_range(Some(0..1_u64))).await?;
    let found = answer.meta.clone();
    answer.bytes().await?;
    Ok(found)
}

/// The footer that `wanted` describes, of a data file that the log describes by `meta`.
///
/// # Errors
/// `data-quality` (code `bad-file`) when it is not a Parquet file, or not all of one; else the store's class.
pub(super) async fn footer(
    wanted: DFParquetMetadata<'_>,
    store: &dyn ObjectStore,
    meta: &ObjectMeta,
) -> lake_engine_base::Result<Arc<ParquetMetaData>> {
    // The decoder trusts the length that a footer gives itself, and panics when that is larger than the file.
    let read = AssertUnwindSafe(wanted.fetch_metadata()).catch_unwind().await;
    let read = read.unwrap_or_else(|_| Err(ParquetError::General("its footer is damaged".to_owned()).into()));
    match read.and_then(|footer| Ok(correct_footer(footer)?)) {
        Ok(footer) => Ok(footer),
        Err(error) => Err(explained(store, meta, EngineError::from(error).within("footer")).await),
    }
}

impl AsyncFileReader for Reader {
    fn get_bytes(&mut self, range: Range<u64>) -> BoxFuture<'_, ParquetResult<Bytes>> {
        async move { Ok(self.read(Vec::from([range])).await?.pop().unwrap_or_default()) }.boxed()
    }

    fn get_byte_ranges(&mut self, ranges: Vec<Range<u64>>) -> BoxFuture<'_, ParquetResult<Vec<Bytes>>> {
        self.read(ranges).boxed()
    }

    fn get_metadata<'a>(
        &'a mut self,
        options: Option<&'a ArrowReaderOptions>,
    ) -> BoxFuture<'a, ParquetResult<Arc<ParquetMetaData>>> {
        let index = options.map(ArrowReaderOptions::column_index_policy);
        async move { self.footer(index).await.map_err(|error| ParquetError::External(Box::new(error))) }.boxed()
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::{ArrayRef, Int64Array, RecordBatch};
    use datafusion::execution::runtime_env::RuntimeEnv;
    use parquet::arrow::ArrowWriter;

    use super::*;

    #[tokio::test]
    async fn footers_of_tiny_files_do_not_fill_the_cache() {
        let rows = RecordBatch::try_from_iter([("n", Arc::new(Int64Array::from(vec![1])) as ArrayRef)]).unwrap();
        let mut written = Vec::new();
        let mut writer = ArrowWriter::try_new(&mut written, rows.schema(), None).unwrap();
        writer.write(&rows).unwrap();
        writer.close().unwrap();
        let (written, store) = (Bytes::from(written), Arc::new(InMemory::new()));
        let cache = RuntimeEnv::default().cache_manager.get_file_metadata_cache();
        let readers = Readers::new(store.clone(), None, cache.clone(), Count::new());
        for number in 0..MOST_FOOTERS + 10 {
            let name = format!("{number}.parquet");
            store.put(&Path::from(name.as_str()), written.clone().into()).await.unwrap();
            let file = PartitionedFile::new(name, written.len() as u64);
            let mut reader = readers.create_reader(0, file, None, &ExecutionPlanMetricsSet::new()).unwrap();
            reader.get_metadata(None).await.unwrap();
        }
        assert_eq!(cache.len(), MOST_FOOTERS);
    }
}
