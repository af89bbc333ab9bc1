//! Delta tables as sources, at their newest version or an older one. Edge.

use std::sync::Arc;

use async_trait::async_trait;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::transaction::publication::SnapshotSet;
use lake_engine_delta::{DeltaTable, DeltaTableProvider, Snapshot, Wanted, as_it_was};
use lake_engine_stores::{Stores, parse_url};
use lake_job::DeltaSource;
use lake_proto::v1::StepRead;
use lake_telemetry::lineage::{DataSetName, of_url};
use url::Url;

use super::{Opened, Shown, Source};

#[async_trait]
impl Source for DeltaSource {
    /// At its newest version: which one is meant by a time depends on the job, so older ones are opened by [`open_older`].
    async fn open(&self, _name: &str, stores: &Arc<Stores>, _table: Option<&Url>) -> Result<Opened> {
        open_table(&self.path, stores).await?.ok_or_else(|| no_table(&self.path))
    }

    fn data_set(&self, _name: &str, _stores: &Stores) -> Option<(DataSetName, String)> {
        Some((of_url(&self.path), self.path.clone()))
    }
}

/// The Delta table at an address; `None` when there is none.
///
/// # Errors
/// As [`DeltaTable::open`].
pub async fn open_table(address: &str, stores: &Arc<Stores>) -> Result<Option<Opened>> {
    let location = parse_url(address)?;
    let table = DeltaTable::open(stores, &location).await?;
    Ok(table.map(|table| opened(table, &location)))
}

/// The Delta table at an address as it was.
///
/// # Errors
/// `not-found`: code `table` when there is none, code `table-version` when it has no such version; as [`DeltaTable::open`].
pub async fn open_older(address: &str, wanted: Wanted, stores: &Arc<Stores>) -> Result<Opened> {
    let location = parse_url(address)?;
    let newest = DeltaTable::open(stores, &location).await?.ok_or_else(|| no_table(address))?;
    let mut opened = opened(Box::pin(as_it_was(&newest, wanted)).await?, &location);
    opened.shown.is_older = true;
    Ok(opened)
}

impl Opened {
    /// The same input at the version that goes with the other `tables` of its step.
    ///
    /// # Errors
    /// As [`SnapshotSet::admit`].
    pub async fn admitted_to(self, tables: &SnapshotSet) -> Result<Self> {
        let Some(table) = self.shown.table.as_ref().filter(|_| !self.shown.is_older) else { return Ok(self) };
        let admitted = Box::pin(tables.admit(table.clone())).await?;
        if admitted.version() == table.version() {
            return Ok(self);
        }
        let read = StepRead { version: Some(admitted.version()), ..self.shown.read.clone() };
        let moved = opened(admitted, table.location());
        Ok(Self { shown: Shown { read, table: moved.shown.table.clone(), ..self.shown }, ..moved })
    }
}

fn opened(table: Snapshot, location: &Url) -> Opened {
    let position = format!("delta {location} version {}", table.version());
    let read = StepRead { version: Some(table.version()), ..StepRead::default() };
    let shown = Shown { read, table: Some(table.clone()), ..Shown::default() };
    Opened { provider: Arc::new(DeltaTableProvider::new(table)), position, shown }
}

fn no_table(address: &str) -> EngineError {
    let message =
        format!("there is no Delta table at {address}: its folder has no _delta_log; for other files say their format");
    EngineError::not_found(ErrorCode::Table, message)
}

/// The Delta table of which a folder of files is a partition.
pub(super) async fn table_around(path: &str, stores: &Stores) -> Option<String> {
    let has_wildcard = |folder: &&str| ["*", "?", "{", "%3F", "%7B"].iter().any(|wildcard| folder.contains(wildcard));
    let folders: Vec<&str> = path.trim_end_matches('/').split('/').take_while(|folder| !has_wildcard(folder)).collect();
    let partitions = folders.iter().rev().take_while(|folder| folder.contains('=')).count();
    if partitions == 0 {
        return None;
    }
    let table = folders.get(..folders.len() - partitions)?.join("/");
    let is_table = DeltaTable::is_at(stores, &Url::parse(&table).ok()?).await.unwrap_or(false);
    is_table.then_some(table)
}
