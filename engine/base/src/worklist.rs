//! Work lists: the only leaf our scans stand on. Pure.
//!
//! Ballista restricts a task to its slice only for leaves it knows; a custom multi-partition leaf would be read
//! whole by every task, silently duplicating rows. So every scan is an interior node over an in-memory table whose
//! rows describe pieces of work, and that table is what gets sliced.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, RecordBatch, StringArray, UInt64Array};
use arrow::datatypes::{DataType, Field, Schema, UInt64Type};
use datafusion::datasource::memory::MemorySourceConfig;
use datafusion::datasource::source::DataSourceExec;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::statistics::{StatisticsArgs, StatisticsContext};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::{EngineError, Result};

/// The columns of a work list. Bytes are NULL where pieces must stay in their partitions.
const PIECE: &str = "piece";
const BYTES: &str = "piece_bytes";

/// A leaf with one partition per inner list and one row per piece.
///
/// # Errors
/// `internal` when a piece does not serialize.
pub fn leaf<P: Serialize>(partitions: &[Vec<P>]) -> Result<Arc<dyn ExecutionPlan>> {
    build(partitions, to_json, |_| None)
}

/// As [`leaf`], of pieces that the scheduler may spread over more tasks by their bytes.
///
/// # Errors
/// As [`leaf`].
pub fn sized_leaf<P: Serialize>(partitions: &[Vec<P>], bytes: impl Fn(&P) -> u64) -> Result<Arc<dyn ExecutionPlan>> {
    build(partitions, to_json, |piece| Some(bytes(piece)))
}

/// The pieces of a [`sized_leaf`] as they travel, each with its bytes. `None` for any other node.
pub fn sized_pieces(node: &Arc<dyn ExecutionPlan>) -> Option<Vec<(&str, u64)>> {
    let source = node.downcast_ref::<DataSourceExec>().filter(|_| is_list(node))?;
    let mut pieces = Vec::new();
    for batch in source.data_source().downcast_ref::<MemorySourceConfig>()?.partitions().iter().flatten() {
        let texts = batch.columns().first()?.as_string_opt::<i32>()?;
        let sizes = batch.columns().get(1)?.as_primitive_opt::<UInt64Type>()?;
        for (text, bytes) in texts.iter().zip(sizes.iter()) {
            pieces.push((text?, bytes?));
        }
    }
    Some(pieces)
}

/// A leaf with [`sized_pieces`] in at most so many partitions. The largest come first, so that tasks end together.
///
/// # Errors
/// `internal` when the leaf cannot be built.
pub fn repack(pieces: Vec<(&str, u64)>, partitions: usize) -> Result<Arc<dyn ExecutionPlan>> {
    let mut lists = pack(pieces, partitions, |piece| piece.1);
    lists.sort_by_cached_key(|list| Reverse(list.iter().map(|piece| piece.1).sum::<u64>()));
    build(&lists, |piece| Ok(piece.0.to_owned()), |piece| Some(piece.1))
}

/// The pieces in one batch of a work list.
///
/// # Errors
/// `internal` when the batch is not one of [`leaf`] with the same piece type.
pub fn pieces<P: DeserializeOwned>(batch: &RecordBatch) -> Result<Vec<P>> {
    let column = batch.columns().first().and_then(|column| column.as_string_opt::<i32>());
    let column = column.ok_or_else(|| EngineError::internal("work list batch has no piece column"))?;
    let mut pieces = Vec::with_capacity(column.len());
    for text in column.iter().flatten() {
        let piece = serde_json::from_str(text)
            .map_err(|error| EngineError::internal(format!("work list piece does not decode: {error}")))?;
        pieces.push(piece);
    }
    Ok(pieces)
}

/// The pieces of all work lists of a plan.
pub fn count(plan: &Arc<dyn ExecutionPlan>) -> usize {
    let children = plan.children();
    if !children.is_empty() {
        return children.into_iter().map(count).sum();
    }
    let statistics =
        is_list(plan).then(|| StatisticsContext::new().compute(plan.as_ref(), &StatisticsArgs::new()).ok());
    statistics.flatten().and_then(|statistics| statistics.num_rows.get_value().copied()).unwrap_or(0)
}

/// Spreads pieces over at most `partitions` lists of nearly equal weight: heaviest first, each to the lightest list.
/// Deterministic; never returns an empty list beside a full one, and one empty list for no pieces.
pub fn pack<P>(pieces: Vec<P>, partitions: usize, weight: impl Fn(&P) -> u64) -> Vec<Vec<P>> {
    let lists = partitions.clamp(1, pieces.len().max(1));
    let mut weighed: Vec<(u64, usize, P)> =
        pieces.into_iter().enumerate().map(|(index, piece)| (weight(&piece).max(1), index, piece)).collect();
    weighed.sort_by(|a, b| b.0.cmp(&a.0).then(a.1.cmp(&b.1)));
    let mut packed: Vec<Vec<(usize, P)>> = (0..lists).map(|_| Vec::new()).collect();
    let mut loads: BinaryHeap<Reverse<(u64, usize)>> = (0..lists).map(|list| Reverse((0, list))).collect();
    for (weight, index, piece) in weighed {
        if let Some(Reverse((load, lightest))) = loads.pop()
            && let Some(list) = packed.get_mut(lightest)
        {
            list.push((index, piece));
            loads.push(Reverse((load.saturating_add(weight), lightest)));
        }
    }
    packed
        .into_iter()
        .map(|mut list| {
            list.sort_by_key(|(index, _)| *index);
            list.into_iter().map(|(_, piece)| piece).collect()
        })
        .collect()
}

/// Cuts pieces into at most `partitions` runs of nearly equal weight, which keep their order.
pub fn split_in_order<P>(pieces: Vec<P>, partitions: usize, weight: impl Fn(&P) -> u64) -> Vec<Vec<P>> {
    let share = pieces.iter().map(|piece| weight(piece).max(1)).sum::<u64>().div_ceil(partitions.max(1) as u64);
    let (mut runs, mut before) = (BTreeMap::<u64, Vec<P>>::new(), 0);
    for piece in pieces {
        let own = weight(&piece).max(1);
        runs.entry((before + own / 2) / share).or_default().push(piece);
        before += own;
    }
    runs.into_values().collect()
}

/// A leaf with these [`sized_pieces`] in one partition, where they stay.
///
/// # Errors
/// `internal` when the leaf cannot be built.
pub fn ordered_leaf(pieces: Vec<(&str, u64)>) -> Result<Arc<dyn ExecutionPlan>> {
    build(&[pieces], |piece| Ok(piece.0.to_owned()), |_| None)
}

fn build<P>(
    partitions: &[Vec<P>],
    text: impl Fn(&P) -> Result<String>,
    bytes: impl Fn(&P) -> Option<u64>,
) -> Result<Arc<dyn ExecutionPlan>> {
    let fields = vec![Field::new(PIECE, DataType::Utf8, false), Field::new(BYTES, DataType::UInt64, true)];
    let schema = Arc::new(Schema::new(fields));
    let mut batches = Vec::with_capacity(partitions.len().max(1));
    for pieces in partitions {
        let texts = StringArray::from(pieces.iter().map(&text).collect::<Result<Vec<String>>>()?);
        let sizes: UInt64Array = pieces.iter().map(&bytes).collect();
        let columns: Vec<ArrayRef> = vec![Arc::new(texts), Arc::new(sizes)];
        batches.push(vec![RecordBatch::try_new(schema.clone(), columns)?]);
    }
    if batches.is_empty() {
        batches.push(vec![RecordBatch::new_empty(schema.clone())]);
    }
    let source = MemorySourceConfig::try_new(&batches, schema, None)?;
    Ok(DataSourceExec::from_data_source(source))
}

fn to_json<P: Serialize>(piece: &P) -> Result<String> {
    serde_json::to_string(piece).map_err(|error| EngineError::internal(error.to_string()))
}

/// Whether the node gives the rows of a work list.
pub fn is_list(node: &Arc<dyn ExecutionPlan>) -> bool {
    node.schema().fields().iter().map(|field| field.name().as_str()).eq([PIECE, BYTES])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_keep_the_order_and_balance_the_weights() {
        assert_eq!(split_in_order(vec![9, 1, 4, 5, 1], 2, |weight| *weight), [vec![9, 1], vec![4, 5, 1]]);
        assert_eq!(split_in_order(vec![0, 0], 5, |weight| *weight), [vec![0], vec![0]]);
        assert!(split_in_order(Vec::<u64>::new(), 2, |weight| *weight).is_empty());
    }

    #[test]
    fn packing_keeps_every_piece_once_and_balances_weights() {
        let packed = pack(vec![7_u64, 1, 1, 1, 6, 2], 3, |weight| *weight);
        let sums: Vec<u64> = packed.iter().map(|list| list.iter().sum()).collect();
        assert_eq!(sums, [7, 6, 5]);
        assert_eq!(pack(Vec::<u64>::new(), 4, |w| *w), vec![Vec::<u64>::new()]);
        assert_eq!(pack(vec![1_u64], 4, |w| *w), vec![vec![1]]);
    }

    #[test]
    fn only_sized_pieces_are_packed_anew() {
        let lists = [vec![1_u64, 6], vec![2, 5]];
        assert!(sized_pieces(&leaf(&lists).unwrap()).is_none());
        let planned = sized_leaf(&lists, |bytes| *bytes).unwrap();
        let packed = repack(sized_pieces(&planned).unwrap(), 3).unwrap();
        assert_eq!(packed.properties().partitioning.partition_count(), 3);
        assert_eq!(sized_pieces(&packed).unwrap(), [("6", 6), ("5", 5), ("1", 1), ("2", 2)]);
    }

    #[test]
    fn pieces_survive_the_leaf() {
        let batch = {
            let schema = Arc::new(Schema::new(vec![Field::new("piece", DataType::Utf8, false)]));
            RecordBatch::try_new(schema, vec![Arc::new(StringArray::from(vec!["[1,2]", "[3]"]))]).unwrap()
        };
        assert_eq!(pieces::<Vec<u32>>(&batch).unwrap(), [vec![1, 2], vec![3]]);
        assert!(leaf::<u32>(&[]).unwrap().properties().partitioning.partition_count() == 1);
        assert_eq!(count(&leaf(&[vec![1, 2], vec![3]]).unwrap()), 3);
        assert_eq!(count(&leaf::<u32>(&[]).unwrap()), 0);
    }
}
