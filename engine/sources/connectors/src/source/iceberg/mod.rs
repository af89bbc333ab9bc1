//! Iceberg tables of other programs as sources. Their files go through the scan of Delta tables, by field ids. Edge.
//!
//! `rest` asks a catalogue, `selection` finds the snapshots that are meant, `columns` converts the schema, and `deletes` takes
//! deleted rows out. `metadata_tables` has `t.snapshots` and its like, and `source` the sources of job.toml.

mod columns;
mod deletes;
mod metadata_tables;
mod rest;
mod selection;
mod source;

use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use datafusion::catalog::TableProvider;
use datafusion::datasource::{ViewTable, provider_as_source};
use datafusion::logical_expr::{LogicalPlan, LogicalPlanBuilder, Union};
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{DeltaTableProvider, LiveFile};
use lake_engine_iceberg::manifest::Content;
use lake_engine_iceberg::metadata::{Snapshot, TableMetadata};
use lake_engine_iceberg::scan::{self, LiveEntry, file_url};
use lake_engine_iceberg::schema::Schema;
use lake_engine_iceberg::{statistics, unsupported};
use lake_engine_stores::{Stores, if_there};
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use url::Url;

use self::columns::{IdentityColumn, scan_columns};
pub use self::metadata_tables::{MetadataTable, without_empty_snapshots};
pub use self::rest::RestCatalog;
pub use self::selection::Selection;
pub use self::source::{TableLoader, open_source};

/// Snapshots whose manifests are read at once.
const MAX_OPEN_SNAPSHOTS: usize = 8;

/// A table as one file of metadata has it.
pub struct IcebergTable {
    pub stores: Arc<Stores>,
    pub metadata: TableMetadata,
}

impl IcebergTable {
    /// By the URL of a metadata file, or of the folder of a table in a Hadoop catalogue; `None` when there is none.
    ///
    /// # Errors
    /// `invalid-job` for metadata that cannot be read; else the store's class.
    pub async fn open(stores: &Arc<Stores>, url: &Url) -> Result<Option<Self>> {
        let (store, path) = (stores.store(url)?, Stores::path(url)?);
        let read = async |path: &Path| match if_there(store.get(path).await)? {
            Some(found) => Ok::<_, EngineError>(Some(found.bytes().await?)),
            None => Ok(None),
        };
        let mut bytes = None;
        if url.path().ends_with(".json") || url.path().ends_with(".json.gz") {
            bytes = read(&path).await?;
        } else if let Some(first) = version_hint(store.as_ref(), &path).await? {
            // The hint may be behind.
            for number in first.. {
                let file = |ending: &str| path.clone().join("metadata").join(format!("v{number}{ending}"));
                let mut found = read(&file(".metadata.json")).await?;
                if found.is_none() {
                    found = read(&file(".gz.metadata.json")).await?;
                }
                let Some(found) = found else { break };
                bytes = Some(found);
            }
        }
        let metadata = bytes.map(|bytes| TableMetadata::parse(&bytes)).transpose()?;
        Ok(metadata.map(|metadata| Self { stores: stores.clone(), metadata }))
    }

    /// The files of the current snapshot.
    ///
    /// # Errors
    /// As [`Self::open`].
    pub async fn files(&self) -> Result<Vec<LiveEntry>> {
        match self.metadata.current_snapshot()? {
            Some(snapshot) => scan::live_entries(&self.stores, snapshot).await,
            None => Ok(Vec::new()),
        }
    }

    /// The columns of [`Self::provider`], for which no manifest is read.
    ///
    /// # Errors
    /// As [`Self::provider`].
    pub fn columns(&self, selection: &Selection) -> Result<SchemaRef> {
        let (schema, _) = selection.resolve(&self.metadata)?;
        Ok(Scan { table: self, schema, partition_by: Vec::new() }.provider(Vec::new(), &[])?.schema())
    }

    /// The rows of a snapshot, or those that some snapshots have appended.
    ///
    /// # Errors
    /// `not-found` (code `table-version`) for a snapshot that the table lacks; `invalid-job` (code `iceberg`) for what cannot be
    /// read here; else the store's class.
    pub async fn provider(&self, selection: &Selection) -> Result<Arc<dyn TableProvider>> {
        let (schema, snapshots) = selection.resolve(&self.metadata)?;
        let entries = match (selection, snapshots.first()) {
            (Selection::Appended { .. }, _) | (_, None) => self.added_files(&snapshots).await?,
            (_, Some(snapshot)) => scan::live_entries(&self.stores, snapshot).await?,
        };
        self.provider_over(schema, entries).await
    }

    /// The files that these snapshots have added.
    pub(super) async fn added_files(&self, snapshots: &[&Snapshot]) -> Result<Vec<LiveEntry>> {
        let reads: Vec<_> = snapshots.iter().map(|snapshot| scan::added_entries(&self.stores, snapshot)).collect();
        stream::iter(reads).buffered(MAX_OPEN_SNAPSHOTS).try_concat().await
    }

    /// The rows of some data files, without those that the delete files among `entries` take out.
    pub(super) async fn provider_over(
        &self,
        schema: &Schema,
        entries: Vec<LiveEntry>,
    ) -> Result<Arc<dyn TableProvider>> {
        if let Some(other) = entries.iter().find(|live| !live.entry.file.format.eq_ignore_ascii_case("parquet")) {
            let (path, format) = (&other.entry.file.path, &other.entry.file.format);
            return Err(unsupported(format!(
                "'{path}' has the format {format}: Lake reads Iceberg tables of Parquet files"
            )));
        }
        let (data, deletes): (Vec<_>, Vec<_>) =
            entries.into_iter().partition(|live| live.entry.file.content == Content::Data);
        let mut groups = Vec::new();
        for data in IdentityColumn::group_files(&self.metadata, data) {
            groups.push(Box::pin(self.group_provider(schema, data, &deletes)).await?);
        }
        if let [only] = groups.as_slice() {
            return Ok(only.clone());
        }
        let scan = |rows| LogicalPlanBuilder::scan("files", provider_as_source(rows), None)?.build().map(Arc::new);
        let scans = groups.into_iter().map(scan).collect::<datafusion::error::Result<_>>()?;
        Ok(Arc::new(ViewTable::new(LogicalPlan::Union(Union::try_new(scans)?), None)))
    }

    async fn group_provider(
        &self,
        schema: &Schema,
        data: Vec<LiveEntry>,
        deletes: &[LiveEntry],
    ) -> Result<Arc<dyn TableProvider>> {
        let identity = IdentityColumn::find_all(&self.metadata, schema, &data)?;
        let mut files = data.iter().map(|live| live_file(live, schema, &identity)).collect::<Result<Vec<_>>>()?;
        Box::pin(deletes::apply_positions(&self.stores, &data, deletes, &mut files)).await?;
        let partition_by: Vec<String> = identity.iter().map(|column| column.name.clone()).collect();
        let scan = Scan { table: self, schema, partition_by };
        if deletes.iter().any(|live| live.entry.file.content == Content::EqualityDeletes) {
            return deletes::without_equal_rows(&scan, (&data, files), deletes);
        }
        scan.provider(files, &[])
    }
}

/// How files of a table are read.
struct Scan<'a> {
    table: &'a IcebergTable,
    schema: &'a Schema,
    /// Columns whose values come from the manifests.
    partition_by: Vec<String>,
}

impl Scan<'_> {
    /// `numbers` are further columns, whose values the files have as partition values.
    fn provider(&self, files: Vec<LiveFile>, numbers: &[&str]) -> Result<Arc<dyn TableProvider>> {
        let IcebergTable { stores, metadata } = self.table;
        let columns = scan_columns(self.schema, &metadata.file_names()?, &self.partition_by, numbers)?;
        let location = file_url(metadata.location.trim_end_matches('/'))?;
        Ok(Arc::new(DeltaTableProvider::apart(stores.clone(), location, columns, files)))
    }
}

fn live_file(live: &LiveEntry, schema: &Schema, identity: &[IdentityColumn]) -> Result<LiveFile> {
    let file = &live.entry.file;
    Ok(LiveFile {
        path: file_url(&file.path)?.into(),
        size: file.size_bytes.try_into().unwrap_or(0),
        partition_values: identity.iter().map(|column| (column.name.clone(), column.value(live).flatten())).collect(),
        stats: Some(statistics::to_delta(file, &schema.fields)),
        ..LiveFile::default()
    })
}

/// The number in `version-hint.text`, and without one the highest that a metadata file has. Metadata beside Delta's log counts
/// only with its hint, which is removed first when it ends.
async fn version_hint(store: &dyn ObjectStore, table: &Path) -> Result<Option<u64>> {
    let folder = table.clone().join("metadata");
    if let Some(hint) = if_there(store.get(&folder.clone().join("version-hint.text")).await)?
        && let Ok(number) = String::from_utf8_lossy(&hint.bytes().await?).trim().parse()
    {
        return Ok(Some(number));
    }
    let number =
        |name: &str| name.strip_suffix(".metadata.json")?.strip_prefix('v')?.trim_end_matches(".gz").parse().ok();
    let listed = store.list_with_delimiter(Some(&folder)).await?.objects;
    let highest = listed.iter().filter_map(|object| number(object.location.filename()?)).max();
    if highest.is_some() && store.list(Some(&table.clone().join("_delta_log"))).try_next().await?.is_some() {
        return Ok(None);
    }
    Ok(highest)
}
