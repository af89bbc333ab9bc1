//! A join that finds its left rows by an index of ours: of ranges, for `BETWEEN`, `ASOF` and lookups in a history, of hashes,
//! for a side that is larger than the caches, or of short strings. Pure.
//!
//! The first two only narrow the pairs. Their keys and the whole filter decide each of them, as in DataFusion's joins
//! ([design](../../../../../docs/design/query-operators.md#range-joins)).

mod inequalities;
mod probe;
mod table;

use arrow::array::{Array, ArrayRef, AsArray, RecordBatch};
use arrow::buffer::NullBuffer;
use arrow::compute::{cast, max, min};
use arrow::datatypes::{DataType, Field, Int64Type};
use datafusion::common::NullEquality;
use datafusion::common::hash_utils::{RandomState, create_hashes};
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr_common::physical_expr::is_volatile;
use datafusion::physical_plan::joins::utils::JoinFilter;
use datafusion::physical_plan::joins::{HashJoinExec, NestedLoopJoinExec};
use lake_kernels::hash_index;
use lake_kernels::range_index::KeyCount;
use lake_kernels::view_index::ViewIndex;

use self::inequalities::Inequality;
pub(super) use self::inequalities::{one_sided, side_read};
pub(super) use self::probe::{COMPARED_PAIRS, IndexedProbe};
pub(super) use self::table::IndexedTable;
use super::Plan;
use crate::spilling::evaluate;

/// With fewer left rows for a key, it is quicker to compare them all.
const MIN_ROWS_PER_KEY: usize = 8;
/// DataFusion's hash table is as quick for the rows of so many batches, because it fits the caches.
const CACHED_BATCHES: usize = 16;
/// DataFusion may hash the same rows again, for the filter of a scan.
const MAX_VIEW_INDEX_ROWS: usize = 1 << 15;
/// Shuffles and buckets have divided the rows by other hashes.
const SEED: u64 = 0x5241_4e47_4553;

/// The condition of a join that an index can serve.
#[derive(Debug)]
pub(super) struct IndexCondition {
    filter: Option<JoinFilter>,
    left_keys: Vec<PhysicalExprRef>,
    right_keys: Vec<PhysicalExprRef>,
    nulls: NullEquality,
    /// At most two, and none when they are not worth an index of ranges.
    inequalities: Vec<Inequality>,
}

impl IndexCondition {
    /// `None` for a join that an index would not help.
    pub(super) fn find(node: &Plan) -> Option<Self> {
        let (filter, on, nulls) = match node.downcast_ref::<HashJoinExec>() {
            Some(join) if join.null_aware || !has_plain_keys(join) => return None,
            Some(join) => (join.filter(), join.on().to_vec(), join.null_equality()),
            None => (node.downcast_ref::<NestedLoopJoinExec>()?.filter(), Vec::new(), NullEquality::NullEqualsNothing),
        };
        let mut inequalities = filter.map(inequalities::choose).unwrap_or_default();
        if on.is_empty() && inequalities.is_empty() {
            return None;
        }
        // One inequality leaves about half of the pairs of a key, which does not pay for a sort.
        if !on.is_empty() && inequalities.len() < 2 {
            inequalities.clear();
        }
        let (left_keys, right_keys) = on.into_iter().unzip();
        Some(Self { filter: filter.cloned(), left_keys, right_keys, nulls, inequalities })
    }

    /// Whether these left rows are worth an index of ranges, and can be numbered by it.
    pub(super) fn is_worth_range_index(&self, batches: &[RecordBatch]) -> Result<bool> {
        let rows: usize = batches.iter().map(RecordBatch::num_rows).sum();
        if self.inequalities.is_empty() || rows < MIN_ROWS_PER_KEY || u32::try_from(rows + 1).is_err() {
            return Ok(false);
        }
        let mut count = KeyCount::new(rows);
        for batch in batches {
            let keys = evaluate(&self.left_keys, batch)?;
            count.add(&hashes(&keys, batch.num_rows())?, self.unmatched_keys(&keys).as_ref());
        }
        Ok(count.rows_per_key() >= MIN_ROWS_PER_KEY)
    }

    /// The same for an index of hashes.
    pub(super) fn is_worth_hash_index(&self, batches: &[RecordBatch], context: &TaskContext) -> Result<bool> {
        let rows: usize = batches.iter().map(RecordBatch::num_rows).sum();
        let is_large = rows > CACHED_BATCHES * context.session_config().batch_size() && rows <= hash_index::MAX_ROWS;
        let is_gathered =
            |batch: &RecordBatch| batch.schema().flattened_fields().into_iter().all(is_interleaved_quickly);
        Ok(is_large
            && !self.left_keys.is_empty()
            && batches.first().is_some_and(is_gathered)
            && !self.has_dense_key(batches, rows, context)?)
    }

    /// The same for an index of short strings. DataFusion ends at once without left rows.
    pub(super) fn is_worth_view_index(&self, batches: &[RecordBatch]) -> Result<bool> {
        let rows: usize = batches.iter().map(RecordBatch::num_rows).sum();
        let [key] = self.left_keys.as_slice() else { return Ok(false) };
        if !(1..=MAX_VIEW_INDEX_ROWS).contains(&rows) || self.nulls == NullEquality::NullEqualsNull {
            return Ok(false);
        }
        for batch in batches {
            if key.data_type(batch.schema_ref())? != DataType::Utf8View
                || !ViewIndex::supports(key.evaluate(batch)?.into_array(batch.num_rows())?.as_string_view())
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Whether DataFusion finds the rows in an array, which beats any hash table.
    #[expect(clippy::cast_precision_loss, reason = "a density needs few digits")]
    fn has_dense_key(&self, batches: &[RecordBatch], rows: usize, context: &TaskContext) -> Result<bool> {
        let [key] = self.left_keys.as_slice() else { return Ok(false) };
        let (mut least, mut most) = (i64::MAX, i64::MIN);
        for batch in batches {
            if !key.data_type(batch.schema_ref())?.is_integer() {
                return Ok(false);
            }
            let values = cast(&key.evaluate(batch)?.into_array(batch.num_rows())?, &DataType::Int64)?;
            let values = values.as_primitive::<Int64Type>();
            (least, most) = (least.min(min(values).unwrap_or(least)), most.max(max(values).unwrap_or(most)));
        }
        let (range, options) = (most.abs_diff(least), &context.session_config().options().execution);
        Ok(range < options.perfect_hash_join_small_build_threshold as u64
            || rows as f64 > options.perfect_hash_join_min_key_density * (range as f64 + 1.0))
    }

    /// NULL for the rows whose keys equal nothing.
    fn unmatched_keys(&self, keys: &[ArrayRef]) -> Option<NullBuffer> {
        let nulls = keys.iter().fold(None, |all, key| NullBuffer::union(all.as_ref(), key.nulls()));
        nulls.filter(|_| self.nulls == NullEquality::NullEqualsNothing)
    }
}

/// For the others, Arrow's `interleave` reads all values of its arrays for each batch.
fn is_interleaved_quickly(field: &Field) -> bool {
    !matches!(field.data_type(), DataType::Dictionary(..) | DataType::RunEndEncoded(..) | DataType::Union(..))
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

pub(super) fn hashes(keys: &[ArrayRef], rows: usize) -> Result<Vec<u64>> {
    let mut hashes = vec![0; rows];
    create_hashes(keys, &RandomState::with_seed(SEED), &mut hashes)?;
    Ok(hashes)
}
