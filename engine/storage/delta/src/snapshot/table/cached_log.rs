//! The store through which a snapshot reads a log in an object store, where each request costs a round trip. Edge.
//!
//! The kernel gets the listing that has found the log, and each small entry is fetched once for all replays. Commits never ask this
//! store whether an entry exists (docs/design/table-storage.md#opening-a-table).

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{
    Attributes, CopyOptions, Error, GetOptions, GetResult, GetResultPayload, ListResult, MultipartUpload, ObjectMeta,
    ObjectStore, PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};
use parking_lot::Mutex;

/// One page of a listing in S3. The kernel lists a longer log itself, from its last checkpoint on.
const MAX_LISTED_FILES: usize = 1_000;
/// Of all entries that one snapshot keeps.
const MAX_CACHED_BYTES: u64 = 1 << 20;
const CHECKPOINT_HINT: &str = "_last_checkpoint";

/// A store that remembers parts of one log.
pub(super) struct CachedLog {
    store: Arc<dyn ObjectStore>,
    folder: Path,
    /// All files of the log, until the kernel has taken them.
    listing: Mutex<Option<Vec<ObjectMeta>>>,
    entries: Mutex<CachedEntries>,
}

#[derive(Default)]
struct CachedEntries {
    by_path: HashMap<Path, (ObjectMeta, Bytes)>,
    bytes: u64,
}

impl CachedLog {
    /// Lists the log in `folder`; `None` when it has no file.
    pub(super) async fn find(store: Arc<dyn ObjectStore>, folder: Path) -> Result<Option<Self>> {
        let mut files = store.list(Some(&folder)).take(MAX_LISTED_FILES);
        let Some(first) = files.try_next().await? else { return Ok(None) };
        let mut listing = vec![first];
        // After a failure the kernel lists the log, and meets that failure if it matters.
        let rest: Result<Vec<ObjectMeta>> = files.try_collect().await;
        let is_listed = rest.is_ok();
        listing.extend(rest.unwrap_or_default());
        let is_whole = is_listed && listing.len() < MAX_LISTED_FILES;
        Ok(Some(Self { store, folder, listing: Mutex::new(is_whole.then_some(listing)), entries: Mutex::default() }))
    }

    /// The hint may name a checkpoint that was written after the listing. So the listing stays only if it has this very hint.
    async fn get_hint(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        let listing = self.listing.lock().take();
        let Some(listing) = listing else { return self.store.get_opts(path, options).await };
        let is_hint = |file: &&ObjectMeta| file.location.filename() == Some(CHECKPOINT_HINT);
        let Some(listed_tag) = listing.iter().find(is_hint).map(|file| file.e_tag.clone()) else {
            *self.listing.lock() = Some(listing);
            return Err(Error::NotFound { path: path.to_string(), source: "the listing of the log lacks it".into() });
        };
        let found = self.store.get_opts(path, options).await?;
        if listed_tag.is_some() && listed_tag == found.meta.e_tag {
            *self.listing.lock() = Some(listing);
        }
        Ok(found)
    }

    async fn get_entry(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        let cached = self.entries.lock().by_path.get(path).cloned();
        if let Some((meta, bytes)) = cached {
            return Ok(whole_object(meta, bytes));
        }
        let found = self.store.get_opts(path, options).await?;
        let has_room = self.entries.lock().reserve(found.meta.size);
        if !has_room {
            return Ok(found);
        }
        let meta = found.meta.clone();
        // Without the copy, each entry would keep a buffer of its connection alive.
        let bytes = Bytes::copy_from_slice(&found.bytes().await?);
        self.entries.lock().by_path.insert(path.clone(), (meta.clone(), bytes.clone()));
        Ok(whole_object(meta, bytes))
    }
}

impl CachedEntries {
    fn reserve(&mut self, bytes: u64) -> bool {
        let has_room = self.bytes.saturating_add(bytes) <= MAX_CACHED_BYTES;
        if has_room {
            self.bytes += bytes;
        }
        has_room
    }
}

impl fmt::Display for CachedLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.store)
    }
}

impl fmt::Debug for CachedLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "CachedLog({})", self.folder)
    }
}

#[async_trait]
impl ObjectStore for CachedLog {
    async fn put_opts(&self, path: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        self.store.put_opts(path, payload, options).await
    }

    async fn put_multipart_opts(&self, path: &Path, options: PutMultipartOptions) -> Result<Box<dyn MultipartUpload>> {
        self.store.put_multipart_opts(path, options).await
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        let is_whole = options.range.is_none() && !options.head;
        if is_whole && path.filename() == Some(CHECKPOINT_HINT) {
            return self.get_hint(path, options).await;
        }
        if is_whole && is_entry(path) {
            return self.get_entry(path, options).await;
        }
        self.store.get_opts(path, options).await
    }

    fn delete_stream(&self, paths: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        self.store.delete_stream(paths)
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.store.list(prefix)
    }

    fn list_with_offset(&self, prefix: Option<&Path>, offset: &Path) -> BoxStream<'static, Result<ObjectMeta>> {
        let listing = self.listing.lock().take();
        let Some(mut files) = listing.filter(|_| prefix == Some(&self.folder)) else {
            // A new listing may show other entries under the same numbers.
            *self.entries.lock() = CachedEntries::default();
            return self.store.list_with_offset(prefix, offset);
        };
        files.retain(|file| file.location > *offset);
        stream::iter(files).map(Ok).boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.store.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.store.copy_opts(from, to, options).await
    }
}

fn is_entry(path: &Path) -> bool {
    let version = path.filename().and_then(|name| name.strip_suffix(".json"));
    version.is_some_and(|version| version.parse::<u64>().is_ok())
}

fn whole_object(meta: ObjectMeta, bytes: Bytes) -> GetResult {
    let range = 0..bytes.len() as u64;
    let payload = GetResultPayload::Stream(stream::iter([bytes]).map(Ok).boxed());
    GetResult { payload, meta, range, attributes: Attributes::default() }
}

#[cfg(test)]
mod tests {
    use object_store::ObjectStoreExt;
    use object_store::memory::InMemory;

    use super::*;

    fn path(name: &str) -> Path {
        Path::from(format!("t/_delta_log/{name}"))
    }

    fn entry(version: usize) -> Path {
        path(&format!("{version:020}.json"))
    }

    async fn find(store: &Arc<InMemory>) -> CachedLog {
        CachedLog::find(store.clone(), Path::from("t/_delta_log")).await.unwrap().unwrap()
    }

    async fn listed(log: &CachedLog) -> usize {
        log.list_with_offset(Some(&log.folder), &path("0")).count().await
    }

    async fn read(log: &CachedLog, path: &Path) -> Bytes {
        log.get(path).await.unwrap().bytes().await.unwrap()
    }

    #[tokio::test]
    async fn a_listing_is_used_once_and_never_with_a_newer_hint() {
        let (store, hint) = (Arc::new(InMemory::new()), path(CHECKPOINT_HINT));
        store.put(&entry(0), "a".into()).await.unwrap();
        let log = find(&store).await;
        store.put(&hint, "1".into()).await.unwrap();
        assert!(matches!(log.get(&hint).await, Err(Error::NotFound { .. })));
        assert_eq!((listed(&log).await, listed(&log).await), (1, 2));

        let (before, after) = (find(&store).await, find(&store).await);
        store.put(&entry(1), "b".into()).await.unwrap();
        assert_eq!(read(&before, &hint).await, "1");
        store.put(&hint, "2".into()).await.unwrap();
        assert_eq!(read(&after, &hint).await, "2");
        assert_eq!((listed(&before).await, listed(&after).await), (2, 3));
    }

    #[tokio::test]
    async fn a_long_log_is_listed_again() {
        let store = Arc::new(InMemory::new());
        for version in 0..=MAX_LISTED_FILES {
            store.put(&entry(version), "a".into()).await.unwrap();
        }
        assert_eq!(listed(&find(&store).await).await, MAX_LISTED_FILES + 1);
    }

    #[tokio::test]
    async fn small_entries_are_kept_until_the_log_is_listed_again() {
        let store = Arc::new(InMemory::new());
        store.put(&entry(0), "old".into()).await.unwrap();
        store.put(&entry(1), vec![0_u8; 2 << 20].into()).await.unwrap();
        let log = find(&store).await;
        listed(&log).await;
        for version in [0, 1] {
            read(&log, &entry(version)).await;
            store.put(&entry(version), "new".into()).await.unwrap();
        }
        assert_eq!(read(&log, &entry(0)).await, "old");
        assert_eq!(read(&log, &entry(1)).await, "new");
        listed(&log).await;
        assert_eq!(read(&log, &entry(0)).await, "new");
    }
}
