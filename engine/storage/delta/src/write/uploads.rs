//! The store as the data file writer sees it: a failure is kept for the sink and not shown to the writer. Edge.
//!
//! A writer that learns of a failure while it finishes a file gives the upload up by a panic that it catches itself; the
//! process prints it all the same, beside the error. So the writer hears that all went well, and the sink asks for the
//! failure before it believes anything the writer says. The upload is taken back here.

use std::sync::Arc;
use std::{fmt, mem};

use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::BoxStream;
use lake_engine_base::EngineError;
use object_store::path::Path;
use object_store::{
    CopyOptions, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore, PutMultipartOptions,
    PutOptions, PutPayload, PutResult, Result, UploadPart,
};
use parking_lot::Mutex;

/// Bytes of the parts that the writer gives.
pub(super) const PART_BYTES: u64 = 5 << 20;
/// Parts of one file on their way to the store at once.
pub(super) const UPLOADS_PER_FILE: usize = 4;
/// S3 takes 10 000 parts of one file, and a file may become larger than it should.
const MOST_PARTS: u64 = 9_000;

/// The first failure of a sink's uploads.
#[derive(Debug, Default)]
pub(super) struct Failure(Mutex<Option<EngineError>>);

impl Failure {
    fn keep(&self, error: object_store::Error) {
        self.0.lock().get_or_insert_with(|| error.into());
    }

    /// # Errors
    /// The failure, once there is one: then nothing that the writer says about its files is true.
    pub(super) fn check(&self) -> lake_engine_base::Result<()> {
        self.0.lock().clone().map_or(Ok(()), Err)
    }
}

/// A store whose writes do not fail, as far as the writer can see.
#[derive(Debug)]
pub(super) struct Uploads {
    inner: Arc<dyn ObjectStore>,
    failure: Arc<Failure>,
    /// So many parts of the writer become one of the store.
    joined: u64,
}

impl Uploads {
    /// For files that are closed at `file_bytes`.
    pub(super) fn new(inner: Arc<dyn ObjectStore>, failure: Arc<Failure>, file_bytes: u64) -> Self {
        Self { inner, failure, joined: 1 + file_bytes / (MOST_PARTS * PART_BYTES) }
    }
}

/// What the writer hears of an object that is not there; it looks at none of it.
const UNTOLD: PutResult = PutResult { e_tag: None, version: None };

impl fmt::Display for Uploads {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.inner, f)
    }
}

#[async_trait]
impl ObjectStore for Uploads {
    async fn put_opts(&self, location: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        Ok(self.inner.put_opts(location, payload, options).await.unwrap_or_else(|error| {
            self.failure.keep(error);
            UNTOLD
        }))
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        // A failure to begin is one that the writer takes well.
        let inner = self.inner.put_multipart_opts(location, options).await?;
        let (failure, joined) = (self.failure.clone(), self.joined);
        Ok(Box::new(Upload { inner, failure, joined, parts: 0, waiting: Vec::new() }))
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        self.inner.get_opts(location, options).await
    }

    fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        self.inner.delete_stream(locations)
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.inner.list(prefix)
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.inner.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.inner.copy_opts(from, to, options).await
    }
}

#[derive(Debug)]
struct Upload {
    inner: Box<dyn MultipartUpload>,
    failure: Arc<Failure>,
    joined: u64,
    /// Parts that the writer has given.
    parts: u64,
    /// What the last of them hold, which the store does not have yet.
    waiting: Vec<Bytes>,
}

impl Upload {
    fn send(&mut self) -> UploadPart {
        let data: PutPayload = mem::take(&mut self.waiting).into_iter().collect();
        let (part, failure) = (self.inner.put_part(data), self.failure.clone());
        Box::pin(async move {
            if let Err(error) = part.await {
                failure.keep(error);
            }
            Ok(())
        })
    }
}

#[async_trait]
impl MultipartUpload for Upload {
    fn put_part(&mut self, data: PutPayload) -> UploadPart {
        self.waiting.extend(data);
        self.parts += 1;
        if self.parts.is_multiple_of(self.joined) { self.send() } else { Box::pin(async { Ok(()) }) }
    }

    async fn complete(&mut self) -> Result<PutResult> {
        if !self.waiting.is_empty() {
            self.send().await?;
        }
        let completed = match self.failure.check() {
            Ok(()) => self.inner.complete().await.map_err(|error| self.failure.keep(error)),
            // Parts of it may be missing.
            Err(_) => Err(()),
        };
        if let Ok(result) = completed {
            return Ok(result);
        }
        if let Err(error) = self.inner.abort().await {
            tracing::debug!(%error, "upload of a data file could not be taken back");
        }
        Ok(UNTOLD)
    }

    async fn abort(&mut self) -> Result<()> {
        self.inner.abort().await
    }
}

#[cfg(test)]
mod tests {
    use object_store::ObjectStoreExt;
    use object_store::memory::InMemory;
    use object_store::prefix::PrefixStore;

    use super::*;

    #[tokio::test]
    async fn a_write_that_fails_is_known_to_the_sink_and_not_to_the_writer() {
        let directory = tempfile::tempdir().unwrap();
        // A file where the table's folder would be.
        std::fs::write(directory.path().join("t"), "x").unwrap();
        let files = object_store::local::LocalFileSystem::new_with_prefix(directory.path()).unwrap();
        let failure = Arc::new(Failure::default());
        let uploads = Uploads::new(Arc::new(PrefixStore::new(files, "t")), failure.clone(), 1);
        failure.check().unwrap();
        uploads.put(&Path::from("a.parquet"), "rows".into()).await.unwrap();
        let first = failure.check().unwrap_err();
        assert!(first.to_string().contains("a.parquet") || first.to_string().contains("t"), "{first}");
        uploads.put(&Path::from("b.parquet"), "rows".into()).await.unwrap();
        assert_eq!(failure.check().unwrap_err(), first);
    }

    #[tokio::test]
    async fn an_upload_after_a_failure_is_not_completed() {
        let store = Arc::new(InMemory::new());
        let failure = Arc::new(Failure::default());
        let uploads = Uploads::new(store.clone(), failure.clone(), 1);
        for (name, is_there) in [("a", true), ("b", false)] {
            let mut upload = uploads.put_multipart(&Path::from(name)).await.unwrap();
            upload.put_part("rows".into()).await.unwrap();
            upload.complete().await.unwrap();
            assert_eq!(store.head(&Path::from(name)).await.is_ok(), is_there, "{name}");
            failure.keep(object_store::Error::NotImplemented { operation: String::new(), implementer: String::new() });
        }
        assert!(failure.check().is_err());
    }

    #[tokio::test]
    async fn files_of_more_parts_than_a_store_takes_have_larger_ones() {
        let store = Arc::new(InMemory::new());
        for (file_bytes, joined) in [(128 << 20, 1), (64 << 30, 2)] {
            let uploads = Uploads::new(store.clone(), Arc::default(), file_bytes);
            assert_eq!(uploads.joined, joined);
            let mut upload = uploads.put_multipart(&Path::from("a")).await.unwrap();
            for part in ["one ", "two ", "three"] {
                upload.put_part(part.into()).await.unwrap();
            }
            upload.complete().await.unwrap();
            let read = store.get(&Path::from("a")).await.unwrap().bytes().await.unwrap();
            assert_eq!(read, "one two three");
        }
    }
}
