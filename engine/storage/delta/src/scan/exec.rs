//! The plan node that reads data files: an interior node over a work list. Edge.

use std::any::Any;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use arrow::array::{RecordBatch, RecordBatchOptions};
use arrow::datatypes::Schema;
use datafusion::common::config::ConfigOptions;
use datafusion::common::stats::Precision;
use datafusion::common::{Statistics, internal_err};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::utils::{
    collect_columns, conjunction, conjunction_opt, reassign_expr_columns, split_conjunction,
};
use datafusion::physical_plan::filter_pushdown::{
    ChildPushdownResult, FilterPushdownPhase, FilterPushdownPropagation, PushedDown,
};
use datafusion::physical_plan::metrics::{BaselineMetrics, Count, ExecutionPlanMetricsSet, MetricBuilder, MetricsSet};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use futures::{StreamExt, TryFutureExt, TryStreamExt};
use lake_engine_base::key_filter::KeyFilter;
use lake_engine_base::switches::Switches;
use lake_engine_base::wire_node::{Expressions, WireNode, only_input, over_one_input, properties};
use lake_engine_base::{flow, worklist};
use serde::{Deserialize, Serialize};

use super::blocks::{BlockScan, Filters};
use super::conditions::ExactFilter;
use super::layout::Layout;
use super::pieces::Piece;
use super::plain::Batches;
use super::reader::{Reader, is_dynamic};
use super::row_filter::RowFilter;
use super::top_rows::SortLimit;
use super::wire;
use crate::Snapshot;

/// Reads the data files named by its child's rows. Partition `i` reads the pieces of the child's partition `i`, so
/// the child can be cut into tasks like any table in memory.
#[derive(Debug, Clone)]
pub struct DeltaFilesScanExec {
    layout: Arc<Layout>,
    /// Over the layout's source schema. Prunes row groups, pages and blocks. Rows may stay that it is not true for.
    predicate: Option<Arc<dyn PhysicalExpr>>,
    /// Whether single rows may be left out while files are decoded: see [`super::row_filter::may_drop_rows`].
    may_drop_rows: bool,
    /// These three are put in where the plan runs, and do not travel.
    exact_filter: Option<ExactFilter>,
    key_filters: Vec<KeyFilter>,
    top_rows: Option<Arc<SortLimit>>,
    limit: Option<usize>,
    statistics: Arc<Statistics>,
    /// Known where the scan was planned, unless it reads chosen files.
    table: Option<Snapshot>,
    files: ScannedFiles,
    input: Arc<dyn ExecutionPlan>,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
}

/// Data files of scanned tables, for reports; known where the scan was planned, not where it runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ScannedFiles {
    /// Files that are opened.
    pub read: usize,
    /// Files of the tables.
    pub total: usize,
}

#[derive(Serialize, Deserialize)]
struct Header {
    layout: Layout,
    #[serde(default)]
    may_drop_rows: bool,
    limit: Option<usize>,
    rows: Option<usize>,
    bytes: Option<usize>,
}

impl DeltaFilesScanExec {
    /// The root of its table.
    pub fn location(&self) -> &url::Url {
        &self.layout.location
    }

    pub(super) fn new(
        layout: Arc<Layout>,
        predicate: Option<Arc<dyn PhysicalExpr>>,
        statistics: Statistics,
        files: ScannedFiles,
        input: Arc<dyn ExecutionPlan>,
    ) -> Self {
        let properties = Arc::new(properties(layout.output.clone(), &input));
        let metrics = ExecutionPlanMetricsSet::new();
        let (statistics, may_drop_rows, limit) = (Arc::new(statistics), false, None);
        let (exact_filter, key_filters, top_rows, table) = Default::default();
        Self {
            layout,
            predicate,
            may_drop_rows,
            exact_filter,
            key_filters,
            top_rows,
            limit,
            statistics,
            table,
            files,
            input,
            properties,
            metrics,
        }
    }

    /// The same scan, which may leave out single rows while it decodes them, or not.
    pub(super) fn dropping_rows(self, may_drop_rows: bool) -> Self {
        Self { may_drop_rows, ..self }
    }

    /// The same scan, which knows its table.
    pub(super) fn of_table(self, table: Option<Snapshot>) -> Self {
        Self { table, ..self }
    }

    /// About how many different values the column has in the whole table. The first call for a snapshot reads its sketches.
    pub fn distinct_count(&self, column: &str) -> Option<usize> {
        self.table.as_ref()?.distinct_count(column)
    }

    /// What all Delta scans of a plan open.
    pub fn files(plan: &Arc<dyn ExecutionPlan>) -> ScannedFiles {
        let own = plan.downcast_ref::<Self>().map_or(ScannedFiles::default(), |scan| scan.files);
        plan.children()
            .into_iter()
            .map(Self::files)
            .fold(own, |sum, files| ScannedFiles { read: sum.read + files.read, total: sum.total + files.total })
    }

    fn with_input(&self, input: Arc<dyn ExecutionPlan>) -> Self {
        let properties = Arc::new(properties(self.layout.output.clone(), &input));
        Self { input, properties, metrics: ExecutionPlanMetricsSet::new(), ..self.clone() }
    }

    pub(super) fn layout(&self) -> &Layout {
        &self.layout
    }

    /// The same scan with a layout of the same output.
    pub(super) fn with_layout(&self, layout: Layout) -> Self {
        Self { layout: Arc::new(layout), ..self.clone() }
    }

    /// The same scan, with the same metrics.
    pub(super) fn with_exact_filter(&self, filter: ExactFilter) -> Self {
        Self { exact_filter: Some(filter), ..self.clone() }
    }

    /// The same scan, which leaves out rows that `top` does not want. `None` when it cannot filter by that key.
    pub(super) fn with_sort_limit(&self, top: SortLimit) -> Option<Self> {
        let key = self.layout.stored_field(top.column)?.data_type();
        // Rows that a node above still filters must not count. Floats lack NaN in their statistics.
        let is_exact = self.exact_filter.is_some() || self.conjuncts().into_iter().all(is_dynamic);
        (is_exact && !key.is_nested() && !key.is_floating() && self.layout.row_number.is_none())
            .then(|| Self { top_rows: Some(Arc::new(top)), ..self.clone() })
    }

    pub(super) fn estimated_rows(&self) -> Option<usize> {
        self.statistics.num_rows.get_value().copied()
    }

    /// The rows of a partition, under physical names.
    async fn open(mut self, partition: usize, read_rows: Count, context: Arc<TaskContext>) -> Result<Batches> {
        let bytes = MetricBuilder::new(&self.metrics).counter(flow::READ_BYTES, partition);
        if let Some(top) = self.top_rows.take().filter(|_| !Switches::of(context.session_config().options()).plain) {
            self = Box::pin(self.bounded(&top, bytes.clone(), context.clone())).await?;
        }
        // Rows that the scan drops for other operators still count as read.
        let dropped = vec![read_rows, MetricBuilder::new(&self.metrics).counter("dropped_rows", partition)];
        let reader = Reader {
            layout: self.layout.clone(),
            predicate: self.predicate.clone(),
            row_filter: self.row_filter(&context)?.map(Arc::new),
            exact: self.exact_filter.as_ref().map(|filter| filter.predicate.clone()),
            blocks: self.block_scan(dropped.clone(), &context)?,
            dropped,
            limit: self.limit,
            bytes,
            hits: MetricBuilder::new(&self.metrics).counter("cache_hits", partition),
        };
        let (mut work, mut pieces) = (self.input.execute(partition, context.clone())?, Vec::<Piece>::new());
        while let Some(batch) = work.try_next().await? {
            pieces.extend(worklist::pieces(&batch)?);
        }
        let counted: Option<u64> = pieces.iter().map(|piece| piece.rows).sum();
        if let Some(rows) = counted.filter(|_| reader.layout.projection.is_empty() && reader.exact.is_none()) {
            return Ok(rows_without_columns(rows, reader.limit, context.session_config().batch_size()));
        }
        Ok(futures::stream::iter(reader.open(pieces, &context).await?).flatten().boxed())
    }

    /// The scan with the condition that a first pass over the key of `top` finds.
    async fn bounded(self, top: &SortLimit, bytes: Count, context: Arc<TaskContext>) -> Result<Self> {
        let Some(field) = self.layout.stored_field(top.column) else { return Ok(self) };
        let key = Arc::new(Column::new(field.name(), top.column));
        let Some(condition) = top.condition(key, Arc::new(self.key_scan(top.column)?), bytes, context).await? else {
            return Ok(self);
        };
        let pruning = reassign_expr_columns(condition.clone(), &self.layout.source_schema())?;
        let predicate = Some(conjunction(self.predicate.iter().cloned().chain([pruning])));
        let exact_filter = Some(match &self.exact_filter {
            Some(exact) => {
                ExactFilter { predicate: conjunction([condition, exact.predicate.clone()]), ..exact.clone() }
            }
            None => ExactFilter { predicate: condition, output: None },
        });
        Ok(Self { predicate, exact_filter, may_drop_rows: true, ..self })
    }

    /// A scan of the same rows, with the column at `position` and then those of the exact filter.
    fn key_scan(&self, position: usize) -> Result<Self> {
        let filtered = self.exact_filter.iter().flat_map(|exact| collect_columns(&exact.predicate));
        let others: BTreeSet<usize> =
            filtered.map(|column| column.index()).filter(|other| *other != position).collect();
        let layout = self.layout.project(&Vec::from_iter([position].into_iter().chain(others)))?;
        let stored = layout.file.project(&layout.projection)?;
        let exact = self.exact_filter.as_ref().map(|exact| reassign_expr_columns(exact.predicate.clone(), &stored));
        let exact_filter = exact.transpose()?.map(|predicate| ExactFilter { predicate, output: None });
        let predicate = conjunction_opt(self.conjuncts().into_iter().filter(|part| !is_dynamic(part)).cloned());
        let statistics = Statistics::new_unknown(&layout.output);
        Ok(Self { exact_filter, ..Self::new(Arc::new(layout), predicate, statistics, self.files, self.input.clone()) })
    }

    fn has_blocks(&self) -> bool {
        self.layout.has_blocks() && self.limit.is_none()
    }

    fn block_scan(&self, dropped: Vec<Count>, context: &TaskContext) -> Result<Option<Arc<BlockScan>>> {
        let inexact = self.predicate.as_ref().filter(|_| self.may_drop_rows);
        let filters = Filters { exact: self.exact_filter.as_ref(), inexact, keys: &self.key_filters, dropped };
        (self.has_blocks() && !Switches::of(context.session_config().options()).plain)
            .then(|| BlockScan::new(&self.layout, filters, context.session_config().batch_size()))
            .transpose()
    }

    /// A new one for each task, which measures by itself.
    fn row_filter(&self, context: &TaskContext) -> Result<Option<RowFilter>> {
        // With this setting the reader evaluates all conditions anyway.
        let is_set = context.session_config().options().execution.parquet.pushdown_filters;
        // The numbers of rows are not in the file, and a limit counts the rows before the conditions.
        let is_possible = self.may_drop_rows && self.layout.row_number.is_none() && self.limit.is_none();
        let predicate = self.predicate.as_ref().filter(|_| is_possible && !is_set);
        predicate.map_or(Ok(None), |predicate| RowFilter::new(predicate, &self.layout))
    }

    /// The predicates it was given, one by one.
    fn conjuncts(&self) -> Vec<&Arc<dyn PhysicalExpr>> {
        self.predicate.as_ref().map(split_conjunction).unwrap_or_default()
    }

    /// Whether this is a join's filter over floating numbers. DataFusion looks for its keys by their bits, but to the join 0.0
    /// and -0.0 are one key. The join finds its rows without it. The filter of ORDER BY with LIMIT looks the same, and goes too.
    fn has_floating_keys(&self, filter: &Arc<dyn PhysicalExpr>) -> bool {
        let is_floating =
            |key: &Arc<dyn PhysicalExpr>| key.data_type(&self.layout.output).is_ok_and(|kind| kind.is_floating());
        is_dynamic(filter) && filter.children().into_iter().any(is_floating)
    }
}

impl DisplayAs for DeltaFilesScanExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let columns: Vec<&str> = self.layout.output.fields().iter().map(|field| field.name().as_str()).collect();
        write!(f, "DeltaFilesScanExec: table={}, columns=[{}]", self.layout.location, columns.join(", "))?;
        if let Some(fields) = self.layout.narrowed_fields() {
            write!(f, ", fields=[{}]", fields.join(", "))?;
        }
        if let Some(predicate) = &self.predicate {
            write!(f, ", predicate={predicate}")?;
        }
        self.limit.map_or(Ok(()), |limit| write!(f, ", limit={limit}"))
    }
}

impl ExecutionPlan for DeltaFilesScanExec {
    over_one_input!("DeltaFilesScanExec", node => node.predicate.as_ref());

    fn with_new_children(self: Arc<Self>, children: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(self.with_input(only_input("a Delta scan", &children)?)))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let baseline = BaselineMetrics::new(&self.metrics, partition);
        let rows = self.clone().open(partition, baseline.output_rows().clone(), context);
        let layout = self.layout.clone();
        let rows = rows.try_flatten_stream().map(move |batch| batch.and_then(|batch| layout.rename(&batch)));
        let rows = RecordBatchStreamAdapter::new(self.layout.output.clone(), rows);
        Ok(flow::metered(Box::pin(rows), baseline))
    }

    /// Takes a [`KeyFilter`].
    fn with_new_state(&self, state: Arc<dyn Any + Send + Sync>) -> Option<Arc<dyn ExecutionPlan>> {
        let filter = state.downcast_ref::<KeyFilter>()?;
        if !self.has_blocks() || self.layout.stored_field(filter.column).is_none() {
            return None;
        }
        let mut scan = self.clone();
        scan.key_filters.push(filter.clone());
        Some(Arc::new(scan))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }

    fn partition_statistics(&self, partition: Option<usize>) -> Result<Arc<Statistics>> {
        let partitions = self.properties.partitioning.partition_count().max(1);
        if partition.is_none() || partitions == 1 {
            return Ok(self.statistics.clone());
        }
        let share = |total: &Precision<usize>| {
            total.get_value().map_or(Precision::Absent, |total| Precision::Inexact(total / partitions))
        };
        let mut statistics = Statistics::new_unknown(&self.layout.output);
        statistics.num_rows = share(&self.statistics.num_rows);
        statistics.total_byte_size = share(&self.statistics.total_byte_size);
        Ok(Arc::new(statistics))
    }

    fn with_fetch(&self, limit: Option<usize>) -> Option<Arc<dyn ExecutionPlan>> {
        Some(Arc::new(Self { limit, ..self.clone() }))
    }

    fn fetch(&self) -> Option<usize> {
        self.limit
    }

    /// Takes what it can use for pruning and leaves every filter in place, but those that would lose rows: see
    /// [`Self::has_floating_keys`].
    fn handle_child_pushdown_result(
        &self,
        _: FilterPushdownPhase,
        child: ChildPushdownResult,
        _: &ConfigOptions,
    ) -> Result<FilterPushdownPropagation<Arc<dyn ExecutionPlan>>> {
        let mut conjuncts: Vec<Arc<dyn PhysicalExpr>> = self.conjuncts().into_iter().cloned().collect();
        let before = conjuncts.len();
        let mut answers = Vec::with_capacity(child.parent_filters.len());
        for filter in &child.parent_filters {
            if self.has_floating_keys(&filter.filter) {
                answers.push(PushedDown::Yes);
                continue;
            }
            answers.push(PushedDown::No);
            for filter in split_conjunction(&filter.filter) {
                let Some(filter) = self.layout.output_to_source(filter)? else { continue };
                if !conjuncts.contains(&filter) {
                    conjuncts.push(filter);
                }
            }
        }
        let result = FilterPushdownPropagation::with_parent_pushdown_result(answers);
        if conjuncts.len() == before {
            return Ok(result);
        }
        let node: Arc<dyn ExecutionPlan> = Arc::new(Self { predicate: conjunction_opt(conjuncts), ..self.clone() });
        Ok(result.with_updated_node(node))
    }
}

impl WireNode for DeltaFilesScanExec {
    const KIND: u8 = 1;

    fn to_bytes(&self, expressions: &Expressions<'_>) -> Result<Vec<u8>> {
        if self.exact_filter.is_some() {
            return internal_err!("a scan would lose the filter that it has taken over");
        }
        // A filter that a join fills in while it runs cannot cross processes; it is only a shortcut.
        let fixed = self.conjuncts().into_iter().filter(|filter| !is_dynamic(filter));
        let blobs = fixed.map(|filter| expressions.encode(filter)).collect::<Result<Vec<_>>>()?;
        let header = Header {
            layout: self.layout.as_ref().clone(),
            may_drop_rows: self.may_drop_rows,
            limit: self.limit,
            rows: self.statistics.num_rows.get_value().copied(),
            bytes: self.statistics.total_byte_size.get_value().copied(),
        };
        wire::join(&header, &blobs)
    }

    fn from_bytes(bytes: &[u8], inputs: &[Arc<dyn ExecutionPlan>], expressions: &Expressions<'_>) -> Result<Self> {
        let input = only_input("a Delta scan", inputs)?;
        let (header, blobs) = wire::split::<Header>(bytes)?;
        let schema = header.layout.source_schema();
        let filters = blobs.into_iter().map(|blob| expressions.decode(blob, &schema)).collect::<Result<Vec<_>>>()?;
        let mut statistics = Statistics::new_unknown(&header.layout.output);
        statistics.num_rows = header.rows.map_or(Precision::Absent, Precision::Inexact);
        statistics.total_byte_size = header.bytes.map_or(Precision::Absent, Precision::Inexact);
        let (layout, predicate) = (Arc::new(header.layout), conjunction_opt(filters));
        let node = Self::new(layout, predicate, statistics, ScannedFiles::default(), input);
        Ok(Self { may_drop_rows: header.may_drop_rows, limit: header.limit, ..node })
    }
}

/// So many rows, or as many as the limit says.
fn rows_without_columns(rows: u64, limit: Option<usize>, batch_size: usize) -> Batches {
    let rows = usize::try_from(rows).unwrap_or(usize::MAX).min(limit.unwrap_or(usize::MAX));
    let (schema, batch_size) = (Arc::new(Schema::empty()), batch_size.max(1));
    let batch = move |first: usize| -> Result<RecordBatch> {
        let options = RecordBatchOptions::new().with_row_count(Some(batch_size.min(rows - first)));
        Ok(RecordBatch::try_new_with_options(schema.clone(), Vec::new(), &options)?)
    };
    futures::stream::iter((0..rows).step_by(batch_size).map(batch)).boxed()
}
