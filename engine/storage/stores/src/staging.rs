//! Entries of Delta logs that are kept in memory, and a store that shows them as the ends of their logs. Edge.
//!
//! A log *forks* at its first staged entry: what others commit from that version on is hidden. Data files are in the table's own
//! folder, where no reader of the real log finds them. Never here: what an entry says, and how it gets into the real log.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryFutureExt, TryStreamExt};
use lake_engine_base::{EngineError, Result};
use lake_proto::store_url;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{
    CopyOptions, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore, ObjectStoreExt,
    PutMultipartOptions, PutOptions, PutPayload, PutResult, RenameOptions,
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use url::Url;

use super::Stores;
use super::forked_log::{CHECKPOINT_HINT, LOG_FOLDER, checkpoint_hint, last_version};

/// The staged entries of one table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StagedLog {
    /// The table's root.
    pub location: Url,
    /// The version of the first entry; 0 for a table that is not there yet.
    pub first_version: i64,
    /// As they would be in the log.
    pub entries: Vec<String>,
}

/// The staged entries of any number of tables.
#[derive(Debug, Default)]
pub struct StagedLogs {
    /// In the order of their last entries.
    logs: Mutex<Vec<StagedLog>>,
    /// By scheme and host.
    buckets: Mutex<BTreeMap<String, Arc<Bucket>>>,
    extensions: Mutex<BTreeMap<String, Arc<dyn Any + Send + Sync>>>,
}

#[derive(Debug, Default)]
struct Bucket {
    entries: InMemory,
    /// The first staged version, by the folder of each log.
    forks: Mutex<BTreeMap<String, i64>>,
}

impl StagedLogs {
    /// Adds the entry of `version` to the log of a table. `false` when that version is staged already.
    ///
    /// # Errors
    /// `internal` for a version that would leave a gap.
    pub async fn append(&self, location: &Url, version: i64, entry: String) -> Result<bool> {
        let roots = spellings(location).await?;
        let first_version = {
            let mut logs = self.logs.lock();
            let index = logs.iter().position(|log| log.location == *location);
            let next = index.and_then(|index| logs.get(index)).map_or(version, StagedLog::next_version);
            if version < next {
                return Ok(false);
            }
            if version > next {
                return Err(EngineError::internal(format!(
                    "version {version} of '{location}' is staged before {next}"
                )));
            }
            let new = || StagedLog { location: location.clone(), first_version: version, entries: Vec::new() };
            let mut log = index.map_or_else(new, |index| logs.remove(index));
            log.entries.push(entry.clone());
            let first_version = log.first_version;
            logs.push(log);
            first_version
        };
        let bucket = self.bucket(location);
        let entry = PutPayload::from(entry);
        for root in roots {
            let folder = root.join(LOG_FOLDER);
            bucket.forks.lock().insert(folder.to_string(), first_version);
            bucket.entries.put(&folder.join(format!("{version:020}.json")), entry.clone()).await?;
        }
        Ok(true)
    }

    /// What is staged for the table at `location`.
    pub fn log(&self, location: &Url) -> Option<StagedLog> {
        self.logs.lock().iter().find(|log| log.location == *location).cloned()
    }

    /// All tables, each after those whose last entry was staged before its own.
    pub fn logs(&self) -> Vec<StagedLog> {
        self.logs.lock().clone()
    }

    /// Keeps what is known of a commit and has no form in its entry. It must not hold these stores.
    pub fn set_extension<T: Any + Send + Sync>(&self, commit_id: &str, value: T) {
        self.extensions.lock().insert(commit_id.to_owned(), Arc::new(value));
    }

    /// What [`Self::set_extension`] has kept.
    pub fn extension<T: Any + Send + Sync>(&self, commit_id: &str) -> Option<Arc<T>> {
        self.extensions.lock().get(commit_id)?.clone().downcast().ok()
    }

    /// `store`, which holds `url`, with the staged entries.
    pub(super) fn overlay(&self, url: &Url, store: Arc<dyn ObjectStore>) -> Arc<dyn ObjectStore> {
        Arc::new(Overlay { store, bucket: self.bucket(url) })
    }

    fn bucket(&self, url: &Url) -> Arc<Bucket> {
        self.buckets.lock().entry(store_url::root(url.as_str())).or_default().clone()
    }
}

impl StagedLog {
    /// The version that the next entry would have.
    pub fn next_version(&self) -> i64 {
        self.first_version.saturating_add(i64::try_from(self.entries.len()).unwrap_or(i64::MAX))
    }
}

impl Bucket {
    /// The name of a file in a log that has forked, and the first staged version of that log.
    fn fork<'a>(&self, path: &'a Path) -> Option<(&'a str, i64)> {
        let path: &str = path.as_ref();
        let (folder, name) = path.rsplit_once('/')?;
        Some((name, *self.forks.lock().get(folder)?))
    }

    /// Whether the file is of a version from the fork on: an entry, a checkpoint, a checksum or a compacted range.
    fn hides(&self, path: &Path) -> bool {
        self.fork(path).is_some_and(|(name, fork)| last_version(name) >= Some(fork))
    }
}

#[derive(Debug, Clone)]
struct Overlay {
    store: Arc<dyn ObjectStore>,
    bucket: Arc<Bucket>,
}

type Listing = BoxStream<'static, object_store::Result<ObjectMeta>>;

impl Overlay {
    fn with_staged(&self, staged: Listing, real: Listing) -> Listing {
        let bucket = self.bucket.clone();
        staged.chain(real.try_filter(move |file| std::future::ready(!bucket.hides(&file.location)))).boxed()
    }
}

/// The paths by which a table is asked for. Delta's kernel opens a local table only when its folder is there, and then by the path
/// without symbolic links.
async fn spellings(location: &Url) -> Result<BTreeSet<Path>> {
    let mut paths = BTreeSet::from([Stores::path(location)?]);
    if let Some(folder) = location.to_file_path().ok().filter(|_| location.scheme() == "file") {
        tokio::fs::create_dir_all(&folder).await?;
        paths.extend(Path::from_absolute_path(tokio::fs::canonicalize(folder).await?).ok());
    }
    Ok(paths)
}

/// A write that went past [`StagedLogs::append`] would be seen by everybody at once.
fn refuse_log(path: &Path) -> object_store::Result<()> {
    if path.parts().all(|part| part.as_ref() != LOG_FOLDER) {
        return Ok(());
    }
    let refusal = EngineError::internal(format!("'{path}' cannot be written while commits are staged"));
    Err(object_store::Error::Generic { store: "staging", source: refusal.into() })
}

impl fmt::Display for Overlay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Overlay({})", self.store)
    }
}

#[async_trait]
impl ObjectStore for Overlay {
    async fn put_opts(&self, path: &Path, payload: PutPayload, options: PutOptions) -> object_store::Result<PutResult> {
        refuse_log(path)?;
        self.store.put_opts(path, payload, options).await
    }

    async fn put_multipart_opts(
        &self,
        path: &Path,
        options: PutMultipartOptions,
    ) -> object_store::Result<Box<dyn MultipartUpload>> {
        refuse_log(path)?;
        self.store.put_multipart_opts(path, options).await
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> object_store::Result<GetResult> {
        match self.bucket.fork(path) {
            Some((CHECKPOINT_HINT, fork)) => checkpoint_hint(self.store.as_ref(), path, fork, options).await,
            Some(_) if self.bucket.hides(path) => self.bucket.entries.get_opts(path, options).await,
            _ => self.store.get_opts(path, options).await,
        }
    }

    async fn get_ranges(&self, path: &Path, ranges: &[Range<u64>]) -> object_store::Result<Vec<Bytes>> {
        if self.bucket.hides(path) {
            return self.bucket.entries.get_ranges(path, ranges).await;
        }
        self.store.get_ranges(path, ranges).await
    }

    fn delete_stream(
        &self,
        paths: BoxStream<'static, object_store::Result<Path>>,
    ) -> BoxStream<'static, object_store::Result<Path>> {
        self.store.delete_stream(paths.map(|path| path.and_then(|path| refuse_log(&path).map(|()| path))).boxed())
    }

    fn list(&self, prefix: Option<&Path>) -> Listing {
        self.with_staged(self.bucket.entries.list(prefix), self.store.list(prefix))
    }

    fn list_with_offset(&self, prefix: Option<&Path>, offset: &Path) -> Listing {
        let real = self.store.list_with_offset(prefix, offset);
        if self.bucket.fork(offset).is_none() {
            return real;
        }
        // Delta's kernel relies on the order in which object stores list.
        let files = self.with_staged(self.bucket.entries.list_with_offset(prefix, offset), real).try_collect();
        let sorted = files.map_ok(|mut files: Vec<ObjectMeta>| {
            files.sort_by(|one, other| one.location.cmp(&other.location));
            stream::iter(files).map(Ok)
        });
        sorted.try_flatten_stream().boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> object_store::Result<ListResult> {
        let mut listed = self.store.list_with_delimiter(prefix).await?;
        listed.objects.retain(|file| !self.bucket.hides(&file.location));
        listed.objects.extend(self.bucket.entries.list_with_delimiter(prefix).await?.objects);
        Ok(listed)
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> object_store::Result<()> {
        refuse_log(to)?;
        self.store.copy_opts(from, to, options).await
    }

    async fn rename_opts(&self, from: &Path, to: &Path, options: RenameOptions) -> object_store::Result<()> {
        refuse_log(to)?;
        self.store.rename_opts(from, to, options).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_forked_log_has_its_staged_entries_and_nothing_that_others_have_written_since() {
        let directory = tempfile::tempdir().unwrap();
        let location = Url::from_file_path(directory.path()).unwrap();
        let stores = Arc::new(Stores::default());
        let staging = stores.staging();
        let (real, staged) = (stores.rooted(&location).unwrap(), staging.rooted(&location).unwrap());
        let file = |version: i64, ending: &str| Path::from(format!("_delta_log/{version:020}{ending}"));
        let hint = Path::from("_delta_log/_last_checkpoint");
        real.put(&file(0, ".json"), "first".into()).await.unwrap();
        let logs = staging.staged().unwrap();
        assert!(logs.append(&location, 1, "ours".to_owned()).await.unwrap());
        assert!(!logs.append(&location, 1, "again".to_owned()).await.unwrap());
        assert!(logs.append(&location, 3, "gap".to_owned()).await.is_err());
        let compacted = file(0, &format!(".{:020}.compacted.json", 1));
        for path in [file(1, ".json"), file(2, ".json"), file(2, ".checkpoint.parquet"), compacted] {
            real.put(&path, "theirs".into()).await.unwrap();
        }
        real.put(&hint, r#"{"version":2}"#.into()).await.unwrap();

        let listed = staged.list_with_offset(Some(&Path::from("_delta_log")), &file(0, ""));
        let listed: Vec<Path> = listed.map_ok(|file| file.location).try_collect().await.unwrap();
        assert_eq!(listed, [file(0, ".json"), file(1, ".json"), hint.clone()]);
        assert_eq!(staged.get(&file(1, ".json")).await.unwrap().bytes().await.unwrap(), "ours");
        assert_eq!(real.get(&file(1, ".json")).await.unwrap().bytes().await.unwrap(), "theirs");
        assert!(staged.head(&file(2, ".json")).await.is_err() && staged.get(&hint).await.is_err());
        real.put(&hint, r#"{"version":0}"#.into()).await.unwrap();
        assert!(staged.get(&hint).await.is_ok());
        assert!(staged.put(&file(3, ".json"), "past the stage".into()).await.is_err());
    }
}
