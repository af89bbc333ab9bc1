//! The rows that a sort holds in memory. Edge.

use std::iter;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, RecordBatch, RecordBatchOptions};
use arrow::datatypes::{DataType, FieldRef, SchemaRef};
use arrow::error::ArrowError;
use datafusion::common::utils::memory::get_record_batch_memory_size;
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::physical_expr::{LexOrdering, PhysicalExprRef};
use datafusion::physical_plan::metrics::Time;
use futures::{StreamExt, stream};
use lake_kernels::first_rows::run_starts;
use lake_kernels::gather::interleave;
use lake_kernels::sort::{MAX_BATCH_ROWS, SortKeys};
use lake_kernels::views::{with_views, without_views};

use crate::chunks::Chunker;
use crate::spill_files::value_bytes;
use crate::spilling::{Batches, evaluate, offload};

/// More keys may take longer than a time slice to sort.
const MAX_INLINE_KEY_BYTES: usize = 2 << 20;

pub(super) struct SortBuffer {
    order: Vec<PhysicalExprRef>,
    keys: SortKeys,
    chunker: Chunker,
    /// The columns of each chunk. Strings are views, which are gathered faster.
    batches: Vec<Vec<ArrayRef>>,
    time: Time,
    pub(super) rows: usize,
    /// Those of a copy of the rows.
    pub(super) value_bytes: usize,
    held_bytes: usize,
}

impl SortBuffer {
    pub(super) fn new(order: &LexOrdering, context: &TaskContext, time: Time) -> Self {
        let keys = SortKeys::new(order.iter().map(|key| key.options).collect());
        let order = order.iter().map(|key| key.expr.clone()).collect();
        Self {
            order,
            keys,
            chunker: Chunker::new(context),
            batches: Vec::new(),
            time,
            rows: 0,
            value_bytes: 0,
            held_bytes: 0,
        }
    }

    pub(super) fn push(&mut self, batch: RecordBatch) -> Result<()> {
        let time = self.time.clone();
        let _timer = time.timer();
        let (rows, bytes) = (batch.num_rows(), value_bytes(&batch));
        self.rows += rows;
        self.value_bytes += bytes;
        let strings = batch.columns().iter().filter(|column| *column.data_type() == DataType::Utf8).count();
        self.held_bytes += bytes.min(get_record_batch_memory_size(&batch)) + strings * rows * size_of::<u128>();
        self.chunker.push(batch).iter().try_for_each(|chunk| self.add(chunk))
    }

    fn add(&mut self, chunk: &RecordBatch) -> Result<()> {
        let rows = chunk.num_rows();
        for start in (0..rows).step_by(MAX_BATCH_ROWS) {
            let slice = chunk.slice(start, MAX_BATCH_ROWS.min(rows - start));
            let columns: Vec<ArrayRef> = slice.columns().iter().map(with_views).collect();
            self.keys.add(&evaluate(&self.order, &slice)?, &columns)?;
            self.batches.push(columns);
        }
        Ok(())
    }

    /// The memory that it takes until its last row has left.
    pub(super) fn bytes(&self) -> usize {
        self.held_bytes + self.keys.bytes()
    }

    /// The rows in their order. Each batch is gathered when it is asked for. With `unique_by`, rows may be left out that have the
    /// same values in these columns as the row before them.
    pub(super) async fn sort(
        mut self,
        schema: SchemaRef,
        mut batch_rows: usize,
        unique_by: Arc<[usize]>,
    ) -> Result<Batches> {
        self.chunker.flush().iter().try_for_each(|chunk| self.add(chunk))?;
        let Self { keys, batches, time, rows, .. } = self;
        let (sort_time, key_bytes) = (time.clone(), keys.bytes());
        let sort = move || {
            let _timer = sort_time.timer();
            Ok(keys.sort()?)
        };
        let sorted = if key_bytes > MAX_INLINE_KEY_BYTES { offload(sort).await? } else { sort()? };
        let mut start = 0;
        let next = move || {
            let _timer = time.timer();
            while start < rows {
                let end = rows.min(start + batch_rows);
                let positions = first_of_runs(&batches, sorted.positions(start..end), &unique_by);
                match positions.and_then(|positions| gather(&schema, &batches, &positions)) {
                    // The longest values may all be neighbours.
                    Err(ArrowError::OffsetOverflowError(_)) if batch_rows > 1 => batch_rows /= 2,
                    gathered => {
                        start = end;
                        return Some(gathered.map_err(Into::into));
                    }
                }
            }
            None
        };
        Ok(stream::iter(iter::from_fn(next)).boxed())
    }
}

/// Only the keys are gathered for this, so the other columns of the rows that are left out never move.
fn first_of_runs(
    batches: &[Vec<ArrayRef>],
    positions: Vec<(usize, usize)>,
    keys: &[usize],
) -> Result<Vec<(usize, usize)>, ArrowError> {
    if keys.is_empty() {
        return Ok(positions);
    }
    let keys = keys.iter().map(|key| gather_column(batches, *key, &positions)).collect::<Result<Vec<_>, _>>()?;
    let firsts = run_starts(&keys, None, positions.len())?;
    Ok(firsts.values().set_indices().map(|row| positions[row]).collect())
}

fn gather_column(batches: &[Vec<ArrayRef>], at: usize, positions: &[(usize, usize)]) -> Result<ArrayRef, ArrowError> {
    let parts: Vec<&dyn Array> = batches.iter().filter_map(|columns| Some(columns.get(at)?.as_ref())).collect();
    interleave(&parts, positions)
}

fn gather(
    schema: &SchemaRef,
    batches: &[Vec<ArrayRef>],
    positions: &[(usize, usize)],
) -> Result<RecordBatch, ArrowError> {
    let column = |(at, field): (usize, &FieldRef)| {
        let gathered = gather_column(batches, at, positions)?;
        match gathered.as_string_view_opt() {
            Some(strings) if *field.data_type() == DataType::Utf8 => without_views(strings),
            _ => Ok(gathered),
        }
    };
    let columns: Vec<ArrayRef> = schema.fields().iter().enumerate().map(column).collect::<Result<_, _>>()?;
    let options = RecordBatchOptions::new().with_row_count(Some(positions.len()));
    RecordBatch::try_new_with_options(Arc::clone(schema), columns, &options)
}
