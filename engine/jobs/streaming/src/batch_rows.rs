//! The rows of a batch for a function, which may read them often, in part, or not at all. Edge.
//!
//! They are computed once, by workers if they are many, so each scan has the same rows in the same order. Those of a backlog in Kafka can
//! be read while they arrive. Their writer never waits for a reader, so no reader can hold up another.

use std::fmt;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::catalog::TableProvider;
use datafusion::catalog::streaming::StreamingTable;
use datafusion::common::Column;
use datafusion::error::DataFusionError;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::execution::{SendableRecordBatchStream, SpillFile, TaskContext};
use datafusion::logical_expr::{Expr, TableType};
use datafusion::physical_plan::metrics::{ExecutionPlanMetricsSet, SpillMetrics};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::streaming::PartitionStream;
use datafusion::physical_plan::{ExecutionPlan, SpillManager};
use futures::future::{self, BoxFuture};
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use lake_engine_base::batches::shaped;
use lake_engine_base::{EngineError, Result, memory};
use lake_engine_warehouse::Session;
use lake_macros::async_impl;
use tokio::sync::watch;

use crate::batches::Output;
use crate::operators::relations::rename;

/// Rows up to this size are stored before they are read, so that plans know how few they are.
const MAX_SMALL_BYTES: usize = 1 << 20;
/// Of the rows that stay in memory, where no pool counts them. A small limit of the process lowers it.
const MAX_MEMORY_BYTES: usize = 512 << 20;
/// A spill file can be read once it is closed. Each is twice as large as the one before, because all stay open.
const FIRST_FILE_BYTES: usize = 32 << 20;

/// The stored rows of one batch.
pub struct BatchRows {
    /// Its scans wait for the rows that `rest` has not stored yet, and fail when that fails or is dropped.
    pub table: Arc<dyn TableProvider>,
    /// Computes the rows that are missing. The batch and its counts are complete only when it has ended.
    pub rest: BoxFuture<'static, Result<()>>,
}

impl BatchRows {
    /// Begins to store the rows of `output` under the names and types of `columns`.
    ///
    /// # Errors
    /// Those of the rows, and of the disk.
    pub async fn store(session: &Session, output: &Output, label: &str, columns: SchemaRef) -> Result<Self> {
        if session.has_own_workers() {
            let names: Vec<Column> =
                columns.fields().iter().map(|field| Column::new_unqualified(field.name())).collect();
            let plan = rename(output.plan.clone(), &names)?;
            if let Some((table, _)) = Box::pin(session.store_on_workers(&output.context, &plan, label)).await? {
                return Ok(Self { table, rest: future::ok(()).boxed() });
            }
        }
        let rows = Box::pin(session.execute_plan(&output.context, &output.plan, label)).await?;
        let (found, mut rows) = (rows.schema(), rows.fuse());
        let (mut first, mut bytes) = (Vec::new(), 0);
        // Files are read before the function runs, because it may move them away.
        while output.reads_only_records && bytes <= MAX_SMALL_BYTES {
            let Some(batch) = rows.try_next().await? else { break };
            bytes += batch.get_array_memory_size();
            first.push(Ok(batch));
        }
        let rows = Box::pin(RecordBatchStreamAdapter::new(found, stream::iter(first).chain(rows)));
        if bytes <= MAX_SMALL_BYTES {
            return Ok(Self { table: session.store_rows(rows, columns).await?, rest: future::ok(()).boxed() });
        }
        Self::growing(rows, columns, output.context.runtime_env(), memory::cache_bytes(MAX_MEMORY_BYTES))
    }

    fn growing(
        rows: SendableRecordBatchStream,
        columns: SchemaRef,
        runtime: Arc<RuntimeEnv>,
        memory_bytes: usize,
    ) -> Result<Self> {
        let spills = SpillManager::new(runtime, SpillMetrics::new(&ExecutionPlanMetricsSet::new(), 0), columns.clone());
        let (sender, content) = watch::channel(Content::default());
        let reader: Arc<dyn PartitionStream> = Arc::new(Reader { content, spills: spills.clone() });
        let rest = async move {
            let end = write(rows, &sender, &spills, memory_bytes).await;
            sender.send_modify(|content| content.end = Some(end.clone()));
            end
        };
        Ok(Self { table: Arc::new(GrowingTable(StreamingTable::try_new(columns, vec![reader])?)), rest: rest.boxed() })
    }
}

#[derive(Default)]
struct Content {
    parts: Vec<Part>,
    end: Option<Result<()>>,
}

#[derive(Clone)]
enum Part {
    Memory(RecordBatch),
    File(Arc<dyn SpillFile>),
}

async fn write(
    rows: SendableRecordBatchStream,
    content: &watch::Sender<Content>,
    spills: &SpillManager,
    mut memory_bytes: usize,
) -> Result<()> {
    let (mut rows, mut file_bytes) = (rows.fuse(), FIRST_FILE_BYTES);
    while let Some(batch) = rows.try_next().await? {
        // Without a table the rows are only counted, and their errors found.
        if content.is_closed() {
            continue;
        }
        let batch = shaped(&batch, spills.schema())?;
        let bytes = batch.get_array_memory_size();
        if bytes <= memory_bytes && memory::has_room(bytes) {
            memory_bytes -= bytes;
            content.send_modify(|content| content.parts.push(Part::Memory(batch)));
            continue;
        }
        let mut file = spills.create_in_progress_file("a batch of a stream")?;
        let mut written = file.append_batch(&batch)?;
        while written < file_bytes && !content.is_closed() {
            let Some(batch) = rows.try_next().await? else { break };
            written += file.append_batch(&shaped(&batch, spills.schema())?)?;
        }
        let file = file.finish()?.ok_or_else(|| EngineError::internal("the file of a batch is missing"))?;
        content.send_modify(|content| content.parts.push(Part::File(file)));
        file_bytes = file_bytes.saturating_mul(2);
    }
    Ok(())
}

#[derive(Clone)]
struct Reader {
    content: watch::Receiver<Content>,
    spills: SpillManager,
}

impl Reader {
    /// The rows of a part, once it is there; `None` behind the last one.
    async fn part(&mut self, index: usize) -> Result<Option<SendableRecordBatchStream>> {
        let is_known = |content: &Content| index < content.parts.len() || content.end.is_some();
        let known = self.content.wait_for(is_known).await.ok();
        let (part, end) =
            known.map_or((None, None), |content| (content.parts.get(index).cloned(), content.end.clone()));
        match (part, end) {
            (Some(Part::Memory(batch)), _) => {
                Ok(Some(Box::pin(RecordBatchStreamAdapter::new(batch.schema(), stream::iter([Ok(batch)])))))
            }
            (Some(Part::File(file)), _) => Ok(Some(self.spills.read_spill_as_stream(file, None)?)),
            (None, Some(end)) => end.map(|()| None),
            (None, None) => Err(EngineError::invalid("stream-query", "the batch is gone: its query has given it up")),
        }
    }
}

impl fmt::Debug for Reader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BatchRows")
    }
}

impl PartitionStream for Reader {
    fn schema(&self) -> &SchemaRef {
        self.spills.schema()
    }

    fn execute(&self, _: Arc<TaskContext>) -> SendableRecordBatchStream {
        let parts = stream::try_unfold((self.clone(), 0), |(mut reader, index)| async move {
            let rows = reader.part(index).await?;
            Ok::<_, DataFusionError>(rows.map(|rows| (rows, (reader, index + 1))))
        });
        Box::pin(RecordBatchStreamAdapter::new(self.spills.schema().clone(), parts.try_flatten()))
    }
}

/// A [`StreamingTable`] calls itself a view, which plans take for a table whose rows may differ from scan to scan.
#[derive(Debug)]
struct GrowingTable(StreamingTable);

#[async_impl]
impl TableProvider for GrowingTable {
    fn schema(&self) -> SchemaRef {
        self.0.schema()
    }

    fn table_type(&self) -> TableType {
        TableType::Temporary
    }

    async fn scan(
        &self,
        session: &dyn datafusion::catalog::Session,
        projection: Option<&Vec<usize>>,
        _: &[Expr],
        limit: Option<usize>,
    ) -> datafusion::error::Result<Arc<dyn ExecutionPlan>> {
        self.0.scan(session, projection, &[], limit).await
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::{AsArray as _, Int64Array};
    use arrow::datatypes::{DataType, Field, Int64Type, Schema};
    use datafusion::prelude::SessionContext;
    use futures::channel::mpsc;

    use super::*;

    type Source = mpsc::Sender<Result<RecordBatch, DataFusionError>>;

    fn numbers(values: &[i64]) -> RecordBatch {
        let columns = Schema::new(vec![Field::new("n", DataType::Int64, true)]);
        RecordBatch::try_new(Arc::new(columns), vec![Arc::new(Int64Array::from(values.to_vec()))]).unwrap()
    }

    /// Rows that have 1 and 2 so far.
    fn growing(memory_bytes: usize) -> (Source, BatchRows) {
        let ((mut source, rows), first) = (mpsc::channel(8), numbers(&[1, 2]));
        let columns = first.schema();
        source.try_send(Ok(first)).unwrap();
        let rows = Box::pin(RecordBatchStreamAdapter::new(columns.clone(), rows));
        (source, BatchRows::growing(rows, columns, SessionContext::new().runtime_env(), memory_bytes).unwrap())
    }

    async fn read(table: &Arc<dyn TableProvider>, limit: Option<usize>) -> Result<Vec<i64>> {
        let context = SessionContext::new();
        let plan = table.scan(&context.state(), None, &[], limit).await?;
        let batches: Vec<RecordBatch> = plan.execute(0, context.task_ctx())?.try_collect().await?;
        Ok(batches.iter().flat_map(|batch| batch.column(0).as_primitive::<Int64Type>().values().to_vec()).collect())
    }

    #[tokio::test]
    async fn the_first_rows_are_read_before_the_last_ones_arrive() {
        let (mut source, BatchRows { table, mut rest }) = growing(usize::MAX);
        assert!((&mut rest).now_or_never().is_none());
        assert_eq!(read(&table, Some(1)).await.unwrap(), [1]);
        source.try_send(Ok(numbers(&[3]))).unwrap();
        drop(source);
        let (rows, end) = tokio::join!(read(&table, None), rest);
        assert_eq!((rows.unwrap(), end), (vec![1, 2, 3], Ok(())));
    }

    #[tokio::test]
    async fn each_scan_has_the_same_rows_from_memory_and_from_files() {
        for memory_bytes in [0, numbers(&[1, 2]).get_array_memory_size(), usize::MAX] {
            let (mut source, BatchRows { table, rest }) = growing(memory_bytes);
            source.try_send(Ok(numbers(&[3]))).unwrap();
            source.try_send(Ok(numbers(&[4, 5]))).unwrap();
            drop(source);
            let (one, other, end) = tokio::join!(read(&table, None), read(&table, None), rest);
            end.unwrap();
            for rows in [one, other, read(&table, None).await] {
                assert_eq!(rows.unwrap(), [1, 2, 3, 4, 5]);
            }
        }
    }

    #[tokio::test]
    async fn no_scan_takes_a_part_of_the_rows_for_all() {
        let away = EngineError::unavailable("source-unavailable", "the brokers are away");
        let (mut source, BatchRows { table, rest }) = growing(usize::MAX);
        source.try_send(Err(away.clone().into())).unwrap();
        assert_eq!(rest.await, Err(away.clone()));
        assert_eq!(read(&table, None).await, Err(away));

        let (_source, BatchRows { table, rest }) = growing(usize::MAX);
        assert!(rest.now_or_never().is_none());
        assert_eq!(read(&table, None).await.unwrap_err().code(), "stream-query");
    }

    #[tokio::test]
    async fn rows_that_nobody_reads_are_still_computed() {
        let (mut source, BatchRows { table, rest }) = growing(0);
        drop(table);
        source.try_send(Err(EngineError::internal("the last row").into())).unwrap();
        assert_eq!(rest.await, Err(EngineError::internal("the last row")));
    }
}
