//! A bucket in memory whose answers take turns of the runtime, for tests of how many requests wait at once.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use async_trait::async_trait;
use futures::stream::BoxStream;
use lake_engine_stores::Stores;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{
    CopyOptions, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore, PutMultipartOptions,
    PutOptions, PutPayload, PutResult, Result,
};
use url::Url;

/// The address of the bucket.
pub const BUCKET: &str = "s3://bucket";
/// On a runtime with one thread, all other tasks get so far meanwhile that they wait, too.
const TURNS_PER_REQUEST: usize = 100;

/// Counts the requests that read or write Parquet files outside of logs.
#[derive(Debug, Default)]
pub struct Bucket {
    /// Its objects. What is done to them here is not counted.
    pub objects: InMemory,
    requests: AtomicUsize,
    waiting: AtomicUsize,
    most_waiting: AtomicUsize,
}

impl Bucket {
    /// Puts an empty bucket in the place of [`BUCKET`]. No other store may be open.
    pub fn new(stores: &Stores) -> Arc<Self> {
        let bucket = Arc::new(Self::default());
        stores.wrap(&Url::parse(BUCKET).unwrap(), |_| bucket.clone()).unwrap();
        bucket
    }

    /// The requests since the last call, and the most of them that waited at once.
    pub fn take_counts(&self) -> (usize, usize) {
        (self.requests.swap(0, SeqCst), self.most_waiting.swap(0, SeqCst))
    }

    async fn delay(&self, path: &Path) {
        if path.extension() != Some("parquet") || path.as_ref().contains("_delta_log") {
            return;
        }
        self.requests.fetch_add(1, SeqCst);
        self.most_waiting.fetch_max(self.waiting.fetch_add(1, SeqCst) + 1, SeqCst);
        let _waiting = Waiting(&self.waiting);
        for _ in 0..TURNS_PER_REQUEST {
            tokio::task::yield_now().await;
        }
    }
}

/// A request that is dropped waits no more.
struct Waiting<'a>(&'a AtomicUsize);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, SeqCst);
    }
}

impl fmt::Display for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(BUCKET)
    }
}

#[async_trait]
impl ObjectStore for Bucket {
    async fn put_opts(&self, path: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        self.delay(path).await;
        self.objects.put_opts(path, payload, options).await
    }

    async fn put_multipart_opts(&self, path: &Path, options: PutMultipartOptions) -> Result<Box<dyn MultipartUpload>> {
        self.delay(path).await;
        self.objects.put_multipart_opts(path, options).await
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        self.delay(path).await;
        self.objects.get_opts(path, options).await
    }

    fn delete_stream(&self, paths: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        self.objects.delete_stream(paths)
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.objects.list(prefix)
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.objects.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.objects.copy_opts(from, to, options).await
    }
}
