//! The local file system as an object store whose commits survive power loss: object_store 0.13 never syncs, so an
//! acknowledged log entry could vanish. Log entries (`_delta_log/…`) and their directory are synced before a put
//! returns; data files are named by the log entry that follows, so they are synced too, when their upload completes.
//! Staged Parquet files are not: no log names them, and no step reads those of an earlier one.
//!
//! It also says what the operating system means by its refusals, which are failures like any other to object_store.

use std::fmt;
use std::fs::File;
use std::io::ErrorKind;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{StreamExt, TryFutureExt, TryStreamExt};
use lake_engine_base::EngineError;
use lake_engine_base::error::io_below;
use lake_proto::ErrorClass;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{
    CopyOptions, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore, PutMultipartOptions,
    PutOptions, PutPayload, PutResult, RenameOptions, Result, UploadPart,
};
use tokio::runtime::Handle;

use super::access::Access;
use super::guard::Purpose;
use super::long_logs::{LongLogs, first_version};

/// The folder of a table in which rows wait while their step runs.
const STAGED: &str = "_lake/staged";

/// `LocalFileSystem` rooted at `/`, plus syncs, where jobs may use it.
#[derive(Debug, Clone)]
pub(super) struct SyncedFiles {
    inner: Arc<LocalFileSystem>,
    access: Access,
    logs: Arc<LongLogs>,
}

impl SyncedFiles {
    pub(super) fn new(access: Access) -> Self {
        Self { inner: Arc::new(LocalFileSystem::new()), access, logs: Arc::default() }
    }

    /// Whether jobs may use a file or folder. Asked before anything there is touched.
    async fn admitted(self, location: Path) -> Result<()> {
        if self.access.is_free() {
            return Ok(());
        }
        // The path by which it is opened. A folder may have a name that no file can have here.
        let mut path = self.inner.path_to_filesystem(&location.join("x"))?;
        path.pop();
        let access = self.access;
        let check = move || access.check(Purpose::Data, &path);
        let checked = match Handle::try_current() {
            Ok(runtime) => {
                let checked = runtime.spawn_blocking(check).await;
                checked.unwrap_or_else(|panicked| Err(EngineError::internal(panicked.to_string())))
            }
            // As the client below does it.
            Err(_) => check(),
        };
        checked.map_err(|refused| object_store::Error::Generic { store: "files", source: refused.into() })
    }
}

impl fmt::Display for SyncedFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SyncedFiles")
    }
}

/// The kind of what the operating system answered, when that is behind the failure.
fn kind(error: &object_store::Error) -> Option<ErrorKind> {
    let object_store::Error::Generic { source, .. } = error else { return None };
    io_below(source.as_ref()).map(std::io::Error::kind)
}

/// A refusal to create a file, as what it is: folders are made where they are missing, so where that cannot be done,
/// nobody may write. A repeat would find the same.
fn unwritable(location: &Path, error: object_store::Error) -> object_store::Error {
    let (class, code) = match kind(&error) {
        Some(ErrorKind::NotFound | ErrorKind::NotADirectory) => (ErrorClass::Denied, "file-denied"),
        Some(ErrorKind::InvalidFilename) => (ErrorClass::InvalidJob, "object-path"),
        _ => return error,
    };
    let refused = EngineError::new(class, code, format!("'/{location}' cannot be written: {error}"));
    object_store::Error::Generic { store: "files", source: refused.into() }
}

/// Nothing is below a file.
fn absent(location: &Path, error: object_store::Error) -> object_store::Error {
    match kind(&error) {
        Some(ErrorKind::NotADirectory) => {
            object_store::Error::NotFound { path: location.to_string(), source: Box::new(error) }
        }
        _ => error,
    }
}

/// Makes a finished file, and its name in its directory, durable.
async fn sync(path: PathBuf) -> Result<()> {
    let Some(directory) = path.parent().map(PathBuf::from) else { return flush(path).await };
    // A network file system may report a failed write only at the sync. A Parquet file that is cut short cannot be read, but a
    // text would just have fewer rows.
    if directory.ends_with(STAGED) && path.extension().is_some_and(|ending| ending == "parquet") {
        return Ok(());
    }
    // A log entry whose name is on disk before its content would be an empty one after a power cut.
    if directory.ends_with("_delta_log") {
        flush(path).await?;
        return flush(directory).await;
    }
    // Other files are named by what is written after them, and the disk takes both at once.
    tokio::try_join!(flush(path), flush(directory)).map(|((), ())| ())
}

/// Waits until the disk has a file, or the names in a directory.
async fn flush(path: PathBuf) -> Result<()> {
    let synced = tokio::task::spawn_blocking(move || File::open(path)?.sync_all());
    let failed =
        |source: Box<dyn std::error::Error + Send + Sync>| object_store::Error::Generic { store: "files", source };
    synced.await.map_err(|error| failed(error.into()))?.map_err(|error| failed(error.into()))
}

#[async_trait]
impl ObjectStore for SyncedFiles {
    async fn put_opts(&self, location: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        self.clone().admitted(location.clone()).await?;
        let result =
            self.inner.put_opts(location, payload, options).await.map_err(|error| unwritable(location, error))?;
        sync(self.inner.path_to_filesystem(location)?).await?;
        Ok(result)
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.clone().admitted(location.clone()).await?;
        let inner =
            self.inner.put_multipart_opts(location, options).await.map_err(|error| unwritable(location, error))?;
        Ok(Box::new(SyncedUpload { inner, path: self.inner.path_to_filesystem(location)? }))
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        self.clone().admitted(location.clone()).await?;
        self.inner.get_opts(location, options).await.map_err(|error| absent(location, error))
    }

    async fn get_ranges(&self, location: &Path, ranges: &[Range<u64>]) -> Result<Vec<Bytes>> {
        self.clone().admitted(location.clone()).await?;
        self.inner.get_ranges(location, ranges).await
    }

    fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let files = self.clone();
        let admitted =
            locations.and_then(move |location| files.clone().admitted(location.clone()).map_ok(move |()| location));
        self.inner.delete_stream(admitted.boxed())
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        // As of a folder that does not exist.
        let is_there = |result: &Result<ObjectMeta>| {
            std::future::ready(result.as_ref().err().and_then(kind) != Some(ErrorKind::NotADirectory))
        };
        let listed = self.inner.list(prefix).filter(is_there);
        let admitted = self.clone().admitted(prefix.cloned().unwrap_or_default());
        admitted.map_ok(move |()| listed).try_flatten_stream().boxed()
    }

    fn list_with_offset(&self, prefix: Option<&Path>, offset: &Path) -> BoxStream<'static, Result<ObjectMeta>> {
        let long_log = prefix.and_then(|folder| Some((folder.clone(), first_version(folder, offset)?)));
        let listed: BoxStream<'static, Result<ObjectMeta>> = match long_log {
            Some((folder, first)) => {
                let (logs, files) = (self.logs.clone(), self.inner.clone());
                let found = async move { logs.since(&files, &folder, first).await };
                let each = |found: Vec<ObjectMeta>| futures::stream::iter(found).map(Ok::<_, object_store::Error>);
                found.map_ok(each).try_flatten_stream().boxed()
            }
            None => self.inner.list_with_offset(prefix, offset),
        };
        let admitted = self.clone().admitted(prefix.cloned().unwrap_or_default());
        admitted.map_ok(move |()| listed).try_flatten_stream().boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.clone().admitted(prefix.cloned().unwrap_or_default()).await?;
        self.inner.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.clone().admitted(from.clone()).await?;
        self.clone().admitted(to.clone()).await?;
        self.inner.copy_opts(from, to, options).await
    }

    async fn rename_opts(&self, from: &Path, to: &Path, options: RenameOptions) -> Result<()> {
        self.clone().admitted(from.clone()).await?;
        self.clone().admitted(to.clone()).await?;
        self.inner.rename_opts(from, to, options).await
    }
}

#[derive(Debug)]
struct SyncedUpload {
    inner: Box<dyn MultipartUpload>,
    path: PathBuf,
}

#[async_trait]
impl MultipartUpload for SyncedUpload {
    fn put_part(&mut self, data: PutPayload) -> UploadPart {
        self.inner.put_part(data)
    }

    async fn complete(&mut self) -> Result<PutResult> {
        let result = self.inner.complete().await?;
        sync(self.path.clone()).await?;
        Ok(result)
    }

    async fn abort(&mut self) -> Result<()> {
        self.inner.abort().await
    }
}

#[cfg(test)]
mod tests {
    use object_store::ObjectStoreExt;

    use super::super::guard::Guard;
    use super::*;

    fn path(of: &std::path::Path) -> Path {
        Path::from_absolute_path(of).unwrap()
    }

    async fn refused(target: &std::path::Path) -> [EngineError; 2] {
        let store = SyncedFiles::new(Access::default());
        let put = store.put(&path(target), "x".into()).await.unwrap_err();
        let upload = match store.put_multipart(&path(target)).await {
            Ok(_) => panic!("{} can be written", target.display()),
            Err(error) => error,
        };
        [put.into(), upload.into()]
    }

    #[tokio::test]
    async fn a_place_that_cannot_be_written_is_denied_and_not_tried_again() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("file");
        std::fs::write(&file, "x").unwrap();
        let below = file.join("t/a.parquet");
        for target in [std::path::Path::new("/proc/lake/t/a.parquet"), below.as_path()] {
            for error in refused(target).await {
                assert_eq!((error.class(), error.code()), (ErrorClass::Denied, "file-denied"), "{error}");
                assert!(!error.is_transient() && error.to_string().contains("t/"), "{error}");
            }
        }
        for error in refused(&directory.path().join("x".repeat(300))).await {
            assert_eq!((error.class(), error.code()), (ErrorClass::InvalidJob, "object-path"), "{error}");
        }
    }

    #[tokio::test]
    async fn every_call_is_refused_where_jobs_may_not_go_and_nothing_has_happened_there() {
        let directory = tempfile::tempdir().unwrap();
        let at = |name: &str| path(&directory.path().join(name));
        for name in ["data", "other"] {
            std::fs::create_dir(directory.path().join(name)).unwrap();
            std::fs::write(directory.path().join(name).join("a"), "x").unwrap();
        }
        let guard = Guard::new(&directory.path().join("data").display().to_string(), "").unwrap();
        let store = SyncedFiles::new(Access::guarded(&guard));

        store.put(&at("data/new/b"), "y".into()).await.unwrap();
        assert_eq!(store.get(&at("data/new/b")).await.unwrap().bytes().await.unwrap(), "y");
        let listed: Vec<ObjectMeta> = store.list(Some(&at("data"))).try_collect().await.unwrap();
        assert_eq!(listed.len(), 2);
        store.delete(&at("data/new/b")).await.unwrap();

        for refused in [
            store.get(&at("other/a")).await.map(|_| ()),
            store.get_ranges(&at("other/a"), &[0..1, 0..1]).await.map(|_| ()),
            store.put(&at("other/b"), "y".into()).await.map(|_| ()),
            store.put_multipart(&at("other/b")).await.map(|_| ()),
            store.delete(&at("other/a")).await,
            store.list(Some(&at("other"))).try_collect::<Vec<_>>().await.map(|_| ()),
            store.list_with_delimiter(Some(&at("other"))).await.map(|_| ()),
            store.copy(&at("data/a"), &at("other/b")).await,
            store.rename(&at("other/a"), &at("data/b")).await,
        ] {
            let error = EngineError::from(refused.unwrap_err());
            assert_eq!((error.class(), error.code()), (ErrorClass::Denied, "local-denied"), "{error}");
        }
        let left: Vec<_> = std::fs::read_dir(directory.path().join("other")).unwrap().flatten().collect();
        assert!(left.len() == 1 && left[0].file_name() == "a", "{left:?}");
    }

    #[tokio::test]
    async fn only_staged_parquet_files_do_not_wait_for_the_disk() {
        let directory = tempfile::tempdir().unwrap();
        // A file that is not there cannot be synced.
        for (name, is_synced) in [
            ("_lake/staged/a.parquet", false),
            ("_lake/staged/a.json", true),
            ("staged/a.parquet", true),
            ("_delta_log/a.parquet", true),
            ("a.parquet", true),
        ] {
            assert_eq!(sync(directory.path().join(name)).await.is_err(), is_synced, "{name}");
        }
    }

    #[tokio::test]
    async fn nothing_is_below_a_file() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("file");
        std::fs::write(&file, "x").unwrap();
        let store = SyncedFiles::new(Access::default());
        let below = path(&file.join("t"));
        let listed: Vec<ObjectMeta> = store.list(Some(&below)).try_collect().await.unwrap();
        assert!(listed.is_empty());
        let error = store.get(&below).await.unwrap_err();
        assert!(matches!(error, object_store::Error::NotFound { .. }), "{error}");
        let listed: Vec<ObjectMeta> = store.list(Some(&path(directory.path()))).try_collect().await.unwrap();
        assert_eq!(listed.len(), 1);
    }
}
