//! A join that searches its sorted left rows, for `BETWEEN`, `ASOF` and lookups in a history. Pure.
//!
//! The index only narrows the pairs. Their keys and the whole filter decide each of them, as in DataFusion's joins
//! ([design](../../../../../docs/design/query-operators.md#range-joins)).

mod inequalities;
mod probe;

use arrow::array::{Array, ArrayRef, RecordBatch};
use arrow::buffer::NullBuffer;
use arrow::datatypes::DataType;
use datafusion::common::hash_utils::{RandomState, create_hashes};
use datafusion::common::{JoinSide, NullEquality};
use datafusion::error::Result;
use datafusion::execution::memory_pool::MemoryReservation;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr_common::physical_expr::is_volatile;
use datafusion::physical_plan::joins::utils::JoinFilter;
use datafusion::physical_plan::joins::{HashJoinExec, NestedLoopJoinExec};
use lake_kernels::range_index::{KeyCount, Points, RangeIndex};

use self::inequalities::Inequality;
pub(super) use self::inequalities::{one_sided, side_read};
pub(super) use self::probe::{COMPARED_PAIRS, RangeProbe};
use super::Plan;
use crate::spilling::evaluate;

/// With fewer left rows for a key, it is quicker to compare them all.
const MIN_ROWS_PER_KEY: usize = 8;
/// Shuffles and buckets have divided the rows by other hashes.
const SEED: u64 = 0x5241_4e47_4553;

/// The condition of a join that an index can serve.
#[derive(Debug)]
pub(super) struct RangeCondition {
    filter: JoinFilter,
    left_keys: Vec<PhysicalExprRef>,
    right_keys: Vec<PhysicalExprRef>,
    nulls: NullEquality,
    /// One or two.
    inequalities: Vec<Inequality>,
}

/// All left rows, and their index. It may outlive its task, so it holds nothing of the plan.
#[derive(Debug)]
pub(super) struct RangeTable {
    rows: RecordBatch,
    keys: Vec<ArrayRef>,
    index: RangeIndex,
    /// For each inequality, what its ranks leave out of strings.
    prefixes: Vec<Vec<u8>>,
    row_bytes: usize,
    /// Given back with the table.
    _memory: MemoryReservation,
}

impl RangeCondition {
    /// `None` for a join that an index would not help.
    pub(super) fn find(node: &Plan) -> Option<Self> {
        let (filter, on, nulls) = match node.downcast_ref::<HashJoinExec>() {
            Some(join) if join.null_aware || !has_plain_keys(join) => return None,
            Some(join) => (join.filter()?, join.on().to_vec(), join.null_equality()),
            None => (node.downcast_ref::<NestedLoopJoinExec>()?.filter()?, Vec::new(), NullEquality::NullEqualsNothing),
        };
        let inequalities = inequalities::choose(filter);
        // One inequality leaves about half of the pairs of a key, which does not pay for a sort.
        if inequalities.len() < if on.is_empty() { 1 } else { 2 } {
            return None;
        }
        let (left_keys, right_keys) = on.into_iter().unzip();
        Some(Self { filter: filter.clone(), left_keys, right_keys, nulls, inequalities })
    }

    /// Whether these left rows are worth an index, and can be numbered by it.
    pub(super) fn is_worth_index(&self, batches: &[RecordBatch]) -> Result<bool> {
        let rows: usize = batches.iter().map(RecordBatch::num_rows).sum();
        if rows < MIN_ROWS_PER_KEY || u32::try_from(rows + 1).is_err() {
            return Ok(false);
        }
        let mut count = KeyCount::new(rows);
        for batch in batches {
            let keys = evaluate(&self.left_keys, batch)?;
            count.add(&hashes(&keys, batch.num_rows())?, self.unmatched_keys(&keys).as_ref());
        }
        Ok(count.rows_per_key() >= MIN_ROWS_PER_KEY)
    }

    /// Builds the index. `memory` is what is reserved for it and the rows, and `row_bytes` their usual width.
    pub(super) fn build_table(
        &self,
        rows: RecordBatch,
        row_bytes: usize,
        memory: MemoryReservation,
    ) -> Result<RangeTable> {
        let keys = evaluate(&self.left_keys, &rows)?;
        let columns = one_sided(&self.filter, JoinSide::Left, &rows)?;
        // A value may fail for a row that the filter never computes it for. Then the inequality rules no pair out.
        let unknown = |_| (vec![i64::MIN; rows.num_rows()], Vec::new());
        let ranked = self.inequalities.iter().map(|inequality| inequality.left_ranks(&columns).unwrap_or_else(unknown));
        let (ranks, prefixes): (Vec<Vec<i64>>, Vec<Vec<u8>>) = ranked.unzip();
        let index = RangeIndex::new(&points(&keys, ranks, rows.num_rows())?, self.unmatched_keys(&keys).as_ref());
        Ok(RangeTable { rows, keys, index, prefixes, row_bytes, _memory: memory })
    }

    /// The keys of right rows, and what to search for.
    fn right_points(&self, table: &RangeTable, rows: &RecordBatch) -> Result<(Vec<ArrayRef>, Points)> {
        let keys = evaluate(&self.right_keys, rows)?;
        let columns = one_sided(&self.filter, JoinSide::Right, rows)?;
        // As on the left, only the filter may fail.
        let ranks = self.inequalities.iter().zip(&table.prefixes).map(|(inequality, prefix)| {
            inequality.right_ranks(&columns, prefix).unwrap_or_else(|_| vec![i64::MAX; rows.num_rows()])
        });
        let points = points(&keys, ranks.collect(), rows.num_rows())?;
        Ok((keys, points))
    }

    /// NULL for the rows whose keys equal nothing.
    fn unmatched_keys(&self, keys: &[ArrayRef]) -> Option<NullBuffer> {
        let nulls = keys.iter().fold(None, |all, key| NullBuffer::union(all.as_ref(), key.nulls()));
        nulls.filter(|_| self.nulls == NullEquality::NullEqualsNothing)
    }
}

/// Whether the keys may be computed twice, and are equal when Arrow says so.
fn has_plain_keys(join: &HashJoinExec) -> bool {
    use DataType::{Binary, BinaryView, Boolean, LargeBinary, LargeUtf8, Utf8, Utf8View};
    join.on().iter().all(|(left, right)| {
        let types = (left.data_type(&join.left().schema()), right.data_type(&join.right().schema()));
        let (Ok(data_type), Ok(other)) = types else { return false };
        let is_plain = (data_type.is_primitive() && !data_type.is_floating())
            || matches!(data_type, Boolean | Utf8 | LargeUtf8 | Utf8View | Binary | LargeBinary | BinaryView);
        is_plain && data_type == other && !is_volatile(left) && !is_volatile(right)
    })
}

fn points(keys: &[ArrayRef], ranks: Vec<Vec<i64>>, rows: usize) -> Result<Points> {
    let mut ranks = ranks.into_iter();
    let mut next = || ranks.next().unwrap_or_else(|| vec![0; rows]);
    Ok(Points { hashes: hashes(keys, rows)?, firsts: next(), seconds: next() })
}

pub(super) fn hashes(keys: &[ArrayRef], rows: usize) -> Result<Vec<u64>> {
    let mut hashes = vec![0; rows];
    create_hashes(keys, &RandomState::with_seed(SEED), &mut hashes)?;
    Ok(hashes)
}
