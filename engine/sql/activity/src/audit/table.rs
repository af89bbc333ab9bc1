//! The Delta table `.lake/audit` of a warehouse, to which all of its gateways and masters append. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::physical_plan::collect;
use lake_engine_base::{EngineError, Result, author};
use lake_engine_delta::{
    Change, CommitRequest, DeltaTable, LiveFile, NewTable, Reads, Removes, Snapshot, WriteSpec, Written,
    checkpoint_if_due, commit, plan_write,
};
use lake_engine_session::session::{local_config, session};
use lake_engine_tables::catalog::Tables;
use lake_engine_tables::maintain::{self, VacuumOptions, merge_unasked, wants_merge};
use tokio::sync::RwLock;
use url::Url;
use uuid::Uuid;

use super::event::{DAY, Event, to_batch};

const PATH: &str = ".lake/audit";
const FILE_BYTES: u64 = 128 << 20;
/// Nobody travels back in a table that only grows, and expired events should not stay in removed files.
const PROPERTIES: [(&str, &str); 2] =
    [("delta.deletedFileRetentionDuration", "interval 1 days"), ("delta.logRetentionDuration", "interval 1 days")];

/// The audit of a warehouse as it is now; `None` when nothing was ever recorded.
///
/// # Errors
/// Those of the store.
pub async fn open(tables: &Tables) -> Result<Option<Snapshot>> {
    tables.open_at(&location(tables)?).await
}

pub(super) struct AuditTable {
    tables: Arc<Tables>,
    runtime: Arc<RuntimeEnv>,
    process: String,
}

impl AuditTable {
    pub(super) fn new(tables: Arc<Tables>, runtime: Arc<RuntimeEnv>) -> Self {
        Self { tables, runtime, process: Uuid::new_v4().to_string() }
    }

    /// A repeat with the same `number` adds nothing.
    pub(super) async fn append(&self, events: &[Event], number: i64) -> Result<()> {
        let (batch, transaction) = (to_batch(events, &self.process)?, format!("lake/audit/{}", self.process));
        let table = match open(&self.tables).await? {
            Some(table) => table,
            None => {
                let properties = PROPERTIES.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
                let (name, partition_by) = ("audit".to_owned(), vec![DAY.to_owned()]);
                let new = NewTable { name, schema: batch.schema(), partition_by, properties };
                DeltaTable::create(&self.tables.stores, &location(&self.tables)?, &new).await?
            }
        };
        if table.txn_version(&transaction).await?.is_some_and(|last| last >= number) {
            return Ok(());
        }
        let session = session(local_config(1), self.runtime.clone(), self.tables.stores.clone());
        let rows = session.read_batch(batch)?.create_physical_plan().await?;
        let plan = plan_write(rows, WriteSpec::new(&table, FILE_BYTES)?)?;
        let Written { adds, .. } = Written::read(&collect(plan, session.task_ctx()).await?)?;
        let request = CommitRequest { adds, ..request(Change::append(), (transaction, number)) };
        self.commit(&table, request).await
    }

    /// Removes the days that ended more than `retention` ago, and the files that were removed before.
    pub(super) async fn expire(&self, now: DateTime<Utc>, retention: Duration) -> Result<()> {
        let Some(table) = open(&self.tables).await? else { return Ok(()) };
        let oldest = TimeDelta::from_std(retention).ok().and_then(|retention| now.checked_sub_signed(retention));
        let oldest = oldest.unwrap_or_default().date_naive().to_string();
        let is_expired =
            |file: &&LiveFile| file.partition_values.get(DAY).cloned().flatten().is_some_and(|day| day < oldest);
        let expired: Vec<LiveFile> = table.live_files().await?.iter().filter(is_expired).cloned().collect();
        if !expired.is_empty() {
            let change = Change::merge(Removes::Files(expired), Reads::Nothing, &[]);
            let change = Change { operation: "DELETE", parameters: Vec::new(), ..change };
            self.commit(&table, request(change, ("lake/audit/expiry".to_owned(), table.version()))).await?;
        }
        let warehouse = maintain::Warehouse::over(self.tables.clone());
        Box::pin(maintain::vacuum(&warehouse, table.location().as_str(), VacuumOptions::default())).await?;
        Ok(())
    }

    async fn commit(&self, table: &Snapshot, request: CommitRequest) -> Result<()> {
        // A query of the audit flushes it, and its user is not the author of the events.
        let version = author::scope(None, Box::pin(commit(&self.tables.stores, table, request))).await?.version();
        Box::pin(checkpoint_if_due(table, version)).await;
        if wants_merge(table, version)
            && let Err(error) = Box::pin(merge_unasked(table, self.runtime.clone(), &RwLock::new(()))).await
        {
            tracing::warn!(error.code = error.code(), "small files of the audit were not merged: {error}");
        }
        Ok(())
    }
}

fn request(change: Change, txn: (String, i64)) -> CommitRequest {
    CommitRequest { change, adds: Vec::new(), txn, states: Vec::new(), metrics: BTreeMap::new(), user_metadata: None }
}

fn location(tables: &Tables) -> Result<Url> {
    tables.at(PATH).ok_or_else(|| EngineError::internal("the warehouse has no folder"))
}
