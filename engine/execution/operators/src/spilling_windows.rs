//! Windows over partitions of any size ([design](../../../../docs/design/query-operators.md#sorts-and-windows)). Edge.
//!
//! DataFusion has two operators. One copies its whole input into one batch, and is replaced here. The other holds only the rows of
//! open frames, but works row by row. It is replaced where all calls are vectorized, and otherwise its rows are reserved.

mod buffer;
mod bypass;
mod calls;
mod cursors;
mod frames;
mod partitions;
#[cfg(test)]
mod tests;
mod vectorized;
mod whole_arrays;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use arrow::array::RecordBatch;
use datafusion::common::internal_err;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::physical_plan::windows::{BoundedWindowAggExec, WindowAggExec};
use datafusion::physical_plan::{ChildrenPropertiesMode, InputOrderMode, ReplaceChildrenOptions};
use futures::StreamExt;
use lake_engine_base::large_values::MAX_BATCH_BYTES;
use parking_lot::Mutex;

use self::bypass::Bypass;
use self::calls::needs_later_peers;
use self::whole_arrays::WholeArrays;
use crate::side::Side;
use crate::spill_files::{value_bytes, with_schema};
use crate::spilling::{Batches, Operator, Plan, Resources, SpillingExec};

/// The plan, with windows that spill or reserve what they hold. They yield by themselves.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub fn put(plan: Plan) -> Result<Plan> {
    plan.transform_up(|node| Ok(SpillingExec::wrap(&node, choose).map_or(Transformed::no(node), Transformed::yes)))
        .data()
}

fn choose(node: &Plan) -> Option<Operator> {
    if node.is::<WindowAggExec>() {
        return Some(partitions::execute);
    }
    let window = node.downcast_ref::<BoundedWindowAggExec>()?;
    let key_count = window.window_expr().first().map_or(0, |call| call.partition_by().len());
    let is_sorted = window.input_order_mode == InputOrderMode::Sorted
        && window.partition_by_sort_keys().is_ok_and(|keys| keys.len() == key_count);
    let takes_partitions = WholeArrays::new(window.window_expr(), node.schema()).is_some()
        || window.window_expr().iter().any(|call| needs_later_peers(call.as_ref()));
    Some(if is_sorted && takes_partitions { partitions::execute } else { execute_bounded })
}

/// DataFusion's operator, with memory reserved for the rows that wait for their results.
fn execute_bounded(node: &Plan, input: SendableRecordBatchStream, resources: Resources) -> Result<Batches> {
    let Some(bounded) = node.downcast_ref::<BoundedWindowAggExec>() else { return internal_err!("expected a window") };
    let origin = bounded.input();
    let (context, time, memory) = (Arc::clone(&resources.context), resources.time.clone(), resources.unspillable());
    let bypass = Bypass::new(bounded.window_expr(), &origin.schema());
    let backlog = Arc::new(Mutex::new(Backlog { batches: VecDeque::new(), bytes: 0, bypass }));
    let arriving = Arc::clone(&backlog);
    let input = input.map(move |batch| -> Result<RecordBatch> {
        let (batch, mut backlog) = (batch?, arriving.lock());
        // The operator copies these rows to append the batch. Like any operator, it holds one batch without asking.
        resources.require(&memory, 2 * backlog.bytes.saturating_sub(MAX_BATCH_BYTES))?;
        backlog.push(&batch);
        backlog.bypass.detach(batch)
    });
    let side = Side::sorted(origin, 1);
    side.push(with_schema(origin.schema(), input));
    let options = ReplaceChildrenOptions::new(ChildrenPropertiesMode::Keep);
    let window = Arc::clone(node).replace_children(vec![side as Plan], options)?;
    let (rows, mut counted_nanos) = (window.execute(0, context)?, 0);
    let rows = rows.map(move |batch| {
        let (batch, mut backlog) = (batch?, backlog.lock());
        backlog.pop(batch.num_rows());
        let nanos = window.metrics().and_then(|metrics| metrics.elapsed_compute()).unwrap_or(counted_nanos);
        time.add_duration(Duration::from_nanos((nanos - counted_nanos) as u64));
        counted_nanos = nanos;
        backlog.bypass.attach(batch)
    });
    Ok(rows.boxed())
}

/// The rows that went in and have not come out.
struct Backlog {
    /// For each batch, its remaining rows and the bytes of one.
    batches: VecDeque<(usize, usize)>,
    bytes: usize,
    bypass: Bypass,
}

impl Backlog {
    fn push(&mut self, batch: &RecordBatch) {
        let row_bytes = value_bytes(batch) / batch.num_rows().max(1);
        self.batches.push_back((batch.num_rows(), row_bytes));
        self.bytes += batch.num_rows() * row_bytes;
    }

    fn pop(&mut self, mut rows: usize) {
        while let Some((remaining, row_bytes)) = self.batches.pop_front() {
            self.bytes -= remaining.min(rows) * row_bytes;
            if remaining > rows {
                self.batches.push_front((remaining - rows, row_bytes));
                return;
            }
            rows -= remaining;
        }
    }
}
