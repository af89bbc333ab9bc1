//! The plan node that writes data files: rows in, one batch of actions per partition out. Edge.

use std::fmt;
use std::sync::Arc;

use arrow::array::RecordBatch;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::execution_plan::EmissionType;
use datafusion::physical_plan::metrics::{
    BaselineMetrics, Count, ExecutionPlanMetricsSet, MetricBuilder, MetricsSet, SpillMetrics,
};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use futures::TryStreamExt;
use lake_engine_base::config::is_for_cluster;
use lake_engine_base::wire_node::{Expressions, WireNode, only_input, over_one_input, properties};
use lake_engine_base::{EngineError, flow, malformed};
use serde::{Deserialize, Serialize};

use super::align::Alignment;
use super::checks::{Checks, not_null};
use super::outcome::{SCHEMA, answer};
use super::quarantine::{Quarantine, QuarantineSpec};
use super::sink::Sink;
use super::{Check, CheckKind, Target, WriteSpec};
use crate::scan::wire;

/// Writes the rows of its child into new data files of a table and gives one batch of actions per partition. A
/// repeat writes other files: only the actions of one attempt per partition may be committed.
#[derive(Debug, Clone)]
pub struct DeltaWriteExec {
    spec: WriteSpec,
    alignment: Alignment,
    input: Arc<dyn ExecutionPlan>,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
}

#[derive(Serialize, Deserialize)]
struct Header {
    target: Target,
    checks: Vec<(String, CheckKind)>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    quarantine: Option<QuarantineSpec>,
}

impl DeltaWriteExec {
    /// The folder that the paths of its files start from.
    pub fn location(&self) -> &url::Url {
        self.spec.location()
    }

    /// Whether the table has partition columns.
    pub fn is_partitioned(&self) -> bool {
        !self.spec.target.partition_by.is_empty() || !self.spec.target.hidden_partitioning.is_empty()
    }

    /// # Errors
    /// `invalid-job` when the columns of `input` do not fit the table, or those of the table its quarantine.
    pub(super) fn new(mut spec: WriteSpec, input: Arc<dyn ExecutionPlan>) -> lake_engine_base::Result<Self> {
        if !spec.checks.iter().any(|check| check.kind == CheckKind::Quarantine) {
            spec.quarantine = None;
        } else if spec.quarantine.is_none() {
            return Err(EngineError::internal("rows are to be quarantined, and there is no quarantine"));
        }
        if let Some(quarantine) = &spec.quarantine {
            quarantine.alignment(&spec.target.schema)?;
        }
        let mut alignment = Alignment::of(&input.schema(), &spec.target)?;
        if spec.checks.is_empty() && spec.target.hidden_partitioning.is_empty() {
            alignment = alignment.keeping_views(&input.schema(), &spec.target.partition_by);
        }
        let properties = properties(SCHEMA.clone(), &input).with_emission_type(EmissionType::Final);
        let metrics = ExecutionPlanMetricsSet::new();
        Ok(Self { spec, alignment, input, properties: Arc::new(properties), metrics })
    }

    /// The cores that each partition has, which are several behind a sort. A task on a worker has only those of its partitions.
    fn threads(&self, context: &TaskContext) -> usize {
        let (config, partitions) = (context.session_config(), self.properties.partitioning.partition_count());
        if is_for_cluster(config) { 1 } else { config.target_partitions() / partitions.max(1) }
    }

    fn quarantine(
        &self,
        context: &Arc<TaskContext>,
        partition: usize,
    ) -> lake_engine_base::Result<Option<Box<Quarantine>>> {
        let WriteSpec { target, quarantine, .. } = &self.spec;
        let open = |spec: &QuarantineSpec| Quarantine::new(spec.clone(), &target.schema, context.clone(), partition);
        Ok(quarantine.as_ref().map(open).transpose()?.map(Box::new))
    }
}

impl DisplayAs for DeltaWriteExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let target = &self.spec.target;
        write!(f, "DeltaWriteExec: table={}, partition_by=[{}]", target.location, target.partition_by.join(", "))?;
        let checks: Vec<&str> = self.spec.checks.iter().map(|check| check.name.as_str()).collect();
        if checks.is_empty() { Ok(()) } else { write!(f, ", checks=[{}]", checks.join(", ")) }
    }
}

impl ExecutionPlan for DeltaWriteExec {
    over_one_input!("DeltaWriteExec", node => node.spec.checks.iter().map(|check| &check.expression));

    fn with_new_children(self: Arc<Self>, children: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Self::new(self.spec.clone(), only_input("a Delta write", &children)?)?))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let rows = self.input.execute(partition, context.clone())?;
        let task = Task {
            alignment: self.alignment.clone(),
            checks: Checks::new(self.spec.checks.clone()),
            sink: Sink::new(
                self.spec.target.clone(),
                &context,
                partition,
                SpillMetrics::new(&self.metrics, partition),
            )?
            .with_threads(self.threads(&context)),
            quarantine: self.quarantine(&context, partition)?,
            target: self.spec.target.clone(),
            input: self.input.clone(),
            metrics: BaselineMetrics::new(&self.metrics, partition),
            written_bytes: MetricBuilder::new(&self.metrics).counter(flow::WRITTEN_BYTES, partition),
        };
        let answer = futures::stream::once(task.run(rows));
        Ok(Box::pin(RecordBatchStreamAdapter::new(SCHEMA.clone(), answer)))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}

struct Task {
    alignment: Alignment,
    checks: Checks,
    sink: Sink,
    /// `None` when no check quarantines rows.
    quarantine: Option<Box<Quarantine>>,
    target: Target,
    /// Whose scans have counted what did not parse.
    input: Arc<dyn ExecutionPlan>,
    /// Rows are those that went into files so far: what people ask of a write, while its answer is for the driver alone.
    metrics: BaselineMetrics,
    written_bytes: Count,
}

impl Task {
    /// An error of `rows` keeps its type, by which the scheduler learns which input to make again.
    async fn run(mut self, mut rows: SendableRecordBatchStream) -> Result<RecordBatch> {
        let mut received = 0;
        let elapsed = self.metrics.elapsed_compute().clone();
        while let Some(batch) = rows.try_next().await? {
            received += batch.num_rows() as u64;
            let _timer = elapsed.timer();
            self.take(&batch).await?;
        }
        // Sorts and windows below hold their memory until their stream is gone, and finishing files takes a while.
        drop(rows);
        lake_proto::point::reached("task-before-close");
        let _timer = elapsed.timer();
        let (mut adds, mut quarantined) = (Vec::new(), Vec::new());
        if self.checks.failed() {
            self.sink.abort().await;
            if let Some(quarantine) = self.quarantine {
                quarantine.abort().await;
            }
        } else {
            adds = self.sink.close().await?;
            if let Some(quarantine) = self.quarantine {
                quarantined = quarantine.close().await?;
            }
        }
        for add in adds.iter().chain(&quarantined) {
            self.written_bytes.add(usize::try_from(add.size).unwrap_or(0));
        }
        Ok(answer(&adds, &quarantined, received, &self.checks, &malformed::found(&self.input))?)
    }

    async fn take(&mut self, batch: &RecordBatch) -> lake_engine_base::Result<()> {
        let aligned = self.alignment.align(batch)?;
        let kept = self.checks.apply(aligned, self.target.location.as_str())?;
        if self.checks.failed() {
            return Ok(());
        }
        not_null(&kept, &self.target.schema, self.target.location.as_str())?;
        self.sink.write(&kept).await?;
        self.metrics.record_output(kept.num_rows());
        if let Some(quarantine) = &mut self.quarantine {
            for found in self.checks.take_quarantined() {
                quarantine.write(&found).await?;
                self.metrics.record_output(found.rows.num_rows());
            }
        }
        Ok(())
    }
}

impl WireNode for DeltaWriteExec {
    const KIND: u8 = 2;

    fn to_bytes(&self, expressions: &Expressions<'_>) -> Result<Vec<u8>> {
        let checks = &self.spec.checks;
        let blobs = checks.iter().map(|check| expressions.encode(&check.expression)).collect::<Result<Vec<_>>>()?;
        let checks = checks.iter().map(|check| (check.name.clone(), check.kind)).collect();
        let (target, quarantine) = (self.spec.target.clone(), self.spec.quarantine.clone());
        wire::join(&Header { target, checks, quarantine }, &blobs)
    }

    fn from_bytes(bytes: &[u8], inputs: &[Arc<dyn ExecutionPlan>], expressions: &Expressions<'_>) -> Result<Self> {
        let input = only_input("a Delta write", inputs)?;
        let (Header { target, checks, quarantine }, blobs) = wire::split::<Header>(bytes)?;
        let checks = checks.into_iter().zip(blobs).map(|((name, kind), blob)| {
            Ok(Check { name, kind, expression: expressions.decode(blob, &target.schema)? })
        });
        let checks = checks.collect::<Result<Vec<_>>>()?;
        Ok(Self::new(WriteSpec { target, checks, quarantine }, input)?)
    }
}
