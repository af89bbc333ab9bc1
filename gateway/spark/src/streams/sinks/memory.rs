//! The rows of the sink `memory`. Edge: queries read them while batches arrive.

use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::catalog::{Session, TableProvider};
use datafusion::datasource::MemTable;
use datafusion::logical_expr::{Expr, TableType};
use datafusion::physical_plan::{ExecutionPlan, SendableRecordBatchStream};
use futures::TryStreamExt as _;
use lake_engine_base::batches::shaped;
use lake_engine_base::{EngineError, Result};
use lake_macros::async_impl;
use lake_proto::ErrorClass;
use parking_lot::Mutex;

/// No pool counts them.
const MAX_BYTES: usize = 1 << 30;

#[derive(Debug)]
pub(super) struct MemorySink {
    columns: SchemaRef,
    is_complete: bool,
    content: Mutex<Content>,
}

#[derive(Debug, Default)]
struct Content {
    batches: Vec<RecordBatch>,
    bytes: usize,
    last_batch: Option<u64>,
}

impl MemorySink {
    pub(super) fn new(columns: SchemaRef, is_complete: bool) -> Self {
        Self { columns, is_complete, content: Mutex::default() }
    }

    /// Gives the number of rows.
    pub(super) async fn write(&self, batch: u64, mut rows: SendableRecordBatchStream) -> Result<u64> {
        let (mut new, mut bytes) = (Vec::new(), if self.is_complete { 0 } else { self.content.lock().bytes });
        while let Some(rows) = rows.try_next().await? {
            let rows = shaped(&rows, &self.columns)?;
            bytes += rows.get_array_memory_size();
            if bytes > MAX_BYTES {
                let message = "the sink 'memory' has more than 1 GiB of rows: write them into a Delta table";
                return Err(EngineError::new(ErrorClass::Resource, "spark-kept", message));
            }
            new.push(rows);
        }
        let (count, mut content) = (new.iter().map(|rows| rows.num_rows() as u64).sum(), self.content.lock());
        if content.last_batch.replace(batch) != Some(batch) {
            if self.is_complete {
                content.batches.clear();
            }
            content.batches.extend(new);
            content.bytes = bytes;
        }
        Ok(count)
    }
}

#[async_impl]
impl TableProvider for MemorySink {
    fn schema(&self) -> SchemaRef {
        self.columns.clone()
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
    ) -> datafusion::error::Result<Arc<dyn ExecutionPlan>> {
        let batches = self.content.lock().batches.clone();
        MemTable::try_new(self.columns.clone(), vec![batches])?.scan(session, projection, &[], limit).await
    }
}
