//! Tables that are opened one after the other, and show each publication whole or not at all. Edge.
//!
//! The last entry of a publication says in each table how far the others are. So a reader finds a tear from the tables alone,
//! as in RAMP (Bailis et al., 2014), and needs no lock.

use chrono::{DateTime, Utc};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_proto::ErrorClass;
use tokio::sync::Mutex;

use super::entries::published_key;
use crate::snapshot::table::{DeltaTable, Snapshot};

/// How far the clock of a store may be behind ours. A table whose checkpoint is younger costs a replay of its transactions.
const CLOCK_MARGIN_MS: i64 = 5_000;

/// The tables of one statement, step or transaction.
#[derive(Debug)]
pub struct SnapshotSet {
    /// A publication that ended before is in all tables.
    since_ms: i64,
    tables: Mutex<Vec<Snapshot>>,
}

impl Default for SnapshotSet {
    fn default() -> Self {
        Self::new(Utc::now(), Vec::new())
    }
}

impl SnapshotSet {
    /// With tables that are pinned already, and were all opened after `since`.
    pub fn new(since: DateTime<Utc>, tables: Vec<Snapshot>) -> Self {
        Self { since_ms: since.timestamp_millis() - CLOCK_MARGIN_MS, tables: Mutex::new(tables) }
    }

    /// Adds a table, at the nearest version that has the same publications as the tables before it.
    ///
    /// # Errors
    /// `conflict` (code `publish-race`) when there is no such version; the store's class.
    pub async fn admit(&self, mut table: Snapshot) -> Result<Snapshot> {
        let mut tables = self.tables.lock().await;
        let others: Vec<&Snapshot> = tables.iter().filter(|other| other.location() != table.location()).collect();
        let mut min_version = 0;
        for other in &others {
            if let Some((newest, prepared)) = Box::pin(self.missing(&table, other)).await? {
                table = Box::pin(first_with(&newest, prepared)).await?;
                min_version = table.version();
            }
        }
        let opened_version = table.version();
        for other in &others {
            while Box::pin(self.missing(other, &table)).await?.is_some() {
                let prepared = table.txn_version(&published_key(table.id())).await?;
                let prepared = prepared.filter(|prepared| (min_version..table.version()).contains(prepared));
                table = Box::pin(table.as_of(prepared.ok_or_else(|| torn(&table))?)).await?;
            }
        }
        for other in others.iter().filter(|_| table.version() < opened_version) {
            if Box::pin(self.missing(&table, other)).await?.is_some() {
                return Err(torn(&table));
            }
        }
        let table = table.without_time_travel();
        tables.push(table.clone());
        Ok(table)
    }

    /// If `witness` has a publication that `table` lacks: the newest version of the table, and the one that prepared it. One that
    /// the table will never get does not count.
    async fn missing(&self, table: &Snapshot, witness: &Snapshot) -> Result<Option<(Snapshot, i64)>> {
        if !witness.may_be_published_since(self.since_ms) {
            return Ok(None);
        }
        let Some(prepared) = witness.txn_version(&published_key(table.id())).await? else { return Ok(None) };
        if has(table, prepared).await? {
            return Ok(None);
        }
        let newest = DeltaTable::open(table.stores(), table.location()).await?;
        let Some(newest) = newest.filter(|newest| newest.id() == table.id()) else { return Ok(None) };
        Ok(has(&newest, prepared).await?.then_some((newest, prepared)))
    }
}

/// Whether the table has the publication that it was prepared for at this version.
async fn has(table: &Snapshot, prepared: i64) -> Result<bool> {
    Ok(table.txn_version(&published_key(table.id())).await?.is_some_and(|last| last >= prepared))
}

async fn first_with(newest: &Snapshot, prepared: i64) -> Result<Snapshot> {
    for version in prepared + 1..newest.version() {
        let table = newest.as_of(version).await?;
        if has(&table, prepared).await? {
            return Ok(table);
        }
    }
    Ok(newest.clone())
}

fn torn(table: &Snapshot) -> EngineError {
    let message = format!(
        "could not serialize access, because table '{}' was published with different tables while they were opened: run it again",
        table.location()
    );
    EngineError::new(ErrorClass::Conflict, ErrorCode::PublishRace, message)
}
