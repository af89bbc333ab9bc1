//! A table by its Iceberg metadata, opened anew for each scan. Edge.
//!
//! A temporary view keeps its provider. So rights are checked, and the newest snapshot is found, when a query runs.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use datafusion::catalog::{Session, TableProvider};
use datafusion::datasource::MemTable;
use datafusion::logical_expr::{Expr, TableProviderFilterPushDown, TableType};
use datafusion::physical_plan::ExecutionPlan;
use futures::future::BoxFuture;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_connectors::source::iceberg::{IcebergTable, MetadataTable, RestCatalog, Selection};
use lake_engine_delta::Snapshot;
use lake_engine_delta::snapshot::ledger::log_of;
use lake_engine_iceberg::export::FIRST_SNAPSHOT_ID;
use lake_engine_iceberg::properties::{UNIVERSAL_FORMAT, has_metadata};
use lake_engine_iceberg::unsupported;
use lake_engine_stores::Stores;
use lake_engine_warehouse::{User, Warehouse};
use lake_gateway_base::apart::{self, apart};
use lake_gateway_base::held::Held;
use lake_job::TableName;
use lake_macros::async_impl;
use url::Url;

use super::catalogs::RestOptions;

/// Where the metadata comes from.
#[derive(Clone)]
pub(crate) enum Source {
    Own(Held<Arc<Warehouse>>, TableName, User),
    Path(Arc<Stores>, Url),
    /// With the namespace and the name.
    Rest(Arc<Stores>, RestOptions, Vec<String>),
}

impl Source {
    pub(crate) fn open(&self) -> BoxFuture<'static, Result<IcebergTable>> {
        let source = self.clone();
        Box::pin(apart(move || async move {
            match source {
                Self::Own(warehouse, name, user) => open_own(own_table(&warehouse, name, user).await?).await,
                Self::Path(stores, url) => {
                    let missing =
                        || EngineError::not_found(ErrorCode::Table, format!("there is no Iceberg table at '{url}'"));
                    IcebergTable::open(&stores, &url).await?.ok_or_else(missing)
                }
                Self::Rest(stores, RestOptions(options), mut namespace) => {
                    let table = namespace.pop().unwrap_or_default();
                    RestCatalog::connect(&stores, &options).await?.load_table(&namespace, &table).await
                }
            }
        }))
    }
}

/// A table of ours with Iceberg metadata, for a user who may read all of it.
pub(crate) async fn own_table(warehouse: &Held<Arc<Warehouse>>, name: TableName, user: User) -> Result<Snapshot> {
    let missing =
        unsupported(format!("{name} has no Iceberg metadata: set its property '{UNIVERSAL_FORMAT}' to 'iceberg'"));
    apart::table(warehouse, name, user).await?.filter(|table| has_metadata(table.properties())).ok_or(missing)
}

/// Its snapshots have the times by which time travel finds them, which a store gives more exactly in a listing.
async fn open_own(table: Snapshot) -> Result<IcebergTable> {
    let found = lake_engine_delta::transaction::iceberg::metadata(&table).await?;
    let (mut metadata, _) =
        found.ok_or_else(|| EngineError::not_found(ErrorCode::Table, "the table has lost its Iceberg metadata"))?;
    let first = metadata.snapshots.first().map_or(0, |snapshot| snapshot.snapshot_id - FIRST_SNAPSHOT_ID);
    let times: HashMap<i64, i64> = log_of(&table).await?.times(first..metadata.last_sequence_number).collect();
    for (snapshot, entry) in metadata.snapshots.iter_mut().zip(&mut metadata.snapshot_log) {
        let listed = times.get(&(snapshot.snapshot_id - FIRST_SNAPSHOT_ID));
        snapshot.timestamp_ms = listed.copied().unwrap_or(snapshot.timestamp_ms);
        entry.timestamp_ms = snapshot.timestamp_ms;
    }
    Ok(IcebergTable { stores: table.stores().clone(), metadata })
}

pub(crate) struct IcebergProvider {
    source: Source,
    /// `None` for the rows of the table.
    metadata_table: Option<MetadataTable>,
    selection: Selection,
    columns: SchemaRef,
}

impl IcebergProvider {
    pub(crate) async fn new(
        source: Source,
        table: &IcebergTable,
        metadata_table: Option<MetadataTable>,
        selection: Selection,
    ) -> Result<Self> {
        let columns = match metadata_table {
            Some(wanted) => Box::pin(wanted.rows(table, matches!(source, Source::Own(..)))).await?.schema(),
            None => table.columns(&selection)?,
        };
        Ok(Self { source, metadata_table, selection, columns })
    }

    async fn rows(&self) -> Result<Arc<dyn TableProvider>> {
        // This scan does not carry the marks on.
        if let Source::Own(warehouse, name, user) = &self.source
            && self.metadata_table.is_none()
            && own_table(warehouse, name.clone(), user.clone()).await?.sensitive_columns().next().is_some()
        {
            let message = format!("{name} has sensitive columns: read it with VERSION AS OF, or by its change feed");
            return Err(unsupported(message));
        }
        let table = self.source.open().await?;
        let Some(wanted) = self.metadata_table else { return Box::pin(table.provider(&self.selection)).await };
        let rows = Box::pin(wanted.rows(&table, matches!(self.source, Source::Own(..)))).await?;
        Ok(Arc::new(MemTable::try_new(rows.schema(), vec![vec![rows]])?))
    }
}

impl fmt::Debug for IcebergProvider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "IcebergProvider({:?}, {:?})", self.metadata_table, self.selection)
    }
}

#[async_impl]
impl TableProvider for IcebergProvider {
    fn schema(&self) -> SchemaRef {
        self.columns.clone()
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    fn supports_filters_pushdown(
        &self,
        filters: &[&Expr],
    ) -> datafusion::error::Result<Vec<TableProviderFilterPushDown>> {
        let support = |filter: &&Expr| match filter.is_volatile() {
            true => TableProviderFilterPushDown::Unsupported,
            false => TableProviderFilterPushDown::Inexact,
        };
        Ok(filters.iter().map(support).collect())
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> datafusion::error::Result<Arc<dyn ExecutionPlan>> {
        let rows = Box::pin(self.rows()).await?;
        if rows.schema().fields() != self.columns.fields() {
            let message = "the Iceberg table has got other columns: make the view or DataFrame again";
            return Err(EngineError::invalid(ErrorCode::ColumnsChanged, message).into());
        }
        rows.scan(session, projection, filters, limit).await
    }
}
