//! DataFusion's cached Parquet readers, but an error keeps its type, and names the file: theirs turns a store that is
//! away while a footer is read into text, and then nobody can tell it from a broken file. Edge.

use std::ops::Range;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::ParquetFileReaderFactory;
use datafusion::datasource::physical_plan::parquet::CachedParquetFileReaderFactory;
use datafusion::datasource::physical_plan::parquet::metadata::DFParquetMetadata;
use datafusion::error::Result;
use datafusion::execution::cache::cache_manager::FileMetadataCache;
use datafusion::physical_plan::metrics::{Count, ExecutionPlanMetricsSet};
use futures::FutureExt;
use futures::future::BoxFuture;
use lake_engine_base::EngineError;
use lake_engine_base::column_cache::ColumnCache;
use lake_engine_base::error::BAD_FILE;
use lake_engine_base::memory;
use lake_proto::ErrorClass;
use object_store::{GetOptions, ObjectMeta, ObjectStore, ObjectStoreExt};
use parquet::arrow::arrow_reader::ArrowReaderOptions;
use parquet::arrow::async_reader::AsyncFileReader;
use parquet::errors::{ParquetError, Result as ParquetResult};
use parquet::file::metadata::ParquetMetaData;

use super::known;

/// How long the size of a file is asked for that could not be read: a store that is away is not waited for twice.
const LOOK: Duration = Duration::from_secs(2);
/// A job that keeps running reads thousands of files below this size, each of them once.
const TINY_BYTES: u64 = 64 << 10;
/// Footers of tiny files stay in a cache that has at most so many. Otherwise they would fill all of it, round by round.
const MOST_FOOTERS: usize = 2_000;

/// Makes readers over one store; footers are kept in the runtime's cache.
#[derive(Debug)]
pub(super) struct Readers {
    store: Arc<dyn ObjectStore>,
    cache: Arc<FileMetadataCache>,
    inner: CachedParquetFileReaderFactory,
    bytes: Count,
    columns: Option<ColumnCache>,
}

impl Readers {
    /// What is read of data files is added to `bytes`.
    pub(super) fn new(store: Arc<dyn ObjectStore>, cache: Arc<FileMetadataCache>, bytes: Count) -> Self {
        let inner = CachedParquetFileReaderFactory::new(store.clone(), cache.clone());
        Self { store, cache, inner, bytes, columns: None }
    }

    /// The same, but `columns` learns what is read of files that are not tiny.
    pub(super) fn noting(self, columns: ColumnCache) -> Self {
        Self { columns: Some(columns), ..self }
    }
}

impl ParquetFileReaderFactory for Readers {
    fn create_reader(
        &self,
        partition: usize,
        file: PartitionedFile,
        size_hint: Option<usize>,
        metrics: &ExecutionPlanMetricsSet,
    ) -> Result<Box<dyn AsyncFileReader + Send>> {
        let inner = self.inner.create_reader(partition, file.clone(), size_hint, metrics)?;
        let (store, cache, read) = (self.store.clone(), self.cache.clone(), self.bytes.clone());
        let columns = self.columns.clone().filter(|_| file.object_meta.size >= TINY_BYTES);
        Ok(Box::new(Reader { inner, file, size_hint, store, cache, read, columns }))
    }
}

struct Reader {
    inner: Box<dyn AsyncFileReader + Send>,
    file: PartitionedFile,
    size_hint: Option<usize>,
    store: Arc<dyn ObjectStore>,
    cache: Arc<FileMetadataCache>,
    read: Count,
    columns: Option<ColumnCache>,
}

impl Reader {
    fn note(&self, ranges: &[Range<u64>]) {
        if let Some(columns) = &self.columns {
            columns.note(known::number(&self.file.object_meta), ranges);
        }
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        let meta = &self.file.object_meta;
        if meta.size < TINY_BYTES && self.cache.len() > MOST_FOOTERS {
            self.cache.remove(&meta.location);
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
        return EngineError::new(ErrorClass::DataQuality, BAD_FILE, message);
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
    match read.unwrap_or_else(|_| Err(ParquetError::General("its footer is damaged".to_owned()).into())) {
        Ok(footer) => Ok(footer),
        Err(error) => Err(explained(store, meta, EngineError::from(error).within("footer")).await),
    }
}

async fn failed(store: &dyn ObjectStore, meta: &ObjectMeta, error: EngineError) -> ParquetError {
    ParquetError::External(Box::new(explained(store, meta, error).await))
}

impl AsyncFileReader for Reader {
    fn get_bytes(&mut self, range: Range<u64>) -> BoxFuture<'_, ParquetResult<Bytes>> {
        self.note(std::slice::from_ref(&range));
        async move {
            match self.inner.get_bytes(range).await {
                Ok(bytes) => {
                    self.read.add(bytes.len());
                    memory::charge(bytes.len());
                    Ok(bytes)
                }
                Err(error) => Err(failed(self.store.as_ref(), &self.file.object_meta, error.into()).await),
            }
        }
        .boxed()
    }

    fn get_byte_ranges(&mut self, ranges: Vec<Range<u64>>) -> BoxFuture<'_, ParquetResult<Vec<Bytes>>> {
        self.note(&ranges);
        async move {
            match self.inner.get_byte_ranges(ranges).await {
                Ok(parts) => {
                    let bytes = parts.iter().map(Bytes::len).sum();
                    self.read.add(bytes);
                    memory::charge(bytes);
                    Ok(parts)
                }
                Err(error) => Err(failed(self.store.as_ref(), &self.file.object_meta, error.into()).await),
            }
        }
        .boxed()
    }

    fn get_metadata<'a>(
        &'a mut self,
        options: Option<&'a ArrowReaderOptions>,
    ) -> BoxFuture<'a, ParquetResult<Arc<ParquetMetaData>>> {
        async move {
            let (store, meta) = (self.store.as_ref(), &self.file.object_meta);
            let wanted = DFParquetMetadata::new(store, meta)
                .with_file_metadata_cache(Some(self.cache.clone()))
                .with_metadata_size_hint(self.size_hint)
                .with_page_index_policy(options.map(ArrowReaderOptions::column_index_policy));
            footer(wanted, store, meta).await.map_err(|error| ParquetError::External(Box::new(error)))
        }
        .boxed()
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::{ArrayRef, Int64Array, RecordBatch};
    use datafusion::execution::runtime_env::RuntimeEnv;
    use object_store::memory::InMemory;
    use object_store::path::Path;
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
        let readers = Readers::new(store.clone(), cache.clone(), Count::new());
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
