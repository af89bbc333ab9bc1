//! Spark's log of files: what a stream has read (`sources/0` of its checkpoint) or written (`_spark_metadata`). Edge.
//!
//! Each batch has an entry that is named by its number, with the line `v1` and a line of JSON for each file. Every tenth is named
//! `N.compact`, and has the files of all earlier batches, too.

use std::collections::BTreeSet;

use lake_engine_base::{EngineError, Result};
use lake_engine_stores::if_there;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _, PutMode};
use serde_json::Value;

use crate::listing::percent_decoded;

/// The log of a sink, within its folder.
pub const SINK_LOG: &str = "_spark_metadata";
const COMPACT: &str = ".compact";
const COMPACT_INTERVAL: u64 = 10;
/// Older entries are removed. A reader may still be at those that a compaction has just replaced.
const RETAINED_BATCHES: u64 = 100;

/// One log.
pub struct FileLog<'a> {
    /// Its store.
    pub store: &'a dyn ObjectStore,
    /// Its folder there.
    pub folder: Path,
}

impl FileLog<'_> {
    /// The number of its last batch.
    ///
    /// # Errors
    /// The store's class.
    pub async fn last_batch(&self) -> Result<Option<u64>> {
        Ok(self.entries().await?.last().map(|(batch, _)| *batch))
    }

    /// The lines of all files.
    ///
    /// # Errors
    /// `invalid-job` (code `stream-checkpoint`) for an entry that is missing or damaged; the store's class.
    pub async fn files(&self) -> Result<Vec<Value>> {
        let entries = self.entries().await?;
        let first = entries.iter().rfind(|(_, is_compact)| *is_compact).map_or(0, |(batch, _)| *batch);
        let mut files = Vec::new();
        for (expected, &(batch, is_compact)) in (first..).zip(entries.iter().filter(|(batch, _)| *batch >= first)) {
            if batch != expected {
                return Err(damaged(&self.path(expected, false)));
            }
            let path = self.path(batch, is_compact);
            let bytes = self.store.get(&path).await?.bytes().await?;
            let text = String::from_utf8_lossy(&bytes);
            for line in text.strip_prefix("v1").ok_or_else(|| damaged(&path))?.lines().filter(|line| !line.is_empty()) {
                files.push(serde_json::from_str(line).map_err(|_| damaged(&path))?);
            }
        }
        Ok(files)
    }

    /// Adds the entry of the next batch.
    ///
    /// # Errors
    /// As [`Self::files`] and [`create`].
    pub async fn add(&self, batch: u64, files: &[Value]) -> Result<()> {
        let is_compact = (batch + 1).is_multiple_of(COMPACT_INTERVAL);
        let earlier = if is_compact { self.files().await? } else { Vec::new() };
        let lines: String = earlier.iter().chain(files).map(|file| format!("\n{file}")).collect();
        create(self.store, &self.path(batch, is_compact), format!("v1{lines}")).await?;
        if is_compact {
            for (old, is_compact) in self.entries().await?.into_iter().filter(|(old, _)| old + RETAINED_BATCHES < batch)
            {
                if_there(self.store.delete(&self.path(old, is_compact)).await)?;
            }
        }
        Ok(())
    }

    /// The numbers of the entries, and which are compact.
    async fn entries(&self) -> Result<Vec<(u64, bool)>> {
        let listed = self.store.list_with_delimiter(Some(&self.folder)).await?;
        let entries: BTreeSet<_> = listed.objects.iter().filter_map(|object| entry(&object.location)).collect();
        Ok(entries.into_iter().collect())
    }

    fn path(&self, batch: u64, is_compact: bool) -> Path {
        self.folder.clone().join(format!("{batch}{}", if is_compact { COMPACT } else { "" }))
    }
}

/// Writes an entry of a stream's log. A repeat with the same text does nothing.
///
/// # Errors
/// `conflict` (code `stream-conflict`) when it is there with another text; the store's class.
pub async fn create(store: &dyn ObjectStore, path: &Path, text: String) -> Result<()> {
    match store.put_opts(path, text.clone().into(), PutMode::Create.into()).await {
        Err(object_store::Error::AlreadyExists { .. }) if store.get(path).await?.bytes().await? == text => Ok(()),
        Err(object_store::Error::AlreadyExists { .. }) => {
            let message = format!("another query has written '{path}': give each query its own checkpoint and files");
            Err(EngineError::new(lake_proto::ErrorClass::Conflict, "stream-conflict", message))
        }
        outcome => Ok(outcome.map(drop)?),
    }
}

/// The error for a file of a stream's logs that is missing or cannot be understood.
pub fn damaged(path: &Path) -> EngineError {
    let message = format!(
        "'{path}' of the stream is missing, damaged, or in a newer format: restore it, or begin again with a new checkpointLocation"
    );
    EngineError::invalid("stream-checkpoint", message)
}

/// The names of the files that a stream has committed in a folder with these objects; `None` where no stream writes it.
pub(super) async fn committed_names(
    store: &dyn ObjectStore,
    folder: &Path,
    objects: &[ObjectMeta],
) -> Result<Option<BTreeSet<String>>> {
    let log = FileLog { store, folder: folder.clone().join(SINK_LOG) };
    if !objects.iter().any(|object| object.location.prefix_matches(&log.folder)) {
        return Ok(None);
    }
    // The log has absolute paths, which another host spells otherwise. Names are unique.
    let name = |file: &Value| Some(percent_decoded(file.get("path")?.as_str()?.rsplit('/').next()?));
    Ok(Some(log.files().await?.iter().filter_map(name).collect()))
}

fn entry(path: &Path) -> Option<(u64, bool)> {
    let name = path.filename()?;
    let number = name.strip_suffix(COMPACT);
    Some((number.unwrap_or(name).parse().ok()?, number.is_some()))
}

#[cfg(test)]
mod tests {
    use object_store::memory::InMemory;
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn a_long_log_keeps_all_files_in_few_entries_and_a_hole_is_reported() {
        let store = InMemory::new();
        let log = FileLog { store: &store, folder: "log".into() };
        for batch in 0..233 {
            log.add(batch, &[json!(batch)]).await.unwrap();
        }
        assert_eq!(log.files().await.unwrap(), (0..233).map(|batch| json!(batch)).collect::<Vec<_>>());
        assert_eq!(log.entries().await.unwrap().first(), Some(&(129, true)));
        assert_eq!(log.add(232, &[json!("other")]).await.unwrap_err().code(), "stream-conflict");
        store.delete(&"log/231".into()).await.unwrap();
        assert!(log.files().await.unwrap_err().to_string().contains("log/231"));
    }
}
