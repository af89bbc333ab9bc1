//! The checkpoint folder of a query, in Spark's format, so that Lake can go on where Spark has stopped. Edge.
//!
//! `metadata` has the id. `offsets/N` fixes what batch N reads before it runs, and `commits/N` says that its sink has it. The state
//! is Lake's own: files in `lake-state/`, which the commit names.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use lake_engine_base::{EngineError, Result};
use lake_engine_files::spark::file_log::{create, damaged};
use lake_engine_stores::{Stores, if_there};
use lake_proto::ErrorClass;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use url::Url;

use crate::segments::StateTable;

const OFFSETS: &str = "offsets";
const COMMITS: &str = "commits";
/// Entries that stay, as `spark.sql.streaming.minBatchesToRetain` has it by default.
const RETAINED_BATCHES: u64 = 100;
/// For so long a query that has started tries again while brokers or a store are unavailable.
pub const MAX_OUTAGE: Duration = Duration::from_secs(300);
/// Between two such tries.
pub const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// An open folder.
pub struct Checkpoint {
    /// The id of the query, which stays for as long as the folder does.
    pub id: String,
    pub(crate) store: Arc<dyn ObjectStore>,
    pub(crate) folder: Path,
    /// The last batch whose offsets are written.
    pub(crate) last_planned: Option<u64>,
}

/// What a batch reads.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Offsets {
    pub(crate) head: BatchMetadata,
    /// Where it ends in each source; `None` for one that has had nothing yet.
    pub(crate) ends: Vec<Option<Value>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct BatchMetadata {
    pub(crate) batch_watermark_ms: i64,
    pub(crate) batch_timestamp_ms: i64,
    /// Settings that stay as they were at the first start.
    #[serde(default)]
    pub(crate) conf: Map<String, Value>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Commit {
    #[serde(default)]
    pub(crate) next_batch_watermark_ms: i64,
    /// Spark writes none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) lake_state: Option<Vec<StateTable>>,
}

impl Checkpoint {
    /// Reads the folder, and writes nothing. A new one gets its id with [`Self::create`].
    ///
    /// # Errors
    /// `invalid-job` (code `stream-checkpoint`) for a damaged folder; the store's class.
    pub async fn open(stores: &Stores, url: &Url) -> Result<Self> {
        let (store, folder) = (stores.store(url)?, Stores::path(url)?);
        let mut checkpoint = Self { id: uuid::Uuid::new_v4().to_string(), store, folder, last_planned: None };
        checkpoint.last_planned = checkpoint.batches(OFFSETS).await?.last().copied();
        let path = checkpoint.folder.clone().join("metadata");
        match checkpoint.read(&path).await? {
            Some(text) => {
                let id = serde_json::from_str::<Value>(&text).ok().and_then(|all| Some(all["id"].as_str()?.to_owned()));
                checkpoint.id = id.ok_or_else(|| damaged(&path))?;
            }
            // With another id a Delta table would take the last batch twice.
            None if checkpoint.last_planned.is_some() => return Err(damaged(&path)),
            None => {}
        }
        // Some remove only `offsets` to begin again. The sink would skip all batches with numbers that it has had.
        let last_committed = checkpoint.batches(COMMITS).await?.last().copied();
        match last_committed.filter(|_| last_committed > checkpoint.last_planned) {
            Some(batch) => Err(damaged(&checkpoint.path(OFFSETS, batch))),
            None => Ok(checkpoint),
        }
    }

    /// The last batch that was begun; `None` in a new folder.
    pub const fn last_batch(&self) -> Option<u64> {
        self.last_planned
    }

    /// Writes the id, unless the folder has it.
    pub(crate) async fn create(&self) -> Result<()> {
        let path = self.folder.clone().join("metadata");
        if self.read(&path).await?.is_some() {
            return Ok(());
        }
        create(self.store.as_ref(), &path, json!({"id": self.id}).to_string()).await
    }

    pub(crate) async fn offsets(&self, batch: u64) -> Result<Offsets> {
        let path = self.path(OFFSETS, batch);
        let text = self.read(&path).await?.ok_or_else(|| damaged(&path))?;
        let mut lines = body(&text, &path)?.lines();
        let head = parse(lines.next().unwrap_or_default(), &path)?;
        let mut lines: Vec<&str> = lines.collect();
        if text.starts_with("v2") {
            // Each line begins with the number of its source, and they are in any order.
            let of_source = |at: usize| lines.iter().find_map(|line| line.strip_prefix(&format!("{at}:")));
            let ordered: Option<Vec<&str>> = (0..lines.len()).map(of_source).collect();
            lines = ordered.ok_or_else(|| mismatch("has sources with names, which Lake does not have"))?;
        }
        let ends = lines.into_iter().map(|line| if line == "-" { Ok(None) } else { parse(line, &path).map(Some) });
        Ok(Offsets { head, ends: ends.collect::<Result<_>>()? })
    }

    pub(crate) async fn write_offsets(&self, batch: u64, offsets: &Offsets) -> Result<()> {
        let ends = offsets.ends.iter().map(|end| end.as_ref().map_or("\n-".to_owned(), |end| format!("\n{end}")));
        let text = format!("v1\n{}{}", to_json(&offsets.head)?, ends.collect::<String>());
        create(self.store.as_ref(), &self.path(OFFSETS, batch), text).await
    }

    pub(crate) async fn commit(&self, batch: u64) -> Result<Option<Commit>> {
        let path = self.path(COMMITS, batch);
        let Some(text) = self.read(&path).await? else { return Ok(None) };
        parse(body(&text, &path)?.lines().next().unwrap_or("{}"), &path).map(Some)
    }

    /// Tries until the store answers: the write may have arrived, and a batch that ran again would name other files of state.
    pub(crate) async fn write_commit(&self, batch: u64, commit: &Commit) -> Result<()> {
        let (text, began) = (format!("v1\n{}", to_json(commit)?), Instant::now());
        loop {
            match create(self.store.as_ref(), &self.path(COMMITS, batch), text.clone()).await {
                Err(error) if error.class() == ErrorClass::Unavailable && began.elapsed() < MAX_OUTAGE => {
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
                outcome => return outcome,
            }
        }
    }

    /// Removes old entries, now and then.
    pub(crate) async fn purge(&self, batch: u64) -> Result<()> {
        if batch < RETAINED_BATCHES || !batch.is_multiple_of(10) {
            return Ok(());
        }
        for log in [OFFSETS, COMMITS] {
            for old in self.batches(log).await?.range(..batch - RETAINED_BATCHES) {
                if_there(self.store.delete(&self.path(log, *old)).await)?;
            }
        }
        Ok(())
    }

    async fn batches(&self, log: &str) -> Result<BTreeSet<u64>> {
        let listed = self.store.list_with_delimiter(Some(&self.folder.clone().join(log))).await?;
        Ok(listed.objects.iter().filter_map(|object| object.location.filename()?.parse().ok()).collect())
    }

    fn path(&self, log: &str, batch: u64) -> Path {
        self.folder.clone().join(log).join(batch.to_string())
    }

    async fn read(&self, path: &Path) -> Result<Option<String>> {
        read(self.store.as_ref(), path).await
    }
}

/// The folder `sources/N` of a checkpoint.
#[derive(Clone)]
pub struct SourceLog {
    pub(crate) store: Arc<dyn ObjectStore>,
    pub(crate) folder: Path,
}

impl SourceLog {
    /// Where the source has begun, if that is stored.
    pub(crate) async fn start(&self) -> Result<Option<Value>> {
        let path = self.folder.clone().join("0");
        let Some(text) = read(self.store.as_ref(), &path).await? else { return Ok(None) };
        parse(body(text.trim_start_matches('\0'), &path)?, &path).map(Some)
    }

    /// Spark wants the zero byte for Kafka only.
    pub(crate) async fn write_start(&self, prefix: &str, start: &Value) -> Result<()> {
        create(self.store.as_ref(), &self.folder.clone().join("0"), format!("{prefix}v1\n{start}")).await
    }
}

async fn read(store: &dyn ObjectStore, path: &Path) -> Result<Option<String>> {
    let Some(found) = if_there(store.get(path).await)? else { return Ok(None) };
    Ok(Some(String::from_utf8_lossy(&found.bytes().await?).into_owned()))
}

/// What follows the version of the format.
fn body<'a>(text: &'a str, path: &Path) -> Result<&'a str> {
    text.strip_prefix("v1\n").or_else(|| text.strip_prefix("v2\n")).ok_or_else(|| damaged(path))
}

fn parse<T: DeserializeOwned>(json: &str, path: &Path) -> Result<T> {
    serde_json::from_str(json).map_err(|_| damaged(path))
}

fn to_json(value: &impl Serialize) -> Result<String> {
    serde_json::to_string(value).map_err(|error| EngineError::internal(error.to_string()))
}

/// The error for a folder that is that of another query.
pub(crate) fn mismatch(problem: &str) -> EngineError {
    let message = format!("the checkpoint {problem}: undo the change, or begin again with a new checkpointLocation");
    EngineError::invalid("stream-checkpoint", message)
}

#[cfg(test)]
mod tests {
    use std::fmt;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use async_trait::async_trait;
    use futures::stream::BoxStream;
    use object_store::memory::InMemory;
    use object_store::{
        CopyOptions, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, PutMultipartOptions, PutOptions,
        PutPayload, PutResult, Result,
    };

    use super::*;

    #[tokio::test]
    async fn a_commit_is_tried_until_the_store_answers_and_another_one_is_refused() {
        let store = Arc::new(Unreliable::default());
        let checkpoint =
            Checkpoint { id: "id".to_owned(), store: store.clone(), folder: "c".into(), last_planned: Some(0) };
        let commit = |next_batch_watermark_ms| Commit { next_batch_watermark_ms, lake_state: Some(Vec::new()) };
        checkpoint.write_commit(0, &commit(7)).await.unwrap();
        assert_eq!(store.puts.load(Ordering::Relaxed), 3);
        assert_eq!(checkpoint.write_commit(0, &commit(8)).await.unwrap_err().code(), "stream-conflict");
        assert_eq!(checkpoint.commit(0).await.unwrap().unwrap().next_batch_watermark_ms, 7);
    }

    /// Loses the first write, and the answer to the second.
    #[derive(Debug, Default)]
    struct Unreliable {
        inner: InMemory,
        puts: AtomicUsize,
    }

    impl fmt::Display for Unreliable {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("Unreliable")
        }
    }

    #[async_trait]
    impl ObjectStore for Unreliable {
        async fn put_opts(&self, path: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
            let reset = object_store::Error::Generic { store: "test", source: "connection reset".into() };
            match self.puts.fetch_add(1, Ordering::Relaxed) {
                0 => Err(reset),
                1 => self.inner.put_opts(path, payload, options).await.and(Err(reset)),
                _ => self.inner.put_opts(path, payload, options).await,
            }
        }

        async fn put_multipart_opts(
            &self,
            path: &Path,
            options: PutMultipartOptions,
        ) -> Result<Box<dyn MultipartUpload>> {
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
}
