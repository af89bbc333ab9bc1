//! The left rows of a join with their index, and the search in it. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, RecordBatch};
use arrow::datatypes::{Field, Schema};
use datafusion::common::{JoinSide, internal_datafusion_err};
use datafusion::error::Result;
use datafusion::execution::memory_pool::MemoryReservation;
use datafusion::physical_expr::expressions::Column;
use lake_kernels::hash_index::{self, HashIndex};
use lake_kernels::join_pairs::Pairs;
use lake_kernels::range_index::{self, Points, RangeIndex};
use lake_kernels::view_index::ViewIndex;

use super::{IndexCondition, hashes, one_sided};
use crate::chunks::ChunkedRows;
use crate::spilling::evaluate;
use crate::spilling_joins::blocks::assemble;
use crate::spilling_joins::key_filters::KeySets;
use crate::spilling_joins::table::Block;

/// It may outlive its task, so it holds nothing of the plan.
#[derive(Debug)]
pub(in crate::spilling_joins) struct IndexedTable {
    pub(super) rows: ChunkedRows,
    pub(super) keys: ChunkedRows,
    pub(super) key_sets: KeySets,
    /// The usual width of a row.
    pub(super) row_bytes: usize,
    index: Index,
    /// Given back with the table.
    _memory: MemoryReservation,
}

#[derive(Debug)]
enum Index {
    /// For each inequality, with what its ranks leave out of strings.
    Ranges(RangeIndex, Vec<Vec<u8>>),
    Hashes(HashIndex),
    Views(ViewIndex),
}

/// Where the search for one right batch stands.
pub(super) enum Search {
    Ranges(range_index::Search),
    Hashes(hash_index::Search),
}

impl IndexedTable {
    pub(in crate::spilling_joins) fn from_ranges(condition: &IndexCondition, block: Block) -> Result<Self> {
        let (rows, row_bytes, memory) = block.concat()?;
        let (keys, columns) = (left_keys(condition, &rows)?, filter_columns(condition, JoinSide::Left, &rows)?);
        // A value may fail for a row that the filter never computes it for. Then the inequality rules no pair out.
        let unknown = |_| (vec![i64::MIN; rows.num_rows()], Vec::new());
        let ranked =
            condition.inequalities.iter().map(|inequality| inequality.left_ranks(&columns).unwrap_or_else(unknown));
        let (ranks, prefixes): (Vec<Vec<i64>>, Vec<Vec<u8>>) = ranked.unzip();
        let points = points(keys.columns(), ranks, rows.num_rows())?;
        let index =
            Index::Ranges(RangeIndex::new(&points, condition.unmatched_keys(keys.columns()).as_ref()), prefixes);
        let (rows, keys) = (ChunkedRows::new(vec![rows]), ChunkedRows::new(vec![keys]));
        Ok(Self { rows, keys, key_sets: Vec::new(), row_bytes, index, _memory: memory })
    }

    /// The rows stay in their chunks, where DataFusion would copy them into one batch.
    pub(in crate::spilling_joins) fn from_hashes(
        condition: &IndexCondition,
        block: Block,
        key_sets: KeySets,
    ) -> Result<Self> {
        let mut index = HashIndex::new(block.rows);
        let (chunks, row_bytes, memory) = block.into_batches();
        memory.grow(key_sets.iter().map(|(_, set)| set.bytes()).sum());
        let keys = chunks.iter().map(|chunk| left_keys(condition, chunk)).collect::<Result<Vec<RecordBatch>>>()?;
        for keys in keys.iter().rev() {
            let computed = keys.columns().iter().zip(&condition.left_keys).filter(|(_, key)| !key.is::<Column>());
            memory.grow(computed.map(|(values, _)| values.get_array_memory_size()).sum());
            index.prepend(&hashes(keys.columns(), keys.num_rows())?, condition.unmatched_keys(keys.columns()).as_ref());
        }
        let (rows, keys) = (ChunkedRows::new(chunks), ChunkedRows::new(keys));
        Ok(Self { rows, keys, key_sets, row_bytes, index: Index::Hashes(index), _memory: memory })
    }

    pub(in crate::spilling_joins) fn from_views(
        condition: &IndexCondition,
        block: Block,
        key_sets: KeySets,
    ) -> Result<Self> {
        let (rows, row_bytes, memory) = block.concat()?;
        memory.grow(key_sets.iter().map(|(_, set)| set.bytes()).sum());
        let keys = left_keys(condition, &rows)?;
        // The views of a computed key, and the links between the rows of a key.
        memory.grow(keys.num_rows() * (size_of::<u128>() + size_of::<u32>()));
        let index = Index::Views(ViewIndex::new(keys.column(0).as_string_view()));
        let (rows, keys) = (ChunkedRows::new(vec![rows]), ChunkedRows::new(vec![keys]));
        Ok(Self { rows, keys, key_sets, row_bytes, index, _memory: memory })
    }

    /// Whether all candidates have equal keys.
    pub(super) const fn is_exact(&self) -> bool {
        matches!(self.index, Index::Views(_))
    }

    pub(super) const fn has_ranges(&self) -> bool {
        matches!(self.index, Index::Ranges(..))
    }

    /// Starts the search for these right rows, which have these keys.
    pub(super) fn search(&self, condition: &IndexCondition, rows: &RecordBatch, keys: &[ArrayRef]) -> Result<Search> {
        let prefixes = match &self.index {
            Index::Hashes(index) => return Ok(Search::Hashes(index.search(&hashes(keys, rows.num_rows())?))),
            Index::Views(index) => return Ok(Search::Hashes(index.search(keys[0].as_string_view()))),
            Index::Ranges(_, prefixes) => prefixes,
        };
        let columns = filter_columns(condition, JoinSide::Right, rows)?;
        // As on the left, only the filter may fail.
        let ranks = condition.inequalities.iter().zip(prefixes).map(|(inequality, prefix)| {
            inequality.right_ranks(&columns, prefix).unwrap_or_else(|_| vec![i64::MAX; rows.num_rows()])
        });
        Ok(Search::Ranges(range_index::Search::new(points(keys, ranks.collect(), rows.num_rows())?)))
    }

    /// The next candidates of a search that this table has started; `None` after its last row.
    pub(super) fn advance(&self, search: &mut Search, max_pairs: usize) -> Option<Pairs> {
        match (search, &self.index) {
            (Search::Ranges(search), Index::Ranges(index, _)) => search.advance(index, max_pairs),
            (Search::Hashes(search), Index::Hashes(index)) => search.advance(index.next_rows(), max_pairs),
            (Search::Hashes(search), Index::Views(index)) => search.advance(index.next_rows(), max_pairs),
            _ => None,
        }
    }
}

fn left_keys(condition: &IndexCondition, rows: &RecordBatch) -> Result<RecordBatch> {
    let keys = evaluate(&condition.left_keys, rows)?;
    let fields: Vec<Field> = keys.iter().map(|key| Field::new("key", key.data_type().clone(), true)).collect();
    assemble(&Arc::new(Schema::new(fields)), keys, rows.num_rows())
}

fn filter_columns(condition: &IndexCondition, side: JoinSide, rows: &RecordBatch) -> Result<RecordBatch> {
    let filter = condition.filter.as_ref().ok_or_else(|| internal_datafusion_err!("a join by ranges has no filter"))?;
    one_sided(filter, side, rows)
}

fn points(keys: &[ArrayRef], ranks: Vec<Vec<i64>>, rows: usize) -> Result<Points> {
    let mut ranks = ranks.into_iter();
    let mut next = || ranks.next().unwrap_or_else(|| vec![0; rows]);
    Ok(Points { hashes: hashes(keys, rows)?, firsts: next(), seconds: next() })
}
