//! Keeps the rows of states narrow. Pure.
//!
//! Exchanges, shuffles and spills cut batches between rows. With a few groups of long lists, one batch would have the whole input.

use std::iter;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, ListArray, RecordBatch};
use arrow::buffer::OffsetBuffer;
use arrow::compute::interleave;
use arrow::datatypes::ArrowNativeType;
use datafusion::error::Result;
use datafusion::physical_plan::aggregates::AggregateExec;
use lake_engine_base::large_values::{batch_bytes, logical_bytes};
use lake_kernels::views::compact;

use super::is_distinct_count;
use super::lists::is_list;
use super::table::Table;

const MAX_ROW_BYTES: usize = 512;

/// The same states, in which a group with long lists has several rows. Its other states are in the first one. Lists of equal length
/// are cut at the same places, so they stay aligned.
pub(super) fn split(plan: &Arc<AggregateExec>, states: RecordBatch) -> Result<RecordBatch> {
    let key_count = plan.group_expr().num_group_exprs();
    let mut lists: Vec<Option<&ListArray>> = vec![None; key_count];
    for function in plan.aggr_expr() {
        let column = states.columns().get(lists.len()).filter(|_| is_list(function) || is_distinct_count(function));
        let list = column.and_then(|column| column.as_list_opt::<i32>()).filter(|list| list.null_count() == 0);
        lists.extend(iter::repeat_n(list, function.state_fields()?.len()));
    }
    let rows = states.num_rows();
    if lists.iter().flatten().map(|list| logical_bytes(*list, 0..rows)).sum::<usize>() <= rows * MAX_ROW_BYTES {
        return Ok(states);
    }
    let pieces: Vec<usize> = (0..rows).map(|row| count_pieces(&states, &lists, row)).collect();
    let mut empty_states: Vec<Option<ArrayRef>> = vec![None; key_count];
    for function in Table::new(plan)?.functions {
        empty_states.extend(function.into_empty_state(plan)?.into_iter().map(Some));
    }
    let (mut repeated, mut padded) = (Vec::new(), Vec::new());
    for (row, count) in pieces.iter().enumerate() {
        repeated.extend(iter::repeat_n((0, row), *count));
        padded.extend(iter::once((0, row)).chain(iter::repeat_n((1, 0), count - 1)));
    }
    let mut columns = Vec::with_capacity(states.num_columns());
    for ((column, list), empty) in states.columns().iter().zip(lists).zip(empty_states) {
        columns.push(match (list, empty) {
            (Some(list), _) => split_lists(list, &pieces)?,
            (None, Some(empty)) => interleave(&[column.as_ref(), empty.as_ref()], &padded)?,
            (None, None) => interleave(&[column.as_ref()], &repeated)?,
        });
    }
    Ok(RecordBatch::try_new(states.schema(), columns)?)
}

/// A slice of lists has the strings of all rows, and no exchange drops those.
pub(super) fn detach(slice: RecordBatch) -> Result<RecordBatch> {
    let has_lists = slice.columns().iter().any(|column| column.data_type().is_nested());
    Ok(if has_lists { compact(&slice)? } else { slice })
}

/// At least one, and so few that the other columns add little.
fn count_pieces(states: &RecordBatch, lists: &[Option<&ListArray>], row: usize) -> usize {
    let list_bytes: usize = lists.iter().flatten().map(|list| logical_bytes(*list, row..row + 1)).sum();
    let other_bytes = batch_bytes(states, row..row + 1) - list_bytes;
    let longest = lists.iter().flatten().map(|list| list.value_length(row).as_usize()).max().unwrap_or(0);
    list_bytes.div_ceil(MAX_ROW_BYTES.max(4 * other_bytes)).min(longest).max(1)
}

fn split_lists(lists: &ListArray, pieces: &[usize]) -> Result<ArrayRef> {
    let (item, offsets, values, _) = lists.clone().into_parts();
    let lengths = offsets
        .lengths()
        .zip(pieces.iter().copied())
        .flat_map(|(length, count)| (0..count).map(move |piece| length / count + usize::from(piece < length % count)));
    let start = lists.value_offsets().first().map_or(0, |start| start.as_usize());
    let values = values.slice(start, values.len() - start);
    Ok(Arc::new(ListArray::try_new(item, OffsetBuffer::from_lengths(lengths), values, None)?))
}
