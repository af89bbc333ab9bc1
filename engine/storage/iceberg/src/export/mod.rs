//! The folder `metadata` of a Delta table, which follows its log version by version. Edge.
//!
//! Version `n` has the file `v<n + 1>.metadata.json`, as in a Hadoop catalogue. It is created only if it is absent, and a loser goes
//! on from the winner's. So any number of processes may export at once, and none needs to finish.
//!
//! `delta_schema` and `evolve` convert columns and partitioning, and `manifests` writes those of one snapshot.

mod delta_schema;
mod evolve;
mod manifests;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use chrono::{DateTime, TimeDelta, Utc};
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::if_there;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt, PutMode};

pub use self::delta_schema::convert_schema;
use crate::manifest_list::ManifestList;
use crate::metadata::{Snapshot, TableMetadata};
use crate::unsupported;

/// The id of the snapshot of version 0. No version has such a number, so time travel takes both.
pub const FIRST_SNAPSHOT_ID: i64 = 1_000_000_000_000;
/// The key for the version of Delta's log, among the properties of the metadata and in the summary of a snapshot.
pub const DELTA_VERSION: &str = "delta-version";

const FOLDER: &str = "metadata";
const HINT: &str = "version-hint.text";
/// How the names of our manifests and lists begin.
const PREFIX: &str = "lake-";
/// No export takes longer.
const GRACE: TimeDelta = TimeDelta::hours(1);
const REQUESTS_AT_ONCE: usize = 16;

/// One commit of a Delta table, or all of the table at one version.
#[derive(Debug, Clone, Default)]
pub struct DeltaCommit {
    pub version: i64,
    pub timestamp_ms: i64,
    /// `None` when it stays as it is.
    pub metadata: Option<DeltaMetadata>,
    pub added: Vec<DeltaFile>,
    /// By [`DeltaFile::url`].
    pub removed: Vec<String>,
    pub changes_rows: bool,
    /// Whether the added files are those of an older version, whose rows are not new.
    pub is_restore: bool,
}

/// Delta's action `metaData`.
#[derive(Debug, Clone, Default, serde::Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DeltaMetadata {
    pub id: String,
    pub schema_string: String,
    pub partition_columns: Vec<String>,
    #[serde(default)]
    pub configuration: BTreeMap<String, String>,
}

/// Delta's action `add`.
#[derive(Debug, Clone, Default)]
pub struct DeltaFile {
    /// Nothing is encoded in it.
    pub url: String,
    pub size_bytes: u64,
    pub partition_values: BTreeMap<String, Option<String>>,
    /// The value of [`crate::partition::PARTITION_TAG`].
    pub partition_tag: Option<String>,
    pub statistics: Option<String>,
}

/// The Iceberg metadata of one table.
pub struct MetadataFolder {
    root: Arc<dyn ObjectStore>,
    location: String,
}

/// The version of Delta's log that metadata of ours describes.
pub const fn delta_version(metadata: &TableMetadata) -> i64 {
    metadata.last_sequence_number - 1
}

impl MetadataFolder {
    /// `root` is rooted at the table, whose URL without any encoding is `location`.
    pub const fn new(root: Arc<dyn ObjectStore>, location: String) -> Self {
        Self { root, location }
    }

    /// The metadata that readers find; `None` when there is none. Later files may be there after a crash.
    ///
    /// # Errors
    /// `invalid-job` (code `iceberg`) when the folder has the metadata of another program; else the store's class.
    pub async fn current(&self) -> Result<Option<TableMetadata>> {
        let hint = self.find(HINT).await?;
        let number = hint.and_then(|hint| std::str::from_utf8(&hint).ok()?.trim().parse::<i64>().ok());
        match number {
            Some(number) => self.read_metadata(number - 1).await,
            None => Ok(None),
        }
    }

    /// Whether readers find any metadata.
    ///
    /// # Errors
    /// The store's class.
    pub async fn is_published(&self) -> Result<bool> {
        Ok(self.find(HINT).await?.is_some())
    }

    /// Whether the metadata was written for this place. Its paths are absolute, so that of a copied table is of no use.
    pub fn is_location_of(&self, metadata: &TableMetadata) -> bool {
        metadata.location == self.location
    }

    /// The URL of the file that has this metadata.
    pub fn metadata_url(&self, metadata: &TableMetadata) -> String {
        self.url(&metadata_name(delta_version(metadata)))
    }

    /// Writes the metadata of the version after `base`. Without a base, the commit has all files and the table's metadata.
    ///
    /// # Errors
    /// `invalid-job` (code `iceberg`) for what Iceberg cannot express; else the store's class.
    pub async fn append(&self, base: Option<TableMetadata>, commit: &DeltaCommit) -> Result<TableMetadata> {
        let mut metadata = base.unwrap_or_else(|| evolve::empty(&self.location));
        if let Some(delta) = &commit.metadata {
            evolve::redefine(&mut metadata, delta)?;
        }
        let (snapshot, written) = Box::pin(manifests::write(self, &mut metadata, commit)).await?;
        lake_proto::point::reached("iceberg-after-manifests");
        let expired = evolve::add_snapshot(&mut metadata, snapshot);
        let json = serde_json::to_vec(&metadata).map_err(|error| EngineError::internal(error.to_string()))?;
        let path = path(&metadata_name(commit.version));
        match self.root.put_opts(&path, json.into(), PutMode::Create.into()).await {
            Ok(_) => {}
            Err(error @ (object_store::Error::AlreadyExists { .. } | object_store::Error::Precondition { .. })) => {
                let found = self.read_metadata(commit.version).await?.ok_or(error)?;
                // A request that was repeated finds its own file.
                if found.snapshots.last() != metadata.snapshots.last() {
                    self.delete(written).await?;
                    return Ok(found);
                }
            }
            Err(error) => return Err(error.into()),
        }
        if let Err(error) = Box::pin(self.delete_expired(&expired, &metadata)).await {
            tracing::warn!(table = self.location, %error, "files of expired Iceberg snapshots were not removed");
        }
        Ok(metadata)
    }

    /// Makes it the metadata that readers find. A slower process may undo that, so the caller then looks for a later version.
    ///
    /// # Errors
    /// The store's class.
    pub async fn publish(&self, metadata: &TableMetadata) -> Result<()> {
        self.root.put(&path(HINT), metadata.last_sequence_number.to_string().into()).await?;
        Ok(())
    }

    /// Refuses a folder with the metadata of another program.
    ///
    /// # Errors
    /// As [`Self::current`].
    pub async fn check_is_ours(&self) -> Result<()> {
        self.list_ours().await.map(drop)
    }

    /// Removes all metadata of ours, so that no reader takes an old state for the table.
    ///
    /// # Errors
    /// As [`Self::current`].
    pub async fn clear(&self) -> Result<()> {
        self.clear_before(DateTime::<Utc>::MAX_UTC).await
    }

    /// The same before a new beginning. Young manifests stay, because another process may be beginning with them.
    ///
    /// # Errors
    /// As [`Self::current`].
    pub async fn reset(&self) -> Result<()> {
        self.clear_before(Utc::now() - GRACE).await
    }

    /// In an order after which, at any crash, no file that is left names one that is gone.
    async fn clear_before(&self, written: DateTime<Utc>) -> Result<()> {
        let listed = self.list_ours().await?;
        let named = |is_wanted: &dyn Fn(&str, DateTime<Utc>) -> bool| -> Vec<String> {
            listed.iter().filter(|(name, time)| is_wanted(name, *time)).map(|(name, _)| name.clone()).collect()
        };
        let steps = [
            named(&|name, _| name == HINT),
            named(&|name, _| metadata_number(name).is_some()),
            named(&|name, time| name.starts_with(PREFIX) && time < written),
        ];
        for names in steps {
            self.delete(names).await?;
        }
        Ok(())
    }

    /// Names, and when they were written.
    async fn list(&self) -> Result<Vec<(String, DateTime<Utc>)>> {
        let listed = self.root.list_with_delimiter(Some(&Path::from(FOLDER))).await?.objects;
        Ok(listed
            .iter()
            .filter_map(|object| Some((object.location.filename()?.to_owned(), object.last_modified)))
            .collect())
    }

    async fn list_ours(&self) -> Result<Vec<(String, DateTime<Utc>)>> {
        let listed = self.list().await?;
        if listed.iter().any(|(name, _)| name.contains(".metadata.json") && metadata_number(name).is_none()) {
            return Err(self.foreign());
        }
        if let Some(number) = listed.iter().filter_map(|(name, _)| metadata_number(name)).max() {
            self.read_metadata(number - 1).await?;
        }
        Ok(listed)
    }

    fn foreign(&self) -> EngineError {
        let location = &self.location;
        unsupported(format!(
            "'{location}/{FOLDER}' has Iceberg metadata of another program, whose table Lake does not write: use another location"
        ))
    }

    /// The oldest snapshot that stays says which manifests only those before it had.
    async fn delete_expired(&self, expired: &[Snapshot], metadata: &TableMetadata) -> Result<()> {
        let mut names = Vec::new();
        for (snapshot, child) in expired.iter().zip(expired.iter().skip(1).chain(metadata.snapshots.first())) {
            if let Some(bytes) = self.find(&child.manifest_list).await? {
                names.extend(ManifestList::decode(&bytes)?.replaced);
            }
            names.extend([snapshot.manifest_list.clone(), metadata_name(snapshot.snapshot_id - FIRST_SNAPSHOT_ID)]);
        }
        self.delete(names).await
    }

    async fn read_metadata(&self, version: i64) -> Result<Option<TableMetadata>> {
        let Some(bytes) = self.find(&metadata_name(version)).await? else { return Ok(None) };
        let metadata = TableMetadata::parse(&bytes)?;
        if !metadata.properties.contains_key(evolve::WRITER) {
            return Err(self.foreign());
        }
        Ok(Some(metadata))
    }

    async fn find(&self, name: &str) -> Result<Option<Bytes>> {
        let Some(found) = if_there(self.root.get(&path(name)).await)? else { return Ok(None) };
        Ok(Some(found.bytes().await?))
    }

    async fn read(&self, name: &str) -> Result<Bytes> {
        let missing = || EngineError::not_found("iceberg-metadata", format!("'{name}' is missing"));
        self.find(name).await?.ok_or_else(missing)
    }

    async fn write(&self, name: &str, bytes: Vec<u8>) -> Result<()> {
        self.root.put(&path(name), bytes.into()).await?;
        Ok(())
    }

    async fn delete(&self, names: Vec<String>) -> Result<()> {
        let one = |name: String| async move { if_there(self.root.delete(&path(&name)).await).map(drop) };
        stream::iter(names).map(one).buffer_unordered(REQUESTS_AT_ONCE).try_collect().await
    }

    fn url(&self, name: &str) -> String {
        format!("{}/{FOLDER}/{name}", self.location)
    }
}

/// Only the last part of a URL counts, so no content of a file leads out of the folder.
fn path(name: &str) -> Path {
    Path::from_iter([FOLDER, name.rsplit('/').next().unwrap_or_default()])
}

fn metadata_number(name: &str) -> Option<i64> {
    name.strip_prefix('v')?.strip_suffix(".metadata.json")?.parse().ok()
}

fn metadata_name(version: i64) -> String {
    format!("v{}.metadata.json", version + 1)
}
