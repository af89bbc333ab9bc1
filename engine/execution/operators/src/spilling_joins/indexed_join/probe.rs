//! Joins the partitions of one right side with an [`IndexedTable`]. Edge.
//!
//! Rows come in the order of the right side. The matches of a row are in the order of the left side, as in DataFusion's
//! joins. Left rows whose answer depends on all right rows follow in the partition that ends last.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use arrow::array::{ArrayRef, BooleanArray, RecordBatch, UInt32Array, new_null_array};
use arrow::buffer::BooleanBuffer;
use arrow::compute::kernels::cmp::not_distinct;
use arrow::compute::take;
use arrow::datatypes::{ArrowNativeType, SchemaRef};
use datafusion::common::{JoinSide, JoinType, internal_err};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::joins::utils::{ColumnIndex, build_join_schema};
use datafusion::physical_plan::limit::LimitStream;
use datafusion::physical_plan::metrics::{
    BaselineMetrics, Count, ExecutionPlanMetricsSet, Metric, MetricBuilder, MetricValue, Time,
};
use futures::{StreamExt, TryStreamExt, stream};
use lake_kernels::join_pairs::{Pairs, RightMarks};

use super::IndexCondition;
use super::inequalities::true_rows;
use super::table::{IndexedTable, Search};
use crate::chunks::ChunkedRows;
use crate::coalesce::coalesced;
use crate::spill_files::{max_batch_bytes, with_schema};
use crate::spilling::evaluate;
use crate::spilling_joins::Batches;
use crate::spilling_joins::blocks::assemble;
use crate::spilling_joins::condition::{Join, marks_left};
use crate::spilling_joins::table::{fill_dynamic_filter, row_bytes};
use crate::yielding::time_sliced;

/// The metric for the pairs that an index of ranges has left to the filter.
pub(in crate::spilling_joins) const COMPARED_PAIRS: &str = "compared_pairs";
/// The scans of the right side learn the keys of at most so many rows. That takes a hash table of its own.
const MAX_FILTER_ROWS: usize = 1 << 17;

pub(in crate::spilling_joins) struct IndexedProbe {
    table: Arc<IndexedTable>,
    condition: Arc<IndexCondition>,
    kind: JoinType,
    schema: SchemaRef,
    /// Where each column of `schema` is from.
    columns: Vec<ColumnIndex>,
    fetch: Option<usize>,
    batch_rows: usize,
    max_batch_bytes: usize,
    /// For each left row whether it has a match, if the join [`marks_left`].
    left_marks: Vec<AtomicBool>,
    /// Those that have not read their last right row.
    open_partitions: AtomicUsize,
}

impl IndexedProbe {
    pub(in crate::spilling_joins) async fn new(
        join: &Join,
        table: Arc<IndexedTable>,
        context: &TaskContext,
    ) -> Result<Arc<Self>> {
        let Some(condition) = join.indexed.clone() else {
            return internal_err!("a join that no index can serve has one");
        };
        let (config, rows) = (context.session_config(), table.rows.len());
        join.key_filters.publish(&table.key_sets);
        if let [all] = table.rows.chunks()
            && rows <= MAX_FILTER_ROWS
        {
            fill_dynamic_filter(join, all.clone(), config).await?;
        }
        let (_, all_columns) = build_join_schema(&join.left.schema(), &join.right.schema(), &join.kind);
        let marked_rows = if marks_left(join.kind) { rows } else { 0 };
        Ok(Arc::new(Self {
            table,
            condition,
            kind: join.kind,
            schema: join.node.schema(),
            columns: join.projection().into_iter().map(|column| all_columns[column].clone()).collect(),
            fetch: join.node.fetch(),
            batch_rows: config.batch_size().max(1),
            max_batch_bytes: max_batch_bytes(config),
            left_marks: (0..marked_rows).map(|_| AtomicBool::new(false)).collect(),
            open_partitions: AtomicUsize::new(join.probe_partitions()),
        }))
    }

    /// The joined rows of one partition, and their metrics.
    pub(in crate::spilling_joins) fn rows(
        self: Arc<Self>,
        partition: usize,
        right: SendableRecordBatchStream,
    ) -> (Batches, Vec<Arc<Metric>>) {
        let metrics = ExecutionPlanMetricsSet::new();
        let baseline = BaselineMetrics::new(&metrics, partition);
        let (schema, fetch, batch_rows) = (Arc::clone(&self.schema), self.fetch, self.batch_rows);
        let compared = self.table.has_ranges().then(|| MetricBuilder::new(&metrics).counter(COMPARED_PAIRS, partition));
        if compared.is_none() {
            // Workers read the time of a hash join from this, and other partitions may run DataFusion's.
            let time = MetricValue::Time { name: "join_time".into(), time: baseline.elapsed_compute().clone() };
            MetricBuilder::new(&metrics).with_partition(partition).build(time);
        }
        let start = Partition {
            probe: self,
            right: Some(right),
            current: None,
            left_rows: 0..0,
            compared,
            time: baseline.elapsed_compute().clone(),
        };
        // Each step gives a batch, even an empty one, so a filter that rejects all pairs does not keep the thread.
        let steps = time_sliced(with_schema(Arc::clone(&schema), stream::try_unfold(start, Partition::advance)));
        let rows = LimitStream::new(with_schema(schema, coalesced(steps, batch_rows)), 0, fetch, baseline);
        (rows.boxed(), metrics.clone_inner().iter().cloned().collect())
    }

    fn start(&self, rows: RecordBatch) -> Result<RightBatch> {
        if u32::try_from(rows.num_rows()).is_err() {
            return internal_err!("a batch of a join has {} rows, expected fewer than 2^32", rows.num_rows());
        }
        let keys = evaluate(&self.condition.right_keys, &rows)?;
        let (search, marks) = (self.table.search(&self.condition, &rows, &keys)?, RightMarks::new(rows.num_rows()));
        let max_pairs = self.max_rows(row_bytes(&rows).unwrap_or(0));
        Ok(RightBatch { rows, keys, search, marks, max_pairs })
    }

    fn max_rows(&self, right_row_bytes: usize) -> usize {
        (self.max_batch_bytes / (self.table.row_bytes + right_row_bytes).max(1)).clamp(1, self.batch_rows)
    }

    /// The candidates for which the join's condition is true.
    fn matches(&self, right: &RightBatch, mut pairs: Pairs) -> Result<Pairs> {
        // The index has a NULL key only where that equals NULL.
        for (at, right_key) in right.keys.iter().enumerate().filter(|_| !self.table.is_exact()) {
            let left_key = self.table.keys.select(&pairs.left).column(at)?;
            let is_equal = not_distinct(&left_key, &take(right_key, &pairs.right, None)?)?;
            pairs = pairs.filter(is_equal.values());
        }
        let Some(filter) = self.condition.filter.as_ref().filter(|_| !pairs.left.is_empty()) else { return Ok(pairs) };
        let left = Some((&self.table.rows, &pairs.left));
        let columns = gather(filter.schema(), filter.column_indices(), left, Some((&right.rows, &pairs.right)), None)?;
        Ok(pairs.filter(&true_rows(filter.expression(), &columns)?))
    }

    /// What is known of the answer with these matches.
    fn answer(&self, right: &mut RightBatch, matches: Pairs) -> Result<RecordBatch> {
        if !matches!(self.kind, JoinType::Inner | JoinType::Left) {
            right.marks.mark(&matches);
        }
        if marks_left(self.kind) {
            for row in matches.left.values() {
                self.left_marks[row.as_usize()].store(true, Ordering::Relaxed);
            }
        }
        let (marks, finished) = (&right.marks, matches.finished.clone());
        let joined = |pairs: Pairs| {
            let (left, right) = ((&self.table.rows, &pairs.left), (&right.rows, &pairs.right));
            gather(&self.schema, &self.columns, Some(left), Some(right), None)
        };
        let alone =
            |rows: UInt32Array, marks| gather(&self.schema, &self.columns, None, Some((&right.rows, &rows)), marks);
        match self.kind {
            JoinType::Inner | JoinType::Left => joined(matches),
            JoinType::Right | JoinType::Full => joined(marks.with_unmatched(matches)),
            JoinType::RightSemi => alone(marks.matched(finished), None),
            JoinType::RightAnti => alone(marks.unmatched(finished), None),
            JoinType::RightMark => alone(finished.clone().collect(), Some(marks.marks(&finished))),
            JoinType::LeftSemi | JoinType::LeftAnti | JoinType::LeftMark => {
                Ok(RecordBatch::new_empty(Arc::clone(&self.schema)))
            }
        }
    }

    /// What these left rows add to the answer after the last right row.
    fn left_answer(&self, rows: Range<usize>) -> Result<RecordBatch> {
        let has_match = |row: usize| self.left_marks[rows.start + row].load(Ordering::Relaxed);
        let has_match = BooleanBuffer::collect_bool(rows.len(), has_match);
        let (is_kept, marks) = match self.kind {
            JoinType::LeftMark => (BooleanBuffer::new_set(rows.len()), Some(BooleanArray::new(has_match, None))),
            JoinType::LeftSemi => (has_match, None),
            _ => (!&has_match, None),
        };
        let Ok(first) = u32::try_from(rows.start) else { return internal_err!("an index has 2^32 rows or more") };
        let kept = UInt32Array::from_iter_values(is_kept.set_indices_u32().map(|row| first + row));
        gather(&self.schema, &self.columns, Some((&self.table.rows, &kept)), None, marks)
    }
}

struct RightBatch {
    rows: RecordBatch,
    keys: Vec<ArrayRef>,
    search: Search,
    marks: RightMarks,
    max_pairs: usize,
}

struct Partition {
    probe: Arc<IndexedProbe>,
    /// None after its end.
    right: Option<SendableRecordBatchStream>,
    current: Option<RightBatch>,
    /// Those that this partition has still to answer for.
    left_rows: Range<usize>,
    compared: Option<Count>,
    time: Time,
}

impl Partition {
    async fn advance(mut self) -> Result<Option<(RecordBatch, Self)>> {
        loop {
            if let Some(batch) = self.step()? {
                return Ok(Some((batch, self)));
            }
            let Some(right) = &mut self.right else { return Ok(None) };
            if let Some(rows) = right.try_next().await? {
                let _timer = self.time.timer();
                self.current = Some(self.probe.start(rows)?);
                continue;
            }
            self.right = None;
            // This ordering shows the last partition the marks of all others.
            if self.probe.open_partitions.fetch_sub(1, Ordering::AcqRel) == 1 {
                self.left_rows = 0..self.probe.left_marks.len();
            }
        }
    }

    /// `None` when there is nothing to do without more right rows.
    fn step(&mut self) -> Result<Option<RecordBatch>> {
        let (_timer, probe) = (self.time.timer(), &self.probe);
        if let Some(right) = &mut self.current
            && let Some(pairs) = probe.table.advance(&mut right.search, right.max_pairs)
        {
            if let Some(compared) = &self.compared {
                compared.add(pairs.left.len());
            }
            let matches = probe.matches(right, pairs)?;
            return probe.answer(right, matches).map(Some);
        }
        self.current = None;
        if self.left_rows.is_empty() {
            return Ok(None);
        }
        let start = self.left_rows.start;
        self.left_rows.start = self.left_rows.end.min(start + probe.max_rows(0));
        probe.left_answer(start..self.left_rows.start).map(Some)
    }
}

/// Each side comes with the numbers of its rows. The columns of a missing side are NULL.
fn gather(
    schema: &SchemaRef,
    columns: &[ColumnIndex],
    left: Option<(&ChunkedRows, &UInt32Array)>,
    right: Option<(&RecordBatch, &UInt32Array)>,
    marks: Option<BooleanArray>,
) -> Result<RecordBatch> {
    let rows = left.map(|(_, numbers)| numbers).or(right.map(|(_, numbers)| numbers)).map_or(0, UInt32Array::len);
    let left = left.map(|(chunks, numbers)| chunks.select(numbers));
    // Where each right row has one match, as with a foreign key, its columns need no copy.
    let is_whole = right.is_some_and(|(batch, numbers)| {
        batch.num_rows() == rows && numbers.values().iter().zip(0..).all(|(number, row)| *number == row)
    });
    let mut arrays: Vec<ArrayRef> = Vec::with_capacity(columns.len());
    for (field, column) in schema.fields().iter().zip(columns) {
        arrays.push(match (column.side, &left, right, &marks) {
            (JoinSide::Left, Some(left), ..) => left.column(column.index)?,
            (JoinSide::Right, _, Some((batch, _)), _) if is_whole => Arc::clone(batch.column(column.index)),
            (JoinSide::Right, _, Some((batch, numbers)), _) => take(batch.column(column.index), numbers, None)?,
            (JoinSide::None, .., Some(marks)) => Arc::new(marks.clone()),
            (JoinSide::None, .., None) => return internal_err!("a join without marks has a column for them"),
            _ => new_null_array(field.data_type(), rows),
        });
    }
    assemble(schema, arrays, rows)
}
