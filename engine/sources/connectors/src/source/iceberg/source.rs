//! An Iceberg table as a source of job.toml. Edge.

use std::sync::Arc;

use async_trait::async_trait;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::Wanted;
use lake_engine_iceberg::metadata::Snapshot;
use lake_engine_iceberg::scan::{self, LiveEntry};
use lake_engine_iceberg::schema::Schema;
use lake_engine_iceberg::unsupported;
use lake_engine_stores::{Stores, parse_url};
use lake_job::{IcebergAddress, IcebergSource};
use lake_proto::v1::StepRead;
use lake_telemetry::lineage::{DataSetName, of_url};
use url::Url;

use super::{IcebergTable, RestCatalog, Selection};
use crate::source::{Opened, Shown, Source};

#[async_trait]
impl Source for IcebergSource {
    /// Timestamps without an offset are in UTC here: [`open_source`] takes the job's time zone.
    async fn open(&self, _name: &str, stores: &Arc<Stores>, _table: Option<&Url>) -> Result<Opened> {
        open_source(self, None, stores).await
    }

    fn data_set(&self, _name: &str, _stores: &Stores) -> Option<(DataSetName, String)> {
        match &self.address {
            IcebergAddress::Path(path) => Some((of_url(path), path.clone())),
            IcebergAddress::Catalog { connection, namespace, table } => {
                let (name, namespace) = (format!("{}.{table}", namespace.join(".")), format!("iceberg://{connection}"));
                let uri = format!("{namespace}/{name}");
                Some((DataSetName { namespace, name }, uri))
            }
        }
    }
}

/// All rows of the snapshot that the source names.
///
/// # Errors
/// As [`TableLoader::load`] and [`IcebergTable::provider`].
pub async fn open_source(source: &IcebergSource, time_zone: Option<&str>, stores: &Arc<Stores>) -> Result<Opened> {
    let selection = match source.as_of.map(|as_of| Wanted::of(as_of, time_zone)).transpose()? {
        None => Selection::Current,
        Some(Wanted::Version(id)) => Selection::Snapshot(id),
        Some(Wanted::At(timestamp_ms)) => Selection::At(timestamp_ms),
        Some(Wanted::Pin(_)) => return Err(unsupported("only Delta tables have pins")),
    };
    let table = Box::pin(TableLoader::new(source).load(stores)).await?;
    Box::pin(table.open_snapshot(&selection)).await
}

/// Reads the newest metadata of a source, again and again with one login.
pub struct TableLoader {
    address: IcebergAddress,
    catalog: Option<RestCatalog>,
}

impl TableLoader {
    pub fn new(source: &IcebergSource) -> Self {
        Self { address: source.address.clone(), catalog: None }
    }

    /// # Errors
    /// `not-found` (code `table`) when there is none; else as [`IcebergTable::open`] and [`RestCatalog::connect`].
    pub async fn load(&mut self, stores: &Arc<Stores>) -> Result<IcebergTable> {
        match &self.address {
            IcebergAddress::Path(path) => IcebergTable::open(stores, &parse_url(path)?).await?.ok_or_else(|| {
                let message = format!(
                    "there is no Iceberg table at {path}: expected a metadata file, or a folder with \
                     metadata/version-hint.text; a table of a REST catalog takes 'connection' and 'table'"
                );
                EngineError::not_found(ErrorCode::Table, message)
            }),
            IcebergAddress::Catalog { connection, namespace, table } => {
                // The token of an earlier login may have expired.
                if let Some(catalog) = &self.catalog
                    && let Ok(found) = catalog.load_table(namespace, table).await
                {
                    return Ok(found);
                }
                let catalog = RestCatalog::connect(stores, &stores.catalog_options(connection)?).await?;
                self.catalog.insert(catalog).load_table(namespace, table).await
            }
        }
    }
}

impl IcebergTable {
    /// What tells it from another table of the same name. Format version 1 may lack the UUID.
    pub(in crate::source) fn id(&self) -> &str {
        if self.metadata.table_uuid.is_empty() { &self.metadata.location } else { &self.metadata.table_uuid }
    }

    /// The same string as long as it has the same rows and columns.
    pub fn current_position(&self) -> String {
        self.position(self.metadata.current_snapshot_id, self.metadata.current_schema_id)
    }

    /// All rows of one snapshot.
    ///
    /// # Errors
    /// As [`Self::provider`].
    pub async fn open_snapshot(&self, selection: &Selection) -> Result<Opened> {
        let (schema, snapshots) = selection.resolve(&self.metadata)?;
        let snapshot = snapshots.first().copied();
        let entries = match snapshot {
            Some(snapshot) => scan::live_entries(&self.stores, snapshot).await?,
            None => Vec::new(),
        };
        let mut opened = self.open_files(schema, snapshot, entries).await?;
        opened.shown.is_older = *selection != Selection::Current;
        Ok(opened)
    }

    /// The rows of some files of `snapshot`.
    pub(in crate::source) async fn open_files(
        &self,
        schema: &Schema,
        snapshot: Option<&Snapshot>,
        entries: Vec<LiveEntry>,
    ) -> Result<Opened> {
        let bytes = entries.iter().map(|live| u64::try_from(live.entry.file.size_bytes).unwrap_or(0)).sum();
        let read = StepRead { files: Some(entries.len() as u64), bytes: Some(bytes), ..StepRead::default() };
        let last_change = self.metadata.ancestors(snapshot).find(|snapshot| !snapshot.is_compaction()).or(snapshot);
        let newest_file_ms = last_change.map(|snapshot| snapshot.timestamp_ms);
        Ok(Opened {
            position: self.position(snapshot.map(|snapshot| snapshot.snapshot_id), schema.schema_id),
            provider: self.provider_over(schema, entries).await?,
            shown: Shown { read, newest_file_ms, ..Shown::default() },
        })
    }

    fn position(&self, snapshot_id: Option<i64>, schema_id: i32) -> String {
        format!("iceberg {} snapshot {} schema {schema_id}", self.id(), snapshot_id.unwrap_or(-1))
    }
}
