//! The Grace hash join: both sides are in files, and are joined bucket by bucket. Edge.

use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::compute::{filter_record_batch, is_not_null};
use datafusion::common::{JoinSide, JoinType};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::{LexOrdering, PhysicalSortExpr};
use datafusion::physical_plan::ExecutionPlanProperties;
use datafusion::physical_plan::joins::utils::build_join_schema;
use datafusion::physical_plan::metrics::{ExecutionPlanMetricsSet, MetricValue, SpillMetrics};
use futures::{FutureExt, StreamExt, TryStreamExt, stream};

use super::Batches;
use super::blocks::{self, ROW_NUMBER, assemble, with_row_number};
use super::buckets::Buckets;
use super::condition::Join;
use super::indexed_join::COMPARED_PAIRS;
use super::method::AnyTable;
use super::table::Block;
use crate::coalesce::coalesced;
use crate::spill_files::{SpilledRows, with_schema};
use crate::spilling_sorts::sort;
use crate::yielding::time_sliced;

/// Rows are divided at most so many times.
const MAX_DEPTH: u64 = 4;
/// Dividing rows costs about as much as reading them so many times.
const READS_PER_DIVISION: usize = 3;

/// What all buckets of a join have in common.
#[derive(Clone)]
pub(super) struct GraceJoin {
    pub(super) join: Arc<Join>,
    pub(super) context: Arc<TaskContext>,
    pub(super) metrics: ExecutionPlanMetricsSet,
    pub(super) spilled: SpillMetrics,
}

impl GraceJoin {
    /// The rows of the join, without its limit. The right rows of an ordered join are numbered.
    pub(super) fn answer(&self, left: Buckets, right: Buckets) -> SendableRecordBatchStream {
        let (schema, mut projection) = (self.join.node.schema(), self.join.projection());
        let not_in = self.join.hash().filter(|join| join.null_aware && right.rows() > 0);
        if not_in.is_some() && right.has_null_key {
            return with_schema(schema, stream::empty());
        }
        let mut rows = self.join_buckets(left, right, 1);
        if let Some((key, _)) = not_in.and_then(|join| join.on().first().cloned()) {
            let without_nulls = move |batch: Result<RecordBatch>| -> Result<RecordBatch> {
                let batch = batch?;
                let keys = key.evaluate(&batch)?.into_array(batch.num_rows())?;
                Ok(filter_record_batch(&batch, &is_not_null(keys.as_ref())?)?)
            };
            rows = rows.map(without_nulls).boxed();
        }
        if self.join.is_ordered() {
            rows = self.restore_order(rows, &mut projection);
        }
        let output = Arc::clone(&schema);
        let project = move |batch: Result<RecordBatch>| -> Result<RecordBatch> {
            let batch = batch?.project(&projection)?;
            assemble(&output, batch.columns().to_vec(), batch.num_rows())
        };
        with_schema(schema, rows.map(project))
    }

    /// Sorts by the numbers of the right rows, and makes `projection` skip them.
    fn restore_order(&self, rows: Batches, projection: &mut [usize]) -> Batches {
        let Join { left, right, kind, .. } = self.join.as_ref();
        let has_left = matches!(kind, JoinType::Inner | JoinType::Right);
        let position = right.schema().fields().len() + if has_left { left.schema().fields().len() } else { 0 };
        projection.iter_mut().filter(|column| **column >= position).for_each(|column| *column += 1);
        let mut order = LexOrdering::from([PhysicalSortExpr::new_default(Arc::new(Column::new(ROW_NUMBER, position)))]);
        // DataFusion promises the matches of a right row in the order of the left side.
        if let Some(within) = left.output_ordering().filter(|_| has_left) {
            order.extend(within.iter().cloned());
        }
        let (schema, _) = build_join_schema(&left.schema(), &with_row_number(&right.schema()), kind);
        sort(with_schema(Arc::new(schema), rows), order, Arc::clone(&self.context), self.spilled.clone()).boxed()
    }

    fn join_buckets(&self, left: Buckets, right: Buckets, depth: u64) -> Batches {
        let (grace, all_rows) = (self.clone(), left.rows());
        let pairs = left.parts.into_iter().zip(right.parts).filter(|(left, right)| left.rows + right.rows > 0);
        let joined = stream::iter(pairs).then(move |(left, right)| {
            // A bucket with most of the rows has a hot key, or the join has no keys.
            let depth = if left.rows > all_rows / 2 { MAX_DEPTH } else { depth };
            grace.clone().join_bucket(left, right, depth).boxed()
        });
        joined.try_flatten().boxed()
    }

    async fn join_bucket(self, left: SpilledRows, right: SpilledRows, depth: u64) -> Result<Batches> {
        let mut rest = left.read();
        let block = Block::read(&self.join, &mut rest, &self.context).await?;
        if block.rows == left.rows {
            return self.join_block(self.join.kind, block, right.read()).await;
        }
        let reread_bytes = (left.rows / block.rows.max(1)).saturating_mul(right.bytes);
        if depth >= MAX_DEPTH || reread_bytes <= READS_PER_DIVISION * (left.bytes + right.bytes) {
            return Ok(blocks::join(self, block, rest, right));
        }
        let left = self.divide(JoinSide::Left, block.unread(rest), depth).await?;
        let right = self.divide(JoinSide::Right, right.read(), depth).await?;
        Ok(self.join_buckets(left, right, depth + 1))
    }

    /// Each division cuts every batch into pieces. Unless these are put together first, batches soon have a row or two.
    async fn divide(&self, side: JoinSide, rows: SendableRecordBatchStream, depth: u64) -> Result<Buckets> {
        let (schema, batch_rows) = (rows.schema(), self.context.session_config().batch_size());
        Buckets::write(self, side, with_schema(schema, coalesced(time_sliced(rows), batch_rows)), depth).await
    }

    /// All columns of a join of this kind.
    pub(super) async fn join_block(
        &self,
        kind: JoinType,
        left: Block,
        right: SendableRecordBatchStream,
    ) -> Result<Batches> {
        let join = Arc::new(self.join.plain(kind, self.join.left.schema(), right.schema())?);
        let table = AnyTable::new(&join, left, &self.context).boxed().await?;
        let (rows, metrics) = table.probe(&join, &self.context).await?.rows(0, right).await?;
        for metric in metrics {
            // Its rows are not yet those of the answer.
            let is_time = matches!(metric.value(), MetricValue::Time { .. } | MetricValue::ElapsedCompute(_));
            if is_time || metric.value().name() == COMPARED_PAIRS {
                self.metrics.register(metric);
            }
        }
        Ok(rows)
    }
}
