//! Readers that move forward through a partition, each at its own pace. Edge.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef};
use arrow::compute::concat;
use datafusion::common::internal_err;
use datafusion::error::Result;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::physical_expr::{PhysicalExprRef, PhysicalSortExpr};
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::large_values::{MAX_BATCH_BYTES, logical_bytes};

use super::buffer::Partition;
use crate::spilling::KeyChanges;

/// One column, in pieces of any length.
pub(super) type Arrays = BoxStream<'static, Result<ArrayRef>>;

/// The value of the expression for each row.
pub(super) fn column(partition: &Arc<Partition>, expression: PhysicalExprRef) -> Arrays {
    let values = partition.read().map(move |batch| -> Result<ArrayRef> {
        let batch = batch?;
        expression.evaluate(&batch)?.into_array(batch.num_rows())
    });
    values.boxed()
}

pub(super) fn concatenate(parts: &[ArrayRef]) -> Result<ArrayRef> {
    let parts: Vec<&dyn Array> = parts.iter().map(AsRef::as_ref).collect();
    Ok(concat(&parts)?)
}

pub(super) struct Cursor {
    arrays: Arrays,
    ready: VecDeque<ArrayRef>,
    ready_rows: usize,
    /// How many values were taken.
    pub(super) position: usize,
}

impl Cursor {
    pub(super) fn new(arrays: Arrays) -> Self {
        Self { arrays, ready: VecDeque::new(), ready_rows: 0, position: 0 }
    }

    /// Reads ahead, and says how many of the next `rows` values can be taken: fewer when they are large, but at least one.
    pub(super) async fn fill(&mut self, rows: usize) -> Result<usize> {
        while self.ready_rows < rows && self.ready_bytes() < MAX_BATCH_BYTES {
            let Some(array) = self.arrays.try_next().await? else { return internal_err!("a window lacks values") };
            self.ready_rows += array.len();
            self.ready.extend((!array.is_empty()).then_some(array));
        }
        Ok(self.ready_rows.min(rows))
    }

    pub(super) fn take(&mut self, rows: usize) -> Result<ArrayRef> {
        let (mut parts, mut missing) = (Vec::new(), rows);
        while missing > 0 {
            let Some(array) = self.ready.pop_front() else { return internal_err!("a window has not read ahead") };
            let length = array.len().min(missing);
            if length < array.len() {
                self.ready.push_front(array.slice(length, array.len() - length));
            }
            parts.push(array.slice(0, length));
            missing -= length;
        }
        self.ready_rows -= rows;
        self.position += rows;
        concatenate(&parts)
    }

    /// The next values before the position `end`, while there are any.
    pub(super) async fn next_before(&mut self, end: usize) -> Result<Option<ArrayRef>> {
        if self.position >= end {
            return Ok(None);
        }
        self.fill(1).await?;
        self.take(self.ready_rows.min(end - self.position)).map(Some)
    }

    fn ready_bytes(&self) -> usize {
        self.ready.iter().map(|array| logical_bytes(array.as_ref(), 0..array.len())).sum()
    }
}

/// The peer groups: rows with equal keys of `ORDER BY`.
pub(super) struct Peers {
    rows: SendableRecordBatchStream,
    changes: KeyChanges,
    rows_read: usize,
    start: usize,
    ends: VecDeque<usize>,
}

impl Peers {
    pub(super) fn new(partition: &Arc<Partition>, order: &[PhysicalSortExpr]) -> Self {
        let changes = KeyChanges::new(order.iter().map(|key| Arc::clone(&key.expr)).collect());
        Self { rows: partition.read(), changes, rows_read: 0, start: 0, ends: VecDeque::new() }
    }

    /// Must not be called after the last one.
    pub(super) async fn next_group(&mut self) -> Result<Range<usize>> {
        while self.ends.is_empty() {
            let Some(batch) = self.rows.try_next().await? else { break };
            self.ends = self.changes.find(&batch)?.into_iter().map(|row| self.rows_read + row).collect();
            self.rows_read += batch.num_rows();
        }
        let group = self.start..self.ends.pop_front().unwrap_or(self.rows_read);
        self.start = group.end;
        Ok(group)
    }
}
