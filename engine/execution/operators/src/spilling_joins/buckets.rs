//! The rows of one side of a join, divided into files by their keys. Edge.

use arrow::array::{Array, ArrayRef, RecordBatch, UInt32Array};
use arrow::buffer::NullBuffer;
use arrow::compute::take_record_batch;
use datafusion::common::hash_utils::{RandomState, create_hashes};
use datafusion::common::{JoinSide, NullEquality};
use datafusion::error::Result;
use datafusion::execution::SendableRecordBatchStream;
use futures::TryStreamExt;
use lake_kernels::views::compact;

use super::condition::Join;
use super::spilled::GraceJoin;
use crate::spill_files::{SpilledRows, bucket_hash, value_bytes};
use crate::yielding::time_sliced;

/// Files of one side. All of them are open at once, and each gets a part of every batch.
const BUCKETS: usize = 16;

/// Equal keys of both sides are in the same part. A join without keys has one part.
#[derive(Debug, Clone)]
pub(super) struct Buckets {
    pub(super) parts: Vec<SpilledRows>,
    pub(super) has_null_key: bool,
}

impl Buckets {
    /// `depth` says how often the rows were divided before. Each time needs another hash, and shuffles have used one, too.
    pub(super) async fn write(
        grace: &GraceJoin,
        side: JoinSide,
        rows: SendableRecordBatchStream,
        depth: u64,
    ) -> Result<Self> {
        let count = if grace.join.hash().is_some() { BUCKETS } else { 1 };
        let parts = vec![SpilledRows::new(&grace.context, &grace.spilled, rows.schema()); count];
        let mut open = Vec::with_capacity(count);
        for part in &parts {
            open.push(part.manager().create_in_progress_file("a join")?);
        }
        // Rows that were collected before come from no operator that would yield.
        let (mut buckets, mut rows) = (Self { parts, has_null_key: false }, time_sliced(rows));
        while let Some(batch) = rows.try_next().await? {
            let pieces = buckets.divide(&grace.join, side, batch, depth)?;
            for ((file, part), piece) in open.iter_mut().zip(&mut buckets.parts).zip(pieces) {
                if piece.num_rows() > 0 {
                    file.append_batch(&compact(&piece)?)?;
                    part.rows += piece.num_rows();
                    part.bytes += value_bytes(&piece);
                }
            }
        }
        for (file, part) in open.iter_mut().zip(&mut buckets.parts) {
            part.files.extend(file.finish()?);
        }
        Ok(buckets)
    }

    pub(super) fn merge(mut self, other: Self) -> Self {
        self.has_null_key |= other.has_null_key;
        self.parts.iter_mut().zip(other.parts).for_each(|(part, more)| part.append(more));
        self
    }

    pub(super) fn rows(&self) -> usize {
        self.parts.iter().map(|part| part.rows).sum()
    }

    /// The rows of the batch for each part.
    fn divide(&mut self, join: &Join, side: JoinSide, batch: RecordBatch, depth: u64) -> Result<Vec<RecordBatch>> {
        let Some(hash) = join.hash() else { return Ok(vec![batch]) };
        let keys = hash.on().iter().map(|(left, right)| if side == JoinSide::Left { left } else { right });
        let keys = keys.map(|key| key.evaluate(&batch)?.into_array(batch.num_rows()));
        let keys = keys.collect::<Result<Vec<ArrayRef>>>()?;
        let mut hashes = vec![0; batch.num_rows()];
        let seed = (depth + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        create_hashes(&keys, &RandomState::with_seed(seed), &mut hashes)?;
        let nulls = keys.iter().fold(None, |all, key| NullBuffer::union(all.as_ref(), key.logical_nulls().as_ref()));
        self.has_null_key |= nulls.as_ref().is_some_and(|nulls| nulls.null_count() > 0);
        // Such rows match nothing, wherever they are. Often there are very many.
        let unmatched = nulls.filter(|_| join.nulls() == NullEquality::NullEqualsNothing);
        let mut positions = vec![Vec::new(); BUCKETS];
        for ((row, hash), position) in hashes.into_iter().enumerate().zip(0_u32..) {
            let is_unmatched = unmatched.as_ref().is_some_and(|nulls| nulls.is_null(row));
            let number = if is_unmatched { row } else { bucket_hash(hash, seed) };
            positions[number % BUCKETS].push(position);
        }
        let take = |rows: Vec<u32>| -> Result<RecordBatch> {
            if batch.num_columns() == 0 {
                return Ok(batch.slice(0, rows.len()));
            }
            Ok(take_record_batch(&batch, &UInt32Array::from(rows))?)
        };
        positions.into_iter().map(take).collect()
    }
}
