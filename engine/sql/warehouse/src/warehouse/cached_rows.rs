//! The rows of a cached query: a few in memory, more in a spill file, and those of a large query on a cluster in files that its
//! workers share. Each scan has them in the same order. Edge.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use arrow::array::{RecordBatch, RecordBatchOptions};
use arrow::compute::cast;
use arrow::datatypes::SchemaRef;
use datafusion::catalog::streaming::StreamingTable;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::internal_err;
use datafusion::datasource::MemTable;
use datafusion::error::Result;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::execution::{SendableRecordBatchStream, SpillFile, TaskContext};
use datafusion::logical_expr::{Expr, LogicalPlan, TableType};
use datafusion::physical_plan::metrics::{ExecutionPlanMetricsSet, SpillMetrics};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::streaming::PartitionStream;
use datafusion::physical_plan::{ExecutionPlan, SpillManager, execute_stream};
use futures::{TryStreamExt as _, stream};
use lake_engine_session::planning::view::{PlannedView, view_plan};
use lake_engine_session::{operators, planning};
use lake_macros::async_impl;
use tokio::sync::OnceCell;

use crate::warehouse::placement::Placer;

/// Rows up to this size stay in memory, where no pool counts them.
const MAX_MEMORY_BYTES: usize = 1 << 20;

const LABEL: &str = "fill a cache";

/// Where the first scan leaves the rows. Scans at the same time wait for it.
pub(crate) type RowSlot = OnceCell<CachedTable>;

/// A cached query in the plan of another.
#[derive(Clone)]
pub(crate) struct CachedTable {
    /// The stored rows, or while they are pending their query.
    rows: Arc<dyn TableProvider>,
    /// The folders of the Delta tables that they come from.
    pub(crate) tables: BTreeSet<String>,
    /// The scan of a table of plain files, for queries that ask which file a row is from.
    pub(crate) file_scan: Option<Arc<dyn TableProvider>>,
    pending: Option<(Arc<RowSlot>, Placer)>,
}

impl CachedTable {
    pub(crate) fn new(rows: Arc<dyn TableProvider>) -> Self {
        Self { rows, tables: BTreeSet::new(), file_scan: None, pending: None }
    }

    pub(crate) fn pending(
        query: Arc<dyn TableProvider>,
        tables: BTreeSet<String>,
        file_scan: Option<Arc<dyn TableProvider>>,
        slot: Arc<RowSlot>,
        placer: Placer,
    ) -> Self {
        Self { rows: query, tables, file_scan, pending: Some((slot, placer)) }
    }

    pub(crate) async fn from_rows(
        rows: SendableRecordBatchStream,
        schema: SchemaRef,
        runtime: Arc<RuntimeEnv>,
    ) -> Result<Self> {
        store(rows, schema, runtime).await.map(Self::new)
    }

    pub(crate) fn pending_query(&self) -> Option<&PlannedView> {
        self.rows.downcast_ref()
    }

    async fn materialize(&self, placer: &Placer) -> Result<Self> {
        let Some(query) = self.pending_query() else {
            return internal_err!("only a query is cached");
        };
        let (PlannedView { context, plan: query, .. }, tables) = (query, self.tables.clone());
        let file_scan = self.file_scan.clone();
        if let Some(files) = Box::pin(placer.materialize(context, query, self.schema(), LABEL)).await? {
            return Ok(Self { tables, file_scan, ..Self::new(Arc::new(files)) });
        }
        let (plan, runtime) = (Box::pin(planning::physical_plan(context, query)).await?, placer.warehouse.share());
        // The query of a shared gateway would fail without its cluster.
        let remote = match placer.warehouse.policy().is_single_program {
            true => Box::pin(placer.clone().rows(context, query, (&plan, None), LABEL)).await?,
            false => None,
        };
        let rows = match remote {
            Some(rows) => rows,
            None => execute_stream(
                operators::substitute(plan)?,
                Arc::new(TaskContext::from(context).with_runtime(runtime.clone())),
            )?,
        };
        Ok(Self { tables, file_scan, ..Self::from_rows(rows, self.schema(), runtime).await? })
    }
}

/// The plan behind a view, or behind a cache that is not filled yet.
pub(crate) fn source_plan(provider: &dyn TableProvider) -> Option<&LogicalPlan> {
    let pending = provider.downcast_ref::<CachedTable>().and_then(CachedTable::pending_query);
    pending.map(|query| &query.plan).or_else(|| view_plan(provider))
}

impl fmt::Debug for CachedTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CachedTable")
    }
}

#[async_impl]
impl TableProvider for CachedTable {
    fn schema(&self) -> SchemaRef {
        self.rows.schema()
    }

    fn table_type(&self) -> TableType {
        TableType::Temporary
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        _: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let stored = match &self.pending {
            Some((slot, placer)) => slot.get_or_try_init(|| Box::pin(self.materialize(placer))).await?,
            None => self,
        };
        stored.rows.scan(session, projection, &[], limit).await
    }
}

async fn store(
    mut rows: SendableRecordBatchStream,
    schema: SchemaRef,
    runtime: Arc<RuntimeEnv>,
) -> Result<Arc<dyn TableProvider>> {
    let (mut batches, mut bytes) = (Vec::new(), 0);
    while bytes <= MAX_MEMORY_BYTES {
        let Some(batch) = rows.try_next().await? else {
            // Several batches would be divided among partitions.
            let batch = arrow::compute::concat_batches(&schema, &batches)?;
            return Ok(Arc::new(MemTable::try_new(schema, vec![vec![batch]])?));
        };
        bytes += batch.get_array_memory_size();
        batches.push(with_schema(&batch, &schema)?);
    }
    let spills = SpillManager::new(runtime, SpillMetrics::new(&ExecutionPlanMetricsSet::new(), 0), schema.clone());
    let mut file = spills.create_in_progress_file("a cached query")?;
    for batch in batches {
        file.append_batch(&batch)?;
    }
    while let Some(batch) = rows.try_next().await? {
        file.append_batch(&with_schema(&batch, &schema)?)?;
    }
    let Some(file) = file.finish()? else { return internal_err!("the file of a cached query is missing") };
    let partition: Arc<dyn PartitionStream> = Arc::new(SpilledRows { spills, file });
    Ok(Arc::new(StreamingTable::try_new(schema, vec![partition])?))
}

/// A physical plan may differ from its logical one in metadata and in where it allows NULL.
fn with_schema(batch: &RecordBatch, schema: &SchemaRef) -> Result<RecordBatch> {
    let mut columns = Vec::with_capacity(batch.num_columns());
    for (column, field) in batch.columns().iter().zip(schema.fields()) {
        columns.push(cast(column, field.data_type())?);
    }
    let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
    Ok(RecordBatch::try_new_with_options(schema.clone(), columns, &options)?)
}

struct SpilledRows {
    spills: SpillManager,
    file: Arc<dyn SpillFile>,
}

impl fmt::Debug for SpilledRows {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SpilledRows")
    }
}

impl PartitionStream for SpilledRows {
    fn schema(&self) -> &SchemaRef {
        self.spills.schema()
    }

    fn execute(&self, _: Arc<TaskContext>) -> SendableRecordBatchStream {
        let rows = self.spills.read_spill_as_stream(self.file.clone(), None);
        Box::pin(RecordBatchStreamAdapter::new(self.spills.schema().clone(), stream::iter([rows]).try_flatten()))
    }
}
