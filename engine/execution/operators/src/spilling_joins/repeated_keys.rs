//! Keeps semi, anti and mark joins linear where many rows have one key. Pure.
//!
//! DataFusion visits each pair of rows with equal keys. But of the side that is only searched for a match, one row of each key is
//! enough. With a further comparison, as in `a.id <> b.id` or `a.day < b.day`, the rows with the least and the greatest value are.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch, UInt64Array, make_comparator};
use arrow::compute::{SortOptions, concat_batches, take};
use datafusion::common::{JoinSide, JoinType};
use datafusion::error::Result;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::logical_expr::Operator;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::BinaryExpr;
use datafusion::physical_expr::utils::{collect_columns, split_conjunction};
use datafusion::physical_plan::joins::NestedLoopJoinExec;
use datafusion::physical_plan::joins::utils::JoinFilter;
use futures::{StreamExt, TryStreamExt, stream};
use hashbrown::HashTable;
use lake_engine_base::volatile::calls_volatile;

use super::blocks::assemble;
use super::condition::Join;
use super::indexed_join::{hashes, one_sided, side_read};
use crate::spill_files::{value_bytes, with_schema};
use crate::spilling::evaluate;

/// One of so many left rows is sampled, and a key is frequent when the sample has it so often.
const SAMPLE_STRIDE: usize = 16;
const MIN_SAMPLED: usize = 8;
/// Most keys have ten rows or more when one of so many sampled rows repeats another.
const SAMPLED_PER_REPEAT: usize = 4;
/// Right rows are reduced in chunks of this part of the left rows. A chunk meets each left row at most twice.
const CHUNK_PARTS: usize = 8;
/// No pool counts a chunk.
const MAX_CHUNK_BYTES: usize = 8 << 20;

/// Leaves out the rows of the searched side that cannot change the answer.
#[derive(Debug)]
pub(super) struct Reducer {
    pub(super) side: JoinSide,
    keys: Vec<PhysicalExprRef>,
    filter: Option<JoinFilter>,
    /// Over the columns of the filter: the values of this side in one comparison, or in an OR of several.
    compared: Vec<PhysicalExprRef>,
    /// The columns of this side that the rest of the filter reads. They count as keys.
    columns: BTreeSet<usize>,
    chunk_rows: usize,
}

impl Reducer {
    /// `None` for other joins, and where no key is frequent among the `left` rows.
    pub(super) fn new(join: &Join, left: &[RecordBatch]) -> Option<Self> {
        let side = match join.kind {
            JoinType::LeftSemi | JoinType::LeftAnti | JoinType::LeftMark => JoinSide::Right,
            JoinType::RightSemi | JoinType::RightAnti | JoinType::RightMark => JoinSide::Left,
            JoinType::Inner | JoinType::Left | JoinType::Right | JoinType::Full => return None,
        };
        let (on, filter) = match join.hash() {
            Some(hash) => (hash.on(), hash.filter()),
            None => (&[][..], join.node.downcast_ref::<NestedLoopJoinExec>()?.filter()),
        };
        let (left_keys, right_keys): (Vec<_>, Vec<_>) = on.iter().cloned().unzip();
        if calls_volatile(&join.node) || !has_frequent_key(&left_keys, left).ok()? {
            return None;
        }
        let (mut compared, mut columns) = (Vec::new(), BTreeSet::new());
        if let Some(filter) = filter {
            for part in split_conjunction(filter.expression()) {
                if let Some(values) = compared_values(part, filter, side).filter(|_| compared.is_empty()) {
                    compared = values;
                    continue;
                }
                let read =
                    collect_columns(part).into_iter().filter_map(|column| filter.column_indices().get(column.index()));
                columns.extend(read.filter(|column| column.side == side).map(|column| column.index));
            }
        }
        let keys = if side == JoinSide::Left { left_keys } else { right_keys };
        let chunk_rows = left.iter().map(RecordBatch::num_rows).sum::<usize>() / CHUNK_PARTS;
        Some(Self { side, keys, filter: filter.cloned(), compared, columns, chunk_rows })
    }

    /// A value may fail for a row that the join never computes it for, or have no order. Then all rows stay.
    pub(super) fn reduce(&self, rows: RecordBatch) -> RecordBatch {
        self.needed_rows(&rows).and_then(|needed| take_rows(&rows, &needed)).unwrap_or(rows)
    }

    pub(super) fn reduce_stream(
        self: Arc<Self>,
        rows: SendableRecordBatchStream,
        batch_rows: usize,
    ) -> SendableRecordBatchStream {
        let schema = rows.schema();
        let chunks =
            stream::try_unfold((self, schema.clone(), rows.fuse()), |(reducer, schema, mut rows)| async move {
                let (mut chunk, mut count, mut bytes) = (Vec::new(), 0, 0);
                while count <= reducer.chunk_rows && bytes < MAX_CHUNK_BYTES {
                    let Some(batch) = rows.try_next().await? else { break };
                    (count, bytes) = (count + batch.num_rows(), bytes + value_bytes(&batch));
                    chunk.push(batch);
                }
                let reduced = reducer.reduce(concat_batches(&schema, &chunk)?);
                Result::<_>::Ok((count > 0).then_some((reduced, (reducer, schema, rows))))
            });
        let slices = move |chunk: RecordBatch| {
            let starts = (0..chunk.num_rows()).step_by(batch_rows);
            stream::iter(starts.map(move |start| Ok(chunk.slice(start, batch_rows.min(chunk.num_rows() - start)))))
        };
        with_schema(schema, chunks.map_ok(slices).try_flatten())
    }

    fn needed_rows(&self, rows: &RecordBatch) -> Result<UInt64Array> {
        let mut needed = self.extreme_rows(rows, self.compared.first())?;
        for value in self.compared.iter().skip(1) {
            needed.extend(self.extreme_rows(rows, Some(value))?);
        }
        needed.sort_unstable();
        needed.dedup();
        Ok(needed.into())
    }

    fn extreme_rows(&self, rows: &RecordBatch, compared: Option<&PhysicalExprRef>) -> Result<Vec<u64>> {
        let mut keys = evaluate(&self.keys, rows)?;
        keys.extend(self.columns.iter().map(|column| Arc::clone(rows.column(*column))));
        let comparator = |values: &ArrayRef, descending| {
            make_comparator(values, values, SortOptions { descending, nulls_first: false })
        };
        let by_key = keys.iter().map(|key| comparator(key, false)).collect::<Result<Vec<_>, _>>()?;
        let mut by_value = Vec::new();
        if let Some((value, filter)) = compared.zip(self.filter.as_ref()) {
            let values = value.evaluate(&one_sided(filter, self.side, rows)?)?.into_array(rows.num_rows())?;
            by_value.extend([comparator(&values, false)?, comparator(&values, true)?]);
        }
        let hashes = hashes(&keys, rows.num_rows())?;
        let mut groups: HashTable<[usize; 2]> = HashTable::new();
        for (row, hash) in hashes.iter().enumerate() {
            let is_same = |[known, _]: &[usize; 2]| by_key.iter().all(|compare| compare(*known, row).is_eq());
            let extremes = groups.entry(*hash, is_same, |[known, _]| hashes[*known]).or_insert([row; 2]).into_mut();
            for (extreme, compare) in extremes.iter_mut().zip(&by_value) {
                if compare(row, *extreme).is_lt() {
                    *extreme = row;
                }
            }
        }
        Ok(groups.into_iter().flatten().map(|row| row as u64).collect())
    }
}

/// The operands of `side`, if the condition holds for the least or the greatest value of one whenever it holds for any row.
fn compared_values(condition: &PhysicalExprRef, filter: &JoinFilter, side: JoinSide) -> Option<Vec<PhysicalExprRef>> {
    use Operator::{Gt, GtEq, Lt, LtEq, NotEq, Or};
    if let Some(either) = condition.downcast_ref::<BinaryExpr>().filter(|binary| *binary.op() == Or) {
        return Some(
            [compared_values(either.left(), filter, side)?, compared_values(either.right(), filter, side)?].concat(),
        );
    }
    let comparison =
        condition.downcast_ref::<BinaryExpr>().filter(|binary| matches!(binary.op(), Gt | GtEq | Lt | LtEq | NotEq))?;
    let sides = (side_read(comparison.left(), filter)?, side_read(comparison.right(), filter)?);
    let value = if sides.0 == side { comparison.left() } else { comparison.right() };
    (sides.0 != sides.1 && !value.data_type(filter.schema()).ok()?.is_nested()).then(|| vec![Arc::clone(value)])
}

fn has_frequent_key(keys: &[PhysicalExprRef], batches: &[RecordBatch]) -> Result<bool> {
    let mut sample = Vec::new();
    for batch in batches {
        // The offsets vary, because keys may repeat with the period of the stride.
        let offset = |start: usize| (start.wrapping_add(sample.len()).wrapping_mul(0x9e37_79b9) >> 16) % SAMPLE_STRIDE;
        let rows = (0..batch.num_rows())
            .step_by(SAMPLE_STRIDE)
            .map(|start| (start + offset(start)).min(batch.num_rows() - 1) as u64);
        let rows = UInt64Array::from_iter_values(rows);
        let keys = evaluate(keys, batch)?.iter().map(|key| take(key, &rows, None)).collect::<Result<Vec<_>, _>>()?;
        sample.extend(hashes(&keys, rows.len())?);
    }
    sample.sort_unstable();
    let repeats = sample.windows(2).filter(|pair| pair.first() == pair.last()).count();
    let is_common = repeats >= MIN_SAMPLED.max(sample.len() / SAMPLED_PER_REPEAT);
    Ok(is_common || sample.windows(MIN_SAMPLED).any(|run| run.first() == run.last()))
}

fn take_rows(batch: &RecordBatch, rows: &UInt64Array) -> Result<RecordBatch> {
    let columns = batch.columns().iter().map(|column| take(column, rows, None)).collect::<Result<_, _>>()?;
    assemble(batch.schema_ref(), columns, rows.len())
}

#[cfg(test)]
mod tests {
    use arrow::array::Int64Array;
    use datafusion::physical_expr::expressions::Column;

    use super::*;

    #[test]
    fn keys_are_frequent_when_most_of_them_have_some_dozen_rows() {
        for (rows_per_key, expected) in [(1, false), (2, false), (20, true)] {
            let keys: ArrayRef =
                Arc::new(Int64Array::from_iter_values((0..20_000).map(|row| row * 7_919 % 20_000 / rows_per_key)));
            let batch = RecordBatch::try_from_iter([("key", keys)]).unwrap();
            let is_frequent = has_frequent_key(&[Arc::new(Column::new("key", 0))], &[batch]).unwrap();
            assert_eq!(is_frequent, expected, "{rows_per_key} rows of each key");
        }
    }
}
