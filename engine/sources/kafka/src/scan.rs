//! The plan node that reads ranges of a topic in a task. Edge.

mod changes;

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::Arc;

use arrow::array::RecordBatch;
use datafusion::common::Statistics;
use datafusion::common::stats::Precision;
use datafusion::error::Result as PlanResult;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::metrics::{BaselineMetrics, Count, ExecutionPlanMetricsSet, MetricBuilder, MetricsSet};
use datafusion::physical_plan::statistics::StatisticsArgs;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use futures::{TryStreamExt, stream};
use lake_engine_base::malformed::{Reading, Tally};
use lake_engine_base::wire_node::{Expressions, WireNode, only_input, over_one_input, properties};
use lake_engine_base::{EngineError, Result, flow, worklist};
use lake_engine_stores::Stores;
use lake_job::{KafkaFormat, ParseMode, change};
use lake_proto::ErrorClass;
use serde::{Deserialize, Serialize};
use tokio::sync::OnceCell;

use super::client::{self, Client};
use super::order::ChangeOrder;
use super::ranges::Range;
use super::record::Record;
use super::registry::Registry;
use super::rows::{Rows, applicable};
use super::schema_header;

/// All that a task needs to know, except its ranges. Names the connection, holds no secret.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct ScanSpec {
    /// The source's name in job.toml, for messages.
    pub(super) source: String,
    pub(super) connection: String,
    pub(super) topic: String,
    /// The topic's id when its ranges were planned.
    pub(super) id: String,
    /// What happens to records that cannot be read.
    pub(super) mode: ParseMode,
    pub(super) rows: Rows,
    /// The rows are changes that are applied to a table with one row for each key.
    pub(super) are_applied: bool,
    /// The table puts in the values that they leave out because they stay as they were.
    #[serde(default)]
    pub(super) are_filled: bool,
    /// Columns to put out, by index.
    pub(super) projection: Vec<usize>,
    /// Records of all ranges at most.
    pub(super) records: u64,
    pub(super) format: KafkaFormat,
    /// Of two changes of a key, the one with the higher position in the database's log wins.
    pub(super) is_ordered_by_position: bool,
    /// Where the partitions began when the ranges were planned.
    pub(super) first_offsets: BTreeMap<i32, i64>,
}

impl ScanSpec {
    fn first_offset(&self, partition: i32) -> i64 {
        self.first_offsets.get(&partition).copied().unwrap_or(0)
    }

    fn projects(&self, column: &str) -> bool {
        self.rows.schema().column_with_name(column).is_some_and(|(index, _)| self.projection.contains(&index))
    }
}

/// Reads ranges of a topic. Its child is a work list of them; the rows of a partition are those of its ranges, one after the
/// other.
pub struct KafkaScanExec {
    spec: Arc<ScanSpec>,
    input: Arc<dyn ExecutionPlan>,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
    tally: Arc<Tally>,
    /// For all partitions in this process.
    client: Arc<OnceCell<Client>>,
}

impl KafkaScanExec {
    /// # Errors
    /// `internal` for a projection beyond the columns.
    pub(super) fn new(spec: ScanSpec, lists: &[Vec<Range>], client: Arc<OnceCell<Client>>) -> Result<Self> {
        Self::over(Arc::new(spec), worklist::leaf(lists)?, client)
    }

    fn over(spec: Arc<ScanSpec>, input: Arc<dyn ExecutionPlan>, client: Arc<OnceCell<Client>>) -> Result<Self> {
        let columns = Arc::new(spec.rows.schema().project(&spec.projection)?);
        let properties = Arc::new(properties(columns, &input));
        let (metrics, tally) = (ExecutionPlanMetricsSet::new(), Arc::<Tally>::default());
        // Where such a record fails the step there is nothing to count.
        if spec.mode != ParseMode::FailFast {
            tally.publish(&metrics, &spec.source, spec.mode);
        }
        Ok(Self { spec, input, properties, metrics, tally, client })
    }
}

impl fmt::Debug for KafkaScanExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KafkaScanExec").field("spec", &self.spec).finish_non_exhaustive()
    }
}

impl DisplayAs for KafkaScanExec {
    fn fmt_as(&self, _format: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ScanSpec { source, topic, records, .. } = self.spec.as_ref();
        let schema = self.schema();
        let columns: Vec<&str> = schema.fields().iter().map(|field| field.name().as_str()).collect();
        write!(f, "KafkaScanExec: source={source}, topic={topic}, records={records}, columns=[{}]", columns.join(", "))
    }
}

impl ExecutionPlan for KafkaScanExec {
    over_one_input!("KafkaScanExec");

    fn with_new_children(self: Arc<Self>, children: Vec<Arc<dyn ExecutionPlan>>) -> PlanResult<Arc<dyn ExecutionPlan>> {
        let input = only_input("KafkaScanExec", &children)?;
        Ok(Arc::new(Self::over(self.spec.clone(), input, self.client.clone())?))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> PlanResult<SendableRecordBatchStream> {
        let stores = Stores::of(&context)?;
        let reader = Reader {
            registry: Registry::new(&stores, &self.spec.connection),
            stores,
            spec: self.spec.clone(),
            rows: self.spec.rows.clone(),
            client: self.client.clone(),
            tally: self.tally.clone(),
            lists: self.input.execute(partition, context)?,
            waiting: VecDeque::new(),
            open: None,
            range: Range { partition: 0, from: 0, until: 0 },
            order: ChangeOrder::default(),
            horizon_us: i64::MAX,
            first_snapshots: BTreeMap::new(),
            bytes: MetricBuilder::new(&self.metrics).counter(flow::READ_BYTES, partition),
        };
        let batches = stream::try_unfold(reader, |mut reader| async move {
            let batch = match Box::pin(reader.next()).await {
                Ok(batch) => batch,
                Err(error) => return Err(error.within(format!("source '{}'", reader.spec.source)).into()),
            };
            Ok(batch.map(|batch| (batch, reader)))
        });
        let batches = RecordBatchStreamAdapter::new(self.schema(), batches);
        Ok(flow::metered(Box::pin(batches), BaselineMetrics::new(&self.metrics, partition)))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }

    fn statistics_from_inputs(
        &self,
        _input_stats: &[Arc<Statistics>],
        args: &StatisticsArgs,
    ) -> PlanResult<Arc<Statistics>> {
        let parts = match args.partition() {
            Some(_) => self.properties.partitioning.partition_count().max(1),
            None => 1,
        };
        let mut statistics = Statistics::new_unknown(&self.schema());
        statistics.num_rows = Precision::Inexact(usize::try_from(self.spec.records).unwrap_or(usize::MAX) / parts);
        Ok(Arc::new(statistics))
    }
}

impl WireNode for KafkaScanExec {
    // Those of the modes that know rows by their keys are before it.
    const KIND: u8 = 7;

    fn to_bytes(&self, _expressions: &Expressions<'_>) -> PlanResult<Vec<u8>> {
        Ok(serde_json::to_vec(self.spec.as_ref()).map_err(|error| EngineError::internal(error.to_string()))?)
    }

    fn from_bytes(bytes: &[u8], inputs: &[Arc<dyn ExecutionPlan>], _expressions: &Expressions<'_>) -> PlanResult<Self> {
        let spec: ScanSpec = serde_json::from_slice(bytes)
            .map_err(|error| EngineError::internal(format!("KafkaScanExec does not decode: {error}")))?;
        Ok(Self::over(Arc::new(spec), only_input("KafkaScanExec", inputs)?, Arc::default())?)
    }
}

/// One partition of the plan being read.
struct Reader {
    stores: Arc<Stores>,
    spec: Arc<ScanSpec>,
    /// Learns the schemas of records that the driver has not seen.
    rows: Rows,
    registry: Registry,
    client: Arc<OnceCell<Client>>,
    tally: Arc<Tally>,
    lists: SendableRecordBatchStream,
    waiting: VecDeque<Range>,
    open: Option<(client::Reader, Arc<Reading>)>,
    /// The one that is open.
    range: Range,
    order: ChangeOrder,
    /// `order` has the changes before the range that are later than this.
    horizon_us: i64,
    /// What [`Self::first_snapshot`] has found, by partition.
    first_snapshots: BTreeMap<i32, Option<i64>>,
    bytes: Count,
}

impl Reader {
    /// The next batch; `None` after the last one.
    async fn next(&mut self) -> Result<Option<RecordBatch>> {
        loop {
            if let Some((reader, reading)) = &mut self.open {
                let Some(mut records) = Box::pin(reader.next()).await? else {
                    self.open = None;
                    continue;
                };
                let reading = reading.clone();
                schema_header::frame(self.spec.format, &mut records);
                let (before, records) =
                    records.split_at(records.partition_point(|record| record.offset < self.range.from));
                if !before.is_empty() {
                    Box::pin(self.lead_in(before)).await?;
                }
                let batch = Box::pin(self.batch(records, &reading)).await?;
                if batch.num_rows() > 0 {
                    return Ok(Some(batch));
                }
            } else if let Some(range) = self.waiting.pop_front() {
                self.start(range).await?;
            } else if let Some(list) = self.lists.try_next().await? {
                self.waiting.extend(worklist::pieces::<Range>(&list)?);
            } else {
                return Ok(None);
            }
        }
    }

    async fn batch(&mut self, records: &[Record], reading: &Arc<Reading>) -> Result<RecordBatch> {
        let bytes = records.iter().flat_map(|record| [&record.key, &record.value]).flatten().map(bytes::Bytes::len);
        self.bytes.add(bytes.sum());
        self.registry.teach(&mut self.rows, records).await?;
        let snapshot = Box::pin(self.first_snapshot(records)).await?;
        self.rows.begin_with(snapshot);
        let mut stamps = Vec::new();
        let mut batch = self.rows.read(records, reading, &mut stamps)?;
        if self.spec.is_ordered_by_position {
            self.check_positions(&stamps)?;
        } else if !stamps.is_empty() && self.spec.projects(change::CHANGED_AT) {
            batch = Box::pin(self.raise_times(batch, &stamps)).await?;
        }
        if self.spec.are_applied {
            batch = applicable(batch, self.spec.mode, self.spec.are_filled, reading)?;
        }
        Ok(batch.project(&self.spec.projection)?)
    }

    /// The position of Debezium's snapshot that the partition of these records begins with, if they may have rows of it.
    async fn first_snapshot(&mut self, records: &[Record]) -> Result<Option<i64>> {
        // No other record stands before a row of that snapshot.
        let Some(first) = records.first() else { return Ok(None) };
        let Some(position) = self.rows.snapshot_of(first)? else { return Ok(None) };
        if let Some(known) = self.first_snapshots.get(&first.partition) {
            return Ok(*known);
        }
        let found = if first.offset == 0 {
            Some(position)
        } else {
            let oldest = Box::pin(self.records(Range { partition: first.partition, from: 0, until: 1 })).await?;
            oldest.first().map(|record| self.rows.snapshot_of(record)).transpose()?.flatten()
        };
        self.first_snapshots.insert(first.partition, found);
        Ok(found)
    }

    /// The records of a short range that were not removed, whose schemas are known then.
    async fn records(&mut self, range: Range) -> Result<Vec<Record>> {
        let (stores, spec) = (&self.stores, &self.spec);
        let client = Box::pin(self.client.get_or_try_init(|| open(stores, &spec.connection))).await?;
        let mut records = Box::pin(client.records(&spec.topic, range)).await?;
        schema_header::frame(spec.format, &mut records);
        self.registry.teach(&mut self.rows, &records).await?;
        Ok(records)
    }

    async fn start(&mut self, range: Range) -> Result<()> {
        let ScanSpec { connection, topic, id, .. } = self.spec.as_ref();
        let stores = &self.stores;
        let opened = self.client.get_or_try_init(|| open(stores, connection));
        let client = Box::pin(opened).await?;
        if Box::pin(client.topic_id(topic)).await? != *id {
            let message = format!("topic '{topic}' was made anew while it was read: run the job again");
            return Err(EngineError::new(ErrorClass::InvalidJob, "source-replaced", message));
        }
        let lead_in = if self.spec.is_ordered_by_position { changes::LEAD_IN } else { 0 };
        let from = self.spec.first_offset(range.partition).max(range.from - lead_in).min(range.from);
        let reader = client.read(topic, Range { from, ..range });
        (self.range, self.order, self.horizon_us) = (range, ChangeOrder::default(), i64::MAX);
        let reading = self.tally.of_piece(format!("{} {}", range.partition, range.from));
        self.open = Some((reader, reading));
        Ok(())
    }
}

/// The way to the brokers of a connection.
///
/// # Errors
/// As [`Stores::brokers`] and [`Client::open`].
pub(super) async fn open(stores: &Stores, connection: &str) -> Result<Client> {
    let brokers = stores.brokers(connection)?;
    Box::pin(Client::open(&brokers, format!("connection '{connection}'"))).await
}
