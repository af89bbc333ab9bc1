//! The plan node that reads the [`RowFiles`] of its work list. Edge.

use std::fmt;
use std::io::Cursor;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{Schema, SchemaRef};
use arrow::ipc::reader::StreamReader;
use datafusion::common::Statistics;
use datafusion::common::stats::Precision;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::TaskContext;
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet, MetricsSet};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties, SendableRecordBatchStream, StatisticsArgs,
};
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::batches::shaped;
use lake_engine_base::wire_node::{Expressions, WireNode, only_input, over_one_input, properties};
use lake_engine_base::{EngineError, flow, worklist};
use lake_engine_stores::{ScratchFolder, Stores};
use object_store::ObjectStoreExt;
use serde::{Deserialize, Serialize};
use url::Url;

use super::{RowFile, RowFiles};

const NAME: &str = "RowFilesScanExec";

/// Reads the files of each partition one after the other.
#[derive(Debug)]
pub struct RowFilesScanExec {
    spec: Arc<ScanSpec>,
    input: Arc<dyn ExecutionPlan>,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
}

#[derive(Debug, Serialize, Deserialize)]
struct ScanSpec {
    folder: Url,
    projection: Option<Vec<usize>>,
    output: Schema,
    rows: usize,
    bytes: usize,
    /// Keeps the files, in the process that owns them.
    #[serde(skip)]
    _owner: Option<Arc<ScratchFolder>>,
}

impl RowFilesScanExec {
    pub(super) fn new(table: &RowFiles, projection: Option<&Vec<usize>>, list: Arc<dyn ExecutionPlan>) -> Result<Self> {
        let spec = ScanSpec {
            folder: table.folder.url().clone(),
            projection: projection.cloned(),
            output: projection
                .map_or_else(|| Ok(Schema::clone(&table.schema)), |columns| table.schema.project(columns))?,
            rows: table.partitions.iter().flatten().map(|file| file.rows).sum(),
            bytes: table.partitions.iter().flatten().map(|file| file.bytes).sum(),
            _owner: Some(table.folder.clone()),
        };
        Ok(Self::over(Arc::new(spec), list))
    }

    fn over(spec: Arc<ScanSpec>, input: Arc<dyn ExecutionPlan>) -> Self {
        let properties = Arc::new(properties(Arc::new(spec.output.clone()), &input));
        Self { spec, input, properties, metrics: ExecutionPlanMetricsSet::new() }
    }
}

impl DisplayAs for RowFilesScanExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{NAME}: rows={}, bytes={}", self.spec.rows, self.spec.bytes)
    }
}

impl ExecutionPlan for RowFilesScanExec {
    over_one_input!(NAME);

    fn with_new_children(self: Arc<Self>, children: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Self::over(self.spec.clone(), only_input(NAME, &children)?)))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let (stores, spec, schema) = (Stores::of(&context)?, self.spec.clone(), self.schema());
        let lists = self.input.execute(partition, context)?.map(|list| worklist::pieces::<RowFile>(&list?));
        let files = lists.map_ok(|files| stream::iter(files).map(Ok::<_, EngineError>)).try_flatten();
        let batches = files.and_then(move |file| read(stores.clone(), spec.clone(), file, schema.clone()));
        let batches =
            RecordBatchStreamAdapter::new(self.schema(), batches.map_err(DataFusionError::from).try_flatten());
        Ok(flow::metered(Box::pin(batches), BaselineMetrics::new(&self.metrics, partition)))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }

    fn statistics_from_inputs(&self, _: &[Arc<Statistics>], args: &StatisticsArgs) -> Result<Arc<Statistics>> {
        let parts = args.partition().map_or(1, |_| self.properties.partitioning.partition_count().max(1));
        let mut statistics = Statistics::new_unknown(&self.schema());
        statistics.num_rows = Precision::Inexact(self.spec.rows / parts);
        statistics.total_byte_size = Precision::Inexact(self.spec.bytes / parts);
        Ok(Arc::new(statistics))
    }
}

impl WireNode for RowFilesScanExec {
    const KIND: u8 = 13;

    fn to_bytes(&self, _: &Expressions<'_>) -> Result<Vec<u8>> {
        Ok(serde_json::to_vec(self.spec.as_ref()).map_err(|error| EngineError::internal(error.to_string()))?)
    }

    fn from_bytes(bytes: &[u8], inputs: &[Arc<dyn ExecutionPlan>], _: &Expressions<'_>) -> Result<Self> {
        let spec = serde_json::from_slice(bytes)
            .map_err(|error| EngineError::internal(format!("{NAME} does not decode: {error}")))?;
        Ok(Self::over(Arc::new(spec), only_input(NAME, inputs)?))
    }
}

async fn read(
    stores: Arc<Stores>,
    spec: Arc<ScanSpec>,
    file: RowFile,
    schema: SchemaRef,
) -> lake_engine_base::Result<BoxStream<'static, Result<RecordBatch>>> {
    let content = stores.store(&spec.folder)?.get(&Stores::path(&spec.folder)?.join(file.name)).await?.bytes().await?;
    let batches = StreamReader::try_new(Cursor::new(content), spec.projection.clone())?;
    Ok(stream::iter(batches).map(move |batch| Ok(shaped(&batch?, &schema)?)).boxed())
}
