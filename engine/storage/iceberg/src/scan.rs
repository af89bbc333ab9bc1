//! The files of a snapshot, found through its manifests. Edge.

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::Stores;
use object_store::ObjectStoreExt;
use url::Url;

use crate::damaged;
use crate::manifest::{Manifest, ManifestEntry, Status};
use crate::manifest_list::{ManifestFile, ManifestList};
use crate::metadata::Snapshot;

const MANIFESTS_AT_ONCE: usize = 16;

/// A data file or delete file that a snapshot has.
#[derive(Debug, Clone, PartialEq)]
pub struct LiveEntry {
    pub spec_id: i32,
    pub entry: ManifestEntry,
}

/// All files of a snapshot.
///
/// # Errors
/// `invalid-job` (code `iceberg-metadata`) for a damaged manifest; else the store's class.
pub async fn live_entries(stores: &Stores, snapshot: &Snapshot) -> Result<Vec<LiveEntry>> {
    entries(stores, ManifestList::decode(&read(stores, &snapshot.manifest_list).await?)?.manifests).await
}

/// The files that a snapshot has added.
///
/// # Errors
/// As [`live_entries`].
pub async fn added_entries(stores: &Stores, snapshot: &Snapshot) -> Result<Vec<LiveEntry>> {
    let mut manifests = ManifestList::decode(&read(stores, &snapshot.manifest_list).await?)?.manifests;
    manifests.retain(|listed| [snapshot.snapshot_id, 0].contains(&listed.added_snapshot_id));
    let mut found = entries(stores, manifests).await?;
    found.retain(|live| live.entry.status == Status::Added && live.entry.snapshot_id == snapshot.snapshot_id);
    Ok(found)
}

async fn entries(stores: &Stores, manifests: Vec<ManifestFile>) -> Result<Vec<LiveEntry>> {
    let of_manifest = |listed: ManifestFile| async move {
        let bytes = read(stores, &listed.path).await?;
        let spec_id = listed.spec_id;
        let decoded = tokio::task::spawn_blocking(move || Manifest::decode_entries(&bytes, &listed)).await;
        let entries = decoded.map_err(|error| EngineError::internal(error.to_string()))??;
        let live = entries.into_iter().filter(|entry| entry.status != Status::Deleted);
        Ok::<_, EngineError>(live.map(|entry| LiveEntry { spec_id, entry }).collect::<Vec<_>>())
    };
    stream::iter(manifests).map(of_manifest).buffered(MANIFESTS_AT_ONCE).try_concat().await
}

/// The bytes of a file by the path that metadata has for it.
///
/// # Errors
/// The store's class.
pub async fn read(stores: &Stores, path: &str) -> Result<Bytes> {
    let url = file_url(path)?;
    Ok(stores.store(&url)?.get(&Stores::path(&url)?).await?.bytes().await?)
}

/// The URL of a path of Iceberg, in which `%`, `#` and `?` are letters like others, and which may lack the scheme `file`.
/// As in Java, a relative one begins at the working directory.
///
/// # Errors
/// `invalid-job` (code `iceberg-metadata`) for one that is no URL.
pub fn file_url(path: &str) -> Result<Url> {
    let is_relative = path.split('/').next().is_some_and(|first| !first.is_empty() && !first.contains(':'));
    let absolute = is_relative.then(|| std::path::absolute(path).ok()).flatten();
    let path = absolute.as_ref().and_then(|absolute| absolute.to_str()).unwrap_or(path);
    let encoded = path.replace('%', "%25").replace('#', "%23").replace('?', "%3F").replace('\\', "%5C");
    let encoded = if encoded.starts_with('/') { format!("file://{encoded}") } else { encoded };
    Url::parse(&encoded).map_err(|error| damaged(&format!("the path '{path}'"), error))
}
