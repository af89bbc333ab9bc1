//! Keeps the Iceberg metadata of a table up to date with its log. Edge.
//!
//! The log alone decides what is committed. Metadata follows it afterwards, so what a crash or another program has left out is
//! written by the next commit or request.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::BoxFuture;
use lake_engine_base::{EngineError, Result};
use lake_engine_iceberg::export::{DeltaCommit, DeltaFile, DeltaMetadata, MetadataFolder, delta_version};
use lake_engine_iceberg::metadata::TableMetadata;
use lake_engine_iceberg::partition::PARTITION_TAG;
use lake_engine_iceberg::properties::{LOGGED_FORMAT, UNIVERSAL_FORMAT, has_metadata};
use lake_engine_iceberg::unsupported;
use lake_engine_stores::Stores;
use lake_proto::ErrorClass;
use url::Url;

use super::change::{Change, Removes};
use crate::log::entry::{self, Entry};
use crate::log::files::LiveFile;
use crate::log::paths::encoded;
use crate::log::stats;
use crate::snapshot::table::Snapshot;

/// After more commits without metadata, it is quicker to begin again from the files of the newest version.
const MAX_REPLAYED_VERSIONS: i64 = 100;

/// The metadata of this version or a later one, and the URL of its file; `None` for a table that has none.
///
/// # Errors
/// `invalid-job` (code `iceberg`) for what Iceberg cannot express, and on a branch; else the store's class.
pub async fn metadata(table: &Snapshot) -> Result<Option<(TableMetadata, String)>> {
    if !has_metadata(table.properties()) {
        return Ok(None);
    }
    table.stores().refuse_on_branch("Iceberg's metadata")?;
    let stores = table.stores().unstaged();
    let exporter = Exporter::new(&stores, table)?;
    let metadata = exporter.catch_up(table.version()).await?;
    Ok(metadata.map(|metadata| {
        let url = exporter.folder.metadata_url(&metadata);
        (metadata, url)
    }))
}

/// Follows the commit of `version` on top of `table`. The commit stands whatever happens here, so failures are only logged.
pub(crate) async fn after_commit(stores: &Arc<Stores>, table: &Snapshot, version: i64) {
    let is_visible = stores.staged().is_none() && stores.branch().is_none();
    if !is_visible || !(has_metadata(table.properties()) || has_metadata(&table.committed_properties())) {
        return;
    }
    lake_proto::point::reached("iceberg-before-metadata");
    let exported = async { Exporter::new(stores, table)?.catch_up(version).await };
    if let Err(error) = exported.await {
        tracing::warn!(table = %table.location(), version, %error, "Iceberg metadata was not written");
    }
}

/// As [`after_commit`], for a table that is not open. `entries` are those that were written.
pub(crate) fn after_entries<'a>(
    stores: &'a Arc<Stores>,
    location: &'a Url,
    entries: &'a [String],
) -> BoxFuture<'a, ()> {
    let exported = async move {
        let (stores, is_declared) = (&stores.unstaged(), declares_metadata(entries));
        if stores.branch().is_some() || !(is_declared || folder(stores, location)?.is_published().await?) {
            return Ok(None);
        }
        let Some(table) = crate::DeltaTable::open_log(stores, location).await? else { return Ok(None) };
        Exporter::new(stores, &table)?.catch_up(table.version()).await
    };
    Box::pin(async move {
        if let Err(error) = exported.await {
            tracing::warn!(table = %location, %error, "Iceberg metadata was not written");
        }
    })
}

/// Whether one of these entries may give its table the property.
pub(crate) fn declares_metadata(entries: &[String]) -> bool {
    entries.iter().any(|entry| entry.contains(UNIVERSAL_FORMAT) || entry.contains(LOGGED_FORMAT))
}

/// Refuses the commit that asks for metadata of a table whose files readers of Iceberg would misread. Before one that ends the
/// metadata it is removed, because nothing would look at it after a crash.
pub(crate) async fn before_commit(stores: &Stores, table: &Snapshot, change: &Change) -> Result<()> {
    if !table.is_reshaped() {
        return Ok(());
    }
    let (had_it, has_it) = (has_metadata(&table.committed_properties()), has_metadata(table.properties()));
    if had_it && !has_it && stores.staged().is_none() && stores.branch().is_none() {
        folder(stores, table.location())?.clear().await?;
    }
    let is_new = has_it && !had_it;
    if is_new {
        check_folder(stores, table.location(), table.properties()).await?;
    }
    if !is_new || matches!(change.removes, Removes::Everything) {
        return Ok(());
    }
    let check = |file: &LiveFile| match file.deletion_vector.is_none() && stats::live_rows(file).is_some() {
        true => Ok(()),
        false => Err(unsupported(format!(
            "table '{}' has files with deletion vectors or without statistics, which readers of Iceberg would misread: write its \
             rows again first, with INSERT OVERWRITE",
            table.location()
        ))),
    };
    table.each_file(check).await
}

/// Refuses a new table in the folder of another program's Iceberg table.
///
/// # Errors
/// `invalid-job` (code `iceberg`); else the store's class.
pub async fn check_folder(stores: &Stores, location: &Url, properties: &BTreeMap<String, String>) -> Result<()> {
    if has_metadata(properties) {
        folder(stores, location)?.check_is_ours().await?;
    }
    Ok(())
}

fn folder(stores: &Stores, location: &Url) -> Result<MetadataFolder> {
    let plain = format!("{}/{}", lake_proto::store_url::root(location.as_str()), Stores::path(location)?);
    Ok(MetadataFolder::new(stores.rooted(location)?, plain.trim_end_matches('/').to_owned()))
}

struct Exporter<'a> {
    stores: &'a Arc<Stores>,
    table: &'a Snapshot,
    folder: MetadataFolder,
}

impl<'a> Exporter<'a> {
    fn new(stores: &'a Arc<Stores>, table: &'a Snapshot) -> Result<Self> {
        Ok(Self { stores, table, folder: folder(stores, table.location())? })
    }

    /// Up to the end of the log, which has at least `version`. `None` when the table has no metadata any more.
    ///
    /// The type of the future is erased, because every commit holds it and the compiler would follow it to its recursion limit.
    fn catch_up(&self, version: i64) -> BoxFuture<'_, Result<Option<TableMetadata>>> {
        Box::pin(self.replay_or_rebuild(version))
    }

    async fn replay_or_rebuild(&self, version: i64) -> Result<Option<TableMetadata>> {
        let found = self.folder.current().await?;
        let is_ours =
            |metadata: &TableMetadata| metadata.table_uuid == self.table.id() && self.folder.is_location_of(metadata);
        if found.as_ref().is_some_and(|metadata| !is_ours(metadata)) {
            self.folder.reset().await?;
        }
        let mut exported = Box::pin(self.replay(found.filter(is_ours), version)).await;
        if exported.as_ref().is_err_and(|error| error.class() == ErrorClass::NotFound) {
            exported = Box::pin(self.rebuild()).await;
        }
        // Old metadata that can never follow would show old rows to readers, without a word.
        if exported.as_ref().map_or_else(|error| error.class() == ErrorClass::InvalidJob, Option::is_none) {
            self.folder.clear().await?;
        }
        exported
    }

    /// Fails as `not-found` when the metadata cannot be continued from the entries of the log.
    async fn replay(&self, mut metadata: Option<TableMetadata>, version: i64) -> Result<Option<TableMetadata>> {
        let gap = || EngineError::not_found("iceberg-metadata", "the metadata cannot follow the entries of the log");
        let root = self.stores.rooted(self.table.location())?;
        let (mut next, mut is_published) = (metadata.as_ref().map_or(0, |metadata| delta_version(metadata) + 1), true);
        if version - next > MAX_REPLAYED_VERSIONS {
            return Err(gap());
        }
        loop {
            // Publishing comes before the last look at the log: a slow process that has undone a later version then repeats it.
            if next > version
                && !is_published
                && let Some(metadata) = &metadata
            {
                lake_proto::point::reached("iceberg-before-hint");
                self.folder.publish(metadata).await?;
            }
            let Some((entry, written_ms)) = entry::read_with_time(root.as_ref(), next).await? else {
                return if next > version { Ok(metadata) } else { Err(gap()) };
            };
            let commit = self.commit(next, &entry, written_ms)?;
            if commit.metadata.as_ref().map_or(metadata.is_none(), |delta| !has_metadata(&delta.configuration)) {
                return Err(gap());
            }
            metadata = Some(self.folder.append(metadata, &commit).await?);
            (next, is_published) = (next + 1, false);
        }
    }

    /// Begins again with one snapshot, of the newest version.
    async fn rebuild(&self) -> Result<Option<TableMetadata>> {
        let newest = crate::DeltaTable::open_log(self.stores, self.table.location()).await?;
        let Some(newest) = newest.filter(|newest| has_metadata(newest.properties())) else { return Ok(None) };
        self.folder.reset().await?;
        let mut added = Vec::new();
        newest.each_file(|file| self.file(file).map(|file| added.push(file))).await?;
        let commit = DeltaCommit {
            version: newest.version(),
            timestamp_ms: chrono::Utc::now().timestamp_millis(),
            metadata: Some(delta_metadata(newest.metadata_action()?)?),
            added,
            removed: Vec::new(),
            changes_rows: true,
            is_restore: false,
        };
        let metadata = self.folder.append(None, &commit).await?;
        self.folder.publish(&metadata).await?;
        Box::pin(self.replay(Some(metadata), newest.version())).await
    }

    fn commit(&self, version: i64, entry: &Entry, written_ms: i64) -> Result<DeltaCommit> {
        let added = entry.adds.iter().map(|add| self.file(&LiveFile::of_add(add)?)).collect::<Result<Vec<_>>>()?;
        let url = |path: &str| LiveFile { path: encoded(path), ..LiveFile::default() }.url(self.table.location());
        let mut removed = entry.removes.iter().map(|remove| url(&remove.path)).collect::<Result<Vec<_>>>()?;
        // Such an entry gives new statistics to files that the table has.
        if removed.is_empty() && !entry.changes_rows() {
            removed.extend(added.iter().map(|file| file.url.clone()));
        }
        let metadata = entry.metadata.clone().map(delta_metadata).transpose()?;
        let timestamp_ms = entry.timestamp_ms.unwrap_or(written_ms);
        Ok(DeltaCommit {
            version,
            timestamp_ms,
            metadata,
            added,
            removed,
            changes_rows: entry.changes_rows(),
            is_restore: entry.restore.is_some(),
        })
    }

    fn file(&self, file: &LiveFile) -> Result<DeltaFile> {
        if file.deletion_vector.is_some() {
            return Err(unsupported(format!("'{}' has a deletion vector, which Iceberg's version 2 lacks", file.path)));
        }
        Ok(DeltaFile {
            url: file.url(self.table.location())?,
            size_bytes: file.size,
            partition_values: file.partition_values.clone(),
            partition_tag: file.hidden_partition().map(str::to_owned),
            statistics: file.stats.clone(),
        })
    }
}

impl LiveFile {
    /// The values of the transforms that its rows share, as a JSON object.
    pub fn hidden_partition(&self) -> Option<&str> {
        self.tags.as_ref()?.get(PARTITION_TAG)?.as_deref()
    }
}

fn delta_metadata(action: serde_json::Value) -> Result<DeltaMetadata> {
    serde_json::from_value(action).map_err(crate::schema::metadata::damaged)
}
