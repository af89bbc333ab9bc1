//! Faults at the writes of a publisher.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use async_trait::async_trait;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use lake_engine_stores::Stores;
use object_store::path::Path;
use object_store::{
    CopyOptions, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore, PutMultipartOptions,
    PutOptions, PutPayload, PutResult, Result,
};
use parking_lot::Mutex;
use tokio::sync::Notify;
use url::Url;

pub(super) enum Fault {
    CrashBefore,
    CrashAfter,
    /// The write is done, and the caller gets an error.
    LostAnswer,
    /// Others do this before the write.
    Meanwhile(BoxFuture<'static, ()>),
}

/// Runs `work` with faults at the writes of these stores, counted from 0. `None` after a crash.
pub(super) async fn interrupted<T>(
    stores: &Stores,
    url: &Url,
    faults: Vec<(usize, Fault)>,
    work: impl Future<Output = T>,
) -> Option<T> {
    let hooks = Arc::new(Hooks {
        faults: Mutex::new(faults),
        writes: AtomicUsize::new(0),
        crashed: Notify::new(),
        is_dead: false.into(),
    });
    stores.wrap(url, |inner| Arc::new(Hooked { inner, hooks: hooks.clone() })).unwrap();
    tokio::select! {
        outcome = Box::pin(work) => Some(outcome),
        () = hooks.crashed.notified() => None,
    }
}

struct Hooks {
    faults: Mutex<Vec<(usize, Fault)>>,
    writes: AtomicUsize,
    crashed: Notify,
    /// Destructors run after a crash here, and must write nothing.
    is_dead: AtomicBool,
}

struct Hooked {
    inner: Arc<dyn ObjectStore>,
    hooks: Arc<Hooks>,
}

impl fmt::Debug for Hooked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Hooked")
    }
}

impl fmt::Display for Hooked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Hooked")
    }
}

#[async_trait]
impl ObjectStore for Hooked {
    async fn put_opts(&self, path: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        if self.hooks.is_dead.load(Ordering::SeqCst) {
            return std::future::pending().await;
        }
        let number = self.hooks.writes.fetch_add(1, Ordering::SeqCst);
        let due: Vec<_> = self.hooks.faults.lock().extract_if(.., |(at, _)| *at == number).collect();
        for (_, fault) in due {
            match fault {
                Fault::Meanwhile(others) => others.await,
                Fault::LostAnswer => {
                    self.inner.put_opts(path, payload, options).await?;
                    return Err(object_store::Error::Generic { store: "test", source: "the answer is lost".into() });
                }
                Fault::CrashBefore | Fault::CrashAfter => {
                    if matches!(fault, Fault::CrashAfter) {
                        drop(self.inner.put_opts(path, payload, options).await);
                    }
                    self.hooks.is_dead.store(true, Ordering::SeqCst);
                    self.hooks.crashed.notify_one();
                    return std::future::pending().await;
                }
            }
        }
        self.inner.put_opts(path, payload, options).await
    }

    async fn put_multipart_opts(&self, path: &Path, options: PutMultipartOptions) -> Result<Box<dyn MultipartUpload>> {
        self.inner.put_multipart_opts(path, options).await
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        self.inner.get_opts(path, options).await
    }

    fn delete_stream(&self, paths: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        self.inner.delete_stream(paths)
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
