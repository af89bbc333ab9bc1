//! Joins the partitions of one right side with a [`RangeTable`]. Edge.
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
    BaselineMetrics, Count, ExecutionPlanMetricsSet, Metric, MetricBuilder, Time,
};
use futures::{StreamExt, TryStreamExt, stream};
use lake_kernels::range_index::{Pairs, Search};

use super::inequalities::true_rows;
use super::{RangeCondition, RangeTable};
use crate::coalesce::coalesced;
use crate::spill_files::{max_batch_bytes, with_schema};
use crate::spilling_joins::Batches;
use crate::spilling_joins::blocks::assemble;
use crate::spilling_joins::condition::{Join, marks_left};
use crate::spilling_joins::table::{fill_dynamic_filter, row_bytes};
use crate::yielding::time_sliced;

/// The metric for the pairs that the index has left to the filter.
pub(in crate::spilling_joins) const COMPARED_PAIRS: &str = "compared_pairs";
/// The scans of the right side learn the keys of at most so many rows. That takes a hash table of its own.
const MAX_FILTER_ROWS: usize = 1 << 17;

pub(in crate::spilling_joins) struct RangeProbe {
    table: Arc<RangeTable>,
    condition: Arc<RangeCondition>,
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

impl RangeProbe {
    pub(in crate::spilling_joins) async fn new(
        join: &Join,
        table: Arc<RangeTable>,
        context: &TaskContext,
    ) -> Result<Arc<Self>> {
        let Some(condition) = join.ranges.clone() else {
            return internal_err!("a join without ranges has an index");
        };
        let (config, rows) = (context.session_config(), table.rows.num_rows());
        if rows <= MAX_FILTER_ROWS {
            fill_dynamic_filter(join, table.rows.clone(), config).await?;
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
        let start = Partition {
            probe: self,
            right: Some(right),
            current: None,
            left_rows: 0..0,
            compared: MetricBuilder::new(&metrics).counter(COMPARED_PAIRS, partition),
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
        let (keys, points) = self.condition.right_points(&self.table, &rows)?;
        let search = Search::new(points);
        let max_pairs = self.max_rows(row_bytes(&rows).unwrap_or(0));
        Ok(RightBatch { rows, keys, search, max_pairs })
    }

    fn max_rows(&self, right_row_bytes: usize) -> usize {
        (self.max_batch_bytes / (self.table.row_bytes + right_row_bytes).max(1)).clamp(1, self.batch_rows)
    }

    /// The candidates for which the join's condition is true.
    fn matches(&self, right: &RightBatch, mut pairs: Pairs) -> Result<Pairs> {
        // The index has a NULL key only where that equals NULL.
        for (left_key, right_key) in self.table.keys.iter().zip(&right.keys) {
            let is_equal = not_distinct(&take(left_key, &pairs.left, None)?, &take(right_key, &pairs.right, None)?)?;
            pairs = pairs.filter(is_equal.values());
        }
        if pairs.left.is_empty() {
            return Ok(pairs);
        }
        let (filter, left) = (&self.condition.filter, Some((&self.table.rows, &pairs.left)));
        let columns = gather(filter.schema(), filter.column_indices(), left, Some((&right.rows, &pairs.right)), None)?;
        Ok(pairs.filter(&true_rows(filter.expression(), &columns)?))
    }

    /// What is known of the answer with these matches.
    fn answer(&self, right: &mut RightBatch, matches: Pairs) -> Result<RecordBatch> {
        right.search.mark(&matches);
        if marks_left(self.kind) {
            for row in matches.left.values() {
                self.left_marks[row.as_usize()].store(true, Ordering::Relaxed);
            }
        }
        let (search, finished) = (&right.search, matches.finished.clone());
        let joined = |pairs: Pairs| {
            let (left, right) = ((&self.table.rows, &pairs.left), (&right.rows, &pairs.right));
            gather(&self.schema, &self.columns, Some(left), Some(right), None)
        };
        let alone =
            |rows: UInt32Array, marks| gather(&self.schema, &self.columns, None, Some((&right.rows, &rows)), marks);
        match self.kind {
            JoinType::Inner | JoinType::Left => joined(matches),
            JoinType::Right | JoinType::Full => joined(search.with_unmatched(matches)),
            JoinType::RightSemi => alone(search.matched(finished), None),
            JoinType::RightAnti => alone(search.unmatched(finished), None),
            JoinType::RightMark => alone(finished.clone().collect(), Some(search.marks(&finished))),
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
        let kept = UInt32Array::from_iter_values(is_kept.set_indices_u32());
        gather(&self.schema, &self.columns, Some((&self.table.rows.slice(rows.start, rows.len()), &kept)), None, marks)
    }
}

struct RightBatch {
    rows: RecordBatch,
    keys: Vec<ArrayRef>,
    search: Search,
    max_pairs: usize,
}

struct Partition {
    probe: Arc<RangeProbe>,
    /// None after its end.
    right: Option<SendableRecordBatchStream>,
    current: Option<RightBatch>,
    /// Those that this partition has still to answer for.
    left_rows: Range<usize>,
    compared: Count,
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
            && let Some(pairs) = right.search.advance(&probe.table.index, right.max_pairs)
        {
            self.compared.add(pairs.left.len());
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

/// The rows of a batch with these numbers.
type Selection<'a> = Option<(&'a RecordBatch, &'a UInt32Array)>;

/// The columns of a side without a selection are NULL.
fn gather(
    schema: &SchemaRef,
    columns: &[ColumnIndex],
    left: Selection<'_>,
    right: Selection<'_>,
    marks: Option<BooleanArray>,
) -> Result<RecordBatch> {
    let rows = left.or(right).map_or(0, |(_, numbers)| numbers.len());
    let mut arrays: Vec<ArrayRef> = Vec::with_capacity(columns.len());
    for (field, column) in schema.fields().iter().zip(columns) {
        let selection = match (column.side, &marks) {
            (JoinSide::Left, _) => left,
            (JoinSide::Right, _) => right,
            (JoinSide::None, Some(marks)) => {
                arrays.push(Arc::new(marks.clone()));
                continue;
            }
            (JoinSide::None, None) => return internal_err!("a join without marks has a column for them"),
        };
        arrays.push(match selection {
            Some((batch, numbers)) => take(batch.column(column.index), numbers, None)?,
            None => new_null_array(field.data_type(), rows),
        });
    }
    assemble(schema, arrays, rows)
}
