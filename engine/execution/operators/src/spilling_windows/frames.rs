//! Functions over frames that reach the end of their partition. Edge.
//!
//! A first pass takes in all rows. A second one follows the start of the frame, and takes out the rows that leave.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef};
use arrow::compute::{filter, is_not_null};
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::execution::memory_pool::MemoryReservation;
use datafusion::logical_expr::{Accumulator, WindowFrameBound, WindowFrameUnits};
use datafusion::physical_expr::window::WindowExpr;
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::volatile::window_aggregate;

use super::buffer::Partition;
use super::cursors::{Cursor, Peers, column};
use crate::spilling::evaluate;

#[derive(Clone, Copy)]
pub(super) enum FrameStart {
    Unbounded,
    /// So many rows after the current one.
    Offset(isize),
    FirstPeer,
}

impl FrameStart {
    /// `None` for a frame that ends earlier, or starts at a distance in values or groups.
    pub(super) fn from_call(call: &dyn WindowExpr) -> Option<Self> {
        let frame = call.get_window_frame();
        if !frame.end_bound.is_unbounded() {
            return None;
        }
        match (frame.units, &frame.start_bound) {
            (_, start) if start.is_unbounded() => Some(Self::Unbounded),
            (WindowFrameUnits::Rows, WindowFrameBound::CurrentRow) => Some(Self::Offset(0)),
            (WindowFrameUnits::Rows, WindowFrameBound::Preceding(ScalarValue::UInt64(Some(rows)))) => {
                Some(Self::Offset(-isize::try_from(*rows).ok()?))
            }
            (WindowFrameUnits::Rows, WindowFrameBound::Following(ScalarValue::UInt64(Some(rows)))) => {
                Some(Self::Offset(isize::try_from(*rows).ok()?))
            }
            (_, WindowFrameBound::CurrentRow) => Some(Self::FirstPeer),
            _ => None,
        }
    }

    /// The first row of the frame of `row`, and the end of the rows that have this frame.
    pub(super) async fn locate(self, row: usize, rows: usize, peers: &mut Peers) -> Result<(usize, usize)> {
        Ok(match self {
            Self::Unbounded => (0, rows),
            Self::Offset(offset) => (row.saturating_add_signed(offset).min(rows), row + 1),
            Self::FirstPeer => (row, peers.next_group().await?.end),
        })
    }
}

pub(super) struct FrameAggregate {
    accumulator: Box<dyn Accumulator>,
    /// One for each argument, at the start of the frame.
    leaving: Vec<Cursor>,
    start: usize,
    rows: usize,
    empty: ScalarValue,
    _memory: MemoryReservation,
}

impl FrameAggregate {
    pub(super) async fn new(call: &Arc<dyn WindowExpr>, partition: &Arc<Partition>) -> Result<Self> {
        let Some(function) = window_aggregate(call.as_ref()) else { return internal_err!("expected an aggregate") };
        let is_sliding = !call.get_window_frame().is_ever_expanding();
        let mut accumulator =
            if is_sliding { function.create_sliding_accumulator()? } else { function.create_accumulator()? };
        let (arguments, memory, mut rows) = (call.expressions(), partition.resources.unspillable(), partition.read());
        while let Some(batch) = rows.try_next().await? {
            let _timer = partition.resources.time.timer();
            accumulator.update_batch(&evaluate(&arguments, &batch)?)?;
            partition.resources.require(&memory, accumulator.size())?;
        }
        let leaving = arguments.into_iter().map(|argument| Cursor::new(column(partition, argument))).collect();
        let empty = function.default_value(function.field().data_type())?;
        Ok(Self { accumulator, leaving, start: 0, rows: partition.rows, empty, _memory: memory })
    }

    /// `start` never moves back.
    pub(super) async fn evaluate(&mut self, start: usize) -> Result<ScalarValue> {
        if start == self.rows {
            return Ok(self.empty.clone());
        }
        while self.start < start {
            let mut rows = start - self.start;
            for cursor in &mut self.leaving {
                rows = cursor.fill(rows).await?;
            }
            let values: Vec<ArrayRef> =
                self.leaving.iter_mut().map(|cursor| cursor.take(rows)).collect::<Result<_>>()?;
            self.accumulator.retract_batch(&values)?;
            self.start += rows;
        }
        self.accumulator.evaluate()
    }
}

/// `first_value`, `last_value` and `nth_value`. Candidates are the values that they do not ignore.
pub(super) struct FrameValue {
    /// From 1, or from -1 at the end of the frame.
    nth: isize,
    /// All values, at the start of the frame. `None` when each is a candidate.
    leaving: Option<Cursor>,
    nulls_left: usize,
    candidates: Cursor,
    candidate_count: usize,
    /// The candidate that was taken last.
    current: ScalarValue,
}

impl FrameValue {
    pub(super) async fn new(
        call: &Arc<dyn WindowExpr>,
        partition: &Arc<Partition>,
        nth: isize,
        ignores_nulls: bool,
    ) -> Result<Self> {
        let Some(argument) = call.expressions().into_iter().next() else { return internal_err!("expected a value") };
        let (mut candidates, mut candidate_count) = (column(partition, Arc::clone(&argument)), partition.rows);
        if ignores_nulls {
            while let Some(values) = candidates.try_next().await? {
                candidate_count -= values.logical_null_count();
            }
            candidates = column(partition, Arc::clone(&argument)).map(without_nulls).boxed();
        }
        let leaving = ignores_nulls.then(|| Cursor::new(column(partition, argument)));
        let current = ScalarValue::try_new_null(call.field()?.data_type())?;
        Ok(Self { nth, leaving, nulls_left: 0, candidates: Cursor::new(candidates), candidate_count, current })
    }

    /// `start` never moves back.
    pub(super) async fn evaluate(&mut self, start: usize) -> Result<ScalarValue> {
        if let Some(leaving) = &mut self.leaving {
            while let Some(values) = leaving.next_before(start).await? {
                self.nulls_left += values.logical_null_count();
            }
        }
        let (frame, distance) = (start - self.nulls_left..self.candidate_count, self.nth.unsigned_abs());
        if distance > frame.len() {
            return ScalarValue::try_new_null(&self.current.data_type());
        }
        let wanted = if self.nth > 0 { frame.start + distance - 1 } else { frame.end - distance };
        while let Some(values) = self.candidates.next_before(wanted + 1).await? {
            self.current = ScalarValue::try_from_array(&values, values.len() - 1)?;
        }
        Ok(self.current.clone())
    }
}

fn without_nulls(values: Result<ArrayRef>) -> Result<ArrayRef> {
    let values = values?;
    Ok(filter(&values, &is_not_null(&values)?)?)
}
