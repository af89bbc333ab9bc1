//! The top n of each key: rows that cannot get a low enough rank never reach the sort. Edge.

use std::sync::Arc;

use arrow::array::{BooleanArray, RecordBatch};
use arrow::compute::filter_record_batch;
use arrow::datatypes::{Field, Schema};
use arrow::row::SortField;
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryReservation};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::{PhysicalExprRef, PhysicalSortExpr};
use datafusion::physical_plan::InputOrderMode;
use datafusion::physical_plan::metrics::Time;
use futures::StreamExt;
use lake_kernels::top_rows::TopRows;

use crate::coalesce::coalesced;
use crate::group_keys::Keys;
use crate::spill_files::with_schema;
use crate::spilling::evaluate;
use crate::yielding::time_sliced;

/// With more keys than fit, few rows would be dropped.
const MAX_BYTES: usize = 64 << 20;
/// A trial is passed when at least one of so many rows is dropped.
const MAX_ROWS_PER_DROPPED: usize = 16;

/// Only the rows are needed that have at most the rank `rows` among those with the same keys.
#[derive(Debug, Clone)]
pub(crate) struct RankLimit {
    /// Neither is empty.
    pub(crate) keys: Vec<PhysicalExprRef>,
    pub(crate) order: Vec<PhysicalSortExpr>,
    pub(crate) rows: usize,
}

impl RankLimit {
    /// The needed rows and some others, in their order. All rows pass once memory is refused, or once it has seen
    /// `trial_rows` and has dropped hardly any.
    pub(crate) fn filter(
        &self,
        input: SendableRecordBatchStream,
        context: &TaskContext,
        time: Time,
        trial_rows: Option<usize>,
    ) -> Result<SendableRecordBatchStream> {
        let (schema, mut keys, mut order) = (input.schema(), Vec::new(), Vec::new());
        for key in &self.keys {
            keys.push(Field::new("key", key.data_type(&schema)?, true));
        }
        for key in &self.order {
            order.push(SortField::new_with_options(key.expr.data_type(&schema)?, key.options));
        }
        let keys = Arc::new(Schema::new(keys));
        let mut filter = Some(Filter {
            keys: self.keys.clone(),
            order: self.order.iter().map(|key| Arc::clone(&key.expr)).collect(),
            groups: Keys::packed(Arc::clone(&keys)).map_or_else(|| Keys::general(keys, &InputOrderMode::Linear), Ok)?,
            top: TopRows::new(order, self.rows)?,
            memory: MemoryConsumer::new("TopRows").register(context.memory_pool()),
            trial_rows,
            rows: 0,
            dropped: 0,
        });
        let rows = input.map(move |batch| -> Result<RecordBatch> {
            let (batch, _timer) = (batch?, time.timer());
            let Some(active) = &mut filter else { return Ok(batch) };
            let Some(stays) = active.select(&batch)? else {
                filter = None;
                return Ok(batch);
            };
            Ok(filter_record_batch(&batch, &stays)?)
        });
        // The coalescer reads many batches for one, and must yield between them.
        let rows = time_sliced(with_schema(Arc::clone(&schema), rows));
        let rows = coalesced(rows, context.session_config().batch_size());
        Ok(with_schema(schema, rows))
    }
}

struct Filter {
    keys: Vec<PhysicalExprRef>,
    order: Vec<PhysicalExprRef>,
    groups: Keys,
    top: TopRows,
    memory: MemoryReservation,
    trial_rows: Option<usize>,
    rows: usize,
    dropped: usize,
}

impl Filter {
    /// `None` when there is no memory for the keys, or the trial has failed.
    fn select(&mut self, batch: &RecordBatch) -> Result<Option<BooleanArray>> {
        if self.trial_rows.is_some_and(|rows| self.rows >= rows) && self.dropped * MAX_ROWS_PER_DROPPED < self.rows {
            return Ok(None);
        }
        let groups = self.groups.intern(&evaluate(&self.keys, batch)?)?;
        let bytes = self.groups.bytes().saturating_add(self.top.bytes(self.groups.count()));
        if bytes > MAX_BYTES || self.memory.try_resize(bytes).is_err() {
            return Ok(None);
        }
        let stays = self.top.select(&evaluate(&self.order, batch)?, &groups, self.groups.count())?;
        self.rows += stays.len();
        self.dropped += stays.len() - stays.count_set_bits();
        Ok(Some(BooleanArray::new(stays, None)))
    }
}
